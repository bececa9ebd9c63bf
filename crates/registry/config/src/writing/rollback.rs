//! Goes back to earlier versions. A content that only some clients had returns only to these clients, unless the caller says otherwise.

use crate::content::change::{Change, Intent};
use crate::content::gray;
use crate::reading::history::{row_of, versions};
use crate::store::resource;
use crate::writing::promotion::base_record;
use crate::{Cause, Entry, Error, Expect, Gray, Publication, Rule, Store, Version};
use muster_access::Context;
use muster_config_files::{Retraction, RollbackStep, RollbackTarget, plan_rollback};
use muster_model::{AuditAction, ConfigKey};

/// What a rollback does.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Rollback {
    pub steps: Vec<RollbackChange>,
    /// The number of the newest version. Each write makes it grow.
    pub newest: u64,
    /// The gray versions whose clients keep what the rollback takes out of the main content, as after the undo of a promotion.
    pub kept_by: Vec<Gray>,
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

    /// Whether a rollout keeps the retracted content, and leaves no client to the main content.
    pub fn reaches_nobody(&self) -> bool {
        self.kept_by.iter().any(|gray| gray.rule == Rule::Share(100))
    }
}

fn grays_keeping_retracted(steps: &[RollbackChange], history: &[Version]) -> Vec<Gray> {
    let Some(RollbackChange {
        from: Some(from), to, ..
    }) = steps.iter().find(|step| !step.is_gray)
    else {
        return Vec::new();
    };
    let retraction = Retraction {
        md5: &from.md5,
        restored_md5: to.as_ref().map(|to| &*to.md5),
        promoted: match &from.cause {
            Cause::Promoted(name) => Some(name),
            Cause::Published | Cause::RolledBack(_) => None,
        },
    };
    let keeping = |entry: &Entry, starts_again: bool| {
        let gray = entry.gray.clone()?;
        retraction
            .is_kept_by(&gray.name, &entry.md5, starts_again)
            .then_some(gray)
    };
    let gray_steps = steps.iter().filter(|step| step.is_gray);
    let published = gray_steps.filter_map(|step| keeping(step.to.as_ref()?, step.from.is_none()));
    let is_replaced = |entry: &Entry| steps.iter().any(|step| step.from.as_ref() == Some(entry));
    let staying = history.iter().filter(|it| it.is_current && !is_replaced(&it.entry));
    published
        .chain(staying.filter_map(|it| keeping(&it.entry, false)))
        .collect()
}

impl Store {
    /// Returns what [`Store::rollback`] would do now. Writes nothing.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::NotFound`].
    pub fn rollback_plan(&self, context: &Context, key: &ConfigKey, target: RollbackTarget) -> Result<Rollback, Error> {
        self.check_read(context, resource(key))?;
        self.plan_rollback(key, target)
    }

    fn plan_rollback(&self, key: &ConfigKey, target: RollbackTarget) -> Result<Rollback, Error> {
        let history = versions(&self.persistent().table(), &key.to_string());
        let rows: Vec<_> = history.iter().map(row_of).collect();
        let ends_grays = self.options().is_some_and(|options| options.ends_grays);
        let steps = plan_rollback(&rows, target, ends_grays);
        let steps = steps.map_err(|error| Error::NotFound(format!("configuration {key} {error}")))?;
        let entry = |number: Option<u64>| {
            let mut entries = history.iter().map(|version| &version.entry);
            entries.find(|entry| Some(entry.version) == number).cloned()
        };
        let change = |step: RollbackStep| RollbackChange {
            is_gray: step.gray.is_some(),
            from: entry(step.from),
            to: entry(step.to).map(|to| Entry {
                base: base_record(&history, &to),
                ..to
            }),
        };
        let steps: Vec<_> = steps.into_iter().map(change).collect();
        Ok(Rollback {
            kept_by: grays_keeping_retracted(&steps, &history),
            steps,
            newest: rows[0].number,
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
        let plan = self.plan_rollback(key, target)?;
        let is_main_expected = self
            .persistent()
            .table()
            .allows(&Change::new(AuditAction::RollBackConfiguration, key, None, main).stored);
        if !is_main_expected || newest.is_some_and(|newest| newest != plan.newest) {
            return Err(Error::Changed);
        }
        let intent = self.intent_of(key, target, &plan);
        let mut changes = Vec::new();
        for step in &plan.steps {
            changes.push(self.change_of(context, key, step)?.meant_as(intent));
        }
        let changed = self.write(context, None, changes).await?;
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

    /// A rollback that writes what an undo would write is an undo, however its caller has named the target.
    fn intent_of(&self, key: &ConfigKey, target: RollbackTarget, plan: &Rollback) -> Intent {
        let undo = Intent::Undo { newest: plan.newest };
        match target {
            RollbackTarget::LastChange => undo,
            RollbackTarget::PreviousMain => Intent::UndoOfMain,
            _ if self.plan_rollback(key, RollbackTarget::LastChange).as_ref() == Ok(plan) => undo,
            // The protection checks that this is the previous main content.
            RollbackTarget::Version(_) if plan.main().is_some() => Intent::UndoOfMain,
            _ => Intent::Edit,
        }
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
                Some(to) => change.of_gray(gray.record()?).with_base(to.base.clone()),
                None => change.of_gray(gray::named(&gray.name)?),
            };
        }
        Ok(match to {
            Some(to) => change.caused_by(Cause::RolledBack(to.version)),
            None => change,
        })
    }
}
