//! Corrects the versions of writes that were made while this node's clock was wrong.
//!
//! A version that is years ahead would win against every later write, and other members ignore it. So when the clock
//! was set back, this node writes the states again with correct versions.

use super::node::Node;
use crate::store::digest::LEAVES;
use std::sync::Arc;
use std::time::Duration;

const CHECK_EVERY: Duration = Duration::from_secs(1);

pub(crate) async fn run(node: Arc<Node>) {
    let mut last_ms = 0;
    loop {
        node.store.hybrid.clock().tick(CHECK_EVERY).await;
        // The hybrid time goes back only if the clock was ahead by more than is plausible.
        let now_ms = node.store.hybrid.now_ms();
        if now_ms < last_ms {
            correct(&node);
        }
        last_ms = now_ms;
    }
}

fn correct(node: &Node) {
    let received = node.clock.instant();
    let mut writes = 0;
    for leaf in 0..LEAVES {
        let applied = node.store.correct_versions(leaf);
        writes += applied.len();
        node.replicate(&applied, received);
    }
    if writes > 0 {
        tracing::warn!(
            writes,
            "the clock of this node was set back: corrected the time of writes that lay in the future"
        );
    }
}
