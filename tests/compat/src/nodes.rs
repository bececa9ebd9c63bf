//! The nodes of a scenario. The scenarios block on the output of programs, so the calls of [`Cluster`] block here, too.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use muster_testkit::{Cluster, Node, Place, Signal, cluster_prepared_at};
use tokio::runtime::{Builder, Runtime};

use crate::scene::logs;

/// How long an election or a shutdown may take. A node that stops gives its clients time to move to another one.
const WITHIN: Duration = Duration::from_secs(60);

/// How the nodes of a cluster are started.
pub(crate) struct Plan {
    /// Also the name of the folder in [`logs`] for data and logs.
    pub(crate) name: &'static str,
    /// Where each node listens. They may share an address, but not a port.
    pub(crate) listen: Vec<Place>,
    /// By how many seconds the wall clock of each node is ahead. Empty if none is.
    pub(crate) skew_s: &'static [i32],
    /// Each as `key=value`.
    pub(crate) settings: Vec<String>,
}

/// A cluster that this program has started. If it enforces access control, it has an administrator.
pub(crate) struct Nodes {
    cluster: Cluster,
    runtime: Runtime,
    bin: PathBuf,
    folder: PathBuf,
}

impl Nodes {
    /// Starts the nodes on empty data and waits until all are ready.
    pub(crate) fn start(bin: &Path, plan: Plan) -> Result<Self> {
        let (start, folder) = (Instant::now(), logs().join(plan.name));
        fs::create_dir(&folder).context("cannot create the folder of the nodes")?;
        let flags: Vec<&str> = plan.settings.iter().flat_map(|setting| ["--set", setting]).collect();
        let prepare = |node: &mut Node| {
            *node = Node::new(node.id, node.place.clone(), &folder);
            node.program = Some(bin.to_owned());
            node.is_test_isolated = true;
            match plan.skew_s.get(node.id as usize - 1) {
                None | Some(0) => Ok(()),
                Some(&seconds) => node.skew_clock(seconds),
            }
        };
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let cluster = runtime.block_on(cluster_prepared_at(plan.listen, &flags, prepare))?;
        println!("{} are ready after {:.1?}", plan.name, start.elapsed());
        Ok(Self {
            cluster,
            runtime,
            bin: bin.to_owned(),
            folder,
        })
    }

    pub(crate) fn addresses(&self) -> Vec<String> {
        self.cluster.addresses()
    }

    /// Runs a command of operators against the first node, and returns what it prints. Logins are kept for the next command.
    pub(crate) fn operate(&self, arguments: &[&str], input: &str) -> Result<String> {
        let mut muster = Command::new(&self.bin);
        muster.env("MUSTER_SERVER", self.cluster.address(1));
        muster.env("HOME", &self.folder);
        operate(muster, arguments, input)
    }

    pub(crate) fn leader(&self) -> Result<u64> {
        self.runtime.block_on(self.cluster.leader(WITHIN))
    }

    /// Ends a node with SIGKILL.
    pub(crate) fn kill(&mut self, id: u64) -> Result<()> {
        println!("killing node {id}");
        self.runtime.block_on(self.cluster.kill(id))
    }

    /// Sends SIGTERM and does not wait for the end.
    pub(crate) fn stop(&mut self, id: u64) -> Result<()> {
        println!("stopping node {id}");
        self.cluster.node_mut(id).signal(Signal::Term)
    }

    /// Starts a node again. One that was told to stop must end first.
    pub(crate) fn restart(&mut self, id: u64) -> Result<()> {
        let node = self.cluster.node_mut(id);
        if node.is_running() {
            let status = self.runtime.block_on(node.ended(WITHIN))?;
            ensure!(status.success(), "node {id} failed to stop: {status}");
        }
        let start = Instant::now();
        self.runtime.block_on(self.cluster.restart(id))?;
        println!("node {id} is ready again after {:.1?}", start.elapsed());
        Ok(())
    }
}

impl Drop for Nodes {
    /// Prints the nodes that have ended, which may explain failed steps.
    fn drop(&mut self) {
        for id in self.cluster.running() {
            if let Ok(Some(status)) = self.cluster.node_mut(id).exit_status() {
                println!("  node {id} has ended: {status}");
            }
        }
    }
}

/// Runs a command of operators with a line of input, and returns what it prints.
pub(crate) fn operate(mut muster: Command, arguments: &[&str], input: &str) -> Result<String> {
    let mut process = muster
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .with_context(|| format!("cannot start {}", muster.get_program().display()))?;
    // Commands that ask nothing do not read it.
    let _ = writeln!(process.stdin.take().context("the input is piped")?, "{input}");
    let output = process.wait_with_output().context("cannot wait for a command")?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "muster {}: {}",
        arguments.join(" "),
        error.trim()
    );
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
