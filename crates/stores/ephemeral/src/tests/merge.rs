//! Merging records. The result does not depend on their order, and living instances are kept.

use super::cluster::{instance, key, service};
use crate::store::Store;
use crate::store::digest::LEAVES;
use crate::store::merge::{Incoming, MergeOutcome};
use crate::store::record::{Body, Holder, InstanceState, NO_STAMP, Release, Removal, Version};
use crate::time::MonotonicMs;
use muster_model::{MemberId, Stamp, Weight};
use muster_runtime::{Clock, HybridClock};
use proptest::prelude::*;
use std::sync::Arc;
use std::time::Duration;

const NOW: MonotonicMs = MonotonicMs(1 << 40);
const LONG_AGO: MonotonicMs = MonotonicMs((1 << 40) - 100_000);
const WALL_MS: u64 = 1_700_000_000_000;

fn store() -> Store {
    let hybrid = HybridClock::new(Clock::system());
    Store::new(MemberId(9), hybrid, 1_000, Duration::from_secs(600))
}

/// Returns a write to `port` at time `at` by member `origin`.
fn record((port, at, origin): (u16, u64, u64)) -> Incoming {
    // In a cluster, a version identifies one write. So the content must be a function of the version.
    let kind = (at * 7 + origin * 3 + u64::from(port)) % 5;
    let mut listed = instance(port);
    listed.weight = Weight::new((at % 10) as f64).unwrap();
    listed.healthy = kind != 3;
    let version = |at, origin| Version {
        stamp: Stamp::from_millis(now_ms() + at),
        origin: MemberId(origin),
    };
    // An earlier registration by any member.
    let before = (1 + (at + origin + u64::from(port)) % 4).min(at);
    let registration = version(
        at - before,
        if before > 0 {
            1 + (at + u64::from(port)) % 3
        } else {
            origin
        },
    );
    Incoming {
        service: service("a"),
        key: key(port),
        state: InstanceState {
            version: version(at, origin),
            body: match kind {
                0 => Body::Tombstone(Removal::Deregistered),
                1 => Body::Tombstone(Removal::Expired),
                4 => Body::Tombstone(ended(registration)),
                _ => Body::Listed(Arc::new(listed)),
            },
            held_by: Holder::new(MemberId(origin)).filter(|_| kind == 2),
            timed_out: kind == 3,
            continues: NO_STAMP,
            extension: None,
        },
        // A recent beat would refute a removal. The test is only about the order of writes.
        seen: LONG_AGO,
        interval_ms: None,
    }
}

fn ended(registration: Version) -> Removal {
    Removal::Released(Box::new(Release {
        registration,
        edited: None,
    }))
}

/// Close to the system time. Otherwise the tombstones would be too old.
fn now_ms() -> u64 {
    static AT: std::sync::OnceLock<u64> = std::sync::OnceLock::new();
    *AT.get_or_init(|| Clock::system().wall_ms().max(WALL_MS))
}

type Reading = (u64, Vec<u64>, Vec<(u16, bool, String)>);

fn reading(store: &Store) -> Reading {
    let listed = store.instances(&service("a"));
    let rows = listed
        .iter()
        .map(|i| (i.key.port, i.healthy, i.weight.get().to_string()))
        .collect();
    (store.digest(), store.leaf_digests(0, true), rows)
}

fn after(records: impl IntoIterator<Item = (u16, u64, u64)>) -> Reading {
    let store = store();
    for given in records {
        store.merge(record(given), NOW);
    }
    reading(&store)
}

proptest! {
    // Each case makes four stores.
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn writes_in_any_order_repetition_and_grouping_give_the_same_store(
        records in prop::collection::vec((1u16..6, 0u64..6, 1u64..4), 1..40),
        seed in any::<u64>(),
    ) {
        let expected = after(records.clone());
        let mut shuffled = records.clone();
        shuffled.extend(records.iter().take(records.len() / 2).copied());
        let count = shuffled.len();
        for index in 0..count {
            shuffled.swap(index, (seed as usize).wrapping_mul(index + 7) % count);
        }
        prop_assert_eq!(after(shuffled), expected.clone());
        // Merges each half into its own store, then one store into the other.
        let (left, right) = records.split_at(records.len() / 2);
        let (one, two) = (store(), store());
        for given in left { one.merge(record(*given), NOW); }
        for given in right { two.merge(record(*given), NOW); }
        for leaf in 0..LEAVES {
            for record in two.records_of_leaf(leaf) {
                one.merge(Incoming {
                    service: record.service.clone(),
                    key: record.key.clone(),
                    state: record.state(),
                    seen: LONG_AGO,
                    interval_ms: None,
                }, NOW);
            }
        }
        prop_assert_eq!(reading(&one), expected);
    }
}

fn listed(at: u64, seen: MonotonicMs) -> Incoming {
    let mut incoming = record((1, at, 1));
    incoming.state.body = Body::Listed(Arc::new(instance(1)));
    incoming.state.timed_out = false;
    incoming.seen = seen;
    incoming
}

fn removed(at: u64, how: Removal, basis: MonotonicMs) -> Incoming {
    let mut incoming = listed(at, basis);
    incoming.state.body = Body::Tombstone(how);
    incoming
}

#[test]
fn a_later_beat_refutes_an_expiry_with_a_newer_write() {
    let store = store();
    store.merge(listed(1, NOW.minus_ms(2_000)), NOW);
    let expiry = removed(100_000, Removal::Expired, NOW.minus_ms(31_000));
    store.hybrid.observe(expiry.state.version.stamp);
    let MergeOutcome::Refuted(applied) = store.merge(expiry.clone(), NOW) else {
        panic!("accepted");
    };
    assert!(applied.version > expiry.state.version && !applied.is_visible());
    assert!(store.instance(&service("a"), &key(1)).is_some());
}

