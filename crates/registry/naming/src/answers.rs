//! Types for queries: the filter and the page of a list of services, totals, and readiness.

use muster_model::{GroupName, NamespaceId, ServiceKey};
use muster_standing::{Facts, Standing};

/// One page of services, and how many services there are on all pages.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Page {
    pub services: Vec<ServiceKey>,
    pub total: usize,
}

/// Selects the services to list.
#[derive(Clone, Debug)]
pub struct ServiceFilter {
    pub namespace: NamespaceId,
    /// `None` for all groups.
    pub group: Option<GroupName>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Counts {
    pub services: usize,
    pub instances: usize,
    pub ephemeral_instances: usize,
    pub persistent_instances: usize,
    pub subscriptions: usize,
    /// Ephemeral instances that this node is responsible for.
    pub responsible_instances: usize,
    /// Ephemeral instances of the whole cluster whose removal is held, because many have fallen silent together.
    pub held_instances: usize,
}

/// The standing of this node, as probes and operators are told it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Readiness {
    pub standing: Standing,
    pub ready: bool,
    /// Why the node is not ready, one entry for each reason. A ready node can have warnings here, such as a missing leader.
    pub reasons: Vec<String>,
}

impl From<Facts> for Readiness {
    fn from(facts: Facts) -> Self {
        let standing = Standing::of(&facts);
        Self {
            standing,
            ready: standing.conduct().is_ready(),
            reasons: facts.reasons(),
        }
    }
}
