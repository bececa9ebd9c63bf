//! Keeps the NAT of a watch open for the nodes that push to it.

use crate::service_info::Hello;
use muster_resolver::Resolver;
use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::time::{Instant, timeout};

/// The most nodes that are remembered. The one that was polled longest ago makes room.
const NODES_MAX: usize = 16;

/// A client may be unable to resolve the names of the nodes behind a proxy. That must not hold up its polls.
const LOOKUP_TIMEOUT: Duration = Duration::from_millis(500);

/// The nodes that have answered polls, each with its hello and the time of its last answer. Behind a proxy there are several.
#[derive(Default)]
pub(crate) struct Hellos(HashMap<SocketAddr, (String, Instant)>);

impl Hellos {
    /// Remembers the node of an answer, if its name has an address that a socket at `own` can reach.
    pub(crate) async fn learn(&mut self, hello: Hello, own: IpAddr) {
        let resolver = Resolver::shared();
        let Ok(Ok(addresses)) = timeout(LOOKUP_TIMEOUT, resolver.addresses(&hello.host)).await else {
            return;
        };
        let Some(ip) = addresses.into_iter().find(|ip| ip.is_ipv4() == own.is_ipv4()) else {
            return;
        };
        self.0
            .insert(SocketAddr::new(ip, hello.port), (hello.hello, Instant::now()));
        if self.0.len() > NODES_MAX
            && let Some((&oldest, _)) = self.0.iter().min_by_key(|(_, (_, answered))| *answered)
        {
            self.0.remove(&oldest);
        }
    }

    pub(crate) fn is_node(&self, ip: IpAddr) -> bool {
        self.0.keys().any(|node| node.ip() == ip)
    }

    pub(crate) async fn send(&self, socket: &UdpSocket) {
        for (node, (hello, _)) in &self.0 {
            // The next poll sends it again.
            let _ = socket.send_to(hello.as_bytes(), node).await;
        }
    }
}
