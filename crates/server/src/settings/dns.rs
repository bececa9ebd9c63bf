//! The settings of the DNS server.

use super::section::section;
use muster_dns::{Config, Domain};
use muster_model::Networks;
use muster_runtime::SourceShare;
use std::net::SocketAddr;

section! {
    /// The DNS server, for programs without a client library. See [DNS](../features/dns.md).
    DnsSettings {
        /// The address for queries over UDP and TCP, such as `10.0.0.1:8600`. On a machine with several addresses, name one: with
        /// `0.0.0.0`, an answer can come from another address than the client has asked. Unset: DNS is off.
        listen: Option<SocketAddr> = None,
        /// The end of all names.
        domain: String = "muster".to_owned(),
        /// If access control is enforced, DNS answers for the services that this role may read.
        role: String = "dns".to_owned(),
        /// How long resolvers may keep an answer. A drain waits for this time, too.
        ttl_seconds: u32 = 5,
        /// The networks that may ask, as CIDR blocks. Empty: all networks.
        allowed: Vec<String> = Vec::new(),
        /// The most queries of one address in a second, separately for UDP and TCP. Further ones over UDP are told to use TCP, and those
        /// over TCP are refused. Add busy resolvers to `sources.exempt`. 0: no limit.
        queries_per_second_max: u32 = 1_000,
    }
}

impl DnsSettings {
    pub(super) fn check(&self) -> Vec<(&'static str, String)> {
        let role = &self.role;
        let rules = [
            (
                "dns.domain",
                self.domain.parse::<Domain>().is_ok(),
                "must be a domain of at most 50 characters, such as svc.internal",
            ),
            (
                "dns.role",
                !role.is_empty() && role.trim() == role,
                "must be the name of a role",
            ),
            ("dns.ttl_seconds", self.ttl_seconds <= 3_600, "must be at most 3600"),
        ];
        let wrong = rules.into_iter().filter(|(_, is_right, _)| !is_right);
        wrong.map(|(key, _, why)| (key, why.to_owned())).collect()
    }

    /// `None` if DNS is off. `check` has refused wrong domains and networks.
    pub(super) fn config(&self, share: SourceShare) -> Option<Config> {
        Some(Config {
            listen: self.listen?,
            domain: self.domain.parse().ok()?,
            role: self.role.clone(),
            ttl_seconds: self.ttl_seconds,
            allowed: Networks::parse(&self.allowed).ok()?,
            source_share: SourceShare {
                requests_per_second_max: self.queries_per_second_max,
                ..share
            },
        })
    }
}
