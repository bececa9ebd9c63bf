//! `muster config compare`: reads both sides, and pairs their configurations.

use super::command::{CompareArgs, Selection};
use super::compare_report::{FileReport, Report};
use super::environments::{Configurations, Destination, MainContent, Stored, complete, list};
use super::lists::{note_ignored_grays, scope_of};
use super::pairing;
use super::{exported_folder, source};
use crate::connection::Connection;
use crate::namespace_ids::Intent;
use crate::output::{Output, note};
use crate::progress::Progress;
use anyhow::{Context, ensure};
use muster_config_files::{Bundle, KeyPattern, Limits, Profiles, Side, read_as};
use muster_model::{ConfigKey, NamespaceId, matches_wildcards};
use muster_sdk::{Client, ConfigFilter};
use muster_text::Source;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Both have the keys of the target. The target has an entry for each configuration that is compared.
struct Sides {
    source: Configurations,
    target: Configurations,
}

pub(super) async fn run(
    mut arguments: CompareArgs,
    connection: &Connection,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let folder = take_folder(&mut arguments)?;
    let profiles = arguments.profiles.parse()?;
    if let Some(profiles) = &profiles {
        arguments.leave.iter_mut().for_each(|it| it.rename_file(profiles));
    }
    let selection = Selection {
        pattern: arguments.pattern.clone(),
        contains: None,
        app: None,
        tags: None,
    };
    let (namespace, filter) = scope_of(selection, false, connection, client).await?;
    let namespace = namespace.context("name one namespace to compare")?;
    let filter = pairing::renamed_filter(&filter, profiles.as_ref().map(Profiles::reversed));
    let destination = Destination::open(&arguments.to, Intent::Read, connection).await?;
    let mut report = Report::default();
    let sides = match folder {
        Some(path) => {
            let mut bundle = read_files(&path, &arguments).with_context(|| path.display().to_string())?;
            let is_chosen = namespace != connection.namespace || destination.namespace.is_some();
            let wanted = &match is_chosen {
                true => destination.namespace.clone().unwrap_or(namespace),
                false => source::destination_of(&bundle, true, connection)?,
            };
            // The namespace of a context never moves configurations that name their own.
            if arguments.to.to_namespace.is_some()
                || !is_chosen
                || connection.is_namespace_typed()
                || !bundle.names_namespaces()
            {
                bundle.place(wanted);
            }
            let source = selected_files(bundle, &filter, &arguments.leave, &mut report);
            if arguments.to.to_namespace.is_some() || *wanted != NamespaceId::public() {
                check_reaches(&source, wanted, arguments.to.to_namespace.is_some())?;
            }
            let sides = with_target(source, profiles.as_ref(), false, &filter, &destination.client).await;
            destination.explained(sides).await?
        }
        None => {
            let in_place = destination.is_source(connection, &namespace);
            ensure!(
                !in_place || profiles.is_some(),
                "source and target are both the namespace {namespace} of one cluster; --from-profile and --to-profile pair files in it"
            );
            read_namespaces(&namespace, profiles.as_ref(), in_place, &filter, client, &destination).await?
        }
    };
    // A typo must not let a check pass.
    ensure!(
        !sides.source.is_empty() || !report.is_empty(),
        "the source has no configuration to compare"
    );

    let compared = sides.source.iter().filter(|(_, stored)| stored.main().is_some());
    let names = compared.map(|(key, _)| key.clone()).collect();
    let present = pairing::names_beside(&names, profiles.as_ref(), &destination.client).await;
    let hints = pairing::hints(&names, &present, profiles.as_ref());
    let mut progress = Progress::new("compared", sides.target.len());
    for (key, target) in &sides.target {
        if let Some(main) = target.main() {
            note_ignored_grays(Side::Target, key, &main.grays);
        }
        let source = sides.source.get(key).unwrap_or(&Stored::Absent);
        report.add(FileReport::new(key, source, target, profiles.as_ref(), &arguments));
        progress.advance();
    }
    output.show(&report, |report, output| report.print(arguments.values, output))?;
    for (key, hint) in hints {
        note(format!("caution: {key}: {hint}"));
    }
    report.verdict(&arguments)
}

/// Files that name their namespace are compared with that one. A check must not pass without a look at the namespace that is meant.
fn check_reaches(source: &Configurations, wanted: &NamespaceId, is_only_target: bool) -> anyhow::Result<()> {
    let Some(stray) = source.keys().find(|key| key.namespace != *wanted) else {
        return Ok(());
    };
    ensure!(
        !is_only_target && source.keys().any(|key| key.namespace == *wanted),
        "{stray} names its own namespace, and would not be compared with {wanted}; use an export of one namespace, or \
         only --namespace public to compare each file with its own"
    );
    Ok(())
}

