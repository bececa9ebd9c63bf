//! Waits for the writes of a [`Writer`].

use anyhow::ensure;
use muster_testkit::{Cluster, PATIENCE, Writer, eventually};
use std::collections::BTreeSet;

/// Waits until `more` further writes are acknowledged.
///
/// # Errors
/// Fails after [`PATIENCE`].
pub async fn written(writer: &Writer, more: usize) -> anyhow::Result<()> {
    let from = writer.acknowledged_count();
    eventually(PATIENCE, "writes are acknowledged", || async {
        let count = writer.acknowledged_count();
        ensure!(count >= from + more, "{} acknowledged since", count - from);
        Ok(())
    })
    .await
}

/// Waits until every running node lists everything that was acknowledged.
///
/// # Errors
/// Fails if an acknowledged instance is lost.
pub async fn nothing_lost(cluster: &Cluster, service: &str, acknowledged: &BTreeSet<String>) -> anyhow::Result<()> {
    for node in cluster.running() {
        eventually(PATIENCE, "all acknowledged instances are listed", || async {
            let listed = cluster.v1(node).list(service).await?;
            let lost = acknowledged.difference(&listed.all).count();
            ensure!(lost == 0, "{lost} of {} are lost at node {node}", acknowledged.len());
            Ok(())
        })
        .await?;
    }
    Ok(())
}
