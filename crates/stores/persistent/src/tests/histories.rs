//! What a full history of configurations keeps.

use crate::key_values::KeyValues;
use crate::proto::{ConfigChange, ConfigPut, ConfigWrite, GrayRecord};
use muster_consensus::Level;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::collections::BTreeMap;

const BUDGET: u64 = 400_000;

struct Table {
    values: KeyValues,
    index: u64,
    level: Level,
}

impl Table {
    fn at(level: Level) -> Self {
        Self {
            values: KeyValues::default(),
            index: 0,
            level,
        }
    }

    /// Publishes a new content of this size, or removes.
    fn write(&mut self, name: &str, is_gray: bool, bytes: Option<usize>) {
        self.index += 1;
        let change = ConfigChange {
            name: name.to_owned(),
            gray: is_gray.then(|| GrayRecord {
                name: "beta".to_owned(),
                ..GrayRecord::default()
            }),
            put: bytes.map(|bytes| ConfigPut {
                content: vec![b'x'; bytes].into(),
                md5: self.index.to_string(),
                ..ConfigPut::default()
            }),
            ..ConfigChange::default()
        };
        let write = ConfigWrite {
            changes: vec![change],
            history_bytes_max: BUDGET,
            ..ConfigWrite::default()
        };
        self.values.configure(&write, self.index, self.level).unwrap();
    }

    fn publish(&mut self, name: &str, bytes: usize, times: usize) {
        (0..times).for_each(|_| self.write(name, false, Some(bytes)));
    }

    fn numbers(&self, name: &str) -> Vec<u64> {
        self.values
            .config_history(name)
            .iter()
            .map(|row| row.record.version)
            .collect()
    }
}

#[test]
fn busy_configurations_displace_quiet_ones_only_below_level_6() {
    for (level, busy, quiet, deleted) in [
        (Level(5), 12, vec![], vec![]),
        (Level(6), 12, vec![1, 2, 3], vec![1, 2]),
        // Not even one version of each fits.
        (Level(6), 30, vec![3], vec![1, 2]),
    ] {
        let mut table = Table::at(level);
        table.publish("quiet", 10, 4);
        table.publish("deleted", 10, 1);
        table.write("deleted", false, None);
        (0..busy).for_each(|name| table.publish(&name.to_string(), 20_000, 5));
        assert_eq!([table.numbers("quiet"), table.numbers("deleted")], [quiet, deleted]);
        assert_eq!(table.numbers(&(busy - 1).to_string()).last(), Some(&4));
    }
}

#[test]
fn a_busy_gray_version_does_not_displace_the_last_earlier_main_content() {
    let mut table = Table::at(Level(6));
    table.publish("a", 10, 2);
    (0..120).for_each(|_| table.write("a", true, Some(10)));
    let numbers = table.numbers("a");
    assert!(numbers.len() <= 100 && numbers[0] == 1, "{numbers:?}");
}

#[test]
fn a_busy_namespace_displaces_the_history_of_another_one_only_below_level_8() {
    for (level, kept) in [(Level(7), vec![]), (Level(8), vec![1, 2])] {
        let mut table = Table::at(level);
        table.publish("prod/G/a", 20_000, 3);
        (0..36).for_each(|name| table.publish(&format!("dev/G/{name}"), 20_000, 2));
        assert_eq!(table.numbers("prod/G/a"), kept);
    }
}

fn bytes_of(table: &Table, namespace: u8) -> u64 {
    let rows = Vec::from_iter(table.values.starting_with(&format!("config-history/n{namespace}/")));
    rows.iter().map(|(key, row)| row.history_bytes(key)).sum()
}

fn writes(names: u8, bytes: usize) -> impl Strategy<Value = Vec<(u8, bool, Option<usize>)>> {
    vec(
        (
            0..names,
            prop::bool::weighted(0.3),
            prop::option::weighted(0.9, 1..bytes),
        ),
        200..300,
    )
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 12, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    // A main content and a gray version of each configuration fit into the budget.
    #[test]
    fn each_configuration_keeps_its_last_earlier_version_while_others_can_go(writes in writes(20, 9_000)) {
        let (mut table, mut last_earlier) = (Table::at(Level(6)), BTreeMap::new());
        for (name, is_gray, bytes) in writes {
            let name = name.to_string();
            if !is_gray && let Some(replaced) = table.values.config(&name) {
                last_earlier.insert(name.clone(), replaced.record.version);
            }
            table.write(&name, is_gray, bytes);
            prop_assert!(table.values.history_bytes() <= BUDGET);
        }
        (0..300).for_each(|turn| table.publish(&format!("busy{}", turn % 10), 1_500, 1));
        for (name, number) in last_earlier {
            prop_assert!(table.numbers(&name).contains(&number));
        }
    }

    #[test]
    fn no_namespace_loses_rows_to_another_one_within_its_share_and_its_room_is_true(writes in writes(60, 40_000)) {
        const NAMESPACES: u8 = 4;
        let mut table = Table::at(Level(8));
        for (name, is_gray, bytes) in writes {
            let (writer, before) = (name % 7 % NAMESPACES, Vec::from_iter((0..NAMESPACES).map(|it| bytes_of(&table, it))));
            table.write(&format!("n{writer}/G/{name}"), is_gray, bytes);
            prop_assert!(table.values.history_bytes() <= BUDGET);
            for other in (0..NAMESPACES).filter(|it| *it != writer) {
                let before = before[usize::from(other)];
                prop_assert!(before > BUDGET / u64::from(NAMESPACES) || bytes_of(&table, other) == before);
            }
        }
        let fitting = table.values.history_room(BUDGET, "n0", Level(8)) / 20_500;
        prop_assert!(fitting >= 4);
        let imported: Vec<_> = (0..fitting).map(|number| format!("n0/G/imported{number}")).collect();
        imported.iter().for_each(|name| table.publish(name, 20_000, 2));
        prop_assert!(imported.iter().all(|name| table.values.has_history(name)));
    }

    #[test]
    fn a_loaded_table_has_the_same_index_and_keeps_what_fits_into_its_room(writes in writes(60, 40_000)) {
        let mut table = Table::at(Level(6));
        for (name, is_gray, bytes) in writes {
            table.write(&name.to_string(), is_gray, bytes);
        }
        let mut loaded = KeyValues::default();
        for (key, value) in Vec::from_iter(table.values.starting_with("")).into_iter().rev() {
            loaded.insert(key.clone(), value.clone());
        }
        prop_assert!(loaded == table.values);

        let fitting = table.values.history_room(BUDGET, "", Level(6)) / 20_500;
        let imported: Vec<_> = (0..fitting).map(|number| format!("imported{number}")).collect();
        imported.iter().for_each(|name| table.publish(name, 20_000, 2));
        prop_assert!(imported.iter().all(|name| table.values.has_history(name)));
    }
}
