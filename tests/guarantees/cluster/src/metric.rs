//! Metrics of a node.

use anyhow::ensure;
use muster_testkit::Cluster;

/// Returns the sum of a metric over all lines that contain each of these labels.
///
/// # Errors
/// Fails if the node does not answer, or if it has no metric with this name.
pub async fn metric(cluster: &Cluster, node: u64, name: &str, labels: &[&str]) -> anyhow::Result<u64> {
    let text = cluster.metrics(node).await?;
    let lines = text.lines().filter_map(|line| line.strip_prefix(name));
    let found: Vec<_> = lines.filter(|rest| rest.starts_with(['{', ' '])).collect();
    ensure!(!found.is_empty(), "node {node} has no metric {name}");
    let wanted = found
        .into_iter()
        .filter(|rest| labels.iter().all(|label| rest.contains(label)));
    let values = wanted.filter_map(|rest| rest.rsplit(' ').next()?.parse::<f64>().ok());
    Ok(values.sum::<f64>() as u64)
}
