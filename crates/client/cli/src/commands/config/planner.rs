//! Lets the servers plan a change, passes on what its user accepts, and has it applied. The servers decide everything (G17).

use crate::output::{agrees, is_person, note};
use anyhow::{Context, anyhow, bail, ensure};
use muster_model::{Consent, ErrorKind, Release};
use muster_sdk::plans::{ChangePlan, Intent, PlanCaution, PlanEffect, PlanStep};
use muster_sdk::{Client, ConfigWriteOptions, Error};
use std::collections::BTreeSet;

/// The most cautions that are printed.
const NAMED_MAX: usize = 50;

pub(crate) struct Planner<'a> {
    pub(crate) client: &'a Client,
    pub(crate) options: ConfigWriteOptions,
    pub(crate) is_dry_run: bool,
}

impl Planner<'_> {
    pub(crate) async fn plan(&self, intent: &Intent) -> anyhow::Result<ChangePlan> {
        match self.client.config_writer(&self.options).plan(intent).await {
            // The plan of a proposal needs only the permission to read.
            Err(denied) if self.is_dry_run && denied.kind() == Some(ErrorKind::NoPermission) => {
                let mut options = self.options.clone();
                options.propose = true;
                let plan = self.client.config_writer(&options).plan(intent).await;
                let Ok(plan) = plan else { return Err(denied.into()) };
                note(format!("publishing would fail: {denied}"));
                Ok(plan)
            }
            Err(error) => Err(self.explained(error).await),
            Ok(plan) => Ok(plan),
        }
    }

    /// Accepts the cautions if a person agrees. A script and a dry run fail, and are told the options.
    pub(crate) fn settle(&mut self, cautions: &[PlanCaution]) -> anyhow::Result<()> {
        let consent = |it: &PlanCaution| Consent::of_parameter(&it.parameter).with_context(|| sentence_of(it));
        let consents = cautions.iter().map(consent).collect::<anyhow::Result<BTreeSet<_>>>()?;
        let options = Vec::from_iter(consents.iter().map(|it| it.option())).join(" with ");
        let may_ask = !self.is_dry_run && is_person();
        match cautions {
            [] => return Ok(()),
            [only] if !may_ask => bail!("nothing is written: {}; {options} allows that", sentence_of(only)),
            _ => note_cautions(cautions),
        }
        ensure!(may_ask, "nothing is written; {options} allows that");
        ensure!(agrees("Go on?"), "nothing is written");
        self.options.consents.extend(consents);
        Ok(())
    }

    /// Settles the cautions of the plan for one configuration. Returns `None` in a dry run, and otherwise what the servers have done.
    pub(crate) async fn carry_out(&mut self, intent: &Intent, plan: &ChangePlan) -> anyhow::Result<Option<ChangePlan>> {
        match plan.steps.iter().find_map(|step| step.reason.as_ref()) {
            Some(reason) if self.is_dry_run => note(format!("publishing would fail: {reason}")),
            Some(reason) => bail!("{reason}"),
            None => {}
        }
        self.settle(&plan.cautions)?;
        match self.is_dry_run {
            true => Ok(None),
            false => self.apply(intent, &plan.steps).await.map(Some),
        }
    }

    pub(crate) async fn apply(&self, intent: &Intent, planned: &[PlanStep]) -> anyhow::Result<ChangePlan> {
        let done = match self.client.config_writer(&self.options).apply(intent, planned).await {
            Ok(done) => done,
            Err(error) => return Err(self.explained(error).await),
        };
        match done
            .steps
            .iter()
            .find(|step| !step.effect.writes() && step.effect != PlanEffect::Unchanged)
        {
            Some(step) => bail!("somebody else has just changed {}", step.key),
            None => Ok(done),
        }
    }

    async fn explained(&self, error: Error) -> anyhow::Error {
        if error.kind() == Some(ErrorKind::ConfigChanged) {
            return anyhow!(error)
                .context("nothing is published; `muster config diff` shows what somebody else has just changed, and you can run the command again");
        }
        if error.is_not_found()
            && let Ok(version) = self.client.server_version().await
            && Release::of_version(&version) == Some(Release::PREVIOUS)
        {
            return anyhow!(
                "nothing is changed, because a node with muster {version} cannot plan a change; use the command line of {version} until \
                 all nodes are upgraded"
            );
        }
        error.into()
    }
}

pub(super) fn note_cautions(cautions: &[PlanCaution]) {
    cautions.iter().take(NAMED_MAX).for_each(|it| note(sentence_of(it)));
    if cautions.len() > NAMED_MAX {
        note(format!("and {} more", cautions.len() - NAMED_MAX));
    }
}

fn sentence_of(caution: &PlanCaution) -> String {
    match &caution.key {
        Some(key) => format!("{key}: {}", caution.text),
        None => caution.text.clone(),
    }
}
