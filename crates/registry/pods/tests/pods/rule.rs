//! The table and the rule, without I/O.

use crate::{Truth, now, ready, starting};
use muster_model::{Instance, Kind};
use muster_naming::testing::instance;
use muster_naming::{PodEffect, PodState};
use muster_pods::{Pod, Table, Trust, judge};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

const HOSTS: u8 = 4;

fn table(pods: &[Truth]) -> Table {
    let mut table = Table::new(1);
    table.set_trust(0, Trust::Current);
    pods.iter().for_each(|pod| drop(pod.report(&mut table)));
    table
}

fn replace(table: &mut Table, pods: Vec<Pod>) -> Vec<IpAddr> {
    table.begin_list(0);
    let mut changed = table.add_listed(0, pods, now());
    changed.extend(std::iter::from_fn(|| table.forget_missing(0, now())).flatten());
    changed
}

fn at(host: u8) -> Arc<Instance> {
    Arc::new(instance(&format!("10.0.0.{host}:80"), Kind::Ephemeral))
}

fn withheld(table: &Table, hosts: &[u8]) -> Vec<u8> {
    let verdicts = judge(table, &hosts.iter().map(|host| at(*host)).collect::<Vec<_>>());
    let withheld = verdicts.iter().filter(|(_, it)| it.effect == PodEffect::Withheld);
    withheld.map(|(at, _)| hosts[*at]).collect()
}

/// The events of one pod keep their order, and those of different pods do not. The watch loses events, and then lists again.
#[test]
fn lists_follow_the_pods_through_reordered_events_reused_addresses_and_lost_watches() {
    let hosts: Vec<u8> = (1..=HOSTS).collect();
    let singly = |table: &Table| hosts.iter().map(|host| judge(table, &[at(*host)])).collect::<Vec<_>>();
    for seed in 0..50 {
        let (mut rng, mut table) = (StdRng::seed_from_u64(seed), table(&[]));
        // Each pod that there ever was, whether it still exists, and its events that are under way.
        let mut pods: Vec<(Truth, bool, VecDeque<Option<Truth>>)> = Vec::new();
        for step in 0..150 {
            let host = rng.random_range(1..=HOSTS);
            let is_live = |(pod, exists, _): &&mut (Truth, bool, _)| *exists && !pod.is_finished && pod.host == host;
            match pods.iter_mut().find(is_live) {
                None => {
                    let pod = Truth {
                        host,
                        ..starting(pods.len() as u8)
                    };
                    pods.push((pod, true, [Some(pod)].into()));
                }
                Some((pod, exists, events)) => {
                    match rng.random_range(0..8) {
                        0 => *exists = false,
                        1 => pod.is_finished = true,
                        2 => pod.is_deleted = true,
                        _ => (pod.is_ready, pod.was_ready) = (!pod.is_ready, true),
                    }
                    events.push_back(exists.then_some(*pod));
                }
            }
            if rng.random_range(0..4) > 0 {
                continue;
            }
            let context = format!("seed {seed}, step {step}");
            let mut checked = |change: &mut dyn FnMut(&mut Table) -> Vec<IpAddr>| {
                let (before, changed) = (singly(&table), change(&mut table));
                for ((host, before), after) in hosts.iter().zip(before).zip(singly(&table)) {
                    let is_named = changed.contains(&IpAddr::from([10, 0, 0, *host]));
                    assert!(before == after || is_named, "{context}: {host} has changed unnoticed");
                }
            };
            if rng.random_range(0..4) == 0 {
                checked(&mut |table| table.set_trust(0, Trust::Stale));
                pods.iter_mut().for_each(|(.., events)| events.clear());
                let listed = pods.iter().filter(|it| it.1).filter_map(|it| it.0.object().pod());
                let listed: Vec<_> = listed.collect();
                checked(&mut |table| replace(table, listed.clone()));
                checked(&mut |table| table.set_trust(0, Trust::Current));
            }
            loop {
                let mut waiting: Vec<_> = pods.iter_mut().filter(|it| !it.2.is_empty()).collect();
                if waiting.is_empty() {
                    break;
                }
                let (pod, _, events) = waiting.swap_remove(rng.random_range(0..waiting.len()));
                let (id, event) = (pod.object().id(), events.pop_front().unwrap());
                checked(&mut |table| table.set(0, id, event.and_then(|it| it.object().pod()), now()));
            }
            let live: Vec<Truth> = pods
                .iter()
                .filter(|it| it.1 && !it.0.is_finished)
                .map(|it| it.0)
                .collect();
            assert_eq!(table.pods(), live.len(), "{context}");
            let hosts: Vec<u8> = live.iter().map(|pod| pod.host).collect();
            let choices: [fn(&Truth) -> bool; 3] = [
                |pod| pod.is_ready && !pod.is_deleted,
                |pod| pod.is_ready,
                |pod| pod.was_ready && !pod.is_deleted,
            ];
            let chosen = choices.into_iter().find(|choice| live.iter().any(choice));
            let is_listed = |pod: &Truth| chosen.is_some_and(|choice| choice(pod));
            let expected: Vec<u8> = live.iter().filter(|pod| !is_listed(pod)).map(|pod| pod.host).collect();
            assert_eq!(withheld(&table, &hosts), expected, "{context}: {live:?}");
        }
    }
}

