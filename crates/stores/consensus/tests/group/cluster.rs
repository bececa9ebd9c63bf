//! A cluster of members in one thread, with in-memory disks and an in-memory network that can be partitioned.
//!
//! The tests run on tokio's paused clock, with the timeouts of the product. Election timeouts are random, so runs differ.

use bytes::Bytes;
use muster_consensus::testing::Journal;
use muster_consensus::{Committed, Config, Consensus, Files, Level, ProposeError, Role, StartError, Status};
use muster_model::{Member, MemberId};
use muster_runtime::{Clock, Shutdown, Tasks, keep_to_one_thread};
use muster_storage::testing::FaultyDisk;
use muster_storage::{Disk, Done, Identity, RealDisk};
use muster_transport::memory::{MemoryTransport, Network};
use std::collections::BTreeMap;
use std::future::Future;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;
use tokio::sync::oneshot;

pub(crate) const SOON: Duration = Duration::from_secs(30);
/// Longer than the time after which a silent leader counts as lost: twice the longest election timeout (1 s).
pub(crate) const SILENCE: Duration = Duration::from_millis(2_500);

pub(crate) struct Cluster {
    pub(crate) network: Network,
    /// If set, the members use real files in this folder instead of `disks`.
    real_folder: Option<TempDir>,
    pub(crate) clock: Clock,
    pub(crate) founders: Vec<Member>,
    /// Changes the settings of every node that starts.
    pub(crate) configure: fn(&mut Config),
    /// A node without an entry gets an empty disk when it starts.
    pub(crate) disks: BTreeMap<u64, FaultyDisk>,
    /// Nodes without an entry know the newest level.
    pub(crate) known_levels: BTreeMap<u64, Level>,
    pub(crate) nodes: BTreeMap<u64, Node>,
}

pub(crate) struct Node {
    pub(crate) consensus: Consensus,
    pub(crate) transport: Arc<MemoryTransport>,
    pub(crate) journal: Journal,
    pub(crate) tasks: Tasks,
}

pub(crate) fn member(id: u64) -> Member {
    Member {
        id: MemberId(id),
        client_address: format!("10.0.0.{id}:8848"),
        peer_address: format!("10.0.0.{id}:9849"),
    }
}

pub(crate) fn command(text: &str) -> Bytes {
    Bytes::copy_from_slice(text.as_bytes())
}

