use super::*;
use crate::instance::TRIAL_MAX;
use crate::latency::{AverageLatency, Latency};
use std::collections::BTreeMap;

const NOW: Duration = Duration::from_secs(1_000);

fn listed(weight: f64, zone: &str) -> ListedInstance {
    listed_with(weight, zone, &AverageLatency::default())
}

fn listed_with(weight: f64, zone: &str, usual: &AverageLatency) -> ListedInstance {
    let mut endpoint = Endpoint::new("10.0.0.1", 80);
    endpoint.weight = weight;
    endpoint.metadata = Arc::new(BTreeMap::from([("zone".to_owned(), zone.to_owned())]));
    ListedInstance {
        instance: Arc::new(Instance::new(&endpoint, Latency::new(usual, NOW)).unwrap()),
        endpoint,
        new_since: None,
    }
}

fn at_home_in(zone: &str) -> Settings {
    Settings {
        zone: Some(zone.to_owned()),
        ..Settings::default()
    }
}

/// Returns the share of each instance in percent.
fn shares(listed: &[ListedInstance], settings: &Settings, now: Duration) -> Vec<u32> {
    let plan = Plan::new(listed, LostInstance::default(), settings, now);
    let share_of = |one: &ListedInstance| {
        let found = plan.shares().find(|(instance, _)| Arc::ptr_eq(instance, &one.instance));
        found.map_or(0.0, |(_, share)| share)
    };
    listed
        .iter()
        .map(|one| (share_of(one) * 100.0).round() as u32)
        .collect()
}

#[test]
fn each_instance_is_drawn_as_often_as_its_share_says() {
    let settings = Settings {
        rule: Rule::Random,
        ..Settings::default()
    };
    let weights = [1.0, 50.0, 0.5, 3.0, 0.1, 45.4];
    let list = weights.map(|weight| listed(weight, "a"));
    let plan = Plan::new(&list, LostInstance::default(), &settings, NOW);
    let mut drawn = [0; 6];
    for step in 0..10_000 {
        let chosen = plan.choose(|| NOW, [f64::from(step) / 10_000.0, 0.0], 0, 0).unwrap();
        drawn[list.iter().position(|one| Arc::ptr_eq(&one.instance, chosen)).unwrap()] += 1;
    }
    for (drawn, weight) in drawn.into_iter().zip(weights) {
        assert!((f64::from(drawn) - weight * 100.0).abs() <= 1.0, "{drawn} {weight}");
    }
}

#[test]
fn weights_are_shares_and_weight_0_gets_nothing() {
    let three = [listed(0.0, "a"), listed(1.0, "a"), listed(9.0, "a")];
    assert_eq!(shares(&three, &Settings::default(), NOW), [0, 10, 90]);
    let odd = [listed(f64::NAN, "a"), listed(-1.0, "a"), listed(f64::INFINITY, "a")];
    assert_eq!(shares(&odd, &Settings::default(), NOW), [0, 0, 100]);
}

#[test]
fn calls_stay_in_the_zone_and_overflow_by_the_part_of_it_that_is_lost() {
    let settings = at_home_in("a");
    let mut four = [listed(1.0, "a"), listed(1.0, "a"), listed(1.0, "b"), listed(1.0, "b")];
    assert_eq!(shares(&four, &settings, NOW), [50, 50, 0, 0]);
    four[0].endpoint.healthy = false;
    assert_eq!(shares(&four, &settings, NOW), [0, 50, 25, 25]);
    four[1].endpoint.healthy = false;
    assert_eq!(shares(&four, &settings, NOW), [0, 0, 50, 50]);
    four[0].endpoint.healthy = true;
    four[1].endpoint.healthy = true;
    assert_eq!(shares(&four, &settings, NOW), [50, 50, 0, 0]);
    assert_eq!(shares(&four, &at_home_in("elsewhere"), NOW), [25, 25, 25, 25]);
}

#[test]
fn the_work_of_an_instance_that_vanished_goes_to_other_zones_until_it_is_replaced() {
    let settings = at_home_in("a");
    let zone = settings.zone.as_deref();
    let home = |list: &[ListedInstance], lost: LostInstance, now: Duration| {
        let plan = Plan::new(list, lost, &settings, now);
        let away = &list[0].instance;
        let share = plan.shares().find(|(instance, _)| Arc::ptr_eq(instance, away));
        100 - share.map_or(0, |(_, share)| (share * 100.0).round() as u32)
    };
    let mut list = vec![listed(1.0, "b"), listed(1.0, "a"), listed(1.0, "a")];
    let gone = list.pop().unwrap();
    let old = [again(&list[0]), again(&list[1]), gone];
    let lost = LostInstance::default().after(&old, &list, zone, NOW);
    assert_eq!(home(&list, lost, NOW), 50);
    assert_eq!(home(&list, lost, NOW + LOST_FOR), 100);
    // A new instance replaces the one that vanished.
    let before = [again(&list[0]), again(&list[1])];
    list.push(listed(1.0, "a"));
    assert_eq!(home(&list, lost.after(&before, &list, zone, NOW), NOW), 100);
    // An instance with weight 0 was drained on purpose, so it does not count as lost.
    let mut drained = listed(1.0, "a");
    drained.endpoint.weight = 0.0;
    let old = [again(&list[0]), again(&list[1]), again(&list[2]), drained];
    assert_eq!(
        home(&list, LostInstance::default().after(&old, &list, zone, NOW), NOW),
        100
    );
}

/// Returns the same instance for another list.
fn again(one: &ListedInstance) -> ListedInstance {
    ListedInstance {
        endpoint: one.endpoint.clone(),
        instance: one.instance.clone(),
        new_since: one.new_since,
    }
}

