//! The rules of the verdict. The simulation checks it against clients.

use super::verdict::{Facts, Silence, verdict};
use super::{SiteFacts, SiteState};
use crate::proto::{CachingCaller, DrainCaches, DrainClient, DrainClientKind as ClientKind, DrainFacts};
use muster_admin_model::drains::{Kind, Overrides, Reason, Verdict, WATCH_APP};
use muster_model::MemberId;
use std::time::Duration;

const IGNORING: Overrides = Overrides {
    ignore_members: true,
    ignore_sites: true,
};

fn member(withdrawn_ms_ago: u64, clients: &[DrainClient]) -> DrainFacts {
    DrainFacts {
        withdrawn_ms_ago: Some(withdrawn_ms_ago),
        poll_every_ms: 10_000,
        clients: clients.to_vec(),
        caches: Some(DrainCaches::default()),
        ..DrainFacts::default()
    }
}

fn client(kind: ClientKind, address: &str, asked_ms_ago: &[u64]) -> DrainClient {
    DrainClient {
        kind: kind.into(),
        address: address.to_owned(),
        seen_ms_ago: asked_ms_ago[0],
        asked_ms_ago: asked_ms_ago.to_vec(),
        ..DrainClient::default()
    }
}

fn udp(asked_ms_ago: u64) -> DrainClient {
    client(ClientKind::Datagrams, "h:1", &[asked_ms_ago])
}

fn answered(asked_ms_ago: u64) -> DrainClient {
    DrainClient {
        was_answered: true,
        ..udp(asked_ms_ago)
    }
}

fn acked(client: DrainClient, seen_ms_ago: u64) -> DrainClient {
    DrainClient {
        has_acked: true,
        seen_ms_ago,
        ..client
    }
}

fn facts(members: &[DrainFacts]) -> Facts {
    Facts {
        members: (1..).map(MemberId).zip(members.iter().cloned().map(Ok)).collect(),
        sites: Vec::new(),
        caller_cache: Duration::ZERO,
    }
}

fn judge(members: &[DrainFacts]) -> Verdict {
    verdict(&facts(members), Overrides::default())
}

fn waits(verdict: &Verdict) -> Vec<(Kind, Reason, Option<u64>)> {
    assert_eq!(verdict.safe_to_stop, verdict.blockers.is_empty());
    verdict
        .blockers
        .iter()
        .map(|it| (it.kind, it.reason, it.ends_in_ms))
        .collect()
}

/// Whether it is safe, how many have confirmed, and how many are only named.
fn outcome(members: &[DrainFacts]) -> (bool, usize, usize) {
    let verdict = judge(members);
    (verdict.safe_to_stop, verdict.confirmed, verdict.unconfirmed.len())
}

/// A client that has asked one member from `since_ms_ago` until `last_ms_ago`.
fn poller(last_ms_ago: u64, since_ms_ago: u64) -> DrainClient {
    DrainClient {
        since_ms_ago,
        agent: "python".to_owned(),
        ..client(ClientKind::Polls, "h", &[last_ms_ago])
    }
}

#[test]
fn a_subscriber_that_several_members_know_counts_once_and_one_ack_or_answer_confirms_it() {
    let with = |record| outcome(&[member(2_000, &[udp(25_000)]), member(2_000, &[record])]);
    assert_eq!(with(udp(5_000)), (false, 0, 0));
    assert_eq!(with(acked(udp(5_000), 1_990)), (true, 1, 0));
    assert_eq!(with(answered(500)), (true, 1, 0));
    assert_eq!(with(answered(499)), (false, 0, 0), "the answer is on its way");
}

#[test]
fn an_ack_does_not_count_while_an_old_answer_of_another_member_can_overtake_it() {
    let with = |polled| outcome(&[member(100, &[udp(polled)]), member(100, &[acked(udp(9_000), 90)])]).0;
    assert!(!with(200) && with(700));
}

