//! A node as a process.

use crate::binary::muster;
use crate::ports::SDK_OFFSET;
use crate::wait::Waiting;
use anyhow::{Context, ensure};
use std::fs::{File, OpenOptions};
use std::io::Read;
use std::net::IpAddr;
use std::path::PathBuf;
use std::process::{Child, ChildStdin, Command, ExitStatus, Stdio};
use std::time::Duration;

/// The default log level, whatever the environment of the tests contains.
const LOG_LEVELS: &str = "info";
/// The lines of a log that are printed when a test fails.
const LOG_LINES_SHOWN: usize = 60;

/// The addresses of a node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Place {
    pub ip: IpAddr,
    /// The main port. The other ports are derived from it.
    pub port: u16,
    /// The network namespace of the node. `None`: that of the test.
    pub namespace: Option<String>,
}

impl Place {
    /// `ip:port` of the main port.
    pub fn address(&self) -> String {
        format!("{}:{}", self.ip, self.port)
    }

    /// Returns `ip:port` for gRPC clients.
    pub fn grpc_address(&self) -> String {
        format!("{}:{}", self.ip, self.port + SDK_OFFSET)
    }
}

/// A signal for a process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Signal {
    /// Stop in order.
    Term,
    /// Stop at once.
    Kill,
    /// Pause.
    Stop,
    /// Continue after a pause.
    Continue,
}

/// A member of a cluster: its folder, its addresses and, while it runs, its process.
#[derive(Debug)]
pub struct Node {
    pub id: u64,
    pub place: Place,
    pub data_dir: PathBuf,
    /// Environment variables for the next start.
    pub environment: Vec<(String, String)>,
    /// The program for the next start. `None`: that of this workspace.
    pub program: Option<PathBuf>,
    /// Flags for the next start, instead of those that the cluster gives to all nodes: its key, the access mode and those of the test.
    pub flags: Option<Vec<String>>,
    log: PathBuf,
    running: Option<Running>,
}

#[derive(Debug)]
struct Running {
    child: Child,
    /// The node stops when this pipe closes, so that no node outlives the test.
    _leash: Option<ChildStdin>,
}

impl Node {
    pub(crate) fn new(id: u64, place: Place, folder: &std::path::Path) -> Self {
        Self {
            id,
            place,
            data_dir: folder.join(format!("node-{id}")),
            environment: Vec::new(),
            program: None,
            flags: None,
            log: folder.join(format!("node-{id}.log")),
            running: None,
        }
    }

    /// `ip:port` of the main port.
    pub fn address(&self) -> String {
        self.place.address()
    }

    /// Returns `ip:port` for gRPC clients.
    pub fn grpc_address(&self) -> String {
        self.place.grpc_address()
    }

    pub fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Returns the id of its process, while it runs.
    pub fn pid(&self) -> Option<u32> {
        self.running.as_ref().map(|running| running.child.id())
    }

    /// Starts the process, and does not wait until the node is ready.
    pub(crate) fn start(&mut self, arguments: &[String]) -> anyhow::Result<()> {
        ensure!(self.running.is_none(), "node {} runs already", self.id);
        let log = self.open_log()?;
        let program = self.program.as_deref().map_or_else(|| muster(), Ok)?;
        let mut command = match &self.place.namespace {
            None => Command::new(program),
            Some(namespace) => {
                // `ip netns exec` replaces itself by the program, so this is the process id of the node.
                let mut command = Command::new("ip");
                command.args(["netns", "exec", namespace]).arg(program);
                command
            }
        };
        command
            .arg("server")
            .args([
                "--id",
                &self.id.to_string(),
                "--listen",
                &self.address(),
                "--end-with-stdin",
            ])
            .args(["--log", LOG_LEVELS])
            .arg("--data-dir")
            .arg(&self.data_dir)
            .args(arguments)
            .envs(self.environment.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::piped())
            .stdout(log.try_clone()?)
            .stderr(log);
        let mut child = command.spawn().with_context(|| format!("{command:?}"))?;
        let leash = child.stdin.take();
        self.running = Some(Running { child, _leash: leash });
        Ok(())
    }

    fn open_log(&self) -> anyhow::Result<File> {
        let opened = OpenOptions::new().create(true).append(true).open(&self.log);
        opened.with_context(|| self.log.display().to_string())
    }

    /// Returns the memory of the process.
    ///
    /// # Errors
    /// Fails if the node does not run, or if the system does not tell.
    pub fn resident_bytes(&self) -> anyhow::Result<u64> {
        let running = self.running.as_ref();
        let running = running.with_context(|| format!("node {} does not run", self.id))?;
        let status = std::fs::read_to_string(format!("/proc/{}/status", running.child.id()))?;
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
        let kibibytes = line
            .and_then(|rest| rest.trim().split(' ').next())
            .context("no VmRSS")?;
        Ok(kibibytes.parse::<u64>()? * 1024)
    }

    /// # Errors
    /// Fails if the node does not run.
    pub fn signal(&mut self, signal: Signal) -> anyhow::Result<()> {
        let running = self
            .running
            .as_mut()
            .with_context(|| format!("node {} does not run", self.id))?;
        if signal == Signal::Kill {
            return Ok(running.child.kill()?);
        }
        let name = match signal {
            Signal::Term => "-TERM",
            Signal::Stop => "-STOP",
            Signal::Continue => "-CONT",
            Signal::Kill => "-KILL",
        };
        let status = Command::new("kill")
            .args([name, &running.child.id().to_string()])
            .status()?;
        ensure!(status.success(), "kill {name}: {status}");
        Ok(())
    }

    /// Waits for the process to end.
    ///
    /// # Errors
    /// Fails if it does not end within `deadline`.
    pub async fn ended(&mut self, deadline: Duration) -> anyhow::Result<ExitStatus> {
        let waiting = Waiting::start();
        loop {
            if let Some(status) = self.exit_status()? {
                return Ok(status);
            }
            ensure!(
                waiting.time() < deadline,
                "node {} did not end within {deadline:?}",
                self.id
            );
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Returns the exit status if the process has ended. The node counts as stopped then.
    ///
    /// # Errors
    /// Fails if the node was not started, or if its process cannot be asked.
    pub fn exit_status(&mut self) -> anyhow::Result<Option<ExitStatus>> {
        let running = self
            .running
            .as_mut()
            .with_context(|| format!("node {} does not run", self.id))?;
        let status = running.child.try_wait()?;
        if status.is_some() {
            self.running = None;
        }
        Ok(status)
    }

    /// Returns everything that the node has logged since its first start.
    pub fn log(&self) -> String {
        let mut text = Vec::new();
        let read = File::open(&self.log).and_then(|mut file| file.read_to_end(&mut text));
        if let Err(error) = read {
            return format!("{}: {error}", self.log.display());
        }
        String::from_utf8_lossy(&text).into_owned()
    }

    /// Returns the last lines of the log.
    pub fn log_tail(&self) -> String {
        let text = self.log();
        let lines: Vec<_> = text.lines().collect();
        lines[lines.len().saturating_sub(LOG_LINES_SHOWN)..].join("\n")
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if let Some(mut running) = self.running.take() {
            // This also ends a paused process. If it fails, nothing can be done.
            let _ = running.child.kill();
            let _ = running.child.wait();
        }
    }
}
