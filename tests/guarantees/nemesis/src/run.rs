//! A run: cluster, clients, faults and verdict.

use crate::client::{Client, Places};
use crate::judge::{self, judge};
use crate::nemesis::{Injector, Nemesis, places_of};
use crate::recorder::Recorder;
use crate::workload::{Phase, Stage, Workload};
use anyhow::Context;
use muster_history::{Event, History, Report, Verdict};
use muster_testkit::{Cluster, Hosts, Random, SmallDisk, cluster, cluster_at};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// All nodes must agree within this time after the last fault. The guarantee is 10 s; the rest is for a busy machine.
const AGREE_WITHIN: Duration = Duration::from_secs(45);
/// Clients give up a write after 7 s.
const CALLS_END_AFTER: Duration = Duration::from_secs(8);
/// UDP pushes are repeated after 1, 3 and 10 s.
const PUSHES_END_AFTER: Duration = Duration::from_secs(15);

/// Enough for the log, checkpoint and snapshots of a short run.
const DISK_MEBIBYTES: u32 = 256;

/// The parameters of a run.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) workload: Workload,
    pub(crate) nemeses: Vec<Nemesis>,
    pub(crate) seconds: u64,
    pub(crate) seed: u64,
}

impl Plan {
    pub(crate) fn name(&self) -> String {
        format!(
            "{}-{}-{}",
            self.workload.name(),
            self.nemesis_names().join("+"),
            self.seed
        )
    }

    pub(crate) fn nemesis_names(&self) -> Vec<String> {
        if self.nemeses.is_empty() {
            return vec!["nothing".to_owned()];
        }
        self.nemeses.iter().map(|nemesis| nemesis.name().to_owned()).collect()
    }

    /// Returns the reason if the faults of the plan cannot be combined.
    pub(crate) fn impossible(&self) -> Option<String> {
        let has = |nemesis| self.nemeses.contains(&nemesis);
        if has(Nemesis::Cut) && has(Nemesis::Membership) {
            return Some("new members have no network namespace, so their links cannot be cut".to_owned());
        }
        if has(Nemesis::Membership) && has(Nemesis::Disk) {
            return Some("new members have no separate disk that could be filled".to_owned());
        }
        None
    }
}

/// The result of a run.
pub(crate) struct Ended {
    pub(crate) report: Report,
    pub(crate) faults: usize,
    pub(crate) calls: usize,
    pub(crate) folder: PathBuf,
}

/// Executes a plan. Writes the history and the verdict to `folder`, and the logs of the nodes if a rule is broken.
///
/// # Errors
/// Fails if no cluster can be started or a file cannot be written. A cluster that does not recover is reported in the verdict.
pub(crate) async fn run(plan: &Plan, folder: &Path) -> anyhow::Result<Ended> {
    let folder = folder.join(plan.name());
    fs::create_dir_all(&folder).with_context(|| folder.display().to_string())?;
    let hosts = if plan.nemeses.contains(&Nemesis::Cut) {
        Some(Hosts::new(3)?)
    } else {
        None
    };
    let (mut cluster, here) = match &hosts {
        Some(hosts) => (
            cluster_at(hosts.places(), &[]).await?,
            IpAddr::from(hosts.test_address()),
        ),
        None => (cluster(3).await?, Ipv4Addr::LOCALHOST.into()),
    };
    hold_no_removals(&cluster).await?;
    let mut disks = BTreeMap::new();
    if plan.nemeses.contains(&Nemesis::Disk) {
        for id in cluster.ids() {
            disks.insert(id, SmallDisk::under(&mut cluster, id, DISK_MEBIBYTES).await?);
            cluster.leader(Duration::from_secs(60)).await?;
        }
    }
    let recorder = Recorder::new();
    let places = Places::default();
    places.set(places_of(&cluster));
    recorder.add(Event::Run {
        workload: plan.workload.name().to_owned(),
        nemeses: plan.nemesis_names(),
        seed: plan.seed,
        seconds: plan.seconds,
    });
    let (phases, phase) = watch::channel(Phase::Active);
    let stage = Stage::new(&recorder, &places, phase, plan.seed, here);
    let mut clients = stage.start(plan.workload);
    clients.spawn(watch_the_machine(stage.clone()));
    let mut injector = Injector {
        cluster: &mut cluster,
        hosts: hosts.as_ref(),
        disks: &disks,
        recorder: recorder.clone(),
        places: places.clone(),
        nemeses: plan.nemeses.clone(),
        random: Random::for_lane(plan.seed, 0),
        operator: Client::new(0, &recorder),
        joined: BTreeSet::new(),
        gone: Vec::new(),
    };
    let until = Instant::now() + Duration::from_secs(plan.seconds);
    let injected = injector.run(until).await;
    tokio::time::sleep_until(until).await;
    let gone = std::mem::take(&mut injector.gone);
    phases.send_replace(Phase::Quiet);
    let settled = match &injected {
        Ok(_) => settle(&cluster, &stage, plan.workload).await,
        Err(error) => Err(anyhow::anyhow!("{error:#}")),
    };
    phases.send_replace(Phase::Over);
    while clients.join_next().await.is_some() {}

    let history = recorder.take();
    history.write(&folder.join("history.jsonl"))?;
    let mut report = judge_apart(&history).await?;
    if let Err(error) = settled {
        report.add("the cluster recovers", 1, Verdict::Broken(vec![format!("{error:#}")]));
    }
    fs::write(folder.join("verdict.txt"), report.to_string())?;
    if !report.holds() {
        for (id, log) in &gone {
            fs::write(folder.join(format!("node-{id}.log")), log)?;
        }
        for id in cluster.ids() {
            fs::write(folder.join(format!("node-{id}.log")), cluster.node(id).log())?;
        }
    }
    // the nodes must end before their disks are unmounted
    drop(cluster);
    drop(disks);
    Ok(Ended {
        report,
        faults: injected.unwrap_or(0),
        calls: history.calls().count(),
        folder,
    })
}

