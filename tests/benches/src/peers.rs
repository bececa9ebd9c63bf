//! Servers that a benchmark starts and stops, each with its own folders and ports.

mod etcd;
mod eureka;
mod nacos;

use crate::push::{Http, now};
use crate::usage::Usage;
use anyhow::{Context, Result, bail, ensure};
use clap::ValueEnum;
use muster_testkit::{Cluster, Node, PATIENCE, SDK_OFFSET, cluster_prepared, free_port};
use std::fs::File;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;

const LOOK_EVERY: Duration = Duration::from_millis(50);
const GUIDED_PROGRAM: &str = "target/guided/muster";
const LOG: &str = "log";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, ValueEnum)]
pub enum Peer {
    /// muster, built with the same profile as the benchmark.
    Muster,
    /// muster with profile-guided optimisation: `BUILD_PROFILE=dist deploy/build.sh target/guided`.
    Guided,
    /// Another program of muster, such as an earlier release: `--baseline`.
    Baseline,
    /// r-nacos, built as its releases are: `cargo install rnacos --locked`.
    Rnacos,
    /// Nacos 3.1: `tests/compat/nacos/server.sh 3.1.0`.
    Nacos,
    /// Spring Cloud's Eureka server: `tests/compat/install.sh eureka-server`.
    Eureka,
    /// etcd, for persistent writes: a package of Debian or conda-forge.
    Etcd,
    /// A server that always returns the same answer: `constant`.
    Constant,
}

impl Peer {
    pub fn name(self) -> &'static str {
        match self {
            Self::Muster => "muster",
            Self::Guided => "muster, profile-guided",
            Self::Baseline => "baseline",
            Self::Etcd => "etcd",
            Self::Rnacos => "r-nacos",
            Self::Nacos => "nacos",
            Self::Eureka => "eureka",
            Self::Constant => "constant",
        }
    }
}

/// A server or a cluster, which runs until this value is dropped.
pub struct Running {
    pub name: &'static str,
    pub http: Vec<SocketAddr>,
    pub grpc: Vec<SocketAddr>,
    pub pids: Vec<u32>,
    /// The nodes of muster, for benchmarks that restart them.
    pub cluster: Option<Cluster>,
    /// For servers in Java: how long at most to call it until its rate is stable.
    pub warming: Option<Duration>,
    programs: Vec<Program>,
}

/// A process that answers HTTP at a port, and gRPC at this port + 1000.
pub struct Program {
    pub http: SocketAddr,
    pub grpc: SocketAddr,
    command: Command,
    child: Child,
    folder: TempDir,
}

