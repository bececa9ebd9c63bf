//! Restarts with existing data.

use crate::cluster::{Cluster, command, eventually};

#[tokio::test(start_paused = true)]
async fn everything_acknowledged_survives_a_restart_of_all() {
    let mut cluster = Cluster::started(3).await;
    let mut expected = Vec::new();
    for round in 0..3 {
        let at = cluster.follower().await;
        for number in 0..20 {
            let text = format!("{round}-{number}");
            cluster.propose(at, &text).await.unwrap();
            expected.push(text);
        }
        for id in 1..=3 {
            cluster.crash(id).await;
        }
        for id in [3, 1, 2] {
            cluster.start(id).await;
        }
        cluster.leader().await;
    }
    let expected: Vec<_> = expected.iter().map(String::as_str).collect();
    for id in 1..=3 {
        cluster.holds(id, &expected).await;
    }
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_restarted_member_applies_its_committed_entries_without_the_others() {
    let mut cluster = Cluster::started(3).await;
    let at = cluster.follower().await;
    cluster.propose(at, "a").await.unwrap();
    cluster.holds(at, &["a"]).await;
    for id in 1..=3 {
        cluster.crash(id).await;
    }
    cluster.start(at).await;
    assert_eq!(cluster.nodes[&at].journal.commands(), [command("a")]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_lagging_member_gets_a_snapshot_and_the_log_after_it() {
    let mut cluster = Cluster::new(3);
    cluster.configure = |config| config.snapshot_every_entries = 50;
    cluster.start_all(3).await;
    let lagging = cluster.follower().await;
    cluster.crash(lagging).await;
    let at = cluster.follower().await;
    let texts: Vec<_> = (0..300).map(|number| number.to_string()).collect();
    for text in &texts {
        cluster.propose(at, text).await.unwrap();
    }
    let expected: Vec<_> = texts.iter().map(String::as_str).collect();
    let leader = cluster.leader().await;
    // The leader sends a snapshot only for entries that are purged from the log.
    eventually("a snapshot and a purged log", || async {
        (cluster.status(leader).purged_index > 100).then_some(())
    })
    .await;
    cluster.start(lagging).await;
    cluster.holds(lagging, &expected).await;
    assert!(cluster.nodes[&lagging].journal.restored() > 0, "by a snapshot");
    assert!(cluster.status(lagging).snapshot_index > 0);
    // The snapshot is on its disk, too.
    cluster.crash(lagging).await;
    cluster.start(lagging).await;
    cluster.holds(lagging, &expected).await;
    cluster.stop().await;
}
