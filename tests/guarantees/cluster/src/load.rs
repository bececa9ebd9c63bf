//! What the nodes say about the load of the machine.

use muster_testkit::Cluster;
use muster_testkit::log_lines::{CPU_STARVED, SLOW_DISK};

/// Whether a node has warned that it gets too little CPU time, or that its disk is slow. Its promises about time then do not hold.
pub fn was_busy(cluster: &Cluster) -> bool {
    cluster.ids().into_iter().any(|id| {
        let log = cluster.node(id).log();
        log.contains(CPU_STARVED) || log.contains(SLOW_DISK)
    })
}

/// Whether a test may allow for slow nodes: they are unoptimised and were busy. So the part `optimized` makes no exception.
pub fn is_too_slow(cluster: &Cluster) -> bool {
    cfg!(debug_assertions) && was_busy(cluster)
}
