//! Instances: the addresses that serve a service.

use crate::{BeatTimings, ClusterName, Host, Metadata};
use std::fmt;
use std::sync::Arc;

/// How long an instance is registered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// As long as its client renews the lease.
    Ephemeral,
    /// Until it is deregistered.
    Persistent,
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Kind::Ephemeral => "ephemeral",
            Kind::Persistent => "persistent",
        })
    }
}

/// The address of an instance, which identifies it among the instances of the same service and kind. The cluster is not
/// part of the key, as in Nacos 2: Python's SDK registers an instance in one cluster and sends its beats for another.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct InstanceKey {
    pub host: Host,
    pub port: u16,
}

impl InstanceKey {
    pub fn new(host: Host, port: u16) -> Self {
        Self { host, port }
    }
}

impl fmt::Display for InstanceKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

impl fmt::Debug for InstanceKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

/// The client that registered an instance. HTTP clients are identified by the address of their instance.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ClientId(Arc<str>);

impl ClientId {
    /// The client of an instance that was registered over HTTP.
    pub fn of_address(key: &InstanceKey) -> Self {
        Self(Arc::from(key.to_string()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// The share of requests that clients send to an instance, relative to the other instances. Instances with weight 0 are
/// listed, but get no requests.
#[derive(Clone, Copy, PartialEq, PartialOrd, Debug)]
pub struct Weight(f64);

/// It is never `NaN`.
impl Eq for Weight {}

/// A weight is not a number from 0 to 10000.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a weight must be a number from 0 to {}", Weight::MAX)]
pub struct WeightError;

impl Weight {
    /// The highest weight, as in Nacos.
    pub const MAX: u16 = 10_000;

    /// Checks a weight. Unlike Nacos, this refuses `NaN`.
    ///
    /// # Errors
    /// [`WeightError`]: not from 0 to 10000.
    pub fn new(value: f64) -> Result<Self, WeightError> {
        if (0.0..=Self::MAX.into()).contains(&value) {
            Ok(Self(value))
        } else {
            Err(WeightError)
        }
    }

    /// Returns the valid weight that is nearest to `value`.
    ///
    /// # Errors
    /// [`WeightError`]: `NaN`.
    pub fn clamped(value: f64) -> Result<Self, WeightError> {
        Self::new(value.clamp(0.0, Self::MAX.into()))
    }

    pub fn get(self) -> f64 {
        self.0
    }
}

impl Default for Weight {
    fn default() -> Self {
        Self(1.0)
    }
}

/// Who has changed an instance, and when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Editor {
    /// The principal, or the address of a caller who is not logged in.
    pub name: Arc<str>,
    /// Milliseconds since the Unix epoch.
    pub at_ms: u64,
}

/// The mark of an instance that an operator has changed.
#[derive(Clone, Debug, PartialEq)]
pub struct Edited {
    /// Who made the last change.
    pub by: Editor,
    /// The values before the first change.
    pub registered: Registered,
}

/// The values of a client's registration that operators can change.
#[derive(Clone, Debug, PartialEq)]
pub struct Registered {
    pub weight: Weight,
    pub enabled: bool,
    pub metadata: Metadata,
}

/// One address that serves a service.
#[derive(Clone, PartialEq, Debug)]
pub struct Instance {
    pub key: InstanceKey,
    pub kind: Kind,
    pub cluster: ClusterName,
    pub weight: Weight,
    /// Set by an operator or by the client itself. Clients do not see disabled instances.
    pub enabled: bool,
    /// The result of beats or health checks.
    pub healthy: bool,
    pub metadata: Metadata,
    /// Set if an operator has changed the instance since its client registered it.
    pub edited: Option<Arc<Edited>>,
    /// Additional data of one protocol, as text in its own format. Clients of other protocols do not see it. Persistent instances
    /// can have only an [id](Instance::own_id) here.
    pub attachment: Option<Arc<str>>,
}

impl Instance {
    /// An enabled, healthy instance of weight 1 in the default cluster.
    pub fn new(key: InstanceKey, kind: Kind) -> Self {
        Self {
            key,
            kind,
            cluster: ClusterName::default_cluster(),
            weight: Weight::default(),
            enabled: true,
            healthy: true,
            metadata: Metadata::default(),
            edited: None,
            attachment: None,
        }
    }

    /// The lease times from the metadata, or the defaults if they contradict each other. Registrations with such
    /// metadata are refused, so that only happens with records from other members.
    pub fn timings(&self) -> BeatTimings {
        BeatTimings::from_metadata(&self.metadata).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weight_refuses_nan_negative_and_above_ten_thousand() {
        for wrong in [f64::NAN, -0.1, 10_000.1, f64::INFINITY] {
            assert_eq!(Weight::new(wrong), Err(WeightError), "{wrong}");
        }
        assert_eq!(Weight::new(0.0).unwrap().get(), 0.0);
    }

    #[test]
    fn hosts_may_be_names_or_bracketed_ipv6() {
        assert!(Host::parse("[::1]").is_ok());
        assert!(Host::parse("db-1.internal").is_ok());
        assert!(Host::parse("a b").is_err());
        assert!(Host::parse("a#b").is_err());
    }

    #[test]
    fn a_host_is_an_address_or_a_name_or_neither() {
        let kind = |text: &str| Host::parse(text).map(|host| (host.ip().is_some(), host.is_dns_name()));
        for address in ["10.0.0.1", "::1", "[::1]"] {
            assert_eq!(kind(address), Ok((true, false)), "{address}");
        }
        for name in ["db", "db_1.internal", "db.internal."] {
            assert_eq!(kind(name), Ok((false, true)), "{name}");
        }
        for neither in ["a/b", "a@b", "a:80", "a..b", ".", "[db]", &"a".repeat(64)] {
            assert_eq!(kind(neither), Ok((false, false)), "{neither}");
        }
    }

    #[test]
    fn timings_that_contradict_themselves_fall_back_to_the_defaults() {
        let mut instance = Instance::new(InstanceKey::new(Host::parse("h").unwrap(), 1), Kind::Ephemeral);
        instance.metadata = [("preserved.heart.beat.timeout".to_owned(), "1".to_owned())]
            .into_iter()
            .collect();
        assert_eq!(instance.timings(), BeatTimings::default());
    }
}
