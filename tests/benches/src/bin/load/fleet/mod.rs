//! A large fleet at three nodes that enforce access control. One node is killed after half of the time, and started again.
//!
//! The sizes of the services have a long tail. Each gRPC client has a connection, an instance and five subscriptions, and rolling
//! deployments replace its instance again and again. Clients that send beats share connections. Meanwhile configurations change, a
//! console is open, and a reader checks that the nodes list every living instance.

pub(crate) mod busy;
mod clients;

use crate::Started;
use anyhow::{Context, Result, ensure};
use clap::Args;
use clients::{CONFIGS, SUBSCRIPTIONS, World};
use muster_benches::http::Connection;
use muster_benches::load::{Scenario, address_of};
use muster_benches::peers::Peer;
use muster_benches::usage::Usage;
use muster_runtime::system::raise_open_files;
use muster_testkit::{Cluster, Http, login};
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// A hundredth of the fleet.
const GRPC_CLIENTS: usize = 450;
const BEATING_CLIENTS: usize = 1_000;
const PUSHES_PER_SECOND: f64 = 100.0;
const FILES: u64 = 475;
/// The part of the fleet that one core can run with its share of the nodes.
const PERCENT_PER_CORE: u64 = 7;
/// The beats on one connection wait for each other. With too many, one slow answer would make other instances expire.
const BEATS_PER_CONNECTION: usize = 50;
const KILLED: u64 = 3;
const DOWN: Duration = Duration::from_secs(10);
/// Time for all clients to register, and for the restarted node to settle.
const SETTLE: Duration = Duration::from_secs(15);

#[derive(Args)]
pub(crate) struct Fleet {
    /// The size, in percent of 45,000 gRPC clients, 100,000 clients with beats, and 10,000 pushes a second. Default: 7 for each core, at
    /// most 100. It is reduced to what the limit of open files allows (ulimit -Hn): each percent needs 475
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=200))]
    percent: Option<u8>,
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..=1_440))]
    minutes: u64,
    #[command(flatten)]
    started: Started,
    #[arg(long)]
    json: bool,
}

impl Fleet {
    pub(crate) async fn run(mut self) -> Result<()> {
        self.started.nodes = 3;
        self.started.settings.push("access.mode=enforced".to_owned());
        let mut running = self.started.start(Peer::Muster).await?;
        let mut cluster = running.cluster.take().context("muster is a cluster")?;
        let fitting = (std::thread::available_parallelism()?.get() as u64 * PERCENT_PER_CORE).min(100);
        let percent = (raise_open_files() / FILES).clamp(1, self.percent.map_or(fitting, u64::from)) as usize;
        let (grpc, all) = (GRPC_CLIENTS * percent, (GRPC_CLIENTS + BEATING_CLIENTS) * percent);
        let world = Arc::new(World::new(&running, grpc, all));
        let mut tasks = JoinSet::new();
        for first in (grpc..all).step_by(BEATS_PER_CONNECTION) {
            tasks.spawn(clients::beat(
                world.clone(),
                first..all.min(first + BEATS_PER_CONNECTION),
            ));
        }
        // Each registration is pushed to the subscribers that have started before.
        sleep(clients::BEAT_EVERY).await;
        start_grpc_clients(&world, grpc, SETTLE, &mut tasks).await?;
        tasks.spawn(audit(world.clone()));
        tasks.spawn(operate(world.clone()));

        let (quarter, mut resident_mib) = (Duration::from_secs(self.minutes * 15), Vec::new());
        let (mut cpu_percent, mut peak_mib, mut cpu_ticks) = (0.0, 0.0, 0);
        for turn in 1..=4 {
            if turn == 3 {
                world.counts.store(false, Relaxed);
                restart(&mut cluster, &world).await?;
            }
            let before: u64 = usages(&cluster)?.iter().map(|usage| usage.cpu_ticks).sum();
            world.counts.store(true, Relaxed);
            tokio::select! {
                () = sleep(quarter) => {}
                Some(ended) = tasks.join_next() => ended??,
            }
            let usages = usages(&cluster)?;
            cpu_ticks += usages.iter().map(|usage| usage.cpu_ticks).sum::<u64>() - before;
            cpu_percent = cpu_ticks as f64 / (quarter * turn).as_secs_f64();
            peak_mib = usages.iter().map(Usage::peak_mib).fold(peak_mib, f64::max);
            let mib = usages.iter().map(Usage::resident_mib).fold(0.0, f64::max);
            eprintln!(
                "{turn}/4: the largest node has {mib:.0} MiB, {} missing",
                world.missing.load(Relaxed)
            );
            resident_mib.push(mib);
        }
        tasks.shutdown().await;
        let per_second = |count: u64| count as f64 / (quarter * 4).as_secs_f64();
        let ms = |quantile| world.delays().value_at_quantile(quantile) as f64 / 1_000.0;
        let missing = world.missing.load(Relaxed);
        let figures = json!({"grpc_clients": grpc, "beating_clients": all - grpc, "services": world.services, "minutes": self.minutes,
            "missing": missing, "audited": world.audited.load(Relaxed), "reconnects": world.reconnects.load(Relaxed),
            "pushes_per_second": per_second(world.pushes.load(Relaxed)), "beats_per_second": per_second(world.beats.load(Relaxed)),
            "config_notices": world.notices.load(Relaxed), "push_p50_ms": ms(0.5), "push_p99_ms": ms(0.99), "cpu_percent": cpu_percent,
            "peak_mib": peak_mib, "quarters_mib": resident_mib,
            // A client turns to the next node in the list, so one node gets all clients of the killed one.
            "moved_kib_each": (resident_mib[3] - resident_mib[1]) * 1_024.0 / (grpc as f64 / 3.0),
            // These clients ignore requests to move, so only the quarters of one half are comparable.
            "growth_mib": (resident_mib[1] - resident_mib[0]).max(resident_mib[3] - resident_mib[2])});
        crate::print(&figures, self.json);
        ensure!(missing == 0, "{missing} living instances were missing");
        Ok(())
    }
}

