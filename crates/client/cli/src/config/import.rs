//! `muster config import` and `clone`: the servers check all configurations, and only then the first one is written.

use super::command::{ImportArgs, Policy};
use super::delivery::note_grays;
use super::target::{check_options, content_of, show_diff};
use crate::Format;
use crate::output::{Output, note};
use anyhow::{Context, bail, ensure};
use muster_config_files::{Bundle, Namespace, check_syntax};
use muster_model::{ConfigKey, NamespaceId};
use muster_sdk::configs::{BATCH_MAX, ConfigItem, GrayRelease, ImportEffect, ImportPolicy, ImportReport, ImportStep};
use muster_sdk::{Client, ConfigWriter};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// A request ends when its contents have reached this size.
pub(crate) const BATCH_BYTES: usize = 2 << 20;

/// Checks the syntax of the contents that were read from `source`.
pub(super) fn check(bundle: &Bundle, source: &Path, no_check: bool) -> anyhow::Result<()> {
    let mut is_valid = true;
    for item in bundle.items.iter().filter(|_| !no_check) {
        let format = item.draft.format.as_deref().unwrap_or_default();
        if let Err(error) = check_syntax(format, &item.draft.content) {
            note(format!("{}/{} is not valid {format}: {error}", item.group, item.id));
            is_valid = false;
        }
    }
    // People edit folders. Exports and dumps contain what applications use already.
    ensure!(
        is_valid || !source.is_dir(),
        "nothing is imported (--no-check imports it anyway)"
    );
    Ok(())
}

/// Imports a bundle. If the user has `named` a namespace, an import that would replace configurations in others is refused.
pub(super) async fn run(
    bundle: Bundle,
    named: Option<&NamespaceId>,
    options: ImportArgs,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    for path in &bundle.garbled {
        note(format!(
            "{path} seems to have lost characters, and lacks the MD5 of its row; dump again with --default-character-set=utf8mb4"
        ));
    }
    if let Some(first) = bundle.with_stale_md5.first() {
        let count = bundle.with_stale_md5.len();
        note(format!(
            "contents that lack the MD5 of their row, as after an edit with SQL: {count}, such as {first}"
        ));
    }
    for it in &bundle.skipped {
        note(format!("left out {}: {}", it.name, it.reason));
    }
    ensure!(
        !bundle.items.is_empty() || bundle.skipped.is_empty(),
        "nothing can be imported"
    );
    let policy = match options.policy {
        Policy::Abort => ImportPolicy::Abort,
        Policy::Skip => ImportPolicy::Skip,
        Policy::Overwrite => ImportPolicy::Overwrite,
    };
    let items = bundle
        .items
        .into_iter()
        .map(|it| ConfigItem::new(&it.key(&NamespaceId::public()), it.draft.into()));
    let items: Vec<_> = items.collect();
    let namespaces = lacking(bundle.namespaces, client).await?;
    let mut writing = options.writing.options();
    writing.exceed_history = options.exceed_history;
    let writer = client.config_writer(&writing);
    check_options(client, &writing).await?;
    let ImportReport {
        mut steps,
        grays,
        history_bytes,
        ..
    } = send(&items, policy, true, &writer).await?;
    let fits = check_history(history_bytes, options.exceed_history, client).await;
    let ends_grays = options.writing.end_gray && !grays.is_empty();
    let replaces = |it: &ImportStep| it.effect == ImportEffect::Update || ends_grays && grays.contains_key(&it.key);
    let replaced = items.iter().zip(&steps).filter(|(_, step)| replaces(step));
    let namespaces_replaced = replaced.map(|(item, _)| &*item.namespace);
    let elsewhere: BTreeSet<_> = namespaces_replaced
        .filter(|it| named.is_some_and(|named| *it != named.as_str()))
        .collect();
    let is_written = !options.dry_run && fits.is_ok() && elsewhere.is_empty() && !steps.iter().any(is_refused);
    if is_written {
        for it in &namespaces {
            let saved = client.save_namespace(it.id.as_str(), &it.name, &it.description).await;
            saved.with_context(|| format!("cannot create the namespace {}", it.id))?;
        }
        if count(&steps, ImportEffect::Create) + count(&steps, ImportEffect::Update) > 0 || ends_grays {
            let written = send(&items, policy, false, &writer).await;
            steps = written
                .context("the import is incomplete; run it again to continue")?
                .steps;
        }
    }
    note_imported_grays(&grays, ends_grays, is_written);
    let namespaces: Vec<_> = namespaces.iter().map(|it| it.id.as_str()).collect();
    if output.format == Format::Json {
        let left_out = bundle
            .skipped
            .iter()
            .map(|it| json!({ "name": it.name, "reason": it.reason }));
        let left_out: Vec<_> = left_out.collect();
        output
            .json(&json!({ "written": is_written, "namespaces": namespaces, "steps": steps, "left_out": left_out, "grays": grays }))?;
    } else {
        namespaces
            .iter()
            .try_for_each(|id| output.line(&format!("create    namespace {id}")))?;
        print_steps(&items, &steps, &options, client, output).await?;
        output.line(&match bundle.skipped.len() {
            0 => summary(&steps, is_written),
            left_out => format!("{}, {left_out} left out", summary(&steps, is_written)),
        })?;
    }
    ensure!(
        elsewhere.is_empty(),
        "the source would also replace configurations in other namespaces: {}; add --all-namespaces to replace them",
        Vec::from_iter(elsewhere).join(", ")
    );
    fits?;
    match (
        count(&steps, ImportEffect::Invalid),
        count(&steps, ImportEffect::Conflict),
    ) {
        (0, 0) => Ok(()),
        (0, conflicts) => {
            bail!("configurations that exist and differ: {conflicts}; choose --policy overwrite or --policy skip")
        }
        (1, _) => bail!("1 configuration is invalid"),
        (invalid, _) => bail!("{invalid} configurations are invalid"),
    }
}

