//! Finds the changes of other people that a write would undo. Pure.
//!
//! A publication replaces a whole content, and does not say which version it was made from. That is taken to be the version that it
//! resembles most, its *source*. The invariant: no key goes back unasked to the value that somebody else has changed since that source.
//! So a job that is rerun, or that goes on during an incident, does not undo a repair.

use crate::reading::history::{RECENT, replaced_by};
use crate::writing::rollback_rule::current;
use crate::{Cause, Caution, Entry, Operation, Rule, Version};
use muster_config_files::Settings;

/// One login's view of a configuration.
pub(crate) struct Writer<'a> {
    pub(crate) login: &'a str,
    /// Newest first.
    pub(crate) history: &'a [Version],
    /// The format as which all versions are read.
    pub(crate) format: &'a str,
    /// The revision of the main content that the writer has certainly got, or 0.
    pub(crate) exported: u64,
}

/// What a write has changed for some clients.
struct Decision<'h> {
    write: &'h Version,
    before: &'h Entry,
    /// `None` if they get nothing since.
    after: Option<&'h Entry>,
    /// Whether it has gone back: a rollback, a deletion, or the end or a smaller share of a gray release.
    is_withdrawal: bool,
}

impl<'h> Writer<'h> {
    /// Returns what speaks against the publication of `new`, as the main content or as a gray version.
    pub(crate) fn undone_decision(&self, new: &Entry) -> Option<Caution> {
        if !self.history.iter().any(|it| self.is_by_other(&it.entry)) {
            return None;
        }
        let running = new
            .gray
            .as_ref()
            .and_then(|gray| current(self.history, Some(&gray.name)));
        let replaced = running.filter(|it| it.entry.md5 != new.md5);
        let replaces_gray = replaced.and_then(|it| self.replaced_gray(it));
        replaces_gray.or_else(|| self.undone_change(new, running.map(|it| &it.entry)))
    }

    /// Returns the last change of the main content and the one before it, if somebody else may just have repaired the earlier one.
    pub(crate) fn possible_repair(&self) -> Option<(&'h Entry, &'h Entry)> {
        let last = self.history.iter().find(|it| it.gray_name().is_none())?;
        let previous = replaced_by(self.history, last)?;
        let (repair, repaired) = (&last.entry, &previous.entry);
        let is_answer = self.is_by_other(repair)
            && repair.modified_ms.saturating_sub(repaired.modified_ms) < RECENT.as_millis() as u64
            && !matches!(repaired.cause, Cause::RolledBack(_));
        let changes_same_key = |older: &Entry| {
            let [older, repaired, repair] = [older, repaired, repair].map(|it| self.settings(Some(it)));
            older.differences(&repaired).any(|key| !repair.agrees(&repaired, key))
        };
        let is_repair = is_answer
            && (last.operation == Operation::Removed || previous.before.as_ref().is_some_and(changes_same_key));
        is_repair.then_some((repair, repaired))
    }

    fn replaced_gray(&self, running: &Version) -> Option<Caution> {
        let mut origin = running;
        // The later writes have changed only the rule or the details.
        while let Some(earlier) = replaced_by(self.history, origin).filter(|it| it.entry.md5 == running.entry.md5) {
            origin = earlier;
        }
        let (gray, by) = (running.gray_name()?.to_owned(), origin.entry.author.clone());
        self.is_by_other(&origin.entry)
            .then_some(Caution::ReplacesGray { gray, by })
    }

