//! Finds the changes of other people that a write would undo. Pure.
//!
//! A publication replaces a whole content, and often does not say which version it was made from. The invariant: no key goes back unasked to
//! a value that somebody else was the last to take away, unless the writer has certainly seen that. So an outdated file, or a job that is rerun
//! or goes on during an incident, does not undo a repair.

use crate::writing::decisions::{
    Decision, decisions_since, first_publication, gives_content, is_by_other, is_rollback, main_before, origin_of,
};
use crate::writing::rollback_rule::current;
use crate::{Cause, Caution, Entry, Operation, Rule, Version};
use muster_config_files::Settings;
use std::collections::HashSet;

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

impl<'h> Writer<'h> {
    /// Returns what speaks against the publication of `new`, as the main content or as a gray version.
    pub(crate) fn undone_decision(&self, new: &Entry) -> Option<Caution> {
        let name = new.gray.as_ref().map(|gray| &*gray.name);
        let replaced = current(self.history, name).map(|it| &it.entry);
        if !gives_content(new, replaced) {
            return None;
        }
        match name
            .or(new.cause.promoted())
            .and_then(|name| current(self.history, Some(name)))
        {
            None => self.undone_change(new, 0),
            Some(running) if name.is_some() && running.entry.md5 != new.md5 => self.replacing(running, new),
            Some(running) => self.continuing(running, new),
        }
    }

    /// `new` gives the gray version `running` another content.
    fn replacing(&self, running: &'h Version, new: &Entry) -> Option<Caution> {
        let origin = &origin_of(self.history, running).entry;
        let (gray, by) = (running.gray_name()?.to_owned(), origin.author.clone());
        match self.is_by_other(origin) {
            true => Some(Caution::ReplacesGray { gray, by }),
            false => self.undone_change(new, 0),
        }
    }

    /// `new` gives the gray version `running` more clients, or promotes it.
    fn continuing(&self, running: &'h Version, new: &Entry) -> Option<Caution> {
        let origin = &origin_of(self.history, running).entry;
        // The content was checked at its origin, and again when the writer last raised its share.
        let raised = self.last_own(|it| it.gray_name() == running.gray_name());
        let known = origin.version.max(raised.unwrap_or(origin).version);
        if self.is_by_other(origin) && known == origin.version && self.has_begun_gray_release() {
            let (gray, by) = (running.gray_name()?.to_owned(), origin.author.clone());
            return Some(Caution::ContinuesOtherGray { gray, by });
        }
        self.hidden_change(running, new)
            .or_else(|| self.undone_change(new, known))
    }

    /// Nobody repairs by raising a share. So each change of the main content that the gray version `running` lacks counts, whoever has made it.
    fn hidden_change(&self, running: &'h Version, new: &Entry) -> Option<Caution> {
        new.gray.as_ref()?;
        // A rollback brings a content back unchecked.
        let raised = self
            .last_own(|it| it.gray_name() == running.gray_name() && it.entry.md5 == new.md5 && !is_rollback(&it.entry));
        let known = first_publication(self.history, running).max(raised.map_or(0, |it| it.version));
        let main = &origin_of(self.history, current(self.history, None)?).entry;
        let earlier = Some(main)
            .filter(|it| it.version > known)
            .map(|_| main_before(self.history, known))?;
        let [earlier, now, wanted] = [earlier, Some(main), Some(new)].map(|it| self.settings(it));
        let is_lost = earlier.differences(&now).any(|key| !wanted.agrees(&now, key));
        is_lost.then_some(Caution::HidesChange { version: main.version })
    }

    /// Whether the writer's last content was a gray version. A job that goes on, or is rerun, takes any running one for that.
    fn has_begun_gray_release(&self) -> bool {
        let is_origin = |it: &Version| it.entry.cause == Cause::Published && origin_of(self.history, it) == it;
        self.last_own(is_origin).is_some_and(|it| it.gray.is_some())
    }

