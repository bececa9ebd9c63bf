use super::*;
use crate::status::RaftMember;
use crate::types::{Metrics, Peer as Addresses};
use muster_runtime::{Clock, Shutdown, Tasks};
use tokio::time::{advance, sleep};

const UNSERVED_AFTER: Duration = Duration::from_secs(3);

/// Member 1 of three, which follows member 3.
fn follower(clock: &Clock) -> Group {
    let voter = |id| RaftMember {
        member: Addresses::default().member(id),
        voter: true,
        matched_index: None,
    };
    Group {
        local: MemberId(1),
        status: Status {
            role: Role::Follower,
            leader: Some(MemberId(3)),
            members: (1..=3).map(voter).collect(),
            initialized: true,
            ..Status::new(&Metrics::new_initial(1), None, None)
        },
        has_lease: false,
        lease: Duration::from_secs(1),
        free_space: Free::Enough,
        is_disk_slow: false,
        now: clock.now(),
    }
}

/// Its monitor, after probes to member 2 that took `round_trip`.
fn monitor(round_trip: Duration) -> (Monitor, Clock) {
    let clock = Clock::manual(0);
    let pauses = Pauses::watch(clock.clone(), &Tasks::new(Shutdown::new()), Duration::from_millis(100));
    let mut monitor = Monitor::new(pauses, clock.now());
    monitor.begin_round(&follower(&clock));
    for _ in 0..10 {
        monitor.probed(MemberId(2), Size::Large, clock.now(), clock.now() + round_trip, true);
    }
    (monitor, clock)
}

#[tokio::test(start_paused = true)]
async fn a_follower_complains_when_its_leader_has_not_served_it_for_three_seconds() {
    let (mut monitor, clock) = monitor(Duration::ZERO);
    sleep(UNSERVED_AFTER / 2).await;
    assert_eq!(monitor.complaint(&follower(&clock)), Complaint::None);
    sleep(UNSERVED_AFTER / 2).await;
    assert_eq!(monitor.complaint(&follower(&clock)), Complaint::Unserved);
    assert!(monitor.can_take_over(&follower(&clock)));
}

#[tokio::test(start_paused = true)]
async fn a_follower_leaves_a_silent_leader_to_raft_also_if_elections_are_slow() {
    let (mut monitor, clock) = monitor(Duration::ZERO);
    let patient = || Group {
        lease: Duration::from_secs(4),
        ..follower(&clock)
    };
    sleep(Duration::from_secs(8)).await;
    assert_eq!(monitor.complaint(&patient()), Complaint::None);
    sleep(Duration::from_secs(1)).await;
    assert_eq!(monitor.complaint(&patient()), Complaint::Unserved);
}

#[tokio::test(start_paused = true)]
async fn a_follower_does_not_blame_the_leader_for_its_own_pause() {
    let (mut monitor, clock) = monitor(Duration::ZERO);
    advance(2 * UNSERVED_AFTER).await;
    assert_eq!(monitor.complaint(&follower(&clock)), Complaint::None);
}

