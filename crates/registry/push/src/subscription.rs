//! The key of a subscription, and what operators see of it.

use crate::Target;
use muster_model::{Principal, ServiceKey};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Identifies a subscription within its shard. An id is never used again.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct SubscriptionId(pub(crate) u64);

/// Who subscribes to what.
///
/// An address may have several subscriptions to a service that differ in `clusters`. A connection has one: a later
/// subscription replaces the earlier one.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct SubscriptionKey {
    pub service: ServiceKey,
    /// The cluster filter exactly as the client wrote it, because it is part of the client's cache key.
    pub clusters: Box<str>,
    pub target: Target,
}

/// Details of a subscriber, for listings, for the encoding of its lists, and for the check of its rights.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SubscriptionInfo {
    /// For listings and for the sink. No rule of this crate depends on the text.
    pub agent: Box<str>,
    pub app: Box<str>,
    /// Who subscribed. It may lose the right to the service, see [`Push::restrict`](crate::Push::restrict).
    pub principal: Principal,
    /// The largest datagram that this client can receive. Not used for connections.
    pub datagram_bytes_max: usize,
    /// Whether the client reads no datagram while it waits for the answer to a poll. Not used for connections.
    pub reads_answer_first: bool,
    /// Whether the client puts off its next beat when a list changes its own instance. Not used for connections.
    pub delays_beat_after_change: bool,
    /// Whether the client fetches the list compressed after a notice. Not used for connections.
    pub fetches_gzip: bool,
    /// Whether the client can apply the difference between two lists. Only for connections.
    pub takes_deltas: bool,
    /// Whether the client may still use the list from its previous connection, which the first push replaces. Only for connections.
    pub keeps_own_list: bool,
    /// A list with an earlier stamp is sent with this time. Otherwise a client that comes from another node would ignore it, if that
    /// node has made an outdated list later. Only for connections; 0 changes no time.
    pub earliest_ms: u64,
    /// The address that a connected client reports for itself. Nobody has checked it, so it is only shown.
    pub reported_ip: Option<IpAddr>,
    /// The address that the request came from. It counts against the share of this address, while the target of datagrams
    /// can be any address.
    pub source: IpAddr,
}

/// The right of a subscriber to the service that it subscribes to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Right {
    Held,
    /// Nothing is sent until the subscriber has the right again.
    Missing,
    /// Nothing is sent until the client subscribes or logs in again.
    Ended,
}

/// Answer to a request to subscribe.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SubscribeOutcome {
    /// Changes are pushed.
    Pushed,
    /// The subscription is kept, but gets no pushes for now: the client must poll more often.
    PollOnly(Obstacle),
    /// Not kept: a limit on subscriptions is reached.
    Refused,
}

/// Why a subscriber gets no pushes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Obstacle {
    /// This node pushes to nobody: pushes are switched off, or its lists are not up to date.
    Disabled,
    /// This node must not or cannot send datagrams to the subscriber's address.
    NotAllowed,
    /// The last datagrams were not acknowledged.
    Unanswered,
    /// The newest list does not fit into a datagram or message.
    TooLarge,
    /// Large datagrams are not acknowledged, but probes are. The network probably drops IP fragments.
    Fragments,
}

/// A subscription as shown in listings.
#[derive(Clone, Debug)]
pub struct SubscriptionStatus {
    pub key: Arc<SubscriptionKey>,
    pub info: Arc<SubscriptionInfo>,
    /// The time of the last request or ack. Of a subscriber that has left, the time when its connection ended.
    pub last_seen: Instant,
    /// The time of the last poll. On a connection, the time when the subscription began.
    pub asked: Instant,
    /// The stamp of the answer to the last poll, unless this node has sent a datagram that lets the client ignore that answer.
    pub answered_ms: Option<u64>,
    /// The [`stamp_ms`](muster_model::ServiceSnapshot::stamp_ms) of the newest list that the subscriber certainly has.
    pub acked_ms: Option<u64>,
    /// Attempts in a row that were not acknowledged.
    pub failures_in_a_row: u32,
    /// The newest list does not fit into a datagram or message. The subscriber gets it when it asks for it.
    pub is_too_large: bool,
    /// See [`Obstacle::Fragments`].
    pub loses_fragments: bool,
    pub last_push: Option<LastPush>,
}

/// The subscribers of a service whose connections have ended.
#[derive(Clone, Debug, Default)]
pub struct Departures {
    pub subscribers: Vec<SubscriptionStatus>,
    /// Some of those that have left until this time are forgotten.
    pub forgotten_until: Option<Instant>,
}

/// The newest list that was pushed to a subscriber.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LastPush {
    /// The [`stamp_ms`](muster_model::ServiceSnapshot::stamp_ms) of the list.
    pub list_ms: u64,
    /// How often it was sent.
    pub attempts: u32,
    /// The time from the change of the service, as this node learned of it, until the list was first sent. `None` if the client
    /// has subscribed after that change.
    pub sent_after: Option<Duration>,
    /// The time from the first attempt until the subscriber acknowledged it.
    pub acked_after: Option<Duration>,
}

/// How many subscribers of a service have a list.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Reach {
    pub subscribers: usize,
    /// Those that certainly have this list or a newer one.
    pub confirmed: usize,
    /// The longest time from the change until a subscriber had acknowledged this list. `None` if it was pushed to nobody, or if all
    /// have been sent a newer one.
    pub slowest: Option<Duration>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Counts {
    pub subscriptions: usize,
    /// Attempts that were sent, repeated ones included.
    pub deliveries: u64,
    pub acked: u64,
    /// Deliveries without an ack after their last attempt.
    pub failed: u64,
}

impl SubscriptionStatus {
    /// The address to show. Behind a load balancer, that of the connection says nothing about the client.
    pub fn shown_address(&self) -> SocketAddr {
        let target = self.key.target.address();
        SocketAddr::new(self.info.reported_ip.unwrap_or(target.ip()), target.port())
    }
}
