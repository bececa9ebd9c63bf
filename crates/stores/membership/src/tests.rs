//! Several nodes on the in-memory network, in paused time.

use crate::ping::{PING, Ping};
use crate::{Config, Membership, Refusal, Report, Responsibility};
use muster_model::{ClientId, Host, InstanceKey, Member, MemberId, Stamp};
use muster_runtime::{Clock, HybridClock, Shutdown, Tasks};
use muster_transport::memory::{MemoryTransport, Network};
use muster_transport::{Affiliation, Error, Route, RpcError, Transport};
use std::sync::Arc;
use std::time::Duration;

const TEN_YEARS_MS: i64 = 10 * 365 * 24 * 3_600_000;

struct Node {
    membership: Membership,
    hybrid: HybridClock,
    clock: Clock,
    transport: Arc<MemoryTransport>,
    tasks: Tasks,
}

fn member(id: u64) -> Member {
    Member {
        id: MemberId(id),
        client_address: format!("10.0.0.{id}:8848"),
        peer_address: format!("10.0.0.{id}:9849"),
    }
}

fn node(network: &Network, id: u64, of: u64) -> Node {
    let clock = Clock::manual(1_700_000_000_000);
    let hybrid = HybridClock::new(clock.clone());
    let transport = network.join(MemberId(id));
    let tasks = Tasks::new(Shutdown::new());
    let membership = Membership::start(
        Config::default(),
        member(id),
        (1..=of).map(member).collect(),
        transport.clone(),
        hybrid.clone(),
        &tasks,
    );
    membership.set_members((1..=of).map(member).collect());
    Node {
        membership,
        hybrid,
        clock,
        transport,
        tasks,
    }
}

fn cluster(network: &Network, of: u64) -> Vec<Node> {
    (1..=of).map(|id| node(network, id, of)).collect()
}

fn alive(node: &Node) -> Vec<u64> {
    node.membership
        .view()
        .living_peers()
        .map(|member| member.id.0)
        .collect()
}

async fn after(seconds: u64) {
    tokio::time::sleep(Duration::from_secs(seconds)).await;
}

#[tokio::test(start_paused = true)]
async fn three_members_find_each_other_within_a_second() {
    let nodes = cluster(&Network::new(), 3);
    after(1).await;
    assert_eq!(alive(&nodes[0]), [2, 3]);
    assert_eq!(alive(&nodes[1]), [1, 3]);
    assert_eq!(alive(&nodes[2]), [1, 2]);
    assert!(nodes.iter().all(|node| node.membership.view().quorum));
}

#[tokio::test(start_paused = true)]
async fn a_single_member_has_a_quorum_at_once() {
    let node = node(&Network::new(), 1, 1);
    let view = node.membership.view();
    let client = ClientId::of_address(&InstanceKey::new(Host::parse("h").unwrap(), 1));
    assert!(view.quorum);
    assert_eq!(view.responsible_for(&client), Responsibility::Here);
}

#[tokio::test(start_paused = true)]
async fn a_crashed_member_is_dead_within_four_seconds_and_alive_again_after_its_return() {
    let network = Network::new();
    let nodes = cluster(&network, 3);
    after(1).await;
    let before = nodes[0].membership.view().epoch;
    nodes[2].tasks.shutdown().begin();
    network.leave(MemberId(3));
    after(4).await;
    assert_eq!(alive(&nodes[0]), [2]);
    assert!(nodes[0].membership.view().epoch > before);
    let _back = node(&network, 3, 3);
    after(1).await;
    assert_eq!(alive(&nodes[0]), [2, 3]);
}

#[tokio::test(start_paused = true)]
async fn a_member_that_restarts_unnoticed_finds_the_others_before_their_next_round_of_pings() {
    let network = Network::new();
    let nodes = cluster(&network, 3);
    tokio::time::sleep(Duration::from_millis(1_100)).await;
    nodes[2].tasks.shutdown().begin();
    network.leave(MemberId(3));
    let back = node(&network, 3, 3);
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert_eq!(alive(&back), [1, 2]);
}

#[tokio::test(start_paused = true)]
async fn a_link_cut_one_way_makes_both_ends_dead_to_each_other() {
    let network = Network::new();
    let nodes = cluster(&network, 3);
    after(1).await;
    network.cut(MemberId(1), MemberId(2));
    after(8).await;
    assert_eq!(alive(&nodes[0]), [3]);
    assert_eq!(alive(&nodes[1]), [3]);
    assert_eq!(alive(&nodes[2]), [1, 2]);
    network.heal();
    after(2).await;
    assert_eq!(alive(&nodes[0]), [2, 3]);
}

