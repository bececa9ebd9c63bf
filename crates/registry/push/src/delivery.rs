//! A delivery, and the traits that get, encode and send lists.

use crate::{SubscriptionInfo, SubscriptionKey};
use muster_model::{ServiceKey, ServiceSnapshot};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

/// One delivery to one subscriber.
#[derive(Clone, Debug)]
pub struct Delivery {
    pub key: Arc<SubscriptionKey>,
    pub info: Arc<SubscriptionInfo>,
    pub snapshot: Arc<ServiceSnapshot>,
    /// The list that the subscriber has, if it [takes deltas](SubscriptionInfo::takes_deltas). The sink may send the difference.
    pub base: Option<Arc<ServiceSnapshot>>,
    /// Returned in the ack. Below 2^53 because JavaScript clients round larger numbers.
    ///
    /// An address has a token of its own for each list, which nobody else can guess. It has sixteen digits.
    ///
    /// On connections, all deliveries of one snapshot to one cluster filter have the same token, so the message is encoded once
    /// and kept with the snapshot (`snapshot.renders`, with the token in the key). Exceptions with a token for each delivery: a
    /// service's seventeenth and further filters, and a list that three newer ones have replaced before it was sent.
    pub token: u64,
    /// The address for the datagram, at which the subscriber has answered a probe. `None` on a connection.
    pub route: Option<SocketAddr>,
}

/// Outcome of giving a delivery to the network.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SendOutcome {
    Sent {
        /// The size on the network. It counts against the budget of the node.
        bytes: usize,
        /// The size that the client has to parse. It counts against the budget of the client.
        text_bytes: usize,
    },
    /// A notice was sent instead of the list. `list_bytes` is the size on the network of the list that the subscriber fetches. It
    /// counts against both budgets.
    Announced { bytes: usize, list_bytes: usize },
    /// Larger than this subscriber can receive. It is not sent this list, but can get a later one that is shorter.
    TooLarge,
    /// Nothing can be sent to the address, or the connection has ended, which ends the subscription.
    Unreachable,
    /// The socket buffer or the connection's queue is full. The attempt is repeated after 20 ms; on a connection the pause
    /// doubles up to 1 s.
    Busy,
}

impl SendOutcome {
    /// The outcome for a message that is not compressed.
    pub const fn sent(bytes: usize) -> Self {
        Self::Sent {
            bytes,
            text_bytes: bytes,
        }
    }

    pub fn is_sent(self) -> bool {
        self.charged_bytes().is_some()
    }

    /// Returns what the budgets of the node and of the client are charged. `None` if nothing was sent.
    pub(crate) fn charged_bytes(self) -> Option<(usize, usize)> {
        match self {
            Self::Sent { bytes, text_bytes } => Some((bytes, text_bytes)),
            Self::Announced { list_bytes, .. } => Some((list_bytes, list_bytes)),
            Self::TooLarge | Self::Unreachable | Self::Busy => None,
        }
    }
}

/// Encodes and sends deliveries. Must not block.
pub trait Sink: Send + Sync + 'static {
    fn deliver(&self, delivery: &Delivery) -> SendOutcome;

    /// Sends a small datagram that asks for an ack with `token`. Sinks without datagrams are never asked.
    fn probe(&self, _address: SocketAddr, _token: u64) {}

    /// Whether datagrams may be sent to `address`.
    fn allows(&self, _address: SocketAddr) -> bool {
        true
    }

    /// Whether a UDP subscriber can be sent this list, or a notice of it.
    fn fits(&self, _key: &SubscriptionKey, _info: &SubscriptionInfo, _list: &ServiceSnapshot) -> bool {
        true
    }

    /// The port that datagrams come from, and that receives hellos.
    fn udp_port(&self) -> Option<u16> {
        None
    }
}

/// Returns the newest list of a service. Called right before each delivery.
pub trait Snapshots: Send + Sync + 'static {
    fn newest(&self, service: &ServiceKey) -> Arc<ServiceSnapshot>;

    /// Whether a subscriber may have a newer list than `list` from another node. The push then waits for the next poll or change, or
    /// for [`Push::resume`](crate::Push::resume). Must not block.
    ///
    /// `polled` is its last poll here, and `None` on a connection. `has_own_list` says that it
    /// [keeps its own list](SubscriptionInfo::keeps_own_list), and that this node has pushed none yet.
    fn may_mislead(&self, _list: &ServiceSnapshot, _polled: Option<Instant>, _has_own_list: bool) -> bool {
        false
    }

    /// Whether `list` has an instance at a subscriber's host that can move to or from another registry unnoticed. Must not block.
    fn can_change_sides(&self, _list: &ServiceSnapshot, _host: IpAddr) -> bool {
        false
    }
}

/// Identifies one of a service's snapshots and tells which of two is newer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SnapshotId {
    revision: u64,
    stamp_ms: u64,
}

impl SnapshotId {
    pub(crate) fn of(snapshot: &ServiceSnapshot) -> Self {
        Self {
            revision: snapshot.revision,
            stamp_ms: snapshot.stamp_ms,
        }
    }

    /// Equal revisions are the same list. Otherwise the stamp decides: it never goes back on a node, while revisions start
    /// again when a service is removed and created again.
    pub(crate) fn is_newer_than(self, other: Self) -> bool {
        self.revision != other.revision && (self.stamp_ms, self.revision) > (other.stamp_ms, other.revision)
    }

    pub(crate) fn stamp_ms(self) -> u64 {
        self.stamp_ms
    }

    pub(crate) fn raise(&mut self, to: Self) {
        if to.is_newer_than(*self) {
            *self = to;
        }
    }
}
