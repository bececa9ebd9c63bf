//! Takes the contents of an approved proposal away from all clients, in one write.
//!
//! The invariant: an undo replaces only versions that have a content of the proposal, and publishes only the versions from which the
//! proposal was made. So nobody's later change is lost. It goes by contents, because a rollout can have grown or been promoted since.

use crate::approval::proposals::damaged;
use crate::approval::proposed_change::{Base, MAIN};
use crate::content::change::Purpose;
use crate::content::entry::draft_of;
use crate::{Current, Decision, Entry, Error, RollbackChange, Store};
use muster_access::Context;
use muster_model::{ConfigDraft, ConfigKey, ErrorKind};
use muster_runtime::long_work;

/// What the undo of a proposal does with one configuration.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FileUndo {
    pub key: ConfigKey,
    /// The main content before the undo.
    pub main: Option<Entry>,
    pub effect: UndoEffect,
    /// The number of the newest version. Each write makes it grow.
    pub newest: u64,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum UndoEffect {
    Steps(Vec<RollbackChange>),
    /// The proposal has created it, and the caller has not asked for its deletion.
    StaysCreated,
    /// Each of its versions is as before the proposal.
    AsBefore,
    ChangedSince,
    /// The history has dropped what the proposal has replaced.
    BaseLost,
}

impl FileUndo {
    pub fn steps(&self) -> &[RollbackChange] {
        match &self.effect {
            UndoEffect::Steps(steps) => steps,
            _ => &[],
        }
    }
}

/// One configuration of a proposal.
struct Facts<'p> {
    base: Base<'p>,
    current: Current,
    /// The contents that the proposal has published. `None` is the deletion of the configuration.
    published: Vec<Option<ConfigDraft>>,
}

fn name_of(version: &Entry) -> &str {
    version.gray.as_ref().map_or(MAIN, |gray| &gray.name)
}

impl Facts<'_> {
    fn is_as_before(&self, version: &Entry) -> bool {
        let before = self.base.entry(name_of(version));
        before.is_some_and(|before| before.draft() == version.draft() && before.gray == version.gray)
    }

    fn is_of_proposal(&self, version: &Entry) -> bool {
        self.published.contains(&Some(version.draft())) && !self.is_as_before(version)
    }

    fn gray_step(&self, gray: &Entry) -> RollbackChange {
        // After any other write, the gray version ends. Its earlier rule could take back a lower share.
        let is_last_change = |before: &&Entry| gray.replaces == before.version && gray.version == self.base.newest();
        RollbackChange {
            is_gray: true,
            from: Some(gray.clone()),
            to: self.base.entry(name_of(gray)).filter(is_last_change).cloned(),
        }
    }

    /// Whether the proposal has published the present main content, or has deleted it.
    fn is_main_of_proposal(&self) -> bool {
        match self.current.version(None) {
            Some(main) => self.is_of_proposal(main),
            None => self.had_main() && self.published.contains(&None),
        }
    }

    fn had_main(&self) -> bool {
        self.base.mark(MAIN).is_some()
    }

    fn is_all_as_before(&self) -> bool {
        let has_main = self.current.version(None).is_some();
        has_main == self.had_main() && self.current.entries().all(|it| self.is_as_before(it))
    }

    fn effect(&self, deletes_created: bool) -> UndoEffect {
        let (own_grays, other_grays): (Vec<_>, Vec<_>) =
            self.current.grays().into_iter().partition(|it| self.is_of_proposal(it));

        let mut steps = Vec::new();
        if self.is_main_of_proposal() {
            match self.base.entry(MAIN) {
                None if self.had_main() => return UndoEffect::BaseLost,
                // A deletion would take the gray versions of others along.
                None if !other_grays.is_empty() => return UndoEffect::ChangedSince,
                None if !deletes_created => return UndoEffect::StaysCreated,
                before => steps.push(RollbackChange {
                    is_gray: false,
                    from: self.current.version(None).cloned(),
                    to: before.cloned(),
                }),
            }
        }
        steps.extend(own_grays.iter().map(|gray| self.gray_step(gray)));

        if !steps.is_empty() {
            UndoEffect::Steps(steps)
        } else if self.is_all_as_before() {
            UndoEffect::AsBefore
        } else {
            UndoEffect::ChangedSince
        }
    }
}

impl Store {
    /// Plans the undo of an approved proposal. Gray versions that have ended do not start again.
    ///
    /// A deletion of a protected configuration needs a reviewer. So those that the proposal has created stay, unless `deletes_created`.
    ///
    /// # Errors
    /// [`Error::Approval`] if there is no such proposal, and [`Error::Invalid`] if it is not approved.
    pub fn undo_plan(&self, context: &Context, id: &str, deletes_created: bool) -> Result<Vec<FileUndo>, Error> {
        let table = self.persistent().table();
        let stored = self.find_proposal(context, &table, id)?;
        if stored.end.as_ref().is_none_or(|end| end.decision != Decision::Approved) {
            let text = "the proposal is not approved, so there is nothing to undo";
            return Err(Error::Invalid(ErrorKind::Conflict.with(text)));
        }
        let changes = stored.changes(&table).ok_or_else(|| damaged(id))?;
        let of_file = |key: &ConfigKey| {
            let own = changes.iter().filter(|(other, _)| *other == key).map(|(_, it)| it);
            let without_ends = own.filter(|it| it.put.is_some() || it.gray.is_none());
            let name = key.to_string();
            let facts = Facts {
                base: Base::read(&table, &stored.record.bases, &name),
                current: Current::read(&table, key),
                published: without_ends.map(|it| it.put.clone().map(draft_of)).collect(),
            };
            FileUndo {
                key: key.clone(),
                main: facts.current.version(None).cloned(),
                effect: facts.effect(deletes_created),
                newest: facts.base.newest(),
            }
        };
        Ok(long_work(|| stored.keys.iter().map(of_file).collect()))
    }

    /// Writes all steps of a [plan](Store::undo_plan), or none. Protections judge each as they judge a rollback.
    ///
    /// # Errors
    /// Those of a write, and [`Error::Changed`] if a version that the plan replaces has changed.
    pub async fn undo(&self, context: &Context, plan: &[FileUndo]) -> Result<(), Error> {
        let mut changes = Vec::new();
        for file in plan {
            for step in file.steps() {
                self.check_write(context, &file.key)?;
                let purpose = if step.is_gray {
                    Purpose::Undo { newest: file.newest }
                } else {
                    Purpose::UndoOfMain
                };
                changes.push(self.change_of(context, &file.key, step)?.meant_as(purpose));
            }
        }
        if !changes.is_empty() {
            self.write(context, None, changes).await?;
        }
        Ok(())
    }
}
