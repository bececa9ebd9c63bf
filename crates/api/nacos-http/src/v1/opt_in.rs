//! The parameters with which a subscriber opts in to notices and hellos, and the field `udp` of its answers.

use crate::state::Call;
use muster_push::SubscriberId;
use muster_wire::{DATAGRAM_BYTES_MAX, Form, Refusal};
use serde::Serialize;
use std::net::IpAddr;

/// Needs no IP fragments on any network with IPv6, nor in the usual tunnels. QUIC assumes the same.
const BYTES_DEFAULT: usize = 1_200;
/// Room for a notice with a long name.
const BYTES_MIN: usize = 512;
const ID_BYTES_MAX: usize = 128;

#[derive(Clone, Copy)]
pub(crate) struct OptIn<'a> {
    /// What the subscriber calls its socket.
    pub(super) name: &'a str,
    pub(super) datagram_bytes_max: usize,
}

impl<'a> OptIn<'a> {
    pub(super) fn read(form: &'a Form<'_>, has_port: bool) -> Result<Option<Self>, Refusal> {
        let refused = |text: &str| Err(Refusal::Text(text.to_owned()));
        let (name, bytes) = match (form.optional("udpId"), form.optional("udpMaxBytes")) {
            (None, None) => return Ok(None),
            (None, Some(_)) => return refused("udpMaxBytes needs udpId"),
            (Some(_), _) if !has_port => return refused("udpId needs udpPort"),
            (Some(name), bytes) => (name, bytes.map_or(Ok(BYTES_DEFAULT), str::parse)),
        };
        if name.len() > ID_BYTES_MAX {
            return refused(&format!("udpId has more than {ID_BYTES_MAX} bytes"));
        }
        match bytes {
            Ok(datagram_bytes_max @ BYTES_MIN..=DATAGRAM_BYTES_MAX) => Ok(Some(Self {
                name,
                datagram_bytes_max,
            })),
            _ => refused(&format!("udpMaxBytes must be from {BYTES_MIN} to {DATAGRAM_BYTES_MAX}")),
        }
    }
}

/// Tells a subscriber which datagram to send where. Behind a proxy, it has no other way to learn the address of the node.
#[derive(Serialize)]
pub(super) struct Hello {
    host: String,
    port: u16,
    hello: String,
}

impl Hello {
    pub(super) fn of(call: &Call<'_>, id: SubscriberId) -> Option<Self> {
        let view = call.naming.membership().view();
        let own = view.members.iter().find(|seen| seen.member.id == view.local);
        let advertised = own.map(|seen| &*seen.member.client_address);
        let is_proxied = call.shows_proxy() || call.server.config.source_share.proxies.contain(call.peer.ip());
        // A node without peers is reached as the client has reached it, also through a published port of its container.
        let asked = call.header("host").filter(|_| view.members.len() == 1 && !is_proxied);
        let (host, port) = destination(asked, advertised, call.naming.push().udp_port()?)?;
        Some(Self {
            host: host.to_owned(),
            port,
            hello: muster_wire::hello(id.0),
        })
    }
}

/// Returns where hellos go. `asked` is the address at which the client has reached this node without a proxy.
fn destination<'a>(asked: Option<&'a str>, advertised: Option<&'a str>, udp_port: u16) -> Option<(&'a str, u16)> {
    let is_usable = |address: &&str| !host_of(address).parse().is_ok_and(|ip: IpAddr| ip.is_unspecified());
    let address = asked.into_iter().chain(advertised).find(is_usable)?;
    // If UDP and HTTP share a port, they are also published under one.
    let shares_port = advertised.and_then(port_of) == Some(udp_port);
    let port = port_of(address).filter(|_| shares_port).unwrap_or(udp_port);
    Some((host_of(address), port))
}

fn port_of(authority: &str) -> Option<u16> {
    authority.rsplit_once(':')?.1.parse().ok()
}

/// Removes the port, and the brackets of an IPv6 address.
fn host_of(authority: &str) -> &str {
    let host = authority.rsplit_once(':').filter(|(_, port)| !port.ends_with(']'));
    host.map_or(authority, |(host, _)| host).trim_matches(['[', ']'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hellos_go_to_the_published_port_only_if_udp_has_the_main_port() {
        let own = Some("172.17.0.2:8848");
        assert_eq!(destination(Some("machine:18848"), own, 8848), Some(("machine", 18848)));
        assert_eq!(destination(Some("machine:18848"), own, 5000), Some(("machine", 5000)));
        assert_eq!(destination(Some("[::1]"), own, 8848), Some(("::1", 8848)));
        assert_eq!(destination(None, own, 8848), Some(("172.17.0.2", 8848)));
        assert_eq!(destination(None, Some("0.0.0.0:8848"), 8848), None);
    }

    #[test]
    fn the_host_of_an_address_has_neither_port_nor_brackets() {
        let hosts = ["node-1:8848", "node-1", "[::1]:8848", "[::1]"].map(host_of);
        assert_eq!(hosts, ["node-1", "node-1", "::1", "::1"]);
    }
}
