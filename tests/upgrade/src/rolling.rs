//! Upgrades a cluster of the previous release node by node while it serves, and rolls it back.
#![allow(clippy::print_stdout, reason = "a program for the terminal")]

use crate::api::Api;
use crate::load::Load;
use crate::program::Program;
use anyhow::{Context, ensure};
use muster_sdk::{Instance, Naming};
use muster_testkit::{Cluster, PATIENCE, Publisher, Spec, Subscriber, eventually};
use std::net::Ipv4Addr;
use std::time::Duration;

const NODES: [u64; 3] = [1, 2, 3];
/// Snapshots are written and read during the test.
const FLAGS: &[&str] = &["--set=raft.snapshot_every_entries=200"];

/// Upgrades a cluster of the release `old`, rolls it back, upgrades it again, and finishes the upgrade.
///
/// # Errors
/// Says in which step a guarantee is broken. The folders and logs of the nodes are kept.
pub async fn run(old: &Program) -> anyhow::Result<()> {
    let new = Program::current()?;
    let mut cluster = old.cluster(3, FLAGS).await?;
    let ended = upgrade_and_roll_back(&mut cluster, old, &new).await;
    if ended.is_err() {
        cluster.keep_folder();
        println!(
            "the folders and logs of the nodes are in {}",
            cluster.folder().display()
        );
    }
    ended
}

async fn upgrade_and_roll_back(cluster: &mut Cluster, old: &Program, new: &Program) -> anyhow::Result<()> {
    let old_level = level(cluster, 1).await?;
    let write = new.ask(&Api::of(cluster, 1), &["config", "set", "early", "--content", "1"]);
    ensure!(
        write.as_ref().is_err_and(|it| it.to_string().contains("cannot plan")),
        "the new command line at an old node: {write:?}"
    );
    let mut clients = Clients::start(cluster).await?;
    for (what, program) in [("upgraded", new), ("rolled back", old), ("upgraded again", new)] {
        for id in NODES {
            replace(cluster, id, program, FLAGS).await?;
            // The last one is the node that stops next.
            for leader in [id, (id + 1) % 3 + 1, id % 3 + 1] {
                lead(cluster, leader).await?;
                clients.load.progress().await?;
            }
            if what == "upgraded" && id == 1 {
                send_snapshot(cluster, 1, 3).await?;
                send_snapshot(cluster, 2, 1).await?;
                println!("an upgraded node has sent a snapshot to an old one, and has received one");
            }
            let rounds = clients.check(cluster).await?;
            let now = level(cluster, id).await?;
            ensure!(now == old_level, "the feature level is {now} before `finish-upgrade`");
            println!("node {id} is {what}: all nodes have the writes of {rounds} rounds");
        }
    }
    finish(cluster, &mut clients, old, old_level, new).await?;
    for leader in NODES {
        lead(cluster, leader).await?;
        clients.load.progress().await?;
    }
    let rounds = clients.check(cluster).await?;
    println!("the upgrade is finished: all nodes have the writes of {rounds} rounds");
    Ok(())
}

/// Finishes the upgrade. If that raises the feature level above `old_level`, the old program must refuse a data folder from then on, and
/// leave it as it is. Otherwise it must still serve.
async fn finish(
    cluster: &mut Cluster,
    clients: &mut Clients,
    old: &Program,
    old_level: u64,
    new: &Program,
) -> anyhow::Result<()> {
    new.ask(&Api::of(cluster, 1), &["cluster", "finish-upgrade"])?;
    eventually(PATIENCE, "node 3 has the newest level", || async {
        let level = &cluster.status(3).await?["feature_level"];
        ensure!(level["cluster"] == level["known"], "{level}");
        Ok(())
    })
    .await?;
    if level(cluster, 3).await? == old_level {
        replace(cluster, 3, old, FLAGS).await?;
        clients.load.progress().await?;
        clients.check(cluster).await?;
    } else {
        cluster.stop(3).await?;
        old.install(cluster.node_mut(3), FLAGS);
        cluster.start(3)?;
        let ended = cluster.node_mut(3).ended(PATIENCE).await?;
        ensure!(!ended.success(), "the old program accepts the data folder");
    }
    replace(cluster, 3, new, FLAGS).await
}

/// Returns the feature level of the cluster, as a node knows it.
async fn level(cluster: &Cluster, id: u64) -> anyhow::Result<u64> {
    let status = cluster.status(id).await?;
    status["feature_level"]["cluster"].as_u64().context("no feature level")
}

