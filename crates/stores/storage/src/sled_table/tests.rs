use super::*;
use std::collections::BTreeMap;

type Contents = BTreeMap<Vec<u8>, Vec<u8>>;

fn config(dir: &tempfile::TempDir) -> TableConfig {
    TableConfig {
        dir: dir.path().join("state"),
        cache_bytes: 8 * 1024 * 1024,
    }
}

fn contents(table: &mut SledTable) -> Result<(Option<Vec<u8>>, Contents), TableError> {
    let mut found = Contents::new();
    let seal = table.load(&mut |key, value| {
        assert!(found.insert(key.to_vec(), value).is_none(), "a record came twice");
        Ok(())
    })?;
    Ok((seal, found))
}

fn put(key: &[u8], value: &[u8]) -> TableChanges {
    TableChanges {
        put: vec![(key.to_vec(), value.to_vec())],
        remove: Vec::new(),
    }
}

#[test]
fn a_new_table_has_no_seal() {
    let dir = tempfile::tempdir().unwrap();
    let mut table = SledTable::open(&config(&dir)).unwrap();
    assert_eq!(contents(&mut table).unwrap(), (None, Contents::new()));
}

#[test]
fn a_checkpoint_is_found_again_with_its_seal() {
    let dir = tempfile::tempdir().unwrap();
    let mut table = SledTable::open(&config(&dir)).unwrap();
    table.checkpoint(&put(b"a", b"1"), b"one").unwrap();
    let both = TableChanges {
        put: vec![(b"b".to_vec(), b"2".to_vec())],
        remove: vec![b"a".to_vec(), b"never was".to_vec()],
    };
    table.checkpoint(&both, b"two").unwrap();
    drop(table);
    let mut table = SledTable::open(&config(&dir)).unwrap();
    let expected = Contents::from([(b"b".to_vec(), b"2".to_vec())]);
    assert_eq!(contents(&mut table).unwrap(), (Some(b"two".to_vec()), expected));
}

#[test]
fn large_values_are_stored_in_chunks_and_never_become_blobs() {
    let dir = tempfile::tempdir().unwrap();
    let mut table = SledTable::open(&config(&dir)).unwrap();
    let large: Vec<u8> = (0..3_000_000_u32).map(|n| (n * 7) as u8).collect();
    let mut expected = Contents::new();
    for n in 0..40_u8 {
        // Each key is the start of the next one. Their chunks must not mix.
        let key = vec![0; usize::from(n)];
        let value = large[..usize::from(n) * 70_000].to_vec();
        table.checkpoint(&put(&key, &value), &[n]).unwrap();
        expected.insert(key, value);
    }
    // The new value is shorter, so the surplus chunks must be removed.
    table.checkpoint(&put(&[0; 39], b"short"), b"end").unwrap();
    expected.insert(vec![0; 39], b"short".to_vec());
    drop(table);
    let mut table = SledTable::open(&config(&dir)).unwrap();
    assert_eq!(contents(&mut table).unwrap(), (Some(b"end".to_vec()), expected));
    let blobs = fs::read_dir(config(&dir).dir.join("blobs")).map_or(0, |entries| entries.count());
    assert_eq!(blobs, 0, "sled never syncs a blob");
}

#[test]
fn thousands_of_the_longest_keys_never_become_blobs() {
    let dir = tempfile::tempdir().unwrap();
    let mut table = SledTable::open(&config(&dir)).unwrap();
    let mut changes = TableChanges::default();
    for n in 0..6_000_u32 {
        let mut key = vec![n as u8; KEY_BYTES_MAX - 4];
        key[1] = (n >> 8) as u8;
        key.extend_from_slice(&n.to_be_bytes());
        changes.put.push((key, vec![1; 100]));
    }
    table.checkpoint(&changes, b"seal").unwrap();
    assert_eq!(contents(&mut table).unwrap().1.len(), 6_000);
    let blobs = fs::read_dir(config(&dir).dir.join("blobs")).map_or(0, |entries| entries.count());
    assert_eq!(blobs, 0, "sled never syncs a blob");
}