impl Drop for Program {
    fn drop(&mut self) {
        // Nothing can be done if this fails.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Program {
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    fn log(&self) -> String {
        let log = std::fs::read(self.folder.path().join(LOG)).unwrap_or_default();
        String::from_utf8_lossy(&log).into_owned()
    }

    /// Returns whether the server accepts registrations. It listens earlier, but loads its data and elects a leader first. A
    /// server that needs a login refuses only when it has loaded.
    fn takes_instances(&self) -> bool {
        if TcpStream::connect(self.grpc).is_err() {
            return false;
        }
        let instance = "/nacos/v1/ns/instance?serviceName=bench-begins&ip=127.0.0.1&port=80&ephemeral=true";
        let Ok(mut http) = Http::connect(self.http) else {
            return false;
        };
        ["POST", "DELETE"]
            .iter()
            .all(|method| matches!(http.exchange(method, instance), Ok((200 | 403, _))))
    }

    async fn answers(&mut self, within: Duration, is_ready: fn(&Self) -> bool) -> Result<()> {
        let begun = now();
        while begun.elapsed() < within {
            if let Some(status) = self.child.try_wait()? {
                bail!("it ended with {status}:\n{}", self.log());
            }
            if is_ready(self) {
                return Ok(());
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
        bail!("it does not answer within {within:?}:\n{}", self.log())
    }

    /// Stops it with SIGTERM.
    ///
    /// # Errors
    /// Fails if it does not end within [`PATIENCE`].
    pub async fn stop(&mut self) -> Result<()> {
        let asked = Command::new("kill").arg(self.child.id().to_string()).status()?;
        ensure!(asked.success(), "kill: {asked}");
        let begun = now();
        while begun.elapsed() < PATIENCE {
            if self.child.try_wait()?.is_some() {
                return Ok(());
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
        bail!("it does not end within {PATIENCE:?}")
    }
}

/// Starts a program that answers HTTP at `port`, in its own folder.
///
/// # Errors
/// Fails if it does not start, or does not answer within [`PATIENCE`].
pub async fn start_program(command: Command, port: u16) -> Result<Program> {
    start_within(command, port, PATIENCE, Program::takes_instances).await
}

/// Starts Nacos without data. `compat` is the folder of the compatibility tests. It uses a free port if `port` is `None`.
/// `settings` are like `-Dnacos.core.auth.enabled=true`.
///
/// # Errors
/// Fails if Nacos is not installed, or does not start.
pub async fn start_nacos(compat: &Path, port: Option<u16>, settings: &[&str]) -> Result<Program> {
    let script = nacos::installed(compat)?;
    let port = port.map_or_else(nacos::port, Ok)?;
    let mut command = nacos::command(&script, port);
    command.args(settings);
    let program = start_within(command, port, nacos::READY_WITHIN, Program::takes_instances).await;
    program.context("Nacos, which wants Java")
}

async fn start_within(
    command: Command,
    port: u16,
    within: Duration,
    is_ready: fn(&Program) -> bool,
) -> Result<Program> {
    let mut program = spawn(command, port)?;
    program.answers(within, is_ready).await?;
    Ok(program)
}

fn spawn(mut command: Command, port: u16) -> Result<Program> {
    let folder = tempfile::tempdir()?;
    let log = File::create(folder.path().join(LOG))?;
    command
        .current_dir(folder.path())
        .stdin(Stdio::null())
        .stdout(log.try_clone()?)
        .stderr(log);
    let child = command
        .spawn()
        .with_context(|| command.get_program().display().to_string())?;
    Ok(Program {
        http: loopback(port),
        grpc: loopback(port + SDK_OFFSET),
        command,
        child,
        folder,
    })
}

impl From<Program> for Running {
    fn from(program: Program) -> Self {
        Self {
            http: vec![program.http],
            grpc: vec![program.grpc],
            pids: vec![program.child.id()],
            name: "server",
            cluster: None,
            warming: None,
            programs: vec![program],
        }
    }
}

/// How to start the servers.
#[derive(Clone, Debug)]
pub struct Starts {
    /// The number of nodes of muster and etcd. The other servers run alone.
    pub nodes: u64,
    /// The settings of muster's nodes, as `name=value`.
    pub settings: Vec<String>,
    /// The program of r-nacos.
    pub rnacos: PathBuf,
    pub etcd: PathBuf,
    /// The other program of muster.
    pub baseline: Option<PathBuf>,
    /// The folder of the compatibility tests, which have installed Nacos.
    pub compat: PathBuf,
    /// The folder in which Spring Cloud's Eureka server is installed.
    pub eureka: PathBuf,
    /// How long at most servers in Java are called before they are measured.
    pub warming: Duration,
}

impl Starts {
    /// # Errors
    /// Fails if one of them cannot be started, as far as this can be known in advance.
    pub fn check(&self, peers: &[Peer]) -> Result<()> {
        let runs = |program: &Path, hint: &'static str| Command::new(program).arg("--version").output().context(hint);
        for peer in peers {
            match peer {
                Peer::Muster | Peer::Constant => {}
                Peer::Guided => drop(runs(
                    Path::new(GUIDED_PROGRAM),
                    "the program that `BUILD_PROFILE=dist deploy/build.sh target/guided` writes",
                )?),
                Peer::Baseline => ensure!(self.baseline.is_some(), "--baseline names no program"),
                Peer::Rnacos => drop(runs(
                    &self.rnacos,
                    "r-nacos; `cargo install rnacos --locked` installs it",
                )?),
                Peer::Etcd => drop(runs(&self.etcd, "etcd; Debian and conda-forge have it")?),
                Peer::Nacos => drop(nacos::installed(&self.compat)?),
                Peer::Eureka => drop(eureka::installed(&self.eureka)?),
            }
        }
        Ok(())
    }

    /// # Errors
    /// Fails if it does not start, or does not answer in time.
    pub async fn start(&self, peer: Peer) -> Result<Running> {
        match peer {
            Peer::Muster => self.muster(None).await,
            Peer::Guided => self.muster(Some(&GUIDED_PROGRAM.into())).await,
            Peer::Baseline => self.muster(self.baseline.as_ref()).await,
            Peer::Etcd => etcd::start(&self.etcd, self.nodes).await,
            Peer::Rnacos => self.rnacos().await,
            Peer::Nacos => self.nacos().await,
            Peer::Eureka => self.eureka().await,
            Peer::Constant => constant().await,
        }
    }

    async fn muster(&self, program: Option<&PathBuf>) -> Result<Running> {
        let arguments: Vec<&str> = self.settings.iter().flat_map(|it| ["--set", it.as_str()]).collect();
        let prepare = |node: &mut Node| {
            node.program = program.cloned();
            Ok(())
        };
        let cluster = cluster_prepared(self.nodes, &arguments, prepare).await?;
        let parsed = |addresses: Vec<String>| -> Result<Vec<SocketAddr>> {
            addresses.iter().map(|it| Ok(it.parse()?)).collect()
        };
        Ok(Running {
            http: parsed(cluster.addresses())?,
            grpc: parsed(cluster.grpc_addresses())?,
            pids: pids_of(&cluster),
            name: "muster",
            cluster: Some(cluster),
            warming: None,
            programs: Vec::new(),
        })
    }

    async fn rnacos(&self) -> Result<Running> {
        let port = free_port()?;
        let mut command = Command::new(&self.rnacos);
        command
            .env("RNACOS_HTTP_PORT", port.to_string())
            .env("RNACOS_GRPC_PORT", (port + SDK_OFFSET).to_string())
            .env("RNACOS_HTTP_CONSOLE_PORT", free_port()?.to_string())
            .env("RUST_LOG", "warn");
        // The data folders are inside this folder.
        command
            .env("RNACOS_DATA_DIR", "data")
            .env("RNACOS_CONFIG_DB_DIR", "data");
        let program = start_program(command, port).await;
        Ok(program.context("r-nacos")?.into())
    }

    async fn nacos(&self) -> Result<Running> {
        Ok(Running {
            warming: Some(self.warming),
            ..start_nacos(&self.compat, None, &[]).await?.into()
        })
    }

    async fn eureka(&self) -> Result<Running> {
        let (folder, port) = (eureka::installed(&self.eureka)?, free_port()?);
        let command = eureka::command(&folder, port);
        let program = start_within(command, port, nacos::READY_WITHIN, eureka::is_ready).await;
        Ok(Running {
            warming: Some(self.warming),
            ..program.context("the Eureka server, which wants Java")?.into()
        })
    }
}

async fn constant() -> Result<Running> {
    let port = free_port()?;
    let mut command = Command::new(std::env::current_exe()?);
    command.args([
        "constant",
        &loopback(port).to_string(),
        &loopback(port + SDK_OFFSET).to_string(),
    ]);
    Ok(start_program(command, port).await?.into())
}

fn pids_of(cluster: &Cluster) -> Vec<u32> {
    let running = cluster.running().into_iter();
    running.filter_map(|id| cluster.node(id).pid()).collect()
}

fn loopback(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}

impl Running {
    /// Returns servers that somebody else has started, by their main addresses.
    pub fn at(http: Vec<SocketAddr>, pids: Vec<u32>) -> Self {
        let grpc = |http: &SocketAddr| SocketAddr::new(http.ip(), http.port().saturating_add(SDK_OFFSET));
        Self {
            grpc: http.iter().map(grpc).collect(),
            http,
            pids,
            name: "server",
            cluster: None,
            warming: None,
            programs: Vec::new(),
        }
    }

    /// # Errors
    /// Fails unless this is a cluster of muster with a leader and a follower.
    pub async fn kill_follower(&mut self) -> Result<()> {
        let cluster = self.cluster.as_mut().context("only muster has followers")?;
        let leader = cluster.leader(PATIENCE).await?;
        let follower = cluster.running().into_iter().find(|id| *id != leader);
        cluster.kill(follower.context("no follower runs")?).await?;
        self.pids = pids_of(cluster);
        Ok(())
    }

    /// Kills the servers, and starts them with their data. Does not wait until they are ready.
    ///
    /// # Errors
    /// Fails if one cannot be started.
    pub async fn kill_and_start_all(&mut self) -> Result<()> {
        self.pids.clear();
        if let Some(cluster) = &mut self.cluster {
            cluster.kill_all().await?;
            cluster.ids().into_iter().try_for_each(|id| cluster.start(id))?;
            self.pids = pids_of(cluster);
        }
        for program in &mut self.programs {
            program.child.kill()?;
            program.child.wait()?;
            program.child = program.command.spawn()?;
            self.pids.push(program.pid());
        }
        Ok(())
    }

    /// # Errors
    /// Fails if a process has ended.
    pub fn usage(&self) -> Result<Usage> {
        ensure!(!self.pids.is_empty(), "no process runs");
        Usage::of(&self.pids)
    }
}
