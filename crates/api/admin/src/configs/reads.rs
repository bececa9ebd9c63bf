//! Lists, versions, history and clients of configurations.

use super::extract::Key;
use crate::extract::Freshness;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use muster_admin_model::configs::{
    BATCH_MAX, ConfigClient, ConfigCounts, ConfigHistory, ConfigLimits, ConfigListing, ConfigOperation, ConfigValue,
    ConfigVersion, ConfigWrite, GrayOverride, GrayRelease, ListedConfig, ServedConfig, VersionDelivery,
};
use muster_config::{Cause, Client, Entry, Gray, Operation, Search, Store, Version};
use muster_http::extract::{Caller, Params, RawParams};
use muster_http::failure::Failure;
use muster_model::{ConfigKey, Resource};
use muster_operations::config_listeners;
use muster_operations::events::review_of;
use muster_wire::{Refusal, v1};
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;

/// Java's client waits up to 5 s between two attempts to connect.
const CLIENTS_RETURN_WITHIN: Duration = Duration::from_secs(10);

/// A page ends when its contents have reached this size.
const PAGE_BYTES: usize = 4 << 20;
/// The length of the longest group.
const GROUP_CHARS_MAX: usize = 128;
/// The clients that are named for each gray version.
const NAMED_MAX: usize = 5;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Filter {
    /// id of the namespace; public if absent
    #[allow(dead_code, reason = "it is parsed as in all other requests")]
    namespace_id: Option<String>,
    /// pattern for the group, in which * is any text
    group_name: Option<String>,
    /// pattern for the id
    data_id: Option<String>,
    /// pattern for the content
    content: Option<String>,
    /// the application
    app_name: Option<String>,
    /// tags, separated by commas
    tags: Option<String>,
    /// the number of configurations to leave out
    offset: usize,
    /// the most configurations, 1000 at most
    count: Option<usize>,
    /// also return the contents; the page then ends after about 4 MiB
    contents: bool,
    /// also list the configurations that have only gray versions, each with the first of these
    gray_only: bool,
}

pub(crate) async fn list(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    form: RawParams,
    Params(filter): Params<Filter>,
) -> Result<Json<ConfigListing>, Failure> {
    let search = Search {
        group: filter.group_name.unwrap_or_default(),
        id: filter.data_id.unwrap_or_default(),
        content: filter.content.unwrap_or_default(),
        app: filter.app_name.unwrap_or_default(),
        tags: filter.tags.unwrap_or_default(),
        with_gray_only: filter.gray_only,
        ..Search::all(v1::namespace(&form)?)
    };
    if search.group.chars().count() > GROUP_CHARS_MAX {
        return Err(Refusal::Text(format!("groupName has more than {GROUP_CHARS_MAX} characters")).into());
    }
    let count = filter.count.unwrap_or(BATCH_MAX).min(BATCH_MAX);
    let page = admin.configs.search(&caller, &search, filter.offset, count)?;
    let (mut listing, mut bytes) = (ConfigListing::default(), 0);
    listing.total = page.total as u64;
    for (key, entry) in &page.entries {
        let version = version_of(key, entry, filter.contents);
        let grays = admin.configs.grays(&caller, key)?;
        let grays: Vec<_> = grays.iter().flat_map(|entry| &entry.gray).map(release_of).collect();
        bytes += version.value.content.len() + grays.iter().map(|gray| gray.expression.len()).sum::<usize>();
        listing.configs.push(ListedConfig::new(version, grays));
        // Clients overlap their pages by one configuration, so one alone would not get them further.
        if bytes >= PAGE_BYTES && listing.configs.len() > 1 {
            break;
        }
    }
    Ok(Json(listing))
}

pub(crate) async fn counts(State(admin): State<Arc<Admin>>, caller: Caller) -> Result<Json<ConfigCounts>, Failure> {
    admin.naming.check_read(&caller, Resource::Anything)?;
    let counts = admin.configs.namespaces(&caller).into_iter();
    Ok(Json(ConfigCounts {
        namespaces: counts.map(|(id, count)| (id.to_string(), count as u64)).collect(),
        in_history: admin
            .configs
            .namespaces_in_history(&caller)
            .iter()
            .map(ToString::to_string)
            .collect(),
    }))
}

pub(crate) async fn limits(State(admin): State<Arc<Admin>>) -> Result<Json<ConfigLimits>, Failure> {
    let (own, mut limits) = (admin.configs.limits(), ConfigLimits::default());
    limits.content_bytes_max = own.content_bytes_max as u64;
    limits.history_bytes_max = own.history_bytes_max as u64;
    limits.history_room = admin.configs.history_room("");
    limits.relaxed_names = own.relaxed_names;
    limits.level_allows_relaxed_names = true;
    limits.cluster = admin.configs.cluster_id();
    Ok(Json(limits))
}

pub(crate) async fn served(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Key(key): Key,
    _: Params<Freshness>,
) -> Result<Json<ServedConfig>, Failure> {
    let (store, version) = (&admin.configs, |entry: &Entry| version_of(&key, entry, true));
    Ok(Json(ServedConfig {
        main: store.query(&caller, &key)?.as_ref().map(version),
        grays: store.grays(&caller, &key)?.iter().map(version).collect(),
    }))
}

