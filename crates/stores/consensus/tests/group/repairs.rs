//! Members whose disks are wiped, replaced or restored. The simulation's world `repairs` draws such histories at random.

use crate::cluster::{Cluster, command, eventually, member};
use muster_consensus::{Fault, MemberChangeError};
use muster_model::MemberId;
use muster_storage::testing::FaultyDisk;
use std::time::Duration;
use tokio::time::sleep;

/// Longer than several elections, and than each wait for a missing voter.
const LONG: Duration = Duration::from_secs(15);
/// A heartbeat passes, and [`large`] does not.
const SMALL_BYTES: usize = 300;

fn large() -> String {
    "x".repeat(2 * SMALL_BYTES)
}

/// Returns the leader, and then the others.
async fn roles(cluster: &Cluster) -> [u64; 3] {
    let leader = cluster.leader().await;
    [0, 1, 2].map(|step| (leader + step - 1) % 3 + 1)
}

fn separate(cluster: &Cluster, side: &[u64], others: &[u64]) {
    for (a, b) in side.iter().flat_map(|a| others.iter().map(move |b| (*a, *b))) {
        cluster.network.cut(MemberId(a), MemberId(b));
        cluster.network.cut(MemberId(b), MemberId(a));
    }
}

async fn restart(cluster: &mut Cluster, id: u64) {
    cluster.crash(id).await;
    cluster.disks[&id].lose_power();
    cluster.start(id).await;
}

async fn assert_no_write_at(cluster: &Cluster, ids: &[u64]) {
    for id in ids {
        let written = cluster.node(*id).propose(command("stale"), cluster.clock.now() + LONG);
        assert!(written.await.is_err(), "member {id} has committed a write");
    }
}

async fn fault_at(cluster: &Cluster, id: u64, cause: &str) -> Fault {
    eventually("the fault", || async {
        let faults = cluster.status(id).health.faults;
        faults.into_iter().find(|fault| fault.cause() == cause)
    })
    .await
}

