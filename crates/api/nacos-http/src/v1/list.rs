//! `GET /v1/ns/instance/list`: queries a service, and subscribes to it.

use super::notice::Notice;
use super::opt_in::{Hello, OptIn};
use super::poll_only::PollOnly;
use crate::state::Call;
use bytes::Bytes;
use hyper::StatusCode;
use hyper::header::{CONTENT_ENCODING, HeaderValue, VARY};
use muster_http::failure::Failure;
use muster_http::reply::{Reply, start_of};
use muster_model::{RenderKey, ServiceKey, ServiceSnapshot};
use muster_push::{Obstacle, SubscribeOutcome, SubscriptionInfo, SubscriptionKey, Target};
use muster_runtime::long_work;
use muster_wire::{
    GZIP_FROM_BYTES, Library, ListFilter, ListSummary, ProtectionRule, Refusal, append_field, begin_gzip,
    check_cluster_filter, finish_gzip, list_end, service_hosts, service_list_by, split_list, v1,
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
const GZIP: u16 = 16;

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
    pub(crate) opt_in: Option<OptIn<'a>>,
}

/// The list for a query, in the form that all clients with the same query share.
struct Listed<'a> {
    snapshot: Arc<ServiceSnapshot>,
    filter: ListFilter<'a>,
    json: Bytes,
    /// Where the client is sent pushes.
    target: Option<Target>,
}

/// Lists the instances of a service. A client that names a port for pushes is also subscribed. An unknown service has
/// an empty list, and a client can subscribe to it.
pub(crate) async fn list(call: &Call<'_>) -> Result<Reply, Failure> {
    if let Some(redirect) = call.redirect_read() {
        return Ok(redirect);
    }
    let service = v1::service(&call.form, v1::ServiceParam::Required)?;
    let clusters = call.form.optional("clusters").unwrap_or("");
    check_cluster_filter(clusters)?;
    let push_port = push_port(call.form.int("udpPort")?)?;
    let query = ListQuery {
        service,
        clusters,
        healthy_only: call.form.is_true("healthyOnly"),
        bare_names: !call.library().needs_grouped_names,
        rule: ProtectionRule::Nacos1,
        push_ip: call.form.optional("clientIP"),
        push_port,
        opt_in: OptIn::read(&call.form, push_port.is_some())?,
    };
    if let Some(notice) = Notice::read(&call.form)? {
        notice
            .wait_for_list(call, &query.service, clusters, query.bare_names)
            .await?;
    }
    // Before the list is taken, so that each later list has a later time.
    let before_ms = push_port.map(|_| call.naming.before_next_list_ms());
    let listed = listed(call, query)?;
    if push_port.is_some() && should_keep_own_list(call, &listed.snapshot) {
        return Ok(Reply::empty(StatusCode::NOT_MODIFIED));
    }
    let own_end = before_ms.and_then(|before_ms| own_end(call, &listed, before_ms));
    let shared = |start| {
        call.server
            .listings
            .count_cached(call.peer.ip(), start)
            .map(Reply::rendered_json)
    };
    if let Some((start, end)) = compressed(call, &listed, own_end.as_deref()) {
        return Ok(shared(start)?
            .with_end(end.into())
            .with_header(CONTENT_ENCODING, HeaderValue::from_static("gzip"))
            .with_header(VARY, HeaderValue::from_static("Accept-Encoding")));
    }
    let mut json = listed.json;
    let Some(end) = own_end else {
        return shared(json);
    };
    json.truncate(split_list(&json).0.len());
    Ok(shared(json)?.with_end(end.into()))
}

