//! Members whose state is ahead of their log. This happens after a power loss, if the member had applied entries that
//! the others had on their disks, but it had not synced them itself.

use crate::cluster::{simulated_clock, synced};
use bytes::Bytes;
use muster_consensus::testing::Journal;
use muster_consensus::{Config, Consensus, Files};
use muster_model::{Member, MemberId};
use muster_runtime::{Clock, Shutdown, Tasks};
use muster_storage::testing::FaultyDisk;
use muster_storage::{LogConfig, LogEntry, RaftLog, Reading};
use muster_transport::memory::Network;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const DATA_DIR: &str = "/data";
const SOON: Duration = Duration::from_secs(15);
/// Number of commands in the log and in the state.
const IN_LOG: u64 = 30;
const IN_STATE: u64 = 60;

/// The only member of a group.
struct Single {
    consensus: Consensus,
    tasks: Tasks,
    clock: Clock,
}

impl Single {
    async fn start(disk: &FaultyDisk, journal: &Journal) -> Self {
        let local = Member {
            id: MemberId(1),
            client_address: "10.0.0.1:8848".to_owned(),
            peer_address: "10.0.0.1:9849".to_owned(),
        };
        let config = Config {
            heartbeat: Duration::from_millis(30),
            election_min: Duration::from_millis(150),
            election_max: Duration::from_millis(300),
            snapshot_every_entries: 10,
            ..Config::new(DATA_DIR.into(), local.clone(), vec![local.clone()])
        };
        let (tasks, clock) = (Tasks::new(Shutdown::new()), simulated_clock());
        let transport = Network::new().join(local.id);
        let machine = Arc::new(journal.clone());
        let files = Files::open(Arc::new(disk.mount()), &config).await.unwrap();
        let consensus = Consensus::start(files, config, transport, machine, clock.clone(), &tasks).await;
        Self {
            consensus: consensus.unwrap(),
            tasks,
            clock,
        }
    }

    async fn propose(&self, count: u64) {
        for number in 0..count {
            let command = Bytes::from(number.to_string());
            let deadline = self.clock.now() + SOON;
            self.consensus.propose(command, deadline).await.unwrap();
        }
    }

    async fn end(self) {
        self.consensus.stop().await;
        assert!(self.tasks.ended_within(SOON).await);
    }
}

/// Returns a state and a disk whose log ends before it.
async fn state_ahead_of_log() -> (Journal, FaultyDisk) {
    let (journal, kept) = (Journal::new(), FaultyDisk::new(1));
    let single = Single::start(&kept, &journal).await;
    single.propose(IN_LOG).await;
    single.end().await;
    let lost = kept.copy();
    let single = Single::start(&kept, &journal).await;
    single.propose(IN_STATE - IN_LOG).await;
    single.end().await;
    (journal, lost)
}

/// Checks that the member starts, accepts writes, and has a snapshot of the entries that its log lacks.
async fn check_start(disk: &FaultyDisk, journal: &Journal) {
    let single = Single::start(disk, journal).await;
    single.propose(1).await;
    assert_eq!(journal.commands().len() as u64, IN_STATE + 1);
    let status = single.consensus.status();
    assert!(status.snapshot_index >= status.purged_index, "{status:?}");
    assert!(status.snapshot_index >= IN_STATE, "{status:?}");
    single.end().await;
    // Start again with an empty state, which must be restored from the disk.
    let empty = Journal::new();
    let single = Single::start(disk, &empty).await;
    single.propose(1).await;
    assert_eq!(empty.commands().len() as u64, IN_STATE + 2);
    single.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_whose_state_is_ahead_of_its_log_starts_and_writes_a_snapshot() {
    let (journal, lost) = state_ahead_of_log().await;
    check_start(&lost, &journal).await;
}

#[tokio::test(start_paused = true)]
async fn uncommitted_entries_of_an_old_leader_are_removed_at_the_start() {
    let (journal, lost) = state_ahead_of_log().await;
    // Append old entries, so that the log is longer than the state.
    let config = LogConfig::new(Path::new(DATA_DIR).join("log"));
    let log = RaftLog::open(config, Arc::new(lost.mount()), Box::new(|_| {})).unwrap();
    let last = log.state().last.unwrap();
    let read = match log.read(last.index..last.index + 1, 1) {
        Reading::Ready(entries) => entries,
        Reading::OnDisk(reading) => reading.run().unwrap(),
    };
    let tail: Vec<_> = (1..=2 * IN_STATE)
        .map(|step| LogEntry {
            position: muster_storage::Position {
                index: last.index + step,
                ..last
            },
            ..read[0].clone()
        })
        .collect();
    synced(|done| log.append(tail, done)).await;
    log.close();
    check_start(&lost, &journal).await;
}
