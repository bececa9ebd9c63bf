//! A node as a process.

use crate::binary::{muster, variable};
use crate::ports::SDK_OFFSET;
use crate::wait::Waiting;
use anyhow::{Context, ensure};
use rustix::process::{self, Pid, kill_process};
use std::fs::{File, OpenOptions};
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

/// The lines of a log that are printed when a test fails.
const LOG_LINES_SHOWN: usize = 60;
/// Environment: if it is set, a dropped node is stopped and not killed. An instrumented program writes its profile only then.
const STOP_VARIABLE: &str = "TEST_STOP_NODES";
/// The environment variable of the setting `egress.allowed`, and its value in tests.
const EGRESS_VARIABLE: &str = "MUSTER_EGRESS__ALLOWED";
const LOOPBACK: &str = "127.0.0.0/8,::1,localhost";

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
    /// Returns this port on loopback. With 0, the node chooses its ports and logs them.
    pub fn loopback(port: u16) -> Self {
        Self {
            ip: Ipv4Addr::LOCALHOST.into(),
            port,
            namespace: None,
        }
    }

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
    /// Reload the settings.
    Hangup,
}

/// A node, alone or in a cluster: its folder, its addresses and, while it runs, its process.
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
    /// Whether the test itself runs in a network namespace without a route to other machines. The node then needs no egress
    /// allowlist. The same holds for a node whose [`Place`] has a namespace.
    pub is_test_isolated: bool,
    log_file: PathBuf,
    /// The node stops when the standard input of this process closes, so that no node outlives the test.
    running: Option<Child>,
}

/// Replaces the settings of muster in the environment that a command inherits by one: a node may reach only loopback. The command
/// also loses the user's home folder, with the contexts and logins in it. A test that stores some sets `HOME` afterwards.
pub fn confine(command: &mut Command) -> &mut Command {
    let is_setting = |name: &str| name.starts_with("MUSTER_") || name == "RUST_LOG";
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_setting)) {
        command.env_remove(name);
    }
    command.env(EGRESS_VARIABLE, LOOPBACK).env("HOME", "/dev/null")
}

impl Node {
    /// Returns a node with its data and its log in `folder`, and does not start it.
    pub fn new(id: u64, place: Place, folder: &Path) -> Self {
        Self {
            id,
            place,
            data_dir: folder.join(format!("node-{id}")),
            environment: Vec::new(),
            program: None,
            flags: None,
            is_test_isolated: false,
            log_file: folder.join(format!("node-{id}.log")),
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
        self.running.as_ref().map(Child::id)
    }

    /// Lets the wall clock of the node be `seconds` ahead, from its next start.
    ///
    /// # Errors
    /// Fails without libfaketime. Debian installs it below `/usr/lib/TRIPLET`.
    pub fn skew_clock(&mut self, seconds: i32) -> anyhow::Result<()> {
        let folders = std::fs::read_dir("/usr/lib")?.flatten();
        let mut libraries = folders.map(|folder| folder.path().join("faketime/libfaketimeMT.so.1"));
        let library = libraries
            .find(|path| path.exists())
            .context("libfaketime is not installed")?;
        self.environment.extend([
            ("LD_PRELOAD".to_owned(), library.display().to_string()),
            ("FAKETIME".to_owned(), format!("{seconds:+}s")),
            // The monotonic clock must stay correct.
            ("FAKETIME_DONT_FAKE_MONOTONIC".to_owned(), "1".to_owned()),
        ]);
        Ok(())
    }

    /// Starts the process, and does not wait until the node is ready.
    ///
    /// # Errors
    /// Fails if it runs already, or if the program cannot be started.
    pub fn start(&mut self, arguments: &[String]) -> anyhow::Result<()> {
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
        confine(&mut command);
        if self.is_test_isolated || self.place.namespace.is_some() {
            command.env_remove(EGRESS_VARIABLE);
        }
        command
            .arg("server")
            .args([
                "--id",
                &self.id.to_string(),
                "--listen",
                &self.address(),
                "--end-with-stdin",
            ])
            .arg("--data-dir")
            .arg(&self.data_dir)
            .args(arguments)
            .envs(self.environment.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::piped())
            .stdout(log.try_clone()?)
            .stderr(log);
        self.running = Some(command.spawn().with_context(|| format!("{command:?}"))?);
        Ok(())
    }

    fn open_log(&self) -> anyhow::Result<File> {
        let opened = OpenOptions::new().create(true).append(true).open(&self.log_file);
        opened.with_context(|| self.log_file.display().to_string())
    }

    /// Returns the memory of the process.
    ///
    /// # Errors
    /// Fails if the node does not run, or if the system does not tell.
    pub fn resident_bytes(&self) -> anyhow::Result<u64> {
        let pid = self.pid().with_context(|| format!("node {} does not run", self.id))?;
        let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
        let kibibytes = line
            .and_then(|rest| rest.trim().split(' ').next())
            .context("no VmRSS")?;
        Ok(kibibytes.parse::<u64>()? * 1024)
    }

    /// # Errors
    /// Fails if the node does not run.
    pub fn signal(&mut self, signal: Signal) -> anyhow::Result<()> {
        let signal = match signal {
            Signal::Term => process::Signal::TERM,
            Signal::Kill => process::Signal::KILL,
            Signal::Stop => process::Signal::STOP,
            Signal::Continue => process::Signal::CONT,
            Signal::Hangup => process::Signal::HUP,
        };
        Ok(kill_process(Pid::from_child(self.child()?), signal)?)
    }

    /// Closes the standard input of the node, which stops it in order. Blocks until it has ended.
    ///
    /// # Errors
    /// Fails if the node does not run.
    pub fn close_input(&mut self) -> anyhow::Result<ExitStatus> {
        // `wait` closes it.
        let status = self.child()?.wait()?;
        self.running = None;
        Ok(status)
    }

    fn child(&mut self) -> anyhow::Result<&mut Child> {
        self.running
            .as_mut()
            .with_context(|| format!("node {} does not run", self.id))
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
        let status = self.child()?.try_wait()?;
        if status.is_some() {
            self.running = None;
        }
        Ok(status)
    }

    /// Returns everything that the node has logged since its first start.
    pub fn log(&self) -> String {
        match std::fs::read(&self.log_file) {
            Ok(text) => String::from_utf8_lossy(&text).into_owned(),
            Err(error) => format!("{}: {error}", self.log_file.display()),
        }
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
        if let Some(mut child) = self.running.take() {
            if variable(STOP_VARIABLE).is_none() {
                // This also ends a paused process. If it fails, nothing can be done.
                let _ = child.kill();
            }
            // This closes the input of the node, which stops it.
            let _ = child.wait();
        }
    }
}
