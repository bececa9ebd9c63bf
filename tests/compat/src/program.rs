//! A running client program. Its output arrives in a channel; answers go to its standard input.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Stdio};
use std::sync::mpsc::Sender;
use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::Value;

use crate::steps::Client;

/// What the environment tells the programs of a run.
pub(crate) struct Environment<'a> {
    pub(crate) folder: &'a Path,
    pub(crate) logs: &'a Path,
    /// The address of the registered instances.
    pub(crate) ip: &'a str,
    /// Part of all service names, different for each run.
    pub(crate) run: &'a str,
    /// Further variables of one scenario.
    pub(crate) more: &'a [(String, String)],
}

pub(crate) enum Output {
    Line(Value),
    End,
}

pub(crate) struct Program {
    pub(crate) client: &'static Client,
    child: Child,
    input: ChildStdin,
    log: PathBuf,
}

impl Program {
    /// Starts the program of `client` for a scenario. Its output is sent to `output` together with `index`.
    pub(crate) fn start(
        client: &'static Client,
        scenario: &str,
        nodes: &[String],
        environment: &Environment,
        index: usize,
        sender: Sender<(usize, Output)>,
    ) -> Result<Self> {
        let log = environment.logs.join(format!("{}-{scenario}.log", client.name));
        let mut child = (client.command)(environment.folder, client)
            .arg(scenario)
            .envs(environment.more.iter().map(|(name, value)| (name, value)))
            .env("COMPAT_NODES", nodes.join(","))
            .env("COMPAT_RUN", environment.run)
            .env("COMPAT_IP", environment.ip)
            .env("COMPAT_PORT", first_port(index).to_string())
            .env("COMPAT_VERSION", client.version)
            .env("COMPAT_LOGS", environment.logs)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(File::create(&log).context("cannot open a client's log")?)
            .spawn()
            .with_context(|| format!("cannot start the {} client", client.label()))?;
        let input = child.stdin.take().context("the client's input is piped")?;
        let output = child.stdout.take().context("the client's output is piped")?;
        std::thread::spawn(move || {
            // Lines that are not JSON come from the client library.
            for line in BufReader::new(output)
                .lines()
                .map_while(Result::ok)
                .filter_map(|line| serde_json::from_str(&line).ok())
            {
                if sender.send((index, Output::Line(line))).is_err() {
                    return;
                }
            }
            let _ = sender.send((index, Output::End));
        });
        Ok(Self {
            client,
            child,
            input,
            log,
        })
    }

    /// Sends a line to the program. If it has ended, its missing steps are reported.
    pub(crate) fn answer(&mut self, text: &str) {
        let _ = writeln!(self.input, "{text}").and_then(|()| self.input.flush());
    }

    /// Describes how the program ended, unless it succeeded.
    pub(crate) fn failure(&mut self) -> Option<String> {
        for _ in 0..20 {
            match self.child.try_wait() {
                Ok(Some(status)) if status.success() => return None,
                Ok(Some(status)) => {
                    return Some(format!(
                        "the {} program ended with {status}:\n{}",
                        self.client.label(),
                        tail(&self.log)
                    ));
                }
                Ok(None) => std::thread::sleep(Duration::from_millis(50)),
                Err(error) => return Some(error.to_string()),
            }
        }
        Some(format!(
            "the {} program does not end:\n{}",
            self.client.label(),
            tail(&self.log)
        ))
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns the first instance port of a client. Each has a thousand, so that two clients never register the same address.
pub(crate) fn first_port(index: usize) -> usize {
    20_000 + 1000 * index
}

/// Returns the last lines of a log.
fn tail(log: &Path) -> String {
    let text = fs::read_to_string(log).unwrap_or_default();
    let lines: Vec<_> = text.lines().collect();
    lines[lines.len().saturating_sub(15)..].join("\n")
}
