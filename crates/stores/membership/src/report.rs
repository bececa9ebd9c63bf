//! What members report about themselves with each ping. No lease and no election depends on it.

pub use crate::proto::{BackupReport, ConnectionsReport, Report, StorageReport};
use std::sync::Arc;

/// Returns the report of this node. Called for each ping.
pub type Reporter = Arc<dyn Fn() -> Report + Send + Sync>;

/// What this node knows about a member.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct MemberInfo {
    /// The last report; `None` if the member has sent none.
    pub report: Option<Report>,
    /// Why the last ping to the member failed; `None` if it was answered.
    pub ping_error: Option<String>,
}

/// How a member has turned down the pings of this node. Only the answers to this node's own calls count, so a stranger that connects
/// causes no refusal.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Refusal {
    /// Key, certificate, cluster, id, egress allowlist or release keep the two nodes apart. Either node can have the wrong one.
    Mismatch { reason: String },
    /// The member belongs to the same cluster and is ready, but does not have this node on its list of members.
    NotAMember,
}
