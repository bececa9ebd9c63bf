//! Logs that grow too large, and disks that are almost full.

use crate::cluster::{Cluster, SILENCE, command, eventually};
use bytes::Bytes;
use muster_consensus::{ProposeError, Role};

/// Less than half of the default reserve.
pub(crate) const ALMOST_FULL_BYTES: u64 = 100 << 20;

/// A log that is purged only by the number of entries lets a few large writes fill the disk.
#[tokio::test(start_paused = true)]
async fn a_log_with_large_entries_is_purged_by_its_size() {
    let mut cluster = Cluster::new(1);
    cluster.configure = |config| config.log_bytes_max = 4 << 20;
    cluster.start_all(1).await;
    for _ in 0..40 {
        let large = Bytes::from(vec![7; 1 << 20]);
        cluster.node(1).propose(large, cluster.soon()).await.unwrap();
    }
    let (disk, log) = (cluster.disk(1), cluster.data_dir(1).join("log"));
    let log_bytes = || -> u64 {
        let length = |name: &String| disk.open(&log.join(name)).unwrap().length().unwrap();
        disk.list(&log).unwrap().iter().map(length).sum()
    };
    eventually("the log is purged", || async {
        (cluster.status(1).purged_index > 30 && log_bytes() < 40 << 20).then_some(())
    })
    .await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn when_all_disks_are_almost_full_writes_are_refused_by_name_and_the_members_go_on() {
    let cluster = Cluster::started(3).await;
    cluster.propose(1, "before").await.unwrap();
    cluster
        .disks
        .values()
        .for_each(|disk| disk.fill_up_after(ALMOST_FULL_BYTES));
    let members = eventually("a refusal", || async {
        match cluster.propose(1, "refused").await {
            Err(ProposeError::DiskFull { members }) => Some(members),
            _ => None,
        }
    })
    .await;
    assert!(members.len() >= 2, "{members:?}");
    assert!((1..=3).all(|id| cluster.status(id).role != Role::Stopped));
    cluster.disks.values().for_each(|disk| disk.fill_up_after(u64::MAX));
    eventually("writes again", || async { cluster.propose(1, "after").await.ok() }).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_disk_is_almost_full_hands_over_and_writes_go_on() {
    let cluster = Cluster::started(3).await;
    let full = cluster.leader().await;
    cluster.disks[&full].fill_up_after(ALMOST_FULL_BYTES);
    let new = cluster.leader_but(full).await;
    // It cannot show the write, so it does not acknowledge it.
    let written = cluster.propose(full, "after").await;
    assert!(
        matches!(written, Err(ProposeError::OutcomeUnknown { .. })),
        "{written:?}"
    );
    assert_eq!(cluster.nodes[&new].journal.commands(), [command("after")]);
    // The member with the full disk gets the write when it has space again.
    assert_eq!(cluster.status(full).role, Role::Follower);
    assert!(cluster.nodes[&full].journal.commands().is_empty());
    cluster.disks[&full].fill_up_after(u64::MAX);
    cluster.holds(full, &["after"]).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn neither_a_command_nor_a_shutdown_hands_the_leadership_to_a_member_with_a_full_disk() {
    for (step, is_shutdown) in [(0, false), (1, false), (0, true), (1, true)] {
        let mut cluster = Cluster::started(3).await;
        let old = cluster.leader().await;
        let full = (old + step) % 3 + 1;
        cluster.settled().await;
        cluster.disks[&full].fill_up_after(ALMOST_FULL_BYTES);
        tokio::time::sleep(SILENCE).await;
        let term = cluster.status(old).term;
        if is_shutdown {
            cluster.shut_down(old).await;
        } else {
            cluster.node(old).transfer_leader(None, cluster.soon()).await.unwrap();
        }
        let new = cluster.leader_but(old).await;
        assert_eq!((new, cluster.status(new).term), (6 - old - full, term + 1));
        cluster.stop().await;
    }
}
