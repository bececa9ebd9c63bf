//! The ways in which a new node fails to get into its cluster, and how the operator goes on.

use muster_model::Member;
use std::fmt;

/// A difference between the setting `members` and the cluster, which only an operator can end.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Mistake {
    /// This node has an empty folder, and the cluster of these members does not have it.
    NotAdded { local: Member, cluster: Vec<Member> },
    /// This node has helped to found the cluster, but no leader has sent it anything.
    NeverReached { local: Member },
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotAdded { local, cluster } => {
                let ids: Vec<_> = cluster.iter().map(|member| format!("member {}", member.id)).collect();
                write!(
                    f,
                    "the cluster of {} was founded without this node, or has removed it. To add this node, run \
                     `muster cluster add {}@{}` at a member of that cluster",
                    ids.join(" and "),
                    local.id,
                    local.client_address
                )
            }
            Self::NeverReached { local } => write!(
                f,
                "no leader has ever reached this node, so it has no data. The members call it at {}, which follows from its entry {}@{} \
                 in the setting members. Check that entry on all nodes, and that the other nodes run. Their logs say why their calls fail",
                local.peer_address, local.id, local.client_address
            ),
        }
    }
}
