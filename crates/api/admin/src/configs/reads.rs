//! Lists, versions, history and clients of configurations.

use super::extract::Key;
use crate::extract::Freshness;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use muster_admin_model::configs::{
    BATCH_MAX, ConfigClient, ConfigCounts, ConfigDelivery, ConfigHistory, ConfigOperation, ConfigPage, ConfigValue,
    ConfigVersion, ConfigWrite, GrayRelease, ServedConfig,
};
use muster_config::{Entry, Operation, Search, Version};
use muster_http::extract::{Caller, Params, RawParams};
use muster_http::failure::Failure;
use muster_model::{ConfigKey, Resource};
use muster_operations::config_listeners;
use muster_wire::{Refusal, v1};
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

/// A page ends when its contents have reached this size.
const PAGE_BYTES: usize = 4 << 20;
/// The length of the longest group.
const GROUP_CHARS_MAX: usize = 128;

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
}

pub(crate) async fn list(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    form: RawParams,
    Params(filter): Params<Filter>,
) -> Result<Json<ConfigPage>, Failure> {
    let search = Search {
        group: filter.group_name.unwrap_or_default(),
        id: filter.data_id.unwrap_or_default(),
        content: filter.content.unwrap_or_default(),
        app: filter.app_name.unwrap_or_default(),
        tags: filter.tags.unwrap_or_default(),
        ..Search::all(v1::namespace(&form)?)
    };
    if search.group.chars().count() > GROUP_CHARS_MAX {
        return Err(Refusal::Text(format!("groupName has more than {GROUP_CHARS_MAX} characters")).into());
    }
    let count = filter.count.unwrap_or(BATCH_MAX).min(BATCH_MAX);
    let page = admin.configs.search(&caller, &search, filter.offset, count)?;
    let (mut configs, mut bytes) = (Vec::new(), 0);
    for (key, entry) in &page.entries {
        let version = version_of(key, entry, filter.contents);
        bytes += version.value.content.len();
        configs.push(version);
        // Clients overlap their pages by one configuration, so one alone would not get them further.
        if bytes >= PAGE_BYTES && configs.len() > 1 {
            break;
        }
    }
    Ok(Json(ConfigPage {
        total: page.total as u64,
        configs,
    }))
}

pub(crate) async fn counts(State(admin): State<Arc<Admin>>, caller: Caller) -> Result<Json<ConfigCounts>, Failure> {
    admin.naming.check_read(&caller, Resource::Anything)?;
    let counts = admin.configs.namespaces(&caller).into_iter();
    Ok(Json(ConfigCounts {
        namespaces: counts.map(|(id, count)| (id.to_string(), count as u64)).collect(),
    }))
}

pub(crate) async fn served(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Key(key): Key,
    Params(freshness): Params<Freshness>,
) -> Result<Json<ServedConfig>, Failure> {
    freshness.catch_up(&admin.naming, &caller).await?;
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
    let store = &admin.configs;
    let write = |version: &Version| ConfigWrite {
        operation: match version.operation {
            Operation::Created => ConfigOperation::Created,
            Operation::Updated => ConfigOperation::Updated,
            Operation::Removed => ConfigOperation::Removed,
        },
        is_current: version.is_current,
        written: version_of(&key, &version.entry, false),
    };
    Ok(Json(ConfigHistory {
        is_kept: store.keeps_history(),
        writes: store.history(&caller, &key)?.iter().map(write).collect(),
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
pub(crate) struct Count {
    /// the most clients to name, 1000 at most
    count: Option<usize>,
}

pub(crate) async fn clients(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Key(key): Key,
    Params(Count { count }): Params<Count>,
) -> Result<Json<ConfigDelivery>, Failure> {
    let found = config_listeners::of_config(&admin.operations, &admin.naming, &admin.configs, &caller, &key).await?;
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
    Ok(Json(ConfigDelivery {
        total,
        current,
        clients: clients.collect(),
        unreachable: unreachable.map(|(id, reason)| (id.to_string(), reason)).collect(),
    }))
}

fn version_of(key: &ConfigKey, entry: &Entry, with_content: bool) -> ConfigVersion {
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
        gray: entry.gray.as_ref().map(|gray| GrayRelease {
            name: gray.name.clone(),
            rule: gray.rule.kind().to_owned(),
            expression: gray.rule.expression(),
        }),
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
