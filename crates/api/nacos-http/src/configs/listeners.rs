//! The long polls of 1.x clients, and the lists of who listens to what.

use super::parameters::{NAMESPACE_NAMES, client, named_namespace, resolve};
use super::version::Version;
use crate::state::Call;
use hyper::{HeaderMap, StatusCode};
use muster_http::code::Code;
use muster_http::cut_off::Dispensable;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ConfigKey, Host, NamespaceId, Resource, is_same_host};
use muster_operations::config_listeners::{self, Delivery, ListenerStatus};
use muster_wire::{Library, Parameter, Refusal, changed_configs, listening_configs};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Answered this much earlier than the client gives up, as in Nacos.
const ANSWER_AHEAD: Duration = Duration::from_millis(500);
/// Shortest time that a request waits, as in Nacos. Some scripts send seconds instead of milliseconds.
const WAIT_MIN: Duration = Duration::from_secs(10);
/// Longest time that a request waits. Clients ask for 30 s.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(60);
/// The time that a new request waits at a node that stops.
const PAUSE_WHILE_STOPPING: Duration = Duration::from_millis(100);

pub(super) const LISTENING: Parameter = Parameter::text(
    "Listening-Configs",
    "for each configuration: id, group, MD5 of the client's copy and namespace. U+0002 separates them, and U+0001 ends each entry",
)
.required();
pub(super) const ADDRESS: Parameter = Parameter::text("ip", "address of the clients").required();

/// Returns the configurations that differ from the client's copies. If there is none, waits for one as long as the client
/// wants.
pub(super) async fn listen(call: &Call<'_>) -> Result<Reply, Failure> {
    let mut configs = listening_configs(LISTENING.value(&call.form)?)?;
    for config in &mut configs {
        resolve(call, &mut config.key, muster_config::Stored::Now);
    }
    let (store, client) = (&call.api.configs, Arc::new(client(call)));
    let listener = store.listener();
    let began = Instant::now();
    let mut changed = listener
        .listen_to(&call.context, &client, &configs, |config| (&config.key, &config.md5))
        .await?;
    if changed.is_empty()
        && let Some(wait) = wait(call.headers)
    {
        if let Some(reply) = send_on(call) {
            return Ok(reply);
        }
        let _place = call.api.config_polls.take(call.peer.ip(), 1).map_err(|_| {
            let text = "this node has reached its limit of waiting requests, for all or for your address";
            Failure::detailed(StatusCode::SERVICE_UNAVAILABLE, Code::Server, text)
        })?;
        let was_cut_off = call.is_cut_off();
        // Clients poll again at once, and the node may answer for some more seconds. Without a pause, they would keep it busy.
        if call.server.stopping.has_begun() {
            tokio::time::sleep(PAUSE_WHILE_STOPPING).await;
        }
        let keys = tokio::select! {
            keys = listener.changed() => keys,
            () = tokio::time::sleep_until(began + wait) => Default::default(),
            () = call.server.stopping.begun() => Default::default(),
            // The client's next poll is refused, and goes to another node.
            () = call.naming.standing().until_refusing() => Default::default(),
            () = call.naming.standing().until_cut_off(), if call.library().repeats_long_polls => {
                // Replicas behind one address share their rounds. This reaches each of them.
                if !was_cut_off && let Some(reply) = call.substitute(Dispensable::LongPoll, call.library()) {
                    return Ok(reply);
                }
                // The client's next poll can begin its next round.
                Default::default()
            }
        };
        let tells = |key: &ConfigKey| keys.contains(key) && store.may_still_read(&call.context, key);
        changed.extend(configs.iter().filter(|config| tells(&config.key)));
    }
    if !changed.is_empty() {
        listener.leave();
    }
    Ok(Reply::plain(changed_configs(changed.into_iter())).not_cached())
}

/// Returns the reply that makes the client poll another node, if this node is cut off.
fn send_on(call: &Call<'_>) -> Option<Reply> {
    if !call.is_cut_off() || !call.library().repeats_long_polls {
        return None;
    }
    call.send_on(
        Dispensable::LongPoll,
        call.library(),
        (call.agent_text(), LISTENING.value(&call.form).ok()),
    )
}

