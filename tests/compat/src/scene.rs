//! Runs the client programs of a scenario and coordinates them with the nodes.

use std::fs;
use std::net::UdpSocket;
use std::path::PathBuf;
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result};
use serde_json::Value;

use crate::folders::{cache, folder};
use crate::nodes::Nodes;
use crate::program::{Environment, Output, Program};
use crate::report::Report;
use crate::steps::Client;

/// In the longest scenario a node is down for 45 s, and clients may register again 30 s after it is back. A busy machine may take
/// several times as long.
const SCENARIO_WITHIN: Duration = Duration::from_secs(480);

/// A scenario in which a node ends while clients use it.
pub(crate) struct Ending {
    pub(crate) scenario: &'static str,
    pub(crate) victim: Victim,
    pub(crate) way: Way,
    pub(crate) steps: fn(&Client) -> &'static [&'static str],
}

pub(crate) enum Victim {
    /// The hardest case: a new leader must be elected, too.
    Leader,
    Node(u64),
}

pub(crate) enum Way {
    Kill,
    Terminate,
}

pub(crate) struct Scene {
    /// `ip:port` of each node.
    pub(crate) addresses: Vec<String>,
    ip: String,
    run: String,
    /// Further environment variables of the programs.
    more: Vec<(String, String)>,
}

/// The programs of one scenario and their output.
pub(crate) struct Programs {
    pub(crate) all: Vec<Program>,
    output: Receiver<(usize, Output)>,
    deadline: Instant,
}

impl Programs {
    /// Waits for the next output of any program. Returns `None` when the time of the scenario is over.
    pub(crate) fn next(&self) -> Option<(usize, Output)> {
        self.output
            .recv_timeout(self.deadline.saturating_duration_since(Instant::now()))
            .ok()
    }
}

impl Scene {
    pub(crate) fn new(addresses: Vec<String>, more: Vec<(String, String)>) -> Result<Self> {
        let run = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .context("the clock shows a time before 1970")?
            .as_secs()
            .to_string();
        let ip = own_address(&addresses[0])?;
        Ok(Self {
            addresses,
            ip,
            run,
            more,
        })
    }

