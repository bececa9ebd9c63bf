//! Disks that fill up, and files with flipped bits. The tests with full disks mount small file systems in memory. They need root.
//!
//! A node with an almost full disk refuses persistent writes and keeps running. If it lacks a write, it says so. A node with a damaged file names it in its log,
//! and continues without it. A damaged log is restored from the other nodes. No list lacks an acknowledged
//! instance, and the other nodes keep running.

use anyhow::ensure;
use muster_cluster::{nothing_lost, paths_below, written};
use muster_storage::{SledTables, TableConfig, Tables};
use muster_testkit::{
    Cluster, Listed, PATIENCE, SmallDisk, Spec, Writer, always, cluster, cluster_prepared, eventually, log_lines,
};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::Duration;

const DISK_MEBIBYTES: u32 = 48;
/// The free space of a disk that is almost full. The reserve of such a small disk is a quarter of it, 12 MiB.
const LEFT_BYTES: u64 = 1024 * 1024;

/// Registers an ephemeral instance at a node and lists it there. Returns false if the node is behind because of its disk.
async fn serves_ephemeral_instances(cluster: &Cluster, node: u64) -> anyhow::Result<bool> {
    let name = format!("ephemeral-{node}");
    let spec = Spec::ephemeral(&name, "10.8.8.8", 8);
    let answer = cluster.v1(node).register(&spec).await?;
    if answer.status == 503 && answer.body.contains("is behind") && answer.body.contains("disk is almost full") {
        return Ok(false);
    }
    answer.ok()?;
    let listed = cluster.v1(node).list(&name).await?;
    ensure!(listed.all.len() == 1, "node {node} does not list it");
    Ok(true)
}

