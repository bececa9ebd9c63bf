//! `muster export` and `muster import`: services, persistent instances, configurations and namespaces as text that other programs can read and
//! write. Unlike a snapshot, it contains no users, switches, history or gray versions.

mod lines;

use crate::commands::config::{BATCH_BYTES, WriteArgs, all_of, check_history, item_of, note_imported_grays};
use crate::output::{Output, counted, note};
use anyhow::{Context, bail, ensure};
use clap::Args;
use futures_util::stream::{self, StreamExt};
use lines::{FORMAT, Line, Lines, lines_of};
use muster_config_files::{Skipped, check_masks};
use muster_model::{ErrorKind, ErrorMessage, NamespaceId, ServiceKey};
use muster_sdk::answers::ServiceDetail;
use muster_sdk::configs::{BATCH_MAX, ConfigItem, ImportEffect, ImportPolicy, ImportStep};
use muster_sdk::{Client, ConfigFilter, ConfigWriteOptions, Error, ServiceRecord};
use muster_text::Source;
use serde::Serialize;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::slice;
use tokio::sync::Mutex;

/// Requests at the same time. The rest of the file, or of the services, waits.
const REQUESTS_MAX: usize = 32;
const PAGE_SIZE: u64 = 1_000;
/// The error if a file has no last line.
const INCOMPLETE: &str = "the last line is missing: the export was interrupted, and there may be more";

type NumberedLine = (u64, anyhow::Result<Line>);

#[derive(Clone, Debug, Args)]
#[command(mut_arg("propose", |flag| flag.hide(true)))]
pub struct ImportArgs {
    /// The file [default: standard input]
    file: Option<PathBuf>,
    /// Continue an import that has failed at this line
    #[arg(long, default_value_t = 1, value_name = "NUMBER")]
    from_line: u64,
    /// Also replace more configurations than their history can keep
    #[arg(long)]
    exceed_history: bool,
    /// Check the file, and only show the effect
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    writing: WriteArgs,
}

pub(crate) async fn export(client: &Client, output: &mut Output) -> anyhow::Result<()> {
    output.ends_with_reader = true;
    output.json_line(&Line::Export { format: FORMAT })?;
    let namespaces = client.namespaces().await?;
    for namespace in &namespaces {
        if let Some(description) = &namespace.description {
            output.json_line(&Line::Namespace {
                id: namespace.id.clone(),
                name: namespace.name.clone(),
                description: description.clone(),
            })?;
        }
    }
    for namespace in &namespaces {
        export_services(&NamespaceId::parse(&namespace.id)?, client, output).await?;
    }
    export_configs(client, output).await?;
    output.json_line(&Line::End)
}

async fn export_configs(client: &Client, output: &mut Output) -> anyhow::Result<()> {
    let counts = client.config_counts().await?;
    let filter = ConfigFilter {
        with_contents: true,
        ..ConfigFilter::default()
    };
    for id in counts.namespaces.keys() {
        let namespace = NamespaceId::parse(id)?;
        for version in all_of(&namespace, &filter, client).await? {
            output.json_line(&Line::Config(item_of(&namespace, version)))?;
        }
    }
    Ok(())
}

