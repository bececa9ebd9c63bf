//! First starts, and members that have lost their disks.

use crate::cluster::{Cluster, SILENCE, command, eventually, member, synced};
use muster_consensus::{ProposeError, Role};
use muster_model::MemberId;
use muster_storage::{Identity, LogConfig, RaftLog, Vote};
use std::time::Duration;

#[tokio::test(start_paused = true)]
async fn founders_can_start_in_any_order_and_bootstrap_one_group() {
    let mut cluster = Cluster::new(3);
    cluster.start(2).await;
    assert!(!cluster.status(2).initialized, "one founder alone starts no group");
    cluster.start(3).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    for id in [2, 3] {
        assert!(
            !cluster.status(id).initialized,
            "the two may have lost their disks, and the third may have data"
        );
    }
    cluster.start(1).await;
    cluster.leader().await;
    cluster.propose(1, "a").await.unwrap();
    cluster.holds(1, &["a"]).await;
    cluster.voters(1, &[1, 2, 3]).await;
    cluster.crash(2).await;
    cluster.start(2).await;
    cluster.holds(2, &["a"]).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_single_founder_forms_a_group() {
    let mut cluster = Cluster::started(1).await;
    cluster.propose(1, "a").await.unwrap();
    cluster.crash(1).await;
    cluster.start(1).await;
    cluster.propose(1, "b").await.unwrap();
    cluster.holds(1, &["a", "b"]).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn founders_with_different_lists_do_not_bootstrap() {
    let mut cluster = Cluster::new(3);
    cluster.start(1).await;
    cluster.founders = [1, 2].map(member).into();
    cluster.start(2).await;
    // The member that receives the other list first stops.
    let (at, reason) = eventually("a fatal reason", || async {
        [1, 2].into_iter().find_map(|id| Some((id, cluster.status(id).fatal?)))
    })
    .await;
    assert!(reason.contains("another setting members"), "{reason}");
    assert_eq!(cluster.status(at).role, Role::Stopped);
    assert!([1, 2].into_iter().all(|id| !cluster.status(id).initialized));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_with_an_empty_folder_rejoins_and_gets_all_data() {
    let mut cluster = Cluster::new(3);
    cluster.configure = |config| config.snapshot_every_entries = 50;
    cluster.start_all(3).await;
    let at = cluster.leader().await;
    let texts: Vec<_> = (0..120).map(|number| number.to_string()).collect();
    for text in &texts {
        cluster.propose(at, text).await.unwrap();
    }
    let emptied = cluster.follower().await;
    cluster.crash(emptied).await;
    cluster.replace_disk(emptied);
    cluster.start(emptied).await;
    let expected: Vec<_> = texts.iter().map(String::as_str).collect();
    cluster.holds(emptied, &expected).await;
    cluster.voters(emptied, &[1, 2, 3]).await;
    cluster.propose(emptied, "after").await.unwrap();
    cluster.stop().await;
}

/// The member knows only the founders, so they must forward its request.
#[tokio::test(start_paused = true)]
async fn an_emptied_founder_rejoins_through_a_leader_that_is_no_founder() {
    let mut cluster = Cluster::started(3).await;
    cluster.propose(1, "a").await.unwrap();
    let (node, until) = (cluster.node(1).clone(), cluster.soon());
    let (added, ()) = tokio::join!(node.add_member(member(4), until), cluster.start(4));
    added.unwrap();
    node.transfer_leader(Some(MemberId(4)), until).await.unwrap();
    eventually("4 leads", || async { (cluster.leader().await == 4).then_some(()) }).await;
    cluster.crash(3).await;
    cluster.replace_disk(3);
    cluster.start(3).await;
    cluster.holds(3, &["a"]).await;
    cluster.voters(3, &[1, 2, 3, 4]).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn an_emptied_member_does_not_vote_again_while_the_others_are_down() {
    let mut cluster = Cluster::started(3).await;
    let leader = cluster.leader().await;
    cluster.propose(leader, "first").await.unwrap();
    for id in 1..=3 {
        cluster.holds(id, &["first"]).await;
    }
    // One member misses the write. Another one stores it and then loses its disk.
    let others: Vec<_> = (1..=3).filter(|id| *id != leader).collect();
    let (missing, emptied) = (others[0], others[1]);
    cluster.crash(missing).await;
    cluster.propose(leader, "kept").await.unwrap();
    cluster.crash(emptied).await;
    cluster.crash(leader).await;
    cluster.replace_disk(emptied);
    cluster.start(missing).await;
    cluster.start(emptied).await;
    // The two members have time for an election.
    let deadline = cluster.clock.now() + SILENCE;
    let refused = cluster
        .node(missing)
        .propose(command("fork"), deadline)
        .await
        .unwrap_err();
    assert!(matches!(refused, ProposeError::NoLeader { .. }), "{refused:?}");
    cluster.start(leader).await;
    cluster.holds(emptied, &["first", "kept"]).await;
    cluster.holds(missing, &["first", "kept"]).await;
    cluster.stop().await;
}

/// The two are a majority and know of no group, but the third member still has the data.
#[tokio::test(start_paused = true)]
async fn two_emptied_founders_of_three_do_not_start_a_second_group() {
    let mut cluster = Cluster::started(3).await;
    cluster.propose(1, "kept").await.unwrap();
    for id in 1..=3 {
        cluster.holds(id, &["kept"]).await;
    }
    for id in 1..=3 {
        cluster.crash(id).await;
    }
    for id in [1, 2] {
        cluster.replace_disk(id);
        cluster.start(id).await;
    }
    let has_group = |cluster: &Cluster, id| cluster.status(id).initialized || cluster.status(id).leader.is_some();
    for _ in 0..40 {
        tokio::time::sleep(Duration::from_millis(100)).await;
        assert!(
            !has_group(&cluster, 1) && !has_group(&cluster, 2),
            "they started a second group"
        );
    }
    // The third member starts, but has no majority either. An operator can save its data.
    cluster.start(3).await;
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert!(!has_group(&cluster, 1) && !has_group(&cluster, 2));
    assert_eq!(cluster.nodes[&3].journal.commands(), [command("kept")]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_folder_that_has_never_had_a_log_belongs_to_nobody() {
    let mut cluster = Cluster::on_real_files(3);
    cluster.start(2).await;
    cluster.crash(2).await;
    std::fs::rename(cluster.data_dir(2), cluster.data_dir(3)).unwrap();
    cluster.start_all(3).await;
    cluster.voters(3, &[1, 2, 3]).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_folder_that_has_lost_its_log_keeps_its_member() {
    let mut cluster = Cluster::on_real_files(3);
    cluster.start_all(3).await;
    cluster.voters(2, &[1, 2, 3]).await;
    cluster.crash_all().await;
    std::fs::remove_dir_all(cluster.data_dir(2).join("log")).unwrap();
    // Before and after its own start has given the folder a new, empty log.
    for _ in 0..2 {
        std::fs::rename(cluster.data_dir(2), cluster.data_dir(4)).unwrap();
        let refused = cluster.start_at(member(4)).await.unwrap_err();
        assert!(refused.to_string().contains("belongs to member 2"), "{refused}");
        std::fs::rename(cluster.data_dir(4), cluster.data_dir(2)).unwrap();
        cluster.start(2).await;
        cluster.crash(2).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_folder_of_another_member_or_without_its_log_does_not_start() {
    let mut cluster = Cluster::on_real_files(1);
    cluster.start_all(1).await;
    cluster.crash(1).await;
    std::fs::rename(cluster.data_dir(1), cluster.data_dir(2)).unwrap();
    let refused = cluster.start_at(member(2)).await.unwrap_err();
    assert!(refused.to_string().contains("belongs to member 1"), "{refused}");
    std::fs::rename(cluster.data_dir(2), cluster.data_dir(1)).unwrap();
    std::fs::remove_dir_all(cluster.data_dir(1).join("log")).unwrap();
    let refused = cluster.start_at(member(1)).await.unwrap_err();
    assert!(refused.to_string().contains("not its log"), "{refused}");
}

/// Marks a stopped member as one that was getting its data from the others.
fn mark_as_rejoining(cluster: &Cluster, id: u64) {
    let (disk, folder) = (cluster.disk(id), cluster.data_dir(id));
    let identity = Identity::load(&*disk, &folder).unwrap().unwrap();
    let rejoining = Identity {
        rejoining: true,
        ..identity
    };
    rejoining.store(&*disk, &folder).unwrap();
}

/// Otherwise a node would answer clients with a part of the instances if there is no leader for a while.
#[tokio::test(start_paused = true)]
async fn a_member_that_was_getting_its_data_is_not_initialized_until_it_has_everything() {
    let mut cluster = Cluster::started(3).await;
    for id in 1..=3 {
        cluster.crash(id).await;
    }
    mark_as_rejoining(&cluster, 1);
    cluster.start(1).await;
    assert!(!cluster.status(1).initialized);
    cluster.start(2).await;
    cluster.start(3).await;
    eventually("it has everything", || async {
        cluster.status(1).initialized.then_some(())
    })
    .await;
    cluster.stop().await;
}

/// Its old log says that it votes, but an operator has removed it since.
#[tokio::test(start_paused = true)]
async fn a_rejoining_member_that_an_operator_has_removed_stays_out_until_it_is_added() {
    let mut cluster = Cluster::started(3).await;
    let (away, leader) = cluster.remove_crashed_follower().await;
    let rest: Vec<_> = (1..=3).filter(|id| *id != away).collect();
    cluster.voters(leader, &rest).await;

    mark_as_rejoining(&cluster, away);
    cluster.start(away).await;
    tokio::time::sleep(4 * SILENCE).await;
    cluster.voters(leader, &rest).await;
    assert!(!cluster.status(away).initialized);

    let adding = cluster.node(leader).add_member(member(away), cluster.soon());
    adding.await.unwrap();
    eventually("it has its data", || async {
        cluster.status(away).initialized.then_some(())
    })
    .await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_rejoining_member_with_a_vote_and_no_entry_gets_its_log() {
    let mut cluster = Cluster::started(3).await;
    let (away, leader) = (cluster.follower().await, cluster.leader().await);
    cluster.propose(leader, "first").await.unwrap();
    cluster.crash(away).await;
    let folder = cluster.data_dir(away);
    let identity = Identity::load(&*cluster.disk(away), &folder).unwrap().unwrap();
    cluster.replace_disk(away);
    let log = RaftLog::open(LogConfig::new(folder.join("log")), cluster.disk(away), Box::new(|_| {})).unwrap();
    let vote = Vote {
        term: 1,
        leader,
        committed: false,
    };
    synced(|done| log.save_vote(vote, done)).await;
    log.close();
    identity.store(&*cluster.disk(away), &folder).unwrap();
    mark_as_rejoining(&cluster, away);

    cluster.start(away).await;
    cluster.holds(away, &["first"]).await;
    cluster.voters(away, &[1, 2, 3]).await;
    cluster.stop().await;
}

/// The log of a cluster that has grown from one member begins with a membership of that member alone.
#[tokio::test(start_paused = true)]
async fn the_first_member_does_not_elect_itself_while_it_gets_its_log_again() {
    let mut cluster = Cluster::started(1).await;
    // The leader sends each of them in a message of its own.
    let large: Vec<_> = (0..12)
        .map(|number| format!("{number} {}", "x".repeat(600 << 10)))
        .collect();
    for text in &large {
        cluster.propose(1, text).await.unwrap();
    }
    for id in [2, 3] {
        cluster.start(id).await;
        let adding = cluster.node(1).add_member(member(id), cluster.soon());
        adding.await.unwrap();
    }
    cluster.crash(1).await;
    cluster.replace_disk(1);
    cluster.founders = (1..=3).map(member).collect();
    let leader = cluster.leader().await;
    cluster
        .network
        .delay(MemberId(leader), MemberId(1), Duration::from_millis(100));
    cluster.start(1).await;
    let large: Vec<_> = large.iter().map(String::as_str).collect();
    cluster.holds(1, &large).await;
    cluster.voters(1, &[1, 2, 3]).await;
    cluster.stop().await;
}

/// Returns a cluster whose only member is stopped. In its log, member 2 is the last leader.
async fn led_by_another_member() -> Cluster {
    let mut cluster = Cluster::started(1).await;
    cluster.crash(1).await;
    let log = LogConfig::new(cluster.data_dir(1).join("log"));
    let log = RaftLog::open(log, cluster.disk(1), Box::new(|_| {})).unwrap();
    let vote = Vote {
        term: log.state().vote.unwrap().term + 1,
        leader: 2,
        committed: true,
    };
    synced(|done| log.save_vote(vote, done)).await;
    log.close();
    cluster
}

#[tokio::test(start_paused = true)]
async fn the_first_member_does_not_elect_itself_if_it_restarts_while_it_gets_its_log_again() {
    let mut cluster = led_by_another_member().await;
    mark_as_rejoining(&cluster, 1);
    cluster.start(1).await;
    // Without other voters, an election takes some milliseconds.
    tokio::time::sleep(SILENCE).await;
    let status = cluster.status(1);
    assert_eq!((status.role, status.initialized), (Role::Follower, false), "{status:?}");
    cluster.stop().await;
}

/// The last leader has taken itself out of the group, and the power failed before this member elected itself.
#[tokio::test(start_paused = true)]
async fn the_only_voter_leads_after_a_restart_even_if_it_was_not_the_last_leader() {
    let mut cluster = led_by_another_member().await;
    cluster.start(1).await;
    cluster.propose(1, "a").await.unwrap();
    cluster.stop().await;
}

/// The mark stays if the disk refuses the write that removes it. With one thread, the task of openraft runs only when `start` waits.
#[tokio::test(start_paused = true)]
async fn the_only_voter_leads_after_a_restart_if_it_has_led_before_even_if_it_is_marked() {
    let mut cluster = Cluster::started(1).await;
    cluster.crash(1).await;
    mark_as_rejoining(&cluster, 1);
    cluster.start(1).await;
    cluster.propose(1, "a").await.unwrap();
    cluster.stop().await;
}

/// Otherwise it would take an old membership for the newest if it restarts before.
#[tokio::test(start_paused = true)]
async fn a_member_that_an_operator_adds_is_marked_until_it_has_everything() {
    let mut cluster = Cluster::started(3).await;
    cluster.start(4).await;
    let is_marked = || {
        let identity = Identity::load(&*cluster.disk(4), &cluster.data_dir(4)).unwrap();
        identity.unwrap().incomplete
    };
    eventually("it waits", || async { is_marked().then_some(()) }).await;
    let adding = cluster.node(1).add_member(member(4), cluster.soon());
    adding.await.unwrap();
    eventually("it has everything", || async { (!is_marked()).then_some(()) }).await;
    cluster.stop().await;
}
