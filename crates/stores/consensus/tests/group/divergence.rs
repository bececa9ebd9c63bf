//! Members whose states differ at the same index (G14).

use crate::cluster::{Cluster, eventually};
use muster_model::MemberId;
use std::fs;
use std::time::Duration;

/// Makes the members skip one command that the others apply.
async fn skip_at(cluster: &Cluster, skipping: &[u64], command: &str) {
    cluster.settled().await;
    skipping.iter().for_each(|id| cluster.nodes[id].journal.skip(true));
    cluster.propose(cluster.leader().await, command).await.unwrap();
    cluster.settled().await;
    skipping.iter().for_each(|id| cluster.nodes[id].journal.skip(false));
}

/// Returns how many checks in this process have found a difference.
fn different_states() -> f64 {
    let families = prometheus::gather();
    let checks = families
        .iter()
        .find(|family| family.name() == "muster_raft_state_checks_total");
    let mut outcomes = checks.unwrap().get_metric().iter();
    let different = outcomes.find(|outcome| outcome.get_label()[0].value() == "different");
    different.unwrap().get_counter().get_value()
}

/// Waits until the member has noticed its divergence, and starts it again as a node does. Returns the state that it kept aside.
async fn reload(cluster: &mut Cluster, id: u64) -> String {
    eventually("the member stops", || async {
        cluster.node(id).reloads().then_some(())
    })
    .await;
    let stopped = cluster.node(id).clone();
    cluster.crash(id).await;
    stopped.prepare_reload().await.unwrap();
    drop(stopped);
    cluster.start(id).await;
    kept_state(cluster, id)
}

/// Returns the only state that the member has kept aside.
fn kept_state(cluster: &Cluster, id: u64) -> String {
    assert_eq!(cluster.status(id).diverged_states, 1);
    state_in(cluster, id, "diverged")
}

fn state_in(cluster: &Cluster, id: u64, folder: &str) -> String {
    let (disk, folder) = (cluster.disk(id), cluster.data_dir(id).join(folder));
    let kept = disk.open(&folder.join(&disk.list(&folder).unwrap()[0])).unwrap();
    let mut state = vec![0; kept.length().unwrap() as usize];
    kept.read_at(0, &mut state).unwrap();
    String::from_utf8_lossy(&state).into_owned()
}

#[tokio::test(start_paused = true)]
async fn a_follower_with_another_state_keeps_it_aside_and_reloads() {
    let mut cluster = Cluster::on_real_files(3);
    cluster.start_all(3).await;
    cluster.propose(1, "first").await.unwrap();
    let follower = cluster.follower().await;
    skip_at(&cluster, &[follower], "skipped").await;
    let kept = reload(&mut cluster, follower).await;
    assert!(kept.contains("first") && !kept.contains("skipped"), "{kept}");
    cluster.holds(follower, &["first", "skipped"]).await;
    cluster.voters(follower, &[1, 2, 3]).await;
    assert!(cluster.node(follower).check_state().await);

    fs::remove_dir_all(cluster.data_dir(follower).join("diverged")).unwrap();
    let is_forgotten = || async { (cluster.status(follower).diverged_states == 0).then_some(()) };
    eventually("the deleted state is not reported", is_forgotten).await;
    cluster.stop().await;
}

