//! What an import does with each configuration: the plan of the servers, without what the command holds back.

use super::checkout::changed_side::ChangedSide;
use super::exported_folder::{ExportedFolder, main_versions};
use super::target::content_of;
use crate::output::note;
use anyhow::{Context, bail, ensure};
use muster_config_files::{Item, PastedMask, check_masks, has_mask};
use muster_model::NamespaceId;
use muster_sdk::configs::{BATCH_MAX, ConfigItem, ImportEffect, ImportPolicy, ImportReport, ImportStep};
use muster_sdk::{Client, ConfigWriter};
use std::collections::BTreeMap;
use std::path::Path;

/// A request ends when its contents have reached this size.
pub(crate) const BATCH_BYTES: usize = 2 << 20;

#[derive(Default)]
pub(super) struct Safeguards {
    /// The import is refused if it would replace configurations in another namespace.
    pub(super) only_namespace: Option<NamespaceId>,
    pub(super) masks: Masks,
    pub(super) folder: Option<ExportedFolder>,
    pub(super) preview: Option<Preview>,
    /// Advised commands name it, or they would go to the cluster of the source.
    pub(super) to_context: Option<String>,
}

/// What `--policy add-keys` has shown. Its items are made from the contents of their targets, and must replace only these.
#[derive(Default)]
pub(super) struct Preview {
    /// For the key of each item. 0 if the target did not exist.
    pub(super) revisions: BTreeMap<String, u64>,
    /// The configurations that have no item.
    pub(super) unchanged: usize,
    pub(super) skipped: usize,
    /// The differences, if the output is JSON.
    pub(super) files: serde_json::Value,
}

/// Whether a mask may replace a stored secret.
#[derive(Clone, Copy, Default, PartialEq)]
pub(super) enum Masks {
    #[default]
    Allowed,
    Noted,
    Refused,
}

impl Masks {
    pub(super) fn of(source: &Path, is_allowed: bool) -> Self {
        match (is_allowed, source.is_dir()) {
            (true, _) => Self::Allowed,
            // People edit folders. Exports and dumps contain what applications use already.
            (false, true) => Self::Refused,
            (false, false) => Self::Noted,
        }
    }
}

pub(super) struct Plan<'a> {
    items: &'a [Item],
    policy: ImportPolicy,
    /// The steps that the command has decided, by the place of their item. These items are not sent.
    held_back: BTreeMap<usize, ImportStep>,
    /// The revision of the newest change in the cluster for which a file is skipped.
    skipped_revision: Option<u64>,
    /// With a step for each item.
    pub(super) report: ImportReport,
}

impl<'a> Plan<'a> {
    pub(super) async fn new(
        items: &'a [Item],
        policy: ImportPolicy,
        safeguards: &Safeguards,
        writer: &ConfigWriter<'_>,
        client: &Client,
    ) -> anyhow::Result<Self> {
        let mut plan = Self {
            items,
            policy,
            held_back: BTreeMap::new(),
            skipped_revision: None,
            report: ImportReport::default(),
        };
        plan.hold_back_long_contents(client).await?;
        plan.report = plan.send(true, writer).await?;
        if let Some(preview) = &safeguards.preview {
            plan.check_revisions(preview)?;
        }
        match safeguards.folder.as_ref().filter(|folder| !folder.reverts) {
            Some(folder) if policy == ImportPolicy::Overwrite => plan.hold_back_outdated_files(folder, client).await?,
            Some(folder) => plan.note_restored_files(folder),
            None => {}
        }
        plan.hold_back_masks(safeguards.masks, client).await?;
        if !plan.held_back.is_empty() {
            // The rest needs less of the history, and ends fewer gray versions. The revisions stay those that were checked.
            let mut rest = plan.send(true, writer).await?;
            rest.revisions = std::mem::take(&mut plan.report.revisions);
            plan.report = rest;
        }
        Ok(plan)
    }

    /// Writes the plan. Fails at a configuration that has changed since.
    pub(super) async fn write(&mut self, writer: &ConfigWriter<'_>) -> anyhow::Result<()> {
        self.report.steps = self.send(false, writer).await?.steps;
        Ok(())
    }

    /// Makes one proposal of the plan, and puts its id into the report. Each request is a proposal, so it sends only what changes.
    pub(super) async fn propose(&mut self, ends_grays: bool, writer: &ConfigWriter<'_>) -> anyhow::Result<()> {
        let changes = |place: &usize| {
            let step = &self.report.steps[*place];
            match step.effect {
                ImportEffect::Create | ImportEffect::Update => true,
                ImportEffect::Unchanged => ends_grays && self.report.grays.contains_key(&step.key),
                ImportEffect::Skip | ImportEffect::Conflict | ImportEffect::Invalid => false,
            }
        };
        let places: Vec<_> = (0..self.items.len()).filter(changes).collect();
        if places.is_empty() {
            return Ok(());
        }
        let batch = self.first_batch(&places);
        ensure!(
            batch.len() == places.len(),
            "these {} configurations are too much for one proposal; propose them in parts",
            places.len()
        );
        self.report.proposal = self.send_batch(&batch, false, writer).await?.proposal;
        Ok(())
    }

