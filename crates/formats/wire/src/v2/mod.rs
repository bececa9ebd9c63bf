//! Nacos's HTTP API v2: its parameters, which v3 shares, and its JSON answers.
//!
//! The name of a service is a bare name, and the group is a parameter of its own. A few calls of v2 expect the grouped
//! name instead: [`GROUPED_SERVICE`].

pub(crate) mod answers;
mod parameters;

pub use answers::{InstanceDetail, ServiceDetail};
pub use parameters::{
    CLUSTER, CLUSTERS, ENABLED, EPHEMERAL, GROUP, GROUPED_SERVICE, HEALTHY, INSTANCE, IP, METADATA, NAMESPACE, PORT,
    SERVICE, WEIGHT, bare_instance, cluster, grouped_service, instance, instance_key, metadata, namespace, service,
    weight,
};