/// Writes configurations with one request, or none of them. Says what that replaces, and adds its size to `options`.
async fn import_configs(
    items: &[ConfigItem],
    dry_run: bool,
    options: &mut ConfigWriteOptions,
    client: &Client,
) -> anyhow::Result<Vec<ImportStep>> {
    let writer = client.config_writer(options);
    let report = writer
        .import(items, ImportPolicy::Overwrite, dry_run, &BTreeMap::new())
        .await?;
    options.history_bytes_used += report.history_bytes;
    if dry_run && report.history_bytes > 0 {
        // The server checks only real imports.
        check_history(options.history_bytes_used, options.exceed_history, client).await?;
    }
    ensure!(
        report.steps.len() == items.len(),
        "the server has ignored a configuration"
    );
    if let Some((step, reason)) = report.steps.iter().find_map(|step| Some((step, step.reason.as_ref()?))) {
        bail!("{}: {reason}", step.key);
    }
    for step in report.steps.iter().filter(|step| step.effect == ImportEffect::Update) {
        note(match dry_run {
            true => format!("would replace {}", step.key),
            false => format!("replaced {}", step.key),
        });
    }
    let changed = items
        .iter()
        .zip(&report.steps)
        .filter(|(_, step)| step.effect != ImportEffect::Unchanged);
    for (item, step) in changed {
        // Not refused, because the exported cluster can really store these stars.
        if let Err(mask) = check_masks("", &item.value.content) {
            note(format!("{}: {mask}", step.key));
        }
    }
    note_imported_grays(&report.grays, options.end_gray, !dry_run, "");
    Ok(report.steps)
}

/// Joins configurations that follow each other. Any other line stays alone.
fn batches(lines: impl Iterator<Item = NumberedLine>) -> impl Iterator<Item = Vec<NumberedLine>> {
    let size = |(_, line): &NumberedLine| match line {
        Ok(Line::Config(item)) => Some(item.value.content.len()),
        _ => None,
    };
    let mut lines = lines.peekable();
    std::iter::from_fn(move || {
        let mut batch = vec![lines.next()?];
        let mut bytes = size(&batch[0]);
        while batch.len() < BATCH_MAX
            && let Some(line) = lines.next_if(|line| {
                bytes = bytes.zip(size(line)).map(|(before, more)| before + more);
                bytes.is_some_and(|bytes| bytes <= BATCH_BYTES)
            })
        {
            batch.push(line);
        }
        Some(batch)
    })
}

/// Writes a batch. If it is refused, it is written line by line, so that the error names the right one.
async fn write_batch(
    batch: Vec<NumberedLine>,
    options: &Mutex<ConfigWriteOptions>,
    client: &Client,
) -> anyhow::Result<Vec<Line>> {
    let item = |(_, line): &NumberedLine| match line {
        Ok(Line::Config(item)) => Some(item.clone()),
        _ => None,
    };
    let items: Vec<_> = batch.iter().filter_map(item).collect();
    // A node runs one import at a time.
    let mut options = match items.is_empty() {
        true => None,
        false => Some(options.lock().await),
    };
    let with_hint = |error: anyhow::Error, number| match exceeds_history(&error) {
        // A new run would count from zero, and drop what this one has replaced.
        true => error.context(format!(
            "line {number}: to continue, add --from-line {number} together with --exceed-history"
        )),
        false => error.context(format!(
            "line {number}: to continue after the correction, add --from-line {number}"
        )),
    };
    let is_about_a_line = |error: &anyhow::Error| {
        matches!(error.downcast_ref(), None | Some(Error::Refused { status: ..500, .. })) && !exceeds_history(error)
    };
    let is_written = match options.as_mut().filter(|_| items.len() > 1) {
        None => false,
        Some(options) => match import_configs(&items, false, options, client).await {
            Ok(_) => true,
            Err(error) if is_about_a_line(&error) => false,
            Err(error) => return Err(with_hint(error, batch[0].0)),
        },
    };
    let mut lines = Vec::new();
    for (number, line) in batch {
        let hint = |error| with_hint(error, number);
        let line = line.map_err(hint)?;
        match (&line, &mut options) {
            _ if is_written => {}
            (Line::Config(item), Some(options)) => {
                import_configs(slice::from_ref(item), false, options, client)
                    .await
                    .map_err(hint)?;
            }
            _ => write(&line, client).await.map_err(hint)?,
        }
        lines.push(line);
    }
    Ok(lines)
}

