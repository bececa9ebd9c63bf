//! `muster import`: compares a whole file with the cluster, and only then writes it.

use super::lines::{Line, Lines, REQUESTS_MAX, find, service_has_settings};
use crate::commands::config::{CheckArgs, Import, ImportPlan, Planner, WriteArgs, note_imported_grays};
use crate::output::{Output, counted, note};
use anyhow::{Context, bail, ensure};
use clap::{Args, ValueEnum};
use futures_util::stream::{self, StreamExt, TryStreamExt};
use muster_config_files::Skipped;
use muster_model::{ConfigKey, Consent, ServiceKey};
use muster_sdk::answers::{NamespaceRow, ServiceDetail};
use muster_sdk::configs::ImportPolicy;
use muster_sdk::plans::{ImportedItem, PlanEffect};
use muster_sdk::{Client, ServiceRecord};
use muster_text::Source;
use serde::Serialize;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The error if a file has no last line.
const INCOMPLETE: &str = "the last line is missing: the export was interrupted, and there may be more";
/// The most differing lines that are named.
const NAMED_MAX: usize = 20;

#[derive(Clone, Debug, Args)]
#[command(mut_arg("propose", |flag| flag.hide(true)))]
pub struct ImportArgs {
    /// The file [default: standard input]
    file: Option<PathBuf>,
    /// What to do with namespaces, services, instances and configurations that exist and differ
    #[arg(long, value_enum, default_value_t)]
    policy: Policy,
    /// Leave out the lines before this one
    #[arg(long, default_value_t = 1, value_name = "NUMBER")]
    from_line: u64,
    /// Also replace more configurations than their history can keep
    #[arg(long)]
    exceed_history: bool,
    /// Import the rest although the file is incomplete, or has configurations whose names are not accepted
    #[arg(long)]
    skip_unreadable: bool,
    /// Publish although a gray release for all clients hides the content
    #[arg(long)]
    keep_gray: bool,
    /// Check the file, and only show the effect
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    checks: CheckArgs,
    #[command(flatten)]
    writing: WriteArgs,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, ValueEnum)]
enum Policy {
    /// Write nothing at all
    #[default]
    Abort,
    /// Keep them
    Skip,
    /// Replace them. Only configurations have a history
    Overwrite,
}

#[derive(Clone, Copy, PartialEq)]
enum State {
    New,
    Differs,
    Equal,
}

impl State {
    /// `is_equal` is `None` if the cluster has no such thing yet.
    fn of(is_equal: Option<bool>) -> Self {
        match is_equal {
            None => Self::New,
            Some(false) => Self::Differs,
            Some(true) => Self::Equal,
        }
    }
}

/// The lines of a file, each with its number.
#[derive(Default)]
struct File {
    /// Namespaces, services and instances.
    lines: Vec<(u64, Line)>,
    /// By their keys. Of two lines with one key, the later one counts.
    configs: BTreeMap<String, ImportedItem>,
}

fn read(arguments: &ImportArgs) -> anyhow::Result<File> {
    let source = arguments
        .file
        .as_deref()
        .map_or(Source::StandardInput, Source::argument);
    let (mut file, mut is_complete) = (File::default(), false);
    let skip = |doubt: String| {
        ensure!(
            arguments.skip_unreadable,
            "nothing is written: {doubt}; --skip-unreadable imports the rest"
        );
        note(doubt);
        Ok(())
    };
    for (number, line) in Lines::new(muster_text::open(source)?) {
        let at_line = || format!("nothing is written: line {number}");
        match line.with_context(at_line)? {
            Line::End => is_complete = true,
            Line::Export { .. } => {}
            _ if number < arguments.from_line => {}
            Line::Config(item) => match Skipped::for_name(&item.group, &item.id) {
                Some(it) => skip(format!("line {number}: left out {}: {}", it.name, it.reason))?,
                None => {
                    let key = ConfigKey::parse(&item.namespace, &item.group, &item.id);
                    let key = key.with_context(at_line)?.to_string();
                    let item = ImportedItem {
                        key: key.clone(),
                        value: item.value,
                        revision: None,
                        file: None,
                    };
                    file.configs.insert(key, item);
                }
            },
            line => {
                line.service().and(line.instance()).with_context(at_line)?;
                file.lines.push((number, line));
            }
        }
    }
    if !is_complete {
        skip(INCOMPLETE.to_owned())?;
    }
    Ok(file)
}

