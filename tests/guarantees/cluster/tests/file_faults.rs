//! Single faults in the files of one node, stopped or running, leader or follower. The node heals alone, or refuses to start with
//! advice if its identity is hit. No node loses an acknowledged write.
//!
//! ```text
//! FAULT_SEEDS=1-200 cargo xtask cluster random_fault
//! ```
//! A seed repeats the choices, but not the timing of the processes, and so not the exact content of the files.

use anyhow::{Context, bail, ensure};
use muster_cluster::{damage_something, paths_below};
use muster_testkit::{Cluster, PATIENCE, Random, cluster_prepared, eventually, log_lines, muster};
use std::collections::BTreeMap;
use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use tokio::task::JoinSet;

const SEEDS_IN_CI: &str = "1-5";
const CONFIGS: &str = "/nacos/v1/cs/configs";
/// Few writes hit each configuration, so that some of them are only in the snapshot.
const KEYS: u64 = 60;
/// The log keeps a quarter as many entries before the snapshot.
const SNAPSHOT_EVERY: u64 = 20;

/// A cluster of three nodes, and the configurations that it has acknowledged.
struct Rig {
    cluster: Cluster,
    acknowledged: BTreeMap<String, String>,
    random: Random,
}

impl Rig {
    async fn new() -> anyhow::Result<Self> {
        let snapshots = format!("raft.snapshot_every_entries={SNAPSHOT_EVERY}");
        let flags = ["--set", &snapshots, "--set", "persistent.checkpoint_every_ms=300"];
        let mut rig = Self {
            cluster: cluster_prepared(3, &flags, |_| Ok(())).await?,
            acknowledged: BTreeMap::new(),
            random: Random::new(0),
        };
        rig.write(2 * SNAPSHOT_EVERY).await?;
        Ok(rig)
    }

    fn folder(&self, node: u64) -> PathBuf {
        self.cluster.node(node).data_dir.clone()
    }

    /// Changes `count` different configurations at the same time.
    async fn write(&mut self, count: u64) -> anyhow::Result<()> {
        let (running, first) = (self.cluster.running(), self.random.below(KEYS));
        let mut writes = JoinSet::new();
        for number in first..first + count {
            let (key, content) = (format!("key-{}", number % KEYS), self.random.number().to_string());
            self.acknowledged.insert(key.clone(), content.clone());
            let address = self.cluster.address(*self.random.one_of(&running));
            let http = self.cluster.http().clone();
            writes.spawn(async move {
                let config = [("dataId", key.as_str()), ("group", "G"), ("content", &content)];
                let publish = || async { http.post_form(&address, CONFIGS, &config).await?.ok() };
                eventually(PATIENCE, "a write is acknowledged", publish).await.map(drop)
            });
        }
        writes.join_all().await.into_iter().collect()
    }

    async fn make_leader(&self, node: u64) -> anyhow::Result<()> {
        let (id, address) = (node.to_string(), self.cluster.address(node));
        eventually(PATIENCE, "the leadership is transferred", || async {
            let (path, to) = ("/nacos/v3/admin/muster/cluster/transfer-leader", [("to", id.as_str())]);
            self.cluster.http().post(&address, path, &to).await?.ok()?;
            ensure!(self.cluster.leader(PATIENCE).await? == node, "another node leads");
            Ok(())
        })
        .await
    }

    /// Waits until all nodes are ready, vote, and have everything.
    async fn healed(&mut self) -> anyhow::Result<()> {
        self.cluster.start_all().await?;
        self.cluster.voters(PATIENCE).await?;
        let all = [
            ("search", "blur"),
            ("dataId", "key-*"),
            ("group", ""),
            ("pageNo", "1"),
            ("pageSize", "100"),
        ];
        eventually(PATIENCE, "all nodes show what was acknowledged", || async {
            for address in self.cluster.addresses() {
                let page = self.cluster.http().get(&address, CONFIGS, &all).await?.ok()?.json()?;
                let items = page["pageItems"].as_array().context("pageItems")?;
                for (key, content) in &self.acknowledged {
                    let shown = items.iter().find(|item| item["dataId"] == **key);
                    ensure!(
                        shown.is_some_and(|it| it["content"] == **content),
                        "{key} at {address}: {shown:?}"
                    );
                }
            }
            Ok(())
        })
        .await
    }

