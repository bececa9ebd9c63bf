//! Whether the machine was too busy for the nodes.

use crate::metric;
use muster_testkit::log_lines::{CPU_STARVED, SLOW_DISK};
use muster_testkit::{Cluster, is_debug_server};

/// A node with one of these faults does not keep its promises about time.
const FAULTS: [&str; 2] = [CPU_STARVED, SLOW_DISK];

/// Whether a node has ever warned that it gets too little CPU time, or that its disk is slow.
pub fn was_busy(cluster: &Cluster) -> bool {
    warnings(cluster) > 0
}

fn warnings(cluster: &Cluster) -> usize {
    let in_log = |log: String| FAULTS.iter().map(|fault| log.matches(fault).count()).sum::<usize>();
    cluster.ids().into_iter().map(|id| in_log(cluster.node(id).log())).sum()
}

/// The load at the beginning of a step of a test. A fault that has ended by then excuses nothing in that step.
pub struct Load {
    warnings: usize,
    has_fault: bool,
}

impl Load {
    /// # Errors
    /// Fails if a node does not answer.
    pub async fn now(cluster: &Cluster) -> anyhow::Result<Self> {
        let (warnings, mut has_fault) = (warnings(cluster), false);
        for node in cluster.ids() {
            for fault in FAULTS {
                has_fault |= metric(cluster, node, "muster_raft_faults", &[fault]).await? > 0;
            }
        }
        Ok(Self { warnings, has_fault })
    }

    /// Whether the step may allow for slow nodes: they are unoptimised, and were busy in it. So the release check makes no exception.
    pub fn excuses(&self, cluster: &Cluster) -> bool {
        is_debug_server() && (self.has_fault || warnings(cluster) > self.warnings)
    }
}
