//! Addresses whose connections were refused.

use std::collections::HashSet;
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::Instant;

/// How long an address is remembered.
const REMEMBERED: Duration = Duration::from_secs(3_600);
/// Largest number of addresses that are remembered, and so of log lines in this time.
const ADDRESSES_MAX: usize = 100;

/// Remembers refused addresses, so that each is logged once an hour and not at each attempt.
pub(super) struct Refusals {
    addresses: HashSet<IpAddr>,
    since: Instant,
}

impl Refusals {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            addresses: HashSet::new(),
            since: now,
        }
    }

    /// Remembers an address, and returns whether its refusal is to be logged.
    pub(super) fn add(&mut self, address: IpAddr, now: Instant) -> bool {
        if now >= self.since + REMEMBERED {
            *self = Self::new(now);
        }
        self.addresses.len() < ADDRESSES_MAX && self.addresses.insert(address)
    }

    pub(super) fn contains(&self, address: IpAddr) -> bool {
        self.addresses.contains(&address)
    }

    /// Forgets an address that has proved its membership.
    pub(super) fn remove(&mut self, address: IpAddr) {
        self.addresses.remove(&address);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv4Addr;

    #[test]
    fn each_address_is_logged_once_an_hour_and_few_in_all() {
        let start = Instant::now();
        let mut refusals = Refusals::new(start);
        let address = |number: u32| IpAddr::from(Ipv4Addr::from(number));
        assert!(refusals.add(address(0), start));
        assert!(!refusals.add(address(0), start));
        let logged = (0..1_000).filter(|number| refusals.add(address(*number), start));
        assert_eq!(logged.count(), ADDRESSES_MAX - 1);
        assert!(refusals.add(address(0), start + REMEMBERED));
    }
}