    /// Returns the writer's last write of a kind that has given a content to clients.
    fn last_own(&self, is_of_kind: impl Fn(&Version) -> bool) -> Option<&'h Entry> {
        let gives = |it: &Version| it.operation != Operation::Removed && gives_content(&it.entry, it.before.as_ref());
        let is_own = |it: &&Version| it.entry.author == self.login && gives(it) && is_of_kind(it);
        self.history.iter().find(is_own).map(|it| &it.entry)
    }

    /// Checks the decisions after the version `known`.
    fn undone_change(&self, new: &Entry, known: u64) -> Option<Caution> {
        let mut decisions = Vec::from_iter(decisions_since(self.history, known));
        // Each decision costs the reading of two contents.
        decisions.truncate(decisions.iter().rposition(|it| self.may_count(it, new))? + 1);
        let wanted = self.settings(Some(new));
        let mut changed = self.changed_keys(new, &wanted);
        for decision in decisions {
            let (before, taken) = self.taken_by(&decision);
            let returning: HashSet<_> = taken
                .iter()
                .copied()
                .filter(|key| wanted.agrees(&before, *key))
                .collect();
            // Who knows of a withdrawal can bring a part of it back, but hardly means all of it.
            let is_meant = self.knows(&decision) && returning.len() < taken.len();
            if self.may_count(&decision, new) && !is_meant && !changed.is_disjoint(&returning) {
                return Some(decision.caution());
            }
            // All clients have had these values since the earlier decisions.
            if decision.write.gray_name().is_none() {
                changed = &changed - &returning;
            }
        }
        None
    }

    /// Returns the settings before a decision, and the keys of which it has taken a value away.
    fn taken_by(&self, decision: &Decision<'_>) -> (Settings, Vec<u64>) {
        let (before, after) = (self.settings(Some(decision.before)), self.settings(decision.after));
        let mut taken = Vec::from_iter(before.differences(&after));
        if let Some(shared) = decision.shared.map(|it| self.settings(Some(it))) {
            taken.retain(|key| !before.agrees(&shared, *key));
        }
        (before, taken)
    }

    /// Returns the keys that `new` changes for any of its clients.
    fn changed_keys(&self, new: &Entry, wanted: &Settings) -> HashSet<u64> {
        let served = |gray| current(self.history, gray).map(|it| &it.entry);
        let (main, replaced) = (served(None), served(new.gray.as_ref().map(|gray| &*gray.name)));
        let present = [main, replaced.or(main)].map(|it| self.settings(it));
        present.iter().flat_map(|it| it.differences(wanted)).collect()
    }

    fn may_count(&self, decision: &Decision<'_>, new: &Entry) -> bool {
        self.is_binding(decision, new) && (decision.is_withdrawal || !self.knows(decision))
    }

    fn knows(&self, decision: &Decision<'_>) -> bool {
        // A replaced version has the revision of the write that has replaced it.
        decision.write.gray_name().is_none() && decision.before.revision <= self.seen
    }

    /// People can share a login, and forget to mend their file. So the writer's own withdrawal counts too if all clients would get `new`.
    fn is_binding(&self, decision: &Decision<'_>, new: &Entry) -> bool {
        let written = &decision.write.entry;
        let is_for_all = new.gray.as_ref().is_none_or(|it| it.rule == Rule::Share(100));
        self.is_by_other(written) || is_for_all && !written.author.is_empty() && self.is_stop(decision)
    }

    /// Whether it has rolled the main content back, or has taken a gray version from its clients, and no gray release has clients again.
    fn is_stop(&self, decision: &Decision<'_>) -> bool {
        let mut running = self
            .history
            .iter()
            .filter(|it| it.is_current)
            .filter_map(|it| it.entry.gray.as_ref());
        match decision.write.gray_name() {
            None => is_rollback(&decision.write.entry),
            Some(_) => decision.is_withdrawal && running.all(|it| it.rule == Rule::Share(0)),
        }
    }

    fn settings(&self, entry: Option<&Entry>) -> Settings {
        entry.map_or_default(|it| Settings::of(self.format, &it.content))
    }

    fn is_by_other(&self, entry: &Entry) -> bool {
        is_by_other(entry, self.login)
    }
}