/// Calls `look` until it returns a value.
pub(crate) async fn eventually<T, F: Future<Output = Option<T>>>(what: &str, mut look: impl FnMut() -> F) -> T {
    let looking = async {
        loop {
            if let Some(found) = look().await {
                return found;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(SOON, looking)
        .await
        .unwrap_or_else(|_| panic!("never: {what}"))
}

/// Keeps all work in the thread of the test, and returns a clock that follows tokio's. A paused clock would not wait for
/// other threads.
pub(crate) fn simulated_clock() -> Clock {
    keep_to_one_thread(true);
    Clock::manual(1_700_000_000_000)
}

/// Starts a write to a Raft log, and waits until it is synced. In one thread, `RaftLog::close` does not wait for that.
pub(crate) async fn synced(write: impl FnOnce(Done) -> std::io::Result<()>) {
    let (done, result) = oneshot::channel();
    write(Box::new(|written| done.send(written).unwrap())).unwrap();
    result.await.unwrap().unwrap();
}

/// Returns the paths of the files in `folder`.
pub(crate) fn files(disk: &FaultyDisk, folder: &Path) -> Vec<PathBuf> {
    let names = disk.list(folder).unwrap();
    names.iter().map(|name| folder.join(name)).collect()
}

impl Cluster {
    pub(crate) fn new(size: u64) -> Self {
        Self {
            network: Network::new(),
            real_folder: None,
            clock: simulated_clock(),
            founders: (1..=size).map(member).collect(),
            configure: |_| {},
            disks: BTreeMap::new(),
            known_levels: BTreeMap::new(),
            nodes: BTreeMap::new(),
        }
    }

    /// For tests that move or delete folders. An in-memory disk has only files.
    pub(crate) fn on_real_files(size: u64) -> Self {
        Self {
            real_folder: Some(tempfile::tempdir().unwrap()),
            ..Self::new(size)
        }
    }

    /// Restarts the running nodes. All data folders then lack the id of their cluster, as they do below feature level 5.
    pub(crate) async fn restart_without_ids(&mut self) {
        let running: Vec<_> = self.nodes.keys().copied().collect();
        self.crash_all().await;
        for id in self.disks.keys().copied() {
            let (disk, folder) = (self.disk(id), self.data_dir(id));
            let mut identity = Identity::load(&*disk, &folder).unwrap().unwrap();
            (identity.cluster, identity.is_strict) = (None, false);
            identity.store(&*disk, &folder).unwrap();
        }
        for id in running {
            self.start(id).await;
        }
    }

    pub(crate) async fn started(size: u64) -> Self {
        let mut cluster = Self::new(size);
        cluster.start_all(size).await;
        cluster
    }

    pub(crate) async fn start_all(&mut self, size: u64) {
        let cluster = self;
        for id in 1..=size {
            cluster.start(id).await;
        }
        cluster.leader().await;
        // The leader's first entries can replace those of a founder. One that is cut off before that would never have been a member.
        eventually("all have applied an entry of the leader", || async {
            (1..=size).all(|id| cluster.status(id).applied_index > 0).then_some(())
        })
        .await;
        // A founder that started after the first election joins later.
        let all: Vec<_> = (1..=size).collect();
        for id in 1..=size {
            cluster.voters(id, &all).await;
        }
    }

    pub(crate) fn data_dir(&self, id: u64) -> PathBuf {
        let folder = self.real_folder.as_ref().map_or(Path::new("/data"), TempDir::path);
        folder.join(id.to_string())
    }

    /// Returns the disk of a member that has started before.
    pub(crate) fn disk(&self, id: u64) -> Arc<dyn Disk> {
        match self.real_folder {
            Some(_) => Arc::new(RealDisk),
            None => Arc::new(self.disks[&id].mount()),
        }
    }

    /// Gives a stopped member an empty disk.
    pub(crate) fn replace_disk(&mut self, id: u64) {
        self.disks.insert(id, FaultyDisk::new(id)).unwrap();
    }

    pub(crate) async fn start(&mut self, id: u64) {
        self.start_at(member(id)).await.unwrap();
    }

    pub(crate) async fn start_at(&mut self, local: Member) -> Result<(), StartError> {
        let id = local.id;
        let mut config = Config::new(self.data_dir(id.0), local, self.founders.clone());
        (self.configure)(&mut config);
        if self.real_folder.is_none() {
            self.disks.entry(id.0).or_insert_with(|| FaultyDisk::new(id.0));
        }
        let transport = self.network.join(id);
        let journal = Journal::knowing(self.known_levels.get(&id.0).copied().unwrap_or(Level::NEWEST));
        let tasks = Tasks::new(Shutdown::new());
        let files = Files::open(self.disk(id.0), &config).await?;
        let consensus = Consensus::start(
            files,
            config,
            transport.clone(),
            Arc::new(journal.clone()),
            self.clock.clone(),
            &tasks,
        )
        .await?;
        let node = Node {
            consensus,
            transport,
            journal,
            tasks,
        };
        self.nodes.insert(id.0, node);
        Ok(())
    }

    /// Stops a node without a leader transfer, because it is removed from the network first.
    pub(crate) async fn crash(&mut self, id: u64) {
        let node = self.nodes.remove(&id).unwrap();
        self.network.leave(MemberId(id));
        node.consensus.stop().await;
        assert!(node.tasks.ended_within(SOON).await, "tasks of {id} go on");
    }

    /// Stops a node in order, so that a leader hands over.
    pub(crate) async fn shut_down(&mut self, id: u64) {
        let consensus = self.nodes.remove(&id).unwrap().consensus;
        consensus.step_down(self.soon()).await;
        consensus.stop().await;
        self.network.leave(MemberId(id));
    }

    /// Removes all nodes from the network at once, so that there is no further election, and stops them.
    pub(crate) async fn crash_all(&mut self) {
        let ids: Vec<_> = self.nodes.keys().copied().collect();
        ids.iter().for_each(|id| self.network.leave(MemberId(*id)));
        for id in ids {
            self.crash(id).await;
        }
    }

    pub(crate) fn delay_all_links(&self, round_trip: Duration) {
        for from in &self.founders {
            for to in self.founders.iter().filter(|to| to.id != from.id) {
                self.network.delay(from.id, to.id, round_trip / 2);
            }
        }
    }

    pub(crate) fn node(&self, id: u64) -> &Consensus {
        &self.nodes[&id].consensus
    }

    pub(crate) fn status(&self, id: u64) -> Status {
        self.node(id).status()
    }

    pub(crate) fn soon(&self) -> std::time::Instant {
        self.clock.now() + SOON
    }

    /// Waits for a leader that a majority follows.
    pub(crate) async fn leader(&self) -> u64 {
        self.leader_but(0).await
    }

    pub(crate) async fn leader_but(&self, not: u64) -> u64 {
        eventually("a leader", || async {
            let leader = self
                .nodes
                .keys()
                .copied()
                .find(|id| *id != not && self.status(*id).role == Role::Leader)?;
            let followed = self
                .nodes
                .keys()
                .filter(|id| self.status(**id).leader == Some(MemberId(leader)))
                .count();
            (followed * 2 > self.status(leader).members.iter().filter(|member| member.voter).count()).then_some(leader)
        })
        .await
    }

    pub(crate) async fn follower(&self) -> u64 {
        self.follower_of(self.leader().await)
    }

    /// Crashes a follower, and removes it from the group. Returns it and the leader.
    pub(crate) async fn remove_crashed_follower(&mut self) -> (u64, u64) {
        let removed = self.follower().await;
        self.crash(removed).await;
        let leader = self.leader().await;
        let removing = self.node(leader).remove_member(MemberId(removed), self.soon());
        removing.await.unwrap();
        (removed, leader)
    }

    /// Returns a running member that is not `leader`.
    pub(crate) fn follower_of(&self, leader: u64) -> u64 {
        *self.nodes.keys().find(|id| **id != leader).unwrap()
    }

    pub(crate) async fn propose(&self, at: u64, text: &str) -> Result<Committed, ProposeError> {
        self.node(at).propose(command(text), self.soon()).await
    }

    pub(crate) async fn holds(&self, id: u64, expected: &[&str]) {
        let expected: Vec<_> = expected.iter().map(|text| command(text)).collect();
        eventually("all commands applied", || async {
            (self.nodes[&id].journal.commands() == expected).then_some(())
        })
        .await;
    }

    /// Waits until all running nodes have applied the longest log.
    pub(crate) async fn settled(&self) {
        let last = self.nodes.keys().map(|id| self.status(*id).last_log_index).max();
        let has_all = |id: &u64| Some(self.status(*id).applied_index) >= last;
        eventually("all entries applied", || async {
            self.nodes.keys().all(has_all).then_some(())
        })
        .await;
    }

    pub(crate) async fn voters(&self, id: u64, expected: &[u64]) {
        eventually("these voters", || async {
            let voters: Vec<_> = self
                .status(id)
                .members
                .iter()
                .filter(|m| m.voter)
                .map(|m| m.member.id.0)
                .collect();
            (voters == expected).then_some(())
        })
        .await;
    }

    pub(crate) async fn stop(self) {
        for (_, node) in self.nodes {
            node.consensus.stop().await;
            assert!(node.tasks.ended_within(SOON).await);
        }
    }
}