#[test]
fn instances_without_a_followed_pod_are_never_withheld() {
    let (mut exempt, mut shared) = (starting(1), starting(2));
    (exempt.is_exempt, shared.has_host_network) = (true, true);
    let table = table(&[exempt, shared, starting(4)]);
    assert_eq!(withheld(&table, &[1, 2, 3, 4]), [4]);
    assert_eq!(
        judge(&table, &[Arc::new(at(4).with_origin(muster_model::Origin::Nacos))]),
        []
    );
    let other_spelling = Arc::new(instance("[fd00:0::4]:80", Kind::Ephemeral));
    assert_eq!(judge(&table, &[other_spelling]).len(), 1);
}

#[test]
fn a_fault_of_kubernetes_empties_no_list() {
    let (mut unreachable, mut evicted, mut stopped) = (ready(1), ready(2), ready(3));
    (unreachable.is_ready, evicted.is_ready, stopped.is_ready) = (false, false, false);
    (evicted.is_deleted, evicted.is_given_up, stopped.is_deleted) = (true, true, true);
    let mut table = table(&[unreachable, evicted, stopped, starting(4), ready(5)]);
    assert_eq!(withheld(&table, &[1, 2, 3, 4, 5]), [1, 2, 3, 4]);
    assert_eq!(withheld(&table, &[1, 2, 3, 4]), [3, 4]);
    table.set_trust(0, Trust::Interrupted);
    assert_eq!(withheld(&table, &[3, 4, 5]), [3, 4]);
    assert!(withheld(&table, &[3, 4]).is_empty());
    table.set_trust(0, Trust::Stale);
    assert!(withheld(&table, &[3, 4, 5]).is_empty());
    // The API server has lost its data.
    table.set_trust(0, Trust::Current);
    replace(&mut table, Vec::new());
    assert_eq!(withheld(&table, &[1, 2, 3, 4, 5]), [2, 3]);
}