#[test]
fn a_replacement_removes_all_earlier_records() {
    let dir = tempfile::tempdir().unwrap();
    let mut table = SledTable::open(&config(&dir)).unwrap();
    table.checkpoint(&put(b"old", b"1"), b"one").unwrap();
    let records = (0..5_000_u32).map(|n| (n.to_be_bytes().to_vec(), vec![7; 10]));
    table.replace(&mut records.clone(), b"two").unwrap();
    drop(table);
    let mut table = SledTable::open(&config(&dir)).unwrap();
    assert_eq!(
        contents(&mut table).unwrap(),
        (Some(b"two".to_vec()), records.collect())
    );
    table.checkpoint(&put(b"new", b"1"), b"three").unwrap();
    assert_eq!(contents(&mut table).unwrap().1.len(), 5_001);
}

#[test]
fn sled_is_opened_again_whenever_more_than_its_cache_has_passed_through_it() {
    let dir = tempfile::tempdir().unwrap();
    let config = TableConfig {
        cache_bytes: CACHE_BYTES_MIN,
        ..config(&dir)
    };
    let mut table = SledTable::open(&config).unwrap();
    let records = |round: u8| (0..25_u8).map(move |n| (vec![n], vec![n ^ round; 100_000]));
    for round in 1..=2 {
        table.replace(&mut records(round), &[round]).unwrap();
        assert!(!table.is_cache_full());
        assert!(contents(&mut table).unwrap() == (Some(vec![round]), records(round).collect()));
        assert!(!table.is_cache_full());
    }
}

#[test]
fn sled_stays_closed_between_checkpoints_only_after_much_work() {
    let dir = tempfile::tempdir().unwrap();
    let mut table = SledTable::open(&config(&dir)).unwrap();
    let large = vec![7; CACHE_BYTES_MIN as usize];
    table.checkpoint(&put(b"a", b"small"), b"one").unwrap();
    assert!(table.db.0.is_some());
    table.checkpoint(&put(b"b", &large), NO_CHECKPOINT).unwrap();
    assert!(table.db.0.is_some(), "the next part follows at once");
    table.checkpoint(&put(b"c", b"small"), b"two").unwrap();
    assert!(table.db.0.is_none());
    assert!(table.disk_bytes() >= CACHE_BYTES_MIN);
    assert!(matches!(SledTable::open(&config(&dir)), Err(TableError::InUse { .. })));

    table.checkpoint(&put(b"a", b"changed"), b"three").unwrap();
    assert!(table.db.0.is_some());
    let (seal, found) = contents(&mut table).unwrap();
    assert!(table.db.0.is_none());
    assert_eq!((seal.unwrap(), found.len()), (b"three".to_vec(), 3));
    assert!(found[&b"a"[..]] == b"changed" && found[&b"b"[..]] == large);
}

#[test]
fn a_table_that_was_told_to_rest_is_closed_and_goes_on_with_its_records() {
    let dir = tempfile::tempdir().unwrap();
    let mut table = SledTable::open(&config(&dir)).unwrap();
    table.checkpoint(&put(b"a", b"small"), b"one").unwrap();
    for _ in 0..2 {
        table.rest().unwrap();
        assert!(table.db.0.is_none());
    }
    table.checkpoint(&put(b"b", b"small"), b"two").unwrap();
    let (seal, found) = contents(&mut table).unwrap();
    assert_eq!((seal.unwrap(), found.len()), (b"two".to_vec(), 2));
}

