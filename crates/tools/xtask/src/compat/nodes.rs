//! Starts, stops and kills nodes, each a process of the server.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::{SocketAddrV4, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};

/// A start includes an election, which takes 2 s at most. The rest is for a busy machine.
const READY_WITHIN: Duration = Duration::from_secs(60);

/// A node that stops gives its clients time to move to another one.
const ENDED_WITHIN: Duration = Duration::from_secs(60);

/// How the nodes of a cluster are started.
pub(crate) struct Plan {
    /// Also the name of the folder in `.cache` for data and logs.
    pub(crate) name: &'static str,
    /// Where each node listens. They may share an address, but not a port.
    pub(crate) listen: Vec<SocketAddrV4>,
    /// By how many seconds the wall clock of each node is ahead. Empty if none is.
    pub(crate) skew_s: &'static [i32],
    /// Arguments besides the address and the members.
    pub(crate) arguments: Vec<String>,
}

pub(crate) struct Nodes {
    pub(crate) addresses: Vec<String>,
    processes: Vec<Option<Child>>,
    /// The nodes that were told to stop and have not been started again.
    stopping: Vec<usize>,
    bin: PathBuf,
    folder: PathBuf,
    skew_s: &'static [i32],
    arguments: Vec<String>,
}

impl Nodes {
    /// Starts the nodes on empty data and waits until all are ready.
    pub(crate) fn start(bin: &Path, plan: Plan, cache: &Path) -> Result<Self> {
        let folder = cache.join(plan.name);
        if folder.exists() {
            fs::remove_dir_all(&folder).context("cannot remove the data of the last run")?;
        }
        fs::create_dir_all(&folder).context("cannot create the folder of the nodes")?;
        let count = plan.listen.len();
        let mut nodes = Self {
            addresses: plan.listen.iter().map(SocketAddrV4::to_string).collect(),
            processes: plan.listen.iter().map(|_| None).collect(),
            stopping: Vec::new(),
            bin: bin.to_owned(),
            folder,
            skew_s: plan.skew_s,
            arguments: plan.arguments,
        };
        let start = Instant::now();
        for index in 0..count {
            nodes.processes[index] = Some(nodes.spawn(index)?);
        }
        for index in 0..count {
            nodes.await_ready(index)?;
        }
        println!(
            "{count} of {} ready in {:.1} s",
            plan.name,
            start.elapsed().as_secs_f64()
        );
        Ok(nodes)
    }

    /// Returns servers that this program did not start and cannot stop.
    pub(super) fn external(addresses: &[String]) -> Self {
        Self {
            addresses: addresses.to_vec(),
            processes: Vec::new(),
            stopping: Vec::new(),
            bin: PathBuf::new(),
            folder: PathBuf::new(),
            skew_s: &[],
            arguments: Vec::new(),
        }
    }