#[tokio::test(start_paused = true)]
async fn an_isolated_member_loses_its_quorum_and_the_others_keep_theirs() {
    let network = Network::new();
    let nodes = cluster(&network, 3);
    after(1).await;
    network.isolate(MemberId(1));
    after(4).await;
    assert!(!nodes[0].membership.view().quorum);
    assert!(nodes[1].membership.view().quorum && nodes[2].membership.view().quorum);
}

#[tokio::test(start_paused = true)]
async fn a_member_behind_a_slow_link_stays_alive() {
    let network = Network::new();
    network.delay(MemberId(1), MemberId(2), Duration::from_millis(700));
    network.delay(MemberId(2), MemberId(1), Duration::from_millis(700));
    let nodes = cluster(&network, 2);
    after(4).await;
    let epoch = nodes[0].membership.view().epoch;
    after(30).await;
    assert_eq!(alive(&nodes[0]), [2]);
    assert_eq!(nodes[0].membership.view().epoch, epoch);
}

#[tokio::test(start_paused = true)]
async fn pings_carry_hybrid_time_and_show_the_skew() {
    let nodes = cluster(&Network::new(), 2);
    nodes[1].clock.set_skew_ms(5_000);
    after(2).await;
    let view = nodes[0].membership.view();
    assert_eq!(view.members[1].skew_ms, 5_000);
    assert!(nodes[0].hybrid.tick() > Stamp::from_millis(nodes[1].clock.wall_ms() - 1_000));
}

#[tokio::test(start_paused = true)]
async fn a_slow_answer_is_not_mistaken_for_clock_skew() {
    let network = Network::new();
    let nodes = cluster(&network, 2);
    network.delay(MemberId(1), MemberId(2), Duration::from_millis(800));
    network.delay(MemberId(2), MemberId(1), Duration::from_millis(700));
    after(10).await;
    assert_eq!(nodes[0].membership.view().members[1].skew_ms, 0);
    assert_eq!(nodes[1].membership.view().members[0].skew_ms, 0);
}

/// Its sender does not wait for so long, but a slow network can deliver it nevertheless.
#[tokio::test(start_paused = true)]
async fn a_ping_that_is_ten_seconds_late_is_not_mistaken_for_clock_skew() {
    let nodes = cluster(&Network::new(), 2);
    after(1).await;
    let late = crate::ping::Ping {
        wall_ms: nodes[0].clock.wall_ms() - 10_000,
        ..Default::default()
    };
    let calling = nodes[1]
        .transport
        .call(MemberId(1), Route::MembershipPing, late.bytes(), Duration::from_secs(1));
    calling.await.unwrap();
    assert_eq!(nodes[0].membership.view().members[1].skew_ms, 0);
}

#[tokio::test(start_paused = true)]
async fn a_member_with_a_wrong_clock_is_dead_and_knows_it_until_the_clock_is_right() {
    let nodes = cluster(&Network::new(), 3);
    after(2).await;
    for skew_ms in [TEN_YEARS_MS, -TEN_YEARS_MS] {
        nodes[2].clock.set_skew_ms(skew_ms);
        after(2).await;
        assert_eq!((alive(&nodes[0]), alive(&nodes[2])), (vec![2], vec![]));
        assert!(nodes[0].membership.view().quorum && !nodes[2].membership.view().quorum);
        assert_eq!(nodes[0].membership.clock_error_ms(), None);
        assert_eq!(nodes[2].membership.clock_error_ms(), Some(skew_ms));
        assert!(nodes[0].hybrid.tick() < Stamp::from_millis(nodes[0].clock.wall_ms() + 1_000));
        nodes[2].clock.set_skew_ms(0);
        after(2).await;
        assert_eq!(alive(&nodes[0]), [2, 3]);
        assert_eq!(nodes[2].membership.clock_error_ms(), None);
    }
}

#[tokio::test(start_paused = true)]
async fn of_three_different_clocks_none_is_wrong_until_two_agree() {
    let nodes = cluster(&Network::new(), 3);
    let errors_ms = || Vec::from_iter(nodes.iter().map(|node| node.membership.clock_error_ms()));
    nodes[0].clock.set_skew_ms(-600_000);
    nodes[1].clock.set_skew_ms(-1_200_000);
    after(2).await;
    assert_eq!(errors_ms(), [None; 3]);
    nodes[0].clock.set_skew_ms(0);
    after(2).await;
    assert_eq!(errors_ms(), [None, Some(-1_200_000), None]);
}