#[test]
fn an_expiry_is_accepted_by_a_member_that_has_seen_no_later_beat() {
    let store = store();
    store.merge(listed(1, NOW.minus_ms(31_500)), NOW);
    let expiry = removed(100_000, Removal::Expired, NOW.minus_ms(32_000));
    assert!(matches!(store.merge(expiry, NOW), MergeOutcome::Accepted(applied) if applied.is_visible()));
    assert!(store.instances(&service("a")).is_empty());
}

#[test]
fn a_removal_that_is_older_than_a_repeated_registration_is_refuted() {
    let store = store();
    store.hybrid.observe(Stamp::from_millis(now_ms() + 1_000));
    store.register(&service("a"), instance(1), NOW).unwrap();
    let removal = removed(2_000, Removal::Deregistered, NOW);
    store.hybrid.observe(removal.state.version.stamp);
    store.register(&service("a"), instance(1), NOW).unwrap();
    assert!(matches!(store.merge(removal, NOW), MergeOutcome::Refuted(_)));
}

fn marked(at: u64, seen: MonotonicMs) -> Incoming {
    let mut incoming = listed(at, seen);
    incoming.state.timed_out = true;
    incoming
}

#[test]
fn an_unhealthy_mark_by_a_member_that_missed_a_removal_does_not_bring_the_instance_back() {
    for how in [Removal::Deregistered, Removal::Expired] {
        let store = store();
        store.merge(listed(1, NOW.minus_ms(80_000)), NOW);
        store.merge(removed(2, how, NOW.minus_ms(31_000)), NOW);
        let mark = marked(3, NOW.minus_ms(47_000));
        store.hybrid.observe(mark.state.version.stamp);
        let MergeOutcome::Refuted(applied) = store.merge(mark.clone(), NOW) else {
            panic!("accepted");
        };
        assert!(applied.version > mark.state.version && !applied.is_visible());
        assert!(store.instances(&service("a")).is_empty());
    }
}

#[test]
fn refuting_an_unhealthy_mark_keeps_an_earlier_edit() {
    let store = store();
    store.merge(listed(1, NOW.minus_ms(2_000)), NOW);
    let mut mark = marked(100_000, NOW.minus_ms(16_000));
    let mut edited = instance(1);
    edited.weight = Weight::new(7.0).unwrap();
    edited.healthy = false;
    mark.state.body = Body::Listed(Arc::new(edited));
    store.hybrid.observe(mark.state.version.stamp);
    let MergeOutcome::Refuted(applied) = store.merge(mark.clone(), NOW) else {
        panic!("accepted");
    };
    assert!(applied.version > mark.state.version && applied.is_visible());
    let kept = store.instance(&service("a"), &key(1)).unwrap();
    assert!(kept.healthy && kept.weight.get() == 7.0);
}

/// See `Lease::refutes`.
#[test]
fn an_unhealthy_mark_that_is_passed_on_with_the_age_of_a_later_beat_is_refuted() {
    let store = store();
    store.merge(listed(1, NOW.minus_ms(1_000)), NOW);
    let mut mark = marked(100_000, NOW.minus_ms(1_000));
    let mut unhealthy = instance(1);
    unhealthy.healthy = false;
    mark.state.body = Body::Listed(Arc::new(unhealthy));
    assert!(matches!(store.merge(mark, NOW), MergeOutcome::Refuted(_)));
    assert!(store.instance(&service("a"), &key(1)).unwrap().healthy);
}

#[test]
fn an_unhealthy_mark_for_a_registration_that_is_newer_than_a_removal_is_accepted() {
    let store = store();
    store.merge(removed(1, Removal::Deregistered, NOW.minus_ms(20_000)), NOW);
    assert!(matches!(
        store.merge(marked(3, NOW.minus_ms(16_000)), NOW),
        MergeOutcome::Accepted(applied) if applied.is_visible()
    ));
}

fn released(at: u64, by: u64, registration: &InstanceState) -> Incoming {
    let mut incoming = removed(at, ended(registration.version), NOW);
    incoming.state.version.origin = MemberId(by);
    incoming
}

#[test]
fn a_release_ends_its_registration_and_older_ones_but_no_newer_one() {
    let (older, registration, newer) = (listed(1, NOW), listed(2, NOW), listed(3, NOW));
    let release = released(1_000, 2, &registration.state);
    for (before, ends) in [(&older, true), (&registration, true), (&newer, false)] {
        let store = store();
        store.merge(before.clone(), NOW);
        let merged = store.merge(release.clone(), NOW);
        assert_eq!(matches!(merged, MergeOutcome::Accepted(_)), ends);
        assert_eq!(
            matches!(merged, MergeOutcome::Outranked { .. }),
            !ends,
            "the sender must get the newer registration"
        );
        assert_eq!(store.instances(&service("a")).is_empty(), ends);
    }
}

/// A rule that compares only two writes at a time would have no winner here: each of the three would win against the next.
#[test]
fn an_old_registration_a_newer_one_and_its_release_give_the_same_store_in_any_order() {
    let (mut old, new) = (listed(1, NOW), listed(2, NOW));
    old.state.version.origin = MemberId(2);
    let release = released(3, 1, &new.state);
    let all = [old, new, release];
    let readings = [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]].map(|order| {
        let store = store();
        for index in order {
            store.merge(all[index].clone(), NOW);
        }
        reading(&store)
    });
    assert!(
        readings
            .iter()
            .all(|reading| *reading == readings[0] && reading.2.is_empty())
    );
}