/// Old binaries have skipped an entry that the leader knew. The entry is still in the logs, so a replay would differ again.
#[tokio::test(start_paused = true)]
async fn a_leader_that_differs_from_the_majority_gets_a_snapshot_and_not_the_log() {
    let mut cluster = Cluster::started(3).await;
    cluster.propose(1, "first").await.unwrap();
    let leader = cluster.leader().await;
    let others: Vec<_> = (1..=3).filter(|id| *id != leader).collect();
    skip_at(&cluster, &others, "only here").await;
    assert!(reload(&mut cluster, leader).await.contains("only here"));
    cluster.voters(leader, &[1, 2, 3]).await;
    cluster.propose(leader, "last").await.unwrap();
    for id in 1..=3 {
        cluster.holds(id, &["first", "last"]).await;
    }
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_differs_without_a_majority_waits_with_its_data_until_one_decides() {
    let mut cluster = Cluster::started(3).await;
    let absent = cluster.follower().await;
    cluster.crash(absent).await;
    let follower = cluster.follower().await;
    skip_at(&cluster, &[follower], "skipped").await;
    eventually("a dispute", || async {
        cluster.status(follower).disputed.then_some(())
    })
    .await;
    assert!(!cluster.node(follower).check_state().await && !cluster.node(follower).reloads());
    cluster.propose(cluster.leader().await, "it still votes").await.unwrap();

    cluster.start(absent).await;
    reload(&mut cluster, follower).await;
    cluster.holds(follower, &["skipped", "it still votes"]).await;
    cluster.stop().await;
}

/// The disk of one member goes back in time, as after the restore of a virtual machine. Returns the stopped member that alone has
/// ten lost writes, and the two others, which have gone on without them. The lost writes come after `elections` further terms.
async fn lose_writes(cluster: &mut Cluster, elections: usize) -> [u64; 3] {
    let holder = cluster.leader().await;
    let [behind, reverted] = [1, 2].map(|step| (holder + step - 1) % 3 + 1);
    cluster.crash(behind).await;
    cluster.propose(holder, "first").await.unwrap();
    cluster.crash(reverted).await;
    let backup = cluster.disks[&reverted].copy();
    cluster.start(reverted).await;
    let term = cluster.status(holder).term + elections as u64;
    while cluster.status(holder).term < term {
        // A transfer that fails is repeated.
        let _ = cluster.node(holder).transfer_leader(None, cluster.soon()).await;
    }
    for _ in 0..10 {
        cluster.propose(holder, "lost").await.unwrap();
    }
    cluster.settled().await;
    // The leader stops last, so that it cannot hand over and begin another term.
    let follower = cluster.follower().await;
    cluster.crash(follower).await;
    cluster.crash(holder + reverted - follower).await;
    cluster.disks.insert(reverted, backup);
    cluster.start(behind).await;
    cluster.start(reverted).await;
    cluster.propose(behind, "second").await.unwrap();
    cluster.settled().await;
    [holder, behind, reverted]
}

#[tokio::test(start_paused = true)]
async fn a_member_notices_at_once_that_the_leader_lacks_what_it_has_applied() {
    let mut cluster = Cluster::started(3).await;
    let [holder, ..] = lose_writes(&mut cluster, 0).await;
    // The others have not reached its index, so the hashes cannot be compared.
    cluster.start(holder).await;
    assert!(cluster.node(holder).read_barrier(cluster.soon()).await.is_err());
    assert!(reload(&mut cluster, holder).await.contains("lost"));
    cluster.holds(holder, &["first", "second"]).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_keeps_its_lost_writes_and_its_vote_when_a_snapshot_replaces_its_state() {
    let mut cluster = Cluster::new(3);
    cluster.configure = |config| config.snapshot_every_entries = 20;
    cluster.start_all(3).await;
    let [holder, ..] = lose_writes(&mut cluster, 0).await;
    let leader = cluster.leader().await;
    for _ in 0..60 {
        cluster.propose(leader, "later").await.unwrap();
    }
    cluster.settled().await;
    // The leader needs the holder for a majority. Without its log, the holder could not be added again.
    cluster.crash(cluster.follower_of(leader)).await;
    cluster.start(holder).await;
    cluster.propose(holder, "last").await.unwrap();
    assert!(kept_state(&cluster, holder).contains("lost"));
    cluster.settled().await;
    let [ours, theirs] = [holder, leader].map(|id| cluster.nodes[&id].journal.commands());
    assert_eq!(ours, theirs);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_keeps_a_state_that_a_restarted_leader_cannot_compare_and_raises_no_alarm() {
    let mut cluster = Cluster::new(3);
    cluster.configure = |config| config.snapshot_every_entries = 20;
    cluster.start_all(3).await;
    let [holder, behind, reverted] = lose_writes(&mut cluster, 0).await;
    for _ in 0..60 {
        cluster.propose(behind, "later").await.unwrap();
    }
    cluster.settled().await;
    for id in [behind, reverted] {
        cluster.crash(id).await;
        cluster.start(id).await;
    }
    cluster.leader().await;
    cluster.start(holder).await;
    cluster.propose(holder, "last").await.unwrap();
    assert!(state_in(&cluster, holder, "replaced").contains("lost"));
    assert_eq!(cluster.status(holder).diverged_states, 0);
    cluster.stop().await;
}

/// The reverted member has written the lost entries as the leader, and wins the same term again.
#[tokio::test(start_paused = true)]
async fn a_member_notices_a_leader_that_has_led_in_the_same_term_before() {
    let mut cluster = Cluster::started(3).await;
    let [holder, ..] = lose_writes(&mut cluster, 1).await;
    let counted = different_states();
    cluster.start(holder).await;
    assert!(reload(&mut cluster, holder).await.contains("lost"));
    assert!(different_states() > counted);
    cluster.voters(holder, &[1, 2, 3]).await;
    cluster.settled().await;
    let [one, two, three] = [1, 2, 3].map(|id| cluster.nodes[&id].journal.commands());
    assert!(
        one == two && two == three && one[1] == "second",
        "{one:?} {two:?} {three:?}"
    );
    cluster.stop().await;
}

/// The log with the lost writes has the higher term, so its member wins an election. If both others dropped their logs, no
/// majority could add them again.
#[tokio::test(start_paused = true)]
async fn members_keep_their_data_against_a_leader_that_differs_from_all_of_them() {
    let mut cluster = Cluster::started(3).await;
    let [holder, one, other] = lose_writes(&mut cluster, 10).await;
    // The others compare their states with the holder's before the holder can campaign.
    // They would not wait for its answer if they had each other's.
    for (id, peer) in [(one, other), (other, one)] {
        cluster.network.close(MemberId(holder), MemberId(id));
        cluster.network.close(MemberId(id), MemberId(peer));
    }
    cluster.start(holder).await;
    cluster.node(one).check_state().await;
    cluster.node(other).check_state().await;
    // Only its log shows them that they must not follow it. A purge would take two checks of the disk.
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(cluster.status(holder).purged_index, 0);
    cluster.network.heal();
    cluster.network.cut(MemberId(one), MemberId(other));
    cluster.network.cut(MemberId(other), MemberId(one));
    let both_refuse = || async { (cluster.status(one).disputed && cluster.status(other).disputed).then_some(()) };
    eventually("both refuse the leader, and do not serve", both_refuse).await;
    assert!(!cluster.node(one).reloads() && !cluster.node(other).reloads());

    cluster.network.heal();
    assert!(reload(&mut cluster, holder).await.contains("lost"));
    for id in 1..=3 {
        cluster.holds(id, &["first", "second"]).await;
    }
    eventually("both serve again", || async {
        (!cluster.status(one).disputed && !cluster.status(other).disputed).then_some(())
    })
    .await;
    cluster.stop().await;
}