/// Without any option for a second side, the only argument is the folder.
fn take_folder(arguments: &mut CompareArgs) -> anyhow::Result<Option<PathBuf>> {
    let names_target = arguments.to.to_namespace.is_some() || arguments.to.to_context.is_some();
    if names_target || arguments.folder.is_some() {
        return Ok(arguments.folder.take());
    }
    // Profiles can pair the files of one namespace. The only argument is then a pattern, unless it looks like a path.
    let is_path = arguments
        .pattern
        .as_ref()
        .is_some_and(|it| is_folder_or_export(Path::new(it)));
    if arguments.profiles.to_profile.is_some() && !is_path {
        return Ok(None);
    }
    let folder = arguments.pattern.take().map(PathBuf::from).filter(|path| path.exists());
    ensure!(
        folder.is_some(),
        "name the other side: --to-namespace, --to-context, --from-profile with --to-profile, or a folder that exists"
    );
    Ok(folder)
}

fn is_folder_or_export(path: &Path) -> bool {
    path.is_dir() || path.extension().is_some_and(|end| end == "zip" || end == "sql")
}

fn read_files(path: &Path, arguments: &CompareArgs) -> anyhow::Result<Bundle> {
    if path.is_dir() {
        return Ok(exported_folder::read(path, arguments.dump.hints().encoding)?.0);
    }
    let file = muster_text::read_bytes(Source::argument(path), Limits::LOCAL.bytes)?;
    Ok(read_as(&file, Limits::LOCAL, arguments.dump.hints())?)
}

/// Returns the files that the filter selects. Those that cannot be read go into the report.
fn selected_files(bundle: Bundle, filter: &ConfigFilter, leave: &[KeyPattern], report: &mut Report) -> Configurations {
    for skipped in &bundle.skipped {
        let mut parts = skipped.name.rsplit('/');
        let id = parts.next().unwrap_or_default();
        let group = parts.next().unwrap_or("DEFAULT_GROUP");
        if !skipped.is_configuration() || leave.iter().any(|it| it.covers(&skipped.name)) {
            note(format!("left out {}: {}", skipped.name, skipped.reason));
        } else if selects(filter, group, id) {
            report.add(FileReport::unreadable(&skipped.name, &skipped.reason));
        }
    }
    let mut files = Configurations::new();
    for item in bundle.items {
        if selects(filter, item.group.as_str(), item.id.as_str()) {
            let key = item.key(&NamespaceId::public());
            files.insert(
                key,
                Stored::Present(Box::new(MainContent {
                    draft: item.draft,
                    ..MainContent::default()
                })),
            );
        }
    }
    files
}

fn selects(filter: &ConfigFilter, group: &str, id: &str) -> bool {
    let matches = |pattern: &str, name: &str| pattern.is_empty() || matches_wildcards(pattern, name);
    matches(&filter.group, group) && matches(&filter.id, id)
}

async fn read_namespaces(
    own: &NamespaceId,
    profiles: Option<&Profiles>,
    in_place: bool,
    filter: &ConfigFilter,
    client: &Client,
    destination: &Destination,
) -> anyhow::Result<Sides> {
    let other = destination.namespace.as_ref().unwrap_or(own);
    let source = list(own, filter, client).await?;
    for (key, main) in source.iter().filter_map(|(key, stored)| Some((key, stored.main()?))) {
        note_ignored_grays(Side::Source, key, &main.grays);
    }
    let sides = with_target(
        all_moved(source, other),
        profiles,
        in_place,
        filter,
        &destination.client,
    )
    .await;
    let Sides { mut source, target } = destination.explained(sides).await?;

    // The names in the source of what only the target lists.
    let mut unlisted = BTreeMap::new();
    for key in target.keys().filter(|key| !source.contains_key(key)) {
        let partner = profiles.and_then(|it| it.reversed().renamed(key));
        unlisted.insert(moved(partner.unwrap_or_else(|| key.clone()), own), key);
    }
    let mut answers = Configurations::new();
    complete(&mut answers, unlisted.keys().cloned().collect(), client).await?;
    source.extend(
        answers
            .into_iter()
            .map(|(key, stored)| (unlisted[&key].clone(), stored)),
    );
    Ok(Sides { source, target })
}

async fn with_target(
    mut source: Configurations,
    profiles: Option<&Profiles>,
    in_place: bool,
    filter: &ConfigFilter,
    client: &Client,
) -> anyhow::Result<Sides> {
    let filter = pairing::renamed_filter(filter, profiles.cloned());
    let mut target = Configurations::new();
    for namespace in source.keys().map(|key| &key.namespace).collect::<BTreeSet<_>>() {
        target.extend(list(namespace, &filter, client).await?);
    }
    if let Some(profiles) = profiles {
        let names = source.keys().cloned().collect();
        source = pairing::renamed(source, profiles, in_place)?;
        target.retain(|key, _| source.contains_key(key) || profiles.is_extra(key, &names, in_place));
    }
    complete(&mut target, source.keys().cloned().collect(), client).await?;
    Ok(Sides { source, target })
}

fn moved(key: ConfigKey, namespace: &NamespaceId) -> ConfigKey {
    ConfigKey {
        namespace: namespace.clone(),
        ..key
    }
}

fn all_moved(all: Configurations, namespace: &NamespaceId) -> Configurations {
    all.into_iter()
        .map(|(key, stored)| (moved(key, namespace), stored))
        .collect()
}