/// How long the client wants to wait. `None` if it wants an answer at once.
pub(super) fn wait(headers: &HeaderMap) -> Option<Duration> {
    let header = |name: &str| headers.get(name)?.to_str().ok();
    if header("Long-Pulling-Timeout-No-Hangup") == Some("true") {
        return None;
    }
    let wanted = header("Long-Pulling-Timeout")?.trim().parse().ok()?;
    let wait = Duration::from_millis(wanted).min(WAIT_MAX).saturating_sub(ANSWER_AHEAD);
    let wait = if Library::of_headers(header("user-agent"), header("client-version")).needs_exact_timeout {
        wait
    } else {
        wait.max(WAIT_MIN)
    };
    Some(wait).filter(|wait| !wait.is_zero())
}

/// Lists the addresses that listen to a configuration, on all members.
pub(super) async fn of_config(call: &Call<'_>, version: Version) -> Result<Reply, Failure> {
    let (key, store) = (version.key(call)?, &call.api.configs);
    let _turn = call.server.listings.turn_to_ask(call.peer.ip()).await?;
    let found = config_listeners::of_config(&call.api.operations, call.naming, store, &call.context, &key).await?;
    Ok(answer(version, "config", &found, |one| one.client.address.clone()))
}

/// Lists the configurations that the clients with an address listen to, on all members.
pub(super) async fn of_address(call: &Call<'_>, version: Version) -> Result<Reply, Failure> {
    call.naming.check_read(&call.context, Resource::Anything)?;
    let host = Host::parse(ADDRESS.value(&call.form)?.trim()).map_err(Refusal::from)?;
    let (address, store) = (host.as_str(), &call.api.configs);
    let namespace = match named_namespace(call, NAMESPACE_NAMES)? {
        None if !call.form.is_true("all") => Some(NamespaceId::public()),
        named => named,
    };
    let _turn = call.server.listings.turn_to_ask(call.peer.ip()).await?;
    let mut found =
        config_listeners::of_address(&call.api.operations, call.naming, store, &call.context, address).await;
    let is_wanted = |one: &ListenerStatus| namespace.as_ref().is_none_or(|wanted| *wanted == one.key.namespace);
    found.clients.retain(is_wanted);
    let name = |ListenerStatus { key, .. }: &ListenerStatus| match version {
        Version::V1 if key.namespace == NamespaceId::public() => format!("{}+{}", key.id, key.group),
        _ => format!("{}+{}+{}", key.id, key.group, key.namespace),
    };
    Ok(answer(version, "ip", &found, name))
}

/// Shows which copies of a configuration the clients with an address have, on all members.
pub(super) async fn copies(call: &Call<'_>) -> Result<Reply, Failure> {
    let host = Host::parse(ADDRESS.value(&call.form)?.trim()).map_err(Refusal::from)?;
    // Here, Nacos reports a missing name as invalid.
    for name in ["dataId", "groupName"] {
        call.form
            .required(name)
            .map_err(|missing| Refusal::Text(missing.to_string()))?;
    }
    let (key, store) = (Version::V3.key(call)?, &call.api.configs);
    let _turn = call.server.listings.turn_to_ask(call.peer.ip()).await?;
    let found = config_listeners::of_config(&call.api.operations, call.naming, store, &call.context, &key).await?;
    let at_host = found
        .clients
        .iter()
        .filter(|one| is_same_host(&one.client.address, host.as_str()));
    let copies: Vec<_> = at_host
        .map(|one| json!({ "clientVersion": one.client.agent, "md5": one.md5 }))
        .collect();
    Ok(Version::V3.answer(&json!({ "complete": found.unreachable.is_empty(), "copies": copies })))
}

fn answer(version: Version, query: &str, found: &Delivery, name: impl Fn(&ListenerStatus) -> String) -> Reply {
    // In reverse, so that an outdated copy wins if several clients have the same name.
    let copies: BTreeMap<_, _> = found.clients.iter().rev().map(|one| (name(one), &one.md5)).collect();
    let reply = version.answer(&match version {
        // Nacos's spelling.
        Version::V1 => json!({ "collectStatus": 200, "lisentersGroupkeyStatus": copies }),
        _ => json!({ "queryType": query, "listenersStatus": copies }),
    });
    match found.unreachable.is_empty() {
        true => reply,
        false => reply.with_warning("the listeners of some members are missing"),
    }
}
