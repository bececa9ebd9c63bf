//! An import of any size. The servers plan all its requests, and only then the first one is written.

use super::planner::Planner;
use anyhow::{Context, ensure};
use muster_model::{ConfigKey, NamespaceId};
use muster_sdk::configs::{BATCH_MAX, ImportPolicy};
use muster_sdk::plans::{ImportedItem, Intent, PlanCaution, PlanEffect, PlanStep};
use std::collections::BTreeSet;
use std::ops::Range;

/// A request ends when its contents have reached this size.
const BATCH_BYTES: usize = 2 << 20;

#[derive(Default)]
pub(crate) struct Import {
    pub(crate) items: Vec<ImportedItem>,
    pub(crate) policy: ImportPolicy,
    pub(crate) only_namespace: Option<NamespaceId>,
    pub(crate) unreadable: usize,
}

/// The plans of all requests.
#[derive(Default)]
pub(crate) struct ImportPlan {
    /// One for each item.
    pub(crate) steps: Vec<PlanStep>,
    pub(crate) cautions: Vec<PlanCaution>,
}

impl ImportPlan {
    pub(crate) fn count(&self, effect: PlanEffect) -> usize {
        self.steps.iter().filter(|step| step.effect == effect).count()
    }
}

impl Import {
    pub(crate) async fn plan(&self, planner: &mut Planner<'_>) -> anyhow::Result<ImportPlan> {
        // A server would close the connection in the middle of a request that is too long.
        let max = planner.client.config_limits().await?.content_bytes_max;
        for ImportedItem { key, value, .. } in &self.items {
            let bytes = value.content.len() as u64;
            ensure!(
                bytes <= max,
                "nothing is written: {key}: the content has {bytes} bytes, more than {max} (config_store.content_bytes_max)"
            );
        }
        let mut all = ImportPlan::default();
        for batch in batches(&self.items) {
            let plan = planner.plan(&self.intent(&self.items[batch])).await?;
            planner.options.history_bytes_used += plan.history_bytes;
            all.steps.extend(plan.steps);
            // Each request repeats a caution about the whole import, and the last one has the whole size.
            let is_repeated = |old: &PlanCaution| {
                plan.cautions
                    .iter()
                    .any(|it| it.key.is_none() && it.parameter == old.parameter)
            };
            all.cautions.retain(|old| !is_repeated(old));
            all.cautions.extend(plan.cautions);
        }
        planner.options.history_bytes_used = 0;
        ensure!(
            all.steps.len() == self.items.len(),
            "the server has ignored a configuration"
        );
        Ok(all)
    }

    /// Sends the items that change something. Returns the id of the proposal, if the planner proposes.
    pub(crate) async fn apply(&self, plan: &ImportPlan, planner: &Planner<'_>) -> anyhow::Result<Option<String>> {
        let (options, mut groups) = (&planner.options, BTreeSet::new());
        // The servers record for each group how far a folder is imported.
        let mut is_first_of_group = |step: &PlanStep| {
            let is_recorded = !options.folder.is_empty() && !options.propose && step.effect == PlanEffect::Unchanged;
            is_recorded && groups.insert(ConfigKey::from_name(&step.key).map(|it| (it.namespace, it.group)))
        };
        let mut has_work = |step: &PlanStep| {
            step.effect.writes() || options.end_gray && !step.overridden_by.is_empty() || is_first_of_group(step)
        };
        let pairs = self.items.iter().zip(&plan.steps).filter(|(_, step)| has_work(step));
        let (items, steps): (Vec<_>, Vec<_>) = pairs.map(|(item, step)| (item.clone(), step.clone())).unzip();
        if items.is_empty() {
            return Ok(None);
        }
        let batches = batches(&items);
        ensure!(
            !planner.options.propose || batches.len() == 1,
            "these {} configurations are too much for one proposal; propose them in parts",
            items.len()
        );
        let mut proposal = None;
        for batch in batches {
            let done = planner.apply(&self.intent(&items[batch.clone()]), &steps[batch]).await;
            proposal = done
                .context("the import is incomplete; run it again to continue")?
                .proposal;
        }
        Ok(proposal)
    }

    fn intent(&self, items: &[ImportedItem]) -> Intent {
        Intent::Import {
            items: items.to_vec(),
            policy: self.policy,
            only_namespace: self.only_namespace.as_ref().map(NamespaceId::to_string),
            unreadable: self.unreadable,
        }
    }
}

/// Returns at least one batch.
fn batches(items: &[ImportedItem]) -> Vec<Range<usize>> {
    let (mut all, mut start, mut bytes) = (Vec::new(), 0, 0);
    for (place, item) in items.iter().enumerate() {
        let size = item.value.content.len();
        if place > start && (place - start == BATCH_MAX || bytes + size > BATCH_BYTES) {
            all.push(start..place);
            (start, bytes) = (place, 0);
        }
        bytes += size;
    }
    all.push(start..items.len());
    all
}
