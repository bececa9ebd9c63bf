//! Publishes many configurations, for imports and clones. Everything is checked before anything is written.

use crate::content::change::Change;
use crate::store::{reading, resource};
use crate::{Entry, Error, Expect, Gray, Store};
use muster_access::Context;
use muster_model::{AuditAction, ConfigDraft, ConfigKey, ErrorMessage, HasKind};
use muster_persistent::{ConfigExpect, KeyValues};
use muster_runtime::long_work;
use std::collections::HashMap;

/// What happens to a configuration that exists with another content or other details.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Policy {
    /// Nothing at all is written.
    Abort,
    Skip,
    Overwrite,
}

/// What an import does with one item.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    Create,
    Update,
    /// The configuration exists as the item has it.
    Unchanged,
    /// The policy is [`Policy::Skip`], or a later item has the same key.
    Skip,
    /// The policy is [`Policy::Abort`], or the configuration has changed since the caller's plan.
    Conflict,
    /// The rule that the item breaks.
    Invalid(ErrorMessage),
}

/// One item of a [`Plan`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Step {
    pub key: ConfigKey,
    pub effect: Effect,
    /// That of the stored configuration, or 0 if there is none.
    pub revision: u64,
    /// The stored configuration, if there is one and the caller may read it.
    pub before: Option<Entry>,
    /// The gray versions whose clients do not get the item, unless the options end them. Empty if the caller may not read them.
    pub overridden_by: Vec<Gray>,
    /// Whether the item replaces a cipher text by plain text. It is invalid then, unless the options allow that.
    pub replaces_cipher_text: bool,
}

/// What an import does, in the order of its items.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Plan {
    pub steps: Vec<Step>,
    /// The room in the history that the replaced versions need. Beyond its budget, some of them cannot be got back.
    pub history_bytes: u64,
}

impl Plan {
    /// Whether an item keeps the import from writing anything.
    pub fn is_refused(&self) -> bool {
        let refuses = |step: &Step| matches!(step.effect, Effect::Conflict | Effect::Invalid(_));
        self.steps.iter().any(refuses)
    }
}