/// Checks the plan of a whole import. The store checks each request, and would refuse only the one that exceeds the history.
pub(crate) async fn check_history(bytes: u64, may_exceed: bool, client: &Client) -> anyhow::Result<()> {
    ensure!(
        may_exceed
            || client
                .config_limits()
                .await?
                .is_none_or(|limits| bytes <= limits.history_bytes_max),
        "this would replace {bytes} bytes, more than the history keeps (config_store.history_bytes_max); \
         export them first, and add --exceed-history"
    );
    Ok(())
}

/// Says for each gray version that it is ended, or that its clients do not get the import.
pub(crate) fn note_imported_grays(grays: &BTreeMap<String, Vec<GrayRelease>>, ends_them: bool, is_written: bool) {
    let verb = if is_written { "ended" } else { "would end" };
    for (name, grays) in grays {
        match (ends_them, ConfigKey::from_name(name)) {
            (false, Some(key)) => note_grays(&key, grays),
            _ => grays
                .iter()
                .for_each(|gray| note(format!("{verb} the gray version {} of {name}", gray.name))),
        }
    }
}

/// Returns the namespaces that nobody has created in the cluster.
async fn lacking(mut namespaces: Vec<Namespace>, client: &Client) -> anyhow::Result<Vec<Namespace>> {
    if !namespaces.is_empty() {
        let rows = client.namespaces().await?;
        namespaces.retain(|it| {
            !rows
                .iter()
                .any(|row| row.id == it.id.as_str() && row.description.is_some())
        });
    }
    Ok(namespaces)
}

/// Sends the items in batches. Returns a step for each.
async fn send(
    mut items: &[ConfigItem],
    policy: ImportPolicy,
    dry_run: bool,
    writer: &ConfigWriter<'_>,
) -> anyhow::Result<ImportReport> {
    let mut report = ImportReport::default();
    while !items.is_empty() {
        let mut bytes = 0;
        let fitting = items.iter().take(BATCH_MAX).take_while(|item| {
            bytes += item.value.content.len();
            bytes <= BATCH_BYTES
        });
        let (batch, rest) = items.split_at(fitting.count().max(1));
        let plan = writer.import(batch, policy, dry_run).await;
        let plan = plan.with_context(|| format!("at {}/{}", batch[0].group, batch[0].id))?;
        if let Some(step) = plan.steps.iter().find(|step| !dry_run && is_refused(step)) {
            bail!("somebody else has just changed {}", step.key);
        }
        report.steps.extend(plan.steps);
        report.grays.extend(plan.grays);
        report.history_bytes += plan.history_bytes;
        items = rest;
    }
    Ok(report)
}

/// Prints what is not unchanged. A dry run also shows the differences.
async fn print_steps(
    items: &[ConfigItem],
    steps: &[ImportStep],
    options: &ImportArgs,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    for (item, step) in items
        .iter()
        .zip(steps)
        .filter(|(_, it)| it.effect != ImportEffect::Unchanged)
    {
        let effect = format!("{:?}", step.effect).to_lowercase();
        let reason = step.reason.as_ref().map(|it| format!(": {it}")).unwrap_or_default();
        output.line(&format!("{effect:9} {}{reason}", step.key))?;
        if options.dry_run && matches!(step.effect, ImportEffect::Update | ImportEffect::Conflict) {
            let key = ConfigKey::parse(&item.namespace, &item.group, &item.id)?;
            let present = client.config(&key, false).await?.main;
            show_diff(
                content_of(present.as_ref()),
                &item.value.content,
                options.masking,
                output,
            )?;
        }
    }
    Ok(())
}

fn summary(steps: &[ImportStep], is_written: bool) -> String {
    use ImportEffect::{Create, Skip, Unchanged, Update};
    let [create, update, unchanged, skip] = [Create, Update, Unchanged, Skip].map(|effect| count(steps, effect));
    match is_written {
        true => format!("{create} created, {update} updated, {unchanged} unchanged, {skip} skipped"),
        false => {
            format!("nothing is written: {create} to create, {update} to update, {unchanged} unchanged, {skip} to skip")
        }
    }
}

fn count(steps: &[ImportStep], effect: ImportEffect) -> usize {
    steps.iter().filter(|step| step.effect == effect).count()
}

fn is_refused(step: &ImportStep) -> bool {
    matches!(step.effect, ImportEffect::Conflict | ImportEffect::Invalid)
}
