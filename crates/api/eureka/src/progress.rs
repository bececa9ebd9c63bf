//! How the replication with an Eureka server goes, for operators.

use muster_admin_model::migration::EurekaPeer;
use parking_lot::Mutex;
use std::fmt;

/// The state of the replication with one server.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum ReplicationState {
    /// Another node of the cluster replicates, or none has begun yet.
    Idle,
    Replicating {
        /// Instances whose clients use Eureka servers.
        received: usize,
        /// Instances whose clients use this cluster.
        sent: usize,
    },
    /// The address of the server leads to a node of muster now.
    Replaced,
    Failed(String),
}

pub(crate) struct Progress {
    /// The address of the server, without a login.
    pub(crate) url: String,
    state: Mutex<ReplicationState>,
}

impl Progress {
    pub(crate) fn new(url: String) -> Self {
        Self {
            url,
            state: Mutex::new(ReplicationState::Idle),
        }
    }

    pub(crate) fn peer(&self) -> EurekaPeer {
        let mut peer = EurekaPeer {
            url: self.url.clone(),
            ..EurekaPeer::default()
        };
        match self.state.lock().clone() {
            ReplicationState::Idle => {}
            ReplicationState::Replicating { received, sent } => {
                (peer.received, peer.sent) = (Some(received), Some(sent))
            }
            ReplicationState::Replaced => peer.is_replaced = true,
            ReplicationState::Failed(error) => peer.error = Some(error),
        }
        peer
    }

    /// Sets the state, and logs it if it is another one than before.
    pub(crate) fn set(&self, state: ReplicationState) {
        let before = std::mem::replace(&mut *self.state.lock(), state.clone());
        let server = &self.url;
        match (&before, &state) {
            (ReplicationState::Replicating { .. }, ReplicationState::Replicating { .. }) => {}
            _ if before == state => {}
            (_, ReplicationState::Failed(error)) => {
                tracing::warn!(server, error, "cannot replicate with an Eureka server")
            }
            _ => tracing::info!(server, %state, "replication with an Eureka server"),
        }
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.state.lock().fmt(f)
    }
}

impl fmt::Display for ReplicationState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReplicationState::Idle => f.write_str("not replicating yet, or another node does it"),
            ReplicationState::Replicating { received, sent } => {
                write!(f, "replicating: {received} instances received, {sent} sent")
            }
            ReplicationState::Replaced => f.write_str("replaced by muster; remove it from eureka.peers"),
            ReplicationState::Failed(error) => write!(f, "failed: {error}"),
        }
    }
}
