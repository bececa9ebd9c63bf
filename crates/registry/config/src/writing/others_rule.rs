//! Finds the changes of other people that a write would undo. Pure.
//!
//! A publication replaces a whole content, and often does not say which version it was made from. The invariant: no key goes back unasked to
//! a value that somebody else has changed, if the writer may not know that change. So a job that is rerun, or that goes on during an incident,
//! does not undo a repair.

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
    /// The revision of the main content from which the writer has started, or 0.
    pub(crate) seen: u64,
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
        if !self.history.iter().any(|it| self.is_binding(it, new)) {
            return None;
        }
        let name = new.gray.as_ref().map(|gray| &*gray.name).or(new.cause.promoted());
        let Some(running) = name.and_then(|name| current(self.history, Some(name))) else {
            return self.undone_change(new, None, || self.unknown_to_file(new));
        };
        let origin = self.origin_of(running);
        let (gray, by) = (name?.to_owned(), origin.entry.author.clone());
        let is_of_other = self.is_by_other(&origin.entry);
        let replaced = Some(&running.entry).filter(|_| new.gray.is_some());
        match replaced.is_some_and(|old| old.md5 != new.md5) {
            true if is_of_other => Some(Caution::ReplacesGray { gray, by }),
            true => self.undone_change(new, replaced, || self.unknown_to_file(new)),
            false
                if is_of_other
                    && self.has_lost_own_gray(origin)
                    && (replaced.is_none() || gives_content(new, replaced)) =>
            {
                Some(Caution::ContinuesOtherGray { gray, by })
            }
            false => {
                // The content was checked at its origin, and again when the writer last raised its share.
                let raised = self.last_own(|it| it.gray_name() == name).unwrap_or(origin);
                self.undone_change(new, replaced, || origin.entry.version.max(raised.entry.version))
            }
        }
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
        let follows_change = |older: &Entry| repair.author != repaired.author || changes_same_key(older);
        let is_repair =
            is_answer && (last.operation == Operation::Removed || previous.before.as_ref().is_some_and(follows_change));
        is_repair.then_some((repair, repaired))
    }

    /// Returns the write that has brought the content of `version`. The later ones have changed only the rule or the details.
    fn origin_of(&self, mut version: &'h Version) -> &'h Version {
        while let Some(earlier) = replaced_by(self.history, version).filter(|it| it.entry.md5 == version.entry.md5) {
            version = earlier;
        }
        version
    }

    /// Whether somebody else has ended or replaced the writer's last gray version, so that a job takes `origin` for its own.
    fn has_lost_own_gray(&self, origin: &Version) -> bool {
        let own = self.last_own(|_| true).map(|it| &it.entry);
        let Some(own) = own.filter(|it| it.gray.is_some() && it.md5 != origin.entry.md5) else {
            return false;
        };
        let mut decisions = self.since(own.version).filter_map(|it| self.decision_of(it));
        decisions.any(|it| it.before.md5 == own.md5 && self.is_by_other(&it.write.entry))
    }

    /// Returns the number of the version after which a file may lack changes: that of the writer's last content, or that of the version which
    /// the file resembles most, if that is older. The second finds an old job, and a file that has not followed its owner's other writes.
    fn unknown_to_file(&self, new: &Entry) -> u64 {
        let wanted = self.settings(Some(new));
        let distance = |it: &&Version| wanted.differences(&self.settings(Some(&it.entry))).count();
        let own = self.last_own(|it| it.entry.cause == Cause::Published && has_new_content(it));
        let similar = || {
            self.history
                .iter()
                .filter(|it| has_new_content(it))
                .min_by_key(distance)
        };
        own.and_then(|own| Some(own.entry.version.min(similar()?.entry.version)))
            .unwrap_or(0)
    }

    /// Returns the writer's last write of a kind that has given a content to clients.
    fn last_own(&self, is_of_kind: impl Fn(&Version) -> bool) -> Option<&'h Version> {
        let gives = |it: &Version| it.operation != Operation::Removed && gives_content(&it.entry, it.before.as_ref());
        let is_own = |it: &&Version| it.entry.author == self.login && gives(it) && is_of_kind(it);
        self.history.iter().find(is_own)
    }

    fn since(&self, version: u64) -> impl Iterator<Item = &'h Version> + use<'h> {
        self.history.iter().take_while(move |it| it.entry.version > version)
    }

    /// Checks the writes after the version `known`. `replaced` is the gray version that `new` replaces.
    fn undone_change(&self, new: &Entry, replaced: Option<&Entry>, known: impl FnOnce() -> u64) -> Option<Caution> {
        let main = current(self.history, None).map(|it| &it.entry);
        if !gives_content(new, if new.gray.is_some() { replaced } else { main }) {
            return None;
        }
        let wanted = self.settings(Some(new));
        let present = [main, replaced.or(main)].map(|it| self.settings(it));
        let undoes = |decision: &Decision<'_>| {
            let before = self.settings(Some(decision.before));
            // A replaced version has the revision of the write that has replaced it.
            let is_seen = decision.write.gray_name().is_none() && decision.before.revision <= self.seen;
            let counts = match decision.is_withdrawal {
                true => !is_seen || wanted == before,
                // A promotion merges the other changes, or was forced not to.
                false => !is_seen && new.cause.promoted().is_none(),
            };
            let goes_back = |key| wanted.agrees(&before, key) && present.iter().any(|it| !it.agrees(&wanted, key));
            counts && before.differences(&self.settings(decision.after)).any(goes_back)
        };
        let binding = self.since(known()).filter(|it| self.is_binding(it, new));
        let undone = binding.filter_map(|it| self.decision_of(it)).find(undoes)?;
        let (version, by) = (undone.write.entry.version, undone.write.entry.author.clone());
        Some(match undone.is_withdrawal {
            true => Caution::TakenBack { version, by },
            false => Caution::UndoesChange { version, by },
        })
    }

    /// People can share a login, and forget to mend their file. So the writer's own rollback counts too, unless a gray release tries again.
    fn is_binding(&self, write: &Version, new: &Entry) -> bool {
        let is_rollback = matches!(write.entry.cause, Cause::RolledBack(_)) && !write.entry.author.is_empty();
        self.is_by_other(&write.entry) || is_rollback && new.gray.is_none() && new.cause == Cause::Published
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

fn has_new_content(write: &Version) -> bool {
    write.operation != Operation::Removed && write.before.as_ref().is_none_or(|old| old.md5 != write.entry.md5)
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
