//! Whether clients see all instances as healthy, because too few of them are.

use crate::list::{self, Clusters};
use muster_model::ServiceSnapshot;

/// Whether the protection threshold makes lists show all instances as healthy. This is for lists of all clusters: the
/// list of some clusters depends on the instances in those.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Protection {
    /// Lists of v1 and in datagrams, by the rule of Nacos 1.4.
    pub http: bool,
    /// Lists over gRPC and of v2 and v3, by the rule of Nacos 2.
    pub grpc: bool,
}

impl Protection {
    pub fn of(snapshot: &ServiceSnapshot) -> Self {
        let all = Clusters::parse("");
        Self {
            http: list::protected(snapshot, &all),
            grpc: list::protected_in_nacos_2(snapshot, &all),
        }
    }
}