#[test]
fn the_first_answer_after_a_push_of_another_member_does_not_count() {
    let pushed = DrainClient {
        seen_ms_ago: 15_000,
        ..udp(21_000)
    };
    let members = [
        member(3_000, &[pushed]),
        member(3_000, &[answered(1_000)]),
        member(3_000, &[udp(11_000)]),
    ];
    assert!(!outcome(&members[..2]).0 && outcome(&members).0);
}

#[test]
fn a_subscriber_that_neither_polls_nor_acknowledges_is_named_when_its_poll_is_overdue() {
    let end = |withdrawn, asked| waits(&judge(&[member(withdrawn, &[udp(asked)])]))[0].2;
    assert_eq!([end(100, 4_000), end(100, 60_000)], [Some(11_500), Some(1_400)]);
    assert_eq!(outcome(&[member(1_500, &[udp(15_500)])]), (true, 0, 1));
}

#[test]
fn a_connected_subscriber_is_waited_for_without_end() {
    let silent = client(ClientKind::Connected, "h:1", &[900_000]);
    let found = waits(&judge(&[member(600_000, &[silent])]));
    assert_eq!(found, [(Kind::Subscriber, Reason::NotConfirmed, None)]);
}

#[test]
fn a_subscriber_that_leaves_during_the_drain_is_waited_for_until_it_is_back_or_named() {
    let left = |address, ago| client(ClientKind::Left, address, &[ago]);
    let connected = |address, ago| acked(client(ClientKind::Connected, address, &[ago]), 0);
    let with = |clients: &[DrainClient]| {
        let (is_safe, _, named) = outcome(&[member(12_000, &clients[..1]), member(12_000, &clients[1..])]);
        (is_safe, named)
    };
    assert_eq!(with(&[left("h:1", 9_999)]), (false, 0));
    assert_eq!(with(&[left("h:1", 10_000)]), (true, 1));
    assert_eq!(with(&[left("h:1", 22_001)]), (true, 0), "it had left long before");
    assert_eq!(with(&[left("h:1", 900), connected("h:2", 100)]), (true, 0));
    assert_eq!(with(&[left("h:1", 900), connected("other:2", 100)]), (false, 0));
    assert_eq!(with(&[left("h:1", 900), connected("h:2", 13_000)]), (false, 0));
    assert_eq!(
        with(&[left("h:1", 900), left("h:3", 900), connected("h:2", 100)]),
        (false, 0)
    );
}

#[test]
fn a_subscriber_that_has_left_just_before_the_drain_gets_the_time_to_come_back() {
    let left = |ago| client(ClientKind::Left, "h:1", &[ago]);
    let back = acked(client(ClientKind::Connected, "h:2", &[2_000]), 0);
    assert_eq!(outcome(&[member(1_000, &[left(3_000)])]), (false, 0, 0));
    assert_eq!(outcome(&[member(1_000, &[left(3_000), back])]), (true, 0, 0));
    assert_eq!(outcome(&[member(8_000, &[left(10_000)])]), (true, 0, 1));
}

#[test]
fn a_client_that_polls_is_waited_for_a_whole_round_however_often_it_asks() {
    let (waiting, confirmed, named, ignored) = ((false, 0, 0), (true, 1, 0), (true, 0, 1), (true, 0, 0));
    for (case, changed, last, since, expected) in [
        ("it has not asked again", 100, 3_000, 10_000, waiting),
        ("another process may not have", 31_999, 500, 90_000, waiting),
        ("it asks every 30 s", 100, 29_000, 59_000, waiting),
        ("all processes have asked", 32_000, 500, 90_000, confirmed),
        ("it has stopped during the drain", 32_000, 33_000, 40_000, named),
        ("it had stopped before", 100, 32_101, 40_000, ignored),
        ("it has asked once", 100, 3_000, 3_000, ignored),
        ("a script has asked twice", 100, 3_000, 3_999, ignored),
    ] {
        assert_eq!(outcome(&[member(changed, &[poller(last, since)])]), expected, "{case}");
    }
}

