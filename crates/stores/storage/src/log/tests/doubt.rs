//! Logs that have lost their end.

use super::*;

const LOST_10: Option<Doubt> = Some(Doubt {
    lost: Some(Position {
        term: 1,
        leader: 1,
        index: 10,
    }),
});

/// Writes entries 0 to 9 and, after a restart, a vote and entry 10. Returns the last segment, and where its last write begins.
fn written(disk: &FaultyDisk) -> (PathBuf, usize) {
    append(&open(disk), (0..10).map(entry).collect()).unwrap();
    let log = open(disk);
    wait(|done| log.save_vote(vote(3), done)).unwrap();
    let path = files(disk).pop().unwrap();
    let before = disk.read(&path).len();
    append(&log, vec![entry(10)]).unwrap();
    (path, before)
}

fn remove_mark(disk: &FaultyDisk) {
    disk.remove(&Path::new(FOLDER).join("synced")).unwrap();
}

#[test]
fn a_flipped_bit_in_the_last_write_is_known_as_a_lost_entry() {
    let disk = FaultyDisk::new(1);
    let (path, before) = written(&disk);
    assert_eq!(open(&disk.copy()).doubt(), None);
    for byte in (0..record::HEADER_BYTES).chain(before..disk.read(&path).len()) {
        let disk = disk.copy();
        disk.flip(&path, byte, 4);
        assert_eq!(open(&disk).doubt(), LOST_10, "byte {byte}");
    }
}

#[test]
fn a_log_that_was_cut_off_knows_its_last_entry_and_keeps_its_vote() {
    let disk = FaultyDisk::new(1);
    let (path, _) = written(&disk);
    for length in (0..disk.read(&path).len()).map(Some).chain([None]) {
        let disk = disk.copy();
        match length {
            Some(length) => disk.edit(&path, |bytes| bytes.truncate(length)),
            None => disk.remove(&path).unwrap(),
        }
        let log = open(&disk);
        assert_eq!((log.doubt(), log.state().vote), (LOST_10, Some(vote(3))), "{length:?}");
    }
}

#[test]
fn without_the_mark_a_torn_write_is_a_doubt_and_a_committed_position_behind_it_names_a_lost_entry() {
    let disk = FaultyDisk::new(1);
    let (path, before) = written(&disk);
    remove_mark(&disk);
    disk.flip(&path, before + 20, 1);
    assert_eq!(open(&disk.copy()).doubt(), Some(Doubt::default()));
    disk.edit(&path, |buffer| {
        let segment_id = record::decode_header(buffer).unwrap();
        record::Encoder { segment_id, buffer }.committed(at(10));
    });
    assert_eq!(open(&disk).doubt(), LOST_10);
}

#[test]
fn a_doubt_survives_a_power_loss_at_any_step_of_the_start_until_it_is_ended() {
    let damaged = FaultyDisk::new(1);
    let (path, _) = written(&damaged);
    damaged.edit(&path, |bytes| bytes.truncate(30));
    for operations in 0..30 {
        let disk = damaged.copy();
        disk.lose_power_after(operations);
        drop(try_open(&disk, config()));
        disk.lose_power();
        let log = open(&disk);
        assert_eq!(
            (log.doubt(), log.state().vote),
            (LOST_10, Some(vote(3))),
            "{operations}"
        );
        log.end_doubt().unwrap();
        close(log);
        disk.lose_power();
        assert_eq!(open(&disk).doubt(), None, "{operations}");
    }
}

/// A binary of version 0.1 writes the segments, and leaves the mark as it is.
#[test]
fn an_old_mark_that_names_a_truncated_entry_is_no_doubt() {
    let disk = FaultyDisk::new(1);
    written(&disk);
    let mark = Path::new(FOLDER).join("synced");
    let old = disk.read(&mark);
    let log = open(&disk);
    log.truncate_after(Some(4)).unwrap();
    close(log);
    disk.edit(&mark, |bytes| *bytes = old);
    assert_eq!(open(&disk).doubt(), None);
}

#[test]
fn a_write_is_synced_once() {
    let disk = FaultyDisk::new(1);
    let log = open(&disk);
    let before = disk.syncs();
    append(&log, vec![entry(0)]).unwrap();
    assert_eq!(disk.syncs(), before + 1);
}
