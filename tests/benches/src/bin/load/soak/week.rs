//! The writes of the soak, as fast as the nodes take them. An hour is too short to fill the history and to purge the Raft log.

use super::churn::Churn;
use super::samples::{MIB, bytes_in};
use super::{gauge, production_settings};
use crate::Started;
use anyhow::{Context, Result};
use clap::Args;
use futures_util::future::try_join_all;
use muster_benches::peers::Peer;
use muster_benches::usage::{Usage, file_backed_mib};
use muster_testkit::{Cluster, Node};
use serde_json::json;
use std::time::Instant;

const CLIENTS: usize = 50;
/// Each period is a row of figures.
const PERIODS: u64 = 7;
const SAMPLES_PER_PERIOD: u64 = 24;
const WATCHED: u64 = 1;

#[derive(Args)]
pub(crate) struct Week {
    /// The default is a week with one write each second
    #[arg(long, default_value_t = 604_800, value_parser = clap::value_parser!(u64).range(10_000..=100_000_000))]
    writes: u64,
    #[command(flatten)]
    started: Started,
    #[arg(long)]
    json: bool,
}

/// What a node uses, in MiB.
struct Sample {
    resident: f64,
    folder: f64,
}

impl Sample {
    fn of(node: &Node) -> Result<Self> {
        Ok(Self {
            resident: Usage::of(&[node.pid().context("the node has ended")?])?.resident_mib(),
            folder: bytes_in(&node.data_dir) as f64 / MIB,
        })
    }
}

impl Week {
    pub(crate) async fn run(mut self) -> Result<()> {
        let folder = tempfile::tempdir()?;
        self.started.nodes = 3;
        self.started.settings.splice(..0, production_settings(folder.path())?);
        let running = self.started.start(Peer::Muster).await?;
        let cluster = running.cluster.as_ref().context("muster runs as a cluster")?;
        let clients = (0..CLIENTS).map(|number| Churn::new(number, CLIENTS));
        let mut clients = clients.collect::<Result<Vec<_>>>()?;
        for _ in 0..PERIODS {
            self.measure_period(cluster, &mut clients).await?;
        }
        Ok(())
    }

    async fn measure_period(&self, cluster: &Cluster, clients: &mut [Churn]) -> Result<()> {
        let writes_each = self.writes / PERIODS / SAMPLES_PER_PERIOD / CLIENTS as u64;
        let (node, begun, mut samples) = (cluster.node(WATCHED), Instant::now(), Vec::new());
        for _ in 0..SAMPLES_PER_PERIOD {
            try_join_all(clients.iter_mut().map(|client| write(client, cluster, writes_each))).await?;
            samples.push(Sample::of(node)?);
        }
        // A single sample can fall into a backup.
        samples.sort_by(|a, b| a.resident.total_cmp(&b.resident));
        let figures = json!({
            "writes": clients.iter().map(Churn::operations).sum::<u64>(),
            "seconds": begun.elapsed().as_secs_f64(),
            "mib": samples[samples.len() / 2].resident,
            "program_mib": file_backed_mib(node.pid().context("the node has ended")?)?,
            "history_mib": gauge(cluster, WATCHED, "muster_config_history_bytes").await? / MIB,
            "tombstones": gauge(cluster, WATCHED, "muster_ephemeral_tombstones").await? as u64,
            "folder_mib": samples.iter().map(|sample| sample.folder).reduce(f64::max),
            "sled_mib": gauge(cluster, WATCHED, "muster_persistent_disk_bytes").await? / MIB,
        });
        crate::print(&figures, self.json);
        Ok(())
    }
}

async fn write(client: &mut Churn, cluster: &Cluster, writes: u64) -> Result<()> {
    for _ in 0..writes {
        client.write(cluster).await?;
    }
    Ok(())
}