#[test]
fn a_single_request_delays_a_drain_if_a_member_may_have_lost_the_earlier_ones() {
    let after_restart = |lost_ms_ago| {
        let mut restarted = member(100, &[poller(10_000, 10_000)]);
        restarted.lost_ms_ago = Some(lost_ms_ago);
        waits(&judge(&[restarted]))
    };
    assert_eq!(after_restart(35_000), [(Kind::Poller, Reason::NotAsked, Some(31_900))]);
    assert_eq!(after_restart(43_000), []);
}

#[test]
fn the_polls_of_a_client_at_all_members_count_together() {
    let at = |asked| member(5_000, &[poller(asked, asked)]);
    assert_eq!(outcome(&[at(6_000), at(36_000)]), (false, 0, 0));
    assert_eq!(outcome(&[at(6_000), at(60_000)]), (true, 0, 0), "two single looks");
}

#[test]
fn an_interrupted_watch_of_the_command_line_is_named_when_the_repeated_push_is_unanswered() {
    let watch = DrainClient {
        app: WATCH_APP.to_owned(),
        ..udp(2_000)
    };
    assert_eq!(outcome(&[member(1_500, &[watch])]), (true, 0, 1));
}

#[test]
fn what_cannot_confirm_is_waited_for_until_a_known_time() {
    let busy = DrainFacts {
        lost_ms_ago: Some(30_000),
        cached_for_ms: 4_000,
        eureka_lag_ms: Some(1_000),
        caches: Some(DrainCaches {
            callers: Vec::new(),
            dubbo_delay_ms: 3_000,
        }),
        ..member(20_000, &[])
    };
    assert_eq!(
        waits(&judge(&[busy, member(10_000, &[])])),
        [
            (Kind::Member, Reason::ClientsLost, Some(2_000)),
            (Kind::Dns, Reason::Cached, Some(4_000)),
            (Kind::Subscriber, Reason::Cached, Some(3_000)),
            (Kind::Poller, Reason::NotAsked, Some(23_000)),
        ]
    );
}

#[test]
fn it_is_not_safe_while_a_member_lists_the_instance_moves_clients_or_cannot_name_all() {
    let changes: [fn(&mut DrainFacts); 3] = [
        |it| it.is_listed = true,
        |it| it.is_moving = true,
        |it| it.is_cut = true,
    ];
    for change in changes {
        let mut facts = member(600_000, &[]);
        change(&mut facts);
        assert!(!judge(&[facts]).safe_to_stop);
    }
}

#[test]
fn a_member_with_unrecorded_clients_delays_a_drain_until_every_client_has_polled() {
    let overflowed = |ago| DrainFacts {
        has_unknown: true,
        ..member(ago, &[])
    };
    assert_eq!(
        waits(&judge(&[overflowed(2_000)])),
        [(Kind::Member, Reason::ClientsUnknown, Some(30_000))]
    );
    assert_eq!(waits(&judge(&[overflowed(32_000)])), []);
}

#[test]
fn a_silent_member_is_only_named_on_request_and_after_its_clients_had_time_to_move() {
    let with = |down_ms, overrides| {
        let (mut facts, error) = (facts(&[member(60_000, &[])]), "refused".to_owned());
        facts.members.insert(MemberId(2), Err(Silence { error, down_ms }));
        let verdict = verdict(&facts, overrides);
        (verdict.safe_to_stop, verdict.unconfirmed.len())
    };
    assert_eq!(with(Some(60_000), Overrides::default()), (false, 0));
    assert_eq!([with(None, IGNORING), with(Some(31_000), IGNORING)], [(false, 0); 2]);
    assert_eq!(with(Some(32_000), IGNORING), (true, 1));
}

#[test]
fn a_site_that_has_not_confirmed_is_only_named_on_request() {
    let with = |state, seconds, overrides| {
        let mut facts = facts(&[member(60_000, &[])]);
        facts.sites.push(SiteFacts {
            name: "west".to_owned(),
            state,
            note: None,
            asked_ago: Duration::from_secs(seconds),
        });
        let verdict = verdict(&facts, overrides);
        (verdict.safe_to_stop, verdict.unconfirmed.len())
    };
    for state in [SiteState::Silent, SiteState::Waiting, SiteState::Split] {
        assert_eq!(
            [with(state, 600, Overrides::default()), with(state, 45, IGNORING)],
            [(false, 0), (true, 1)]
        );
    }
    assert_eq!(with(SiteState::Waiting, 44, IGNORING), (false, 0));
    assert_eq!(with(SiteState::Left, 0, Overrides::default()), (true, 1));
    assert_eq!(with(SiteState::Confirmed, 0, Overrides::default()), (true, 0));
}

