//! How long the approval of a gray version lasts.
//!
//! The invariant: a writer spreads a gray version alone only while all of this holds since its approval:
//! - The main content is the one that its reviewer has compared it with. Otherwise it would take the newer change from its new clients.
//! - Neither the gray version nor the configuration was deleted.
//! - No proposal to spread it was rejected, and the configuration had no emergency.
//!
//! A new share keeps an approval only while it lasts, so it is enough to look back to the last write of the gray version. A rejection
//! writes no version, and ended proposals are forgotten. So the last condition has records of its own:
//!
//! ```text
//! config-proposal-revoked/1/ID/HASH   the approval ID has ended for the gray version whose NAME/GRAY has this MD5; the value is NAME
//! ```

use crate::content::digest::digest;
use crate::{Entry, Operation, Review, Version};
use muster_persistent::{KeyValues, REVOCATIONS, Write};

const FORMAT: u32 = 1;

/// Returns the review of `gray`, unless that is an approval that has ended. `name` is that of the configuration.
pub(crate) fn lasting_review(
    table: &KeyValues,
    name: &str,
    history: &[Version],
    gray: &Entry,
    main: Option<&Entry>,
) -> Option<Review> {
    let has_ended = revocation_key(name, gray).is_some_and(|key| {
        let is_revoked = table.get(&key).is_some();
        let has_other_main = main.is_some_and(|main| has_changed_since(history, main, gray.version));
        is_revoked || has_other_main || has_survived_deletion(history, gray)
    });
    gray.review.clone().filter(|_| !has_ended)
}

/// Returns the writes that end the approvals of the chosen gray versions of a configuration.
pub(crate) fn revocations(table: &KeyValues, name: &str, is_chosen: impl Fn(&Entry) -> bool) -> Vec<Write> {
    let grays = table
        .gray_configs(name)
        .into_iter()
        .map(|stored| Entry::new(name, stored));
    let keys = grays.filter(is_chosen).filter_map(|gray| revocation_key(name, &gray));
    let write = |key| Write {
        key,
        value: Some(name.to_owned().into()),
    };
    keys.map(write).collect()
}

/// Returns the writes that remove the revocations whose approval no gray version has any more. They go with each new revocation, so these
/// records cannot pile up.
pub(crate) fn needless_revocations(table: &KeyValues) -> Vec<Write> {
    let mut removals = Vec::new();
    for (key, stored) in table.starting_with(&format!("{REVOCATIONS}{FORMAT}/")) {
        let key = key.to_string();
        let possible = revocations(table, &String::from_utf8_lossy(&stored.value), |_| true);
        if possible.iter().all(|write| write.key != key) {
            removals.push(Write { key, value: None });
        }
    }
    removals
}

/// Returns `None` unless `gray` is marked as approved.
fn revocation_key(name: &str, gray: &Entry) -> Option<String> {
    let Some(Review::Approved { proposal, .. }) = &gray.review else {
        return None;
    };
    // The names together can be longer than a key.
    let hash = digest(&format!("{name}/{}", gray.gray.as_ref()?.name));
    Some(format!("{REVOCATIONS}{FORMAT}/{proposal}/{hash:032x}"))
}

/// A deletion ends all gray versions. Only `rollback --delete` publishes them again in the same write, whose mark is for the deletion.
fn has_survived_deletion(history: &[Version], gray: &Entry) -> bool {
    let mut deletions = history
        .iter()
        .filter(|it| it.operation == Operation::Removed && it.entry.gray.is_none());
    deletions.any(|it| it.entry.review == gray.review)
}

fn has_changed_since(history: &[Version], main: &Entry, number: u64) -> bool {
    let mut earlier = main;
    // Newest first, so one pass follows the replacements back.
    for version in history {
        if earlier.version > number && version.entry.version == earlier.replaces {
            earlier = &version.entry;
        }
    }
    // It was created later, or the history has dropped a step.
    let is_unknown = earlier.version > number;
    is_unknown || earlier.md5 != main.md5
}
