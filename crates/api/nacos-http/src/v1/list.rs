//! `GET /v1/ns/instance/list`: queries a service, and subscribes to it.

use super::poll_only::PollOnly;
use crate::state::Call;
use bytes::Bytes;
use hyper::StatusCode;
use muster_http::failure::Failure;
use muster_http::reply::{Reply, start_of};
use muster_model::{RenderKey, ServiceKey, ServiceSnapshot};
use muster_push::{Obstacle, SubscribeOutcome, SubscriptionInfo, SubscriptionKey, Target};
use muster_wire::{
    Library, ListFilter, ProtectionRule, Refusal, check_cluster_filter, service_hosts, service_list_by, v1,
};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

/// Identifies lists for HTTP among the cached encodings of a snapshot. The lower bits say which list. UDP begins at 0x100, gRPC
/// at 0x300.
const DIALECT: u16 = 0x200;
const HEALTHY_ONLY: u16 = 1;
const BARE_NAMES: u16 = 2;
const HOSTS_ALONE: u16 = 4;
const RULE_OF_NACOS_2: u16 = 8;

/// The longest text, in bytes, that is kept of what a subscriber says about itself.
const TEXT_BYTES_MAX: usize = 128;

/// A query for the instances of a service, in any version of the API.
pub(crate) struct ListQuery<'a> {
    pub(crate) service: ServiceKey,
    /// Separated by commas, and already checked.
    pub(crate) clusters: &'a str,
    pub(crate) healthy_only: bool,
    pub(crate) bare_names: bool,
    pub(crate) rule: ProtectionRule,
    /// Where pushes go. Without a port there is no subscription.
    pub(crate) push_ip: Option<&'a str>,
    pub(crate) push_port: Option<u16>,
}

/// Lists the instances of a service. A client that names a port for pushes is also subscribed. An unknown service has
/// an empty list, and a client can subscribe to it.
pub(crate) fn list(call: &Call<'_>) -> Result<Reply, Failure> {
    if let Some(redirect) = call.redirect_read() {
        return Ok(redirect);
    }
    let service = v1::service(&call.form, v1::ServiceParam::Required)?;
    let clusters = call.form.optional("clusters").unwrap_or("");
    check_cluster_filter(clusters)?;
    let query = ListQuery {
        service,
        clusters,
        healthy_only: call.form.is_true("healthyOnly"),
        bare_names: !call.library().needs_grouped_names,
        rule: ProtectionRule::Nacos1,
        push_ip: call.form.optional("clientIP"),
        push_port: push_port(call.form.int("udpPort")?)?,
    };
    let is_subscription = query.push_port.is_some();
    let (snapshot, list) = snapshot_and_answer(call, query)?;
    if is_subscription && should_keep_own_list(call, &snapshot) {
        return Ok(Reply::empty(StatusCode::NOT_MODIFIED));
    }
    Ok(Reply::rendered_json(
        call.server.listings.count_cached(call.peer.ip(), list)?,
    ))
}

/// Whether a subscriber may know instances that this node has not heard of, and would lose them to an empty list.
fn should_keep_own_list(call: &Call<'_>, snapshot: &ServiceSnapshot) -> bool {
    let standing = call.naming.standing();
    if standing.may_be_unknown(snapshot) {
        // A first lookup of Go or Node can then fail, but it would have found no instance either.
        return call.library().retries_in_background;
    }
    // Each start comes here, so a first lookup must not fail. Scripts borrow the agent of a library, but do not send this header.
    standing.may_refill(snapshot) && call.library().accepts_not_modified && call.header("request-module").is_some()
}

/// The list as JSON. Subscribes the client if it asks for that.
pub(crate) fn answer(call: &Call<'_>, query: ListQuery<'_>) -> Result<Bytes, Failure> {
    snapshot_and_answer(call, query).map(|(_, answer)| answer)
}

fn snapshot_and_answer(call: &Call<'_>, query: ListQuery<'_>) -> Result<(Arc<ServiceSnapshot>, Bytes), Failure> {
    let switches = call.naming.switches();
    let (clusters, healthy_only, bare_names) = (query.clusters, query.healthy_only, query.bare_names);
    let (rule, names_port) = (query.rule, query.push_port.is_some());
    let (snapshot, poll_only) = match query.push_port {
        None => (polled(call, &query.service, clusters)?, None),
        Some(_) if call.library().obeys_web_pages => (polled(call, &query.service, clusters)?, Some(PollOnly::BROWSER)),
        Some(port) => subscribe(call, query, port).map(|(snapshot, outcome)| (snapshot, PollOnly::of(outcome)))?,
    };
    let cache_ms = match names_port && poll_only.is_none() {
        true => switches.push_cache_ms,
        false => switches.default_cache_ms,
    };
    let filter = ListFilter {
        clusters,
        healthy_only,
        cache_ms,
        bare_names,
    };
    let answer = rendered(rule, &snapshot, &filter, poll_only);
    Ok((snapshot, answer))
}