/// Stops a node, and starts it with `program`.
async fn replace(cluster: &mut Cluster, id: u64, program: &Program, flags: &[&str]) -> anyhow::Result<()> {
    if cluster.node(id).is_running() {
        cluster.stop(id).await?;
    }
    let logged = cluster.node(id).log().len();
    program.install(cluster.node_mut(id), flags);
    cluster.restart(id).await?;
    cluster.voters(PATIENCE).await?;
    // A node that cannot read its files gets the data from the others, which would hide the failure.
    let log = cluster.node(id).log();
    let problem = log[logged..]
        .lines()
        .find(|line| line.contains("ERROR") || line.contains("damaged"));
    problem.map_or(Ok(()), |line| Err(anyhow::anyhow!("node {id} logs: {line}")))
}

/// Stops node `to` until the leader `from` has purged the entries that it lacks.
async fn send_snapshot(cluster: &mut Cluster, from: u64, to: u64) -> anyhow::Result<()> {
    lead(cluster, from).await?;
    cluster.stop(to).await?;
    let written = |cluster: &Cluster| cluster.node(from).log().matches("snapshot written").count();
    let before = written(cluster);
    // The first one may have begun before the stop, and the log is purged a moment after the second.
    for count in before + 1..=before + 3 {
        eventually(PATIENCE, &format!("node {from} writes a snapshot"), || async {
            ensure!(written(cluster) >= count, "it has not");
            Ok(())
        })
        .await?;
    }
    let logged = cluster.node(to).log().len();
    cluster.restart(to).await?;
    let has_received = cluster.node(to).log()[logged..].contains("snapshot received");
    ensure!(has_received, "node {to} has caught up without a snapshot");
    Ok(())
}

async fn lead(cluster: &Cluster, id: u64) -> anyhow::Result<()> {
    eventually(PATIENCE, &format!("node {id} leads"), || async {
        let leader = cluster.leader(PATIENCE).await?;
        if leader != id {
            let transfer = format!("POST /nacos/v3/admin/muster/cluster/transfer-leader?to={id}");
            Api::of(cluster, leader).ok(&transfer).await?;
        }
        ensure!(leader == id, "node {leader} leads");
        Ok(())
    })
    .await
}

/// The applications that use the cluster.
struct Clients {
    load: Load,
    beating: Publisher,
    _connected: (Naming, muster_sdk::Registration),
    subscriber: Subscriber,
}

impl Clients {
    async fn start(cluster: &Cluster) -> anyhow::Result<Self> {
        let admin = Api::of(cluster, 1).first_admin().await?;
        let mut nodes = NODES.map(|id| Api::of(cluster, id));
        for api in &mut nodes {
            api.token.clone_from(&admin.token);
        }
        let load = Load::start(&nodes).await?;
        let specs = NODES.map(|id| Spec::ephemeral("beating", &format!("127.0.0.{id}"), 9));
        let every = Duration::from_secs(2);
        let naming = Naming::new(cluster.addresses())?;
        let registration = naming.register("connected", Instance::new("127.0.0.1", 9)).await?;
        Ok(Self {
            load,
            beating: Publisher::start(cluster.http(), &cluster.addresses(), specs.to_vec(), every).await?,
            _connected: (naming, registration),
            subscriber: Subscriber::bind(Ipv4Addr::LOCALHOST.into()).await?,
        })
    }

    /// Checks what each node has, and that it pushes what another node has received. Returns the rounds of the writers.
    async fn check(&self, cluster: &Cluster) -> anyhow::Result<usize> {
        let rounds = self.load.check().await?;
        for id in NODES {
            let node = cluster.v1(id);
            eventually(PATIENCE, &format!("node {id} lists the living instances"), || async {
                let (beating, connected) = (node.list("beating").await?, node.list("connected").await?);
                ensure!(beating.healthy == self.beating.published().collect(), "{beating:?}");
                ensure!(connected.healthy.len() == 1, "{connected:?}");
                Ok(())
            })
            .await?;
            let spec = Spec::ephemeral(&format!("pushed-{id}-{rounds}"), "127.0.0.1", 9);
            node.subscribe(&spec.service, "127.0.0.1", self.subscriber.port).await?;
            cluster.v1(id % 3 + 1).register(&spec).await?.ok()?;
            let has_it =
                |push: &muster_testkit::Push| push.service.ends_with(&spec.service) && !push.list.all.is_empty();
            self.subscriber.until(PATIENCE, has_it).await?;
        }
        Ok(rounds)
    }
}
