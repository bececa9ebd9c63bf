//! The folders of all three members of a cluster that was stopped.
//!
//! A test cannot count on the recorded ports being free. So it moves all members to new ports, as docs/operations/nodes.md allows.

use crate::api::{Api, PASSWORD};
use crate::content::{self, Content, PARTS, ROTATE_KEY};
use crate::fixtures::{self, CLUSTER_ID, cluster_ids, pack, unpack};
use crate::nacos;
use crate::program::Program;
use crate::site::Site;
use crate::standalone::{launch, ready, stop};
use anyhow::{Context, ensure};
use muster_testkit::{Node, PATIENCE, Place, eventually, free_port};
use std::fs;
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// The folder of this fixture in that of a release.
pub const CLUSTER: &str = "cluster";
/// The archive with the data folders `node-ID/data`, and with the files of `cluster init` if the release has that command.
pub const FOLDERS: &str = "folders.tar.gz";
/// Nodes call these addresses until they know the new ones, so no other test can get their ports. Nodes store the address of the name.
const HOSTS: [&str; 3] = ["localhost:4", "127.0.0.9:10", "127.0.0.9:20"];
/// The feature level of the previous release. A cluster raises itself to it, and no further.
const LEVEL: u64 = 7;
const WRITTEN: &str = "/nacos/v1/cs/configs?group=NEW&dataId=written";

/// The nodes end, and their folders are removed, when this value is dropped.
pub struct StoppedCluster {
    pub nodes: Vec<Node>,
    content: Content,
    folder: TempDir,
}

/// Lets a release start a cluster from `cluster init`, readmit a member that has lost its disk, rotate its keys, and stop.
pub(crate) async fn record(program: &Program, fixture: &Path) -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let files = folder.path().join(CLUSTER);
    let out = files.display().to_string();
    program.run(&[&["cluster", "init", "--out", &out][..], &HOSTS].concat())?;
    for place in [".", "node-1", "node-2", "node-3"] {
        fs::write(files.join(place).join("admin-password"), PASSWORD)?;
    }
    let mut places = Vec::new();
    for host in HOSTS {
        let address: std::net::SocketAddr = host.replace("localhost", "127.0.0.1").parse()?;
        places.push(Place {
            ip: address.ip(),
            ..Place::loopback(address.port())
        });
    }
    // A cluster that enforces access control links only with a Nacos that shares its tokens.
    let mut observing = nodes_at(program, folder.path(), places.clone(), &["--set=access.mode=observe"]);
    start(&mut observing).await?;
    nacos::link(&admin(&observing[0]).await?).await?;
    for node in &mut observing {
        stop(node).await?;
    }

    let mut nodes = nodes_at(program, folder.path(), places, &[]);
    start(&mut nodes).await?;
    let api = admin(&nodes[0]).await?;
    let _site = Site::connect(program, &api).await?;
    content::write_basics(&api, 0).await?;

    stop(&mut nodes[2]).await?;
    fs::remove_dir_all(&nodes[2].data_dir)?;
    start(&mut nodes[2..]).await?;
    eventually(PATIENCE, "three voters that have stored an address", || async {
        let status = api.ok("GET /nacos/v3/admin/muster/cluster").await?;
        let members = status["members"].as_array().context("no members")?;
        ensure!(members.iter().all(|it| it["voter"] == true), "{status}");
        ensure!(nodes[1..].iter().all(|node| node.data_dir.join("addresses").exists()));
        Ok(())
    })
    .await?;

    fs::create_dir_all(fixture)?;
    let content = content::read_basics(&api, &PARTS[..1]).await?;
    fixtures::save_content(&content, &nodes[0].log(), fixture)?;
    // The passwords for the site and for Nacos stay encrypted with a key that has been replaced.
    api.ok(ROTATE_KEY).await?;
    for node in &mut nodes {
        stop(node).await?;
    }
    pack(&files, &fixture.join(FOLDERS))
}

/// Returns the nodes whose files are in the folder [`CLUSTER`] of `folder`.
fn nodes_at(program: &Program, folder: &Path, places: Vec<Place>, flags: &[&str]) -> Vec<Node> {
    let node_at = |(id, place)| {
        let mut node = Node::new(id, place, folder);
        let files = folder.join(format!("{CLUSTER}/node-{id}"));
        node.data_dir = files.join("data");
        let settings = Some(files.join("muster.toml")).filter(|file| file.exists());
        let settings = settings.map(|file| format!("--config={}", file.display()));
        program.install(&mut node, &[flags, settings.as_deref().as_slice()].concat());
        node
    };
    (1..).zip(places).map(node_at).collect()
}

async fn start(nodes: &mut [Node]) -> anyhow::Result<()> {
    nodes.iter_mut().try_for_each(launch)?;
    for node in nodes {
        ready(node).await?;
    }
    Ok(())
}