#[tokio::test(start_paused = true)]
async fn a_clock_that_jumps_changes_the_time_only_if_another_member_has_the_same_time() {
    let nodes = cluster(&Network::new(), 3);
    after(2).await;
    nodes[2].clock.jump_to_skew_ms(TEN_YEARS_MS);
    for _ in 0..100 {
        after(1).await;
        assert!(nodes[2].hybrid.tick().millis() < nodes[0].clock.wall_ms() + 1_000);
    }
    assert_eq!(nodes[2].membership.clock_error_ms(), Some(TEN_YEARS_MS));
    nodes[1].clock.jump_to_skew_ms(TEN_YEARS_MS);
    after(2).await;
    for node in &nodes {
        let difference_ms = node.hybrid.tick().millis().abs_diff(node.clock.wall_ms());
        assert!(difference_ms < 1_000, "{difference_ms}");
    }
}

#[tokio::test(start_paused = true)]
async fn watchers_are_notified_of_readiness_and_not_of_every_ping() {
    let nodes = cluster(&Network::new(), 2);
    after(2).await;
    let mut watch = nodes[0].membership.watch();
    watch.borrow_and_update();
    let first_seen = nodes[0].membership.view().members[1].last_seen;
    after(5).await;
    assert!(!watch.has_changed().unwrap());
    assert!(nodes[0].membership.view().members[1].last_seen > first_seen);
    nodes[1].membership.set_ready(true);
    after(1).await;
    assert!(watch.has_changed().unwrap());
    assert!(watch.borrow_and_update().members[1].ready);
}

#[tokio::test(start_paused = true)]
async fn members_can_be_replaced_at_run_time() {
    let network = Network::new();
    let nodes = cluster(&network, 2);
    let late = node(&network, 3, 3);
    after(1).await;
    assert_eq!(
        alive(&nodes[0]),
        [2],
        "a ping from a node that is not a member is refused"
    );
    for node in &nodes {
        node.membership.set_members((1..=3).map(member).collect());
    }
    after(1).await;
    assert_eq!(alive(&nodes[0]), [2, 3]);
    assert_eq!(alive(&late), [1, 2]);
}

#[tokio::test(start_paused = true)]
async fn a_malformed_ping_is_refused_and_changes_nothing() {
    let nodes = cluster(&Network::new(), 2);
    after(1).await;
    let before = nodes[0].hybrid.tick();
    let far = crate::ping::Ping {
        stamp: u64::MAX,
        ..Default::default()
    };
    for body in [bytes::Bytes::from_static(b"\xff\xff\xff"), far.bytes()] {
        let answer = nodes[1]
            .transport
            .call(MemberId(1), Route::MembershipPing, body, Duration::from_secs(1))
            .await;
        assert!(matches!(answer, Err(Error::Failed { .. })), "{answer:?}");
    }
    assert!(nodes[0].hybrid.tick() < Stamp::from_millis(before.millis() + 1_000));
}

#[tokio::test(start_paused = true)]
async fn watchers_of_a_fixed_membership_wait_forever() {
    let fixed = Membership::fixed((*node(&Network::new(), 1, 1).membership.view()).clone());
    let mut watch = fixed.watch();
    let waited = tokio::time::timeout(Duration::from_secs(1), watch.changed()).await;
    assert!(waited.is_err(), "the view neither changed nor ended");
}

