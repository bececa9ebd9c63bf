//! Why the store refuses a call.

use muster_model::{ConnectionId, InstanceKey, ServiceKey};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("the limit of {instances_max} ephemeral instances on this node is reached")]
    Full { instances_max: usize },
    #[error("instance {key} of {service} not found")]
    InstanceNotFound { service: ServiceKey, key: InstanceKey },
    /// The connection ended before the call was processed. Nothing was changed.
    #[error("connection {connection} has ended")]
    ConnectionEnded { connection: ConnectionId },
}
