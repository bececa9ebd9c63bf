//! The list of the instances of a service for gRPC clients: in the responses to a query and a subscription, and in
//! every push.
//!
//! The list is rendered once for each snapshot, cluster filter and `healthyOnly`, and kept with the snapshot. A
//! response copies it between its own fields. An encoded push is kept as a whole, and all subscribers share it. The
//! list inside that push serves the responses, too.
//!
//! Clients use `lastRefTime` to drop old lists. Go and Python accept only a list with a later time than the one they
//! have. Java and Rust also accept the same time. So:
//!
//! - A push has the stamp of its snapshot, which grows from each list of a service to the next. For Java and Rust, it has at
//!   least the time of the subscription ([`Library::ignores_older_lists`]).
//! - A response to a query must have a new time each time. Otherwise Go and Python, which poll, ask again every second. Its time
//!   is the millisecond before the snapshot was taken, or the stamp of the snapshot if that is later
//!   ([`answer_time_ms`]). The stamp of any later list is greater, so an old list never looks newer than a later push.

use super::payload::{payload_bytes, put_payload_head};
use crate::hosts::{HostFormat, NO_HOSTS, with_hosts, write_hosts};
use crate::library::Library;
use crate::list::{Clusters, Text, derived_fields, grouped_name, host_fields, protected_in_nacos_2};
use bytes::Bytes;
use muster_model::{Instance, RenderKey, Renders, ServiceKey, ServiceSnapshot};
use serde::Serialize;
use serde::ser::{SerializeStruct, Serializer};
use std::io::Write;

/// The type of a push.
pub const NOTIFY_SUBSCRIBER_REQUEST: &str = "NotifySubscriberRequest";

/// Numbers of the renderings that are kept with a snapshot. Those from 0x100 on belong to HTTP and UDP, these to gRPC.
const DIALECT: u16 = 0x300;
const DIALECT_HEALTHY_ONLY: u16 = 0x301;
const DIALECT_PUSH: u16 = 0x302;
const DIALECT_SHORT_PUSH: u16 = 0x303;
pub(super) const DIALECT_DELTA: u16 = 0x304;

/// Smaller lists have only one form, so that pushes and responses share its bytes.
const SHORT_FROM_INSTANCES: usize = 100;

/// The time after which clients ask again: the default of Nacos's `SwitchDomain`. Go and Python poll at this interval
/// and Rust at six times it, also when pushes arrive.
const CACHE_MS: u64 = 10_000;

/// Options of a list.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct InfoFilter<'a> {
    /// The clusters to list, separated by commas, or empty for all. The list contains this text byte for byte, because
    /// it is part of the client's cache key.
    pub clusters: &'a str,
    pub healthy_only: bool,
}

/// The `lastRefTime` of a response. `before_ms` is the time of the node's clock just before the snapshot was taken.
pub fn answer_time_ms(snapshot: &ServiceSnapshot, before_ms: u64) -> u64 {
    before_ms.saturating_sub(1).max(snapshot.stamp_ms)
}

/// The `lastRefTime` of the response to a subscription, which a push of the same list follows.
///
/// It is the stamp of the list, so that the push does not look older. Java logs a warning for an older list and does not compare
/// it with the one it has. Go and Python get a new time, as in other responses: after a move to another node they would drop a
/// list with the stamp that they know. The caller raises both times for [`Library::ignores_older_lists`].
pub fn subscription_time_ms(snapshot: &ServiceSnapshot, before_ms: u64, library: &Library) -> u64 {
    if library.ignores_same_time {
        answer_time_ms(snapshot, before_ms)
    } else {
        snapshot.stamp_ms
    }
}

/// Encodes a `QueryServiceResponse`.
pub fn query_service_response(snapshot: &ServiceSnapshot, filter: &InfoFilter<'_>, time_ms: u64) -> Bytes {
    let head = r#"{"resultCode":200,"errorCode":0,"serviceInfo":"#;
    answer(head, &list(snapshot, filter), time_ms)
}

