//! Elections, and members that are cut off.

use crate::cluster::{Cluster, SILENCE, command, eventually};
use muster_consensus::{ProposeError, Role};
use muster_model::MemberId;
use std::time::Duration;

#[tokio::test(start_paused = true)]
async fn a_new_leader_takes_over_when_the_old_one_is_cut_off_and_nothing_acknowledged_is_lost() {
    let cluster = Cluster::started(3).await;
    let old = cluster.leader().await;
    cluster.propose(old, "before").await.unwrap();
    cluster.network.isolate(MemberId(old));
    let new = cluster.leader_but(old).await;
    cluster.propose(new, "after").await.unwrap();

    // The old leader acknowledges no writes and no reads. When its lease has expired, it reports that nothing was done.
    let refused = eventually("a refusal", || async {
        let deadline = cluster.clock.now() + Duration::from_millis(300);
        match cluster.node(old).propose(command("lost"), deadline).await {
            Ok(_) => panic!("acknowledged without a majority"),
            Err(ProposeError::NoLeader { .. }) => Some(()),
            Err(_) => None,
        }
    });
    refused.await;
    let deadline = cluster.clock.now() + Duration::from_millis(300);
    let read = cluster.node(old).read_barrier(deadline).await;
    assert!(matches!(read, Err(ProposeError::NoLeader { .. })), "{read:?}");

    cluster.network.heal();
    eventually("the old leader follows", || async {
        (cluster.status(old).role == Role::Follower).then_some(())
    })
    .await;
    let commands = eventually("equal journals", || async {
        let journals: Vec<_> = (1..=3).map(|id| cluster.nodes[&id].journal.commands()).collect();
        (journals[0].len() >= 2 && journals.iter().all(|journal| *journal == journals[0])).then(|| journals[0].clone())
    })
    .await;
    assert_eq!(commands[0], command("before"));
    assert!(commands.contains(&command("after")));
    cluster.stop().await;
}

/// openraft alone reports the last leader until another one is elected.
#[tokio::test(start_paused = true)]
async fn a_member_that_is_cut_off_reports_no_leader_and_refuses_writes() {
    let cluster = Cluster::started(3).await;
    let follower = cluster.follower().await;
    cluster.propose(follower, "before").await.unwrap();
    cluster.network.isolate(MemberId(follower));
    eventually("no leader is reported", || async {
        cluster.status(follower).leader.is_none().then_some(())
    })
    .await;
    // A write that is sent to the unreachable leader would have an unknown outcome.
    let deadline = cluster.clock.now() + Duration::from_millis(300);
    let refused = cluster.node(follower).propose(command("lost"), deadline).await;
    assert!(matches!(refused, Err(ProposeError::NoLeader { .. })), "{refused:?}");
    // The last retry of a write can begin just before its deadline.
    let deadline = cluster.clock.now();
    let late = cluster.node(follower).propose(command("late"), deadline).await;
    assert!(matches!(late, Err(ProposeError::NoLeader { .. })), "{late:?}");
    cluster.network.heal();
    cluster.propose(follower, "after").await.unwrap();
    cluster.stop().await;
}