/// The list for a client that gets no pushes.
pub(crate) fn polled(call: &Call<'_>, service: &ServiceKey, clusters: &str) -> Result<Arc<ServiceSnapshot>, Failure> {
    let (snapshot, agent) = (call.naming.snapshot(&call.context, service)?, call.agent_text());
    let will_subscribe = Library::of(agent).announces_subscriptions && call.form.verbatim("app").is_some();
    if !will_subscribe {
        call.naming.note_poll(&call.context, &snapshot, agent, clusters);
    }
    Ok(snapshot)
}

/// The port for pushes. 0 and negative numbers mean none.
pub(crate) fn push_port(port: Option<i32>) -> Result<Option<u16>, Refusal> {
    match port {
        Some(port) if port > 0 => match u16::try_from(port) {
            Ok(port) => Ok(Some(port)),
            Err(_) => Err(Refusal::Text(format!("port out of range:{port}"))),
        },
        _ => Ok(None),
    }
}

fn subscribe(
    call: &Call<'_>,
    query: ListQuery<'_>,
    port: u16,
) -> Result<(Arc<ServiceSnapshot>, SubscribeOutcome), Failure> {
    let address = SocketAddr::new(push_ip(call, query.push_ip), port);
    let key = SubscriptionKey {
        service: query.service,
        clusters: query.clusters.into(),
        target: Target::Udp(address),
    };
    let library = call.library();
    let info = SubscriptionInfo {
        agent: shortened(call.agent_text()),
        app: shortened(call.form.optional("app").unwrap_or("unknown")),
        principal: call.context.caller.principal.clone(),
        datagram_bytes_max: library.datagram_bytes_max,
        reads_answer_first: library.reads_answer_first,
        delays_beat_after_change: library.delays_beat_after_change,
        takes_deltas: false,
        earliest_ms: 0,
        reported_ip: None,
        source: call.peer.ip(),
    };
    let (snapshot, mut subscribed) = call.naming.subscribe(&call.context, key, info)?;
    // `push` learns of the switch a moment later.
    if subscribed != SubscribeOutcome::Refused && !call.naming.switches().push {
        subscribed = SubscribeOutcome::PollOnly(Obstacle::Disabled);
    }
    // A drain waits longer for a poller than for a silent subscriber, because a script can poll at any interval (G13).
    let is_poller = match subscribed {
        SubscribeOutcome::Pushed => !library.renews_on_time && !call.naming.push().has_answered(address),
        SubscribeOutcome::PollOnly(_) => !library.renews_on_time,
        SubscribeOutcome::Refused => true,
    };
    if is_poller {
        call.naming
            .note_poll(&call.context, &snapshot, call.agent_text(), query.clusters);
    }
    Ok((snapshot, subscribed))
}

/// The address for pushes: the one that the client reports if it is an IP address, else the source of the request.
fn push_ip(call: &Call<'_>, said: Option<&str>) -> IpAddr {
    said.and_then(|text| text.parse().ok())
        .filter(|ip: &IpAddr| !ip.is_unspecified() && !ip.is_multicast())
        .unwrap_or_else(|| call.peer.ip().to_canonical())
}

fn shortened(text: &str) -> Box<str> {
    start_of(text, TEXT_BYTES_MAX).into()
}

/// The encoded list, cached per snapshot, filter and reason to poll.
fn rendered(
    rule: ProtectionRule,
    snapshot: &ServiceSnapshot,
    filter: &ListFilter<'_>,
    poll_only: Option<PollOnly>,
) -> Bytes {
    let render = || {
        let mut list = service_list_by(rule, snapshot, filter);
        if let Some(poll_only) = poll_only {
            poll_only.append_to(&mut list);
        }
        Bytes::from(list)
    };
    let shape = if rule == ProtectionRule::Nacos2 {
        RULE_OF_NACOS_2
    } else {
        0
    };
    snapshot.renders.get_or_render(&key(filter, shape, poll_only), render)
}

/// The instances as a JSON array, cached per snapshot and filter.
pub(crate) fn hosts(snapshot: &ServiceSnapshot, filter: &ListFilter<'_>) -> Bytes {
    let render = || Bytes::from(service_hosts(snapshot, filter));
    snapshot.renders.get_or_render(&key(filter, HOSTS_ALONE, None), render)
}

fn key(filter: &ListFilter<'_>, shape: u16, poll_only: Option<PollOnly>) -> RenderKey {
    let reason = poll_only.map_or("", |it| it.reason);
    let bit = |is: bool, bit: u16| if is { bit } else { 0 };
    RenderKey {
        dialect: DIALECT | shape | bit(filter.healthy_only, HEALTHY_ONLY) | bit(filter.bare_names, BARE_NAMES),
        // The name of a cluster cannot contain `;`.
        filter: format!("{}{reason};{}", filter.cache_ms, filter.clusters).into(),
    }
}
