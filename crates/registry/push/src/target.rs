//! Where lists are sent to, and who acknowledges them.

use muster_model::ConnectionId;
use std::fmt;
use std::net::SocketAddr;

/// Destination of deliveries.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Target {
    /// Datagrams to an address that the client named.
    Udp(SocketAddr),
    /// The stream of an open connection. `peer` is its remote address, for listings.
    Connection { id: ConnectionId, peer: SocketAddr },
}

impl Target {
    /// The client's address as this node sees it.
    pub fn address(&self) -> SocketAddr {
        match self {
            Target::Udp(address) => *address,
            Target::Connection { peer, .. } => *peer,
        }
    }

    pub(crate) fn recipient(&self) -> Recipient {
        match self {
            Target::Udp(address) => Recipient::Address(*address),
            Target::Connection { id, .. } => Recipient::Connection(*id),
        }
    }

    /// Converts IPv4-mapped IPv6 addresses to IPv4.
    pub(crate) fn canonical(self) -> Self {
        let plain = |address: SocketAddr| SocketAddr::new(address.ip().to_canonical(), address.port());
        match self {
            Target::Udp(address) => Target::Udp(plain(address)),
            Target::Connection { id, peer } => Target::Connection { id, peer: plain(peer) },
        }
    }
}

/// Sender of an ack; a token is looked up together with it. Addresses sort before connections.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) enum Recipient {
    Address(SocketAddr),
    Connection(ConnectionId),
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.address())
    }
}