    /// Checks all targets before the first batch is written. Each write then expects the same revision.
    fn check_revisions(&self, preview: &Preview) -> anyhow::Result<()> {
        for step in self.report.steps.iter().filter(|step| !is_refused(step)) {
            ensure!(
                preview.revisions.get(&step.key) == self.report.revisions.get(&step.key),
                "nothing is written; somebody else has changed {} since the preview",
                step.key
            );
        }
        Ok(())
    }

    fn hold_back(&mut self, place: usize, effect: ImportEffect, reason: String) {
        let key = self.items[place].key(&NamespaceId::public()).to_string();
        self.held_back.entry(place).or_insert(ImportStep {
            key,
            effect,
            reason: Some(reason),
        });
    }

    /// A server would close the connection in the middle of a request that is too long.
    async fn hold_back_long_contents(&mut self, client: &Client) -> anyhow::Result<()> {
        let limits = client.config_limits().await?;
        for (place, item) in self.items.iter().enumerate() {
            let (bytes, max) = (item.draft.content.len() as u64, limits.content_bytes_max);
            if bytes > max {
                let reason = format!("the content has {bytes} bytes, more than {max} (config_store.content_bytes_max)");
                self.hold_back(place, ImportEffect::Invalid, reason);
            }
        }
        Ok(())
    }

    /// An import that replaces nothing is the usual way to get deleted configurations back.
    fn note_restored_files(&self, folder: &ExportedFolder) {
        for (item, step) in self.items.iter().zip(&self.report.steps) {
            if step.effect == ImportEffect::Create && folder.has_exported(&item.key(&NamespaceId::public())) {
                note(format!(
                    "{} was deleted in the cluster since the export, and its file creates it again",
                    step.key
                ));
            }
        }
    }

    async fn hold_back_outdated_files(&mut self, folder: &ExportedFolder, client: &Client) -> anyhow::Result<()> {
        for (place, item) in self.items.iter().enumerate() {
            let (key, step) = (item.key(&NamespaceId::public()), &self.report.steps[place]);
            if !matches!(step.effect, ImportEffect::Create | ImportEffect::Update) || !folder.covers(&key) {
                continue;
            }
            let history = match main_versions(&key, client).await {
                // An import needs only the permission to write.
                Err(error) if error.is_denied() => {
                    note(format!(
                        "you may not read {key}, so its file can replace a colleague's change"
                    ));
                    continue;
                }
                history => history.context("cannot read what has changed since the export")?,
            };
            let stored = history.first().filter(|it| it.is_current);
            let planned = self.report.revisions.get(&step.key);
            ensure!(
                planned.is_none_or(|planned| *planned == stored.map_or(0, |it| it.written.revision)),
                "nothing is imported; somebody else has just changed {key}"
            );
            let change = if stored.is_some() { "changed" } else { "deleted" };
            let (effect, file) = match folder.changed_side(item, &history, client).await? {
                ChangedSide::NotCluster => continue,
                ChangedSide::ProbablyNotCluster => {
                    note(format!(
                        "the file of {key} replaces a version that this checkout may not have seen; `muster config rollback` undoes that"
                    ));
                    continue;
                }
                ChangedSide::OnlyCluster => (ImportEffect::Skip, "not edited (--revert goes back to it)"),
                ChangedSide::Both => (ImportEffect::Conflict, "edited"),
                ChangedSide::OtherCheckout => (
                    ImportEffect::Conflict,
                    "not what another checkout has imported (pull its commit, or add --revert)",
                ),
            };
            if effect == ImportEffect::Skip {
                // If the history has dropped the change, no import is known to be newer.
                let revision = history.first().map_or(u64::MAX, |it| it.written.revision);
                self.skipped_revision = self.skipped_revision.max(Some(revision));
            }
            self.hold_back(
                place,
                effect,
                format!("{change} in the cluster since the export, and the file is {file}"),
            );
        }
        Ok(())
    }

    fn writes_something(&self, ends_grays: bool) -> bool {
        let is_written = |step: &ImportStep| matches!(step.effect, ImportEffect::Create | ImportEffect::Update);
        let ends_gray = ends_grays && !self.report.grays.is_empty();
        ends_gray || self.report.steps.iter().any(is_written)
    }

