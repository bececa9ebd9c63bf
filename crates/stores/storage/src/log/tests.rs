//! Tests of the log with disk faults.

mod doubt;
mod power_loss;

use super::segment::segment_name;
use super::*;
use crate::testing::FaultyDisk;
use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;

const FOLDER: &str = "/log";

thread_local! {
    /// The runtime of the flusher if it is a task.
    static RUNTIME: RefCell<Option<Runtime>> = const { RefCell::new(None) };
}

fn with_a_task(test: fn()) {
    muster_runtime::keep_to_one_thread(true);
    RUNTIME.set(Some(
        Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()
            .unwrap(),
    ));
    test();
    RUNTIME.take();
    muster_runtime::keep_to_one_thread(false);
}

/// Runs each test twice: with the flusher as a thread, and as a task.
macro_rules! both_ways {
    ($($test:ident),* $(,)?) => {
        mod by_a_thread { $( #[test] fn $test() { super::$test(); } )* }
        mod by_a_task { $( #[test] fn $test() { super::with_a_task(super::$test); } )* }
    };
}

both_ways!(
    what_was_appended_is_there_after_a_restart,
    an_incomplete_last_write_is_removed_wherever_it_ends,
    zeros_after_the_last_write_are_removed,
    a_flipped_bit_in_what_was_synced_before_later_writes_refuses_to_start,
    a_flipped_bit_in_an_earlier_segment_refuses_to_start,
    a_missing_segment_refuses_to_start,
    a_log_with_the_highest_index_does_not_open,
    an_entry_with_the_highest_index_is_refused,
    records_of_another_segment_are_not_valid,
    votes_and_entries_reach_the_disk_in_the_order_of_the_calls,
    a_truncation_and_what_follows_it_survive_a_restart,
    purging_removes_files_and_keeps_vote_and_position,
    a_snapshot_ahead_of_the_log_purges_all_entries,
    a_gap_between_indexes_is_refused,
    the_cache_is_bounded_and_older_entries_come_from_disk,
    after_a_full_disk_all_writes_fail_and_earlier_ones_are_kept,
    a_failed_sync_is_never_tried_again,
    what_a_failed_sync_has_left_readable_does_not_count_after_a_restart,
    a_failed_read_of_synced_entries_fails_the_start_and_removes_nothing,
    a_lacked_commit_is_kept_until_it_is_removed,
    one_sync_serves_all_waiting_writes,
    recovered_entries_are_synced_before_they_count,
);

fn config() -> LogConfig {
    LogConfig::new(FOLDER.into())
}

fn try_open(disk: &FaultyDisk, config: LogConfig) -> Result<RaftLog, LogError> {
    try_open_telling(disk, config, Box::new(|_| {}))
}

fn try_open_telling(disk: &FaultyDisk, config: LogConfig, on_fatal: OnFatal) -> Result<RaftLog, LogError> {
    RUNTIME.with_borrow(|runtime| {
        let _entered = runtime.as_ref().map(Runtime::enter);
        RaftLog::open(config, Arc::new(disk.mount()), on_fatal)
    })
}

fn open(disk: &FaultyDisk) -> RaftLog {
    try_open(disk, config()).unwrap()
}

fn at(index: u64) -> Position {
    Position {
        term: 1,
        leader: 1,
        index,
    }
}

fn entry(index: u64) -> LogEntry {
    entry_in(1, index, 20)
}

fn entry_in(term: u64, index: u64, bytes: usize) -> LogEntry {
    LogEntry {
        position: Position { term, leader: 1, index },
        tag: 1,
        payload: vec![(index ^ term) as u8; bytes].into(),
    }
}

fn vote(term: u64) -> Vote {
    Vote {
        term,
        leader: 1,
        committed: false,
    }
}

/// Waits for the flusher.
fn wait(call: impl FnOnce(Done) -> io::Result<()>) -> io::Result<()> {
    let (told, hears) = oneshot::channel();
    call(Box::new(move |result| told.send(result).unwrap()))?;
    let heard = RUNTIME.with_borrow(|runtime| match runtime {
        Some(runtime) => runtime.block_on(hears),
        None => hears.blocking_recv(),
    });
    heard.expect("done is always called")
}

/// Closes the log and waits until the flusher has written everything.
fn close(log: RaftLog) {
    log.close();
    RUNTIME.with_borrow(|runtime| {
        if let Some(runtime) = runtime {
            runtime.block_on(async { tokio::time::sleep(Duration::from_secs(1)).await });
        }
    });
}

fn append(log: &RaftLog, entries: Vec<LogEntry>) -> io::Result<()> {
    wait(|done| log.append(entries, done))
}

fn read(log: &RaftLog, range: Range<u64>) -> Vec<LogEntry> {
    match log.read(range, usize::MAX) {
        Reading::Ready(entries) => entries,
        Reading::OnDisk(reading) => reading.run().unwrap(),
    }
}

fn files(disk: &FaultyDisk) -> Vec<PathBuf> {
    let names = disk.list(Path::new(FOLDER)).unwrap();
    let segments = names.iter().filter(|name| name.ends_with(".log"));
    segments.map(|name| Path::new(FOLDER).join(name)).collect()
}

fn what_was_appended_is_there_after_a_restart() {
    let disk = FaultyDisk::new(1);
    let log = open(&disk);
    append(&log, (0..50).map(entry).collect()).unwrap();
    wait(|done| log.save_vote(vote(3), done)).unwrap();
    log.save_committed(at(40));
    close(log);
    let log = open(&disk);
    let state = log.state();
    assert_eq!(
        (state.last, state.vote, state.committed),
        (Some(at(49)), Some(vote(3)), Some(at(40)))
    );
    assert_eq!(read(&log, 0..100), (0..50).map(entry).collect::<Vec<_>>());
}

fn an_incomplete_last_write_is_removed_wherever_it_ends() {
    let disk = FaultyDisk::new(1);
    let log = open(&disk);
    append(&log, (0..10).map(entry).collect()).unwrap();
    let path = files(&disk).pop().unwrap();
    let before = disk.read(&path).len();
    append(&log, vec![entry(10)]).unwrap();
    let whole = disk.read(&path);
    for length in before..=whole.len() {
        let disk = disk.copy();
        disk.edit(&path, |bytes| bytes.truncate(length));
        let log = open(&disk);
        let last = if length == whole.len() { 10 } else { 9 };
        assert_eq!(log.state().last, Some(at(last)), "cut at {length}");
        append(&log, vec![entry(last + 1)]).unwrap();
        close(log);
        assert_eq!(
            read(&open(&disk), 0..99).len() as u64,
            last + 2,
            "appended after the cut at {length}"
        );
    }
}

fn zeros_after_the_last_write_are_removed() {
    let disk = FaultyDisk::new(1);
    append(&open(&disk), (0..10).map(entry).collect()).unwrap();
    let path = files(&disk).pop().unwrap();
    disk.edit(&path, |bytes| bytes.resize(bytes.len() + 4096, 0));
    assert_eq!(open(&disk).state().last, Some(at(9)));
}

fn a_flipped_bit_in_what_was_synced_before_later_writes_refuses_to_start() {
    let disk = FaultyDisk::new(1);
    let log = open(&disk);
    append(&log, (0..10).map(entry).collect()).unwrap();
    let path = files(&disk).pop().unwrap();
    let synced = disk.read(&path).len();
    append(&log, vec![entry(10)]).unwrap();
    for byte in 0..synced {
        let disk = disk.copy();
        disk.flip(&path, byte, 1 << (byte % 8));
        let refused = try_open(&disk, config()).map(drop);
        assert!(
            matches!(refused, Err(LogError::Damaged { .. })),
            "byte {byte}: {refused:?}"
        );
    }
}

fn a_flipped_bit_in_an_earlier_segment_refuses_to_start() {
    let disk = FaultyDisk::new(1);
    append(&open(&disk), (0..10).map(entry).collect()).unwrap();
    append(&open(&disk), (10..20).map(entry).collect()).unwrap();
    let path = &files(&disk)[0];
    for byte in 0..disk.read(path).len() {
        let disk = disk.copy();
        disk.flip(path, byte, 0x40);
        assert!(
            matches!(try_open(&disk, config()), Err(LogError::Damaged { .. })),
            "byte {byte}"
        );
    }
}

fn a_missing_segment_refuses_to_start() {
    let disk = FaultyDisk::new(1);
    for start in [0, 10, 20] {
        append(&open(&disk), (start..start + 10).map(entry).collect()).unwrap();
    }
    for missing in 0..2 {
        let disk = disk.copy();
        disk.remove(&files(&disk)[missing]).unwrap();
        assert!(
            matches!(try_open(&disk, config()), Err(LogError::Damaged { .. })),
            "file {missing}"
        );
    }
}

fn a_log_with_the_highest_index_does_not_open() {
    let entry = entry(u64::MAX);
    let records: [&dyn Fn(&mut record::Encoder<'_>); 2] = [&|segment| segment.entry(&entry, None), &|segment| {
        segment.purge(entry.position)
    }];
    for put in records {
        let mut buffer = Vec::new();
        let mut segment = record::Encoder {
            segment_id: 1,
            buffer: &mut buffer,
        };
        segment.header();
        put(&mut segment);
        let disk = FaultyDisk::new(1);
        let file = disk.create(&Path::new(FOLDER).join(segment_name(1))).unwrap();
        file.write_at(0, &buffer).unwrap();
        let refused = try_open(&disk, config()).map(drop);
        assert!(matches!(refused, Err(LogError::Damaged { .. })), "{refused:?}");
    }
}

fn an_entry_with_the_highest_index_is_refused() {
    let disk = FaultyDisk::new(1);
    let log = open(&disk);
    append(&log, vec![entry(0)]).unwrap();
    log.purge(entry(u64::MAX - 1).position).unwrap();
    let last = entry(u64::MAX);
    let refused = log.append(vec![last], Box::new(|_| {})).unwrap_err();
    assert_eq!(refused.kind(), io::ErrorKind::InvalidInput);
    assert_eq!(
        log.state().last,
        Some(entry(u64::MAX - 1).position),
        "the entry was not appended"
    );
}

fn records_of_another_segment_are_not_valid() {
    let disk = FaultyDisk::new(1);
    append(&open(&disk), (0..10).map(entry).collect()).unwrap();
    let other = FaultyDisk::new(2);
    append(&open(&other), (0..20).map(entry).collect()).unwrap();
    let stale = other.read(&files(&other)[0]);
    disk.edit(&files(&disk)[0], |bytes| {
        let length = bytes.len();
        bytes.extend_from_slice(&stale[length..]);
    });
    assert_eq!(open(&disk).state().last, Some(at(9)));
}

fn votes_and_entries_reach_the_disk_in_the_order_of_the_calls() {
    // Cut the log at every byte. An entry of a term may only exist if the vote for the term does.
    let disk = FaultyDisk::new(1);
    let log = open(&disk);
    let path = files(&disk).pop().unwrap();
    let start = disk.read(&path).len();
    let mut index = 0;
    for term in 1..=5 {
        log.save_vote(vote(term), Box::new(|_| {})).unwrap();
        for _ in 0..3 {
            log.append(vec![entry_in(term, index, 20)], Box::new(|_| {})).unwrap();
            index += 1;
        }
    }
    wait(|done| log.flush(done)).unwrap();
    for length in start..=disk.read(&path).len() {
        let disk = disk.copy();
        disk.edit(&path, |bytes| bytes.truncate(length));
        let state = open(&disk).state();
        assert!(
            state.last.map(|last| last.term) <= state.vote.map(|vote| vote.term),
            "cut at {length}: {state:?}"
        );
    }
}

fn a_truncation_and_what_follows_it_survive_a_restart() {
    let disk = FaultyDisk::new(1);
    let log = open(&disk);
    append(&log, (0..10).map(entry).collect()).unwrap();
    log.truncate_after(Some(4)).unwrap();
    append(&log, vec![entry_in(2, 5, 20)]).unwrap();
    close(log);
    let log = open(&disk);
    let mut expected: Vec<_> = (0..5).map(entry).collect();
    expected.push(entry_in(2, 5, 20));
    assert_eq!(read(&log, 0..99), expected);
    log.truncate_after(None).unwrap();
    close(log);
    assert_eq!(open(&disk).state().last, None);
}

fn purging_removes_files_and_keeps_vote_and_position() {
    let disk = FaultyDisk::new(1);
    let small = || LogConfig {
        segment_bytes: 500,
        ..config()
    };
    let log = try_open(&disk, small()).unwrap();
    wait(|done| log.save_vote(vote(3), done)).unwrap();
    for index in 0..100 {
        append(&log, vec![entry(index)]).unwrap();
    }
    let before = files(&disk).len();
    log.purge(at(89)).unwrap();
    wait(|done| log.flush(done)).unwrap();
    close(log);
    assert!(
        files(&disk).len() < before / 2,
        "{before} files before, {} after",
        files(&disk).len()
    );
    let log = try_open(&disk, small()).unwrap();
    let state = log.state();
    assert_eq!(
        (state.purged, state.last, state.vote),
        (Some(at(89)), Some(at(99)), Some(vote(3)))
    );
    assert_eq!(read(&log, 0..99999), (90..100).map(entry).collect::<Vec<_>>());
}

fn a_snapshot_ahead_of_the_log_purges_all_entries() {
    let disk = FaultyDisk::new(1);
    let log = open(&disk);
    append(&log, (0..10).map(entry).collect()).unwrap();
    log.purge(at(500)).unwrap();
    append(&log, vec![entry(501)]).unwrap();
    close(log);
    let log = open(&disk);
    assert_eq!((log.state().purged, log.state().last), (Some(at(500)), Some(at(501))));
}

fn a_gap_between_indexes_is_refused() {
    let disk = FaultyDisk::new(1);
    let log = open(&disk);
    append(&log, vec![entry(0)]).unwrap();
    assert_eq!(
        append(&log, vec![entry(2)]).unwrap_err().kind(),
        io::ErrorKind::InvalidInput
    );
}

fn the_cache_is_bounded_and_older_entries_come_from_disk() {
    let disk = FaultyDisk::new(1);
    let config = LogConfig {
        cache_bytes: 20_000,
        segment_bytes: 30_000,
        ..config()
    };
    let log = try_open(&disk, config).unwrap();
    for index in 0..100 {
        append(&log, vec![entry_in(1, index, 1_000)]).unwrap();
    }
    assert!(log.memtable.lock().cached_bytes() <= 20_000);
    assert!(matches!(log.read(0..10, usize::MAX), Reading::OnDisk(_)));
    assert!(matches!(log.read(95..100, usize::MAX), Reading::Ready(_)));
    assert_eq!(
        read(&log, 0..100),
        (0..100).map(|index| entry_in(1, index, 1_000)).collect::<Vec<_>>()
    );
    let Reading::OnDisk(some) = log.read(0..100, 4_500) else {
        panic!("not cached")
    };
    assert_eq!(some.run().unwrap().len(), 4, "as many as fit");
    let Reading::OnDisk(one) = log.read(0..100, 10) else {
        panic!("not cached")
    };
    assert_eq!(one.run().unwrap().len(), 1, "at least one");
}

#[test]
fn the_queue_reports_when_it_has_room_again() {
    let queue = Queue::new(1_000);
    let (told, hears) = mpsc::channel();
    let tell = |what: u8| {
        let told = told.clone();
        Box::new(move || told.send(what).unwrap())
    };
    queue.when_room(tell(1));
    assert_eq!(hears.try_recv(), Ok(1));
    let entries = vec![entry_in(1, 0, 2_000)];
    queue.push(Job::Append {
        entries,
        done: Box::new(|_| {}),
    });
    queue.when_room(tell(2));
    assert!(hears.try_recv().is_err(), "full");
    queue.take_for_test();
    assert_eq!(hears.try_recv(), Ok(2));
}

fn after_a_full_disk_all_writes_fail_and_earlier_ones_are_kept() {
    let disk = FaultyDisk::new(1);
    let (told, hears) = mpsc::channel();
    let log = try_open_telling(&disk, config(), Box::new(move |text| told.send(text).unwrap())).unwrap();
    append(&log, (0..10).map(entry).collect()).unwrap();
    disk.fill_up_after(30);
    assert_eq!(
        append(&log, vec![entry(10)]).unwrap_err().kind(),
        io::ErrorKind::StorageFull
    );
    assert!(hears.recv().unwrap().contains("no space left"));
    assert!(append(&log, vec![entry(11)]).is_err());
    assert!(wait(|done| log.save_vote(vote(9), done)).is_err());
    close(log);
    disk.lose_power();
    assert_eq!(open(&disk).state().last, Some(at(9)));
}

#[test]
fn after_a_panic_of_the_flusher_all_writes_fail() {
    let disk = FaultyDisk::new(1);
    let (told, hears) = mpsc::channel();
    let log = try_open_telling(&disk, config(), Box::new(move |text| told.send(text).unwrap())).unwrap();
    log.flush(Box::new(|_| panic!("no callback"))).unwrap();
    assert!(hears.recv().unwrap().contains("no callback"));
    assert!(append(&log, vec![entry(0)]).is_err());
}

fn a_failed_sync_is_never_tried_again() {
    let disk = FaultyDisk::new(1);
    let log = open(&disk);
    append(&log, vec![entry(0)]).unwrap();
    disk.fail_syncs();
    assert!(append(&log, vec![entry(1)]).is_err());
    let syncs = disk.syncs();
    for index in 2..10 {
        assert!(append(&log, vec![entry(index)]).is_err());
    }
    close(log);
    assert_eq!(disk.syncs(), syncs);
}

fn what_a_failed_sync_has_left_readable_does_not_count_after_a_restart() {
    let disk = FaultyDisk::new(1);
    let log = open(&disk);
    append(&log, vec![entry(0)]).unwrap();
    disk.fail_syncs();
    assert!(append(&log, (1..50).map(entry).collect()).is_err());
    close(log);
    disk.repair();

    let log = open(&disk);
    assert_eq!(log.state().last, Some(entry(0).position));
    append(&log, vec![entry(1), entry(2)]).unwrap();
    close(log);
    disk.lose_power();
    assert_eq!(open(&disk).state().last, Some(entry(2).position));
}

fn a_failed_read_of_synced_entries_fails_the_start_and_removes_nothing() {
    let disk = FaultyDisk::new(1);
    let log = open(&disk);
    append(&log, (0..50).map(entry).collect()).unwrap();
    close(log);
    let segment = Path::new(FOLDER).join(segment_name(1));
    let length = disk.read(&segment).len();
    for at in [0, length / 2] {
        disk.fail_reads(&segment, at);
        assert!(matches!(try_open(&disk, config()), Err(LogError::Io(_))), "{at}");
    }
    disk.edit(&segment, |_| {});
    let log = open(&disk);
    assert_eq!((log.state().last, log.doubt()), (Some(entry(49).position), None));
}

fn a_lacked_commit_is_kept_until_it_is_removed() {
    // Written by version 0.7.0.
    const FIXTURE: &[u8] = b"MUSTEND1\x04\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\
        \x03\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\x09\0\0\0\0\0\0\0\xc9\x48\x4b\x58";
    let (disk, path) = (FaultyDisk::new(1), Path::new("/log/committed"));
    let committed = Position {
        term: 3,
        leader: 1,
        index: 9,
    };
    open(&disk).store_lacked_commit(Some(committed)).unwrap();
    disk.lose_power();
    assert_eq!(disk.read(path), FIXTURE);
    assert_eq!(open(&disk).lacked_commit(), Some(committed));

    disk.flip(path, 30, 1);
    assert!(matches!(try_open(&disk, config()), Err(LogError::Damaged { .. })));
    disk.flip(path, 30, 1);
    open(&disk).store_lacked_commit(None).unwrap();
    disk.lose_power();
    assert_eq!(open(&disk).lacked_commit(), None);
}

fn one_sync_serves_all_waiting_writes() {
    let disk = FaultyDisk::new(1);
    let log = open(&disk);
    let before = disk.syncs();
    let (told, hears) = mpsc::channel();
    for index in 0..5_000 {
        let told = told.clone();
        log.append(vec![entry(index)], Box::new(move |result| told.send(result).unwrap()))
            .unwrap();
    }
    wait(|done| log.flush(done)).unwrap();
    for _ in 0..5_000 {
        hears.try_recv().unwrap().unwrap();
    }
    assert!(disk.syncs() - before < 2_500, "{} syncs", disk.syncs() - before);
}

#[test]
fn segments_are_kept_until_the_purge_is_on_the_disk() {
    with_a_task(|| {
        let disk = FaultyDisk::new(1);
        let small = LogConfig {
            segment_bytes: 500,
            ..config()
        };
        let log = try_open(&disk, small).unwrap();
        for index in 0..100 {
            append(&log, vec![entry(index)]).unwrap();
        }
        let run = |ms| {
            RUNTIME.with_borrow(|runtime| {
                let wait = async { tokio::time::sleep(Duration::from_millis(ms)).await };
                runtime.as_ref().unwrap().block_on(wait);
            });
        };
        log.purge(at(27)).unwrap();
        // The flusher has written the first purge and waits for the sync. The second purge is queued after it and gets lost.
        run(1);
        log.purge(at(89)).unwrap();
        disk.fill_up_after(0);
        run(1_000);
        disk.lose_power();
        let log = open(&disk);
        assert_eq!((log.state().purged, log.state().last), (Some(at(27)), Some(at(99))));
        assert_eq!(read(&log, 0..999), (28..100).map(entry).collect::<Vec<_>>());
    });
}

fn recovered_entries_are_synced_before_they_count() {
    for seed in 1..=20 {
        let disk = FaultyDisk::new(seed);
        let unsynced = LogConfig {
            sync: Sync::Never,
            ..config()
        };
        let log = try_open(&disk, unsynced).unwrap();
        append(&log, (0..10).map(entry).collect()).unwrap();
        close(log);
        // The process has ended, but the machine still runs. The data is only in the page cache of the kernel.
        let found = open(&disk).state().last;
        assert_eq!(found, Some(at(9)));
        disk.lose_power();
        assert_eq!(open(&disk).state().last, found, "seed {seed}");
    }
}