async fn export_services(namespace: &NamespaceId, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    let mut last = None;
    loop {
        let found = client.services_after(namespace, last.as_ref(), PAGE_SIZE).await?;
        let is_last = (found.len() as u64) < PAGE_SIZE;
        if let Some(row) = found.last() {
            last = Some(ServiceKey::parse(&row.namespace, &row.group, &row.name)?);
        }
        let details = stream::iter(found).map(|row| async move {
            let service = ServiceKey::parse(&row.namespace, &row.group, &row.name)?;
            let selector = client.service_selector(&service).await;
            match find(client, &service).await? {
                Some(detail) => anyhow::Ok(lines_of(detail, selector?)),
                // It has been deleted since.
                None => Ok(Vec::new()),
            }
        });
        let mut details = details.buffered(REQUESTS_MAX);
        while let Some(detail) = details.next().await {
            for line in detail? {
                output.json_line(&line)?;
            }
        }
        if is_last {
            return Ok(());
        }
    }
}

async fn find(client: &Client, service: &ServiceKey) -> anyhow::Result<Option<ServiceDetail>> {
    match client.service(service).await {
        Err(error) if error.is_not_found() => Ok(None),
        found => Ok(Some(found?)),
    }
}

/// Writes the lines of a file, or of standard input, from `--from-line` on. Each line can be written again without harm.
pub(crate) async fn import(arguments: ImportArgs, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    let (from, dry_run, options) = (arguments.from_line, arguments.dry_run, &mut arguments.writing.options());
    options.exceed_history = arguments.exceed_history;
    anyhow::ensure!(
        !options.propose,
        "instances and services cannot be proposed; use `muster config import --propose`"
    );
    let input = muster_text::open(
        arguments
            .file
            .as_deref()
            .map_or(Source::StandardInput, Source::argument),
    )?;
    let lines = Lines::new(input).filter(|(number, line)| *number >= from || line.is_err());
    let lines = lines.filter(|(number, line)| {
        let Ok(Line::Config(item)) = line else { return true };
        let skipped = Skipped::for_name(&item.group, &item.id);
        let report = |it: Skipped| note(format!("line {number}: left out {}: {}", it.name, it.reason));
        skipped.map(report).is_none()
    });
    if dry_run {
        return preview(lines, options, client, output).await;
    }
    let options = Mutex::new(options.clone());
    let mut written = stream::iter(batches(lines))
        .map(|batch| write_batch(batch, &options, client))
        .buffered(REQUESTS_MAX);
    let (mut namespaces, mut services, mut instances, mut configs, mut is_complete) = (0, 0, 0, 0, false);
    while let Some(lines) = written.next().await {
        for line in lines? {
            match line {
                Line::Export { .. } => {}
                Line::Namespace { .. } => namespaces += 1,
                Line::Service { .. } => services += 1,
                Line::Instance { .. } => instances += 1,
                Line::Config(_) => configs += 1,
                Line::End => is_complete = true,
            }
        }
    }
    let imported = format!(
        "imported {}, the settings of {}, and {}",
        counted(namespaces, "namespace"),
        counted(services, "service"),
        counted(instances, "persistent instance")
    );
    let imported = match configs {
        0 => imported,
        _ => format!("{imported}, as well as {}", counted(configs, "configuration")),
    };
    ensure!(is_complete, "{imported}, but {INCOMPLETE}");
    output.done(&imported)
}

/// Writes a line that is no configuration.
async fn write(line: &Line, client: &Client) -> anyhow::Result<()> {
    match line {
        Line::Export { .. } | Line::End | Line::Config(_) => {}
        Line::Namespace { id, name, description } => client.save_namespace(id, name, description).await?,
        Line::Service {
            protect_threshold,
            metadata,
            clusters,
            selector,
            ..
        } => {
            let service = line.service()?.context("a service has a name")?;
            let record = ServiceRecord {
                protect_threshold: *protect_threshold as f32,
                metadata: metadata.clone().into_iter().collect(),
            };
            client.save_service(&service, &record, selector.as_deref()).await?;
            for cluster in clusters {
                client.set_cluster(&service, cluster).await?;
            }
        }
        Line::Instance { .. } => {
            let service = line.service()?.context("an instance has a service")?;
            let instance = line.instance()?.context("it is an instance")?;
            client.register(&service, &instance).await?;
        }
    }
    Ok(())
}

