//! What the operator sees and does when acknowledged writes are missing, and what Linux really does after a failed sync.

use anyhow::{Context, ensure};
use muster_storage::{LogConfig, LogEntry, Position, RaftLog, RealDisk};
use muster_testkit::{PATIENCE, SmallDisk, cluster, eventually, muster};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, mpsc};

/// Runs a program, and returns whether it has succeeded, and its output.
fn run(command: &mut Command) -> (bool, String) {
    let ended = command.output().unwrap();
    let output = String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into_owned();
    (ended.status.success(), output)
}

fn open_log(folder: &Path) -> RaftLog {
    RaftLog::open(LogConfig::new(folder.to_owned()), Arc::new(RealDisk), Box::new(drop)).unwrap()
}

/// The group tests show how a member comes to know of a committed entry that it lacks. Here the test writes that into its folder.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn doctor_names_the_member_with_the_missing_writes_and_its_advice_brings_a_leader() {
    let mut cluster = cluster(3).await.unwrap();
    cluster.voters(PATIENCE).await.unwrap();
    let ask =
        |address: &str, words: &[&str]| run(Command::new(muster().unwrap()).args(words).args(["--server", address]));
    let (is_done, refusal) = ask(&cluster.address(1), &["cluster", "give-up-writes", "--yes"]);
    assert!(!is_done && refusal.contains("nothing was changed"), "{refusal}");

    cluster.kill_all().await.unwrap();
    let [of_first, of_second] = [1, 2].map(|id| open_log(&cluster.node(id).data_dir.join("raft/log")));
    let term = of_first.state().vote.max(of_second.state().vote).unwrap().term;
    let lacked = Position {
        term,
        leader: 3,
        index: 1_000,
    };
    of_first.store_lacked_commit(Some(lacked)).unwrap();
    drop((of_first, of_second));
    cluster.start(1).unwrap();
    cluster.start(2).unwrap();

    let address = cluster.address(2);
    eventually(PATIENCE, "doctor names member 3, and nothing else", || async {
        let (is_well, said) = ask(&address, &["doctor"]);
        let problems: Vec<_> = said.lines().filter(|line| line.starts_with('-')).collect();
        ensure!(!is_well && problems.len() == 1, "{said}");
        let is_named = problems[0].contains("may be at member 3:") && problems[0].contains("give-up-writes");
        is_named.then_some(()).context(said)
    })
    .await
    .unwrap();
    let (is_done, said) = ask(&address, &["cluster", "give-up-writes", "--yes"]);
    assert!(is_done, "{said}");
    cluster.leader_among(&[1, 2], PATIENCE).await.unwrap();
    cluster.start(3).unwrap();
    cluster.converged(PATIENCE).await.unwrap();
}

/// ext4 in a sparse file, as on a thin-provisioned volume. While the pool is full, the file system has room, but its syncs fail.
struct ThinDisk {
    image: PathBuf,
    folder: PathBuf,
    pool: SmallDisk,
}

impl ThinDisk {
    fn new(root: &Path) -> Self {
        let (pool, folder) = (root.join("pool"), root.join("disk"));
        [&pool, &folder].iter().for_each(|path| fs::create_dir(path).unwrap());
        let disk = Self {
            image: pool.join("image"),
            folder,
            pool: SmallDisk::at(&pool, 96).unwrap(),
        };
        // The tables and the journal lie in the first 32 MiB, which the pool backs. The filler moves new files beyond them.
        disk.shell("truncate -s 120M \"$1\" && fallocate -l 32M \"$1\"");
        disk.shell("mkfs.ext4 -q -b 4096 -N 128 -J size=4,location=4M -E nodiscard,lazy_itable_init=0 \"$1\" && fallocate -l 32M \"$1\"");
        disk.shell("mount -o loop \"$1\" \"$2\" && fallocate -l 40M \"$2/filler\"");
        disk
    }

    fn shell(&self, script: &str) {
        let (is_done, said) = run(Command::new("sh")
            .args(["-c", script, "sh"])
            .args([&self.image, &self.folder]));
        assert!(is_done, "{script}: {said}");
    }
}

impl Drop for ThinDisk {
    fn drop(&mut self) {
        run(Command::new("umount").arg("-l").arg(&self.folder));
    }
}

fn append(log: &RaftLog, index: u64) -> std::io::Result<()> {
    let entry = LogEntry {
        position: Position {
            term: 1,
            leader: 1,
            index,
        },
        tag: 0,
        payload: vec![7; 200_000].into(),
    };
    let (done, synced) = mpsc::channel();
    log.append(vec![entry], Box::new(move |result| done.send(result).unwrap()))?;
    synced.recv().unwrap()
}

#[test]
#[ignore = "tools: needs root and a loop device"]
fn a_log_whose_sync_has_failed_in_linux_keeps_its_later_writes_across_a_reboot() {
    let root = tempfile::tempdir().unwrap();
    let disk = ThinDisk::new(root.path());
    let folder = disk.folder.join("log");
    let log = open_log(&folder);
    append(&log, 0).unwrap();
    disk.pool.fill(0).unwrap();
    // The first entries can still find blocks that the pool has.
    assert!((1..=200).any(|index| append(&log, index).is_err()));
    drop(log);
    disk.pool.make_room().unwrap();

    let log = open_log(&folder);
    let next = log.state().last.unwrap().index + 1;
    append(&log, next).unwrap();
    drop(log);
    disk.shell("umount \"$2\" && mount -o loop \"$1\" \"$2\"");
    assert_eq!(open_log(&folder).state().last.unwrap().index, next);
}
