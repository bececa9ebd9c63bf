//! Three nodes and their disks, and a fourth node for membership changes.

use anyhow::{Context, ensure};
use hyper::Method;
use muster_power::{Disk, Faults, Loss, Random};
use muster_testkit::{Cluster, Node, PATIENCE, Signal, cluster_prepared};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;

/// The member that is added and removed.
pub(crate) const FOURTH: u64 = 4;

/// Each takes up to 30 s.
const READY_WAITS: u32 = 4;

/// Several snapshots and checkpoints in each round, and a new leader soon after a start.
const SETTINGS: [&str; 8] = [
    "raft.heartbeat_ms=100",
    "raft.election_min_ms=400",
    "raft.election_max_ms=800",
    "raft.snapshot_every_entries=150",
    "persistent.checkpoint_every_ms=150",
    "http.write_timeout_ms=1500",
    "membership.ping_every_ms=200",
    "membership.dead_after_ms=1000",
];

pub(crate) struct Rig {
    pub(crate) cluster: Cluster,
    disks: BTreeMap<u64, Disk>,
    /// The length of each log that has been read.
    logs_read: BTreeMap<u64, usize>,
    starts: usize,
}

impl Rig {
    pub(crate) async fn new(further: &[String]) -> anyhow::Result<Self> {
        let settings = SETTINGS.iter().copied().chain(further.iter().map(String::as_str));
        let arguments: Vec<_> = settings.flat_map(|setting| ["--set", setting]).collect();
        let mut disks = BTreeMap::new();
        let cluster = cluster_prepared(3, &arguments, |node| {
            disks.insert(node.id, on_a_disk(node)?);
            Ok(())
        })
        .await?;
        Ok(Self {
            cluster,
            disks,
            logs_read: BTreeMap::new(),
            starts: 0,
        })
    }

    pub(crate) fn founders(&self) -> [u64; 3] {
        [1, 2, 3]
    }

    pub(crate) fn disk(&self, id: u64) -> &Disk {
        &self.disks[&id]
    }

    pub(crate) fn tell(&self, id: u64, faults: &Faults) -> anyhow::Result<()> {
        self.disk(id).tell(faults)
    }

    /// Kills nodes at once. Ignores nodes that have already exited.
    pub(crate) async fn kill(&mut self, ids: &[u64]) -> anyhow::Result<()> {
        for id in ids {
            let node = self.cluster.node_mut(*id);
            if node.is_running() && node.exit_status()?.is_none() {
                node.signal(Signal::Kill)?;
            }
        }
        for id in ids {
            let node = self.cluster.node_mut(*id);
            if node.is_running() {
                node.ended(PATIENCE).await?;
            }
        }
        Ok(())
    }

    /// Simulates a power failure of nodes at once.
    pub(crate) async fn lose_power(&mut self, ids: &[u64], random: &mut Random) -> anyhow::Result<Loss> {
        self.kill(ids).await?;
        let mut loss = Loss::default();
        for id in ids {
            let disk = self.disk(*id);
            loss += disk.lose_power(random).with_context(|| format!("node {id}"))?;
            disk.tell(&Faults::default())?;
        }
        Ok(loss)
    }

    /// The third node changes its key, or turns encryption on or off.
    pub(crate) fn start(&mut self, ids: &[u64]) -> anyhow::Result<()> {
        if ids.contains(&3) {
            self.starts += 1;
            write_keys(self.cluster.node(3), self.starts)?;
        }
        ids.iter().try_for_each(|id| self.cluster.start(*id))
    }

    pub(crate) async fn ready(&mut self, ids: &[u64]) -> anyhow::Result<()> {
        for id in ids {
            let mut waits = 1;
            while let Err(error) = self.cluster.ready(*id).await {
                // a node may be slow on a busy machine, but one that has exited has refused to start
                ensure!(self.cluster.node(*id).is_running() && waits < READY_WAITS, error);
                waits += 1;
            }
        }
        Ok(())
    }

