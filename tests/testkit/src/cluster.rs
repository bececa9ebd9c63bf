//! Several nodes that form a cluster.

use crate::http::Http;
use crate::login;
use crate::node::{Node, Place, Signal};
use crate::ports::free_port;
use crate::v1::V1;
use crate::wait::{PATIENCE, Waiting, eventually};
use anyhow::{Context, bail, ensure};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tempfile::TempDir;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

/// Clusters that run at the same time in a process. The machine may be small, but most of the time the tests wait for leases
/// and elections.
const CLUSTERS_AT_ONCE: usize = 2;

/// The shared key of every cluster.
const CLUSTER_KEY: &str = "6d7573746572206d7573746572206d7573746572206d7573746572206d757374";

/// The nodes of a test, their folders and their logs. All nodes end when this value is dropped. If the test fails, it prints
/// their logs.
pub struct Cluster {
    nodes: BTreeMap<u64, Node>,
    /// Flags of every node.
    arguments: Vec<String>,
    /// The founders with their present addresses, for `--members`.
    founders: Vec<u64>,
    folder: TempDir,
    http: Http,
    _turn: OwnedSemaphorePermit,
}

/// Starts a cluster of `count` nodes on loopback and waits until all are ready.
///
/// # Errors
/// Fails if the nodes do not start or do not become ready.
pub async fn cluster(count: u64) -> anyhow::Result<Cluster> {
    let places = (0..count).map(|_| loopback()).collect::<Result<_, _>>()?;
    cluster_at(places, &[]).await
}

/// Starts a cluster of nodes 1, 2, … at the given places, with further flags, and waits until all are ready.
///
/// # Errors
/// Fails if the nodes do not start or do not become ready.
pub async fn cluster_at(places: Vec<Place>, arguments: &[&str]) -> anyhow::Result<Cluster> {
    found(places, arguments, &[], |_| Ok(())).await
}

/// Starts a cluster of `count` nodes on loopback, with further flags, and waits until all are ready. `prepare` gets each node
/// before its first start, and can change its folder or its environment.
///
/// # Errors
/// Fails if the nodes do not start or do not become ready, or if `prepare` fails.
pub async fn cluster_prepared(
    count: u64,
    arguments: &[&str],
    prepare: impl FnMut(&mut Node) -> anyhow::Result<()>,
) -> anyhow::Result<Cluster> {
    let places = (0..count).map(|_| loopback()).collect::<Result<_, _>>()?;
    found(places, arguments, &[], prepare).await
}

/// The same as [`cluster_prepared`], for nodes 1, 2, … at the given places.
///
/// # Errors
/// Fails as [`cluster_prepared`].
pub async fn cluster_prepared_at(
    places: Vec<Place>,
    arguments: &[&str],
    prepare: impl FnMut(&mut Node) -> anyhow::Result<()>,
) -> anyhow::Result<Cluster> {
    found(places, arguments, &[], prepare).await
}

/// Starts a cluster on loopback whose nodes start one after the other, with these delays, and waits until all are ready.
///
/// # Errors
/// Fails if the nodes do not start or do not become ready.
pub async fn cluster_staggered(delays: &[Duration]) -> anyhow::Result<Cluster> {
    let places = delays.iter().map(|_| loopback()).collect::<Result<_, _>>()?;
    found(places, &[], delays, |_| Ok(())).await
}

