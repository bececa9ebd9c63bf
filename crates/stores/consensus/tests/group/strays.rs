//! A member that has lost its disk, and founds another group under its old id.

use crate::cluster::{Cluster, SILENCE, SOON, eventually, member};
use muster_consensus::Role;

/// More than the entries of a new group.
const WRITES: usize = 20;

/// Restarts the leader of a new `cluster` with an empty folder and `fellows` as the other founders. Returns it and the old followers.
/// These are stopped, unless the old group `keeps_majority`.
async fn with_stray(mut cluster: Cluster, fellows: &[u64], keeps_majority: bool) -> (Cluster, [u64; 3]) {
    for command in ["a"; WRITES] {
        cluster.propose(1, command).await.unwrap();
    }
    cluster.settled().await;
    let stray = cluster.leader().await;
    let ids = [0, 1, 2].map(|step| (stray + step - 1) % 3 + 1);
    for old in &ids[1..] {
        cluster.network.cut(member(*old).id, member(stray).id);
    }
    match keeps_majority {
        true => cluster.crash(stray).await,
        false => cluster.crash_all().await,
    }
    cluster.replace_disk(stray);
    let new = [&[stray], fellows].concat();
    let founders = std::mem::replace(&mut cluster.founders, new.iter().copied().map(member).collect());
    for id in new {
        cluster.start(id).await;
    }
    cluster.founders = founders;
    lead_own_group(&cluster, stray).await;
    cluster.network.heal();
    (cluster, ids)
}

async fn lead_own_group(cluster: &Cluster, stray: u64) {
    eventually("it leads its own group", || async {
        let to = Some(member(stray).id);
        let _ = cluster.node(stray).transfer_leader(to, cluster.soon()).await;
        (cluster.status(stray).role == Role::Leader).then_some(())
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_has_founded_its_own_group_takes_no_writes_of_the_others_and_stops_serving() {
    let (mut cluster, [stray, one, other]) = with_stray(Cluster::started(3).await, &[], true).await;
    // Usually, this member still takes the stray one for its leader.
    cluster.propose(one, "d").await.unwrap();
    eventually("it notices", || async { cluster.node(stray).is_behind().then_some(()) }).await;
    cluster.holds(stray, &[]).await;
    let adding = cluster
        .node(stray)
        .add_member(member(one), cluster.clock.now() + SILENCE);
    assert!(adding.await.unwrap_err().to_string().contains("a cluster of its own"));
    for id in [one, other] {
        assert!(cluster.node(id).check_state().await);
    }

    cluster.crash(stray).await;
    cluster.replace_disk(stray);
    cluster.start(stray).await;
    for id in 1..=3 {
        cluster.holds(id, &[&["a"; WRITES][..], &["d"]].concat()).await;
    }
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_stray_member_does_not_serve_after_a_restart_with_the_founders_and_another_address() {
    let (mut cluster, [stray, ..]) = with_stray(Cluster::started(3).await, &[], true).await;
    cluster.crash(stray).await;
    let mut moved = member(stray);
    moved.client_address = "muster:8848".into();
    cluster.start_at(moved.clone()).await.unwrap();
    eventually("it stops", || async { cluster.node(stray).is_behind().then_some(()) }).await;
    let has_moved = || async { (cluster.status(stray).members[0].member == moved).then_some(()) };
    eventually("its new address", has_moved).await;
    tokio::time::sleep(SOON).await;
    assert!(cluster.node(stray).is_behind());
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_stray_member_also_stops_if_the_others_have_no_leader_and_serves_when_they_are_gone() {
    let (mut cluster, [stray, one, _]) = with_stray(Cluster::started(3).await, &[], false).await;
    cluster.start(one).await;
    tokio::time::sleep(SILENCE).await;
    assert!(cluster.node(one).check_state().await);
    assert_eq!(cluster.status(one).members.len(), 3, "it thinks that it was removed");
    eventually("it stops", || async { cluster.node(stray).is_behind().then_some(()) }).await;
    cluster.crash(one).await;
    eventually("it serves", || async {
        (!cluster.node(stray).is_behind()).then_some(())
    })
    .await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_keeps_its_data_against_the_leader_of_a_group_that_it_does_not_belong_to() {
    let (mut cluster, [stray, one, _]) = with_stray(Cluster::started(3).await, &[4, 5], false).await;
    cluster.restart_without_ids().await;
    lead_own_group(&cluster, stray).await;
    let committed = cluster.node(stray).read_barrier(cluster.soon()).await.unwrap();
    // With its longer log, it could win the vote of the stray member, which would then lead no group.
    cluster.configure = |config| (config.election_min, config.election_max) = (SOON * 10, SOON * 20);
    cluster.start(one).await;
    eventually("it has applied more", || async {
        (cluster.status(one).applied_index > committed).then_some(())
    })
    .await;
    cluster.node(one).check_state().await;
    assert!(!cluster.node(one).reloads());
    cluster.stop().await;
}

/// The id does not help here: it is that of the cluster.
#[tokio::test(start_paused = true)]
async fn the_first_member_does_not_serve_on_an_image_from_the_time_when_it_was_alone() {
    let mut cluster = Cluster::started(1).await;
    let image = cluster.disks[&1].copy();
    cluster.configure = |config| config.joins = true;
    for id in [2, 3] {
        cluster.start(id).await;
        cluster.voters(id, &Vec::from_iter(1..=id)).await;
    }
    cluster.crash(1).await;
    cluster.disks.insert(1, image);
    cluster.start(1).await;
    eventually("it stops", || async { cluster.node(1).is_behind().then_some(()) }).await;
    cluster.propose(2, "a").await.unwrap();
    cluster.holds(1, &[]).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn the_last_member_of_a_cluster_that_has_shrunk_serves_while_a_removed_one_still_calls_it() {
    let mut cluster = Cluster::started(2).await;
    let (leader, image) = (cluster.leader().await, cluster.follower().await);
    let before = cluster.disks[&image].copy();
    let removing = cluster.node(leader).remove_member(member(image).id, cluster.soon());
    removing.await.unwrap();
    cluster.crash(image).await;
    cluster.disks.insert(image, before);
    cluster.start(image).await;
    for _ in 0..10 {
        tokio::time::sleep(SILENCE / 4).await;
        assert!(!cluster.node(leader).is_behind());
    }
    cluster.stop().await;
}
