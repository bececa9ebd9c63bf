//! Finds a forgotten `--listen`. Such a node reports only that the other members do not answer.

use super::answers::parse;
use muster_sdk::answers::ClusterStatus;
use muster_sdk::{Client, Error};

/// Whether the node that has given this answer may lack the calls of the other members. A node that gets them can be on loopback on
/// purpose, behind a tunnel or a sidecar.
pub(super) fn is_suspected(answer: Result<&ClusterStatus, &anyhow::Error>) -> bool {
    match answer {
        Ok(status) => {
            !status.quorum || status.leader.is_none() || status.faults.iter().any(|it| it.cause == "no_calls")
        }
        Err(error) => matches!(error.downcast_ref(), Some(Error::Refused { status: 503, .. })),
    }
}

/// Returns a sentence if the node of `client` listens on loopback, although its member address is elsewhere.
pub(super) async fn examine(client: &Client) -> Option<String> {
    // A node serves its metrics also while it starts.
    let metrics = parse(&client.metrics().await.ok()?);
    (*metrics.get("muster_peer_port_on_loopback")? > 0.0).then(|| {
        "this node listens on loopback, so the other members cannot reach it at its member address: start each node with --listen and an \
         address of its machine, and check peer_listen if it is set. If a tunnel forwards to loopback on purpose, read /health/ready"
            .to_owned()
    })
}
