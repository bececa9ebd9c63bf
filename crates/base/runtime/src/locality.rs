//! Tells the programs of this machine from the clients that a proxy on this machine forwards.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The address from which Istio's sidecar forwards IPv6 connections. For IPv4 it uses 127.0.0.6.
const ISTIO_V6: Ipv6Addr = Ipv6Addr::new(0, 0, 0, 0, 0, 0, 0, 6);

/// Where a connection comes from, by the address of its peer. Use it instead of `is_loopback`, which also accepts a sidecar.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Locality {
    /// A program of this machine. A proxy that connects from the same address has this locality too: only its requests can show it.
    Local,
    /// A proxy on this machine, such as the sidecar of a service mesh. Its clients can be anywhere.
    Forwarded,
    /// Another machine.
    Remote,
}

impl Locality {
    /// The addresses that the system gives to a program that connects to `localhost`.
    const LOCAL: [IpAddr; 2] = [IpAddr::V4(Ipv4Addr::LOCALHOST), IpAddr::V6(Ipv6Addr::LOCALHOST)];

    /// IPv4-mapped IPv6 addresses count as IPv4.
    pub fn of(peer: IpAddr) -> Self {
        let peer = peer.to_canonical();
        if Self::LOCAL.contains(&peer) {
            return Self::Local;
        }
        // A program has another loopback address only if it asks for it. Proxies do that to mark the connections that they forward.
        if peer.is_loopback() || peer == ISTIO_V6 {
            return Self::Forwarded;
        }
        Self::Remote
    }

    /// Returns the addresses that are [`Locality::Local`], as entries of a list of networks.
    pub fn local_networks() -> Vec<String> {
        Self::LOCAL.iter().map(IpAddr::to_string).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::SourceShare;

    #[test]
    fn only_the_programs_of_this_machine_are_local_and_exempt_from_the_limits() {
        for (peer, expected) in [
            ("127.0.0.1", Locality::Local),
            ("::1", Locality::Local),
            ("::ffff:127.0.0.1", Locality::Local),
            ("127.0.0.6", Locality::Forwarded),
            ("::ffff:127.0.0.6", Locality::Forwarded),
            ("::6", Locality::Forwarded),
            ("127.1.2.3", Locality::Forwarded),
            ("192.0.2.7", Locality::Remote),
            ("2001:db8::1", Locality::Remote),
        ] {
            let peer = peer.parse().unwrap();
            assert_eq!(Locality::of(peer), expected, "{peer}");
            let is_exempt = SourceShare::default().source(peer).is_none();
            assert_eq!(is_exempt, expected == Locality::Local, "{peer}");
        }
    }
}
