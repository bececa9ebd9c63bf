//! Addresses whose connections were refused.

use std::collections::HashSet;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::Instant;

/// How long an address is remembered.
const REMEMBERED: Duration = Duration::from_secs(3_600);
/// Largest number of refusals that are remembered, and so of log lines in this time.
const REFUSALS_MAX: usize = 100;

/// Remembers refused addresses, so that each is logged once an hour and not at each attempt. A timeout and a failed proof count
/// separately, because they need different advice.
pub(super) struct Refusals {
    refused: HashSet<(IpAddr, ErrorKind)>,
    since: Instant,
}

impl Refusals {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            refused: HashSet::new(),
            since: now,
        }
    }

    /// Remembers an address, and returns whether its refusal is to be logged.
    pub(super) fn add(&mut self, address: IpAddr, cause: ErrorKind, now: Instant) -> bool {
        if now >= self.since + REMEMBERED {
            *self = Self::new(now);
        }
        self.refused.len() < REFUSALS_MAX && self.refused.insert((address, cause))
    }

    pub(super) fn contains(&self, address: IpAddr) -> bool {
        self.refused.iter().any(|(refused, _)| *refused == address)
    }

    /// Forgets an address that has proved its membership.
    pub(super) fn remove(&mut self, address: IpAddr) {
        self.refused.retain(|(refused, _)| *refused != address);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::ErrorKind::{InvalidData, TimedOut};
    use std::net::Ipv4Addr;

    #[test]
    fn each_address_is_logged_once_an_hour_and_few_in_all() {
        let start = Instant::now();
        let mut refusals = Refusals::new(start);
        let address = |number: u32| IpAddr::from(Ipv4Addr::from(number));
        assert!(refusals.add(address(0), InvalidData, start));
        assert!(!refusals.add(address(0), InvalidData, start));
        let logged = (0..1_000).filter(|number| refusals.add(address(*number), InvalidData, start));
        assert_eq!(logged.count(), REFUSALS_MAX - 1);
        assert!(refusals.add(address(0), InvalidData, start + REMEMBERED));
    }

    #[test]
    fn a_timeout_does_not_hide_a_wrong_key_of_the_same_address() {
        let (start, address) = (Instant::now(), IpAddr::from(Ipv4Addr::LOCALHOST));
        let mut refusals = Refusals::new(start);
        assert!(refusals.add(address, TimedOut, start));
        assert!(refusals.add(address, InvalidData, start));
        assert!(refusals.contains(address));
        refusals.remove(address);
        assert!(!refusals.contains(address));
    }
}
