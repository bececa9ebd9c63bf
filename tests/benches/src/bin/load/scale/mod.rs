//! A cluster with very many ephemeral instances: idle, and then with 200 changes a second. After half of that time the leader is killed.
//!
//! It fails if an instance is missing, or if there is an election without the kill.

mod clients;

use crate::Started;
use anyhow::{Context, Result, ensure};
use clap::Args;
use clients::{CHANGERS, PER_SERVICE, SERVICES_PER_PUBLISHER, World};
use muster_benches::peers::Peer;
use muster_benches::push::now;
use muster_benches::usage::{Usage, loopback_bytes, written_bytes};
use muster_testkit::{Cluster, eventually};
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

const IDLE: Duration = Duration::from_secs(20);
const SETTLE: Duration = Duration::from_secs(10);
const DOWN: Duration = Duration::from_secs(5);
const SOON: Duration = Duration::from_secs(120);

#[derive(Args)]
pub(crate) struct Scale {
    /// The instances, in thousands. Each thousand has a connection
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(1..=3_000))]
    thousands: u64,
    /// The time with changes
    #[arg(long, default_value_t = 600, value_parser = clap::value_parser!(u64).range(10..=3_600))]
    seconds: u64,
    #[command(flatten)]
    started: Started,
    #[arg(long)]
    json: bool,
}

impl Scale {
    pub(crate) async fn run(self) -> Result<()> {
        ensure!(
            self.started.nodes >= 3,
            "one node is killed, so --nodes must be 3 or more"
        );
        let mut running = self.started.start(Peer::Muster).await?;
        let mut cluster = running.cluster.take().context("muster is a cluster")?;
        let world = World {
            http: running.http.clone(),
            grpc: running.grpc.clone(),
            services: self.thousands * SERVICES_PER_PUBLISHER,
            ..World::default()
        };
        let measured = self.measure(&mut cluster, Arc::new(world)).await;
        measured.inspect_err(|_| cluster.print_logs())
    }

    async fn measure(&self, cluster: &mut Cluster, world: Arc<World>) -> Result<()> {
        let (instances, half) = (world.services * PER_SERVICE, Duration::from_secs(self.seconds / 2));
        let (first_term, mut tasks) = (term(cluster).await?, JoinSet::new());
        for number in 0..self.thousands {
            tasks.spawn(clients::publish(world.clone(), number));
            sleep(Duration::from_millis(8 * self.started.nodes)).await;
        }
        eventually(SOON, "all are published", || have_all(cluster, instances)).await?;
        sleep(SETTLE).await;
        let idle = costs(cluster, instances, IDLE).await?;
        eprintln!("idle: {idle}");

        let begun = now();
        for number in 0..CHANGERS {
            tasks.spawn(clients::change(world.clone(), number));
        }
        tasks.spawn(clients::audit(world.clone()));
        let busy = costs(cluster, instances, half).await?;
        eprintln!("with changes: {busy}");
        let mut elections = term(cluster).await? - first_term;

        let leader = cluster.leader(SOON).await?;
        cluster.kill(leader).await?;
        costs(cluster, instances, DOWN).await?;
        cluster.leader(SOON).await?;
        let (second_term, started) = (term(cluster).await?, now());
        cluster.restart(leader).await?;
        let back = started.elapsed();
        eprintln!("node {leader} is back after {back:.1?}");
        let after = costs(cluster, instances, half).await?;
        elections += term(cluster).await? - second_term;
        let changes_per_second = world.changes.load(Relaxed) as f64 / begun.elapsed().as_secs_f64();
        for server in &world.http {
            clients::read(&world, *server, 0..world.services).await?;
        }

        let (missing, status) = (world.missing.load(Relaxed), cluster.status(leader).await?);
        let members = status["members"].as_array().context("no members")?;
        let connections: Vec<_> = members.iter().map(|member| &member["connections"]).collect();
        let figures = json!({"nodes": self.started.nodes, "instances": instances, "idle": idle, "busy": busy, "after": after,
            "changes_per_second": changes_per_second, "back_s": back.as_secs_f64(), "elections": elections, "missing": missing,
            "audited": world.audited.load(Relaxed), "connections": connections});
        crate::print(&figures, self.json);
        ensure!(
            missing == 0 && elections == 0,
            "{missing} instances were missing, and there were {elections} elections"
        );
        Ok(())
    }
}

async fn term(cluster: &Cluster) -> Result<u64> {
    cluster.status(cluster.leader(SOON).await?).await?["term"]
        .as_u64()
        .context("no term")
}

async fn have_all(cluster: &Cluster, instances: u64) -> Result<()> {
    for id in cluster.running() {
        let listed = cluster.status(id).await?["ephemeral_instances"].as_u64();
        ensure!(listed >= Some(instances), "node {id} has {listed:?} instances");
    }
    Ok(())
}

/// Returns what a node uses on average during `time`. The traffic is that of the whole loopback, so it includes the clients.
async fn costs(cluster: &Cluster, instances: u64, time: Duration) -> Result<Value> {
    let pids: Vec<_> = cluster
        .running()
        .into_iter()
        .filter_map(|id| cluster.node(id).pid())
        .collect();
    let (usage, sent, written, begun) = (Usage::of(&pids)?, loopback_bytes()?, written_bytes(&pids)?, now());
    while begun.elapsed() < time {
        have_all(cluster, instances).await?;
        sleep(Duration::from_secs(5)).await;
    }
    let (used, nodes) = (Usage::of(&pids)?.since(&usage), pids.len() as f64);
    let kb_per_second = |bytes: u64| bytes as f64 / 1_000.0 / begun.elapsed().as_secs_f64() / nodes;
    Ok(
        json!({"cpu_percent": used.cpu_percent(begun.elapsed()) / nodes, "peak_mib": used.peak_mib() / nodes,
        "traffic_kb_per_s": kb_per_second(loopback_bytes()? - sent), "disk_kb_per_s": kb_per_second(written_bytes(&pids)? - written)}),
    )
}
