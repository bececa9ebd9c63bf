//! The ways in which a new cluster fails to form, and how the operator goes on.

use muster_model::Member;
use std::fmt;

/// A difference between the setting `members` and the cluster, which only an operator can end.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Mistake {
    /// The data folder has a cluster of one, and the settings name these other members.
    ClusterOfOne { others: Vec<Member> },
    /// This node has an empty folder, and the cluster of these members does not have it.
    NotAdded { local: Member, cluster: Vec<Member> },
    /// This node has helped to found the cluster, but no leader has sent it anything.
    NeverReached { local: Member },
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let add = |member: &Member| format!("`muster cluster add {}@{}`", member.id, member.client_address);
        match self {
            Self::ClusterOfOne { others } => write!(
                f,
                "this node is the only member of its cluster, although the setting members names others: its data folder was used \
                 without them, and the setting counts only for an empty folder. To keep the data, start the other nodes, and run {} at \
                 this node. If this node is meant to be alone, remove them from the setting",
                others.iter().map(add).collect::<Vec<_>>().join(" and ")
            ),
            Self::NotAdded { local, cluster } => {
                let ids: Vec<_> = cluster.iter().map(|member| format!("member {}", member.id)).collect();
                write!(
                    f,
                    "the cluster of {} was founded without this node, or has removed it. To add this node, run {} at a member of that \
                     cluster",
                    ids.join(" and "),
                    add(local)
                )
            }
            Self::NeverReached { local } => write!(
                f,
                "no leader has ever reached this node, so it has no data. The members call it at {}, which follows from its entry {}@{} \
                 in the setting members. Check that entry on all nodes, that the other nodes run, and that no firewall blocks this port",
                local.peer_address, local.id, local.client_address
            ),
        }
    }
}