    /// Starts the programs of the clients for one scenario.
    pub(crate) fn start(
        &self,
        clients: &[&'static Client],
        scenario: &str,
        nodes: impl Fn(usize) -> Vec<String>,
    ) -> Result<Programs> {
        println!("{scenario}");
        let logs = logs();
        let environment = Environment {
            folder: folder(),
            logs: &logs,
            ip: &self.ip,
            run: &self.run,
            more: &self.more,
        };
        let (sender, output) = mpsc::channel();
        let programs = clients.iter().enumerate();
        let programs = programs.map(|(index, client)| {
            Program::start(client, scenario, &nodes(index), &environment, index, sender.clone())
        });
        Ok(Programs {
            all: programs.collect::<Result<_>>()?,
            output,
            deadline: Instant::now() + SCENARIO_WITHIN,
        })
    }

    /// Runs the steps of all clients at the same time. Programs that measure delays ask for a turn, so that only one does.
    pub(crate) fn steps(&self, clients: &[&'static Client], report: &mut Report) -> Result<()> {
        let mut programs = self.start(clients, "steps", |_| self.addresses.clone())?;
        let mut playing = clients.len();
        let mut holder = None;
        let mut queue = std::collections::VecDeque::new();
        while playing > 0 {
            let Some((index, output)) = programs.next() else { break };
            match output {
                Output::Line(line) => match line.get("ask").and_then(Value::as_str) {
                    None => report.add(&line),
                    Some("turn") => queue.push_back(index),
                    Some(_) => holder = None,
                },
                Output::End => {
                    playing -= 1;
                    if holder == Some(index) {
                        holder = None;
                    }
                }
            }
            if holder.is_none() {
                holder = queue.pop_front();
                if let Some(next) = holder {
                    programs.all[next].answer("go");
                }
            }
        }
        self.finish(&mut programs, report, |client| client.steps);
        Ok(())
    }

    /// Ends a node when all clients are ready for it, and starts it again when all clients have seen the effects.
    pub(crate) fn ending(
        &self,
        nodes: &mut Nodes,
        ending: &Ending,
        clients: &[&'static Client],
        report: &mut Report,
    ) -> Result<()> {
        let mut programs = self.start(clients, ending.scenario, |_| self.addresses.clone())?;
        let victim = match ending.victim {
            Victim::Leader => nodes.leader()?,
            Victim::Node(id) => id,
        };
        let mut playing = vec![true; clients.len()];
        let mut asked: Vec<Option<String>> = vec![None; clients.len()];
        while playing.contains(&true) {
            let Some((index, output)) = programs.next() else { break };
            match output {
                Output::Line(line) => match line.get("ask").and_then(Value::as_str) {
                    None => report.add(&line),
                    Some(question) => asked[index] = Some(question.to_owned()),
                },
                Output::End => playing[index] = false,
            }
            let all = |questions: [&str; 2]| {
                playing.contains(&true)
                    && playing.iter().zip(&asked).all(|(playing, asked)| {
                        !playing || asked.as_deref().is_some_and(|asked| questions.contains(&asked))
                    })
            };
            if all(["kill", "stop"]) {
                match ending.way {
                    Way::Kill => nodes.kill(victim)?,
                    Way::Terminate => nodes.stop(victim)?,
                }
            } else if all(["restart", "start"]) {
                nodes.restart(victim)?;
            } else {
                continue;
            }
            asked.fill(None);
            for program in &mut programs.all {
                program.answer(&self.addresses[victim as usize - 1]);
            }
        }
        self.finish(&mut programs, report, ending.steps);
        Ok(())
    }

    /// Runs programs that need no coordination.
    pub(crate) fn independent(
        &self,
        scenario: &str,
        clients: &[&'static Client],
        report: &mut Report,
        steps: fn(&Client) -> &'static [&'static str],
    ) -> Result<()> {
        let mut programs = self.start(clients, scenario, |_| self.addresses.clone())?;
        let mut playing = clients.len();
        while playing > 0 {
            match programs.next() {
                None => break,
                Some((_, Output::Line(line))) => report.add(&line),
                Some((_, Output::End)) => playing -= 1,
            }
        }
        self.finish(&mut programs, report, steps);
        Ok(())
    }

    /// Reports missing steps, and prints what may explain them.
    pub(crate) fn finish(
        &self,
        programs: &mut Programs,
        report: &mut Report,
        steps: impl Fn(&Client) -> &'static [&'static str],
    ) {
        for program in &mut programs.all {
            let client = program.client;
            report.require(client.language, client.version, steps(client));
            if let Some(failure) = program.failure() {
                println!("  {failure}");
            }
        }
    }
}

/// The folder for the logs of the programs.
pub(crate) fn logs() -> PathBuf {
    cache().join("logs")
}

/// Empties the folder for logs.
pub(crate) fn clear_logs() -> Result<()> {
    let logs = logs();
    if logs.exists() {
        fs::remove_dir_all(&logs).context("cannot remove the logs of the last run")?;
    }
    fs::create_dir_all(&logs).context("cannot make the folder for logs")
}

/// Moves the logs of a failed run to a new folder, and returns it. CI goes on after a failure, and its next run would clear them.
pub(crate) fn keep_logs() -> Result<PathBuf> {
    let kept = tempfile::Builder::new().prefix("failed-").tempdir_in(cache())?.keep();
    fs::rename(logs(), &kept).context("cannot keep the logs")?;
    Ok(kept)
}

/// Returns the local address that reaches the servers. Connecting a UDP socket finds it without sending anything.
fn own_address(server: &str) -> Result<String> {
    let socket = UdpSocket::bind("0.0.0.0:0").context("no socket")?;
    socket
        .connect(server)
        .with_context(|| format!("no route to {server}"))?;
    Ok(socket
        .local_addr()
        .context("the socket has no address")?
        .ip()
        .to_string())
}