#[tokio::test(start_paused = true)]
async fn a_slow_follower_replaces_only_a_leader_that_is_stuck() {
    for (is_disk_slow, round_trip_ms) in [(true, 0), (false, 600)] {
        let (monitor, clock) = monitor(Duration::from_millis(round_trip_ms));
        let slow = || Group {
            is_disk_slow,
            ..follower(&clock)
        };
        sleep(STUCK_AFTER / 2).await;
        assert!(!monitor.can_take_over(&slow()));
        sleep(STUCK_AFTER / 2).await;
        assert!(monitor.can_take_over(&slow()));
    }
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_has_just_recovered_gives_the_leader_time_to_recover_too() {
    let (mut monitor, clock) = monitor(Duration::ZERO);
    monitor.begin_round(&Group {
        is_disk_slow: true,
        ..follower(&clock)
    });
    assert!(!monitor.can_take_over(&follower(&clock)));
    sleep(UNSERVED_AFTER).await;
    assert!(monitor.can_take_over(&follower(&clock)));
}

#[tokio::test(start_paused = true)]
async fn only_a_disk_that_takes_no_entries_makes_a_follower_behind_sooner() {
    for (free_space, is_behind) in [(Free::Enough, false), (Free::Low, false), (Free::Critical, true)] {
        let (mut monitor, clock) = monitor(Duration::ZERO);
        for _ in 0..4 {
            sleep(Duration::from_secs(1)).await;
            monitor.lag.majority_worked(clock.now());
        }
        monitor.begin_round(&Group {
            free_space,
            ..follower(&clock)
        });
        assert_eq!(monitor.is_behind(), is_behind, "{free_space:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_is_not_behind_the_followers_of_its_own_term() {
    for (term_of_followers, is_behind) in [(0, false), (1, true)] {
        let (mut monitor, clock) = monitor(Duration::ZERO);
        for _ in 0..20 {
            let mut without_lease = follower(&clock);
            without_lease.status.role = Role::Leader;
            monitor.begin_round(&without_lease);
            let in_step = Probe {
                term: term_of_followers,
                in_step_ms_ago: Some(0),
                ..Probe::default()
            };
            monitor.called(MemberId(2), in_step, clock.now());
            sleep(Duration::from_millis(500)).await;
        }
        assert_eq!(monitor.is_behind(), is_behind);
    }
}

#[tokio::test(start_paused = true)]
async fn a_member_that_enters_the_term_of_the_majority_late_gets_no_more_time_to_catch_up() {
    let (mut monitor, clock) = monitor(Duration::ZERO);
    for second in 0..=5 {
        let mut group = follower(&clock);
        group.status.term = if second < 4 { 1 } else { 2 };
        monitor.report(&group);
        let in_step = Probe {
            term: 2,
            in_step_ms_ago: Some(0),
            ..Probe::default()
        };
        monitor.called(MemberId(2), in_step, clock.now());
        monitor.begin_round(&group);
        assert_eq!(monitor.is_behind(), second == 5, "after {second} s");
        sleep(Duration::from_secs(1)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_time_to_catch_up_begins_when_a_member_hears_of_the_election_and_not_before() {
    let (mut monitor, clock) = monitor(Duration::ZERO);
    sleep(Duration::from_secs(10)).await;
    for (second, age) in [(0, 1_500), (1, 0), (2, 0)] {
        let in_step = Probe {
            term: 2,
            in_step_ms_ago: Some(age),
            ..Probe::default()
        };
        monitor.called(MemberId(2), in_step, clock.now());
        monitor.begin_round(&follower(&clock));
        assert_eq!(monitor.is_behind(), second == 2, "after {second} s");
        sleep(Duration::from_secs(1)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_far_member_counts_for_elections_only_when_the_majority_needs_it() {
    let (far, near) = (Duration::from_millis(400), Duration::from_millis(1));
    let (mut monitor, clock) = monitor(far);
    for _ in 0..10 {
        monitor.probed(MemberId(3), Size::Large, clock.now(), clock.now() + near, true);
    }
    assert_eq!(monitor.round_trip_to_majority(&follower(&clock)), near);
    monitor.probed(MemberId(3), Size::Large, clock.now(), clock.now(), false);
    assert_eq!(monitor.round_trip_to_majority(&follower(&clock)), far);
}

#[tokio::test(start_paused = true)]
async fn a_restarted_leader_has_not_loaded_because_a_follower_was_in_step_before_the_restart() {
    let (mut monitor, clock) = monitor(Duration::ZERO);
    sleep(Duration::from_secs(1)).await;
    monitor.led_term = Some(0);
    for (in_step_ms_ago, has_loaded) in [(1_500, false), (500, true)] {
        let report = Probe {
            in_step_ms_ago: Some(in_step_ms_ago),
            ..Probe::default()
        };
        monitor.called(MemberId(2), report, clock.now());
        assert_eq!(monitor.has_loaded, has_loaded, "{in_step_ms_ago} ms ago");
    }
}