/// Makes a conflict of each write whose configuration has changed already, and gives the others a condition against later changes.
fn expect_revisions(plan: &mut Plan, changes: &mut [Change<'_>], revisions: &[Option<u64>]) {
    let mut expected = HashMap::new();
    for (step, revision) in plan.steps.iter_mut().zip(revisions) {
        // An unchanged item is no conflict, so that a request can be repeated.
        let (Effect::Create | Effect::Update, Some(revision)) = (&step.effect, *revision) else {
            continue;
        };
        if revision != step.revision {
            step.effect = Effect::Conflict;
        }
        expected.insert(&step.key, revision);
    }
    for change in changes {
        match expected.get(change.key) {
            None => {}
            Some(0) => change.stored.expect = Some(ConfigExpect::Absent(true)),
            Some(revision) => change.stored.expect = Some(ConfigExpect::Revision(*revision)),
        }
    }
}

impl Store {
    /// Returns what [`Store::import`] would do now. Writes nothing.
    ///
    /// # Errors
    /// [`Error::Denied`] unless the caller may write all items, [`Error::Full`], [`Error::Consensus`].
    pub async fn plan(
        &self,
        context: &Context,
        items: &[(ConfigKey, ConfigDraft)],
        policy: Policy,
    ) -> Result<Plan, Error> {
        Ok(self.prepare(context, items, policy).await?.0)
    }

    /// Publishes the items unless their plan [is refused](Plan::is_refused), and returns the plan. A large import needs several
    /// commands, so a part of it may be written after an error. It can be repeated.
    ///
    /// # Errors
    /// Those of [`Store::plan`], [`Error::Invalid`] if the history cannot keep what is replaced, and [`Error::Changed`] if somebody
    /// creates one of the configurations meanwhile.
    pub async fn import(
        &self,
        context: &Context,
        items: &[(ConfigKey, ConfigDraft)],
        policy: Policy,
    ) -> Result<Plan, Error> {
        self.import_if(context, items, policy, &[]).await
    }

    /// As [`Store::import`], with the [`Step::revision`] that an earlier plan has shown for each item, if any. An item that would replace
    /// another version is a conflict.
    ///
    /// # Errors
    /// Those of [`Store::import`].
    pub async fn import_if(
        &self,
        context: &Context,
        items: &[(ConfigKey, ConfigDraft)],
        policy: Policy,
        revisions: &[Option<u64>],
    ) -> Result<Plan, Error> {
        let (mut plan, mut changes) = self.prepare(context, items, policy).await?;
        expect_revisions(&mut plan, &mut changes, revisions);
        if !plan.is_refused() {
            self.check_history_room(plan.history_bytes)?;
            let author = items.first().and_then(|(_, draft)| draft.author.as_deref());
            self.write_batches(context, author, changes).await?;
        }
        Ok(plan)
    }

    async fn prepare<'i>(
        &self,
        context: &Context,
        items: &'i [(ConfigKey, ConfigDraft)],
        policy: Policy,
    ) -> Result<(Plan, Vec<Change<'i>>), Error> {
        items.iter().try_for_each(|(key, _)| self.check_write(context, key))?;
        self.persistent().request_barrier(context.deadline).await?;
        long_work(|| self.compare(context, items, policy))
    }

    fn effect_of(
        &self,
        context: &Context,
        table: &KeyValues,
        change: &Change<'_>,
        draft: &ConfigDraft,
        policy: Policy,
    ) -> Effect {
        if let Err(error) = self.check_draft(context, change.key, draft) {
            return Effect::Invalid(error.to_message());
        }
        if table.config(&change.stored.name).is_none() {
            return Effect::Create;
        }
        if table.changed_record(&change.stored).is_none() {
            return Effect::Unchanged;
        }
        match policy {
            Policy::Abort => Effect::Conflict,
            Policy::Skip => Effect::Skip,
            Policy::Overwrite => Effect::Update,
        }
    }

    /// Says what the import does with one item, whose `effect` follows from the policy alone.
    fn step_of(&self, context: &Context, table: &KeyValues, change: &Change<'_>, mut effect: Effect) -> Step {
        let name = &change.stored.name;
        let is_published = matches!(effect, Effect::Create | Effect::Update | Effect::Unchanged);
        // Also for an item that its cipher text makes invalid below: the user can allow that, and then needs to know them.
        let overridden_by = if is_published && !table.gray_configs(name).is_empty() {
            self.overriding(context, change.key, None)
        } else {
            Vec::new()
        };
        let replaces_cipher_text = effect == Effect::Update && self.drops_encryption(change);
        if replaces_cipher_text && let Err(error) = self.check_cipher_text(change) {
            effect = Effect::Invalid(error.to_message());
        }
        let stored = table.config(name);
        Step {
            key: change.key.clone(),
            effect,
            revision: stored.as_ref().map_or(0, |stored| stored.revision),
            before: stored.map(|stored| Entry::new(name, stored)),
            overridden_by,
            replaces_cipher_text,
        }
    }

    /// Whether the options end gray versions, and the configuration of `change` has some.
    fn ends_grays_of(&self, table: &KeyValues, change: &Change<'_>) -> bool {
        let ends_grays = self.options().is_some_and(|options| options.ends_grays);
        ends_grays && !table.gray_configs(&change.stored.name).is_empty()
    }

    /// Returns one step for each item, and the changes that carry the steps out. No configuration has more than one change.
    fn compare<'i>(
        &self,
        context: &Context,
        items: &'i [(ConfigKey, ConfigDraft)],
        policy: Policy,
    ) -> Result<(Plan, Vec<Change<'i>>), Error> {
        let table = self.persistent().table();
        let protections = self.protections_in(&table);
        let as_reader = reading(context);
        let visible = self.rights().visible(&as_reader);
        let last_index: HashMap<_, _> = items.iter().enumerate().map(|(index, (key, _))| (key, index)).collect();
        let expect = match policy {
            Policy::Overwrite => Expect::Any,
            // These policies only create. A configuration that appears meanwhile must not be replaced.
            Policy::Abort | Policy::Skip => Expect::Absent,
        };

        let mut steps = Vec::new();
        let mut changes = Vec::new();
        let mut history_bytes = 0;
        for (index, (key, draft)) in items.iter().enumerate() {
            let mut change = Change::new(AuditAction::ImportConfiguration, key, Some(draft), expect.clone());
            let effect = if last_index[key] == index {
                self.effect_of(context, &table, &change, draft, policy)
            } else {
                Effect::Skip
            };
            let mut step = self.step_of(context, &table, &change, effect);
            // In the plan, so that a dry run names each protected configuration before the first request of an import writes.
            if matches!(step.effect, Effect::Create | Effect::Update)
                && let Err(error) = self.check_protections(context, &table, &protections, &change)
            {
                step.effect = Effect::Invalid(error.to_message());
            }
            // The permission to write does not include the one to read.
            if step.before.is_some() && !visible.shows(resource(key)) {
                step.before = None;
            }
            match step.effect {
                Effect::Create | Effect::Update => {
                    let path = change.stored.key();
                    history_bytes += table.get(&path).map_or(0, |held| held.history_bytes_if_replaced(&path));
                    changes.push(change);
                }
                // The change stores nothing itself, but the ends of the gray versions go with it.
                Effect::Unchanged if self.ends_grays_of(&table, &change) => {
                    change.stored.expect = Some(ConfigExpect::Revision(step.revision));
                    changes.push(change);
                }
                Effect::Unchanged | Effect::Skip | Effect::Conflict | Effect::Invalid(_) => {}
            }
            steps.push(step);
        }
        self.check_room(&changes)?;
        Ok((Plan { steps, history_bytes }, changes))
    }
}
