use super::file::BLOCK_BYTES;
use super::*;
use crate::cipher::{HEADER_BYTES, Keys};
use crate::testing::{FaultyDisk, Random, key};
use crate::{
    Disk, Identity, LogConfig, LogEntry, LogError, Position, RaftLog, Reading, TableChanges, TableConfig, TableError,
    Tables,
};
use std::io;
use std::path::Path;
use std::sync::Arc;

const SECRET: &[u8] = b"password=hunter2";
const FILES: [&str; 3] = [
    "/d/raft/snapshots/1.snap",
    "/d/warm/ephemeral.warm",
    "/d/raft/diverged/1.snapshot",
];
const SEGMENT: &str = "/d/raft/log/00000000000000000001.log";

/// The number 0 stands for `none`.
fn folder(disk: &FaultyDisk, numbers: &[u8]) -> DataFolder {
    let mut keys = numbers.iter().map(|number| (*number > 0).then(|| key(*number)));
    let keys = Keys::new(keys.next().flatten(), keys.flatten().collect());
    DataFolder::new(Arc::new(disk.mount()), Arc::new(disk.mount()), Path::new("/d"), keys)
}

fn table() -> TableConfig {
    TableConfig {
        dir: "/d/state".into(),
        cache_bytes: 0,
    }
}

fn log(folder: &DataFolder) -> Result<RaftLog, LogError> {
    RaftLog::open(
        LogConfig::new("/d/raft/log".into()),
        folder.disk.clone(),
        Box::new(|_| {}),
    )
}

fn read(folder: &DataFolder, path: &str) -> io::Result<Vec<u8>> {
    let file = folder.disk.open(Path::new(path))?;
    let mut bytes = vec![0; file.length()? as usize];
    file.read_at(0, &mut bytes).map(|()| bytes)
}

/// Returns a disk with the secret in each kind of file.
fn filled(seed: u64, number: u8) -> FaultyDisk {
    let disk = FaultyDisk::new(seed);
    let folder = folder(&disk, &[number]);
    folder.convert().unwrap();
    for index in 0..2 {
        let entry = LogEntry {
            position: Position {
                term: 1,
                leader: 1,
                index,
            },
            tag: 0,
            payload: SECRET.into(),
        };
        log(&folder).unwrap().append(vec![entry], Box::new(|_| {})).unwrap();
    }
    Identity::claim(&*folder.disk, Path::new("/d/raft"), 1, None, true).unwrap();
    for path in FILES
        .iter()
        .chain(&["/d/warm/ephemeral.warm.new", "/d/raft/diverged/draft"])
        .map(Path::new)
    {
        let file = folder.disk.create(path).unwrap();
        file.write_at(0, SECRET).unwrap();
        file.sync().unwrap();
        disk.sync_folder(path.parent().unwrap()).unwrap();
    }
    let mut records = std::iter::once((b"k".to_vec(), SECRET.to_vec()));
    folder.tables.recreate(&table(), &mut records, b"seal").unwrap();
    disk
}

fn stored(disk: &FaultyDisk) -> Vec<Vec<u8>> {
    let folders = [
        "/d/raft",
        "/d/raft/log",
        "/d/raft/snapshots",
        "/d/raft/diverged",
        "/d/warm",
    ]
    .map(Path::new);
    let files = |folder: &'static Path| {
        disk.list(folder)
            .unwrap()
            .into_iter()
            .map(|name| disk.read(&folder.join(name)))
    };
    folders
        .into_iter()
        .flat_map(files)
        // A power loss can damage the table at any time.
        .chain(values(disk).unwrap_or_default())
        .collect()
}

fn values(tables: &dyn Tables) -> Result<Vec<Vec<u8>>, TableError> {
    let mut values = Vec::new();
    tables.open(&table())?.load(&mut |_, value| {
        values.push(value);
        Ok(())
    })?;
    Ok(values)
}

#[test]
fn a_power_loss_at_any_step_of_a_change_of_keys_loses_nothing_even_if_the_operator_goes_back() {
    for (old, new) in [(0, 1), (1, 2), (1, 0)] {
        for seed in 0.. {
            let disk = filled(seed, old);
            disk.lose_power_after(seed / 4);
            let is_done = folder(&disk, &[new, old]).convert().is_ok();
            disk.repair();
            let refuses_old_programs = || disk.read(Path::new("/d/raft/identity"))[8] > 100;
            assert!(refuses_old_programs() || !is_encrypted_file(&disk.read(Path::new(SEGMENT))));

            let last = if seed % 2 == 0 { new } else { old };
            folder(&disk, &[last, old, new]).convert().unwrap();
            let (folder, case) = (folder(&disk, &[last]), format!("{old} to {new}, seed {seed}"));
            assert_eq!(folder.missing_keys().unwrap(), [], "{case}");
            let is_readable = stored(&disk).concat().windows(SECRET.len()).any(|it| it == SECRET);
            assert_eq!((is_readable, refuses_old_programs()), (last == 0, last != 0), "{case}");
            assert_eq!(FILES.map(|path| read(&folder, path).unwrap()), [SECRET; 3], "{case}");
            let log = log(&folder).unwrap();
            let Reading::OnDisk(entries) = log.read(0..9, usize::MAX) else {
                panic!("{case}")
            };
            assert!(
                entries.run().unwrap().iter().map(|it| &it.payload[..]).eq([SECRET; 2]),
                "{case}"
            );
            assert_eq!(log.doubt(), None, "{case}");
            if is_done {
                assert_eq!(values(&*folder.tables).unwrap(), [SECRET]);
                break;
            }
        }
    }
}