    async fn end(&mut self, node: u64) -> anyhow::Result<()> {
        match self.random.percent(70) {
            true => self.cluster.kill(node).await,
            false => self.cluster.stop(node).await,
        }
    }

    /// Returns what `muster doctor` says about the folder of a stopped node, and checks that it changes nothing.
    fn doctor(&self, node: u64) -> anyhow::Result<String> {
        let folder = self.folder(node);
        let contents = || -> Vec<_> {
            let paths = paths_below(&folder).into_iter();
            paths.map(|path| (fs::read(&path).ok(), path)).collect()
        };
        let before = contents();
        let mut doctor = std::process::Command::new(muster()?);
        let output = doctor.args(["doctor", "--data-dir"]).arg(&folder).output()?;
        ensure!(contents() == before, "doctor has changed the folder");
        let said = String::from_utf8([output.stdout, output.stderr].concat())?;
        ensure!(
            matches!(output.status.code(), Some(0 | 1)),
            "doctor has crashed: {said}"
        );
        Ok(said)
    }

    /// Starts a stopped node whose file or folder `hit` is damaged. Returns what the node has done.
    async fn start_damaged(&mut self, node: u64, hit: &Path) -> anyhow::Result<&'static str> {
        let foretold = self.doctor(node)?;
        let logged = self.cluster.node(node).log().len();
        self.cluster.start(node)?;
        let started = self.cluster.start_all().await;
        let log = self.cluster.node(node).log().split_off(logged);
        if let Err(error) = started {
            let is_identity = Path::new("raft/identity").starts_with(hit);
            if !is_identity || self.cluster.node(node).is_running() || !log.contains("empty the folder") {
                return Err(error);
            }
            ensure!(!foretold.contains("no problem"), "doctor misses the refusal");
            self.cluster.empty(node)?;
            return Ok("refused with advice");
        }
        for (line, of_doctor, outcome) in [
            (log_lines::LOG_SET_ASIDE, "sets the log aside", "set its log aside"),
            (log_lines::CHECKPOINT_DAMAGED, "checkpoint", "rebuilt its checkpoint"),
            (log_lines::SNAPSHOT_DAMAGED, "snapshot", "ignored a snapshot"),
            (log_lines::LOG_END_IN_DOUBT, "", "doubted its log"),
        ] {
            if log.contains(line) {
                ensure!(
                    foretold.contains(of_doctor),
                    "it {outcome}, but doctor said: {foretold}"
                );
                return Ok(outcome);
            }
        }
        Ok("started")
    }

    /// Damages the files of one node, and makes it use them: by a restart, and as the leader of a node that lags.
    async fn random_fault(&mut self, seed: u64) -> anyhow::Result<&'static str> {
        self.random = Random::new(seed);
        let victim = 1 + self.random.below(3);
        let (lagging, third) = (victim % 3 + 1, (victim + 1) % 3 + 1);
        let (runs, leads) = (self.random.coin(), self.random.coin());
        self.make_leader(if leads { victim } else { third }).await?;
        if runs && leads {
            self.cluster.kill(lagging).await?;
        }
        // After few writes, a node that lags gets entries. After many, it gets a snapshot.
        let writes = if self.random.coin() { 3 } else { SNAPSHOT_EVERY * 3 / 2 };
        self.write(writes).await?;
        if runs && leads && writes < SNAPSHOT_EVERY {
            // Only the entries of an earlier start are read from the disk.
            self.cluster.kill(victim).await?;
            self.cluster.restart(victim).await?;
            self.make_leader(victim).await?;
        }
        if !runs {
            self.end(victim).await?;
        }
        let folder = self.folder(victim);
        let mut attempts = (0..10).map(|_| damage_something(&folder, &mut self.random));
        let (hit, done) = attempts.find_map(Result::ok).context("no file can be damaged")?;
        eprintln!("seed {seed}: node {victim}, runs {runs}, leads {leads}: {hit:?} {done}");
        if runs {
            self.healed().await?;
            let writes = self.random.below(SNAPSHOT_EVERY * 3 / 2);
            self.write(writes).await?;
            self.cluster.ready(victim).await?;
            self.end(victim).await?;
        }
        let outcome = self.start_damaged(victim, &hit).await?;
        self.healed().await?;
        // As the runbook says. The next fault would be wasted on these folders.
        for aside in ["raft/log.damaged", "raft/snapshots.damaged", "state.damaged"] {
            let _ = fs::remove_dir_all(folder.join(aside));
        }
        Ok(outcome)
    }
}

