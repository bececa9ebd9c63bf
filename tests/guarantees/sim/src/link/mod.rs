//! The world `link`: three nodes replace a fake Nacos, while operators write on both sides and things fail.
//!
//! The seed chooses the version of Nacos, and the [`EPISODES`]. These must hold:
//! - No living instance leaves a list, and a disabled one stays disabled. Nacos may lack copies while it fails or starts.
//! - No content is lost without being named. Some writes have no condition, so a change between the link's read and such a
//!   write can be replaced. The run counts those.
//! - A restore or a loss of data on one side does not reach the other one, until a person decides.
//! - When `status` says that Nacos is not needed, both sides are equal.

mod cases;
mod clients;
mod cluster;
mod episodes;
mod items;
mod ledger;
mod member_cases;
mod members;
mod stage;
mod wire;

pub use episodes::EPISODES;

use crate::random::Random;
use anyhow::ensure;
use clients::{Client, Clients};
use cluster::Cluster;
use muster_admin_model::migration::Side;
use muster_link::GrpcTls;
use muster_runtime::Clock;
use muster_storage::testing::FaultyDisk;
use muster_testkit::nacos::{FakeNacos, VERSIONS};
use muster_transport::memory::Network;
use stage::Stage;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::sleep;
use wire::{Remote, Weather};

pub const WORLD: (&str, &str) = ("link", "the migration from a fake Nacos");
const WALL_START_MS: u64 = 1_790_000_000_000;
const DRAWN_EPISODES: usize = 5;

pub struct Outcome {
    pub simulated_ms: u64,
    pub summary: String,
    pub violation: Option<String>,
}

/// Runs a seed with these episodes. Without any, the seed draws them.
pub fn run(seed: u64, episodes: &[String]) -> Outcome {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build();
    let mut random = Random::new(seed, "link");
    let mut episodes: Vec<_> = episodes.iter().map(String::as_str).collect();
    if episodes.is_empty() {
        episodes.extend((0..DRAWN_EPISODES).map(|_| *random.pick(&EPISODES)));
    }
    let version = VERSIONS[seed as usize % VERSIONS.len()];
    runtime.expect("a runtime without I/O needs nothing").block_on(async {
        let stage = set_up(version, random).await;
        let ended = tokio::select! {
            ended = migrate(&stage, &episodes) => ended,
            ended = stage.watch_lists() => ended,
            ended = stage.watch_conflicts() => ended,
        };
        let (writes, overtaken) = (
            stage.writes.load(Ordering::Relaxed),
            stage.remote().ledger.lock().overtaken,
        );
        Outcome {
            simulated_ms: stage.now_ms(),
            summary: format!(
                "Nacos {version}, {}; {writes} writes, {overtaken} overtaken",
                episodes.join(",")
            ),
            violation: ended.err().map(|error| format!("{error:#}")),
        }
    })
}

async fn set_up(version: &str, mut random: Random) -> Stage {
    let mut nacos = FakeNacos::new(version);
    if random.one_in(2) {
        nacos.answer_not_found_with_500();
    }
    let cluster = Cluster {
        network: Network::new(),
        clock: Clock::manual(WALL_START_MS),
        disks: std::array::from_fn(|_| FaultyDisk::new(random.draw())),
        remote: Arc::new(Remote {
            nacos: nacos.into(),
            weather: Weather::Calm.into(),
            members: Default::default(),
            ledger: Default::default(),
            random: random.into(),
        }),
    };
    let sides = [Side::Nacos, Side::Nacos, Side::Nacos, Side::Muster]
        .into_iter()
        .enumerate();
    let clients: Vec<_> = sides.map(|(number, side)| Client::new(number + 1, side)).collect();
    let clients = Arc::new(Clients(clients.into()));
    let start = |id| cluster.start(id, Arc::default());
    let (first, second, own) = tokio::join!(start(1), start(2), cluster.start(3, clients.clone()));
    Stage {
        begun: cluster.clock.now(),
        nodes: parking_lot::Mutex::new([(1, first), (2, second), (3, own.clone())].into()),
        cluster,
        own,
        clients,
        muster_lists: false.into(),
        nacos_lists: false.into(),
        is_first_disabled: false.into(),
        writes: 0.into(),
    }
}

async fn migrate(stage: &Stage, episodes: &[&str]) -> anyhow::Result<()> {
    // Health checks need sockets.
    let naming = &stage.own.core.naming;
    naming
        .set_switch(&stage.cluster.context(), "healthCheckEnabled", "false")
        .await?;
    stage.write_for(2).await;
    let has_grpc = stage.remote().nacos.lock().has_grpc();
    if has_grpc {
        let first = stage.clients.0.lock()[0].clone();
        first.write(stage.remote(), "PUT", false);
    }
    let (muster, nacos) = (stage.values(Side::Muster), stage.values(Side::Nacos));
    let plan = stage
        .own
        .link
        .start(wire::source(), GrpcTls::AsHttp, &stage.request())
        .await?;
    for item in items::ITEMS
        .iter()
        .filter(|item| !muster[item].is_empty() && nacos[item].is_empty())
    {
        let names = |note: &String| {
            note.contains("written to Nacos")
                && (note.contains(&format!("/{}:", item.id())) || note.contains(&format!(" {}:", item.id())))
        };
        ensure!(
            plan.notes.iter().any(names),
            "the plan names what is written to Nacos: {:?} lacks {item:?}",
            plan.notes
        );
    }
    let record = stage
        .own
        .core
        .persistent
        .value("link/nacos")
        .map(|it| it.value)
        .unwrap_or_default();
    let record: serde_json::Value = serde_json::from_slice(&record)?;
    ensure!(
        record["login"][0] == "nacos" && record["login"][1] != "nacos",
        "the password is encrypted: {record}"
    );
    stage.settle_and_decide().await?;
    sleep(Duration::from_secs(3)).await;
    stage.is_first_disabled.store(has_grpc, Ordering::Relaxed);
    stage.muster_lists.store(true, Ordering::Relaxed);
    stage.nacos_lists.store(true, Ordering::Relaxed);
    for episode in episodes {
        tracing::info!(episode, at_ms = stage.now_ms(), "episode");
        stage.play(episode).await?;
    }
    tracing::info!(at_ms = stage.now_ms(), "finishing");
    stage.finish().await
}