/// Writes the lines of a file, or of standard input. It can be repeated without harm.
pub(crate) async fn import(arguments: ImportArgs, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    let mut options = arguments.checks.added_to(arguments.writing.options());
    options
        .consents
        .extend(arguments.exceed_history.then_some(Consent::ExceedHistory));
    options
        .consents
        .extend(arguments.keep_gray.then_some(Consent::KeepGray));
    ensure!(
        !options.propose,
        "instances and services cannot be proposed; use `muster config import --propose`"
    );
    let file = read(&arguments)?;
    let configs = Import {
        items: file.configs.into_values().collect(),
        policy: match arguments.policy {
            Policy::Abort => ImportPolicy::Abort,
            Policy::Skip => ImportPolicy::Skip,
            Policy::Overwrite => ImportPolicy::Overwrite,
        },
        ..Import::default()
    };
    let mut planner = Planner {
        client,
        options,
        is_dry_run: arguments.dry_run,
    };
    let plan = match configs.items.is_empty() {
        true => ImportPlan::default(),
        false => configs.plan(&mut planner).await?,
    };
    let states = compare(&file.lines, client).await?;
    if arguments.dry_run {
        show_effects(&file.lines, &states, &plan, output)?;
    }
    check(&file.lines, &states, &plan, arguments.policy)?;
    planner.settle(&plan.cautions)?;
    if !arguments.dry_run {
        let is_written = |state: &State| *state == State::New || arguments.policy == Policy::Overwrite;
        let written = file.lines.iter().zip(&states).filter(|(_, state)| is_written(state));
        write_all(written.map(|(line, _)| line), client).await?;
        configs.apply(&plan, &planner).await?;
    }
    let verb = if arguments.dry_run { "would replace" } else { "replaced" };
    for step in plan.steps.iter().filter(|step| step.effect == PlanEffect::Update) {
        note(format!("{verb} {}", step.key));
    }
    note_imported_grays(&plan.steps, planner.options.end_gray, !arguments.dry_run, "");
    if arguments.dry_run {
        return Ok(());
    }
    output.done(&summary(&file.lines, &states, &plan, arguments.policy))
}

/// Fails if the policy or a rule refuses a line.
fn check(lines: &[(u64, Line)], states: &[State], plan: &ImportPlan, policy: Policy) -> anyhow::Result<()> {
    if let Some((step, reason)) = plan.steps.iter().find_map(|step| Some((step, step.reason.as_ref()?))) {
        bail!("nothing is written: {}: {reason}", step.key);
    }
    let differing = lines.iter().zip(states).filter(|(_, state)| **state == State::Differs);
    let differing = differing.map(|((number, line), _)| format!("line {number}: the {} differs", kind_of(line)));
    let conflicts = plan.steps.iter().filter(|step| step.effect == PlanEffect::Conflict);
    let all: Vec<_> = differing
        .chain(conflicts.map(|step| format!("{} differs", step.key)))
        .collect();
    if policy != Policy::Abort || all.is_empty() {
        return Ok(());
    }
    all.iter().take(NAMED_MAX).for_each(note);
    bail!(
        "nothing is written, because the cluster differs from {} of the file; choose --policy overwrite or --policy skip",
        counted(all.len(), "line")
    );
}

fn kind_of(line: &Line) -> &'static str {
    match line {
        Line::Namespace { .. } => "namespace",
        Line::Service { .. } => "service",
        Line::Instance { .. } => "instance",
        Line::Config(_) | Line::Export { .. } | Line::End => "configuration",
    }
}

fn summary(lines: &[(u64, Line)], states: &[State], plan: &ImportPlan, policy: Policy) -> String {
    let is_kept = |state: &State| policy == Policy::Skip && *state == State::Differs;
    let imported = || lines.iter().zip(states).filter(|(_, state)| !is_kept(state));
    let count = |kind| imported().filter(|((_, line), _)| kind_of(line) == kind).count();
    let mut text = format!(
        "imported {}, the settings of {}, and {}",
        counted(count("namespace"), "namespace"),
        counted(count("service"), "service"),
        counted(count("instance"), "persistent instance")
    );
    let (kept_configs, kept_lines) = (plan.count(PlanEffect::Skip), lines.len() - imported().count());
    if plan.steps.len() > kept_configs {
        text += &format!(
            ", as well as {}",
            counted(plan.steps.len() - kept_configs, "configuration")
        );
    }
    if kept_configs + kept_lines > 0 {
        text += &format!("; skipped {}", counted(kept_configs + kept_lines, "line"));
    }
    text
}