#[test]
fn a_missing_key_is_named_and_changes_nothing_even_without_the_list_of_keys() {
    let (disk, list) = (filled(1, 1), Path::new("/d/raft/keys"));
    let faults: [&dyn Fn(); 3] = [&|| {}, &|| disk.flip(list, 3, 1), &|| disk.remove(list).unwrap()];
    for fault in faults {
        fault();
        let before = stored(&disk);
        for numbers in [&[][..], &[2], &[0, 2]] {
            assert_eq!(folder(&disk, numbers).missing_keys().unwrap(), [key(1).fingerprint()]);
            assert!(folder(&disk, numbers).convert().is_err());
            assert!(matches!(log(&folder(&disk, numbers)), Err(LogError::Io(_))));
        }
        assert!(matches!(
            values(&*folder(&disk, &[2]).tables),
            Err(TableError::Io { .. })
        ));
        assert_eq!(stored(&disk), before);
        assert_eq!(folder(&disk, &[1]).missing_keys().unwrap(), []);
    }
}

#[test]
fn a_flipped_bit_is_damage_and_never_a_missing_key() {
    let whole = filled(1, 1);
    for path in [FILES[0], FILES[1], SEGMENT] {
        for at in 0..whole.read(Path::new(path)).len() {
            for numbers in [&[1][..], &[2, 1]] {
                let disk = whole.copy();
                disk.flip(Path::new(path), at, 4);
                let folder = folder(&disk, numbers);
                folder.convert().unwrap();
                match path {
                    SEGMENT => assert!(matches!(log(&folder), Err(LogError::Damaged { .. })), "byte {at}"),
                    // With a damaged header it counts as plain, and the owner of the file refuses its format.
                    _ => assert!(
                        read(&folder, path).map_or(true, |it| at < HEADER_BYTES && it != SECRET),
                        "byte {at}"
                    ),
                }
            }
        }
    }
}

#[test]
fn a_value_does_not_open_under_the_key_of_another_record() {
    let disk = filled(1, 1);
    let put = vec![(b"other".to_vec(), values(&disk).unwrap().remove(0))];
    Tables::open(&disk, &table())
        .unwrap()
        .checkpoint(
            &TableChanges {
                put,
                remove: Vec::new(),
            },
            b"seal",
        )
        .unwrap();
    assert!(matches!(
        values(&*folder(&disk, &[1]).tables),
        Err(TableError::Damaged { .. })
    ));
}

#[test]
fn files_that_were_set_aside_are_kept_and_named_until_they_are_deleted() {
    let (disk, aside) = (filled(1, 0), Path::new("/d/raft/log.damaged/1.log"));
    for path in [aside, Path::new("/d/state.damaged/db")] {
        disk.create(path).unwrap().write_at(0, SECRET).unwrap();
    }
    let folder = folder(&disk, &[1]);
    folder.convert().unwrap();
    assert_eq!(folder.unprotected().unwrap(), ["raft/log.damaged", "state.damaged"]);
    disk.remove(aside).unwrap();
    assert_eq!(folder.unprotected().unwrap(), ["state.damaged"]);
}

#[test]
fn any_part_of_a_file_is_read_as_it_was_written_and_a_cut_is_noticed() {
    let mut random = Random::new(1);
    for length in [0, 1, BLOCK_BYTES - 1, BLOCK_BYTES, BLOCK_BYTES + 1, 3 * BLOCK_BYTES] {
        let (disk, path) = (FaultyDisk::new(1), Path::new(FILES[0]));
        let folder = folder(&disk, &[1]);
        let plain: Vec<u8> = (0..length).map(|_| random.below(256) as u8).collect();
        let file = folder.disk.create(path).unwrap();
        for (part, offset) in plain.chunks(50_000).zip((0..).step_by(50_000)) {
            file.write_at(offset, part).unwrap();
        }
        file.sync().unwrap();
        assert!(file.write_at(length as u64, b"more").is_err());
        assert_eq!(decrypt_file(&folder.disk.keys(), &disk.read(path)).unwrap(), plain);
        for _ in 0..20 {
            let start = random.below(length as u64 + 1);
            let mut part = vec![0; random.below(length as u64 + 1 - start) as usize];
            file.read_at(start, &mut part).unwrap();
            assert!(plain[start as usize..].starts_with(&part));
        }
        for cut in [BLOCK_BYTES + 32, BLOCK_BYTES + 16, 16, 0].map(|it| HEADER_BYTES + it) {
            if cut < disk.read(path).len() {
                disk.edit(path, |bytes| bytes.truncate(cut));
                assert_eq!(read(&folder, FILES[0]).unwrap_err().kind(), io::ErrorKind::InvalidData);
                assert!(decrypt_file(&folder.disk.keys(), &disk.read(path)).is_err());
            }
        }
    }
}

#[test]
fn on_a_full_disk_a_new_key_changes_nothing_and_the_old_one_needs_no_space_even_after_a_crash() {
    let disk = filled(1, 1);
    disk.create(Path::new("/d/raft/log/00000000000000000003.log")).unwrap();
    disk.fill_up_after(1_000);
    let before = stored(&disk);
    assert_eq!(
        folder(&disk, &[2, 1]).convert().unwrap_err().kind(),
        io::ErrorKind::StorageFull
    );
    assert!(folder(&disk, &[1]).is_converted().unwrap() && !folder(&disk, &[2, 1]).is_converted().unwrap());
    folder(&disk, &[1]).convert().unwrap();
    assert_eq!(stored(&disk), before);
}
