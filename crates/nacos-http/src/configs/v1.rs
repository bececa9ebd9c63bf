//! `/v1/cs/configs`, and the long polls of 1.x clients.

use super::parameters::{V1, draft, key, replaces, search};
use crate::state::State;
use crate::v3::PageRequest;
use hyper::StatusCode;
use hyper::header::{HeaderName, HeaderValue};
use muster_config::Entry;
use muster_http::call::Call;
use muster_http::code::Code;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ConfigKey, NamespaceId};
use muster_wire::v3::Page;
use muster_wire::{Parameter, changed_configs, listening_configs};
use serde_json::{Value, json};
use std::time::Duration;

/// Answered this much earlier than the client gives up, as in Nacos.
const ANSWER_AHEAD: Duration = Duration::from_millis(500);
/// Longest time that a request waits. Clients ask for 30 s.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(60);
/// Most rows of a page. Each contains a whole configuration.
const ROWS_MAX: usize = 100;

pub(super) const LISTENING: Parameter = Parameter::text(
    "Listening-Configs",
    "for each configuration: id, group, MD5 of the client's copy and namespace. U+0002 separates them, and U+0001 ends each entry",
)
.required();

/// Returns the content of a configuration, or with `search` a page of configurations.
pub(super) async fn get(call: &Call<'_>) -> Result<Reply, Failure> {
    let form = &call.form;
    if form.optional("search").is_some() {
        return Ok(Reply::json(&page(call, ROWS_MAX, row).await?));
    }
    let key = key(V1, form)?;
    if form.optional("show") == Some("all") {
        let found = call.configs()?.query(&call.context, &key)?;
        // Nacos answers nothing if there is none.
        return Ok(found.map_or_else(|| Reply::empty(StatusCode::OK), |entry| Reply::json(&row(&key, &entry))));
    }
    Ok(content(find_by_tag(call, &key)?))
}

/// Finds a configuration for the reads that take a `tag`. No configuration is for some clients only, so there is none with a tag.
pub(super) fn find_by_tag(call: &Call<'_>, key: &ConfigKey) -> Result<Entry, Failure> {
    let found = call.configs()?.query(&call.context, key)?;
    found
        .filter(|_| call.form.optional("tag").is_none())
        .ok_or_else(not_found)
}

pub(super) fn not_found() -> Failure {
    Failure::detailed(StatusCode::NOT_FOUND, Code::ResourceNotFound, "config data not exist")
}

fn content(entry: Entry) -> Reply {
    let header = |text: &str| HeaderValue::from_str(text).expect("digits and the names of formats are ASCII");
    Reply::plain(entry.content)
        .with_header(HeaderName::from_static("content-md5"), header(&entry.md5))
        .with_header(HeaderName::from_static("config-type"), header(&entry.format))
        .not_cached()
}

/// Returns a page of the configurations that a request searches for, as `row` describes them. The searches run one after the other,
/// because each reads all contents.
pub(super) async fn page(
    call: &Call<'_>,
    rows_max: usize,
    row: fn(&ConfigKey, &Entry) -> Value,
) -> Result<Page<Value>, Failure> {
    let request = PageRequest::read(call)?.of_at_most(rows_max);
    let (store, search) = (call.configs()?, search(&call.form)?);
    let find = || store.search(&call.context, &search, request.offset(), request.size);
    let found = call.state.listings.in_turn(call.peer.ip(), find).await??;
    let rows = found.entries.iter().map(|(key, entry)| row(key, entry)).collect();
    Ok(request.answer(found.total, rows))
}

/// A configuration with all details, as v1 shows it.
fn row(key: &ConfigKey, entry: &Entry) -> Value {
    let tenant = Some(key.namespace.as_str()).filter(|_| key.namespace != NamespaceId::public());
    json!({
        "id": entry.revision.to_string(),
        "dataId": key.id.as_str(),
        "group": key.group.as_str(),
        "tenant": tenant.unwrap_or_default(),
        "content": entry.content,
        "md5": entry.md5,
        "type": entry.format,
        "appName": entry.app,
        "desc": entry.description,
        "configTags": entry.tags,
        "createTime": entry.created_ms,
        "modifyTime": entry.modified_ms,
    })
}

pub(super) async fn publish(call: &Call<'_>) -> Result<Reply, Failure> {
    let (key, draft) = (key(V1, &call.form)?, draft(call)?);
    call.configs()?
        .publish(&call.context, &key, &draft, replaces(call))
        .await?;
    Ok(Reply::json(&true))
}

pub(super) async fn remove(call: &Call<'_>) -> Result<Reply, Failure> {
    let key = key(V1, &call.form)?;
    call.configs()?.remove(&call.context, &key).await?;
    Ok(Reply::json(&true))
}

/// Returns the configurations that differ from the client's copies. If there is none, waits for one as long as the client
/// wants.
pub(super) async fn listen(call: &Call<'_>) -> Result<Reply, Failure> {
    let configs = listening_configs(LISTENING.value(&call.form)?)?;
    let store = call.configs()?;
    let listener = store.listener();
    let mut changed = listener.listen_to(&call.context, &configs, |config| (&config.key, &config.md5))?;
    if changed.is_empty()
        && let Some(wait) = wait(call)
    {
        let _place = call
            .api_state::<State>()
            .config_polls
            .take(call.peer.ip(), 1)
            .map_err(|_| {
                let text = "this node has reached its limit of waiting requests, for all or for your address";
                Failure::detailed(StatusCode::SERVICE_UNAVAILABLE, Code::Server, text)
            })?;
        let keys = tokio::select! {
            keys = listener.changed() => keys,
            () = tokio::time::sleep(wait) => Default::default(),
            () = call.state.stopping.begun() => Default::default(),
        };
        let tells = |key: &ConfigKey| keys.contains(key) && store.may_still_read(&call.context, key);
        changed.extend(configs.iter().filter(|config| tells(&config.key)));
    }
    Ok(Reply::plain(changed_configs(changed.into_iter())).not_cached())
}

/// How long the client wants to wait. `None` if it wants an answer at once.
fn wait(call: &Call<'_>) -> Option<Duration> {
    if call.header("Long-Pulling-Timeout-No-Hangup") == Some("true") {
        return None;
    }
    let wanted = call.header("Long-Pulling-Timeout")?.trim().parse().ok()?;
    let wait = Duration::from_millis(wanted).min(WAIT_MAX).saturating_sub(ANSWER_AHEAD);
    (!wait.is_zero()).then_some(wait)
}