#[test]
fn if_most_instances_are_reported_as_unhealthy_they_still_get_calls() {
    let mut three = [listed(1.0, "a"), listed(1.0, "a"), listed(1.0, "a")];
    three[0].endpoint.healthy = false;
    assert_eq!(shares(&three, &Settings::default(), NOW), [0, 50, 50]);
    three[1].endpoint.healthy = false;
    assert_eq!(shares(&three, &Settings::default(), NOW), [33, 33, 33]);
    // Ejections by this client still count.
    three[1].instance.eject_until(NOW + Duration::from_secs(1));
    assert_eq!(shares(&three, &Settings::default(), NOW), [50, 0, 50]);
}

#[test]
fn a_new_instance_gets_more_calls_from_second_to_second() {
    let mut two = [listed(1.0, "a"), listed(1.0, "a")];
    two[1].new_since = Some(NOW);
    let at = |seconds| shares(&two, &Settings::default(), NOW + Duration::from_secs(seconds));
    assert_eq!([at(0), at(15), at(30)], [[91, 9], [67, 33], [50, 50]]);
    let plan = Plan::new(&two, LostInstance::default(), &Settings::default(), NOW);
    assert_eq!(plan.review_at, NOW + GROWTH_STEP);
}

#[test]
fn an_ejected_instance_returns_with_a_small_share() {
    let two = [listed(1.0, "a"), listed(1.0, "a")];
    let back = NOW + Duration::from_secs(10);
    two[0].instance.eject_until(back);
    assert_eq!(shares(&two, &Settings::default(), NOW), [0, 100]);
    assert_eq!(
        Plan::new(&two, LostInstance::default(), &Settings::default(), NOW).review_at,
        back
    );
    assert_eq!(shares(&two, &Settings::default(), back), [9, 91]);
}

#[test]
fn ribbons_rule_gives_quick_instances_more_calls() {
    let settings = Settings {
        rule: Rule::WeightedResponseTime,
        ..Settings::default()
    };
    let three = [listed(1.0, "a"), listed(1.0, "a"), listed(1.0, "a")];
    assert!(Plan::new(&three, LostInstance::default(), &settings, NOW).rotates());
    for (one, ms) in three.iter().zip([10, 30, 60]) {
        one.instance.counters.took(Duration::from_millis(ms));
    }
    // 100 - 10, 100 - 30 and 100 - 60 of 200.
    assert_eq!(shares(&three, &settings, NOW), [45, 35, 20]);
}

#[test]
fn of_two_instances_the_much_quicker_one_gets_the_call() {
    let two = [listed(1.0, "a"), listed(1.0, "a")];
    two[0].instance.latency.record(NOW, Duration::from_millis(200));
    let plan = Plan::new(&two, LostInstance::default(), &Settings::default(), NOW);
    for first in [0.1, 0.9] {
        let chosen = plan.choose(|| NOW, [first, 0.5], 0, 0).unwrap();
        assert!(Arc::ptr_eq(chosen, &two[1].instance));
    }
}

#[test]
fn one_call_at_a_time_finds_out_whether_a_slow_instance_has_become_quicker() {
    let usual = AverageLatency::default();
    let two = [listed_with(1.0, "a", &usual), listed_with(1.0, "a", &usual)];
    two[0].instance.latency.record(NOW, Duration::from_millis(200));
    (0..100).for_each(|_| two[1].instance.latency.record(NOW, Duration::from_millis(2)));
    let plan = Plan::new(&two, LostInstance::default(), &Settings::default(), NOW);
    let later = NOW + Duration::from_secs(40);
    let gets_the_call = |now| Arc::ptr_eq(plan.choose(|| now, [0.1, 0.5], 0, 0).unwrap(), &two[0].instance);
    assert!(gets_the_call(later));
    two[0].instance.begin(later);
    assert!(!gets_the_call(later));
    // The call may be a stream without data. It must not keep other calls away forever.
    assert!(gets_the_call(later + TRIAL_MAX));
}

#[test]
fn an_instance_that_does_not_answer_gets_no_more_calls_than_it_can_have_in_flight() {
    let two = [listed(1.0, "a"), listed(1.0, "a")];
    two[0].instance.in_flight.store(20, Ordering::Relaxed);
    let plan = Plan::new(&two, LostInstance::default(), &Settings::default(), NOW);
    let chosen = plan.choose(|| NOW, [0.1, 0.5], 0, 20).unwrap();
    assert!(Arc::ptr_eq(chosen, &two[1].instance));
}

#[test]
fn an_idle_instance_with_a_large_share_gets_the_call_of_a_busy_one_with_a_small_share() {
    let two = [listed(1.0, "a"), listed(9.0, "a")];
    two[0].instance.in_flight.store(1, Ordering::Relaxed);
    let plan = Plan::new(&two, LostInstance::default(), &Settings::default(), NOW);
    // Ten calls are in flight. The share of the second instance explains nine of them, but it has none.
    let chosen = plan.choose(|| NOW, [0.05, 0.5], 0, 10).unwrap();
    assert!(Arc::ptr_eq(chosen, &two[1].instance));
}

#[test]
fn a_repeated_request_goes_to_an_instance_that_has_not_seen_it() {
    let three = [listed(1.0, "a"), listed(1.0, "a"), listed(1.0, "b")];
    let plan = Plan::new(&three, LostInstance::default(), &at_home_in("a"), NOW);
    let mut tried = vec![three[1].instance.clone()];
    for expected in [0, 2] {
        let next = plan.choose_other(&tried, 0.99).unwrap();
        assert!(Arc::ptr_eq(next, &three[expected].instance), "{expected}");
        tried.push(next.clone());
    }
    assert!(plan.choose_other(&tried, 0.5).is_none());
}
