//! Members that run, but are far away, half cut off, or cannot store anything.

use crate::cluster::{Cluster, SILENCE, command, eventually};
use crate::disks::ALMOST_FULL_BYTES;
use bytes::Bytes;
use muster_consensus::Fault;
use muster_model::MemberId;
use muster_storage::testing::Random;
use std::time::Duration;

fn others(member: u64) -> impl Iterator<Item = u64> {
    (1..=3).filter(move |id| *id != member)
}

async fn until_behind(cluster: &Cluster, id: u64, is_behind: bool) {
    eventually(if is_behind { "behind" } else { "not behind" }, || async {
        (cluster.status(id).health.is_behind == is_behind).then_some(())
    })
    .await;
}

async fn until_named(cluster: &Cluster, id: u64, cause: &str, peer: u64) {
    let is_it = |fault: &Fault| fault.cause() == cause && fault.peer() == Some(MemberId(peer));
    eventually(cause, || async {
        cluster.status(id).health.faults.iter().any(is_it).then_some(())
    })
    .await;
}

/// Waits until member `id` can write. A write that is under way during a change of the leader can fail.
async fn until_written(cluster: &Cluster, id: u64, command: Bytes) {
    eventually("a write", || async {
        let deadline = cluster.clock.now() + Duration::from_secs(3);
        cluster.node(id).propose(command.clone(), deadline).await.ok()
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn writes_and_strong_reads_work_after_a_pause_with_round_trips_of_300_ms() {
    let cluster = Cluster::started(3).await;
    let leader = cluster.leader().await;
    cluster.delay_all_links(Duration::from_millis(300));
    tokio::time::sleep(SILENCE).await;
    for id in 1..=3 {
        until_written(&cluster, id, command("far")).await;
        cluster.node(id).read_barrier(cluster.soon()).await.unwrap();
    }
    until_named(&cluster, cluster.follower_of(leader), "long_round_trip", leader).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_nobody_can_call_hands_over_and_is_behind_until_the_repair() {
    let cluster = Cluster::started(3).await;
    let old = cluster.leader().await;
    others(old).for_each(|id| cluster.network.close(MemberId(id), MemberId(old)));
    for id in others(old) {
        until_written(&cluster, id, command("without it")).await;
        until_named(&cluster, id, "no_answer", old).await;
    }
    until_behind(&cluster, old, true).await;
    until_named(&cluster, old, "no_calls", cluster.follower_of(old)).await;
    cluster.network.heal();
    until_behind(&cluster, old, false).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_links_pass_only_small_packets_is_replaced() {
    let cluster = Cluster::started(3).await;
    let old = cluster.leader().await;
    for id in others(old) {
        cluster.network.limit(MemberId(id), MemberId(old), 1_400);
        cluster.network.limit(MemberId(old), MemberId(id), 1_400);
    }
    let large = Bytes::from(vec![7; 10_000]);
    // The leader gets an entry that the others lack, so that none of them can take over at once.
    let deadline = cluster.clock.now() + Duration::from_millis(300);
    cluster.node(old).propose(large.clone(), deadline).await.unwrap_err();
    for id in others(old) {
        until_written(&cluster, id, large.clone()).await;
        until_named(&cluster, id, "small_packets_only", old).await;
    }
    until_behind(&cluster, old, true).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_can_call_nobody_is_behind_although_it_gets_all_entries() {
    let cluster = Cluster::started(3).await;
    let follower = cluster.follower().await;
    others(follower).for_each(|id| cluster.network.close(MemberId(follower), MemberId(id)));
    until_behind(&cluster, follower, true).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn the_leadership_is_not_transferred_to_a_member_that_does_not_answer() {
    let cluster = Cluster::started(3).await;
    let leader = cluster.leader().await;
    let cut_off = cluster.follower_of(leader);
    others(cut_off).for_each(|id| cluster.network.close(MemberId(id), MemberId(cut_off)));
    until_behind(&cluster, cut_off, true).await;
    let transfer = cluster
        .node(leader)
        .transfer_leader(Some(MemberId(cut_off)), cluster.soon());
    let refused = transfer.await.unwrap_err().to_string();
    assert!(refused.contains("nothing was changed"), "{refused}");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_hears_only_the_leader_knows_that_it_lacks_entries() {
    let cluster = Cluster::started(3).await;
    let leader = cluster.leader().await;
    let full = cluster.follower_of(leader);
    let third = 6 - leader - full;
    cluster.disks[&full].fill_up_after(ALMOST_FULL_BYTES);
    // The third member stores all entries, but cannot probe the leader. So it is not in step either.
    cluster.network.close(MemberId(third), MemberId(leader));
    until_written(&cluster, leader, command("missed")).await;
    until_behind(&cluster, full, true).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_with_a_full_disk_is_behind_but_serves_again_when_the_others_are_gone() {
    let mut cluster = Cluster::started(3).await;
    let full = cluster.follower().await;
    cluster.disks[&full].fill_up_after(ALMOST_FULL_BYTES);
    until_written(&cluster, cluster.leader().await, command("missed")).await;
    until_behind(&cluster, full, true).await;
    assert!(cluster.status(full).health.faults.contains(&Fault::DiskFull));
    for id in others(full) {
        cluster.crash(id).await;
    }
    until_behind(&cluster, full, false).await;
    cluster.stop().await;
}

/// Returns a cluster whose leader has crashed after a write that one follower has missed for its full disk, and the ids of these two.
async fn without_leader_beside_full_disk() -> (Cluster, u64, u64) {
    let mut cluster = Cluster::started(3).await;
    let (leader, full) = (cluster.leader().await, cluster.follower().await);
    cluster.disks[&full].fill_up_after(ALMOST_FULL_BYTES);
    until_written(&cluster, leader, command("missed")).await;
    until_behind(&cluster, full, true).await;
    cluster.crash(leader).await;
    tokio::time::sleep(Duration::from_secs(30)).await;
    (cluster, leader, full)
}

#[tokio::test(start_paused = true)]
async fn a_follower_with_a_full_disk_stays_behind_a_leader_that_cannot_commit_until_that_leader_restarts() {
    let (mut cluster, _, full) = without_leader_beside_full_disk().await;
    let leader = cluster.status(full).leader.unwrap().0;
    assert!(cluster.status(full).health.is_behind && !cluster.status(leader).health.is_behind);
    // It cannot load now, so the clients have only the follower.
    cluster.crash(leader).await;
    cluster.start(leader).await;
    until_behind(&cluster, full, false).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_removal_that_a_full_disk_cannot_store_is_refused_by_name_and_never_takes_effect() {
    let (cluster, crashed, full) = without_leader_beside_full_disk().await;
    let removing = cluster.node(full).remove_member(MemberId(crashed), cluster.soon());
    let refusal = removing.await.unwrap_err().to_string();
    assert!(refusal.contains(&format!("the disk of member {full}")), "{refusal}");
    cluster.disks[&full].fill_up_after(u64::MAX);
    until_written(&cluster, full, command("later")).await;
    assert_eq!(cluster.status(full).members.len(), 3);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_removal_that_needs_a_full_disk_is_refused_also_before_that_member_has_missed_a_write() {
    let mut cluster = Cluster::started(3).await;
    let (leader, full) = (cluster.leader().await, cluster.follower().await);
    let crashed = others(leader).find(|id| *id != full).unwrap();
    cluster.node(full).read_barrier(cluster.soon()).await.unwrap();
    cluster.disks[&full].fill_up_after(ALMOST_FULL_BYTES);
    cluster.crash(crashed).await;
    tokio::time::sleep(Duration::from_secs(5)).await;
    let removing = cluster.node(leader).remove_member(MemberId(crashed), cluster.soon());
    let refusal = removing.await.unwrap_err().to_string();
    assert!(refusal.contains(&format!("the disk of member {full}")), "{refusal}");
    cluster.disks[&full].fill_up_after(u64::MAX);
    until_written(&cluster, full, command("later")).await;
    assert_eq!(cluster.status(full).members.len(), 3);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_removal_that_leaves_no_answering_majority_does_not_advise_free_space() {
    let mut cluster = Cluster::started(3).await;
    let (leader, full) = (cluster.leader().await, cluster.follower().await);
    cluster.disks[&full].fill_up_after(ALMOST_FULL_BYTES);
    cluster.crash(others(leader).find(|id| *id != full).unwrap()).await;
    tokio::time::sleep(Duration::from_secs(5)).await;
    let removing = cluster.node(leader).remove_member(MemberId(full), cluster.soon());
    let refusal = removing.await.unwrap_err().to_string();
    assert!(refusal.contains("only 1 of the 2 remaining voters answer"), "{refusal}");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn one_of_two_voters_is_not_removed_while_its_own_disk_is_full() {
    let cluster = Cluster::started(2).await;
    let (leader, full) = (cluster.leader().await, cluster.follower().await);
    cluster.disks[&full].fill_up_after(ALMOST_FULL_BYTES);
    tokio::time::sleep(Duration::from_secs(5)).await;
    let removing = cluster.node(leader).remove_member(MemberId(full), cluster.soon());
    let refusal = removing.await.unwrap_err().to_string();
    assert!(refusal.contains(&format!("the disk of member {full}")), "{refusal}");
    cluster.disks[&full].fill_up_after(u64::MAX);
    until_written(&cluster, leader, command("later")).await;
    assert_eq!(cluster.status(leader).members.len(), 2);
    cluster.stop().await;
}

/// How long TCP delays a message if `percent` of the packets are lost: each loss doubles the time until the next attempt.
fn delay_by_loss(random: &mut Random, percent: u64) -> Duration {
    let (mut delay, mut timeout) = (Duration::ZERO, Duration::from_millis(200));
    while random.below(100) < percent {
        delay += timeout;
        timeout *= 2;
    }
    delay
}

/// Returns a cluster that member 1 leads, always at the same time after its start.
///
/// The first election is random. Its winner and its end would decide which probe meets which lost packet, whatever the seed of the losses.
async fn cluster_for_seeded_losses() -> Cluster {
    let begun = tokio::time::Instant::now();
    let cluster = Cluster::started(3).await;
    tokio::time::sleep(SILENCE).await;
    let elected = cluster.leader().await;
    if elected != 1 {
        let transfer = cluster.node(elected).transfer_leader(Some(MemberId(1)), cluster.soon());
        transfer.await.unwrap();
    }
    tokio::time::sleep_until(begun + Duration::from_secs(15)).await;
    cluster
}

/// Lets the links of `member` lose packets for the 10 s of G16. Returns whether another member has begun to lead.
async fn loses_leadership(cluster: &Cluster, member: u64, percent: u64, random: &mut Random) -> bool {
    let (leader, deadline) = (cluster.leader().await, cluster.clock.now() + Duration::from_secs(10));
    while cluster.clock.now() < deadline {
        for other in others(member) {
            for (from, to) in [(member, other), (other, member)] {
                let delay = delay_by_loss(random, percent);
                cluster.network.delay(MemberId(from), MemberId(to), delay);
            }
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
        if others(leader).any(|other| cluster.status(other).leader == Some(MemberId(other))) {
            return true;
        }
    }
    false
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_loses_packets_hands_over_within_ten_seconds() {
    for (seed, percent) in (0..).zip([15, 15, 20, 20, 30, 40]) {
        let cluster = cluster_for_seeded_losses().await;
        let leader = cluster.leader().await;
        let has_handed_over = loses_leadership(&cluster, leader, percent, &mut Random::new(seed)).await;
        assert!(has_handed_over, "{percent} % with seed {seed}");
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_loses_packets_changes_no_leader_and_names_the_loss() {
    let cluster = cluster_for_seeded_losses().await;
    let (leader, follower) = (cluster.leader().await, cluster.follower().await);
    let (mut random, mut is_named) = (Random::new(1), false);
    for _ in 0..3 {
        assert!(!loses_leadership(&cluster, follower, 15, &mut random).await);
        let is_loss = |fault: &Fault| fault.cause() == "packet_loss" && fault.peer() == Some(MemberId(leader));
        is_named |= cluster.status(follower).health.faults.iter().any(is_loss);
    }
    assert!(is_named);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: ten simulated minutes of probes"]
async fn equal_loss_on_all_links_changes_no_leader() {
    let cluster = cluster_for_seeded_losses().await;
    let leader = cluster.leader().await;
    let (term, mut random) = (cluster.status(leader).term, Random::new(1));
    for percent in [1, 2, 3, 4, 5] {
        let end = cluster.clock.now() + Duration::from_secs(120);
        while cluster.clock.now() < end {
            for from in 1..=3 {
                for to in others(from) {
                    let delay = delay_by_loss(&mut random, percent);
                    cluster.network.delay(MemberId(from), MemberId(to), delay);
                }
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
            assert_eq!(cluster.status(leader).term, term, "at {percent} %");
        }
    }
    cluster.stop().await;
}
