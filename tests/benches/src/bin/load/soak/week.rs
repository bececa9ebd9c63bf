//! The writes of the soak, as fast as the nodes take them. An hour is too short to fill the history and to purge the Raft log.
//!
//! Tombstones, empty services and pollers are kept for some minutes of real time, so at this pace a node has those of many simulated
//! hours. A rest at the end shows the node without them.

use super::churn::Churn;
use super::samples::{MIB, bytes_in};
use super::{gauge, production_settings};
use crate::Started;
use anyhow::{Context, Result, ensure};
use clap::Args;
use futures_util::future::try_join_all;
use muster_benches::peers::Peer;
use muster_benches::usage::{Usage, file_backed_mib};
use muster_testkit::{Cluster, Node};
use serde_json::{Value, json};
use std::time::{Duration, Instant};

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
    /// Adds a row after this time without writes. 780 are enough for all tombstones to expire
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u64).range(0..=3_600))]
    rest_seconds: u64,
    /// Only programs of muster
    #[arg(long, value_enum, value_delimiter = ',', default_values = ["muster"])]
    peers: Vec<Peer>,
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
        let is_muster = |peer: &Peer| matches!(peer, Peer::Muster | Peer::Guided | Peer::Baseline);
        ensure!(self.peers.iter().all(is_muster), "week works only with muster");
        self.started.check(&self.peers)?;
        let folder = tempfile::tempdir()?;
        self.started.nodes = 3;
        self.started.settings.splice(..0, production_settings(folder.path())?);
        for peer in &self.peers {
            self.measure(*peer).await.context(peer.name())?;
        }
        Ok(())
    }

    async fn measure(&self, peer: Peer) -> Result<()> {
        let running = self.started.start(peer).await?;
        let cluster = running.cluster.as_ref().context("muster runs as a cluster")?;
        let clients = (0..CLIENTS).map(|number| Churn::new(number, CLIENTS));
        let mut clients = clients.collect::<Result<Vec<_>>>()?;
        let writes_each = self.writes / PERIODS / SAMPLES_PER_PERIOD / CLIENTS as u64;
        for _ in 0..PERIODS {
            let (begun, mut samples) = (Instant::now(), Vec::new());
            for _ in 0..SAMPLES_PER_PERIOD {
                try_join_all(clients.iter_mut().map(|client| write(client, cluster, writes_each))).await?;
                samples.push(Sample::of(cluster.node(WATCHED))?);
            }
            let row = json!({"peer": peer.name(), "phase": "writes", "seconds": begun.elapsed().as_secs_f64()});
            self.print(row, cluster, &clients, samples).await?;
        }
        if self.rest_seconds > 0 {
            tokio::time::sleep(Duration::from_secs(self.rest_seconds)).await;
            let row = json!({"peer": peer.name(), "phase": "rest", "seconds": self.rest_seconds});
            let sample = Sample::of(cluster.node(WATCHED))?;
            self.print(row, cluster, &clients, vec![sample]).await?;
        }
        Ok(())
    }

    /// Adds the figures of the watched node to a row, and prints it.
    async fn print(
        &self,
        mut row: Value,
        cluster: &Cluster,
        clients: &[Churn],
        mut samples: Vec<Sample>,
    ) -> Result<()> {
        let pid = cluster.node(WATCHED).pid().context("the node has ended")?;
        let usage = Usage::of(&[pid])?;
        // A single sample can fall into a backup.
        samples.sort_by(|a, b| a.resident.total_cmp(&b.resident));
        row["writes"] = clients.iter().map(Churn::operations).sum::<u64>().into();
        row["mib"] = samples[samples.len() / 2].resident.into();
        row["peak_mib"] = usage.peak_mib().into();
        row["cpu_seconds"] = (usage.cpu_ticks as f64 / 100.0).into();
        row["program_mib"] = file_backed_mib(pid)?.into();
        row["history_mib"] = (gauge(cluster, WATCHED, "muster_config_history_bytes").await? / MIB).into();
        row["tombstones"] = (gauge(cluster, WATCHED, "muster_ephemeral_tombstones").await? as u64).into();
        row["folder_mib"] = samples.iter().map(|sample| sample.folder).reduce(f64::max).into();
        row["sled_mib"] = (gauge(cluster, WATCHED, "muster_persistent_disk_bytes").await? / MIB).into();
        crate::print(&row, self.json);
        Ok(())
    }
}

async fn write(client: &mut Churn, cluster: &Cluster, writes: u64) -> Result<()> {
    for _ in 0..writes {
        client.write(cluster).await?;
    }
    Ok(())
}
