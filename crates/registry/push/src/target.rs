//! Where lists are sent to, and who acknowledges them.

use muster_model::ConnectionId;
use std::fmt;
use std::net::SocketAddr;

/// Identifies a UDP subscriber whatever its address. Only the node and that subscriber know the number, see
/// [`Push::subscriber_id`](crate::Push::subscriber_id).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SubscriberId(pub u64);

/// Keeps the secret out of logs.
impl fmt::Debug for SubscriberId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SubscriberId")
    }
}

/// Destination of deliveries.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Target {
    /// Datagrams to an address that the client named.
    Udp(SocketAddr),
    /// Datagrams to a subscriber that has opted in. They go to the source of its hello, or to `named` if no hello arrives. It takes a
    /// notice instead of a list that is too large.
    UdpById { id: SubscriberId, named: SocketAddr },
    /// The stream of an open connection. `peer` is its remote address, for listings.
    Connection { id: ConnectionId, peer: SocketAddr },
}

impl Target {
    /// The client's address as this node sees it.
    pub fn address(&self) -> SocketAddr {
        match self {
            Target::Udp(address) | Target::UdpById { named: address, .. } => *address,
            Target::Connection { peer, .. } => *peer,
        }
    }

    pub(crate) fn recipient(&self) -> Recipient {
        match self {
            Target::Udp(address) => Recipient::Address(AddressKey::Named(*address)),
            Target::UdpById { id, .. } => Recipient::Address(AddressKey::Id(*id)),
            Target::Connection { id, .. } => Recipient::Connection(*id),
        }
    }

    /// Converts IPv4-mapped IPv6 addresses to IPv4.
    pub(crate) fn canonical(self) -> Self {
        let plain = |address: SocketAddr| SocketAddr::new(address.ip().to_canonical(), address.port());
        match self {
            Target::Udp(address) => Target::Udp(plain(address)),
            Target::UdpById { id, named } => Target::UdpById {
                id,
                named: plain(named),
            },
            Target::Connection { id, peer } => Target::Connection { id, peer: plain(peer) },
        }
    }
}

/// Sender of an ack; a token is looked up together with it. Addresses sort before connections.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) enum Recipient {
    Address(AddressKey),
    Connection(ConnectionId),
}

/// Identifies the socket of a UDP subscriber. Behind NAT, many sockets can name the same address.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) enum AddressKey {
    Named(SocketAddr),
    Id(SubscriberId),
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.address())
    }
}
