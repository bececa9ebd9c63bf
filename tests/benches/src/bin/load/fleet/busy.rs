//! What the gRPC clients of the fleet cost at one node.

use super::clients::World;
use super::{SETTLE, start_grpc_clients};
use crate::servers::Servers;
use anyhow::{Result, ensure};
use clap::Args;
use muster_benches::peers::Running;
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::task::JoinSet;

#[derive(Args)]
pub(crate) struct Busy {
    #[arg(long, default_value_t = 5_000, value_parser = clap::value_parser!(u32).range(100..=50_000))]
    clients: u32,
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    #[command(flatten)]
    servers: Servers,
    #[arg(long)]
    json: bool,
}

impl Busy {
    pub(crate) async fn run(self) -> Result<()> {
        self.servers.each(async |running| self.measure(running).await).await
    }

    async fn measure(&self, running: &Running) -> Result<()> {
        let (clients, time) = (self.clients as usize, Duration::from_secs(self.seconds));
        let (world, empty, mut tasks) = (
            Arc::new(World::new(running, clients, clients)),
            running.usage()?,
            JoinSet::new(),
        );
        // r-nacos needs longer for the start, which is not measured here.
        let settle = if running.cluster.is_some() { SETTLE } else { 4 * SETTLE };
        start_grpc_clients(&world, clients, settle, &mut tasks).await?;
        let before = running.usage()?;
        world.counts.store(true, Relaxed);
        tokio::time::sleep(time).await;
        let used = running.usage()?.since(&before);
        let reconnects = world.reconnects.load(Relaxed);
        // The pushes of r-nacos lack the time of the registration.
        let delays = Some(world.delays()).filter(|delays| !delays.is_empty());
        let figures = json!({"peer": running.name, "clients": clients, "cpu_percent": used.cpu_percent(time), "mib": used.resident_mib(),
            "kib_each": used.resident_kib.saturating_sub(empty.resident_kib) as f64 / clients as f64,
            "pushes_per_second": world.pushes.load(Relaxed) / self.seconds, "reconnects": reconnects,
            "push_p99_ms": delays.map(|delays| delays.value_at_quantile(0.99) as f64 / 1_000.0)});
        crate::print(&figures, self.json);
        // At a peer, they are only a figure.
        ensure!(
            reconnects == 0 || running.cluster.is_none(),
            "clients have lost their connections"
        );
        Ok(())
    }
}
