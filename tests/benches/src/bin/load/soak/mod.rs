//! Churns little data at three nodes for a long time, and reports what grows.
//!
//! The nodes have access control, encrypted folders and scheduled backups. One of them is killed and restarted again and again. The
//! figures are those of the other two, because a restart would hide a leak.

mod churn;
mod samples;
pub(crate) mod week;

use crate::Started;
use anyhow::{Context, Result, ensure};
use churn::Churn;
use clap::Args;
use muster_benches::peers::Peer;
use muster_testkit::{Cluster, muster};
use samples::Sample;
use std::fs::{self, File};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};
use tokio::time::{MissedTickBehavior, interval};

const WATCHED: [u64; 2] = [1, 2];
const RESTARTED: u64 = 3;
/// The run has this many equal periods. Each ends with a restart, and a comparison of all data.
const PERIODS: u32 = 4;
const SAMPLE_EVERY: Duration = Duration::from_secs(5);
const RECOVERED_WITHIN: Duration = Duration::from_secs(60);

#[derive(Args)]
pub(crate) struct Soak {
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=1_440))]
    minutes: u64,
    /// Operations in a second
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u32).range(20..=1_000))]
    rate: u32,
    /// Fail if a node has more resident memory, as a median of the last tenth of the run
    #[arg(long)]
    mib_max: Option<f64>,
    #[command(flatten)]
    started: Started,
    #[arg(long)]
    json: bool,
}

impl Soak {
    pub(crate) async fn run(mut self) -> Result<()> {
        let folder = tempfile::tempdir()?;
        self.started.nodes = 3;
        self.started.settings.splice(..0, production_settings(folder.path())?);
        let mut running = self.started.start(Peer::Muster).await?;
        let cluster = running.cluster.as_mut().context("muster runs as a cluster")?;
        let mut churn = Churn::new(0, 1)?;
        let samples = self.measure(cluster, &mut churn).await?;
        for (id, samples) in WATCHED.into_iter().zip(&samples) {
            let mut figures = samples::figures(samples);
            figures["node"] = id.into();
            figures["minutes"] = self.minutes.into();
            figures["operations"] = churn.operations().into();
            figures["history_mib"] = (gauge(cluster, id, "muster_config_history_bytes").await? / samples::MIB).into();
            crate::print(&figures, self.json);
            let has_backup = gauge(cluster, id, "muster_backup_newest_seconds").await? > 0.0;
            let is_failing = gauge(cluster, id, "muster_backup_failing").await? > 0.0;
            ensure!(has_backup && !is_failing, "the backups of node {id} fail");
        }
        for mib in samples.iter().map(|samples| samples::final_mib(samples)) {
            ensure!(self.mib_max.is_none_or(|max| mib <= max), "a node has {mib:.0} MiB");
        }
        Ok(())
    }

    /// Returns the samples of each watched node.
    async fn measure(&self, cluster: &mut Cluster, churn: &mut Churn) -> Result<[Vec<Sample>; 2]> {
        let mut samples = [Vec::new(), Vec::new()];
        let mut ticks = interval(Duration::from_secs(1) / self.rate);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Burst);
        let begun = Instant::now();
        let mut next_sample = begun;
        for period in 1..=PERIODS {
            let end = begun + Duration::from_secs(self.minutes * 60) * period / PERIODS;
            while Instant::now() < end {
                ticks.tick().await;
                churn.step(cluster).await?;
                if Instant::now() >= next_sample {
                    next_sample = Instant::now() + SAMPLE_EVERY;
                    for (id, samples) in WATCHED.into_iter().zip(&mut samples) {
                        samples.push(Sample::of(cluster.node(id), begun.elapsed())?);
                    }
                }
            }
            cluster.kill(RESTARTED).await?;
            cluster.leader(RECOVERED_WITHIN).await?;
            churn.write_at(cluster, WATCHED).await?;
            cluster.restart(RESTARTED).await?;
            cluster.leader(RECOVERED_WITHIN).await?;
            churn.check_all(cluster).await?;
            let mib = samples.each_ref().map(|samples| samples::final_mib(samples));
            eprintln!(
                "{:.0?}: {} operations, {mib:.0?} MiB",
                begun.elapsed(),
                churn.operations()
            );
        }
        Ok(samples)
    }
}

async fn gauge(cluster: &Cluster, node: u64, name: &str) -> Result<f64> {
    let metrics = cluster.metrics(node).await?;
    let value = metrics
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    Ok(value.with_context(|| format!("node {node} has no {name}"))?.parse()?)
}

fn production_settings(folder: &Path) -> Result<[String; 5]> {
    let key = folder.join("storage.key");
    let made = Command::new(muster()?)
        .args(["key", "new"])
        .stdout(File::create(&key)?)
        .status()?;
    ensure!(made.success(), "muster key new: {made}");
    let backups = folder.join("backups");
    fs::create_dir(&backups)?;
    Ok([
        "access.mode=enforced".to_owned(),
        format!("storage.key_file={}", key.display()),
        format!("backup.key_file={}", key.display()),
        format!("backup.dir={}", backups.display()),
        "backup.interval_ms=60000".to_owned(),
    ])
}