    /// Whether the import would change nothing, although files differ from the cluster.
    ///
    /// An import that has written something beside the same skipped files has succeeded, so its repetition is not futile.
    pub(super) async fn is_futile(&self, folder: &ExportedFolder, ends_grays: bool, client: &Client) -> bool {
        let Some(skipped) = self.skipped_revision else {
            return false;
        };
        if self.writes_something(ends_grays) {
            return false;
        }
        for (item, step) in self.items.iter().zip(&self.report.steps) {
            // The end of a gray version leaves the revision of the main content as it is.
            let may_be_newer = ends_grays || self.report.revisions.get(&step.key) > Some(&skipped);
            if step.effect == ImportEffect::Unchanged
                && may_be_newer
                && folder.has_imported_after(skipped, item, client).await
            {
                return false;
            }
        }
        true
    }

    /// Holds back the items whose mask may replace a secret, if masks are refused. Other new masks get a note.
    async fn hold_back_masks(&mut self, masks: Masks, client: &Client) -> anyhow::Result<()> {
        let refuses = match masks {
            Masks::Allowed => return Ok(()),
            Masks::Noted => false,
            Masks::Refused => true,
        };
        for (place, item) in self.items.iter().enumerate() {
            let step = &self.report.steps[place];
            let is_written = matches!(step.effect, ImportEffect::Create | ImportEffect::Update);
            if !is_written || !has_mask(&item.draft.content) {
                continue;
            }
            let Some(mask) = pasted_mask(item, step.effect, client).await? else {
                continue;
            };
            if refuses && mask.replaces_secret {
                let reason = format!("{mask} (--allow-mask imports it)");
                self.hold_back(place, ImportEffect::Invalid, reason);
            } else {
                note(format!("{}: {mask}", step.key));
            }
        }
        Ok(())
    }

    /// Sends the items that are not held back, in batches.
    async fn send(&self, dry_run: bool, writer: &ConfigWriter<'_>) -> anyhow::Result<ImportReport> {
        let (mut report, mut steps) = (ImportReport::default(), self.held_back.clone());
        let places: Vec<_> = (0..self.items.len())
            .filter(|place| !steps.contains_key(place))
            .collect();
        let mut rest = &places[..];
        while !rest.is_empty() {
            let batch = self.first_batch(rest);
            let answer = self.send_batch(&batch, dry_run, writer).await?;
            steps.extend(rest.iter().copied().zip(answer.steps));
            report.grays.extend(answer.grays);
            report.revisions.extend(answer.revisions);
            report.history_bytes += answer.history_bytes;
            rest = &rest[batch.len()..];
        }
        report.steps = steps.into_values().collect();
        Ok(report)
    }

    async fn send_batch(
        &self,
        batch: &[ConfigItem],
        dry_run: bool,
        writer: &ConfigWriter<'_>,
    ) -> anyhow::Result<ImportReport> {
        let answer = writer.import(batch, self.policy, dry_run, &self.report.revisions).await;
        let answer = answer.with_context(|| format!("at {}/{}", batch[0].group, batch[0].id))?;
        ensure!(
            answer.steps.len() == batch.len(),
            "the server has ignored a configuration"
        );
        if let Some(step) = answer.steps.iter().find(|step| !dry_run && is_refused(step)) {
            bail!("somebody else has just changed {}", step.key);
        }
        Ok(answer)
    }

    fn first_batch(&self, places: &[usize]) -> Vec<ConfigItem> {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        for item in places.iter().take(BATCH_MAX).map(|place| &self.items[*place]) {
            bytes += item.draft.content.len();
            if bytes > BATCH_BYTES && !batch.is_empty() {
                break;
            }
            batch.push(ConfigItem::new(
                &item.key(&NamespaceId::public()),
                item.draft.clone().into(),
            ));
        }
        batch
    }
}

/// Compares the masks of an item with the stored content. A content that the caller may not read counts as having the secret.
async fn pasted_mask(item: &Item, effect: ImportEffect, client: &Client) -> anyhow::Result<Option<PastedMask>> {
    let (stored, may_hide_secret) = match client.config(&item.key(&NamespaceId::public()), false).await {
        // An import needs only the permission to write.
        Err(error) if error.is_denied() => (None, effect == ImportEffect::Update),
        served => (served?.main, false),
    };
    let Err(mut mask) = check_masks(content_of(stored.as_ref()), &item.draft.content) else {
        return Ok(None);
    };
    mask.replaces_secret |= may_hide_secret;
    Ok(Some(mask))
}

pub(super) fn is_refused(step: &ImportStep) -> bool {
    matches!(step.effect, ImportEffect::Conflict | ImportEffect::Invalid)
}