async fn admin(node: &Node) -> anyhow::Result<Api> {
    eventually(PATIENCE, "the login of the administrator", || async {
        let mut api = Api::at(node.address());
        api.log_in("nacos").await?;
        anyhow::Ok(api)
    })
    .await
}

impl StoppedCluster {
    /// Unpacks the folders of `fixture`, and starts no node.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn unpack(program: &Program, fixture: &Path) -> anyhow::Result<Self> {
        let folder = tempfile::tempdir()?;
        unpack(&fixture.join(FOLDERS), &folder.path().join(CLUSTER))?;
        let places: anyhow::Result<Vec<_>> = HOSTS.iter().map(|_| free_port().map(Place::loopback)).collect();
        let places = places?;
        let members = Vec::from_iter(
            (1..)
                .zip(&places)
                .map(|(id, place)| format!("{id}@{}", place.address())),
        );
        let members = format!("--members={}", members.join(","));
        Ok(Self {
            nodes: nodes_at(program, folder.path(), places, &[&members]),
            content: fixtures::content(fixture)?,
            folder,
        })
    }

    /// Returns the unpacked folder.
    pub fn files(&self) -> PathBuf {
        self.folder.path().join(CLUSTER)
    }

    /// Starts two nodes and writes, and then starts the third node. Returns a client of node 1.
    ///
    /// # Errors
    /// Fails if a node lacks data or the id of the cluster, or if the feature level is not that of the previous release.
    pub async fn check(&mut self, fixture: &Path) -> anyhow::Result<Api> {
        start(&mut self.nodes[..2]).await?;
        let first = self.client(&self.nodes[0]).await?;
        let write = format!("POST {WRITTEN}&content=by two");
        eventually(PATIENCE, "two nodes take a write", || first.ok(&write)).await?;
        let id = cluster_id(&first).await?;
        let had_id = fixture.join(CLUSTER_ID).exists();
        if had_id {
            let recorded = fs::read_to_string(fixture.join(CLUSTER_ID))?;
            ensure!(id == recorded.trim(), "the cluster id is {id}, not {recorded}");
        }
        for node in &self.nodes[..2] {
            self.check_node(node, &id).await.with_context(|| node.log_tail())?;
        }

        start(&mut self.nodes[2..]).await?;
        for node in &self.nodes {
            // A node logs an id that is new to it, and from then on refuses the nodes of other clusters.
            let logged = eventually(PATIENCE, "the node has recorded the cluster id", || async {
                let logged = cluster_ids(&node.log());
                ensure!(logged.iter().all(|other| *other == id), "it has logged {logged:?}");
                ensure!(had_id || !logged.is_empty(), "it has logged none");
                Ok(())
            });
            logged.await.with_context(|| node.log_tail())?;
            self.check_node(node, &id).await.with_context(|| node.log_tail())?;
        }
        Ok(first)
    }

    /// Returns a client that is logged in if the cluster has users.
    async fn client(&self, node: &Node) -> anyhow::Result<Api> {
        if content::has_users(&self.content) {
            return admin(node).await;
        }
        Ok(Api::at(node.address()))
    }

    async fn check_node(&self, node: &Node, id: &str) -> anyhow::Result<()> {
        let api = self.client(node).await?;
        // A node is ready without a majority too. When it then finds the others, it answers 503 until it has caught up.
        eventually(PATIENCE, "the node has all data", || self.check_data(&api, node, id)).await?;
        // A node that cannot read its files gets the data from the others, which would hide the failure.
        let log = node.log();
        let is_problem = |line: &&str| line.contains("ERROR") || line.contains("damaged");
        // That error tells of a busy machine.
        let problem = log
            .lines()
            .filter(is_problem)
            .find(|line| !line.contains("stuck_threads"));
        ensure!(problem.is_none(), "node {} logs {problem:?}", node.id);
        Ok(())
    }

    async fn check_data(&self, api: &Api, node: &Node, id: &str) -> anyhow::Result<()> {
        api.wait_for_log().await?;
        content::check(api, &self.content).await?;
        let written = api.ok(&format!("GET {WRITTEN}")).await?;
        ensure!(written == "by two", "node {} serves {written}", node.id);
        ensure!(cluster_id(api).await? == id, "node {} has another cluster id", node.id);
        let level = &api.ok("GET /nacos/v3/admin/muster/cluster").await?["feature_level"];
        ensure!(level["cluster"] == LEVEL, "node {} has the level {level}", node.id);
        Ok(())
    }
}

/// Returns the id in the replicated state, as the log shows it.
async fn cluster_id(api: &Api) -> anyhow::Result<String> {
    eventually(PATIENCE, "the cluster has an id", || async {
        let limits = api.ok("GET /nacos/v3/admin/muster/configs/limits").await?;
        let id: u64 = limits["cluster"].as_str().context("it has none")?.parse()?;
        Ok(format!("{id:016x}"))
    })
    .await
}