pub(crate) async fn history(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Key(key): Key,
) -> Result<Json<ConfigHistory>, Failure> {
    let versions = admin.configs.history(&caller, &key)?;
    let write = |version: &Version| {
        let (promoted, rolled_back_to) = match &version.entry.cause {
            Cause::Published => (None, None),
            Cause::Promoted(name) => (Some(name.clone()), None),
            Cause::RolledBack(number) => (None, Some(*number)),
        };
        let base = version
            .is_current
            .then(|| Store::base_version(&versions, &version.entry));
        ConfigWrite {
            operation: match version.operation {
                Operation::Created => ConfigOperation::Created,
                Operation::Updated => ConfigOperation::Updated,
                Operation::Removed => ConfigOperation::Removed,
            },
            is_current: version.is_current,
            written: version_of(&key, &version.entry, false),
            note: version.entry.note.clone(),
            promoted,
            rolled_back_to,
            base: base.flatten(),
            review: version.entry.review.as_ref().map(review_of),
        }
    };
    Ok(Json(ConfigHistory {
        is_kept: true,
        has_dropped_versions: Store::has_dropped_versions(&versions),
        writes: versions.iter().map(write).collect(),
    }))
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Number {
    /// the number of the version, from the history
    pub(super) version: u64,
}

pub(crate) async fn version(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Key(key): Key,
    Params(Number { version }): Params<Number>,
) -> Result<Json<ConfigVersion>, Failure> {
    let found = admin.configs.version(&caller, &key, version)?;
    Ok(Json(version_of(&key, &found.entry, true)))
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ClientsQuery {
    /// the most clients to name, 1000 at most
    count: Option<usize>,
    /// the gray version that md5, having and overrides are about; the main content if absent
    gray_name: Option<String>,
}

pub(crate) async fn clients(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Key(key): Key,
    Params(ClientsQuery { count, gray_name }): Params<ClientsQuery>,
) -> Result<Json<VersionDelivery>, Failure> {
    let mut found =
        config_listeners::of_config(&admin.operations, &admin.naming, &admin.configs, &caller, &key).await?;
    let versions = admin.configs.current(&caller, &key)?;
    let uptime = admin.server.clock.now() - admin.opened;
    let started_ms = admin.server.clock.wall_ms().saturating_sub(uptime.as_millis() as u64);
    if uptime < CLIENTS_RETURN_WITHIN && versions.version(None).is_some_and(|main| main.created_ms < started_ms) {
        let reason = "it has just started, and its clients may not be back yet".to_owned();
        found.unreachable.insert(admin.naming.membership().view().local, reason);
    }
    let version = versions.version(gray_name.as_deref());
    let having = version.map_or(0, |version| found.having(version));
    let overrides = version
        .into_iter()
        .flat_map(|version| found.overrides(&versions, version));
    let overrides = overrides.map(override_of).collect();
    let (total, current) = (found.clients.len() as u64, found.current() as u64);
    let named = found
        .clients
        .into_iter()
        .take(count.unwrap_or(BATCH_MAX).min(BATCH_MAX));
    let clients = named.map(|listening| ConfigClient {
        address: listening.client.address,
        app: listening.client.app,
        agent: listening.client.agent,
        member: listening.member.0,
        is_current: listening.is_current,
        gray: listening.gray,
    });
    let unreachable = found.unreachable.into_iter();
    Ok(Json(VersionDelivery {
        total,
        current,
        clients: clients.collect(),
        unreachable: unreachable.map(|(id, reason)| (id.to_string(), reason)).collect(),
        md5: version.map(|version| version.md5.clone()).unwrap_or_default(),
        having: having as u64,
        overrides,
        sites: match gray_name {
            None => admin.sites.readers_of(&key),
            Some(_) => Vec::new(),
        },
        has_linked_nacos: admin.naming.is_linked(),
    }))
}

fn override_of((gray, clients): (Gray, Vec<&Client>)) -> GrayOverride {
    let name = |client: &&Client| format!("{} {}", client.address, client.app).trim_end().to_owned();
    let names = clients.iter().take(NAMED_MAX).map(name).collect();
    GrayOverride::new(release_of(&gray), clients.len() as u64, names)
}

pub(super) fn release_of(gray: &Gray) -> GrayRelease {
    GrayRelease {
        name: gray.name.clone(),
        rule: gray.rule.kind().to_owned(),
        expression: gray.rule.expression(),
    }
}

pub(super) fn version_of(key: &ConfigKey, entry: &Entry, with_content: bool) -> ConfigVersion {
    let detail = |text: &String| Some(text.clone());
    ConfigVersion {
        group: key.group.to_string(),
        id: key.id.to_string(),
        version: entry.version,
        revision: entry.revision,
        md5: entry.md5.clone(),
        bytes: entry.content.len() as u64,
        modified_ms: entry.modified_ms,
        author: entry.author.clone(),
        gray: entry.gray.as_ref().map(release_of),
        value: ConfigValue {
            content: if with_content {
                entry.content.to_string()
            } else {
                String::new()
            },
            format: detail(&entry.format),
            app: detail(&entry.app),
            description: detail(&entry.description),
            tags: detail(&entry.tags),
            usage: detail(&entry.usage),
            effect: detail(&entry.effect),
            schema: detail(&entry.schema),
            data_key: detail(&entry.data_key),
        },
    }
}
