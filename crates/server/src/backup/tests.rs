use super::name::Name;
use super::series::{Policy, Series};
use crate::sealed::SealKey;
use muster_persistent::{SavedState, testing::saved_with_switch};
use muster_storage::testing::FaultyDisk;
use muster_storage::{Disk, Space};
use muster_testkit::Random;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const NOW_MS: u64 = 1_800_000_000_000;
const HOUR_MS: u64 = 3_600_000;
const FOREIGN: [&str; 3] = [
    "notes.part",
    "000001-mine.backup",
    "000001-20270115T080000Z-00000000.backup.copy",
];

fn policy(keep: usize) -> Policy {
    Policy {
        interval_ms: HOUR_MS,
        keep,
        reserve_bytes: 1_000,
    }
}

fn series(disk: &FaultyDisk, marker: u64, keep: usize) -> Series {
    Series::new(Arc::new(disk.mount()), Path::new("backups"), 1, marker, policy(keep))
}

fn files(disk: &FaultyDisk, folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = disk.list(folder).unwrap().into_iter().map(|name| folder.join(name));
    paths.map(|path| (path.clone(), disk.read(&path))).collect()
}

fn key(digit: &str) -> SealKey {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, digit.repeat(64)).unwrap();
    SealKey::read(file.path()).unwrap()
}

fn hash_in(file: &[u8], key: Option<&SealKey>) -> Option<u64> {
    let content = key.map_or(Ok(file.to_vec()), |key| key.open(file)).ok()?;
    Some(SavedState::read(&content).ok()?.hash())
}

#[test]
fn a_good_backup_goes_only_when_enough_newer_good_ones_of_the_same_data_folder_exist() {
    let keys = [None, Some(key("1")), Some(key("2"))];
    let is_good = |file: &[u8]| keys.iter().any(|key| hash_in(file, key.as_ref()).is_some());
    let mut removals = 0;
    for seed in 0..60 {
        let (mut random, disk) = (Random::new(seed), FaultyDisk::new(seed));
        let (keep, mut now_ms, mut value, mut key) = (1 + random.index(3), NOW_MS, 0, None);
        let folders = [0, 1].map(|marker| series(&disk, marker, keep).folder);
        for name in FOREIGN {
            disk.create(&folders[0].join(name)).unwrap();
        }
        disk.sync_folder(&folders[0]).unwrap();
        for step in 0..40 {
            let (own, at) = (random.index(2), format!("seed {seed}, step {step}"));
            let good = || {
                let mut all = files(&disk, &folders[own]);
                all.retain(|path, file| path.extension().unwrap() == "backup" && is_good(file));
                all
            };
            now_ms += HOUR_MS;
            value += random.below(2);
            match (random.below(12), good().pop_last()) {
                (0, _) => disk.fill_up_after(random.below(100)),
                (1, _) => disk.fail_syncs(),
                (2 | 3, _) => disk.lose_power_after(random.below(9)),
                (4, _) => now_ms -= 100 * HOUR_MS,
                (5, _) => key = random.one_of(&keys).as_ref(),
                (6, Some((newest, _))) => disk.remove(&newest).and(disk.sync_folder(&folders[own])).unwrap(),
                (7, Some((newest, _))) => disk.edit(&newest, |file| file.truncate(file.len() / 2)),
                _ => {}
            }
            let (before, others) = (good(), files(&disk, &folders[1 - own]));
            let state = saved_with_switch(&value.to_string());
            let outcome = series(&disk, own as u64, keep).update(&state, key, now_ms);
            disk.lose_power();
            disk.repair();

            let after = good();
            for gone in before.keys().filter(|path| !after.contains_key(*path)) {
                assert!(after.keys().filter(|path| *path > gone).count() >= keep, "{at}");
                removals += 1;
            }
            assert_eq!(files(&disk, &folders[1 - own]), others, "{at}");
            assert!(
                FOREIGN.iter().all(|name| disk.open(&folders[0].join(name)).is_ok()),
                "{at}"
            );
            let is_current = |all: &BTreeMap<_, Vec<u8>>| {
                all.values().last().and_then(|file| hash_in(file, key)) == Some(state.hash())
            };
            assert!(outcome.is_err() || is_current(&after) && after.len() <= keep, "{at}");
            assert!(
                !is_current(&before) || before.keys().last() == after.keys().last(),
                "{at}"
            );
        }
    }
    assert!(removals > 500, "{removals}");
}

#[test]
fn a_burst_of_early_backups_displaces_one_old_backup_and_leaves_the_one_before_it() {
    let (mut names, hourly) = (Vec::new(), (0..5).map(|hour| hour * HOUR_MS));
    let burst = (1..=20).map(|second| 4 * HOUR_MS + second * 1_000);
    for (number, at_ms) in (1..).zip(hourly.chain(burst)) {
        names.push(Name {
            number,
            at_ms,
            checksum: 0,
        });
        let surplus = policy(5).surplus(&names);
        names.retain(|name| !surplus.contains(name));
    }
    assert_eq!(Vec::from_iter(names.iter().map(|name| name.number)), [2, 3, 4, 5, 25]);
}

#[test]
fn restarts_neither_hasten_nor_delay_the_next_backup() {
    let disk = FaultyDisk::new(1);
    for (after_ms, newest_ms, pause_ms) in [
        (0, 0, HOUR_MS),
        (5_000, 0, HOUR_MS - 5_000),
        (HOUR_MS, HOUR_MS, HOUR_MS),
    ] {
        let (mut series, state) = (series(&disk, 0, 1), saved_with_switch(&after_ms.to_string()));
        assert_eq!(series.update(&state, None, NOW_MS + after_ms).unwrap(), pause_ms);
        assert_eq!(series.newest_ms, Some(NOW_MS + newest_ms));
    }
}

#[test]
fn a_backup_leaves_twice_the_space_below_which_raft_refuses_writes() {
    for (free, total, fits) in [
        (2_100, 9_000, true),
        (2_099, 9_000, false),
        (600, 1_000, true),
        (599, 1_000, false),
        (0, 1_000, false),
        // A volume that reports no size.
        (0, 0, true),
    ] {
        assert_eq!(
            policy(1).has_room(Space { free, total }, 100),
            fits,
            "{free} of {total}"
        );
    }
}
