//! What DNS says when `init` runs. nginx looks the names of its upstreams up only at its start, and does not start if that fails. So
//! `nginx.conf` has the addresses, and asks the name servers only when none of these addresses works.

use super::address::Host;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::{IpAddr, ToSocketAddrs};

/// The DNS of a machine.
pub(super) trait Dns {
    /// Empty if the lookup fails.
    fn addresses(&self, name: &str) -> Vec<IpAddr>;
    fn name_servers(&self) -> Vec<IpAddr>;
}

pub(super) struct SystemDns;

impl Dns for SystemDns {
    fn addresses(&self, name: &str) -> Vec<IpAddr> {
        let found = (name, 0).to_socket_addrs().into_iter().flatten();
        found.map(|address| address.ip()).collect()
    }

    fn name_servers(&self) -> Vec<IpAddr> {
        muster_resolver::name_servers()
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Lookups {
    /// By host name.
    addresses: BTreeMap<String, IpAddr>,
    pub(super) name_servers: Vec<IpAddr>,
}

impl Lookups {
    /// Looks the names up again. A name whose lookup fails keeps its address.
    pub(super) fn renewed<'h>(&self, hosts: impl Iterator<Item = &'h Host>, dns: &impl Dns) -> Self {
        let mut addresses = BTreeMap::new();
        for name in hosts.filter(|host| is_remote_name(host)).map(Host::to_string) {
            let found = dns.addresses(&name);
            let address = match found.is_empty() {
                true => self.addresses.get(&name).copied(),
                // IPv4 comes first.
                false => found.into_iter().filter(|ip| is_private(*ip)).min(),
            };
            addresses.extend(address.map(|address| (name, address)));
        }
        let name_servers = if addresses.is_empty() {
            Vec::new()
        } else {
            dns.name_servers()
        };
        Self {
            addresses,
            name_servers,
        }
    }

    /// The address of a host, or its name if none is known.
    pub(super) fn resolved(&self, host: &Host) -> Host {
        let address = self.addresses.get(&host.to_string());
        address.map_or_else(|| host.clone(), |ip| Host::Ip(*ip))
    }
}

pub(super) fn is_remote_name(host: &Host) -> bool {
    host.ip().is_none() && !host.is_loopback()
}

/// nginx may know another address for a name than this machine does: a cloud gives out public addresses only to the outside, and a machine
/// has its own name on loopback.
fn is_private(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => ip.is_private(),
        IpAddr::V6(ip) => ip.is_unique_local(),
    }
}
