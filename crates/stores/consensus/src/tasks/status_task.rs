//! Publishes the status of this member to its watchers, the metrics and the log.

use crate::node::Node;
use crate::raft::current;
use openraft::async_runtime::watch::WatchReceiver;
use std::sync::Arc;
use std::time::Duration;

/// Indexes change thousands of times per second. Watchers get them at this interval.
const PUBLISH_EVERY: Duration = Duration::from_millis(200);
/// The status is computed at least this often, because the leader can become silent without any change in the metrics.
const CHECK_EVERY: Duration = Duration::from_millis(500);
/// Shortest time between two computations.
const CHECK_PAUSE: Duration = Duration::from_millis(20);

pub(crate) async fn run(node: Arc<Node>) {
    let mut changes = node.raft.metrics();
    let mut published_at = node.clock.now();
    let mut checked_at = published_at;
    let mut is_pending = false;
    loop {
        tokio::select! {
            changed = changes.changed() => if changed.is_err() {
                // openraft has ended. It reports errors in its metrics, but not a panic.
                if !node.ending.has_begun() && current(&node.raft).running_state.is_ok() {
                    node.fatal.set("raft has panicked; the log has the details".to_owned());
                }
                break;
            },
            () = node.fatal.changed() => {}
            () = tokio::time::sleep(if is_pending { PUBLISH_EVERY } else { CHECK_EVERY }) => {}
            () = node.ending.begun() => break,
        }
        if node.waited(checked_at) < CHECK_PAUSE {
            tokio::time::sleep_until((checked_at + CHECK_PAUSE).into()).await;
        }
        let status = node.current_status();
        let now = node.clock.now();
        let differs = status.differs_in_kind(&node.status.borrow());
        is_pending = !differs && now.saturating_duration_since(published_at) < PUBLISH_EVERY;
        if differs {
            tracing::info!(
                role = ?status.role,
                term = status.term,
                leader = ?status.leader.map(|id| id.0),
                "raft state changed"
            );
        }
        if !is_pending {
            status.measure();
            node.status.send_replace(status);
            published_at = now;
        }
        checked_at = now;
    }
    node.status.send_replace(node.current_status());
}