#[test]
fn no_checkpoint_is_added_to_files_that_went_back_while_sled_was_closed() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [own, older] = dirs.each_ref().map(config);
    let large = put(b"a", &vec![7; CACHE_BYTES_MIN as usize]);
    SledTable::open(&older).unwrap().checkpoint(&large, b"one").unwrap();
    let mut table = SledTable::open(&own).unwrap();
    table.checkpoint(&large, b"two").unwrap();
    fs::remove_dir_all(&own.dir).unwrap();
    fs::rename(&older.dir, &own.dir).unwrap();
    let refused = table.checkpoint(&put(b"b", b"small"), b"three");
    assert!(matches!(refused, Err(TableError::Damaged { .. })), "{refused:?}");
}

#[test]
fn a_checkpoint_in_parts_counts_only_with_its_last_part() {
    let dir = tempfile::tempdir().unwrap();
    let disk = crate::testing::FaultyDisk::new(1);
    for tables in [&SledTables as &dyn Tables, &disk] {
        let reopened = |seals: &[&[u8]]| {
            let mut table = tables.open(&config(&dir)).unwrap();
            for (key, seal) in (0..).zip(seals) {
                table.checkpoint(&put(&[key], b"1"), seal).unwrap();
            }
            drop(table);
            let (mut table, mut records) = (tables.open(&config(&dir)).unwrap(), 0);
            let seal = table.load(&mut |_, _| {
                records += 1;
                Ok(())
            });
            (seal.unwrap(), records)
        };
        assert_eq!(reopened(&[NO_CHECKPOINT, b"one"]), (Some(b"one".to_vec()), 2));
        assert_eq!(reopened(&[NO_CHECKPOINT]), (None, 0));
    }
}

#[test]
fn a_table_in_use_is_not_reported_as_damaged() {
    let dir = tempfile::tempdir().unwrap();
    let _holder = SledTable::open(&config(&dir)).unwrap();
    assert!(matches!(SledTable::open(&config(&dir)), Err(TableError::InUse { .. })));
    assert!(matches!(
        SledTable::start_over(&config(&dir)),
        Err(TableError::InUse { .. })
    ));
}

#[test]
fn starting_over_keeps_only_the_last_damaged_table() {
    let dir = tempfile::tempdir().unwrap();
    let config = config(&dir);
    for round in 0..3_u8 {
        let mut table = SledTable::start_over(&config).unwrap();
        assert_eq!(contents(&mut table).unwrap().0, None);
        table.checkpoint(&put(b"k", &[round]), b"seal").unwrap();
    }
    let names = fs::read_dir(dir.path()).unwrap().count();
    assert_eq!(names, 3, "state, state.lock, state.damaged");
}

#[test]
fn a_checkpoint_of_many_records_is_found_again_whole() {
    let dir = tempfile::tempdir().unwrap();
    let mut table = SledTable::open(&config(&dir)).unwrap();
    let many = (0..3 * ATOMIC_CHANGES_MAX as u32).map(|n| (n.to_be_bytes().to_vec(), vec![1; 60]));
    let mut expected: Contents = many.collect();
    let changes = TableChanges {
        put: expected.clone().into_iter().collect(),
        remove: Vec::new(),
    };
    table.checkpoint(&changes, b"one").unwrap();
    let (put, remove): (Vec<_>, Vec<_>) = expected.keys().cloned().partition(|key| key[3] % 3 == 0);
    for key in &remove {
        expected.remove(key);
    }
    for key in &put {
        expected.insert(key.clone(), vec![2; 90]);
    }
    let put = put.into_iter().map(|key| (key, vec![2; 90])).collect();
    table.checkpoint(&TableChanges { put, remove }, b"two").unwrap();
    assert!(contents(&mut table).unwrap() == (Some(b"two".to_vec()), expected.clone()));
    drop(table);
    let mut table = SledTable::open(&config(&dir)).unwrap();
    assert!(contents(&mut table).unwrap() == (Some(b"two".to_vec()), expected));
}

