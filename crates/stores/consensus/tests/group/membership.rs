//! Changes of the membership.

use crate::cluster::{Cluster, SILENCE, SOON, eventually, member};
use muster_consensus::MemberChangeError;
use muster_model::{Member, MemberId};
use std::time::Duration;

#[tokio::test(start_paused = true)]
async fn members_are_added_removed_and_replaced_at_run_time() {
    let mut cluster = Cluster::started(3).await;
    cluster.propose(1, "a").await.unwrap();
    // The member is added while it starts, and once more when it is a member already. Both succeed.
    let at = cluster.follower().await;
    let (node, until) = (cluster.node(at).clone(), cluster.soon());
    let (added, ()) = tokio::join!(node.add_member(member(4), until), cluster.start(4));
    added.unwrap();
    node.add_member(member(4), until).await.unwrap();
    cluster.holds(4, &["a"]).await;
    cluster.voters(4, &[1, 2, 3, 4]).await;

    let leader = cluster.leader().await;
    cluster
        .node(leader)
        .remove_member(MemberId(leader), cluster.soon())
        .await
        .unwrap();
    let new = cluster.leader_but(leader).await;
    let rest: Vec<_> = (1..=4).filter(|id| *id != leader).collect();
    cluster.voters(new, &rest).await;
    cluster
        .node(new)
        .remove_member(MemberId(leader), cluster.soon())
        .await
        .unwrap();
    cluster.crash(leader).await;
    cluster.propose(rest[0], "b").await.unwrap();
    for id in rest {
        cluster.holds(id, &["a", "b"]).await;
    }
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_new_member_adds_itself_if_its_settings_say_so() {
    let mut cluster = Cluster::started(3).await;
    cluster.propose(1, "a").await.unwrap();
    cluster.configure = |config| config.joins = true;
    cluster.start(4).await;
    cluster.holds(4, &["a"]).await;
    cluster.voters(4, &[1, 2, 3, 4]).await;
    cluster.propose(4, "b").await.unwrap();
    cluster.stop().await;
}

/// In Kubernetes, all new nodes start at the same time with the list of all nodes.
#[tokio::test(start_paused = true)]
async fn new_members_with_a_longer_list_of_founders_add_themselves_to_the_group() {
    let mut cluster = Cluster::started(3).await;
    cluster.propose(1, "a").await.unwrap();
    cluster.configure = |config| config.joins = true;
    cluster.founders = (1..=5).map(member).collect();
    cluster.start(4).await;
    cluster.start(5).await;
    for id in 1..=5 {
        cluster.voters(id, &[1, 2, 3, 4, 5]).await;
        cluster.holds(id, &["a"]).await;
    }
    cluster.stop().await;
}

/// In Kubernetes, the pods above the new number stop at the same time, and may start again later with their old disks.
#[tokio::test(start_paused = true)]
async fn members_leave_together_and_join_again_with_their_old_folders() {
    let mut cluster = Cluster::new(3);
    cluster.configure = |config| config.joins = true;
    cluster.start_all(3).await;
    cluster.propose(1, "a").await.unwrap();
    let until = cluster.soon();
    let (second, third) = tokio::join!(cluster.node(2).leave(until), cluster.node(3).leave(until));
    second.unwrap();
    third.unwrap();
    cluster.voters(1, &[1]).await;
    cluster.crash(2).await;
    cluster.crash(3).await;
    cluster.propose(1, "b").await.unwrap();
    cluster.start(2).await;
    cluster.start(3).await;
    for id in 1..=3 {
        cluster.voters(id, &[1, 2, 3]).await;
        cluster.holds(id, &["a", "b"]).await;
    }
    cluster.stop().await;
}

/// In Kubernetes, a pod can be new when the number of nodes is reduced again.
#[tokio::test(start_paused = true)]
async fn a_member_that_has_not_joined_yet_can_leave() {
    let mut cluster = Cluster::started(3).await;
    cluster.start(4).await;
    cluster.node(4).leave(cluster.soon()).await.unwrap();
    cluster.voters(1, &[1, 2, 3]).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_does_not_leave_if_the_others_are_no_majority() {
    let mut cluster = Cluster::started(3).await;
    let leader = cluster.leader().await;
    let others: Vec<_> = (1..=3).filter(|id| *id != leader).collect();
    cluster.crash(others[0]).await;
    // Until then, the leader does not know that the member is down.
    tokio::time::sleep(SILENCE).await;
    let deadline = cluster.clock.now() + SILENCE;
    cluster.node(others[1]).leave(deadline).await.unwrap_err();
    // It still votes, so that the two members accept writes.
    cluster.propose(leader, "a").await.unwrap();
    cluster.holds(others[1], &["a"]).await;
    cluster.stop().await;
}

/// Each of the three can leave, but not all of them.
#[tokio::test(start_paused = true)]
async fn members_that_leave_together_leave_a_majority_behind() {
    let mut cluster = Cluster::started(5).await;
    let leader = cluster.leader().await;
    let others: Vec<_> = (1..=5).filter(|id| *id != leader).collect();
    cluster.crash(others[0]).await;
    // Until then, the leader does not know that the member is down.
    tokio::time::sleep(SILENCE).await;
    let deadline = cluster.clock.now() + SILENCE;
    let leaving = others[1..].iter().map(|id| cluster.node(*id).leave(deadline));
    futures_util::future::join_all(leaving).await;
    cluster.propose(leader, "a").await.unwrap();
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_does_not_answer_never_becomes_a_voter() {
    let cluster = Cluster::started(1).await;
    let deadline = cluster.clock.now() + Duration::from_millis(300);
    let refused = cluster.node(1).add_member(member(9), deadline).await.unwrap_err();
    assert!(matches!(refused, MemberChangeError::Refused(_)), "{refused:?}");
    assert!(refused.to_string().contains("does not run at"), "{refused}");
    assert_eq!(cluster.status(1).members.len(), 1, "it was recorded");
    cluster.propose(1, "a").await.unwrap();
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_removal_that_would_leave_no_majority_is_refused() {
    let mut cluster = Cluster::started(3).await;
    let leader = cluster.leader().await;
    let others: Vec<_> = (1..=3).filter(|id| *id != leader).collect();
    cluster.crash(others[0]).await;
    let refused = eventually("a refusal", || async {
        let status = cluster.status(leader);
        assert_eq!(status.members.len(), 3, "it was removed");
        tokio::time::sleep(SILENCE).await;
        let removed = cluster
            .node(leader)
            .remove_member(MemberId(others[1]), cluster.soon())
            .await;
        removed.err()
    })
    .await;
    assert!(refused.to_string().contains("no majority"), "{refused}");
    cluster.propose(leader, "a").await.unwrap();
    let one = Cluster::started(1).await;
    let refused = one.node(1).remove_member(MemberId(1), one.soon()).await.unwrap_err();
    assert!(refused.to_string().contains("last voter"), "{refused}");
    one.stop().await;
    cluster.stop().await;
}

/// Its log says that it belongs to the group, with the old address.
#[tokio::test(start_paused = true)]
async fn a_removed_member_that_returns_with_a_new_address_stays_out_until_it_is_added() {
    let mut cluster = Cluster::started(3).await;
    let (removed, leader) = cluster.remove_crashed_follower().await;
    let moved = Member {
        peer_address: "10.9.9.9:9849".into(),
        ..member(removed)
    };
    cluster.start_at(moved.clone()).await.unwrap();
    eventually("the member knows that it was removed", || async {
        let members = cluster.status(removed).members;
        members.iter().all(|known| known.member.id != moved.id).then_some(())
    })
    .await;
    // In this time it would ask several times.
    tokio::time::sleep(SILENCE).await;
    assert_eq!(cluster.status(leader).members.len(), 2, "it has added itself");
    let adding = cluster.node(leader).add_member(moved, cluster.soon());
    adding.await.unwrap();
    cluster.voters(removed, &[1, 2, 3]).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn the_new_address_of_a_returning_member_is_recorded() {
    let mut cluster = Cluster::started(3).await;
    let moved_id = cluster.follower().await;
    cluster.crash(moved_id).await;
    let moved = Member {
        peer_address: "10.9.9.9:9849".into(),
        ..member(moved_id)
    };
    cluster.start_at(moved.clone()).await.unwrap();
    for id in 1..=3 {
        eventually("the new address", || async {
            cluster
                .status(id)
                .members
                .iter()
                .any(|known| known.member == moved && known.voter)
                .then_some(())
        })
        .await;
    }
    cluster.propose(moved_id, "a").await.unwrap();
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn an_operator_cannot_give_a_running_member_another_address() {
    let cluster = Cluster::started(3).await;
    for id in 1..=3 {
        let elsewhere = Member {
            peer_address: "10.9.9.9:9849".into(),
            ..member(id)
        };
        let refused = cluster.node(1).add_member(elsewhere, cluster.soon()).await.unwrap_err();
        assert!(refused.to_string().contains("still runs at 10.0.0."), "{refused}");
    }
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_running_member_keeps_its_address_although_some_calls_to_it_are_lost() {
    let cluster = Cluster::started(3).await;
    let leader = cluster.leader().await;
    let follower = cluster.follower_of(leader);
    let elsewhere = Member {
        peer_address: "10.9.9.9:9849".into(),
        ..member(follower)
    };
    cluster.network.cut(MemberId(leader), MemberId(follower));
    let healing = async {
        tokio::time::sleep(std::time::Duration::from_millis(700)).await;
        cluster.network.heal();
    };
    let (moved, ()) = tokio::join!(cluster.node(leader).add_member(elsewhere, cluster.soon()), healing);
    let refused = moved.unwrap_err();
    assert!(refused.to_string().contains("still runs at 10.0.0."), "{refused}");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_asks_to_join_is_recorded_only_when_the_leader_can_call_it() {
    let mut cluster = Cluster::started(1).await;
    cluster.configure = |config| config.joins = true;
    cluster.network.close(MemberId(1), MemberId(2));
    cluster.start(2).await;
    tokio::time::sleep(SOON).await;
    assert_eq!(cluster.status(1).members.len(), 1);
    cluster.network.heal();
    cluster.voters(1, &[1, 2]).await;
    cluster.stop().await;
}

/// A member without a log is removed and added again. A slow moment between the two steps costs the leader its lease.
#[tokio::test(start_paused = true)]
async fn an_emptied_member_is_taken_back_although_the_leader_loses_its_lease_meanwhile() {
    for slow_after_ms in (0..1_600).step_by(200) {
        let mut cluster = Cluster::started(3).await;
        let (leader, emptied) = (cluster.leader().await, cluster.follower().await);
        cluster.crash(emptied).await;
        cluster.replace_disk(emptied);
        cluster.delay_all_links(Duration::from_millis(200));
        cluster.start(emptied).await;
        tokio::time::sleep(Duration::from_millis(slow_after_ms)).await;
        cluster.delay_all_links(Duration::from_millis(1_100));
        tokio::time::sleep(Duration::from_millis(1_500)).await;
        cluster.delay_all_links(Duration::ZERO);
        cluster.voters(emptied, &[1, 2, 3]).await;
        cluster.voters(leader, &[1, 2, 3]).await;
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_emptied_member_is_taken_back_although_it_crashes_meanwhile() {
    for crashes_after_ms in (0..1_600).step_by(100) {
        let mut cluster = Cluster::started(3).await;
        let (leader, emptied) = (cluster.leader().await, cluster.follower().await);
        cluster.crash(emptied).await;
        cluster.replace_disk(emptied);
        cluster.delay_all_links(Duration::from_millis(200));
        cluster.start(emptied).await;
        tokio::time::sleep(Duration::from_millis(crashes_after_ms)).await;
        cluster.crash(emptied).await;
        cluster.delay_all_links(Duration::ZERO);
        cluster.start(emptied).await;
        cluster.voters(emptied, &[1, 2, 3]).await;
        cluster.voters(leader, &[1, 2, 3]).await;
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_member_is_added_although_the_leader_changes_while_it_catches_up() {
    let mut cluster = Cluster::started(3).await;
    cluster.start(4).await;
    let leader = cluster.leader().await;
    let delay = Duration::from_millis(400);
    cluster.network.delay(MemberId(leader), MemberId(4), delay);
    let adding = cluster.node(leader).add_member(member(4), cluster.soon());
    let handing_over = async {
        let is_recorded = || async { (cluster.status(leader).members.len() == 4).then_some(()) };
        eventually("the new member is recorded", is_recorded).await;
        cluster.node(leader).transfer_leader(None, cluster.soon()).await
    };
    let (added, handed_over) = tokio::join!(adding, handing_over);
    handed_over.unwrap();
    added.unwrap();
    cluster.voters(leader, &[1, 2, 3, 4]).await;
    cluster.stop().await;
}

/// A promotion has two steps. The request ends after the first, because the leader does not hear the new member.
#[tokio::test(start_paused = true)]
async fn a_repeated_request_finishes_a_promotion_that_has_timed_out_halfway() {
    let mut cluster = Cluster::started(1).await;
    cluster.start(2).await;
    cluster
        .network
        .delay(MemberId(1), MemberId(2), Duration::from_millis(200));
    let adding = cluster.node(1).add_member(member(2), cluster.clock.now() + 2 * SILENCE);
    let cutting = async {
        let has_caught_up = || async { cluster.status(1).members.get(1)?.matched_index };
        eventually("the new member has the log", has_caught_up).await;
        cluster.network.cut(MemberId(2), MemberId(1));
    };
    let _ = tokio::join!(adding, cutting);
    cluster.network.heal();
    let is_added = || async { cluster.node(1).add_member(member(2), cluster.soon()).await.ok() };
    eventually("the member is added", is_added).await;
    cluster.voters(1, &[1, 2]).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_removal_does_not_wait_for_a_majority_to_come_back() {
    let mut cluster = Cluster::started(3).await;
    cluster.crash(2).await;
    cluster.crash(3).await;
    eventually("no leader", || async {
        cluster.status(1).leader.is_none().then_some(())
    })
    .await;
    let removing = cluster
        .node(1)
        .remove_member(MemberId(2), cluster.clock.now() + SOON * 100);
    assert!(
        tokio::time::timeout(SOON, removing)
            .await
            .expect("it still waits")
            .is_err()
    );
    cluster.stop().await;
}
