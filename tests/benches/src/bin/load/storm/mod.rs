//! A whole fleet starts at once. Later a node is killed, and later still all nodes are killed and started again.
//!
//! It fails if muster leaves a client unserved, unlists an instance, or has an election while its leader runs.

mod application;
mod fleet;

use crate::Started;
use anyhow::{Context, Result, ensure};
use application::Application;
use clap::Args;
use fleet::{CONFIGS, Fleet, GROUP, INSTANCES_PER_SERVICE, USERS, name, password};
use muster_benches::peers::{Peer, Running};
use muster_benches::usage::Usage;
use muster_testkit::Http;
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

/// After this time, the clients that are still not served are counted.
const SERVED_WITHIN: Duration = Duration::from_secs(180);
/// The time in which idle clients notice that their connection has ended.
const NOTICED: Duration = Duration::from_secs(1);
/// The time after each phase in which unlisted instances and elections still count for it.
const AFTERMATH: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Start,
    FollowerKilled,
    AllRestart,
}

impl Phase {
    fn name(self) -> &'static str {
        match self {
            Self::Start => "start",
            Self::FollowerKilled => "a follower is killed",
            Self::AllRestart => "all nodes restart",
        }
    }
}

#[derive(Args)]
pub(crate) struct Storm {
    /// A multiple of 10
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(200..=100_000))]
    clients: u32,
    /// The time in which all clients start. A long one shows what the same work costs without a storm
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=150))]
    start_seconds: u64,
    /// Enforces access control. Only for programs of muster
    #[arg(long)]
    logins: bool,
    /// Kills no node
    #[arg(long)]
    only_start: bool,
    #[arg(long, value_enum, value_delimiter = ',', default_values = ["muster"])]
    peers: Vec<Peer>,
    #[command(flatten)]
    started: Started,
    #[arg(long)]
    json: bool,
}

impl Storm {
    pub(crate) async fn run(mut self) -> Result<()> {
        ensure!(
            (self.clients as usize).is_multiple_of(INSTANCES_PER_SERVICE),
            "--clients is no multiple of {INSTANCES_PER_SERVICE}"
        );
        self.started.check(&self.peers)?;
        if self.logins {
            self.started.settings.push("access.mode=enforced".to_owned());
        }
        for peer in &self.peers {
            let mut running = self.started.start(*peer).await?;
            running.name = peer.name();
            self.prepare(&running).await.context(peer.name())?;
            self.play(&mut running).await.context(peer.name())?;
        }
        Ok(())
    }

    async fn prepare(&self, running: &Running) -> Result<()> {
        let (http, server) = (Http::new(), running.http[0].to_string());
        let post = async |path: &str, form: &[(&str, &str)]| http.post_form(&server, path, form).await?.ok();
        for config in 0..CONFIGS {
            let (id, content) = (name(config), format!("{config:01000}"));
            post(
                "/nacos/v1/cs/configs",
                &[("group", GROUP), ("dataId", &id), ("content", &content)],
            )
            .await?;
        }
        if !self.logins {
            return Ok(());
        }
        ensure!(running.cluster.is_some(), "--logins works only with muster");
        for user in 0..USERS {
            post(
                "/nacos/v1/auth/users",
                &[("username", &name(user)), ("password", &password(user))],
            )
            .await?;
            post("/nacos/v1/auth/roles", &[("username", &name(user)), ("role", GROUP)]).await?;
        }
        post(
            "/nacos/v1/auth/permissions",
            &[("role", GROUP), ("resource", ":*:*"), ("action", "rw")],
        )
        .await?;
        Ok(())
    }

    async fn play(&self, running: &mut Running) -> Result<()> {
        let fleet = Arc::new(Fleet::new(running, self.clients as usize, self.logins));
        let (mut applications, mut term) = (JoinSet::new(), term_of(running).await?);
        let (begun, interval) = (Instant::now(), Duration::from_secs(self.start_seconds) / self.clients);
        for number in 0..self.clients {
            let fleet = fleet.clone();
            applications.spawn(async move {
                sleep_until(begun + interval * number).await;
                Application::run(fleet, number as usize).await;
            });
        }
        self.observe(Phase::Start, running, &fleet, &mut term).await?;
        if self.only_start {
            return Ok(());
        }
        if running.pids.len() >= 3 {
            running.kill_follower().await?;
            self.observe(Phase::FollowerKilled, running, &fleet, &mut term).await?;
        }
        running.kill_and_start_all().await?;
        self.observe(Phase::AllRestart, running, &fleet, &mut term).await
    }

    /// Waits until all clients are served, and prints the figures of the phase. `term` is Raft's term before it, and afterwards the new one.
    async fn observe(&self, phase: Phase, running: &Running, fleet: &Fleet, term: &mut Option<u64>) -> Result<()> {
        let generator = [std::process::id()];
        let (begun, before, own_before) = (Instant::now(), running.usage()?, Usage::of(&generator)?);
        sleep(NOTICED).await;
        while fleet.unserved() > 0 && begun.elapsed() < SERVED_WITHIN {
            sleep(Duration::from_millis(100)).await;
        }
        let (took, unserved) = (begun.elapsed(), fleet.unserved());
        let (used, own) = (
            running.usage()?.since(&before),
            Usage::of(&generator)?.since(&own_before),
        );
        sleep(AFTERMATH).await;
        let earlier_term = std::mem::replace(term, term_of(running).await?);
        let mut peak_mib: f64 = 0.0;
        for pid in &running.pids {
            peak_mib = peak_mib.max(Usage::of(&[*pid])?.peak_mib());
        }
        let elections = term.zip(earlier_term).map(|(now, earlier)| now - earlier);
        let unlisted = fleet.take_unlisted();
        let figures = json!({"peer": running.name, "clients": self.clients, "phase": phase.name(), "seconds": took.as_secs_f64(),
            "unserved": unserved, "failed_logins": fleet.failed_logins.swap(0, Relaxed), "failed_calls": fleet.failed_calls.swap(0, Relaxed),
            "connections": fleet.connections.swap(0, Relaxed), "pushes": fleet.pushes.swap(0, Relaxed), "unlisted": unlisted,
            "elections": elections, "peak_mib": peak_mib,
            "cpu_seconds": used.cpu_ticks as f64 / 100.0, "generator_cpu_seconds": own.cpu_ticks as f64 / 100.0});
        crate::print(&figures, self.json);
        if running.cluster.is_some() {
            ensure!(unserved == 0, "{unserved} clients were not served");
            ensure!(unlisted == 0, "{unlisted} living instances were unlisted");
            ensure!(
                phase == Phase::AllRestart || elections == Some(0),
                "there was an election"
            );
        }
        Ok(())
    }
}

/// Returns `None` for other servers than muster.
async fn term_of(running: &Running) -> Result<Option<u64>> {
    let Some(cluster) = &running.cluster else {
        return Ok(None);
    };
    let leader = cluster.leader(SERVED_WITHIN).await?;
    Ok(cluster.status(leader).await?["term"].as_u64())
}