/// Sled keeps everything that a batch replaces until its end: one batch of half a million records took 2.4 GiB.
#[test]
fn an_incomplete_large_checkpoint_leaves_an_empty_table() {
    let dir = tempfile::tempdir().unwrap();
    let mut table = SledTable::open(&config(&dir)).unwrap();
    table.checkpoint(&put(b"a", b"1"), b"one").unwrap();
    // The last record is refused. By then most of the others are in the table.
    let many = (0..=ATOMIC_CHANGES_MAX as u32).map(|n| (n.to_be_bytes().to_vec(), b"2".to_vec()));
    let changes = TableChanges {
        put: many.chain([(vec![0; KEY_BYTES_MAX + 1], Vec::new())]).collect(),
        remove: Vec::new(),
    };
    assert!(table.checkpoint(&changes, b"cut short").is_err());
    assert!(table.chunks_of(table.generation, &0_u32.to_be_bytes()).unwrap() > 0);
    drop(table);
    let mut table = SledTable::open(&config(&dir)).unwrap();
    assert_eq!(contents(&mut table).unwrap(), (None, Contents::new()));
    table.checkpoint(&put(b"b", b"3"), b"two").unwrap();
    drop(table);
    let mut table = SledTable::open(&config(&dir)).unwrap();
    let expected = Contents::from([(b"b".to_vec(), b"3".to_vec())]);
    assert_eq!(contents(&mut table).unwrap(), (Some(b"two".to_vec()), expected));
    let beside: Vec<_> = fs::read_dir(dir.path())
        .unwrap()
        .flatten()
        .map(|it| it.file_name())
        .collect();
    assert_eq!(beside.len(), 2, "{beside:?}");
}

/// A crash during a checkpoint can leave any part of the changed bytes, in any order.
#[test]
fn a_torn_checkpoint_reopens_at_an_earlier_seal_or_as_damaged_and_never_as_a_mixture() {
    let dir = tempfile::tempdir().unwrap();
    let config = config(&dir);
    let records = |round: u8| -> Contents {
        let number = 40 + 10 * u32::from(round);
        (0..number)
            .map(|n| (n.to_be_bytes().to_vec(), vec![round; 300]))
            .collect()
    };
    let mut images = Vec::new();
    for round in 1..=3_u8 {
        let mut table = SledTable::open(&config).unwrap();
        let put = records(round).into_iter().collect();
        table
            .checkpoint(
                &TableChanges {
                    put,
                    remove: Vec::new(),
                },
                &[round],
            )
            .unwrap();
        // The file as the checkpoint has synced it. Closing the table writes more.
        images.push(fs::read(config.dir.join("db")).unwrap());
    }
    let (synced, torn) = (&images[1], &images[2]);
    let differing: Vec<usize> = (0..torn.len())
        .filter(|&at| synced.get(at) != Some(&torn[at]))
        .collect();
    let mut outcomes = BTreeMap::new();
    for (number, part) in (0..=12).map(|n| (n, differing.len() * n / 12)) {
        for from_the_end in [false, true] {
            let mut image = torn.clone();
            let lost = if from_the_end {
                &differing[..differing.len() - part]
            } else {
                &differing[part..]
            };
            for &at in lost {
                image[at] = synced.get(at).copied().unwrap_or(0);
            }
            let broken = TableConfig {
                dir: dir.path().join(format!("torn-{number}-{from_the_end}")),
                ..config.clone()
            };
            fs::create_dir_all(&broken.dir).unwrap();
            fs::copy(config.dir.join("conf"), broken.dir.join("conf")).unwrap();
            fs::write(broken.dir.join("db"), image).unwrap();
            let outcome = match SledTable::open(&broken).and_then(|mut table| contents(&mut table)) {
                Ok((Some(seal), found)) => {
                    assert_eq!(found, records(seal[0]), "seal {seal:?}, {part} bytes kept");
                    format!("seal {}", seal[0])
                }
                Ok((None, found)) => {
                    assert!(found.is_empty());
                    "empty".to_owned()
                }
                Err(TableError::Damaged { .. }) => {
                    let mut table = SledTable::start_over(&broken).unwrap();
                    assert_eq!(contents(&mut table).unwrap().0, None);
                    "damaged".to_owned()
                }
                Err(error) => panic!("{error}"),
            };
            *outcomes.entry(outcome).or_insert(0) += 1;
        }
    }
    assert!(
        outcomes.contains_key("seal 3"),
        "the complete image holds the last checkpoint: {outcomes:?}"
    );
    assert!(
        outcomes.contains_key("seal 2"),
        "the synced image holds the checkpoint before it: {outcomes:?}"
    );
}

