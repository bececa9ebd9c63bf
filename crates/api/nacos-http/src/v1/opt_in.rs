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
        let (name, bytes) = match (form.optional("udpId"), form.int("udpMaxBytes")?) {
            (None, None) => return Ok(None),
            (None, Some(_)) => return refused("udpMaxBytes needs udpId"),
            (Some(_), _) if !has_port => return refused("udpId needs udpPort"),
            (Some(name), bytes) => (name, bytes.map_or(Ok(BYTES_DEFAULT), usize::try_from)),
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
        // A node without peers is reached as the client has reached it, also through a published port of its container.
        let asked = call.header("host").filter(|_| view.members.len() == 1).map(host_of);
        let advertised = own.map(|seen| host_of(&seen.member.client_address));
        let is_usable = |host: &&str| !host.parse().is_ok_and(|ip: IpAddr| ip.is_unspecified());
        Some(Self {
            host: asked.into_iter().chain(advertised).find(is_usable)?.to_owned(),
            port: call.naming.push().udp_port()?,
            hello: muster_wire::hello(id.0),
        })
    }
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
    fn the_host_of_an_address_has_neither_port_nor_brackets() {
        let hosts = ["node-1:8848", "node-1", "[::1]:8848", "[::1]"].map(host_of);
        assert_eq!(hosts, ["node-1", "node-1", "::1", "::1"]);
    }
}