    /// `running` is the gray version that `new` replaces.
    fn undone_change(&self, new: &Entry, running: Option<&Entry>) -> Option<Caution> {
        let main = current(self.history, None).map(|it| &it.entry);
        if !gives_content(new, if new.gray.is_some() { running } else { main }) {
            return None;
        }
        let wanted = self.settings(Some(new));
        let present = [main, running.or(main)].map(|it| self.settings(it));
        let undoes = |decision: &Decision<'_>| {
            let before = self.settings(Some(decision.before));
            // A replaced version has the revision of the write that has replaced it.
            let is_exported = decision.write.gray_name().is_none() && decision.before.revision <= self.exported;
            let counts = match decision.is_withdrawal {
                true => !is_exported || wanted == before,
                // A promotion merges the other changes, or was forced not to.
                false => !is_exported && new.cause.promoted().is_none(),
            };
            let goes_back = |key| wanted.agrees(&before, key) && present.iter().any(|it| !it.agrees(&wanted, key));
            counts && before.differences(&self.settings(decision.after)).any(goes_back)
        };
        let of_others = self
            .since_source(&wanted)
            .iter()
            .filter(|it| self.is_by_other(&it.entry));
        let undone = of_others.filter_map(|it| self.decision_of(it)).find(undoes)?;
        let (version, by) = (undone.write.entry.version, undone.write.entry.author.clone());
        Some(match undone.is_withdrawal {
            true => Caution::TakenBack { version, by },
            false => Caution::UndoesChange { version, by },
        })
    }

    /// Returns the writes after the source of a content. Of equally similar versions, the newest is the source.
    fn since_source(&self, content: &Settings) -> &'h [Version] {
        let is_publication =
            |it: &Version| it.operation != Operation::Removed && gives_content(&it.entry, it.before.as_ref());
        let distance = |it: &Version| content.differences(&self.settings(Some(&it.entry))).count();
        let publications = self.history.iter().enumerate().filter(|(_, it)| is_publication(it));
        let source = publications.min_by_key(|(_, it)| distance(it));
        &self.history[..source.map_or(self.history.len(), |(place, _)| place)]
    }

    fn decision_of(&self, write: &'h Version) -> Option<Decision<'h>> {
        let (entry, before) = (&write.entry, write.before.as_ref()?);
        let is_rollback = matches!(entry.cause, Cause::RolledBack(_));
        let (after, is_withdrawal) = match (write.operation, write.gray_name()) {
            (Operation::Removed, None) => (None, true),
            (Operation::Removed, Some(_)) if self.is_promoted(write) => return None,
            (Operation::Removed, Some(_)) => (self.main_before(write), true),
            _ if entry.md5 != before.md5 => (Some(entry), is_rollback),
            (_, Some(_)) if !covers(entry, before) => (self.main_before(write), true),
            _ => return None,
        };
        Some(Decision {
            write,
            before,
            after,
            is_withdrawal,
        })
    }

    /// Whether the write that has ended a gray version has made it the main content.
    fn is_promoted(&self, end: &Version) -> bool {
        let mut promotions = self
            .history
            .iter()
            .filter(|it| it.entry.cause.promoted() == end.gray_name());
        promotions.any(|it| it.entry.modified_ms == end.entry.modified_ms)
    }

    fn main_before(&self, write: &Version) -> Option<&'h Entry> {
        let is_earlier = |it: &&Version| it.gray_name().is_none() && it.entry.version < write.entry.version;
        self.history.iter().find(is_earlier).map(|it| &it.entry)
    }

    fn settings(&self, entry: Option<&Entry>) -> Settings {
        entry.map_or_default(|it| Settings::of(self.format, &it.content))
    }

    /// Without logins, nobody can tell two people apart.
    fn is_by_other(&self, entry: &Entry) -> bool {
        !entry.author.is_empty() && entry.author != self.login
    }
}

/// Whether `new` has another content than the version that it replaces, or is a gray version that gets further clients.
fn gives_content(new: &Entry, replaced: Option<&Entry>) -> bool {
    replaced.is_none_or(|old| old.md5 != new.md5 || !covers(old, new))
}

/// Whether `one` has all clients of `other`.
fn covers(one: &Entry, other: &Entry) -> bool {
    let grays = one.gray.as_ref().zip(other.gray.as_ref());
    grays.is_none_or(|(one, other)| other.rule == Rule::Share(0) || one.rule.covers(&other.rule))
}
