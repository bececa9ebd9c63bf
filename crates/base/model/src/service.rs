//! The settings of a service, apart from its instances.

use crate::{ClusterName, Instance, Metadata};
use std::collections::BTreeMap;

/// The health check for persistent instances. These are the types of Nacos's `HealthChecker` that we support.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum HealthChecker {
    /// Opens a TCP connection. Nacos's default.
    #[default]
    Tcp,
    /// Sends `GET` for the path and expects the status `expected_code`. `headers` is a list of `name:value`, separated
    /// by `|`.
    Http {
        path: String,
        headers: String,
        expected_code: u16,
    },
    /// No check. The health is what was set by a request.
    None,
}

impl HealthChecker {
    /// Whether an HTTP check may send this header. The node itself sets the headers that say where a request ends.
    /// An operator who could set them could send a second request inside the check (request smuggling).
    pub fn may_send(header: &str) -> bool {
        const OWN: [&str; 6] = [
            "content-length",
            "transfer-encoding",
            "upgrade",
            "te",
            "trailer",
            "expect",
        ];
        let header = header.trim().to_ascii_lowercase();
        !OWN.contains(&header.as_str()) && !header.starts_with("proxy-")
    }
}

/// Settings of one cluster of a service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterSettings {
    pub checker: HealthChecker,
    /// The port to check if `use_instance_port` is false.
    pub check_port: u16,
    pub use_instance_port: bool,
    pub metadata: Metadata,
}

impl Default for ClusterSettings {
    fn default() -> Self {
        Self {
            checker: HealthChecker::Tcp,
            check_port: 80,
            use_instance_port: true,
            metadata: Metadata::default(),
        }
    }
}

/// Selects the instances that a client gets. It is stored and shown, but every client gets all instances, as in a Nacos without a CMDB
/// plugin: only that plugin knows labels.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Selector {
    #[default]
    None,
    /// Compares labels of client and instance, as Nacos's `label` selector.
    Label { expression: String },
}

/// Settings of a service, which Raft replicates.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ServiceSettings {
    /// The protection threshold, from 0 to 1. If the share of healthy instances is not above it, clients see all
    /// instances as healthy. 32 bits, as in Nacos's messages.
    pub protect_threshold: f32,
    pub metadata: Metadata,
    pub clusters: BTreeMap<ClusterName, ClusterSettings>,
    pub selector: Selector,
}

impl ServiceSettings {
    /// Whether clients see all instances as healthy, because only `healthy` of `total` are. A service without any
    /// healthy instance is protected even at the default threshold 0.
    pub fn protects(&self, healthy: usize, total: usize) -> bool {
        total > 0 && healthy as f32 / total as f32 <= self.protect_threshold
    }

    /// Whether clients see all instances of this list as healthy. The site is chosen first: a list with instances of another site has
    /// working ones, and is not protected.
    pub fn protects_list<'a>(&self, list: impl IntoIterator<Item = &'a Instance>) -> bool {
        let (mut healthy, mut total) = (0, 0);
        for instance in list {
            if instance.site().is_some() {
                return false;
            }
            (healthy, total) = (healthy + usize::from(instance.healthy), total + 1);
        }
        self.protects(healthy, total)
    }

    /// Returns the health checker of a cluster: TCP if the cluster has no settings.
    pub fn checker(&self, cluster: &ClusterName) -> &HealthChecker {
        let settings = self.clusters.get(cluster);
        settings.map_or(&HealthChecker::Tcp, |settings| &settings.checker)
    }
}