async fn write_all(lines: impl Iterator<Item = &(u64, Line)>, client: &Client) -> anyhow::Result<()> {
    let write = async |(number, line): &(u64, Line)| {
        let written = write(line, client).await;
        written.with_context(|| format!("the import is incomplete; run it again after the correction of line {number}"))
    };
    stream::iter(lines)
        .map(write)
        .buffered(REQUESTS_MAX)
        .try_collect()
        .await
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

/// Returns the state of each line in the cluster.
async fn compare(lines: &[(u64, Line)], client: &Client) -> anyhow::Result<Vec<State>> {
    let namespaces = client.namespaces().await?;
    // The lines of a service follow each other.
    let service_of = |(_, line): &(u64, Line)| line.service().ok().flatten();
    let compare_group = async |group: &[(u64, Line)]| {
        let service = service_of(&group[0]);
        let known = match &service {
            Some(service) => find(client, service).await?,
            None => None,
        };
        let mut states = Vec::new();
        for (_, line) in group {
            let known = service.as_ref().zip(known.as_ref());
            states.push(state_of(line, &namespaces, known, client).await?);
        }
        anyhow::Ok(states)
    };
    let groups = stream::iter(lines.chunk_by(|one, other| service_of(one) == service_of(other)));
    groups.map(compare_group).buffered(REQUESTS_MAX).try_concat().await
}

async fn state_of(
    line: &Line,
    namespaces: &[NamespaceRow],
    known: Option<(&ServiceKey, &ServiceDetail)>,
    client: &Client,
) -> anyhow::Result<State> {
    Ok(match (line, known) {
        (Line::Namespace { id, name, description }, _) => {
            let known = namespaces.iter().find(|it| it.id == *id && it.description.is_some());
            State::of(known.map(|it| (&it.name, it.description.as_ref()) == (name, Some(description))))
        }
        (
            Line::Service {
                protect_threshold,
                metadata,
                clusters,
                selector,
                ..
            },
            Some((service, known)),
        ) => {
            let known_selector = client.service_selector(service).await?;
            let is_equal = (known.protect_threshold, &known.metadata) == (*protect_threshold, metadata)
                && known_selector == *selector
                && clusters.iter().all(|cluster| known.clusters.contains(cluster));
            // A registration creates a service without settings, so the line replaces nothing.
            let has_settings = known_selector.is_some() || service_has_settings(known);
            State::of((is_equal || has_settings).then_some(is_equal))
        }
        (Line::Instance { ip, port, cluster, .. }, Some((_, known))) => {
            let mut instances = known.instances.iter();
            let known = instances.find(|it| (&it.ip, it.port, &it.cluster) == (ip, *port, cluster));
            State::of(known.map(|known| line.equals(known)))
        }
        _ => State::New,
    })
}

/// What an import would do with the lines of one type.
#[derive(Default, Serialize)]
struct Effect {
    added: u64,
    changed: u64,
    equal: u64,
}

fn show_effects(lines: &[(u64, Line)], states: &[State], plan: &ImportPlan, output: &mut Output) -> anyhow::Result<()> {
    let of_configs = plan.steps.iter().map(|step| match step.effect {
        PlanEffect::Create => ("configuration", State::New),
        PlanEffect::Unchanged => ("configuration", State::Equal),
        _ => ("configuration", State::Differs),
    });
    let of_lines = lines
        .iter()
        .zip(states)
        .map(|((_, line), state)| (kind_of(line), *state));
    let mut effects: BTreeMap<String, Effect> = BTreeMap::new();
    for (kind, state) in of_lines.chain(of_configs) {
        let effect = effects.entry(format!("{kind}s")).or_default();
        match state {
            State::New => effect.added += 1,
            State::Differs => effect.changed += 1,
            State::Equal => effect.equal += 1,
        }
    }
    output.show(&effects, |effects, output| {
        for (kind, Effect { added, changed, equal }) in effects {
            output.line(&format!(
                "{kind}: {added} would be added, {changed} changed, and {equal} are equal"
            ))?;
        }
        Ok(())
    })
}
