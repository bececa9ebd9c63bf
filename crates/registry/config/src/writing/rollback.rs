//! Goes back to earlier versions. A content that only some clients had returns only to these clients, unless the caller says otherwise.

use crate::content::change::{Change, Purpose};
use crate::content::entry::effective_format;
use crate::content::gray;
use crate::reading::history::{last_write, versions};
use crate::store::resource;
use crate::writing::commit::author_of;
use crate::writing::promotion::base_record;
use crate::writing::repair_rule::Responder;
use crate::writing::rollback_rule::{RollbackError, RollbackStep, current, plan_rollback};
use crate::{Cause, Caution, Entry, Error, Expect, Operation, Publication, RollbackTarget, Store};
use muster_access::Context;
use muster_model::{AuditAction, ConfigKey, ErrorKind};

/// What a rollback does.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Rollback {
    pub steps: Vec<RollbackChange>,
    /// The number of the newest version. Each write makes it grow.
    pub newest: u64,
    /// It may undo a repair, and the options have accepted that.
    pub(crate) caution: Option<Caution>,
}

/// A change of the main content or of one gray version.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RollbackChange {
    pub is_gray: bool,
    /// The version that is replaced. `None` if there is none now.
    pub from: Option<Entry>,
    /// The version that is published again. `None` removes `from`.
    pub to: Option<Entry>,
}

impl Rollback {
    /// Returns the step that changes the main content.
    pub fn main(&self) -> Option<&RollbackChange> {
        self.steps.iter().find(|step| !step.is_gray)
    }
}

impl Store {
    /// Returns what [`Store::rollback`] would do now. Writes nothing.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::NotFound`].
    pub fn rollback_plan(&self, context: &Context, key: &ConfigKey, target: RollbackTarget) -> Result<Rollback, Error> {
        self.check_read(context, resource(key))?;
        self.plan_rollback_for(context, key, target)
    }

    /// The second person who answers an alert must not undo the repair of the first.
    fn plan_rollback_for(&self, context: &Context, key: &ConfigKey, target: RollbackTarget) -> Result<Rollback, Error> {
        let plan = self.plan_rollback(key, target)?;
        if let RollbackTarget::Version(_) | RollbackTarget::VersionToAll(_) = target {
            return Ok(plan);
        }
        let history = &versions(&self.persistent().table(), &key.to_string());
        let responder = Responder {
            login: &author_of(&context.caller.principal, None),
            history,
            format: effective_format(key.id.as_str(), history.first().map(|it| &*it.entry.format)),
            ends_grays: self.ends_grays(),
        };
        let restored = plan.steps.iter().find_map(|step| step.to.as_ref());
        match responder.doubt_about(restored, plan.main().is_some()) {
            None => Ok(plan),
            Some(doubt) if self.options().is_some() && self.accepts(&doubt.caution()) => Ok(Rollback {
                caution: Some(doubt.caution()),
                ..plan
            }),
            Some(doubt) => Err(Error::Invalid(
                ErrorKind::VersionNeeded.with(format!("configuration {key} {doubt}")),
            )),
        }
    }

