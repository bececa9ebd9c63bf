//! Decides whether it is in doubt which change a rollback without a number means. Pure.
//!
//! In an incident, the last change is often a repair. Its undo would bring the bad content back, or leave it in place. `rollback_rule` knows the
//! repairs that go back to an earlier content. This rule finds those with a new content, by their authors and times.

use crate::options::mark_start;
use crate::reading::history::{RECENT, replaced_by};
use crate::writing::decisions::{is_by_other, is_rollback, origin_of};
use crate::writing::rollback_rule::current;
use crate::{Cause, Caution, Entry, Operation, Version};
use muster_config_files::Settings;

/// The text follows the name of the configuration.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Doubt<'h> {
    #[error(
        "was last changed by {}, who may have repaired version {} in that way; to bring that version back, or to go further back, name a version",
        .repair.author, .repaired.version
    )]
    Repair { repair: &'h Entry, repaired: &'h Entry },
    #[error(
        "has got the main content of version {} during a gray release, and either can be the bad one; name the version that all clients shall get",
        .0.version
    )]
    MainDuringGray(&'h Entry),
}

impl Doubt<'_> {
    /// For a page, which shows the difference and asks.
    pub(crate) fn caution(&self) -> Caution {
        let (Self::Repair { repair: entry, .. } | Self::MainDuringGray(entry)) = self;
        Caution::UndoesChange {
            version: entry.version,
            by: entry.author.clone(),
        }
    }
}

/// One login's view of a configuration.
pub(crate) struct Responder<'a> {
    pub(crate) login: &'a str,
    /// Newest first.
    pub(crate) history: &'a [Version],
    /// The format as which all versions are read.
    pub(crate) format: &'a str,
    pub(crate) ends_grays: bool,
}

impl<'h> Responder<'h> {
    /// `restored` is the first version that the rollback would publish again.
    pub(crate) fn doubt_about(&self, restored: Option<&Entry>, changes_main: bool) -> Option<Doubt<'h>> {
        match restored {
            Some(restored) => self
                .repair_of(restored)
                .or_else(|| self.hotfix_during_gray().filter(|_| self.ends_grays)),
            None if changes_main => None,
            None => self
                .gray_repair()
                .or_else(|| self.main_during_gray().filter(|_| self.ends_grays)),
        }
    }

    /// `restored` is the main content or the gray version that the rollback would publish again.
    fn repair_of(&self, restored: &Entry) -> Option<Doubt<'h>> {
        let gray = restored.gray.as_ref().map(|gray| &*gray.name);
        let last = self.history.iter().find(|it| it.gray_name() == gray)?;
        let previous = replaced_by(self.history, last)?;
        let origin = origin_of(self.history, previous);
        let (repair, repaired) = (&last.entry, &previous.entry);
        if repair.md5 == repaired.md5
            || !follows_soon(repair, repaired)
            || self.first_number_of(repair) < repaired.version
        {
            return None;
        }
        let main = current(self.history, None).filter(|_| gray.is_some());
        let is_repair = match (last.operation, origin.before.as_ref().or(main.map(|it| &it.entry))) {
            (Operation::Removed, _) => is_by_other(repair, self.login),
            (_, None) => self.is_answer_to_creation(&origin.entry, repair),
            (_, Some(older)) => self.is_answer(older, &origin.entry, repair),
        };
        is_repair.then_some(Doubt::Repair { repair, repaired })
    }

    /// The content of a promotion is as old as its gray version.
    fn first_number_of(&self, entry: &Entry) -> u64 {
        let is_promoted =
            |it: &&Version| it.operation != Operation::Removed && it.gray_name() == entry.cause.promoted();
        let mut earlier = self.history.iter().filter(|it| it.entry.version < entry.version);
        let gray = entry.cause.promoted().and_then(|_| earlier.find(is_promoted));
        gray.map_or(entry.version, |it| origin_of(self.history, it).entry.version)
    }

    /// Whether `third` seems to answer the change from `first` to `second`.
    fn is_answer(&self, first: &Entry, second: &Entry, third: &Entry) -> bool {
        match (is_by_other(third, self.login), is_by_other(second, &third.author)) {
            (true, true) => true,
            (false, false) => false,
            _ => self.changes_key_twice([first, second, third]),
        }
    }

    /// The author of a first publication knows what comes back, and a first deployment from a folder is no repair.
    fn is_answer_to_creation(&self, first: &Entry, second: &Entry) -> bool {
        let pairs = [(first, self.login), (second, self.login), (first, &second.author)];
        pairs.iter().all(|(entry, login)| is_by_other(entry, login)) && !second.note.contains(&mark_start(""))
    }

    fn changes_key_twice(&self, versions: [&Entry; 3]) -> bool {
        let [first, second, third] = versions.map(|it| Settings::of(self.format, &it.content));
        first.differences(&second).any(|key| !third.agrees(&second, key))
    }

    /// The rollback would end a gray version in which somebody else tries another value than the main content has just got.
    fn gray_repair(&self) -> Option<Doubt<'h>> {
        let running = self
            .history
            .first()
            .filter(|it| it.is_current && it.gray_name().is_some())?;
        let (repair, main) = (
            &origin_of(self.history, running).entry,
            origin_of(self.history, current(self.history, None)?),
        );
        let repaired = &main.entry;
        let may_answer = is_by_other(repair, self.login) && repair.version > repaired.version && !is_rollback(repaired);
        let is_repair = may_answer
            && follows_soon(repair, repaired)
            && self.changes_key_twice([main.before.as_ref()?, repaired, repair]);
        is_repair.then_some(Doubt::Repair { repair, repaired })
    }

    /// Somebody else has changed the main content last, while a gray release was running.
    fn hotfix_during_gray(&self) -> Option<Doubt<'h>> {
        let main = &self
            .history
            .first()
            .filter(|it| it.is_current && it.gray_name().is_none())?
            .entry;
        let running = self
            .history
            .iter()
            .filter(|it| it.is_current && it.gray_name().is_some());
        let mut origins = running.map(|it| &origin_of(self.history, it).entry);
        let is_hotfix = main.cause == Cause::Published
            && is_by_other(main, self.login)
            && origins.any(|gray| follows_soon(main, gray));
        is_hotfix.then_some(Doubt::MainDuringGray(main))
    }

    /// The last write has changed only a gray version, and the rollback would do no more than end that.
    fn main_during_gray(&self) -> Option<Doubt<'h>> {
        let last = self.history.first().filter(|it| it.gray_name().is_some())?;
        let gray = match last.operation {
            Operation::Removed => replaced_by(self.history, last)?,
            Operation::Created | Operation::Updated => last,
        };
        let main = &origin_of(self.history, current(self.history, None)?).entry;
        let is_later = main.version > origin_of(self.history, gray).entry.version;
        let is_suspect = is_later && !is_rollback(main) && !main.author.is_empty() && follows_soon(&last.entry, main);
        is_suspect.then_some(Doubt::MainDuringGray(main))
    }
}

fn follows_soon(later: &Entry, earlier: &Entry) -> bool {
    later.modified_ms.saturating_sub(earlier.modified_ms) < RECENT.as_millis() as u64
}