/// In its old term, the leader could write a different entry at an index that the others have committed. It also does not know
/// the committed index: after a restart of all members, a linearizable read got an index below an acknowledged write.
#[tokio::test(start_paused = true)]
async fn a_restarted_leader_does_not_continue_in_its_old_term() {
    let mut cluster = Cluster::started(3).await;
    for round in 0..3 {
        let leader = cluster.leader().await;
        let term = cluster.status(leader).term;
        cluster.propose(leader, &format!("{round}")).await.unwrap();
        for id in 1..=3 {
            cluster.crash(id).await;
        }
        for id in [leader, leader % 3 + 1, (leader + 1) % 3 + 1] {
            cluster.start(id).await;
        }
        let next = cluster.leader().await;
        assert!(
            cluster.status(next).term > term,
            "{leader} continued to lead in term {term}"
        );
    }
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn the_only_member_stays_leader_without_traffic() {
    let cluster = Cluster::started(1).await;
    // A leader with followers would step down after this time without an answer.
    tokio::time::sleep(SILENCE).await;
    assert_eq!(cluster.status(1).leader, Some(MemberId(1)));
    cluster.propose(1, "late").await.unwrap();
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn any_member_can_request_a_leader_transfer() {
    let cluster = Cluster::started(3).await;
    let follower = cluster.follower().await;
    let new = cluster
        .node(follower)
        .transfer_leader(Some(MemberId(follower)), cluster.soon())
        .await
        .unwrap();
    assert_eq!(new, MemberId(follower));
    // For a moment the third member may still follow the old leader.
    eventually("it leads", || async {
        (cluster.leader().await == follower).then_some(())
    })
    .await;
    let refused = cluster
        .node(follower)
        .transfer_leader(Some(MemberId(77)), cluster.soon())
        .await
        .unwrap_err();
    assert!(refused.to_string().contains("not a voter"), "{refused}");
    cluster.stop().await;
}

async fn write_entries(cluster: &Cluster, at: u64, count: usize) {
    let writes = (0..count).map(|_| cluster.propose(at, "before"));
    futures_util::future::try_join_all(writes).await.unwrap();
}

/// Followers replace a leader that commits nothing for seconds. So the time to its first commit must not grow with the log.
#[tokio::test(start_paused = true)]
async fn a_new_leader_with_a_long_log_commits_within_six_round_trips_and_stays() {
    let cluster = Cluster::started(3).await;
    let old = cluster.leader().await;
    for _ in 0..20 {
        write_entries(&cluster, old, 1_000).await;
    }
    cluster.settled().await;
    let round_trip = Duration::from_millis(400);
    cluster.delay_all_links(round_trip);
    let new = cluster.node(old).transfer_leader(None, cluster.soon()).await.unwrap().0;
    let (term, deadline) = (cluster.status(new).term, cluster.clock.now() + 6 * round_trip);
    cluster.node(new).propose(command("after"), deadline).await.unwrap();
    tokio::time::sleep(4 * SILENCE).await;
    assert_eq!(cluster.status(new).term, term);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_finds_the_end_of_a_shorter_log_within_six_round_trips() {
    let mut cluster = Cluster::started(3).await;
    let old = cluster.leader().await;
    let late = cluster.follower_of(old);
    for _ in 0..20 {
        write_entries(&cluster, old, 1_000).await;
    }
    cluster.settled().await;
    let round_trip = Duration::from_millis(400);
    cluster.delay_all_links(round_trip);
    cluster.crash(late).await;
    write_entries(&cluster, old, 10).await;
    cluster.crash(old).await;
    cluster.start(late).await;
    let new = cluster.leader().await;
    let deadline = cluster.clock.now() + 6 * round_trip;
    cluster.node(new).propose(command("after"), deadline).await.unwrap();
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_gets_the_entries_that_it_lacks_from_a_new_leader_with_a_long_log() {
    let mut cluster = Cluster::started(3).await;
    write_entries(&cluster, 1, 500).await;
    for missed in [1, 64, 65, 1_000] {
        cluster.settled().await;
        let old = cluster.leader().await;
        let late = cluster.follower_of(old);
        cluster.crash(late).await;
        write_entries(&cluster, old, missed).await;
        cluster.crash(old).await;
        cluster.start(late).await;
        let new = cluster.leader().await;
        cluster.propose(new, "after").await.unwrap();
        cluster.settled().await;
        let [at_late, at_new] = [late, new].map(|id| cluster.nodes[&id].journal.commands());
        assert!(at_late == at_new, "the journals differ after {missed} missed entries");
        cluster.start(old).await;
    }
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_removal_of_the_leader_that_is_refused_changes_no_leader() {
    let mut cluster = Cluster::started(3).await;
    let leader = cluster.leader().await;
    cluster.crash(cluster.follower_of(leader)).await;
    tokio::time::sleep(SILENCE).await;
    let term = cluster.status(leader).term;
    let refused = cluster
        .node(leader)
        .remove_member(MemberId(leader), cluster.soon())
        .await;
    assert!(refused.unwrap_err().to_string().contains("no majority"));
    assert_eq!(cluster.status(leader).term, term);
    cluster.stop().await;
}
