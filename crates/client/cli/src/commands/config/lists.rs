//! The commands that read many configurations.

use super::command::{ImportArgs, Policy, Selection};
use super::environments::Destination;
use super::paging::listed;
use super::pairing::{rename_items, renamed_filter};
use super::target::described;
use crate::clock_face::past_time;
use crate::connection::Connection;
use crate::missing::{Kind, note_empty};
use crate::names::Parts;
use crate::namespace_ids::{self, Intent};
use crate::output::{Output, Table, note, or_dash};
use anyhow::{Context, ensure};
use muster_config_files::{Bundle, Item, Namespace, Side};
use muster_model::{ConfigKey, NamespaceId};
use muster_runtime::Clock;
use muster_sdk::configs::{ConfigItem, ConfigVersion, GrayRelease, ListedConfig};
use muster_sdk::{Client, ConfigFilter};
use serde::Serialize;
use std::collections::BTreeSet;

/// Returns all configurations that match. None that exists all the time is missing.
pub(crate) async fn all_of(
    namespace: &NamespaceId,
    filter: &ConfigFilter,
    client: &Client,
) -> anyhow::Result<Vec<ConfigVersion>> {
    let all = listed(namespace, filter, client).await?;
    Ok(all.into_iter().map(|listed| listed.main).collect())
}

pub(crate) fn item_of(namespace: &NamespaceId, version: ConfigVersion) -> ConfigItem {
    ConfigItem {
        namespace: namespace.to_string(),
        group: version.group,
        id: version.id,
        value: version.value,
    }
}

/// Returns the namespace of a selection, or `None` for all, and the filter for each one.
pub(super) async fn scope_of(
    selection: Selection,
    all_namespaces: bool,
    connection: &Connection,
    client: &Client,
) -> anyhow::Result<(Option<NamespaceId>, ConfigFilter)> {
    let parts = Parts::of(selection.pattern.as_deref().unwrap_or_default());
    let [namespace, group, id] = parts.or_options(connection, "");
    let namespace = match namespace == "*" || all_namespaces && parts.namespace.is_none() {
        true => None,
        false => Some(namespace_ids::resolve(namespace, Intent::Read, connection, client).await?),
    };
    let filter = ConfigFilter {
        group: group.to_owned(),
        id: id.to_owned(),
        content: selection.contains.map(|text| format!("*{text}*")).unwrap_or_default(),
        app: selection.app.unwrap_or_default(),
        tags: selection.tags.unwrap_or_default(),
        with_contents: true,
        with_gray_only: false,
    };
    Ok((namespace, filter))
}

/// A configuration in a list.
#[derive(Serialize)]
struct Row {
    /// Only in a list of all namespaces.
    #[serde(skip_serializing_if = "Option::is_none")]
    namespace: Option<String>,
    #[serde(flatten)]
    listed: ListedConfig,
}

pub(super) async fn list(
    selection: Selection,
    all_namespaces: bool,
    connection: &Connection,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let (scope, mut filter) = scope_of(selection, all_namespaces, connection, client).await?;
    (filter.with_contents, filter.with_gray_only) = (false, true);
    let ids = match &scope {
        Some(id) => vec![id.clone()],
        None => namespaces(client).await?.into_iter().map(|it| it.id).collect(),
    };
    let mut found = Vec::new();
    for id in ids {
        let namespace = scope.is_none().then(|| id.to_string());
        let rows = listed(&id, &filter, client).await?.into_iter();
        found.extend(rows.map(|listed| Row {
            namespace: namespace.clone(),
            listed,
        }));
    }
    output.show(&found, |found, output| {
        let mut table = Table::new(&[
            "NAMESPACE",
            "GROUP",
            "ID",
            "TYPE",
            "VERSION",
            "BYTES",
            "CHANGED",
            "APP",
            "GRAY",
        ]);
        for Row { namespace, listed } in found {
            let (it, grays) = (
                &listed.main,
                listed.grays.iter().map(described).collect::<Vec<_>>().join(", "),
            );
            table.row(vec![
                or_dash(namespace.as_ref()),
                it.group.clone(),
                it.id.clone(),
                or_dash(it.value.format.as_ref()),
                it.version.to_string(),
                it.bytes.to_string(),
                past_time(it.modified_ms, Clock::system().wall_ms()),
                or_dash(it.value.app.as_ref().filter(|app| !app.is_empty())),
                or_dash(Some(grays).filter(|grays| !grays.is_empty())),
            ]);
        }
        output.table(&table.with_first_column(scope.is_none()))
    })?;
    if found.is_empty() {
        note_empty(Kind::Config, scope.as_ref(), connection, client).await;
    }
    Ok(())
}

/// Returns the namespaces that have configurations.
pub(super) async fn namespaces(client: &Client) -> anyhow::Result<Vec<Namespace>> {
    let rows = client.namespaces().await?;
    let namespace = |id: String| {
        let row = rows.iter().find(|row| row.id == id);
        Ok(Namespace {
            id: NamespaceId::parse(&id)?,
            name: row.map_or(id, |row| row.name.clone()),
            description: row.and_then(|row| row.description.clone()).unwrap_or_default(),
        })
    };
    client
        .config_counts()
        .await?
        .namespaces
        .into_keys()
        .map(namespace)
        .collect()
}

/// Returns the selected configurations with the keys of their copies.
pub(super) async fn copies(
    selection: Selection,
    destination: &Destination,
    group: Option<String>,
    options: &mut ImportArgs,
    connection: &Connection,
    client: &Client,
) -> anyhow::Result<Bundle> {
    let (source, filter) = scope_of(selection, false, connection, client).await?;
    let source = source.context("name one namespace to copy from")?;
    let filter = renamed_filter(&filter, options.profiles.parse()?.map(|it| it.reversed()));
    let namespace = destination.namespace.as_ref().unwrap_or(&source);
    let is_same_namespace = destination.is_source(connection, &source);
    let pairs_in_place = is_same_namespace && group.is_none() && options.profiles.to_profile.is_some();
    let may_edit_source = options.policy == Policy::AddKeys && is_same_namespace && !pairs_in_place;
    let (mut bundle, mut keys) = (Bundle::default(), BTreeSet::new());
    for ListedConfig { main: it, grays, .. } in listed(&source, &filter, client).await? {
        note_ignored_grays(Side::Source, format!("{source}/{}/{}", it.group, it.id), &grays);
        let key = ConfigKey::parse(namespace.as_str(), group.as_ref().unwrap_or(&it.group), &it.id)?;
        ensure!(
            !may_edit_source || key.group.as_str() != it.group,
            "{key} is both source and target; name the target with --to-namespace, --to-context, --to-group or --to-profile"
        );
        ensure!(
            keys.insert(key.clone()),
            "several groups have {}; choose one with --group",
            it.id
        );
        bundle.push(Item::new(key, it.value.into()));
    }
    ensure!(!keys.is_empty(), "there is no configuration to copy");
    rename_items(&mut bundle, options, pairs_in_place)?;
    Ok(bundle)
}

pub(super) fn note_ignored_grays(side: Side, name: impl std::fmt::Display, grays: &[GrayRelease]) {
    for gray in grays {
        note(format!(
            "the {} {name} has the gray version {}; only its main content counts",
            side.name(),
            described(gray)
        ));
    }
}