/// After a long outage, all publishers give up their instances together. Nodes would keep these listed for minutes (ADR 015), which
/// the checker does not allow. The hold would also hide a lease that ends too early.
async fn hold_no_removals(cluster: &Cluster) -> anyhow::Result<()> {
    let (address, path) = (cluster.address(1), "/nacos/v1/ns/operator/switches");
    let switch = [("entry", "removalHoldPercent"), ("value", "0")];
    cluster.http().put(&address, path, &switch).await?.ok().map(drop)
}

/// Runs the checks on a blocking thread, because a search may take long.
async fn judge_apart(history: &History) -> anyhow::Result<Report> {
    let history = history.clone();
    #[allow(clippy::disallowed_methods, reason = "not the product")]
    let judged = tokio::task::spawn_blocking(move || judge(&history)).await?;
    Ok(judged)
}

/// Waits until dead instances are removed and all nodes agree. Then reads every service at every node.
async fn settle(cluster: &Cluster, stage: &Stage, workload: Workload) -> anyhow::Result<()> {
    let has = |one| workload == one || workload == Workload::Mixed;
    let wait = match (has(Workload::Ephemeral), has(Workload::Watch)) {
        (true, _) => Duration::from_secs(judge::DEAD_AFTER_SECONDS + 2),
        (false, true) => PUSHES_END_AFTER,
        (false, false) => CALLS_END_AFTER,
    };
    tokio::time::sleep(wait).await;
    cluster.converged(AGREE_WITHIN).await?;
    let (recorder, reader) = (&stage.recorder, Client::new(0, &stage.recorder));
    recorder.add(Event::Settled { at_us: recorder.now() });
    for place in stage.places.all() {
        for service in stage.services() {
            reader.local_read(&place, &service).await.with_context(|| {
                format!(
                    "node {} does not list {service} after the cluster has recovered",
                    place.id
                )
            })?;
            reader.strong_read(&place, &service).await.with_context(|| {
                format!(
                    "node {} does not read {service} strongly after the cluster has recovered",
                    place.id
                )
            })?;
        }
    }
    finals(cluster, stage).await
}

/// Records the state that each node reports. Retries until the states are equal, because health checks still write.
async fn finals(cluster: &Cluster, stage: &Stage) -> anyhow::Result<()> {
    let recorder = &stage.recorder;
    let end = Instant::now() + AGREE_WITHIN;
    loop {
        let mut said = Vec::new();
        for place in stage.places.all() {
            let status = cluster.status(place.id).await?;
            let digest = status["digest"].as_str().unwrap_or_default().to_owned();
            said.push((place.id, digest, status["applied_index"].as_u64().unwrap_or(0)));
        }
        let agree = said
            .iter()
            .all(|(_, digest, index)| (digest, index) == (&said[0].1, &said[0].2));
        if !agree && Instant::now() < end {
            tokio::time::sleep(Duration::from_millis(100)).await;
            continue;
        }
        for (node, digest, applied_index) in said {
            recorder.add(Event::Final {
                node,
                at_us: recorder.now(),
                digest,
                applied_index,
            });
        }
        return Ok(());
    }
}

/// Records when this process was not scheduled for more than 500 ms. The nodes run on the same machine, so they were stalled too,
/// and renew every lease afterwards.
async fn watch_the_machine(stage: Stage) {
    const TICK: Duration = Duration::from_millis(100);
    const LATE: Duration = Duration::from_millis(500);
    while *stage.phase.borrow() != Phase::Over {
        let begun = Instant::now();
        tokio::time::sleep(TICK).await;
        let late = begun.elapsed().saturating_sub(TICK);
        if late > LATE {
            let for_us = late.as_micros() as u64;
            let at_us = stage.recorder.now();
            stage.recorder.add(Event::Stalled { at_us, for_us });
        }
    }
}