/// When the last blocker ends, if callers cache a list for 35 s.
fn with_caches(members: &[DrainFacts]) -> Option<u64> {
    let facts = Facts {
        caller_cache: Duration::from_secs(35),
        ..facts(members)
    };
    let verdict = verdict(&facts, Overrides::default());
    waits(&verdict).iter().map(|(.., ends_in)| ends_in.unwrap()).max()
}

/// A member that has withdrawn the instances 20 s ago, with one caller that has a cache.
fn caching(confirmed_ms_ago: Option<u64>, is_new: bool) -> DrainFacts {
    let caller = CachingCaller {
        client: Some(client(ClientKind::Connected, "h:2", &[0])),
        confirmed_ms_ago,
        is_new,
        subscribed_ms_ago: 5_000,
    };
    DrainFacts {
        caches: Some(DrainCaches {
            callers: vec![caller],
            dubbo_delay_ms: 0,
        }),
        ..member(20_000, &[])
    }
}

#[test]
fn the_cache_of_a_subscriber_counts_from_its_confirmation_or_from_the_end_of_a_round() {
    let ends =
        [Some(19_000), Some(35_999), Some(36_000), None].map(|confirmed| with_caches(&[caching(confirmed, false)]));
    assert_eq!(ends, [Some(17_000), Some(1), None, Some(48_000)]);
    let without_caches = judge(&[caching(None, false)]);
    assert!(without_caches.safe_to_stop);
}

#[test]
fn the_cache_of_a_new_subscriber_counts_only_if_it_may_have_had_another_connection() {
    let left = |address| member(20_000, &[client(ClientKind::Left, address, &[21_000])]);
    let restarted = |lost_ms_ago| DrainFacts {
        lost_ms_ago: Some(lost_ms_ago),
        ..member(20_000, &[])
    };
    for (case, other_member, ends) in [
        ("it has just started", member(20_000, &[]), None),
        ("another program has left", left("other:1"), None),
        ("it has left another member", left("h:1"), Some(31_000)),
        ("a member has lost its clients", restarted(37_000), Some(31_000)),
        ("that was too long before", restarted(37_001), None),
    ] {
        assert_eq!(with_caches(&[caching(Some(5_000), true), other_member]), ends, "{case}");
    }
}

#[test]
fn the_cache_of_a_client_that_polls_counts_from_the_end_of_a_round() {
    let eureka = |lost_ms_ago| DrainFacts {
        eureka_lag_ms: Some(1_000),
        lost_ms_ago,
        ..member(60_000, &[])
    };
    assert_eq!(with_caches(&[eureka(None)]), Some(9_000));
    let of_python = DrainFacts {
        is_eureka_uncached: true,
        ..eureka(None)
    };
    assert_eq!(with_caches(&[of_python.clone(), eureka(None)]), Some(9_000));
    assert_eq!(with_caches(&[of_python]), None);
    assert_eq!(
        with_caches(&[eureka(Some(40_000))]),
        Some(29_000),
        "the lost member may have lagged"
    );
    let polling = |agent: &str| {
        let agent = agent.to_owned();
        member(
            60_000,
            &[DrainClient {
                agent,
                ..poller(1_000, 90_000)
            }],
        )
    };
    assert_eq!(with_caches(&[polling("Java/17")]), Some(8_000));
    assert_eq!(with_caches(&[polling("python")]), None);
}

#[test]
fn clients_that_a_member_has_not_recorded_count_as_having_a_cache() {
    let overflowed = DrainFacts {
        has_unknown: true,
        ..member(60_000, &[])
    };
    assert_eq!(with_caches(&[overflowed]), Some(8_000));
}
