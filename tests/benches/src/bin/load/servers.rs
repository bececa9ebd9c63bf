//! The servers of a benchmark: running ones, or some that it starts one after the other.

use crate::Started;
use crate::turns::in_turns;
use anyhow::{Context, Result};
use clap::Args;
use muster_benches::peers::{Peer, Running};
use std::net::SocketAddr;

#[derive(Args)]
pub(crate) struct Servers {
    /// The main addresses of running servers on loopback, with gRPC at the port + 1000. Without them, the peers are started
    #[arg(long, value_delimiter = ',', conflicts_with = "peers")]
    servers: Vec<SocketAddr>,
    /// The processes of the running servers, whose CPU time and memory are printed
    #[arg(long, value_delimiter = ',', requires = "servers")]
    pids: Vec<u32>,
    #[arg(long, value_enum, value_delimiter = ',', default_values = ["muster"])]
    peers: Vec<Peer>,
    #[command(flatten)]
    started: Started,
}

impl Servers {
    /// Runs a benchmark several times. Returns for each server the results of its rounds.
    pub(crate) async fn rounds<T>(
        &self,
        rounds: u64,
        measure: impl AsyncFn(&Running) -> Result<T>,
    ) -> Result<Vec<Vec<T>>> {
        if self.servers.is_empty() {
            let by_peer = in_turns(&self.started, &self.peers, rounds, measure).await?;
            return Ok(by_peer.into_values().collect());
        }
        let running = Running::at(self.servers.clone(), self.pids.clone());
        let mut results = Vec::new();
        for _ in 0..rounds {
            results.push(measure(&running).await?);
        }
        Ok(vec![results])
    }

    /// Runs a benchmark with the running servers, or with each peer.
    pub(crate) async fn each(&self, measure: impl AsyncFn(&Running) -> Result<()>) -> Result<()> {
        if !self.servers.is_empty() {
            return measure(&Running::at(self.servers.clone(), self.pids.clone())).await;
        }
        self.started.check(&self.peers)?;
        for peer in &self.peers {
            eprintln!("{}:", peer.name());
            let mut running = self.started.start(*peer).await?;
            running.name = peer.name();
            measure(&running).await.context(peer.name())?;
        }
        Ok(())
    }
}