/// What an import would do with the lines of one type.
#[derive(Default, Serialize)]
struct Effect {
    added: u64,
    changed: u64,
    equal: u64,
}

impl Effect {
    /// Counts a line. `is_equal` is `None` if the cluster has no such thing yet.
    fn count(&mut self, is_equal: Option<bool>) {
        match is_equal {
            None => self.added += 1,
            Some(false) => self.changed += 1,
            Some(true) => self.equal += 1,
        }
    }
}

/// Checks all lines, and compares them with the cluster.
async fn preview(
    lines: impl Iterator<Item = NumberedLine>,
    options: &mut ConfigWriteOptions,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let mut effects: BTreeMap<&str, Effect> = BTreeMap::new();
    let namespaces = client.namespaces().await?;
    // The lines of a service follow each other.
    let mut newest: Option<(ServiceKey, Option<ServiceDetail>)> = None;
    let mut is_complete = false;
    for (number, line) in lines {
        let line = line.with_context(|| format!("line {number}"))?;
        let service = line.service().with_context(|| format!("line {number}"))?;
        if let Some(service) = service
            && newest.as_ref().is_none_or(|(known, _)| *known != service)
        {
            let found = find(client, &service).await?;
            newest = Some((service, found));
        }
        let known = newest.as_ref().and_then(|(_, found)| found.as_ref());
        match &line {
            Line::Export { .. } => {}
            Line::Namespace { id, name, description } => {
                let known = namespaces
                    .iter()
                    .find(|known| known.id == *id && known.description.is_some());
                let is_equal =
                    known.map(|known| (&known.name, &known.description) == (name, &Some(description.clone())));
                effects.entry("namespaces").or_default().count(is_equal);
            }
            Line::Service {
                protect_threshold,
                metadata,
                clusters,
                selector,
                ..
            } => {
                let known_selector = match &newest {
                    Some((service, Some(_))) => client.service_selector(service).await?,
                    _ => None,
                };
                let is_equal = known.map(|known| {
                    (known.protect_threshold, &known.metadata) == (*protect_threshold, metadata)
                        && known_selector == *selector
                        && clusters.iter().all(|cluster| known.clusters.contains(cluster))
                });
                effects.entry("services").or_default().count(is_equal);
            }
            Line::Instance { ip, port, .. } => {
                line.instance().with_context(|| format!("line {number}"))?;
                let mut instances = known.iter().flat_map(|known| &known.instances);
                let known = instances.find(|one| (&one.ip, one.port) == (ip, *port));
                effects
                    .entry("instances")
                    .or_default()
                    .count(known.map(|known| line.equals(known)));
            }
            Line::Config(item) => {
                let steps = import_configs(slice::from_ref(item), true, options, client).await;
                let effect = steps.with_context(|| format!("line {number}"))?[0].effect;
                let is_equal = (effect != ImportEffect::Create).then_some(effect == ImportEffect::Unchanged);
                effects.entry("configurations").or_default().count(is_equal);
            }
            Line::End => is_complete = true,
        }
    }
    output.show(&effects, |effects, output| {
        for (kind, effect) in effects {
            output.line(&format!(
                "{kind}: {} would be added, {} changed, and {} are equal",
                effect.added, effect.changed, effect.equal
            ))?;
        }
        Ok(())
    })?;
    ensure!(is_complete, INCOMPLETE);
    Ok(())
}

/// Whether this command or the server has found that the history cannot keep what is replaced.
fn exceeds_history(error: &anyhow::Error) -> bool {
    let found_here = error.downcast_ref::<ErrorMessage>().map(|message| message.kind);
    let found_by_server = error.downcast_ref().and_then(Error::kind);
    found_here.or(found_by_server) == Some(ErrorKind::HistoryExceeded)
}
