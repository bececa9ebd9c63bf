//! Measures the memory of a server while configurations are written, and that of muster after a restart.

use crate::Started;
use anyhow::{Context, Result, ensure};
use clap::Args;
use muster_benches::http::Connection;
use muster_benches::peers::Peer;
use muster_benches::push::Http;
use muster_benches::usage::Usage;
use muster_testkit::Cluster;
use serde_json::json;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::task::JoinSet;

const NODE: u64 = 1;
const CONNECTIONS: u64 = 64;
/// Time for the next checkpoint to begin, and to write all configurations.
const SETTLE: Duration = Duration::from_secs(30);

#[derive(Args)]
pub(crate) struct Configs {
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(1..=200_000))]
    configs: u64,
    /// The size of each
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(32..=1_000_000))]
    bytes: u64,
    /// How often each is written
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=1_000))]
    rounds: u64,
    #[arg(long, value_enum, value_delimiter = ',', default_values = ["muster"])]
    peers: Vec<Peer>,
    #[command(flatten)]
    started: Started,
    #[arg(long)]
    json: bool,
}

impl Configs {
    pub(crate) async fn run(self) -> Result<()> {
        self.started.check(&self.peers)?;
        for peer in &self.peers {
            self.measure(*peer).await.context(peer.name())?;
        }
        Ok(())
    }

    async fn measure(&self, peer: Peer) -> Result<()> {
        let mut running = self.started.start(peer).await?;
        let (server, pids) = (running.http[0], running.pids[..1].to_vec());
        let empty = Usage::of(&pids)?;
        let mut writing = JoinSet::new();
        for first in 0..CONNECTIONS {
            let numbers = (first..self.configs).step_by(CONNECTIONS as usize).collect();
            writing.spawn(write(server, numbers, self.rounds, self.bytes));
        }
        while let Some(written) = writing.join_next().await {
            written??;
        }
        tokio::time::sleep(SETTLE).await;
        let written = Usage::of(&pids)?;
        let mut figures = json!({"peer": peer.name(), "data_mib": (self.configs * self.bytes) as f64 / 1_048_576.0,
            "writes": self.configs * self.rounds, "empty_mib": empty.resident_mib(), "peak_mib": written.peak_mib(),
            "settled_mib": written.resident_mib()});
        if let Some(cluster) = &mut running.cluster {
            let restarted = restart(cluster).await?;
            figures["restarted_mib"] = restarted.resident_mib().into();
            figures["restarted_peak_mib"] = restarted.peak_mib().into();
            figures["snapshot_mib"] = snapshot_mib(cluster)?.into();
        }
        let last = self.configs - 1;
        let read = Http::connect(server)?.call("GET", &format!("/nacos/v1/cs/configs?{}", key(last)))?;
        ensure!(
            read == content(last, self.rounds - 1, self.bytes).as_bytes(),
            "the last write is lost"
        );
        crate::print(&figures, self.json);
        Ok(())
    }
}

async fn restart(cluster: &mut Cluster) -> Result<Usage> {
    cluster.stop(NODE).await?;
    cluster.start(NODE)?;
    cluster.ready(NODE).await?;
    Usage::of(&[cluster.node(NODE).pid().context("the node runs")?])
}

fn snapshot_mib(cluster: &Cluster) -> Result<Option<f64>> {
    let snapshots = std::fs::read_dir(cluster.node(NODE).data_dir.join("raft/snapshots"))?;
    let sizes = snapshots.flatten().filter_map(|file| Some(file.metadata().ok()?.len()));
    Ok(sizes.max().map(|bytes| bytes as f64 / 1_048_576.0))
}

/// Returns the parameters that name a configuration. One namespace may not have 100 MB.
fn key(number: u64) -> String {
    format!("tenant=bench{}&group=bench&dataId=c{number}", number % 4)
}

/// Returns a text that differs for each configuration and round.
fn content(number: u64, round: u64, bytes: u64) -> String {
    let word = format!("{number}.{round}-");
    let mut text = word.repeat((bytes as usize).div_ceil(word.len()));
    text.truncate(bytes as usize);
    text
}

async fn write(server: SocketAddr, numbers: Vec<u64>, rounds: u64, bytes: u64) -> Result<()> {
    let mut connection = Connection::open(server).await?;
    for round in 0..rounds {
        for number in &numbers {
            let form = format!("{}&content={}", key(*number), content(*number, round, bytes));
            let head = "POST /nacos/v1/cs/configs HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/x-www-form-urlencoded";
            let request = format!("{head}\r\nContent-Length: {}\r\n\r\n{form}", form.len());
            let status = connection.exchange(request.as_bytes()).await?;
            ensure!(status == 200, "configuration {number}: {status}");
        }
    }
    Ok(())
}
