//! A `muster` program of any version.

use crate::api::{Api, PASSWORD};
use anyhow::{Context, ensure};
use muster_testkit::{Cluster, Node, cluster_prepared, exit_code};
use std::io::{Seek, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// A released program, or that of this workspace.
#[derive(Clone, Debug)]
pub struct Program {
    path: PathBuf,
}

impl Program {
    pub fn at(path: &Path) -> Self {
        Self { path: path.to_owned() }
    }

    /// Returns the program of this workspace.
    ///
    /// # Errors
    /// Fails if it does not build.
    pub fn current() -> anyhow::Result<Self> {
        muster_testkit::muster().map(Self::at)
    }

    /// Runs a command as a user with the folder `home`, who types [`PASSWORD`] if it asks. Returns its output.
    ///
    /// # Errors
    /// Fails if the exit code is not 0.
    pub fn run_at_home(&self, home: &Path, line: &str) -> anyhow::Result<String> {
        let mut typed = tempfile::tempfile()?;
        writeln!(typed, "{PASSWORD}")?;
        typed.rewind()?;
        let mut command = Command::new(&self.path);
        // A variable such as MUSTER_SERVER would replace the context.
        command.args(line.split(' ')).env_clear().env("HOME", home);
        output_with(command.current_dir(home), typed.into())
    }

    /// Runs a command that asks no server, and returns its output.
    ///
    /// # Errors
    /// Fails if the exit code is not 0.
    pub fn run(&self, arguments: &[&str]) -> anyhow::Result<String> {
        output(Command::new(&self.path).args(arguments))
    }

    /// Runs a command of operators against a node, and returns its output.
    ///
    /// # Errors
    /// Fails if the exit code is not 0.
    pub fn ask(&self, api: &Api, arguments: &[&str]) -> anyhow::Result<String> {
        let mut command = Command::new(&self.path);
        command.args(arguments).args(["--server", &api.address]);
        output(command.envs(api.token.iter().map(|token| ("MUSTER_TOKEN", token))))
    }

    /// Lets `node` run this program from its next start on, with only these flags besides its addresses.
    pub fn install(&self, node: &mut Node, flags: &[&str]) {
        node.program = Some(self.path.clone());
        node.flags = Some(flags.iter().map(|&flag| flag.to_owned()).collect());
    }

    /// Starts a new cluster of this program on loopback.
    ///
    /// # Errors
    /// Fails if the nodes do not become ready.
    pub async fn cluster(&self, nodes: u64, flags: &[&str]) -> anyhow::Result<Cluster> {
        cluster_prepared(nodes, &[], |node| {
            self.install(node, flags);
            Ok(())
        })
        .await
    }
}

/// Runs a command and returns its standard output.
pub(crate) fn output(command: &mut Command) -> anyhow::Result<String> {
    output_with(command, Stdio::null())
}

fn output_with(command: &mut Command, input: Stdio) -> anyhow::Result<String> {
    let line = format!(
        "{:?} {:?}",
        command.get_program(),
        command.get_args().collect::<Vec<_>>()
    );
    let ended = command.stdin(input).output().context(line.clone())?;
    let error = String::from_utf8_lossy(&ended.stderr);
    let printed = String::from_utf8_lossy(&ended.stdout);
    ensure!(
        exit_code(&ended) == Some(0),
        "{line}: {}: {printed}{error}",
        ended.status
    );
    Ok(String::from_utf8(ended.stdout)?)
}
