//! Runs one scenario against running servers.

use crate::Traffic;
use anyhow::Result;
use clap::Args;
use muster_benches::load::Outcome;
use std::net::SocketAddr;

#[derive(Args)]
pub(crate) struct Run {
    #[command(flatten)]
    traffic: Traffic,
    /// Addresses on loopback, which the connections use in turn. With --protocol grpc, those for gRPC
    #[arg(long, value_delimiter = ',', default_value = "127.0.0.1:8848")]
    servers: Vec<SocketAddr>,
    /// Calls per second. Default: as many as the server answers
    #[arg(long)]
    rate: Option<f64>,
    /// Server processes whose CPU time and memory are printed
    #[arg(long, value_delimiter = ',')]
    pids: Vec<u32>,
    #[arg(long)]
    json: bool,
}

impl Run {
    pub(crate) async fn run(self) -> Result<()> {
        let mut plan = self.traffic.plan(self.servers, self.pids, self.rate);
        plan.shows_progress = !self.json;
        let outcome = plan.run().await?;
        if self.json {
            println!("{}", outcome.json());
        } else {
            println!("{}\n{}", Outcome::HEAD, outcome.row());
        }
        Ok(())
    }
}
