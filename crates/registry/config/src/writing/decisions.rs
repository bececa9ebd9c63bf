//! Reads from the history of a configuration what each write has changed for clients. Pure. `history` is sorted newest first.

use crate::reading::history::replaced_by;
use crate::{Cause, Caution, Entry, Operation, Rule, Version};

/// What a write has changed for some clients.
pub(crate) struct Decision<'h> {
    pub(crate) write: &'h Version,
    pub(crate) before: &'h Entry,
    /// `None` if they get nothing since.
    pub(crate) after: Option<&'h Entry>,
    /// If `before` is a gray version, the main content of its time. What both have in common was not the subject of the write.
    pub(crate) shared: Option<&'h Entry>,
    /// Whether it has gone back: a rollback, a deletion, or the end or a smaller share of a gray release.
    pub(crate) is_withdrawal: bool,
}

impl Decision<'_> {
    /// What a writer is told who would undo it.
    pub(crate) fn caution(&self) -> Caution {
        let (version, by) = (self.write.entry.version, self.write.entry.author.clone());
        match self.is_withdrawal {
            true => Caution::TakenBack { version, by },
            false => Caution::UndoesChange { version, by },
        }
    }
}

/// Returns the decisions of the writes after this version, newest first.
pub(crate) fn decisions_since(history: &[Version], version: u64) -> impl Iterator<Item = Decision<'_>> {
    let writes = history.iter().take_while(move |it| it.entry.version > version);
    writes.filter_map(|it| decision_of(history, it))
}

fn decision_of<'h>(history: &'h [Version], write: &'h Version) -> Option<Decision<'h>> {
    let (entry, before) = (&write.entry, write.before.as_ref()?);
    let (after, is_withdrawal) = match (write.operation, write.gray_name()) {
        (Operation::Removed, None) => (None, true),
        (Operation::Removed, Some(_)) if is_promoted(history, write) => return None,
        (Operation::Removed, Some(_)) => (main_before(history, entry.version), true),
        _ if entry.md5 != before.md5 => (Some(entry), is_rollback(entry)),
        (_, Some(_)) if !covers(entry, before) => (main_before(history, entry.version), true),
        _ => return None,
    };
    let gray = write.gray_name().and_then(|_| replaced_by(history, write));
    Some(Decision {
        shared: gray.and_then(|it| main_before(history, origin_of(history, it).entry.version)),
        write,
        before,
        after,
        is_withdrawal,
    })
}

/// Whether the write that has ended a gray version has made it the main content.
fn is_promoted(history: &[Version], end: &Version) -> bool {
    let mut promotions = history.iter().filter(|it| it.entry.cause.promoted() == end.gray_name());
    promotions.any(|it| it.entry.modified_ms == end.entry.modified_ms)
}

pub(crate) fn main_before(history: &[Version], version: u64) -> Option<&Entry> {
    let is_earlier = |it: &&Version| it.gray_name().is_none() && it.entry.version < version;
    history.iter().find(is_earlier).map(|it| &it.entry)
}

/// Returns the write that has brought the content of `version`. The later ones have changed only the rule or the details.
pub(crate) fn origin_of<'h>(history: &'h [Version], mut version: &'h Version) -> &'h Version {
    while let Some(earlier) = replaced_by(history, version).filter(|it| it.entry.md5 == version.entry.md5) {
        version = earlier;
    }
    version
}

/// Returns the number of the [origin](origin_of) of `version`, or of the content that it has brought back.
pub(crate) fn first_publication(history: &[Version], version: &Version) -> u64 {
    let origin = &origin_of(history, version).entry;
    match origin.cause {
        Cause::RolledBack(number) if number < origin.version => {
            let restored = history.iter().find(|it| it.entry.version == number);
            restored.map_or(number, |it| first_publication(history, it))
        }
        _ => origin.version,
    }
}

pub(crate) fn is_rollback(entry: &Entry) -> bool {
    matches!(entry.cause, Cause::RolledBack(_))
}

/// Without logins, nobody can tell two people apart.
pub(crate) fn is_by_other(entry: &Entry, login: &str) -> bool {
    !entry.author.is_empty() && entry.author != login
}

/// Whether `new` has another content than the version that it replaces, or is a gray version that gets further clients.
pub(crate) fn gives_content(new: &Entry, replaced: Option<&Entry>) -> bool {
    replaced.is_none_or(|old| old.md5 != new.md5 || !covers(old, new))
}

/// Whether `one` has all clients of `other`.
fn covers(one: &Entry, other: &Entry) -> bool {
    let grays = one.gray.as_ref().zip(other.gray.as_ref());
    grays.is_none_or(|(one, other)| other.rule == Rule::Share(0) || one.rule.covers(&other.rule))
}