/// Encodes a `SubscribeServiceResponse` with an empty list that belongs to no service.
pub fn nameless_subscribe_response() -> Bytes {
    let json = r#"{"resultCode":200,"errorCode":0,"message":"success","serviceInfo":{"hosts":[]},"success":true}"#;
    Bytes::from_static(json.as_bytes())
}

/// Encodes a `SubscribeServiceResponse`, both for subscribing and unsubscribing.
pub fn subscribe_service_response(snapshot: &ServiceSnapshot, filter: &InfoFilter<'_>, time_ms: u64) -> Bytes {
    let head = r#"{"resultCode":200,"errorCode":0,"message":"success","serviceInfo":"#;
    answer(head, &list(snapshot, filter), time_ms)
}

/// Returns a response with a list as this client can read it.
pub fn readable_by(library: &Library, response: Bytes) -> Bytes {
    const OF_NACOS_3: &[u8] = br#""allIps":false,"#;
    // The last one, because the instances come before it.
    let find = || memchr::memmem::rfind(&response, OF_NACOS_3);
    match library.needs_nacos_2_lists.then(find).flatten() {
        Some(at) => [&response[..at], &response[at + OF_NACOS_3.len()..]].concat().into(),
        None => response,
    }
}

fn answer(head: &str, list: &[u8], time_ms: u64) -> Bytes {
    let mut bytes = Vec::with_capacity(head.len() + list.len() + 48);
    bytes.extend_from_slice(head.as_bytes());
    bytes.extend_from_slice(list);
    write!(bytes, r#"{time_ms}}},"success":true}}"#).expect("writing to a Vec never fails");
    Bytes::from(bytes)
}

/// Encodes the push of `snapshot` to the subscribers of `clusters`: a [`Payload`](crate::grpc::Payload) with a
/// `NotifySubscriberRequest`, whose request id is `token`. All subscribers with the same token share the bytes.
pub fn notify_payload(snapshot: &ServiceSnapshot, clusters: &str, token: u64) -> Bytes {
    let key = (DIALECT_PUSH, token, clusters);
    snapshot.renders.get_or_render_push(key, Renders::KEPT_MAX, || {
        let filter = InfoFilter {
            clusters,
            healthy_only: false,
        };
        let mut rendered_here = None;
        // If the list has not been rendered yet, the one inside the push is kept for later responses.
        let list = snapshot.renders.get_or_render(&list_key(&filter), || {
            let (whole, list) = encode_push(&render(snapshot, &filter, false), snapshot.stamp_ms, token);
            rendered_here = Some(whole);
            list
        });
        rendered_here.unwrap_or_else(|| encode_push(&list, snapshot.stamp_ms, token).0)
    })
}

/// As [`notify_payload`], for clients that ignore the fields of an instance that follow from its metadata, such as
/// `ipDeleteTimeout`. Large lists leave them out, and are a fifth shorter.
pub fn short_notify_payload(snapshot: &ServiceSnapshot, clusters: &str, token: u64) -> Bytes {
    if snapshot.instances.len() < SHORT_FROM_INSTANCES {
        return notify_payload(snapshot, clusters, token);
    }
    let key = (DIALECT_SHORT_PUSH, token, clusters);
    snapshot.renders.get_or_render_push(key, Renders::KEPT_MAX, || {
        let filter = InfoFilter {
            clusters,
            healthy_only: false,
        };
        encode_push(&render(snapshot, &filter, true), snapshot.stamp_ms, token).0
    })
}

/// Encodes a push. Returns the payload and the part of it that is the list. The time must stay its last number.
fn encode_push(list: &[u8], stamp_ms: u64, token: u64) -> (Bytes, Bytes) {
    let head = format!(r#"{{"headers":{{}},"requestId":"{token}","serviceInfo":"#);
    let tail = format!(r#"{stamp_ms}}},"module":"naming"}}"#);
    let json_bytes = head.len() + list.len() + tail.len();
    let mut bytes = Vec::with_capacity(payload_bytes(NOTIFY_SUBSCRIBER_REQUEST, json_bytes));
    put_payload_head(&mut bytes, NOTIFY_SUBSCRIBER_REQUEST, json_bytes);
    bytes.extend_from_slice(head.as_bytes());
    let begins = bytes.len();
    bytes.extend_from_slice(list);
    bytes.extend_from_slice(tail.as_bytes());
    let bytes = Bytes::from(bytes);
    let list = bytes.slice(begins..begins + list.len());
    (bytes, list)
}

fn list_key(filter: &InfoFilter<'_>) -> RenderKey {
    RenderKey {
        dialect: if filter.healthy_only {
            DIALECT_HEALTHY_ONLY
        } else {
            DIALECT
        },
        filter: filter.clusters.into(),
    }
}

/// The JSON of the list up to its `lastRefTime`.
fn list(snapshot: &ServiceSnapshot, filter: &InfoFilter<'_>) -> Bytes {
    let render = || Bytes::from(render(snapshot, filter, false));
    snapshot.renders.get_or_render(&list_key(filter), render)
}

/// Renders `{…,"lastRefTime":`. The number and a brace must follow.
fn render(snapshot: &ServiceSnapshot, filter: &InfoFilter<'_>, is_short: bool) -> Vec<u8> {
    let clusters = Clusters::parse(filter.clusters);
    let protected = protected_in_nacos_2(snapshot, &clusters);
    let format = if is_short {
        HostFormat::GrpcShort
    } else {
        HostFormat::Grpc
    };
    let is_shown = |one: &Instance| clusters.admit(one) && (one.healthy || protected || !filter.healthy_only);
    let info = Info {
        snapshot,
        filter,
        protected,
    };
    let mut bytes = with_hosts(&info, |out| {
        write_hosts(out, snapshot, format.number(protected), is_shown, |instance| Host {
            service: &snapshot.key,
            instance,
            healthy: instance.healthy || protected,
            is_short,
        });
    });
    let brace = bytes.pop();
    debug_assert_eq!(brace, Some(b'}'));
    bytes.extend_from_slice(br#","lastRefTime":"#);
    bytes
}

struct Info<'a> {
    snapshot: &'a ServiceSnapshot,
    filter: &'a InfoFilter<'a>,
    protected: bool,
}

impl Serialize for Info<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let key = &self.snapshot.key;
        let mut info = serializer.serialize_struct("ServiceInfo", 10)?;
        info.serialize_field("name", key.name().as_str())?;
        info.serialize_field("groupName", key.group().as_str())?;
        info.serialize_field("clusters", self.filter.clusters)?;
        info.serialize_field("cacheMillis", &CACHE_MS)?;
        info.serialize_field("hosts", &NO_HOSTS)?;
        info.serialize_field("checksum", "")?;
        // Clients 2.x read the first one, clients 3.x the second one.
        info.serialize_field("allIPs", &false)?;
        info.serialize_field("allIps", &false)?;
        info.serialize_field("reachProtectionThreshold", &self.protected)?;
        info.serialize_field("valid", &true)?;
        info.end()
    }
}

/// An element of `hosts`.
pub(super) struct Host<'a> {
    pub(super) service: &'a ServiceKey,
    pub(super) instance: &'a Instance,
    pub(super) healthy: bool,
    /// Leaves out the fields that follow from the metadata.
    pub(super) is_short: bool,
}

impl Serialize for Host<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut host = serializer.serialize_struct("Instance", 14)?;
        let shown = Text(grouped_name(self.service));
        host_fields::<S>(&mut host, self.service, self.instance, self.healthy, &shown)?;
        if !self.is_short {
            derived_fields::<S>(&mut host, self.instance)?;
        }
        host.end()
    }
}

#[cfg(test)]
mod tests;