    /// Empties the disks of all nodes and starts them. Does not wait until they are ready.
    pub(crate) async fn begin_anew(&mut self) -> anyhow::Result<()> {
        let founders = self.founders();
        self.kill(&founders).await?;
        for id in founders {
            self.disk(id).empty()?;
        }
        self.start(&founders)
    }

    /// Starts the fourth node with an empty disk. It waits until it is added to the group.
    pub(crate) fn start_fourth(&mut self) -> anyhow::Result<()> {
        self.cluster.prepare(FOURTH)?;
        let disk = on_a_disk(self.cluster.node_mut(FOURTH))?;
        disk.empty()?;
        self.disks.insert(FOURTH, disk);
        self.cluster.start_joining(FOURTH)
    }

    /// Kills the fourth node and discards its disk.
    pub(crate) async fn forget_fourth(&mut self) -> anyhow::Result<()> {
        self.kill(&[FOURTH]).await?;
        self.disk(FOURTH).tell(&Faults::default())?;
        self.cluster.forget(FOURTH);
        Ok(())
    }

    /// Asks node `at` to add or remove the fourth node. Returns the status.
    pub(crate) fn change_members(
        &self,
        at: u64,
        add: bool,
    ) -> impl Future<Output = anyhow::Result<u16>> + Send + use<> {
        let (http, address) = (self.cluster.http().clone(), self.cluster.address(at));
        let place = self.cluster.node(FOURTH).place.clone();
        async move {
            let peer = format!("{}:{}", place.ip, place.port + muster_testkit::PEER_OFFSET);
            let (id, client) = (FOURTH.to_string(), place.address());
            let added = [
                ("id", id.as_str()),
                ("client_address", &client),
                ("peer_address", &peer),
            ];
            let (method, parameters) = if add {
                (Method::POST, &added[..])
            } else {
                (Method::DELETE, &added[..1])
            };
            let path = "/nacos/v3/admin/muster/cluster/members";
            Ok(http.call(method, &address, path, parameters).await?.status)
        }
    }

    pub(crate) async fn status(&self, id: u64) -> anyhow::Result<Value> {
        self.cluster.status(id).await
    }

    /// Returns what a node has logged since the last call.
    pub(crate) fn new_log(&mut self, id: u64) -> anyhow::Result<String> {
        let log = self.cluster.node(id).log();
        let read = self.logs_read.insert(id, log.len()).unwrap_or(0);
        log.get(read..).map(str::to_owned).context("a log became shorter")
    }

    pub(crate) fn folder(&self) -> &Path {
        self.cluster.folder()
    }

    pub(crate) fn keep(&mut self) {
        self.cluster.keep_folder();
    }

    /// Checks that the shim tracks all nodes. Without it, a round would prove nothing.
    pub(crate) fn is_tracked(&self) -> anyhow::Result<()> {
        for id in self.founders() {
            let seen = self.disk(id).seen()?;
            ensure!(seen.syncs > 0 && seen.writes > 0, "node {id} is not tracked: {seen:?}");
        }
        Ok(())
    }
}

fn on_a_disk(node: &mut Node) -> anyhow::Result<Disk> {
    // the node creates its data folder below the tracked root, so that its name can be lost too
    let disk = Disk::new(node.data_dir.with_extension("root"))?;
    node.data_dir = disk.root().join("data");
    node.environment = disk.environment()?;
    if node.id > 1 {
        let file = write_keys(node, 0)?;
        node.environment.push(("MUSTER_STORAGE__KEY_FILE".to_owned(), file));
    }
    Ok(disk)
}

/// Writes the key file of a node, and returns its path. It is not on the disk that loses power.
fn write_keys(node: &Node, turn: usize) -> anyhow::Result<String> {
    let mut lines = ["1".repeat(64), "2".repeat(64)].to_vec();
    lines.rotate_left(turn % 2);
    if turn % 3 == 2 {
        lines.insert(0, "none".to_owned());
    }
    let file = node.data_dir.parent().context("no root")?.with_extension("key");
    std::fs::write(&file, lines.join("\n"))?;
    Ok(file.display().to_string())
}
