//! The addresses of the hosts that are probed, and which of them may be.
//!
//! Anyone who may register an instance names the host, so probes must not reach what only this machine can reach. A probe uses the
//! newest answer about a name, as the callers of the instance do.

use super::pace::ProbeOutcome;
use crate::ProbeTargets;
use muster_resolver::{Cause, DOUBT, LookupError, Resolver};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// How long an answer is used before the name is looked up again.
const FRESH: Duration = Duration::from_secs(30);

/// Finds the addresses of hosts.
pub(crate) struct Hosts {
    targets: ProbeTargets,
    resolver: Resolver,
}

impl Hosts {
    pub(crate) fn new(targets: ProbeTargets, resolver: Resolver) -> Arc<Self> {
        Arc::new(Self { targets, resolver })
    }

    /// Returns an address of a host, which is an address or a name.
    ///
    /// # Errors
    /// - [`ProbeOutcome::Unknown`] while the name servers do not answer, for at most [`DOUBT`].
    /// - [`ProbeOutcome::Broken`] if the name has no address.
    /// - [`ProbeOutcome::Forbidden`] if it has only addresses that must not be probed.
    pub(crate) async fn find(&self, host: &str) -> Result<IpAddr, ProbeOutcome> {
        let found = match host.parse() {
            Ok(address) => Ok(vec![address]),
            Err(_) => self.resolver.cached_addresses(host, FRESH).await,
        };
        let addresses = found.map_err(|error| match error {
            LookupError::Denied(_) => ProbeOutcome::Forbidden,
            LookupError::Unresolved { cause, lasts } if cause != Cause::NoSuchName && lasts < DOUBT => {
                ProbeOutcome::Unknown
            }
            LookupError::Unresolved { .. } => ProbeOutcome::Broken,
        })?;
        let admitted = addresses.into_iter().filter(|address| self.targets.admit(*address));
        // Nacos and most of its clients are written in Java, which uses the IPv4 address of a host that has both. The instance may
        // listen only there.
        admitted.min_by_key(IpAddr::is_ipv6).ok_or(ProbeOutcome::Forbidden)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::Networks;
    use muster_resolver::testing::NameServer;

    /// Other tests restrict this process to loopback and this name. Only the test's name server is asked for it.
    const NAME: &str = "localhost";

    fn hosts(targets: ProbeTargets) -> Arc<Hosts> {
        Hosts::new(targets, Resolver::for_instances())
    }

    #[tokio::test]
    async fn addresses_that_only_this_machine_reaches_are_probed_only_if_that_is_allowed() {
        let far = ProbeTargets {
            loopback: false,
            ..ProbeTargets::default()
        };
        let named = ProbeTargets {
            networks: Networks::parse(&["127.0.0.0/8".to_owned()]).unwrap(),
            loopback: false,
        };
        for (host, anywhere, without_loopback, only_loopback) in [
            ("10.0.0.1", true, true, false),
            ("127.0.0.1", true, false, true),
            ("::1", true, false, false),
            ("::ffff:127.0.0.1", true, false, true),
            ("169.254.169.254", false, false, false),
            ("fe80::1", false, false, false),
            ("0.0.0.0", false, false, false),
        ] {
            let expected = [anywhere, without_loopback, only_loopback];
            for (targets, admitted) in [ProbeTargets::default(), far.clone(), named.clone()]
                .into_iter()
                .zip(expected)
            {
                let found = hosts(targets).find(host).await;
                let address = admitted.then(|| host.parse().unwrap()).ok_or(ProbeOutcome::Forbidden);
                assert_eq!(found, address, "{host}");
            }
        }
    }

    #[tokio::test]
    async fn a_host_with_addresses_of_both_kinds_is_probed_at_the_one_that_java_clients_use() {
        let (server, resolver) = NameServer::start();
        let (v6, v4): (IpAddr, IpAddr) = ("fd00::1".parse().unwrap(), "10.0.0.1".parse().unwrap());
        server.answer(&[v6, v4]);
        assert_eq!(Hosts::new(ProbeTargets::default(), resolver).find(NAME).await, Ok(v4));
    }

    #[tokio::test(start_paused = true)]
    async fn a_host_is_probed_at_its_last_address_while_lookups_hang_or_fail() {
        let (server, resolver) = NameServer::start();
        let (hosts, address) = (Hosts::new(ProbeTargets::default(), resolver), [10, 0, 0, 1].into());
        server.answer(&[address]);
        assert_eq!(hosts.find(NAME).await, Ok(address));
        server.hang();
        for cause in [Cause::NoSuchName, Cause::Failed("SERVFAIL".to_owned())] {
            tokio::time::advance(2 * FRESH).await;
            assert_eq!(hosts.find(NAME).await, Ok(address));
            server.fail(cause);
            assert_eq!(hosts.find(NAME).await, Ok(address));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn name_servers_that_do_not_answer_say_nothing_about_a_new_host_for_ten_minutes() {
        let (server, resolver) = NameServer::start();
        let hosts = Hosts::new(ProbeTargets::default(), resolver);
        assert_eq!(hosts.find(NAME).await, Err(ProbeOutcome::Unknown));
        server.fail(Cause::Failed("SERVFAIL".to_owned()));
        assert_eq!(hosts.find(NAME).await, Err(ProbeOutcome::Unknown));
        tokio::time::advance(DOUBT).await;
        assert_eq!(hosts.find(NAME).await, Err(ProbeOutcome::Broken));
    }

    #[tokio::test]
    async fn a_name_that_has_never_existed_fails_its_probe() {
        let (server, resolver) = NameServer::start();
        server.fail(Cause::NoSuchName);
        let found = Hosts::new(ProbeTargets::default(), resolver).find(NAME).await;
        assert_eq!(found, Err(ProbeOutcome::Broken));
    }
}