/// Returns the fields after `hosts`, if this subscriber needs others than the shared list has.
fn own_end(call: &Call<'_>, listed: &Listed<'_>, before_ms: u64) -> Option<Vec<u8>> {
    let Listed { snapshot, filter, .. } = listed;
    let shared_end = || split_list(&listed.json).1;
    match listed.target? {
        Target::UdpById { id, .. } => {
            let checksum = ListSummary::of(snapshot, filter.clusters, filter.bare_names).checksum();
            let mut end = list_end(shared_end(), snapshot.stamp_ms, &checksum);
            if let Some(hello) = Hello::of(call, id) {
                append_field(&mut end, "udp", &hello);
            }
            Some(end)
        }
        // Each node has its own stamp for the same list, and the library polls the nodes in turn. The time of the answer does not fall.
        // Other clients keep the stamp, because it lets them ignore the old list of a node that lags.
        _ if call.library().warns_of_older_lists => Some(list_end(shared_end(), before_ms.max(snapshot.stamp_ms), "")),
        _ => None,
    }
}

/// Returns the shared start and the own end of a long list as gzip, if the client can read that.
fn compressed(call: &Call<'_>, listed: &Listed<'_>, own_end: Option<&[u8]>) -> Option<(Bytes, Vec<u8>)> {
    if listed.json.len() < GZIP_FROM_BYTES || !unpacks_gzip(call) {
        return None;
    }
    let (start, shared_end) = split_list(&listed.json);
    let (renders, key) = (&listed.snapshot.renders, key(&listed.filter, GZIP, None));
    // Without room in the snapshot, the instances would be compressed for each request.
    let begun = renders.get_or_render_if_room(&key, || long_work(|| begin_gzip(start)))?;
    finish_gzip(&begun, own_end.unwrap_or(shared_end))
}

fn unpacks_gzip(call: &Call<'_>) -> bool {
    call.header("accept-encoding")
        .is_some_and(|accepted| Library::unpacks_gzip(call.agent_text(), accepted))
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
    listed(call, query).map(|listed| listed.json)
}

fn listed<'a>(call: &Call<'_>, query: ListQuery<'a>) -> Result<Listed<'a>, Failure> {
    let switches = call.naming.switches();
    let (clusters, healthy_only, bare_names) = (query.clusters, query.healthy_only, query.bare_names);
    let (rule, names_port) = (query.rule, query.push_port.is_some());
    let target = target(call, &query);
    let (snapshot, poll_only) = match target {
        None => (
            polled(call, &query.service, clusters)?,
            names_port.then_some(PollOnly::BROWSER),
        ),
        Some(target) => subscribe(call, query, target).map(|(snapshot, outcome)| (snapshot, PollOnly::of(outcome)))?,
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
    let json = rendered(rule, &snapshot, &filter, poll_only);
    Ok(Listed {
        snapshot,
        filter,
        json,
        target,
    })
}

/// Returns where the client wants pushes. `None` if it names no port, or is a browser.
fn target(call: &Call<'_>, query: &ListQuery<'_>) -> Option<Target> {
    let port = query.push_port.filter(|_| !call.library().obeys_web_pages)?;
    let named = SocketAddr::new(push_ip(call, query.push_ip), port);
    let Some(OptIn { name, .. }) = query.opt_in else {
        return Some(Target::Udp(named));
    };
    let id = call
        .naming
        .push()
        .subscriber_id(&call.context.caller.principal, name, named);
    Some(Target::UdpById { id, named })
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
    target: Target,
) -> Result<(Arc<ServiceSnapshot>, SubscribeOutcome), Failure> {
    let key = SubscriptionKey {
        service: query.service,
        clusters: query.clusters.into(),
        target,
    };
    let library = call.library();
    let info = SubscriptionInfo {
        agent: shortened(call.agent_text()),
        app: shortened(call.form.optional("app").unwrap_or("unknown")),
        principal: call.context.caller.principal.clone(),
        datagram_bytes_max: query
            .opt_in
            .map_or(library.datagram_bytes_max, |it| it.datagram_bytes_max),
        // A subscriber that opts in ignores older lists, so a late answer cannot replace a push.
        reads_answer_first: library.reads_answer_first || query.opt_in.is_some(),
        delays_beat_after_change: library.delays_beat_after_change,
        fetches_gzip: query.opt_in.is_some() && unpacks_gzip(call),
        takes_deltas: false,
        keeps_own_list: false,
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
        SubscribeOutcome::Pushed => !library.renews_on_time && !call.naming.push().has_answered(target),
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
            append_field(&mut list, "pollOnly", &poll_only);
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