fn seeds() -> anyhow::Result<RangeInclusive<u64>> {
    let given = std::env::var_os("FAULT_SEEDS").unwrap_or_else(|| SEEDS_IN_CI.into());
    let Some((first, last)) = given.to_str().and_then(|given| given.split_once('-')) else {
        bail!("FAULT_SEEDS is not FIRST-LAST");
    };
    Ok(first.parse()?..=last.parse()?)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_a_random_fault_in_its_files_a_node_heals_alone_or_refuses_with_advice() {
    let mut rig = Rig::new().await.unwrap();
    let (mut outcomes, mut failed) = (BTreeMap::<_, u32>::new(), Vec::new());
    for seed in seeds().unwrap() {
        match rig.random_fault(seed).await {
            Ok(outcome) => *outcomes.entry(outcome).or_default() += 1,
            Err(error) => {
                eprintln!("seed {seed} FAILED: {error:#}");
                eprintln!("again: FAULT_SEEDS={seed}-{seed} cargo xtask cluster random_fault");
                rig.cluster.print_logs();
                failed.push(seed);
                drop(rig);
                rig = Rig::new().await.unwrap();
            }
        }
    }
    eprintln!("at the start after the fault, the node has: {outcomes:?}");
    assert!(failed.is_empty(), "these seeds failed: {failed:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_heals_from_the_others_without_its_log_or_without_snapshot_and_checkpoint_and_doctor_says_so() {
    let mut rig = Rig::new().await.unwrap();
    for parts in [&["raft/log"][..], &["raft/snapshots", "state"]] {
        rig.write(2 * SNAPSHOT_EVERY).await.unwrap();
        rig.healed().await.unwrap();
        rig.cluster.stop(1).await.unwrap();
        for part in parts {
            fs::remove_dir_all(rig.folder(1).join(part)).unwrap();
        }
        let outcome = rig.start_damaged(1, Path::new(parts[0])).await.unwrap();
        assert_eq!(outcome, "set its log aside");
    }
    rig.healed().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_reads_a_damaged_entry_reloads_and_heals() {
    let mut rig = Rig::new().await.unwrap();
    rig.healed().await.unwrap();
    rig.cluster.stop(2).await.unwrap();
    rig.write(1).await.unwrap();
    rig.cluster.stop(1).await.unwrap();
    rig.cluster.restart(1).await.unwrap();
    // A leader reads the entry for node 2 in advance, so the damage must come first.
    rig.make_leader(3).await.unwrap();
    fs::write(rig.folder(1).join("raft/log/00000000000000000001.log"), "").unwrap();
    let (cluster, logged) = (&rig.cluster, rig.cluster.node(1).log().len());
    eventually(PATIENCE, "node 1 has led", || async {
        let path = "/nacos/v3/admin/muster/cluster/transfer-leader";
        let moved = cluster.http().post(&cluster.address(3), path, &[("to", "1")]).await?;
        ensure!(
            moved.status == 200 || cluster.node(1).log()[logged..].contains("reloads its data"),
            "{moved:?}"
        );
        Ok(())
    })
    .await
    .unwrap();
    rig.healed().await.unwrap();
    assert!(rig.cluster.node(1).log().contains(log_lines::LOG_SET_ASIDE));
}