/// A node without a delay starts at once.
async fn found(
    places: Vec<Place>,
    arguments: &[&str],
    delays: &[Duration],
    prepare: impl FnMut(&mut Node) -> anyhow::Result<()>,
) -> anyhow::Result<Cluster> {
    static TURN: LazyLock<Arc<Semaphore>> = LazyLock::new(|| {
        // All clients of a process send the same token, which belongs to one cluster.
        let at_once = if login::is_enforced() { 1 } else { CLUSTERS_AT_ONCE };
        Arc::new(Semaphore::new(at_once))
    });
    let turn = TURN.clone().acquire_owned().await?;
    let folder = tempfile::tempdir()?;
    let nodes = (1..)
        .zip(places)
        .map(|(id, place)| (id, Node::new(id, place, folder.path())));
    let mut nodes: BTreeMap<_, _> = nodes.collect();
    nodes.values_mut().try_for_each(prepare)?;
    let key = folder.path().join("cluster.key");
    std::fs::write(&key, CLUSTER_KEY)?;
    std::fs::set_permissions(&key, Permissions::from_mode(0o600))?;
    let mut cluster = Cluster {
        founders: nodes.keys().copied().collect(),
        nodes,
        // If a flag occurs twice, the last one counts.
        arguments: [
            format!("--cluster-key={}", key.display()),
            format!("--set={}", login::setting()),
        ]
        .into_iter()
        .chain(arguments.iter().map(|&it| it.to_owned()))
        .collect(),
        folder,
        http: Http::new(),
        _turn: turn,
    };
    let delays = delays.iter().copied().chain(std::iter::repeat(Duration::ZERO));
    let mut starts: Vec<_> = delays.zip(cluster.ids()).collect();
    starts.sort_unstable();
    let begun = Instant::now();
    for (delay, id) in starts {
        tokio::time::sleep_until(begun + delay).await;
        cluster.start(id)?;
    }
    for id in cluster.ids() {
        cluster.ready(id).await?;
    }
    // The token of another cluster is refused here, or does not matter. Its test may still need it.
    let address = cluster.address(1);
    let members = cluster.http.get(&address, "/nacos/v1/core/cluster/nodes", &[]).await;
    if members?.status == 403 {
        login::act_as_admin(&cluster.http, cluster.node(1)).await?;
    }
    cluster.voters(PATIENCE).await?;
    Ok(cluster)
}

fn loopback() -> anyhow::Result<Place> {
    free_port().map(Place::loopback)
}

impl Cluster {
    pub fn ids(&self) -> Vec<u64> {
        self.nodes.keys().copied().collect()
    }

    /// The ids of the nodes that run.
    pub fn running(&self) -> Vec<u64> {
        self.nodes
            .values()
            .filter(|node| node.is_running())
            .map(|node| node.id)
            .collect()
    }

    /// # Panics
    /// Panics if there is no such node.
    pub fn node(&self, id: u64) -> &Node {
        self.nodes.get(&id).expect("the test names nodes that it made")
    }

    /// # Panics
    /// Panics if there is no such node.
    pub fn node_mut(&mut self, id: u64) -> &mut Node {
        self.nodes.get_mut(&id).expect("the test names nodes that it made")
    }

    /// `ip:port` of a node.
    pub fn address(&self, id: u64) -> String {
        self.node(id).address()
    }

    /// Returns `ip:port` for the gRPC clients of a node.
    pub fn grpc_address(&self, id: u64) -> String {
        self.node(id).grpc_address()
    }

    /// Returns `ip:port` for the gRPC clients of each node.
    pub fn grpc_addresses(&self) -> Vec<String> {
        self.nodes.values().map(Node::grpc_address).collect()
    }

    /// `ip:port` of all nodes.
    pub fn addresses(&self) -> Vec<String> {
        self.nodes.values().map(Node::address).collect()
    }

    pub fn http(&self) -> &Http {
        &self.http
    }

    /// Returns a client of one node that makes the calls of 1.x clients.
    pub fn v1(&self, id: u64) -> V1 {
        V1::new(self.http.clone(), self.address(id))
    }

    fn members(&self) -> String {
        let members: Vec<_> = self
            .founders
            .iter()
            .map(|id| format!("{id}@{}", self.address(*id)))
            .collect();
        members.join(",")
    }

    /// Starts a stopped node, and does not wait for it.
    ///
    /// # Errors
    /// Fails if the process cannot be started.
    pub fn start(&mut self, id: u64) -> anyhow::Result<()> {
        let mut arguments = vec!["--members".to_owned(), self.members()];
        arguments.extend_from_slice(self.node(id).flags.as_ref().unwrap_or(&self.arguments));
        self.node_mut(id).start(&arguments)
    }

    /// As [`Cluster::start`], without the list of members.
    ///
    /// # Errors
    /// Fails if the process cannot be started.
    pub fn start_alone(&mut self, id: u64) -> anyhow::Result<()> {
        let arguments = self.arguments.clone();
        self.node_mut(id).start(&arguments)
    }

