//! One plan for each change that an operator makes (G17, ADR 046).
//!
//! [`Store::plan`] says what an [`Intent`] would do, and what speaks against it. [`Store::apply`] writes exactly that, or nothing. Commands
//! and pages only show a plan, and pass on the consents of their user.

use crate::content::change::Change;
use crate::{Effect, Error, Expect, Gray, Import, Plan, Policy, RollbackTarget, Step, Store};
use muster_access::Context;
use muster_model::{AuditAction, ConfigDraft, ConfigKey, HasKind};
use muster_persistent::{ConfigExpect, KeyValues};
use muster_runtime::long_work;

/// What an operator wants.
#[derive(Clone)]
pub enum Intent<'a> {
    /// Publishes the main content, or a gray version. `expect` is about the version that it replaces.
    Publish {
        key: &'a ConfigKey,
        draft: &'a ConfigDraft,
        gray: Option<&'a Gray>,
        expect: Expect,
    },
    Import(Import<'a>),
    Rollback(&'a ConfigKey, RollbackTarget),
    /// With the name of the gray version.
    Promote(&'a ConfigKey, &'a str),
    /// Deletes configurations with their gray versions.
    Delete(&'a [ConfigKey]),
}

/// The effect of all `changes` of one configuration.
fn effect_of(table: &KeyValues, changes: &[Change<'_>]) -> Effect {
    let is_removal = |it: &&Change<'_>| it.stored.put.is_none() && it.stored.gray.is_none();
    let is_effective = |it: &Change<'_>| match it.stored.put {
        Some(_) => table.changed_record(&it.stored).is_some(),
        None => table.get(&it.stored.key()).is_some(),
    };
    let exists = changes.iter().any(|it| table.has_config(&it.stored.name));
    match (changes.iter().find(is_removal), changes.iter().any(is_effective)) {
        (Some(_), _) if exists => Effect::Delete,
        (_, false) => Effect::Unchanged,
        (_, true) if exists => Effect::Update,
        (_, true) => Effect::Create,
    }
}

impl Store {
    /// Returns what [`Store::apply`] would do now. Writes nothing.
    ///
    /// # Errors
    /// [`Error::Denied`] unless the caller may write all its configurations, and the errors of the intent.
    pub async fn plan(&self, context: &Context, intent: &Intent<'_>) -> Result<Plan, Error> {
        let (mut plan, changes) = self.prepare(context, intent).await?;
        if let Intent::Import(_) = intent {
            return Ok(plan);
        }
        if let Err(refusal) = self.clear_now(context, &changes) {
            for step in plan.steps.iter_mut().filter(|step| step.effect.writes()) {
                step.effect = Effect::Invalid(refusal.to_message());
            }
        }
        Ok(plan)
    }

    /// Carries out an intent, and returns its plan. Writes nothing if that plan [is refused](Plan::is_refused). `planned` are the
    /// [`Plan::versions`] that the user has seen, or none.
    ///
    /// A large import or deletion needs several commands, so a part of it may be written after an error. It can be repeated.
    ///
    /// # Errors
    /// Those of [`Store::plan`], [`Error::Changed`] if a configuration has changed since `planned`, and [`Error::Invalid`] for a caution
    /// that the options do not accept.
    pub async fn apply(&self, context: &Context, intent: &Intent<'_>, planned: &[u64]) -> Result<Plan, Error> {
        let (mut plan, changes) = self.prepare(context, intent).await?;
        // A configuration that stays as it is may have changed, so that a request can be repeated.
        let is_written = |step: &Step| step.effect.writes() || self.ends_grays() && !step.overridden_by.is_empty();
        let mut compared = plan.steps.iter().zip(planned);
        if compared.any(|(step, newest)| is_written(step) && step.newest != *newest) {
            return Err(Error::Changed);
        }
        if plan.is_refused() {
            return Ok(plan);
        }
        if let Some(promotion) = &plan.promotion {
            self.check_merge(promotion)?;
        }
        self.check_consents(&plan.cautions)?;
        plan.is_written = match intent {
            Intent::Import(import) => self.write_import(context, *import, changes).await?,
            _ => self.write_batches(context, None, changes).await?,
        };
        Ok(plan)
    }

    /// Imports without an earlier plan, as Nacos does.
    ///
    /// # Errors
    /// Those of [`Store::apply`].
    pub async fn import(
        &self,
        context: &Context,
        items: &[(ConfigKey, ConfigDraft)],
        policy: Policy,
    ) -> Result<Plan, Error> {
        self.apply(context, &Intent::Import(Import::of(items, policy)), &[])
            .await
    }

    /// Returns the plan, and the changes that carry it out.
    pub(crate) async fn prepare<'i>(
        &self,
        context: &Context,
        intent: &Intent<'i>,
    ) -> Result<(Plan, Vec<Change<'i>>), Error> {
        match intent {
            Intent::Publish { key, .. } | Intent::Rollback(key, _) | Intent::Promote(key, _) => {
                self.check_write(context, key)?;
            }
            Intent::Import(import) => import
                .items
                .iter()
                .try_for_each(|it| self.check_write(context, &it.0))?,
            Intent::Delete(keys) => keys.iter().try_for_each(|key| self.check_write(context, key))?,
        }
        self.persistent().request_barrier(context.deadline).await?;
        long_work(|| {
            let (mut plan, changes) = self.draw_up(context, intent)?;
            self.check_room(context, &changes)?;
            plan.cautions.extend(self.cautions_of(context, &changes));
            Ok((plan, changes))
        })
    }

    fn draw_up<'i>(&self, context: &Context, intent: &Intent<'i>) -> Result<(Plan, Vec<Change<'i>>), Error> {
        let mut plan = Plan::default();
        let table = self.persistent().table();
        let of_each_key = match *intent {
            Intent::Import(import) => return self.plan_import(context, import),
            Intent::Publish {
                key,
                draft,
                gray,
                ref expect,
            } => {
                let mut change = self.publication(context, key, gray, draft, expect.clone())?;
                if !table.allows(&change.stored) {
                    return Err(Error::Changed);
                }
                // The cautions hold only for the version that is there now.
                let replaced = table.get(&change.stored.key());
                let unchanged = replaced.map_or(ConfigExpect::Absent(true), |it| ConfigExpect::Revision(it.revision));
                change.stored.expect = Some(unchanged);
                vec![(key, vec![change])]
            }
            Intent::Rollback(key, target) => {
                let rollback = plan.rollback.insert(self.rollback_plan(context, key, target)?);
                plan.cautions
                    .extend(rollback.caution.clone().map(|it| (Some(key.clone()), it)));
                vec![(key, self.changes_of_rollback(context, key, target, rollback)?)]
            }
            Intent::Promote(key, name) => {
                let promotion = plan.promotion.insert(self.promotion(context, key, name)?);
                vec![(key, self.changes_of_promotion(context, key, promotion)?)]
            }
            Intent::Delete(keys) => {
                let revision = |key: &ConfigKey| table.config(&key.to_string()).map(|it| it.revision);
                let expect = |key| revision(key).map_or(Expect::Absent, Expect::Revision);
                let removal = |key| Change::new(AuditAction::RemoveConfiguration, key, None, expect(key));
                keys.iter().map(|key| (key, vec![removal(key)])).collect()
            }
        };
        let mut all = Vec::new();
        for (key, changes) in of_each_key {
            let mut step = self.step_of(context, &table, key, &changes);
            let changes = self.with_options_applied(context, changes)?;
            step.effect = effect_of(&table, &changes);
            // The changes were made from a later table. They must be those of the version that the step names.
            if self
                .persistent()
                .table()
                .last_stored_number(&key.to_string())
                .unwrap_or(0)
                != step.newest
            {
                return Err(Error::Changed);
            }
            plan.steps.push(step);
            all.extend(changes);
        }
        Ok((plan, all))
    }
}