/// Replaces the leader by member 4, and wipes another member, which gets no message of the new leader. The old leader still leads if it
/// is not restarted. With `is_known`, the wiped member is still in the group.
async fn wiped_member_meets_retired_one(restarts: bool, is_known: bool) {
    let mut cluster = Cluster::started(3).await;
    let [retired, wiped, kept] = roles(&cluster).await;
    cluster.propose(retired, "first").await.unwrap();
    cluster.start(4).await;
    separate(&cluster, &[retired], &[wiped, kept, 4]);
    cluster.leader_but(retired).await;
    let node = cluster.node(kept).clone();
    node.remove_member(MemberId(retired), cluster.soon()).await.unwrap();
    node.add_member(member(4), cluster.soon()).await.unwrap();
    node.transfer_leader(Some(MemberId(4)), cluster.soon()).await.unwrap();
    cluster.crash(wiped).await;
    if !is_known {
        node.remove_member(MemberId(wiped), cluster.soon()).await.unwrap();
    }
    cluster.propose(4, "second").await.unwrap();

    cluster.replace_disk(wiped);
    cluster.network.close(MemberId(4), MemberId(wiped));
    cluster.start(wiped).await;
    eventually("the admission", || async { cluster.node(wiped).cluster_id() }).await;
    cluster.network.heal();
    separate(&cluster, &[retired, wiped], &[kept, 4]);
    if restarts {
        restart(&mut cluster, retired).await;
    }
    assert_no_write_at(&cluster, &[retired, wiped]).await;

    cluster.network.heal();
    node.add_member(member(wiped), cluster.soon()).await.unwrap();
    cluster.holds(wiped, &["first", "second"]).await;
    drop(node);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_with_a_new_disk_elects_no_retired_machine() {
    wiped_member_meets_retired_one(true, true).await;
    wiped_member_meets_retired_one(true, false).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_with_a_new_disk_follows_no_retired_leader() {
    wiped_member_meets_retired_one(false, true).await;
}

#[tokio::test(start_paused = true)]
async fn empty_founders_form_no_second_cluster_with_a_member_that_is_admitted_but_has_no_entry_yet() {
    let mut cluster = Cluster::started(3).await;
    let [leader, admitted, other] = roles(&cluster).await;
    cluster.propose(leader, "first").await.unwrap();
    cluster.crash(admitted).await;
    cluster.replace_disk(admitted);
    cluster.network.close(MemberId(leader), MemberId(admitted));
    cluster.start(admitted).await;
    eventually("the admission", || async { cluster.node(admitted).cluster_id() }).await;

    for id in [leader, other] {
        cluster.crash(id).await;
        cluster.replace_disk(id);
    }
    cluster.network.heal();
    for id in [leader, other] {
        cluster.start(id).await;
    }
    assert_no_write_at(&cluster, &[leader, admitted, other]).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_repeated_removal_succeeds_only_when_the_removal_is_committed() {
    // The first of the two entries of a removal can commit without the second.
    for passing_ms in (0..40).step_by(2) {
        let mut cluster = Cluster::started(3).await;
        let [leader, other, removed] = roles(&cluster).await;
        cluster.settled().await;
        cluster.crash(removed).await;
        cluster
            .network
            .delay(MemberId(leader), MemberId(other), Duration::from_millis(10));
        let node = cluster.node(leader).clone();
        let remove = async || {
            node.remove_member(MemberId(removed), cluster.clock.now() + Duration::from_millis(200))
                .await
        };
        let cut = async {
            sleep(Duration::from_millis(passing_ms)).await;
            cluster.network.cut(MemberId(leader), MemberId(other));
        };
        let _ = tokio::join!(remove(), cut);
        if remove().await.is_ok() {
            assert_eq!(cluster.status(other).members.len(), 2, "after {passing_ms} ms");
        }
        drop(node);
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_removed_member_remembers_that_across_a_restart_until_it_is_added_again() {
    let mut cluster = Cluster::started(3).await;
    let (removed, leader) = cluster.remove_crashed_follower().await;
    let is_member = |cluster: &Cluster| {
        cluster
            .status(removed)
            .members
            .iter()
            .any(|it| it.member.id.0 == removed)
    };
    cluster.start(removed).await;
    sleep(LONG).await;
    cluster.network.isolate(MemberId(removed));
    restart(&mut cluster, removed).await;
    sleep(LONG).await;
    assert!(!is_member(&cluster));

    cluster.network.heal();
    let adding = cluster.node(leader).add_member(member(removed), cluster.soon());
    adding.await.unwrap();
    sleep(LONG).await;
    cluster.network.isolate(MemberId(removed));
    restart(&mut cluster, removed).await;
    assert!(is_member(&cluster));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_knows_of_its_removal_is_not_elected_by_a_restored_disk() {
    let mut cluster = Cluster::started(3).await;
    cluster.settled().await;
    let old_copies = [1, 2, 3].map(|id| cluster.disks[&id].copy());
    let (removed, leader) = cluster.remove_crashed_follower().await;
    let restored = cluster.follower_of(leader);
    cluster.start(removed).await;
    sleep(LONG).await;
    cluster.crash_all().await;

    cluster.disks.insert(restored, old_copies[restored as usize - 1].copy());
    cluster.start(removed).await;
    cluster.start(restored).await;
    assert_no_write_at(&cluster, &[removed, restored]).await;
    cluster.stop().await;
}

/// The second disk of a member has acknowledged a write. Then the first disk is back in its place.
async fn first_disk_comes_back(is_added_by_operator: bool) {
    let mut cluster = Cluster::started(3).await;
    let [leader, replaced, other] = roles(&cluster).await;
    cluster.crash(replaced).await;
    let first_disk = cluster.disks[&replaced].clone();
    cluster.replace_disk(replaced);
    let node = cluster.node(leader).clone();
    if is_added_by_operator {
        node.remove_member(MemberId(replaced), cluster.soon()).await.unwrap();
    }
    cluster.start(replaced).await;
    eventually("the admission", || async { cluster.node(replaced).cluster_id() }).await;
    node.add_member(member(replaced), cluster.soon()).await.unwrap();
    drop(node);
    cluster.voters(other, &[1, 2, 3]).await;
    cluster.crash(other).await;
    cluster.propose(leader, "acknowledged").await.unwrap();
    cluster.crash_all().await;

    cluster.disks.insert(replaced, first_disk);
    cluster.start(replaced).await;
    cluster.start(other).await;
    assert_no_write_at(&cluster, &[replaced, other]).await;

    cluster.start(leader).await;
    cluster.holds(other, &["acknowledged"]).await;
    eventually("the first disk knows that it is no member", || async {
        let members = cluster.status(replaced).members;
        members.iter().all(|it| it.member.id.0 != replaced).then_some(())
    })
    .await;
    let added = cluster.node(other).add_member(member(replaced), cluster.soon()).await;
    assert!(matches!(added, Err(MemberChangeError::Refused(_))), "{added:?}");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_replaced_disk_does_not_vote_in_the_place_of_its_successor() {
    first_disk_comes_back(false).await;
    first_disk_comes_back(true).await;
}

/// Returns the stopped leader, a member that has only heard of the last write, and a stopped member whose disk has gone back. Also
/// returns an old copy of the leader's disk.
async fn write_is_only_at_the_leader(cluster: &mut Cluster) -> ([u64; 3], FaultyDisk) {
    let [leader, lagging, restored] = roles(cluster).await;
    cluster.propose(leader, "first").await.unwrap();
    cluster.settled().await;
    let [of_leader, old_copy] = [leader, restored].map(|id| cluster.disks[&id].copy());
    cluster.network.limit(MemberId(leader), MemberId(lagging), SMALL_BYTES);
    cluster.propose(leader, &large()).await.unwrap();
    sleep(Duration::from_millis(300)).await;
    // At once, because it would pass the write on as the next leader.
    cluster.network.leave(MemberId(restored));
    cluster.crash(leader).await;
    cluster.crash(restored).await;
    cluster.disks.insert(restored, old_copy);
    cluster.network.heal();
    sleep(Duration::from_secs(2)).await;
    let status = cluster.status(lagging);
    assert!(status.committed_index > status.last_log_index, "{status:?}");
    ([leader, lagging, restored], of_leader)
}

#[tokio::test(start_paused = true)]
async fn a_restart_gives_up_no_write_and_each_member_names_the_one_that_may_have_it() {
    let mut cluster = Cluster::started(3).await;
    let ([leader, lagging, restored], _) = write_is_only_at_the_leader(&mut cluster).await;
    cluster.start(restored).await;
    restart(&mut cluster, lagging).await;
    assert_no_write_at(&cluster, &[lagging, restored]).await;
    for id in [lagging, restored] {
        let absent = vec![MemberId(leader)];
        let fault = fault_at(&cluster, id, "missing_writes").await;
        let is_loading = false;
        assert_eq!(fault, Fault::MissingWrites { absent, is_loading });
    }

    cluster.start(leader).await;
    for id in 1..=3 {
        cluster.holds(id, &["first", &large()]).await;
    }
    let stored = cluster.data_dir(lagging).join("log/committed");
    eventually("the report and the file end", || async {
        let has_ended = cluster.status(lagging).health.faults.is_empty();
        (has_ended && cluster.disk(lagging).open(&stored).is_err()).then_some(())
    })
    .await;
    cluster.stop().await;
}

/// Gives up the missing writes at member `asked`, and starts the members again that stop for it, as their nodes do.
pub(crate) async fn give_up_writes(cluster: &mut Cluster, asked: u64) {
    fault_at(cluster, asked, "missing_writes").await;
    cluster.node(asked).give_up_writes(cluster.soon()).await.unwrap();
    let ids = cluster.nodes.keys().copied();
    for id in ids.filter(|id| cluster.node(*id).reloads()).collect::<Vec<_>>() {
        let stopped = cluster.node(id).clone();
        cluster.crash(id).await;
        stopped.prepare_reload().await.unwrap();
        drop(stopped);
        cluster.start(id).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_operator_gives_up_missing_writes_at_any_member() {
    for asks_lagging in [false, true] {
        let mut cluster = Cluster::started(3).await;
        let ([_, lagging, restored], _) = write_is_only_at_the_leader(&mut cluster).await;
        cluster.start(restored).await;
        give_up_writes(&mut cluster, if asks_lagging { lagging } else { restored }).await;
        cluster.propose(lagging, "after").await.unwrap();
        for id in [lagging, restored] {
            cluster.holds(id, &["first", "after"]).await;
        }
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn nothing_is_given_up_while_only_a_majority_is_missing() {
    let mut cluster = Cluster::started(3).await;
    let ([_, lagging, _], _) = write_is_only_at_the_leader(&mut cluster).await;
    sleep(LONG).await;
    let refused = cluster.node(lagging).give_up_writes(cluster.soon()).await;
    assert!(matches!(refused, Err(MemberChangeError::Refused(_))), "{refused:?}");
    assert!(!cluster.node(lagging).reloads());
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_reports_the_loss_if_restored_disks_elect_a_leader_without_it() {
    let mut cluster = Cluster::started(3).await;
    let ([leader, lagging, restored], of_leader) = write_is_only_at_the_leader(&mut cluster).await;
    cluster.disks.insert(leader, of_leader);
    cluster.start(leader).await;
    cluster.start(restored).await;
    let writer = MemberId(leader);
    assert_eq!(
        fault_at(&cluster, lagging, "lost_writes").await,
        Fault::LostWrites { writer }
    );
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_lags_because_its_disk_is_full_keeps_running() {
    let cluster = Cluster::started(3).await;
    let [leader, lagging, _] = roles(&cluster).await;
    cluster.settled().await;
    sleep(LONG).await;
    cluster.network.limit(MemberId(leader), MemberId(lagging), SMALL_BYTES);
    cluster.disks[&lagging].fill_up_after(0);
    cluster.propose(leader, &large()).await.unwrap();
    sleep(Duration::from_secs(2)).await;
    let status = cluster.status(lagging);
    assert!(status.committed_index > status.last_log_index, "{status:?}");
    assert_eq!(status.fatal, None);
    cluster.stop().await;
}
