//! Applies the changes of a proposal to the present versions of its configurations, so that they can be proposed again.
//!
//! The invariant: what others have changed since the proposal stays, or the configuration is marked as a conflict.

use crate::approval::proposal_records::base_in;
use crate::approval::proposals::damaged;
use crate::approval::proposed_change::{Base, MAIN};
use crate::content::change::Change;
use crate::content::entry::effective_format;
use crate::protection::write_facts::{act_of, result_of};
use crate::protection::write_rule::Act;
use crate::writing::promotion::{has_mistake_of_merge, merged};
use crate::{Current, Entry, Error, Expect, MergeObstacle, ProposedChange, Store};
use muster_access::Context;
use muster_config_files::{merge_keeping_additions, merge_preferring_theirs};
use muster_model::{AuditAction, ConfigDraft, ConfigKey};
use muster_persistent::{ConfigChange, KeyValues};
use muster_runtime::long_work;

/// The changes of a proposal in one configuration, applied to its present versions.
#[derive(Clone)]
pub struct RebasedFile {
    pub key: ConfigKey,
    /// As a reviewer would see them. Empty if the configuration has them already.
    pub changes: Vec<ProposedChange>,
    /// If there is one, `changes` can replace it, in part or in full.
    pub conflict: Option<LaterChange>,
    /// The number of the newest version. Each write makes it grow.
    pub newest: u64,
    stored: Vec<ConfigChange>,
}

/// What has happened to a version since a proposal was made.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LaterChange {
    /// `None` if there was none, or if the history has dropped it.
    pub from: Option<Entry>,
    pub to: Option<Entry>,
}

/// Resolves a conflict for the proposal. Lines that both have added stay, unless that breaks the syntax or repeats a key.
fn resolved(format: &str, base: &str, later: &str, proposed: &str) -> Option<String> {
    let with_both = merge_keeping_additions(base, later, proposed).ok()?;
    if !has_mistake_of_merge(format, &with_both, [later, proposed]) {
        return Some(with_both);
    }
    merge_preferring_theirs(base, later, proposed).ok()
}

/// Returns the new version, and whether it is certain to keep all of `later`.
fn combined(key: &ConfigKey, later: &LaterChange, proposed: &Entry) -> (ConfigDraft, bool) {
    let (Some(from), Some(to)) = (&later.from, &later.to) else {
        return (proposed.draft(), later.from.is_none() && later.to.is_none());
    };
    match merged(key, Some(from), to, proposed) {
        Ok(draft) => (draft, true),
        Err(MergeObstacle::Conflict(_)) => {
            let mut draft = proposed.draft();
            let format = effective_format(key.id.as_str(), draft.format.as_deref());
            if let Some(content) = resolved(format, &from.content, &to.content, &proposed.content) {
                draft.content = content;
            }
            (draft, false)
        }
        Err(_) => (proposed.draft(), false),
    }
}

/// Returns the new change with its conflict, or `None` if there is nothing left to change.
///
/// `after_deletion` says that the proposal deletes the main content. A gray version then stays only if it is published again.
fn rebased(
    table: &KeyValues,
    base: &Base<'_>,
    old: &Change<'_>,
    after_deletion: bool,
) -> Option<(ConfigChange, Option<LaterChange>)> {
    let current = Current::read(table, old.key);
    let gray = old.stored.gray.as_ref().map(|gray| &*gray.name);
    let replaced = current.version(gray);
    let later = later_change(base, &current, gray);

    let (draft, keeps_content) = if old.stored.put.is_some() {
        // There is no result if the stored version is the proposed one.
        let proposed = result_of(table, old).or_else(|| replaced.cloned())?;
        let (draft, keeps_content) = combined(old.key, &later, &proposed);
        (Some(draft), keeps_content)
    } else {
        (None, deletes_only_known_versions(base, &current, gray))
    };
    let is_clean = keeps_content && reaches_same_clients(base, &current, gray);
    let conflict = if is_clean { None } else { Some(later) };

    let mut new = Change::new(
        AuditAction::ProposeChange,
        old.key,
        draft.as_ref(),
        Expect::unchanged(replaced),
    );
    if let Some(gray) = &old.stored.gray {
        new = new.of_gray(gray.clone());
    }
    let survives_deletion = after_deletion && draft.is_some();
    let has_effect = survives_deletion || act_of(table, &new) != Act::Nothing;
    has_effect.then_some((new.stored, conflict))
}