    /// Gives another node an address and a folder, and does not start it.
    ///
    /// # Errors
    /// Fails if no port is free.
    pub fn prepare(&mut self, id: u64) -> anyhow::Result<()> {
        if !self.nodes.contains_key(&id) {
            self.nodes.insert(id, Node::new(id, loopback()?, self.folder.path()));
        }
        Ok(())
    }

    /// Starts a node that is not a founder. It waits until it is added to the cluster.
    ///
    /// # Errors
    /// Fails if the process cannot be started.
    pub fn start_joining(&mut self, id: u64) -> anyhow::Result<()> {
        self.prepare(id)?;
        let peers = self.founders.iter().filter(|&&founder| founder != id);
        let mut members: Vec<_> = peers.map(|peer| format!("{peer}@{}", self.address(*peer))).collect();
        members.push(format!("{id}@{}", self.address(id)));
        let mut arguments = vec!["--members".to_owned(), members.join(",")];
        arguments.extend(self.arguments.iter().cloned());
        self.node_mut(id).start(&arguments)
    }

    /// Waits until a node is ready.
    ///
    /// # Errors
    /// Fails if the node ends, or is not ready within 30 s.
    pub async fn ready(&mut self, id: u64) -> anyhow::Result<()> {
        let address = self.address(id);
        let http = self.http.clone();
        let node = self.node_mut(id);
        let waiting = Waiting::start();
        loop {
            if let Some(status) = node.exit_status()? {
                bail!("node {id} ended with {status}:\n{}", node.log_tail());
            }
            let answer = http.get(&address, "/health/ready", &[]).await;
            if answer.as_ref().is_ok_and(|answer| answer.status == 200) {
                return Ok(());
            }
            if waiting.time() > PATIENCE {
                bail!("node {id} is not ready within {PATIENCE:?}: {answer:?}");
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Kills a node with `kill -9`.
    ///
    /// # Errors
    /// Fails if the node does not run.
    pub async fn kill(&mut self, id: u64) -> anyhow::Result<()> {
        let node = self.node_mut(id);
        node.signal(Signal::Kill)?;
        node.ended(PATIENCE).await.map(drop)
    }

    /// Kills several nodes at once with `kill -9`.
    ///
    /// # Errors
    /// Fails if one of them does not run.
    pub async fn kill_all(&mut self) -> anyhow::Result<()> {
        for node in self.nodes.values_mut().filter(|node| node.is_running()) {
            node.signal(Signal::Kill)?;
        }
        for node in self.nodes.values_mut().filter(|node| node.is_running()) {
            node.ended(PATIENCE).await?;
        }
        Ok(())
    }

    /// Stops a node with SIGTERM, and waits until it has ended.
    ///
    /// # Errors
    /// Fails if it ends with an error, or does not end.
    pub async fn stop(&mut self, id: u64) -> anyhow::Result<()> {
        let node = self.node_mut(id);
        node.signal(Signal::Term)?;
        let status = node.ended(PATIENCE).await?;
        ensure!(status.success(), "node {id} ended with {status}:\n{}", node.log_tail());
        Ok(())
    }

    /// Starts a stopped node, and waits until it is ready.
    ///
    /// # Errors
    /// Fails if the node does not become ready.
    pub async fn restart(&mut self, id: u64) -> anyhow::Result<()> {
        self.start(id)?;
        self.ready(id).await
    }

    /// Starts all nodes that do not run, and waits until every node is ready.
    ///
    /// # Errors
    /// Fails if a node does not become ready.
    pub async fn start_all(&mut self) -> anyhow::Result<()> {
        for id in self.ids() {
            if !self.node(id).is_running() {
                self.start(id)?;
            }
        }
        for id in self.ids() {
            self.ready(id).await?;
        }
        Ok(())
    }

    /// Gives a stopped node another port. It keeps its folder.
    ///
    /// # Errors
    /// Fails if no port is free.
    pub fn move_to_another_port(&mut self, id: u64) -> anyhow::Result<()> {
        self.node_mut(id).place.port = free_port()?;
        Ok(())
    }

    /// Deletes the folder of a stopped node, as if it had a new disk.
    ///
    /// # Errors
    /// Fails if the folder cannot be deleted.
    pub fn empty(&mut self, id: u64) -> anyhow::Result<()> {
        let folder = &self.node(id).data_dir;
        std::fs::remove_dir_all(folder).with_context(|| folder.display().to_string())
    }

    /// Returns the folder with the folders and logs of all nodes.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Keeps the folders and logs when the cluster ends, so that somebody can look for the reason of a failure.
    pub fn keep_folder(&mut self) {
        self.folder.disable_cleanup(true);
    }

    /// Removes a node from this list, and ends it. Call this after the cluster has removed it.
    pub fn forget(&mut self, id: u64) {
        self.founders.retain(|founder| *founder != id);
        self.nodes.remove(&id);
    }

    /// Returns the status of the cluster, as this node sees it.
    ///
    /// # Errors
    /// Fails if the node does not answer.
    pub async fn status(&self, id: u64) -> anyhow::Result<Value> {
        let answer = self
            .http
            .get(&self.address(id), "/nacos/v3/admin/muster/cluster", &[])
            .await?;
        answer.ok()?.json()
    }

    /// Returns the metrics of a node, each in a line of its own.
    ///
    /// # Errors
    /// Fails if the node does not answer.
    pub async fn metrics(&self, id: u64) -> anyhow::Result<String> {
        let answer = self.http.get(&self.address(id), "/metrics", &[]).await?;
        Ok(answer.ok()?.body)
    }

    /// Waits until all running nodes name the same leader, which runs. Returns it.
    ///
    /// # Errors
    /// Fails after `deadline`.
    pub async fn leader(&self, deadline: Duration) -> anyhow::Result<u64> {
        let running = self.running();
        self.leader_among(&running, deadline).await
    }

    /// The same as [`Cluster::leader`], for these nodes only.
    ///
    /// # Errors
    /// Fails after `deadline`.
    pub async fn leader_among(&self, ids: &[u64], deadline: Duration) -> anyhow::Result<u64> {
        eventually(deadline, "one leader", || async {
            let mut named = None;
            for id in ids {
                let leader = self.status(*id).await?["leader"].as_u64().context("no leader")?;
                ensure!(ids.contains(&leader), "{id} still names {leader}");
                ensure!(
                    named.is_none_or(|other| other == leader),
                    "{id} names {leader}, another {named:?}"
                );
                named = Some(leader);
            }
            named.context("nobody was asked")
        })
        .await
    }

    /// Waits until every running node sees all nodes as voters. A founder that starts late is first a learner. Until it votes, the
    /// cluster needs all others.
    ///
    /// # Errors
    /// Fails after `deadline`.
    pub async fn voters(&self, deadline: Duration) -> anyhow::Result<()> {
        eventually(deadline, "all nodes vote", || async {
            for id in self.running() {
                let status = self.status(id).await?;
                let members = status["members"].as_array().context("no members")?;
                let voters: Vec<_> = members.iter().filter(|it| it["voter"] == true).collect();
                ensure!(voters.len() == self.nodes.len(), "node {id} sees the voters {voters:?}");
            }
            Ok(())
        })
        .await
    }

    /// Waits until all running nodes have the same digest of ephemeral instances, and have applied the same entries.
    ///
    /// # Errors
    /// Fails after `deadline`, and names the digests.
    pub async fn converged(&self, deadline: Duration) -> anyhow::Result<()> {
        eventually(deadline, "equal digests", || async {
            let mut seen = Vec::new();
            for id in self.running() {
                let status = self.status(id).await?;
                seen.push((status["digest"].clone(), status["applied_index"].clone()));
            }
            ensure!(!seen[0].0.is_null(), "no digest is shown");
            ensure!(seen.iter().all(|it| *it == seen[0]), "they differ: {seen:?}");
            Ok(())
        })
        .await
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.print_logs();
        }
    }
}

impl Cluster {
    /// Prints the end of all logs. Call this in tests that return an error. A test that panics prints them by itself.
    pub fn print_logs(&self) {
        for node in self.nodes.values() {
            eprintln!("--- node {} at {}:\n{}", node.id, node.address(), node.log_tail());
        }
    }
}