    /// Runs a command of operators against the first node, and returns what it prints. Logins are kept for the next command.
    pub(super) fn operate(&self, arguments: &[&str], input: &str) -> Result<String> {
        let mut command = Command::new(&self.bin);
        command
            .args(arguments)
            .args(["--server", &self.addresses[0]])
            .env("HOME", &self.folder);
        let mut process = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .with_context(|| format!("cannot start {}", self.bin.display()))?;
        let mut stdin = process.stdin.take().context("the input is piped")?;
        // Commands that ask nothing do not read it.
        let _ = writeln!(stdin, "{input}");
        drop(stdin);
        let output = process.wait_with_output().context("cannot wait for a command")?;
        ensure!(
            output.status.success(),
            "muster {}: {}",
            arguments.join(" "),
            String::from_utf8_lossy(&output.stderr).trim()
        );
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// Returns a file in the data folder of the first node.
    pub(super) fn data_file(&self, name: &str) -> PathBuf {
        self.folder.join("data-1").join(name)
    }

    /// Whether this program started the nodes.
    pub(super) fn can_stop(&self) -> bool {
        !self.processes.is_empty()
    }

    /// Ends a node with SIGKILL.
    pub(super) fn kill(&mut self, index: usize) -> Result<()> {
        let mut process = self.processes[index].take().context("the node to kill does not run")?;
        process.kill().context("cannot kill a node")?;
        process.wait().context("cannot wait for a killed node")?;
        println!("killed node {} ({})", index + 1, self.addresses[index]);
        Ok(())
    }

    /// Sends SIGTERM and does not wait for the end.
    pub(super) fn stop(&mut self, index: usize) -> Result<()> {
        let process = self.processes[index]
            .as_ref()
            .context("the node to stop does not run")?;
        let kill = Command::new("sh")
            .args(["-c", &format!("kill -TERM {}", process.id())])
            .status();
        ensure!(kill.context("cannot run sh")?.success(), "cannot stop a node");
        self.stopping.push(index);
        println!("told node {} ({}) to stop", index + 1, self.addresses[index]);
        Ok(())
    }

    /// Starts a node again. One that was told to stop must end first.
    pub(super) fn restart(&mut self, index: usize) -> Result<()> {
        if let Some(mut process) = self.processes[index].take() {
            let status = ended(&mut process)?;
            ensure!(status.success(), "node {} failed to stop: {status}", index + 1);
            self.stopping.retain(|stopping| *stopping != index);
        }
        let start = Instant::now();
        self.processes[index] = Some(self.spawn(index)?);
        self.await_ready(index)?;
        println!(
            "node {} is ready again after {:.1} s",
            index + 1,
            start.elapsed().as_secs_f64()
        );
        Ok(())
    }

    /// Describes the nodes that ended although nobody stopped them.
    pub(crate) fn crashed(&mut self) -> Vec<String> {
        let mut crashed = Vec::new();
        for (index, process) in self.processes.iter_mut().enumerate() {
            if let Some(status) = process.as_mut().and_then(|process| process.try_wait().ok().flatten())
                && !self.stopping.contains(&index)
            {
                crashed.push(format!("node {} crashed: {status}", index + 1));
            }
        }
        crashed
    }

    fn spawn(&self, index: usize) -> Result<Child> {
        let members: Vec<_> = self
            .addresses
            .iter()
            .enumerate()
            .map(|(at, address)| format!("{}@{address}", at + 1))
            .collect();
        let log = self.folder.join(format!("node-{}.log", index + 1));
        let log = File::options()
            .create(true)
            .append(true)
            .open(log)
            .context("cannot open a node's log")?;
        let mut command = Command::new(&self.bin);
        if let Some(seconds) = self.skew_s.get(index).filter(|seconds| **seconds != 0) {
            command
                .env("LD_PRELOAD", faketime()?)
                .env("FAKETIME", format!("{seconds:+}s"))
                // The monotonic clock stays as it is.
                .env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
        }
        command
            .args([
                "server",
                "--id",
                &(index + 1).to_string(),
                "--listen",
                &self.addresses[index],
            ])
            .args(["--members", &members.join(",")])
            // Not all clients log in. A later argument wins.
            .args(["--set", "access.mode=open"])
            .arg("--data-dir")
            .arg(self.folder.join(format!("data-{}", index + 1)))
            .args(&self.arguments)
            .stdin(Stdio::null())
            .stdout(log.try_clone().context("cannot share a node's log")?)
            .stderr(log)
            .spawn()
            .with_context(|| format!("cannot start {}", self.bin.display()))
    }

    fn await_ready(&mut self, index: usize) -> Result<()> {
        let start = Instant::now();
        loop {
            let answer = get(&self.addresses[index], "/health/ready").unwrap_or_else(|error| error.to_string());
            if answer.starts_with("HTTP/1.1 200") {
                return Ok(());
            }
            if let Some(crashed) = self.crashed().pop() {
                bail!("{crashed}; its log is in {}", self.folder.display());
            }
            ensure!(
                start.elapsed() < READY_WITHIN,
                "node {} is not ready after {READY_WITHIN:?}: {answer}",
                index + 1
            );
            std::thread::sleep(Duration::from_millis(50));
        }
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        for process in self.processes.iter_mut().flatten() {
            // A process that has ended already needs nothing.
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

fn ended(process: &mut Child) -> Result<std::process::ExitStatus> {
    let start = Instant::now();
    loop {
        if let Some(status) = process.try_wait().context("cannot wait for a node")? {
            return Ok(status);
        }
        if start.elapsed() > ENDED_WITHIN {
            process.kill().context("cannot kill a node")?;
            process.wait().context("cannot wait for a killed node")?;
            bail!("a node did not stop within {ENDED_WITHIN:?}");
        }
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Finds the library that changes the wall clock of a process. Debian's `libfaketime` installs it below `/usr/lib/TRIPLET`.
fn faketime() -> Result<PathBuf> {
    let folders = fs::read_dir("/usr/lib").context("cannot read /usr/lib")?;
    let paths = folders
        .flatten()
        .map(|folder| folder.path().join("faketime/libfaketimeMT.so.1"));
    paths
        .into_iter()
        .find(|path| path.exists())
        .context("libfaketime is not installed; nodes with different clocks need it")
}

/// Sends a GET request and returns the whole response as text.
pub(crate) fn get(address: &str, path: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(Duration::from_secs(5)))?;
    write!(
        stream,
        "GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n"
    )?;
    let mut answer = Vec::new();
    stream.take(16 << 20).read_to_end(&mut answer)?;
    Ok(String::from_utf8_lossy(&answer).into_owned())
}