#[tokio::test(start_paused = true)]
async fn a_dead_member_that_keeps_calling_gets_two_pings_in_a_round_at_most() {
    let (network, pings) = (Network::new(), Arc::new(parking_lot::Mutex::new(0)));
    let (slow, counted) = (network.join(MemberId(2)), pings.clone());
    PING.serve(&*slow, move |_, _| {
        *counted.lock() += 1;
        std::future::pending()
    });
    let node = node(&network, 1, 2);
    let ping = Ping {
        wall_ms: node.clock.wall_ms(),
        ..Ping::default()
    };
    for _ in 0..100 {
        PING.call(&*slow, MemberId(1), &ping, Duration::from_secs(1))
            .await
            .unwrap();
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let pings = *pings.lock();
    assert!((4..=8).contains(&pings), "{pings}");
}

fn refusers(node: &Node) -> Vec<u64> {
    let refusals = node.membership.refusals();
    refusals.iter().map(|(member, _)| member.id.0).collect()
}

#[tokio::test(start_paused = true)]
async fn a_refusal_outlasts_lost_pings_and_ends_with_an_answer_or_a_long_silence() {
    let network = Network::new();
    let nodes = cluster(&network, 3);
    let join = |node: &Node, id| node.transport.gate().set(Affiliation::Named { id, is_strict: true });
    for (node, id) in nodes.iter().zip([7, 8, 8]) {
        join(node, id);
    }
    after(2).await;
    assert_eq!((refusers(&nodes[0]), refusers(&nodes[1])), (vec![2, 3], vec![1]));
    network.isolate(MemberId(3));
    join(&nodes[1], 7);
    after(4).await;
    assert_eq!(refusers(&nodes[0]), [3]);
    after(10).await;
    assert_eq!(nodes[0].membership.refusals(), []);
}

#[tokio::test(start_paused = true)]
async fn only_a_ready_member_says_that_an_admitted_node_is_not_a_member() {
    let network = Network::new();
    let (alone, outsider) = (node(&network, 1, 1), node(&network, 2, 2));
    after(2).await;
    assert_eq!(outsider.membership.refusals(), []);
    outsider.transport.gate().set(Affiliation::Pending);
    alone.membership.set_ready(true);
    after(2).await;
    assert_eq!(outsider.membership.refusals(), []);
    outsider.transport.gate().set(Affiliation::Unnamed);
    after(2).await;
    assert_eq!(outsider.membership.refusals(), [(member(1), Refusal::NotAMember)]);
    assert_eq!(alone.membership.refusals(), [], "a caller causes no refusal");
}

#[tokio::test(start_paused = true)]
async fn a_node_that_has_started_alone_does_not_shut_out_a_member_that_was_added_meanwhile() {
    let network = Network::new();
    let (stale, added) = (node(&network, 3, 3), node(&network, 4, 4));
    added.transport.gate().set(Affiliation::Unnamed);
    stale.membership.set_ready(true);
    after(4).await;
    assert_eq!(added.membership.refusals(), []);
}

/// The ping of a ready member that names its version only in the report, or that sends no report.
fn released_ping(version: Option<&str>) -> Ping {
    let report = |version: &str| Report {
        version: version.to_owned(),
        ..Report::default()
    };
    Ping {
        heard: vec![1],
        ready: true,
        wall_ms: 1_700_000_000_000,
        report: version.map(report),
        ..Ping::default()
    }
}

/// Starts member 2, which answers with this ping.
fn released_member(network: &Network, ping: Ping) -> Arc<MemoryTransport> {
    let transport = network.join(MemberId(2));
    PING.serve(&*transport, move |_, _| std::future::ready(Ok(ping.clone())));
    transport
}

fn refusal_of_release(node: &Node) -> Option<String> {
    node.transport.gate().refusal_of_release(MemberId(2))
}

#[tokio::test(start_paused = true)]
async fn only_a_member_before_the_previous_release_is_refused_and_does_not_think_that_it_was_removed() {
    let previous = muster_model::Release::PREVIOUS.to_string();
    for (version, refused_as) in [
        (None, Some("0.1.0")),
        (Some("0.6.0"), Some("0.6.0")),
        (Some(&*previous), None),
    ] {
        let (network, ping) = (Network::new(), released_ping(version));
        let (new, old) = (node(&network, 1, 2), released_member(&network, ping.clone()));
        after(2).await;
        let answer = PING.call(&*old, MemberId(1), &ping, Duration::from_secs(1)).await;
        let Some(release) = refused_as else {
            assert!(answer.is_ok() && alive(&new) == [2] && refusal_of_release(&new).is_none());
            continue;
        };
        assert!(
            matches!(answer, Err(RpcError::Transport(Error::NotReady(_)))),
            "{answer:?}"
        );
        assert!(alive(&new).is_empty());
        let [(_, Refusal::Mismatch { reason })] = &new.membership.refusals()[..] else {
            panic!("{release} is not refused");
        };
        assert!(reason.contains(&format!("member 2 runs muster {release}")), "{reason}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_refusal_of_a_release_ends_when_the_member_is_upgraded_stopped_or_removed() {
    for end in ["upgraded", "stopped", "removed"] {
        let network = Network::new();
        let (new, _old) = (
            node(&network, 1, 2),
            released_member(&network, released_ping(Some("0.6.0"))),
        );
        after(2).await;
        assert!(refusal_of_release(&new).is_some());
        let _upgraded = (end == "upgraded").then(|| node(&network, 2, 2));
        match end {
            // It may come back with an empty folder. Such a node answers no ping, and must be able to ask for its admission.
            "stopped" => network.leave(MemberId(2)),
            "removed" => new.membership.set_members(vec![member(1)]),
            _ => {}
        }
        after(3).await;
        assert_eq!(refusal_of_release(&new), None, "{end}");
    }
}
