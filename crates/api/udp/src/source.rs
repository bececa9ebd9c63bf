//! The local address that datagrams come from.
//!
//! A socket that listens at all addresses sends from the one that the route prefers. A subscriber that has sent its hello to another
//! address drops such a datagram, and so does its NAT. So each subscriber is answered from the address of its hello.

use parking_lot::RwLock;
use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};

/// Above the default limit of subscriptions.
const SOURCES_MAX: usize = 1 << 18;

/// For each subscriber, the local address at which its last hello has arrived.
#[derive(Default)]
pub(crate) struct Sources(RwLock<HashMap<SocketAddr, IpAddr>>);

impl Sources {
    pub(crate) fn learn(&self, subscriber: SocketAddr, local: IpAddr) {
        let mut sources = self.0.write();
        // Subscribers that are still there send a hello after each poll.
        if sources.len() >= SOURCES_MAX {
            *sources = HashMap::new();
        }
        sources.insert(subscriber, local);
    }

    pub(crate) fn of(&self, subscriber: SocketAddr) -> Option<IpAddr> {
        self.0.read().get(&subscriber).copied()
    }
}