#[test]
fn flipped_bits_are_detected() {
    let dir = tempfile::tempdir().unwrap();
    let config = config(&dir);
    let expected: Contents = (0..200_u32).map(|n| (n.to_be_bytes().to_vec(), vec![9; 200])).collect();
    let mut table = SledTable::open(&config).unwrap();
    let put = expected.clone().into_iter().collect();
    table
        .checkpoint(
            &TableChanges {
                put,
                remove: Vec::new(),
            },
            b"seal",
        )
        .unwrap();
    drop(table);
    let image = fs::read(config.dir.join("db")).unwrap();
    let used: Vec<usize> = (0..image.len()).filter(|&at| image[at] != 0).collect();
    for at in used.iter().step_by(used.len() / 12) {
        let mut flipped = image.clone();
        flipped[*at] ^= 0x10;
        fs::write(config.dir.join("db"), flipped).unwrap();
        for snapshot in fs::read_dir(&config.dir).unwrap().flatten() {
            if snapshot.file_name().to_string_lossy().starts_with("snap.") {
                fs::remove_file(snapshot.path()).unwrap();
            }
        }
        match SledTable::open(&config).and_then(|mut table| contents(&mut table)) {
            Ok((Some(_), found)) => assert_eq!(found, expected, "byte {at}"),
            Ok((None, found)) => assert!(found.is_empty(), "byte {at}"),
            Err(TableError::Damaged { .. }) => {}
            Err(error) => panic!("byte {at}: {error}"),
        }
    }
}

#[test]
fn a_table_that_is_given_up_is_not_replaced_by_what_a_crash_has_left() {
    for give_up in [SledTables::start_over, SledTables::discard] {
        let dir = tempfile::tempdir().unwrap();
        for name in ["state", "state.new"] {
            let config = TableConfig {
                dir: dir.path().join(name),
                ..config(&dir)
            };
            let mut table = SledTable::open(&config).unwrap();
            table.checkpoint(&put(b"a", b"1"), b"seal").unwrap();
        }
        let mut table = give_up(&SledTables, &config(&dir)).unwrap();
        assert_eq!(table.load(&mut |_, _| Err("a record".to_owned())).unwrap(), None);
        assert!(!dir.path().join("state.unfinished").exists());
    }
}

#[test]
fn a_crash_while_a_table_is_recreated_leaves_the_old_or_the_new_one() {
    for (old, new, found) in [
        ("state", "state.new", b"old"),
        ("state.unfinished", "state.new", b"new"),
        ("state.unfinished", "state", b"new"),
    ] {
        let dir = tempfile::tempdir().unwrap();
        for (name, seal) in if new == "state" {
            [(new, b"new"), (old, b"old")]
        } else {
            [(old, b"old"), (new, b"new")]
        } {
            let config = TableConfig {
                dir: dir.path().join(name),
                ..config(&dir)
            };
            SledTable::open(&config)
                .unwrap()
                .checkpoint(&put(b"a", seal), seal)
                .unwrap();
        }
        let (seal, records) = contents(&mut SledTable::open(&config(&dir)).unwrap()).unwrap();
        assert_eq!([&seal.unwrap(), &records[&b"a"[..]]], [found; 2]);
        assert!(!dir.path().join("state.new").exists() && !dir.path().join("state.unfinished").exists());
    }
}