async fn start_grpc_clients(
    world: &Arc<World>,
    grpc: usize,
    settle: Duration,
    tasks: &mut JoinSet<Result<()>>,
) -> Result<()> {
    // A replacement is two changes, and each is pushed to the subscribers of its service.
    let pushes_each = 2.0 * (grpc * SUBSCRIPTIONS) as f64 / world.services as f64;
    let period = Duration::from_secs_f64(GRPC_CLIENTS as f64 * pushes_each / PUSHES_PER_SECOND);
    for number in 0..grpc {
        tasks.spawn(clients::connect(world.clone(), number, period));
        // 500 clients start in a second.
        if number % 5 == 0 {
            sleep(Duration::from_millis(10)).await;
        }
    }
    sleep(settle).await;
    let absent = (0..grpc).filter(|number| world.living_since(*number).is_none()).count();
    ensure!(absent <= grpc / 10, "{absent} gRPC clients have not registered");
    Ok(())
}

fn usages(cluster: &Cluster) -> Result<Vec<Usage>> {
    let usage = |id| Usage::of(&[cluster.node(id).pid().context("a node has ended")?]);
    cluster.ids().into_iter().map(usage).collect()
}

async fn restart(cluster: &mut Cluster, world: &World) -> Result<()> {
    eprintln!("node {KILLED} is killed");
    cluster.kill(KILLED).await?;
    sleep(DOWN).await;
    cluster.restart(KILLED).await?;
    sleep(SETTLE).await;
    eprintln!(
        "node {KILLED} is back, {} clients have reconnected",
        world.reconnects.load(Relaxed)
    );
    Ok(())
}

/// Reads one service after the other, at the nodes in turn, and counts the living instances that a list lacks.
async fn audit(world: Arc<World>) -> Result<()> {
    let mut members = vec![Vec::new(); world.services];
    for number in (0..world.clients()).filter(|number| !world.is_eureka(*number)) {
        members[world.service_of(number)].push(number);
    }
    for (turn, server) in world.http.iter().cycle().enumerate() {
        sleep(Duration::from_millis(10)).await;
        let Ok(mut connection) = Connection::open(*server).await else {
            continue;
        };
        for service in (turn * 20..).take(20).map(|service| service % world.services) {
            let before: Vec<_> = members[service]
                .iter()
                .map(|number| world.living_since(*number))
                .collect();
            let request = Scenario::List.request(&clients::name(service), 0);
            if !matches!(connection.exchange(&request).await, Ok(200)) {
                break;
            }
            for (number, since) in members[service].iter().zip(before) {
                if since.is_some() && since == world.living_since(*number) {
                    world.audited.fetch_add(1, Relaxed);
                    let is_listed = connection.has_received(&format!(r#""ip":"{}""#, address_of(*number as u64)));
                    world.missing.fetch_add(u64::from(!is_listed), Relaxed);
                }
            }
            sleep(Duration::from_millis(5)).await;
        }
    }
    Ok(())
}

/// Changes a configuration and loads the console's list of services, once a second.
async fn operate(world: Arc<World>) -> Result<()> {
    let (http, server) = (Http::new(), world.http[0]);
    let token = login::token().context("access control is on")?;
    let page = format!("GET /nacos/ui/services HTTP/1.1\r\nHost: 127.0.0.1\r\nCookie: muster_session={token}\r\n\r\n");
    let mut browser = Connection::open(server).await?;
    for turn in 0_usize.. {
        sleep(Duration::from_secs(1)).await;
        let (id, content) = (clients::name(turn % CONFIGS), format!("{turn:02000}"));
        let form = [
            ("group", "fleet"),
            ("dataId", id.as_str()),
            ("content", content.as_str()),
        ];
        let written = http.post_form(&server.to_string(), "/nacos/v1/cs/configs", &form).await;
        // The killed node may have been the leader.
        if world.counts.load(Relaxed) {
            written?.ok()?;
        }
        let status = browser.exchange(page.as_bytes()).await?;
        ensure!(
            status == 200 || !world.counts.load(Relaxed),
            "the console answered {status}"
        );
    }
    Ok(())
}
