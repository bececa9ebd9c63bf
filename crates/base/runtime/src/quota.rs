//! Limits how much of something exists at the same time: in total, and for each source address.

use crate::Locality;
use muster_model::Networks;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::{Arc, Weak};

/// The quotas that operators are warned about, by name. As the metrics, they belong to the process.
static WATCHED: Mutex<Vec<(&'static str, Weak<Quota>)>> = Mutex::new(Vec::new());

/// The share that the clients of one address may use.
#[derive(Clone, Debug)]
pub struct SourceShare {
    /// The part of each limit.
    pub percent: usize,
    /// The most requests in a second. 0: no limit.
    pub requests_per_second_max: u32,
    /// Networks without these limits: proxies and gateways, which forward the requests of many clients.
    pub exempt: Networks,
    /// The proxies that tell the addresses of their clients.
    pub proxies: Networks,
}

impl Default for SourceShare {
    /// Half of each limit, and any number of requests. The programs of this machine are exempt.
    fn default() -> Self {
        Self {
            percent: 50,
            requests_per_second_max: 0,
            exempt: Networks::parse(&Locality::local_networks()).expect("an address is a network"),
            proxies: Networks::default(),
        }
    }
}

impl SourceShare {
    /// The part of `max` for one source, at least 1.
    pub fn of(&self, max: usize) -> usize {
        let part = (max as u128 * self.percent.min(100) as u128).div_ceil(100);
        (part as usize).max(1)
    }

    /// Returns the source that an address belongs to. `None` if the address has no limits.
    pub fn source(&self, address: IpAddr) -> Option<Source> {
        (!self.exempt.contain(address)).then(|| address.into())
    }
}

/// A source of requests: an IPv4 address, or the first 64 bits of an IPv6 address. A host can use every address of its /64.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Source(u64);

impl From<IpAddr> for Source {
    fn from(address: IpAddr) -> Self {
        Self(match address.to_canonical() {
            // No IPv6 network looks like this: `::/32` is reserved.
            IpAddr::V4(address) => u64::from(address.to_bits()),
            IpAddr::V6(address) => (address.to_bits() >> 64) as u64,
        })
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match u32::try_from(self.0) {
            Ok(address) => write!(f, "{}", Ipv4Addr::from_bits(address)),
            Err(_) => write!(f, "{}/64", Ipv6Addr::from_bits(u128::from(self.0) << 64)),
        }
    }
}

/// Which limit is reached.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Full {
    Total,
    /// The part of this source. Others are still served.
    Source,
}

impl Full {
    /// The value of the label `limit` in metrics.
    pub fn label(self) -> &'static str {
        match self {
            Full::Total => "total",
            Full::Source => "source",
        }
    }
}

/// A limit with a share for each source.
#[derive(Debug)]
pub struct Quota {
    max: usize,
    source_max: usize,
    exempt: Networks,
    used: Mutex<Usage>,
}

#[derive(Debug, Default)]
struct Usage {
    total: usize,
    /// Only sources that use something, each with one of its addresses.
    by_source: HashMap<Source, (IpAddr, usize)>,
}

/// The used part of a quota. At 1, further requests are refused.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Utilization {
    pub total: f64,
    /// The source that uses most of its share, and that part. Exempt sources have no share.
    pub busiest: Option<(Source, f64)>,
}

impl Usage {
    fn add(&mut self, source: IpAddr, amount: usize) {
        self.total += amount;
        self.by_source.entry(source.into()).or_insert((source, 0)).1 += amount;
    }

    fn of(&self, source: IpAddr) -> usize {
        self.by_source.get(&source.into()).map_or(0, |(_, amount)| *amount)
    }
}

impl Quota {
    pub fn new(max: usize, share: &SourceShare) -> Arc<Self> {
        Arc::new(Self {
            max,
            source_max: share.of(max),
            exempt: share.exempt.clone(),
            used: Mutex::default(),
        })
    }

    /// Lets [`Quota::all_watched`] report this quota for as long as it exists.
    pub fn watched_as(self: Arc<Self>, name: &'static str) -> Arc<Self> {
        let mut watched = WATCHED.lock();
        watched.retain(|(_, quota)| quota.strong_count() > 0);
        watched.push((name, Arc::downgrade(&self)));
        self
    }

    /// Returns the names of the watched quotas, and how much of each is used.
    pub fn all_watched() -> Vec<(&'static str, Utilization)> {
        let watched = WATCHED.lock();
        let existing = watched
            .iter()
            .filter_map(|(name, quota)| Some((*name, quota.upgrade()?)));
        existing.map(|(name, quota)| (name, quota.utilization())).collect()
    }

    pub fn utilization(&self) -> Utilization {
        let used = self.used.lock();
        let sources = used.by_source.values();
        let limited = sources.filter(|(address, _)| !self.exempt.contain(*address));
        let busiest = limited.max_by_key(|(_, amount)| *amount);
        Utilization {
            total: used.total as f64 / self.max.max(1) as f64,
            busiest: busiest.map(|(address, amount)| ((*address).into(), *amount as f64 / self.source_max as f64)),
        }
    }

    /// Takes `amount` for a source until the permit is dropped.
    ///
    /// # Errors
    /// Nothing is taken, because a limit would be exceeded.
    pub fn take(self: &Arc<Self>, source: IpAddr, amount: usize) -> Result<Permit, Full> {
        let mut permit = self.permit(source);
        permit.grow(amount)?;
        Ok(permit)
    }

    /// Returns a permit for nothing yet.
    pub fn permit(self: &Arc<Self>, source: IpAddr) -> Permit {
        Permit {
            quota: self.clone(),
            source,
            amount: 0,
        }
    }

    /// How much is taken.
    pub fn used(&self) -> usize {
        self.used.lock().total
    }

