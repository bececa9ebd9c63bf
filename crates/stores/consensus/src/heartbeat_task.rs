//! Sends the heartbeats of a leader.
//!
//! openraft has one setting for the time between two heartbeats and for their timeout. With it, a leader whose round trips are
//! longer than the interval would never get an answer, although its followers hear it. So openraft gets the timeout, and this
//! task keeps the interval.

use crate::node::Node;
use crate::status::{Role, Status};
use std::sync::Arc;

pub(crate) async fn run(node: Arc<Node>) {
    let mut status = node.status.subscribe();
    let has_followers = |status: &Status| status.role == Role::Leader && status.members.len() > 1;
    let sending = async {
        while status.wait_for(has_followers).await.is_ok() {
            // This fails only if Raft has stopped, and the status task reports that.
            let _ = node.raft.trigger().heartbeat().await;
            tokio::time::sleep(node.config.heartbeat).await;
        }
    };
    tokio::select! {
        () = sending => {}
        () = node.ending.begun() => {}
    }
}
