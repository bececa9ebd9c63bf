//! The settings for the hosts that a node may reach.

use super::section::section;
use muster_egress::{Allowlist, InvalidEntry};

section! {
    /// The hosts that this node may connect or send to. Answers to clients are not restricted.
    EgressSettings {
        /// The networks (CIDR blocks) and host names that the node may reach, such as `["10.0.0.0/8", "*.example.com"]`. The list holds
        /// for health checks, UDP pushes, other members, sites, Nacos and Eureka servers, issuers, LDAP servers, the webhook and collectors of traces.
        /// A host that is given by name must be listed by name, even if its address is in a listed network. A request through a proxy
        /// needs both the proxy and the server in the list. A persistent instance on another host is unhealthy.
        /// `udp.allowed` and `naming.probe_networks` apply in addition. Empty: all hosts.
        allowed: Vec<String> = Vec::new(),
    }
}

impl EgressSettings {
    /// # Errors
    /// An entry is neither a network nor a host name.
    pub fn allowlist(&self) -> Result<Allowlist, InvalidEntry> {
        Allowlist::parse(&self.allowed)
    }
}