/// Returns what the clients of a gray version, or else of the main content, had at the time of the proposal, and what they have now.
fn later_change(base: &Base<'_>, current: &Current, gray: Option<&str>) -> LaterChange {
    // The clients of a gray version that does not exist have the main content.
    let name_then = match gray {
        Some(name) if base.mark(name).is_some() => name,
        _ => MAIN,
    };
    LaterChange {
        from: base.entry(name_then).cloned(),
        to: current.version(gray).or(current.version(None)).cloned(),
    }
}

/// Whether the proposal was made from each version that its deletion would remove now.
fn deletes_only_known_versions(base: &Base<'_>, current: &Current, gray: Option<&str>) -> bool {
    let is_removed = |version: &Entry| match gray {
        Some(name) => version.is_gray(name),
        // The deletion of the main content also removes the gray versions.
        None => true,
    };
    current.entries().filter(|it| is_removed(it)).all(|it| base.has(it))
}

/// Whether nobody has removed the version since the proposal, or has changed its gray rule.
fn reaches_same_clients(base: &Base<'_>, current: &Current, gray: Option<&str>) -> bool {
    let name = gray.unwrap_or(MAIN);
    let now = current.version(gray);
    let is_removed_since = base.mark(name).is_some() && now.is_none();
    let rule_then = base.entry(name).and_then(|it| it.gray.as_ref());
    let rule_now = now.and_then(|it| it.gray.as_ref());
    !is_removed_since && rule_then == rule_now
}

impl Store {
    /// Merges a proposal with what has changed since it was made, as a promotion merges a gray version. Writes nothing.
    ///
    /// # Errors
    /// [`Error::Approval`] if there is no such proposal.
    pub fn rebase(&self, context: &Context, id: &str) -> Result<Vec<RebasedFile>, Error> {
        let table = self.persistent().table();
        let proposal = self.find_proposal(context, &table, id)?;
        let changes = proposal.changes(&table).ok_or_else(|| damaged(id))?;
        let of_file = |key: &ConfigKey| {
            let name = key.to_string();
            let base = Base::read(&table, &proposal.record.bases, &name);
            let own = changes.iter().filter(|(other, _)| *other == key);
            let deletes = own.clone().any(|(_, old)| old.gray.is_none() && old.put.is_none());
            let (stored, conflicts): (Vec<_>, Vec<_>) = own
                .filter_map(|(_, old)| rebased(&table, &base, &Change::proposed(key, old.clone()), deletes))
                .unzip();
            let with_keys: Vec<_> = stored.iter().map(|change| (key, change.clone())).collect();
            RebasedFile {
                key: key.clone(),
                changes: ProposedChange::all(&table, &[base_in(&table, &name)], &with_keys),
                conflict: conflicts.into_iter().flatten().last(),
                newest: base.newest(),
                stored,
            }
        };
        Ok(long_work(|| proposal.keys.iter().map(of_file).collect()))
    }

    /// Writes the changes of these files together. A handle that proposes collects them for [`Store::submit`].
    ///
    /// # Errors
    /// Those of a write, and [`Error::Changed`] if a version has changed since [`Store::rebase`].
    pub async fn write_rebased(&self, context: &Context, files: &[&RebasedFile]) -> Result<(), Error> {
        let mut changes = Vec::new();
        for file in files {
            self.check_write(context, &file.key)?;
            for draft in file.changes.iter().filter_map(|change| change.after.as_ref()) {
                self.check_draft(context, &file.key, draft)?;
            }
            changes.extend(file.stored.iter().map(|it| Change::proposed(&file.key, it.clone())));
        }
        self.write(context, None, changes).await.map(drop)
    }
}