    /// Returns the limit that a source has reached.
    pub fn reached(&self, source: IpAddr) -> Option<Full> {
        let used = self.used.lock();
        if used.of(source) >= self.source_max && !self.exempt.contain(source) {
            return Some(Full::Source);
        }
        (used.total >= self.max).then_some(Full::Total)
    }

    fn add(&self, source: IpAddr, amount: usize) -> Result<(), Full> {
        let mut used = self.used.lock();
        if used.total.saturating_add(amount) > self.max {
            return Err(Full::Total);
        }
        if used.of(source) + amount > self.source_max && !self.exempt.contain(source) {
            return Err(Full::Source);
        }
        used.add(source, amount);
        Ok(())
    }

    fn remove(&self, source: IpAddr, amount: usize) {
        let mut used = self.used.lock();
        used.total -= amount;
        if let Some((_, of_source)) = used.by_source.get_mut(&source.into()) {
            *of_source -= amount;
            if *of_source == 0 {
                used.by_source.remove(&source.into());
            }
        }
    }
}

/// What a source has taken from a [`Quota`]. Dropping it returns it.
#[derive(Debug)]
pub struct Permit {
    quota: Arc<Quota>,
    source: IpAddr,
    amount: usize,
}

impl Permit {
    /// Takes more.
    ///
    /// # Errors
    /// Nothing more is taken, because a limit would be exceeded.
    pub fn grow(&mut self, by: usize) -> Result<(), Full> {
        if by > 0 {
            self.quota.add(self.source, by)?;
            self.amount += by;
        }
        Ok(())
    }

    /// Returns the limit that the source of this permit has reached.
    pub fn reached(&self) -> Option<Full> {
        self.quota.reached(self.source)
    }

    /// Takes more, even beyond the limits. Use it for things that already exist, and check [`Quota::reached`] before
    /// you create them.
    pub fn grow_anyway(&mut self, by: usize) {
        if by > 0 {
            self.quota.used.lock().add(self.source, by);
            self.amount += by;
        }
    }

    /// Returns a part.
    pub fn shrink(&mut self, by: usize) {
        let by = by.min(self.amount);
        if by > 0 {
            self.quota.remove(self.source, by);
            self.amount -= by;
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.shrink(self.amount);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    #[test]
    fn a_source_that_uses_its_share_leaves_the_rest_to_others() {
        let quota = Quota::new(10, &SourceShare::default());
        let first: Vec<_> = (0..5).map(|_| quota.take(ip("10.0.0.1"), 1).unwrap()).collect();
        assert_eq!(quota.take(ip("10.0.0.1"), 1).unwrap_err(), Full::Source);
        let mut other = quota.take(ip("10.0.0.2"), 5).unwrap();
        assert_eq!(quota.take(ip("10.0.0.3"), 1).unwrap_err(), Full::Total);
        other.shrink(2);
        assert_eq!(other.grow(3), Err(Full::Total));
        quota.take(ip("10.0.0.3"), 2).unwrap();
        drop((first, other));
        assert_eq!(quota.used(), 0);
        assert!(quota.used.lock().by_source.is_empty());
    }

    #[test]
    fn existing_items_count_even_above_the_limits() {
        let quota = Quota::new(10, &SourceShare::default());
        let mut first = quota.permit(ip("10.0.0.1"));
        first.grow_anyway(4);
        assert_eq!(quota.reached(ip("10.0.0.1")), None);
        first.grow_anyway(8);
        assert_eq!(quota.reached(ip("10.0.0.1")), Some(Full::Source));
        assert_eq!(quota.reached(ip("10.0.0.2")), Some(Full::Total));
        first.shrink(3);
        assert_eq!(quota.reached(ip("10.0.0.2")), None);
        drop(first);
        assert_eq!(quota.reached(ip("10.0.0.1")), None);
    }

    #[test]
    fn addresses_of_one_ipv6_network_share_and_ipv4_addresses_do_not() {
        let source = |text| Source::from(ip(text));
        assert_eq!(source("2001:db8::1"), source("2001:db8::ffff:2"));
        assert_ne!(source("2001:db8::1"), source("2001:db8:0:1::1"));
        assert_ne!(source("10.0.0.1"), source("10.0.0.2"));
        assert_eq!(source("10.0.0.1"), source("::ffff:10.0.0.1"));
        assert_eq!(source("10.0.0.1").to_string(), "10.0.0.1");
        assert_eq!(source("2001:db8:0:1::1").to_string(), "2001:db8:0:1::/64");
    }

    #[test]
    fn exempt_networks_may_use_the_whole_limit() {
        let quota = Quota::new(10, &SourceShare::default());
        assert!(quota.take(ip("127.0.0.1"), 10).is_ok());
        let none = SourceShare {
            percent: 100,
            ..SourceShare::default()
        };
        assert!(Quota::new(10, &none).take(ip("10.0.0.1"), 10).is_ok());
    }

    #[test]
    fn a_watched_quota_reports_its_total_and_its_busiest_source_that_is_not_exempt() {
        let quota = Quota::new(20, &SourceShare::default()).watched_as("of this test");
        let reported = || {
            Quota::all_watched()
                .into_iter()
                .find(|(name, _)| *name == "of this test")
        };
        let amounts = [("10.0.0.1", 1), ("10.0.0.2", 4), ("::1", 10)];
        let permits = amounts.map(|(source, amount)| quota.take(ip(source), amount).unwrap());
        let expected = Utilization {
            total: 0.75,
            busiest: Some((ip("10.0.0.2").into(), 0.4)),
        };
        assert_eq!(reported(), Some(("of this test", expected)));
        drop((permits, quota));
        assert_eq!(reported(), None);
    }
}