#[test]
fn a_service_without_a_ready_pod_falls_back_to_terminating_pods_that_are_still_ready() {
    let (mut evicted, mut broken) = (ready(1), ready(2));
    (evicted.is_deleted, broken.is_ready) = (true, false);
    let mut table = table(&[evicted, broken, starting(3), ready(4)]);
    assert!(withheld(&table, &[1]).is_empty());
    assert_eq!(withheld(&table, &[1, 2, 3]), [2, 3]);
    assert_eq!(withheld(&table, &[1, 2, 3, 4]), [1, 2, 3]);

    let unhealthy = Instance {
        healthy: false,
        ..(*at(1)).clone()
    };
    assert_eq!(
        judge(&table, &[Arc::new(unhealthy), at(2)])[1].1.effect,
        PodEffect::Kept
    );

    table.set(0, evicted.object().id(), None, now());
    assert_eq!(withheld(&table, &[1]), [1], "it has ended while it was ready");
    evicted.is_ready = false;
    evicted.report(&mut table);
    assert_eq!(withheld(&table, &[1, 2]), [1], "it shuts down");
}

#[test]
fn a_pod_that_is_gone_withholds_its_address_until_a_new_registration_or_for_ten_minutes() {
    let mut table = table(&[ready(1), ready(2), ready(3)]);
    for number in [1, 2] {
        table.set(0, ready(number).object().id(), None, now());
    }
    assert_eq!(judge(&table, &[at(1)])[0].1.state, PodState::Gone);
    assert!(table.registered([10, 0, 0, 1].into()));
    assert!(table.expire(now()).is_empty());
    assert_eq!(withheld(&table, &[1, 2, 3]), [2]);
    table.expire(now() + Duration::from_secs(600));
    assert!(withheld(&table, &[1, 2, 3]).is_empty());
}

#[test]
fn missing_pods_are_forgotten_in_batches_and_a_pod_that_an_event_has_added_stays() {
    let mut table = table(&(1..=250).map(ready).collect::<Vec<_>>());
    table.begin_list(0);
    table.add_listed(0, ready(1).object().pod(), now());
    ready(251).report(&mut table);
    let batches = std::iter::from_fn(|| table.forget_missing(0, now())).count();
    assert_eq!((batches, table.pods()), (3, 2));
}

#[test]
fn an_update_of_other_fields_changes_no_address() {
    assert!(starting(1).report(&mut table(&[starting(1)])).is_empty());
}

/// The successor is in a namespace that is not watched.
#[test]
fn the_late_end_of_a_pod_does_not_withhold_what_has_registered_at_its_address_since() {
    let mut terminating = ready(1);
    terminating.is_deleted = true;
    let mut table = table(&[terminating, ready(2), ready(3)]);
    table.registered([10, 0, 0, 1].into());
    assert_eq!(withheld(&table, &[1, 2, 3]), [1]);
    table.set_trust(0, Trust::Interrupted);
    table.registered([10, 0, 0, 2].into());
    table.set_trust(0, Trust::Current);
    table.registered([10, 0, 0, 3].into());
    for number in 1..=3 {
        table.set(0, ready(number).object().id(), None, now());
    }
    assert_eq!(withheld(&table, &[1, 2, 3, 4]), [3]);
}

#[test]
fn each_cluster_of_a_service_keeps_its_last_instances() {
    let mut unreachable = ready(1);
    unreachable.is_ready = false;
    let table = table(&[unreachable, ready(2)]);
    let elsewhere = Instance {
        cluster: muster_model::ClusterName::parse("west").unwrap(),
        ..(*at(2)).clone()
    };
    assert_eq!(judge(&table, &[at(1), at(2)])[0].1.effect, PodEffect::Withheld);
    assert_eq!(
        judge(&table, &[at(1), Arc::new(elsewhere)])[0].1.effect,
        PodEffect::Kept
    );
}

#[test]
fn a_pod_that_has_registered_during_an_interruption_is_withheld_when_it_ends_much_later() {
    let mut table = table(&[ready(1)]);
    table.set_trust(0, Trust::Interrupted);
    table.registered([10, 0, 0, 1].into());
    table.set_trust(0, Trust::Current);
    let later = now() + Duration::from_secs(60);
    table.expire(now());
    table.expire(later);
    table.set(0, ready(1).object().id(), None, later);
    assert_eq!(withheld(&table, &[1, 2]), [1]);
}