#[test]
fn a_checkpoint_is_not_discarded_for_a_compaction_while_the_disk_has_no_room_for_a_new_one() {
    let folder = tempfile::tempdir().unwrap();
    let disk = SmallDisk::at(folder.path(), DISK_MEBIBYTES).unwrap();
    let config = TableConfig {
        dir: folder.path().join("state"),
        cache_bytes: 1 << 20,
    };
    let seal = || SledTables.open(&config).unwrap().load(&mut |_, _| Ok(())).unwrap();
    let mut table = SledTables.open(&config).unwrap();
    let mut records = [(b"key".to_vec(), b"value".to_vec())].into_iter();
    table.replace(&mut records, b"sealed").unwrap();
    drop(table);

    disk.fill(LEFT_BYTES).unwrap();
    let refusal = SledTables.discard(&config).map(drop).unwrap_err();
    assert!(refusal.to_string().contains("reserved for the raft log"), "{refusal}");
    disk.make_room().unwrap();
    assert_eq!(seal().unwrap(), b"sealed");
    drop(SledTables.discard(&config).unwrap());
    assert_eq!(seal(), None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_whose_disk_is_almost_full_says_so_and_the_others_take_the_writes() {
    let mut cluster = cluster(3).await.unwrap();
    let node = cluster.leader(PATIENCE).await.unwrap();
    let disk = SmallDisk::under(&mut cluster, node, DISK_MEBIBYTES).await.unwrap();
    cluster.voters(PATIENCE).await.unwrap();
    let writer = Writer::start(cluster.http(), &cluster.addresses(), "kept", 8);
    written(&writer, 50).await.unwrap();
    disk.fill(LEFT_BYTES).unwrap();
    written(&writer, 500).await.unwrap();
    // Longer than the interval of the checkpoints.
    tokio::time::sleep(Duration::from_secs(8)).await;
    assert!(cluster.node(node).log().contains(log_lines::DISK_SPACE_LOW));
    eventually(PATIENCE, "the node is behind", || async {
        ensure!(!serves_ephemeral_instances(&cluster, node).await?, "it serves");
        Ok(())
    })
    .await
    .unwrap();
    written(&writer, 600).await.unwrap();
    disk.make_room().unwrap();
    cluster.ready(node).await.unwrap();
    let (acknowledged, refused, last) = writer.stop().await;
    eprintln!("{} acknowledged, {refused} not, the last: {last}", acknowledged.len());
    nothing_lost(&cluster, "kept", &acknowledged).await.unwrap();
    cluster.converged(PATIENCE).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn when_all_disks_are_almost_full_only_persistent_writes_are_refused_and_nothing_is_lost() {
    let mut cluster = cluster(3).await.unwrap();
    let mut disks = Vec::new();
    for node in cluster.ids() {
        disks.push(SmallDisk::under(&mut cluster, node, DISK_MEBIBYTES).await.unwrap());
    }
    cluster.voters(PATIENCE).await.unwrap();
    let writer = Writer::start(cluster.http(), &cluster.addresses(), "kept", 8);
    written(&writer, 50).await.unwrap();
    for disk in &disks {
        disk.fill(LEFT_BYTES).unwrap();
    }
    eventually(PATIENCE, "writes are refused with the reason", || async {
        let late = Spec::persistent("kept", "10.9.9.9", 9);
        let refused = cluster.v1(1).register(&late).await?;
        ensure!(
            refused.status == 507 && refused.body.contains("disk almost full"),
            "{refused:?}"
        );
        Ok(())
    })
    .await
    .unwrap();
    tokio::time::sleep(Duration::from_secs(8)).await;
    // The node that has noticed it first can lack the last writes.
    let mut serving = 0;
    for node in cluster.ids() {
        serving += usize::from(serves_ephemeral_instances(&cluster, node).await.unwrap());
    }
    assert!(serving >= 2, "{serving} nodes serve");
    for disk in &disks {
        disk.make_room().unwrap();
    }
    cluster.start_all().await.unwrap();
    eventually(PATIENCE, "writes are accepted again", || async {
        let late = Spec::persistent("kept", "10.9.9.9", 9);
        cluster.v1(1).register(&late).await?.ok().map(drop)
    })
    .await
    .unwrap();
    let (acknowledged, refused, last) = writer.stop().await;
    eprintln!("{} acknowledged, {refused} not, the last: {last}", acknowledged.len());
    nothing_lost(&cluster, "kept", &acknowledged).await.unwrap();
    cluster.converged(PATIENCE).await.unwrap();
}

/// The files of a folder and its subfolders.
fn files_below(folder: &Path) -> Vec<PathBuf> {
    paths_below(folder).into_iter().filter(|path| path.is_file()).collect()
}

/// Flips a bit in every `every`-th byte, beginning at `from`.
fn damage(path: &Path, from: usize, every: usize) {
    let mut bytes = fs::read(path).unwrap();
    assert!(bytes.len() > from, "{} has {} bytes", path.display(), bytes.len());
    for byte in bytes[from..].iter_mut().step_by(every) {
        *byte ^= 0x10;
    }
    fs::write(path, bytes).unwrap();
}

/// Requests lists from a starting node until it is ready or has exited. It must refuse, or list all instances.
async fn refuses_or_shows_all(cluster: &mut Cluster, node: u64, wanted: &BTreeSet<String>) -> Option<ExitStatus> {
    let (http, address) = (cluster.http().clone(), cluster.address(node));
    let begun = tokio::time::Instant::now();
    let mut shown = 0;
    while shown < 20 {
        assert!(begun.elapsed() < PATIENCE, "{}", cluster.node(node).log_tail());
        if let Some(status) = cluster.node_mut(node).exit_status().unwrap() {
            return Some(status);
        }
        let answer = http
            .get(&address, "/nacos/v1/ns/instance/list", &[("serviceName", "kept")])
            .await;
        if let Ok(answer) = answer.as_ref()
            && answer.status == 200
        {
            let listed = Listed::parse(&answer.json().unwrap()).unwrap();
            let lacking = wanted.difference(&listed.all).count();
            assert_eq!(lacking, 0, "node {node} shows a list without {lacking} instances");
            shown += 1;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    None
}

/// Starts a cluster that takes a snapshot every 200 entries, and makes 700 writes. Returns a follower and the acknowledged
/// instances, too.
async fn with_snapshots() -> (Cluster, u64, BTreeSet<String>) {
    let flags = [
        "--set",
        "raft.snapshot_every_entries=200",
        "--set",
        "persistent.checkpoint_every_ms=500",
    ];
    let cluster = cluster_prepared(3, &flags, |_| Ok(())).await.unwrap();
    let writer = Writer::start(cluster.http(), &cluster.addresses(), "kept", 8);
    let mut acknowledged = BTreeSet::new();
    written(&writer, 700).await.unwrap();
    acknowledged.extend(writer.stop().await.0);
    cluster.converged(PATIENCE).await.unwrap();
    let leader = cluster.leader(PATIENCE).await.unwrap();
    let victim = cluster.ids().into_iter().find(|id| *id != leader).unwrap();
    eventually(PATIENCE, "a snapshot is taken", || async {
        let status = cluster.status(victim).await?;
        ensure!(status["snapshot_index"].as_u64() >= Some(200), "{status}");
        Ok(())
    })
    .await
    .unwrap();
    // A checkpoint is written every 500 ms.
    tokio::time::sleep(Duration::from_secs(1)).await;
    (cluster, victim, acknowledged)
}

fn snapshots_of(cluster: &Cluster, node: u64) -> Vec<PathBuf> {
    let all = files_below(&cluster.node(node).data_dir.join("raft"));
    let found: Vec<_> = all
        .into_iter()
        .filter(|path| path.to_string_lossy().contains("snap"))
        .collect();
    assert!(
        !found.is_empty(),
        "no snapshot: {:?}",
        files_below(&cluster.node(node).data_dir)
    );
    found
}

fn damage_checkpoint(cluster: &Cluster, node: u64) {
    let all = files_below(&cluster.node(node).data_dir.join("state"));
    assert!(!all.is_empty(), "no checkpoint");
    for path in all {
        if fs::metadata(&path).unwrap().len() > 64 {
            damage(&path, 16, 7);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_snapshot_and_a_damaged_checkpoint_are_named_and_no_list_lacks_what_was_acknowledged() {
    let (mut cluster, victim, acknowledged) = with_snapshots().await;

    cluster.stop(victim).await.unwrap();
    for path in snapshots_of(&cluster, victim) {
        damage(&path, 100, 50);
    }
    cluster.start(victim).unwrap();
    let ended = refuses_or_shows_all(&mut cluster, victim, &acknowledged).await;
    assert!(ended.is_none(), "{}", cluster.node(victim).log_tail());
    let log = cluster.node(victim).log();
    assert!(log.contains(log_lines::SNAPSHOT_DAMAGED), "{log}");

    cluster.stop(victim).await.unwrap();
    damage_checkpoint(&cluster, victim);
    cluster.start(victim).unwrap();
    let ended = refuses_or_shows_all(&mut cluster, victim, &acknowledged).await;
    let log = cluster.node(victim).log();
    assert!(log.contains(log_lines::CHECKPOINT_DAMAGED), "{log}");
    assert!(ended.is_none(), "{}", cluster.node(victim).log_tail());
    cluster.converged(PATIENCE).await.unwrap();
    nothing_lost(&cluster, "kept", &acknowledged).await.unwrap();
}

/// Flips one bit in the middle of the log of a node that does not run. Returns the name of the file.
fn flip_bit_in_log(cluster: &Cluster, node: u64) -> String {
    let segments = files_below(&cluster.node(node).data_dir.join("raft/log"));
    let largest = segments.iter().max_by_key(|path| fs::metadata(path).unwrap().len());
    let largest = largest.unwrap();
    let length = fs::metadata(largest).unwrap().len() as usize;
    damage(largest, length / 2, length);
    largest.file_name().unwrap().to_str().unwrap().to_owned()
}

/// Whether a node has logged that it has moved this file of its log aside.
fn has_set_aside(cluster: &Cluster, node: u64, file: &str) -> bool {
    let log = cluster.node(node).log();
    log.lines()
        .any(|line| line.contains(log_lines::LOG_SET_ASIDE) && line.contains(file))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_with_a_damaged_log_sets_it_aside_and_heals_from_the_others() {
    let mut cluster = cluster(3).await.unwrap();
    let writer = Writer::start(cluster.http(), &cluster.addresses(), "kept", 8);
    written(&writer, 200).await.unwrap();
    let (acknowledged, ..) = writer.stop().await;
    cluster.converged(PATIENCE).await.unwrap();
    let victim = cluster.leader(PATIENCE).await.unwrap();
    cluster.kill(victim).await.unwrap();
    let damaged = flip_bit_in_log(&cluster, victim);
    cluster.start(victim).unwrap();
    let ended = refuses_or_shows_all(&mut cluster, victim, &acknowledged).await;
    assert!(ended.is_none(), "{}", cluster.node(victim).log_tail());
    cluster.voters(PATIENCE).await.unwrap();
    assert!(has_set_aside(&cluster, victim, &damaged));
    nothing_lost(&cluster, "kept", &acknowledged).await.unwrap();
    cluster.converged(PATIENCE).await.unwrap();
}

/// Whether a node knows a leader. `None` while it does not answer.
async fn has_leader(cluster: &Cluster, node: u64) -> Option<bool> {
    let answer = cluster.http().get(&cluster.address(node), "/health/ready", &[]).await;
    answer.ok()?.json().ok()?["has_leader"].as_bool()
}

/// Three of the five nodes run, and only the damaged one of them has had the last writes. If it voted without its log, the three
/// would be a majority, and their leader would delete these writes everywhere.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_one_flipped_bit_a_node_votes_only_when_it_has_all_writes_again() {
    let mut cluster = cluster(5).await.unwrap();
    let leader = cluster.leader(PATIENCE).await.unwrap();
    let followers: Vec<_> = cluster.ids().into_iter().filter(|id| *id != leader).collect();
    let (behind, victim, other) = (&followers[..2], followers[2], followers[3]);
    for node in behind {
        cluster.stop(*node).await.unwrap();
    }
    let addresses = [leader, victim, other].map(|node| cluster.address(node));
    let writer = Writer::start(cluster.http(), &addresses, "kept", 8);
    written(&writer, 200).await.unwrap();
    let (acknowledged, ..) = writer.stop().await;
    cluster.converged(PATIENCE).await.unwrap();
    cluster.kill_all().await.unwrap();

    let damaged = flip_bit_in_log(&cluster, victim);
    for node in [behind[0], behind[1], victim] {
        cluster.start(node).unwrap();
    }
    let started = eventually(PATIENCE, "the three nodes run, and the log is set aside", || async {
        ensure!(has_set_aside(&cluster, victim, &damaged), "it does not say so");
        for node in cluster.running() {
            ensure!(
                has_leader(&cluster, node).await.is_some(),
                "node {node} does not answer"
            );
        }
        Ok(())
    });
    started.await.unwrap();
    // Several times as long as an election takes.
    let undecided = always(Duration::from_secs(5), "they elect no leader", || async {
        for node in cluster.running() {
            ensure!(has_leader(&cluster, node).await != Some(true), "node {node} has one");
        }
        Ok(())
    });
    undecided.await.unwrap();

    for node in [leader, other] {
        cluster.start(node).unwrap();
    }
    for node in cluster.ids() {
        cluster.ready(node).await.unwrap();
    }
    cluster.voters(PATIENCE).await.unwrap();
    let aside = cluster.node(victim).data_dir.join("raft/log.damaged");
    assert!(aside.join(damaged).exists());
    nothing_lost(&cluster, "kept", &acknowledged).await.unwrap();
    cluster.converged(PATIENCE).await.unwrap();
}

/// A majority runs, but only its damaged member has had the last writes. The lists of the other one are old.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_finds_no_leader_opens_with_what_is_on_its_disk_and_says_so() {
    let mut cluster = cluster(3).await.unwrap();
    let leader = cluster.leader(PATIENCE).await.unwrap();
    let followers: Vec<_> = cluster.ids().into_iter().filter(|id| *id != leader).collect();
    let (late, victim) = (followers[0], followers[1]);
    // No instance sends beats.
    let living = Spec::ephemeral("living", "10.2.0.2", 1).with_lease_ms(5_000, 120_000, 180_000);
    let early = Spec::persistent("kept", "10.2.0.1", 1);
    for spec in [&living, &early] {
        cluster.v1(late).register(spec).await.unwrap().ok().unwrap();
    }
    cluster.converged(PATIENCE).await.unwrap();
    cluster.stop(late).await.unwrap();
    let addresses = [leader, victim].map(|node| cluster.address(node));
    let writer = Writer::start(cluster.http(), &addresses, "kept", 8);
    written(&writer, 200).await.unwrap();
    let (acknowledged, ..) = writer.stop().await;
    cluster.kill_all().await.unwrap();
    flip_bit_in_log(&cluster, victim);
    cluster.start(victim).unwrap();
    let started = tokio::time::Instant::now();
    cluster.restart(late).await.unwrap();
    assert!(
        started.elapsed() >= Duration::from_secs(10),
        "it did not wait for a leader"
    );

    assert_eq!(cluster.v1(late).list("living").await.unwrap().all.len(), 1);
    assert_eq!(has_leader(&cluster, late).await, Some(false));
    let (http, address) = (cluster.http(), cluster.address(late));
    let parameters = [("serviceName", "kept"), ("consistency", "strong")];
    let strong = http.get(&address, "/nacos/v3/admin/muster/service", &parameters);
    let strong = strong.await.unwrap();
    assert!(strong.status == 503 && strong.body.contains("no_leader"), "{strong:?}");
    let kept = always(Duration::from_secs(2), "it lists what it has", || async {
        let listed = cluster.v1(late).list("kept").await?.all;
        ensure!(listed == [early.address()].into(), "{listed:?}");
        Ok(())
    });
    kept.await.unwrap();

    cluster.start(leader).unwrap();
    for node in cluster.ids() {
        cluster.ready(node).await.unwrap();
    }
    cluster.voters(PATIENCE).await.unwrap();
    cluster.converged(PATIENCE).await.unwrap();
    nothing_lost(&cluster, "kept", &acknowledged).await.unwrap();
}
