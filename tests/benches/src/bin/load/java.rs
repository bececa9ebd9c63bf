//! What real Java clients cost a server: at their start, when idle, and in steady deployments. One JVM runs all of them.

use crate::servers::Servers;
use anyhow::{Context, Result, ensure};
use clap::Args;
use muster_benches::peers::Running;
use muster_benches::push::now;
use serde_json::json;
use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

pub(crate) const JAVA_CLIENT: &str = "tests/compat/.cache/java2/3/lib";
const CHANGES_PER_SECOND: u64 = 5;

#[derive(Args)]
pub(crate) struct Java {
    #[arg(long, default_value_t = 300, value_parser = clap::value_parser!(u64).range(200..=1_000))]
    clients: u64,
    /// The time with deployments, and again without
    #[arg(long, default_value_t = 40, value_parser = clap::value_parser!(u64).range(5..=600))]
    seconds: u64,
    /// The time with three times the changes, in which the JVMs of the clients and of the server warm up
    #[arg(long, default_value_t = 90, value_parser = clap::value_parser!(u64).range(1..=600))]
    warm_seconds: u64,
    /// The jars of Nacos's client, which `tests/compat/install.sh java2` installs
    #[arg(long, value_name = "DIR", default_value = JAVA_CLIENT)]
    java: PathBuf,
    #[command(flatten)]
    servers: Servers,
    #[arg(long)]
    json: bool,
}

impl Java {
    pub(crate) async fn run(self) -> Result<()> {
        self.servers.each(async |running| self.with_clients(running)).await
    }

    fn with_clients(&self, running: &Running) -> Result<()> {
        ensure!(
            running.http.iter().all(|it| it.ip().is_loopback()),
            "load goes only to loopback"
        );
        let home = tempfile::tempdir()?;
        let source = home.path().join("Fleet.java");
        std::fs::write(&source, include_str!("../../../java/Fleet.java"))?;
        let jars = self
            .java
            .canonicalize()
            .with_context(|| self.java.display().to_string())?;
        let servers: Vec<_> = running.http.iter().map(ToString::to_string).collect();
        let mut clients = Command::new("java")
            .arg(format!("-Duser.home={}", home.path().display()))
            .arg("-cp")
            .args([jars.join("*"), source])
            .args([servers.join(","), self.clients.to_string()])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .context("java")?;
        let measured = self.measure(running, &mut clients);
        clients.kill()?;
        clients.wait()?;
        measured
    }

    fn measure(&self, running: &Running, clients: &mut Child) -> Result<()> {
        let mut input = clients.stdin.take().context("the input of java")?;
        let output = BufReader::new(clients.stdout.take().context("the output of java")?);
        let mut answers = output
            .lines()
            .map_while(Result::ok)
            .filter_map(|line| serde_json::from_str::<Vec<u64>>(line.strip_prefix("delays ")?).ok());
        for (phase, order) in [
            (Some("start"), None),
            (None, Some((self.warm_seconds, 3 * CHANGES_PER_SECOND))),
            (None, Some((2, 0))),
            (Some("deployments"), Some((self.seconds, CHANGES_PER_SECOND))),
            (None, Some((5, 0))),
            (Some("idle"), Some((self.seconds, 0))),
        ] {
            let (before, begun) = (running.usage()?, now());
            if let Some((seconds, rate)) = order {
                writeln!(input, "{seconds} {rate}")?;
            }
            let mut delays_us = answers.next().context("the clients have ended")?;
            let used = running.usage()?.since(&before);
            delays_us.sort_unstable();
            let ms = |percent: usize| Some(*delays_us.get(delays_us.len() * percent / 100)? as f64 / 1_000.0);
            if phase.is_some() {
                let figures = json!({"peer": running.name, "phase": phase, "seconds": begun.elapsed().as_secs_f64(),
                    "cpu_percent": used.cpu_percent(begun.elapsed()), "mib": used.resident_mib(), "delays": delays_us.len(),
                    "cpu_s": used.cpu_ticks as f64 / 100.0, "p50_ms": ms(50), "p99_ms": ms(99)});
                crate::print(&figures, self.json);
            }
        }
        Ok(())
    }
}
