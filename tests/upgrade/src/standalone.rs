//! A node that runs alone.
//!
//! The test kit runs only two clusters at a time, to protect their elections. A single node has no peers that could time out, and with a
//! recorded folder it mostly waits for the Nacos and the site that are gone. So any number of these nodes run at once.

use crate::api::Api;
use crate::program::Program;
use anyhow::{Context, ensure};
use muster_testkit::{Node, PATIENCE, Place, Signal, eventually, free_port};
use tempfile::TempDir;

/// The node ends, and its folder is removed, when this value is dropped.
pub struct Standalone {
    pub node: Node,
    _folder: TempDir,
}

impl Standalone {
    /// Starts a node with an empty data folder, and waits until it is ready.
    ///
    /// # Errors
    /// Fails if it does not become ready.
    pub async fn empty(program: &Program, flags: &[&str]) -> anyhow::Result<Self> {
        Self::prepared(program, flags, |_| Ok(())).await
    }

    /// The same as [`Standalone::empty`], but `prepare` gets the node first, and can fill its data folder.
    ///
    /// # Errors
    /// Fails if `prepare` does, or if the node does not become ready.
    pub async fn prepared(
        program: &Program,
        flags: &[&str],
        prepare: impl FnOnce(&mut Node) -> anyhow::Result<()>,
    ) -> anyhow::Result<Self> {
        Self::without_members(&[], program, flags, prepare).await
    }

    /// The same as [`Standalone::prepared`], for node 1 of a cluster whose `absent` members 2, 3, … do not run.
    pub(crate) async fn without_members(
        absent: &[String],
        program: &Program,
        flags: &[&str],
        prepare: impl FnOnce(&mut Node) -> anyhow::Result<()>,
    ) -> anyhow::Result<Self> {
        let folder = tempfile::tempdir()?;
        let mut node = Node::new(1, Place::loopback(free_port()?), folder.path());
        let addresses = [node.address()].into_iter().chain(absent.iter().cloned());
        let members = Vec::from_iter((1..).zip(addresses).map(|(id, address)| format!("{id}@{address}")));
        let members = format!("--members={}", members.join(","));
        program.install(&mut node, &[flags, &[&members]].concat());
        prepare(&mut node)?;
        let mut standalone = Self { node, _folder: folder };
        standalone.start().await?;
        Ok(standalone)
    }

    /// Returns a client without a login.
    pub fn api(&self) -> Api {
        Api::at(self.node.address())
    }

    /// Starts the stopped node, and waits until it is ready.
    ///
    /// # Errors
    /// Fails with the end of the log if it does not become ready.
    pub async fn start(&mut self) -> anyhow::Result<()> {
        launch(&mut self.node)?;
        ready(&mut self.node).await
    }

    /// Stops the node with SIGTERM, and waits until it has ended.
    ///
    /// # Errors
    /// Fails if it ends with an error, or does not end.
    pub async fn stop(&mut self) -> anyhow::Result<()> {
        stop(&mut self.node).await
    }
}

/// Starts a node with its flags, and does not wait for it.
pub(crate) fn launch(node: &mut Node) -> anyhow::Result<()> {
    node.start(&node.flags.clone().unwrap_or_default())
}

pub(crate) async fn ready(node: &mut Node) -> anyhow::Result<()> {
    let api = Api::at(node.address());
    let ended = eventually(PATIENCE, "the node is ready", || {
        let (ended, api) = (node.exit_status(), &api);
        async move {
            match ended? {
                None => api.ok("GET /health/ready").await.map(|_| None),
                ended => Ok(ended),
            }
        }
    });
    let ended = ended.await.with_context(|| node.log_tail())?;
    ensure!(ended.is_none(), "the node ended with {ended:?}:\n{}", node.log_tail());
    Ok(())
}

pub(crate) async fn stop(node: &mut Node) -> anyhow::Result<()> {
    node.signal(Signal::Term)?;
    let status = node.ended(PATIENCE).await?;
    ensure!(status.success(), "the node ended with {status}:\n{}", node.log_tail());
    Ok(())
}