    fn plan_rollback(&self, key: &ConfigKey, target: RollbackTarget) -> Result<Rollback, Error> {
        let history = versions(&self.persistent().table(), &key.to_string());
        let steps = plan_rollback(&history, target, self.ends_grays()).map_err(|error| {
            let text = format!("configuration {key} {error}");
            match error {
                RollbackError::WentBack | RollbackError::SameContent | RollbackError::GrayVersion(_) => {
                    Error::Invalid(ErrorKind::VersionNeeded.with(text))
                }
                _ => Error::NotFound(text),
            }
        })?;
        let change = |step: RollbackStep<'_>| RollbackChange {
            is_gray: step.gray.is_some(),
            from: current(&history, step.gray).map(|it| it.entry.clone()),
            to: step.to.map(|to| Entry {
                base: base_record(&history, &to.entry),
                ..to.entry.clone()
            }),
        };
        Ok(Rollback {
            steps: steps.into_iter().map(change).collect(),
            newest: history[0].entry.version,
            caution: None,
        })
    }

    /// Publishes earlier versions again, with their details and rules, in one write. `main` is the state that the main content must have.
    /// With `newest`, nothing is written unless that is still [`Rollback::newest`].
    ///
    /// # Errors
    /// [`Error`], including [`Error::NotFound`] and [`Error::Changed`].
    pub async fn rollback(
        &self,
        context: &Context,
        key: &ConfigKey,
        target: RollbackTarget,
        main: Expect,
        newest: Option<u64>,
    ) -> Result<Publication, Error> {
        self.check_write(context, key)?;
        self.persistent().read_barrier(context.deadline).await?;
        let plan = self.plan_rollback_for(context, key, target)?;
        let is_main_expected = self
            .persistent()
            .table()
            .allows(&Change::new(AuditAction::RollBackConfiguration, key, None, main).stored);
        if !is_main_expected || newest.is_some_and(|newest| newest != plan.newest) {
            return Err(Error::Changed);
        }
        let changes = self.changes_of_rollback(context, key, target, &plan)?;
        let changed = !changes.is_empty() && self.write(context, None, changes).await?;
        let published = plan.steps.iter().find(|step| step.to.is_some());
        let entry = published.and_then(|step| step.to.as_ref());
        let gray = entry.filter(|_| published.is_some_and(|step| step.is_gray));
        let overridden_by = entry.map(|_| self.overriding(context, key, gray.and_then(|it| it.gray.as_ref())));
        Ok(Publication {
            changed,
            md5: entry.map(|entry| entry.md5.clone()).unwrap_or_default(),
            is_merged: false,
            overridden_by: overridden_by.unwrap_or_default(),
        })
    }

    pub(crate) fn changes_of_rollback<'k>(
        &self,
        context: &Context,
        key: &'k ConfigKey,
        target: RollbackTarget,
        plan: &Rollback,
    ) -> Result<Vec<Change<'k>>, Error> {
        let purpose = self.purpose_of(key, target, plan);
        let change = |step| Ok(self.change_of(context, key, step)?.meant_as(purpose));
        plan.steps.iter().map(change).collect()
    }

    /// A rollback that writes what an undo would write is an undo, however its caller has named the target.
    fn purpose_of(&self, key: &ConfigKey, target: RollbackTarget, plan: &Rollback) -> Purpose {
        let undo = Purpose::Undo { newest: plan.newest };
        match target {
            RollbackTarget::LastChange => undo,
            RollbackTarget::PreviousMain => Purpose::UndoOfMain,
            _ if self.plan_rollback(key, RollbackTarget::LastChange).as_ref() == Ok(plan) => undo,
            RollbackTarget::Version(number) if self.is_last_deletion(key, number) => undo,
            // The protection checks that this is the previous main content.
            RollbackTarget::Version(_) if plan.main().is_some() => Purpose::UndoOfMain,
            _ => Purpose::Edit,
        }
    }

    fn is_last_deletion(&self, key: &ConfigKey, number: u64) -> bool {
        let history = versions(&self.persistent().table(), &key.to_string());
        let named = last_write(&history).iter().find(|it| it.entry.version == number);
        named.is_some_and(|it| it.operation == Operation::Removed && it.gray_name().is_none())
    }

    pub(crate) fn change_of<'k>(
        &self,
        context: &Context,
        key: &'k ConfigKey,
        step: &RollbackChange,
    ) -> Result<Change<'k>, Error> {
        let (from, to) = (step.from.as_ref(), step.to.as_ref());
        let draft = to.map(Entry::draft);
        if let Some(draft) = &draft {
            self.check_draft(context, key, draft)?;
        }
        let mut change = Change::new(
            AuditAction::RollBackConfiguration,
            key,
            draft.as_ref(),
            Expect::unchanged(from),
        );
        if let Some(gray) = to.or(from).and_then(|it| it.gray.as_ref()).filter(|_| step.is_gray) {
            change = match to {
                Some(to) => change.of_gray(gray.record_of_stored()?).with_base(to.base.clone()),
                None => change.of_gray(gray::named(&gray.name)?),
            };
        }
        Ok(match to {
            Some(to) => change.caused_by(Cause::RolledBack(to.version)),
            None => change,
        })
    }
}
