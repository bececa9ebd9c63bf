//! Members that know different feature levels.

use crate::cluster::{Cluster, eventually, member};
use muster_consensus::{Level, MemberLevel};
use muster_model::MemberId;
use muster_storage::Identity;

async fn restart_knowing(cluster: &mut Cluster, id: u64, level: Level) {
    cluster.known_levels.insert(id, level);
    cluster.start(id).await;
}

#[tokio::test(start_paused = true)]
async fn members_report_their_levels_and_a_new_group_knows_the_lowest() {
    let mut cluster = Cluster::new(3);
    cluster.known_levels.insert(2, Level::PREVIOUS);
    cluster.start_all(3).await;
    let founding = (1..=3).filter_map(|id| cluster.node(id).founding_level());
    assert_eq!(founding.max(), Some(Level::PREVIOUS));
    cluster.crash(3).await;
    cluster.leader().await;
    let levels = cluster.node(1).member_levels(cluster.soon()).await.unwrap();
    let expected = [(1, Some(Level::NEWEST)), (2, Some(Level::PREVIOUS)), (3, None)];
    assert_eq!(
        levels,
        expected.map(|(id, level)| MemberLevel {
            id: MemberId(id),
            is_voter: true,
            level
        })
    );
    cluster.start(3).await;
    assert_eq!(cluster.node(3).founding_level(), None);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_comes_back_with_an_older_program_gets_no_entries_and_says_why() {
    let mut cluster = Cluster::started(3).await;
    let old = cluster.follower().await;
    cluster.crash(old).await;
    let leader = cluster.leader().await;
    cluster.propose(leader, "level 8").await.unwrap();
    assert_eq!(
        Identity::required_level(&*cluster.disk(leader), &cluster.data_dir(leader)).unwrap(),
        8
    );
    restart_knowing(&mut cluster, old, Level::PREVIOUS).await;
    eventually("both sides notice it", || async {
        let is_named = cluster.status(cluster.leader().await).levels.outdated == [MemberId(old)];
        (is_named && cluster.status(old).levels.needs_upgrade).then_some(())
    })
    .await;
    let status = cluster.status(old);
    assert!(status.fatal.unwrap().contains("the cluster uses feature level 8"));
    assert!(cluster.nodes[&old].journal.commands().is_empty());

    cluster.crash(old).await;
    restart_knowing(&mut cluster, old, Level::NEWEST).await;
    cluster.holds(old, &["level 8"]).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_stops_at_an_entry_that_it_does_not_understand() {
    let cluster = Cluster::started(1).await;
    cluster.propose(1, "a").await.unwrap();
    assert!(cluster.propose(1, "level 99").await.is_err());
    let reason = eventually("it stops", || async { cluster.status(1).fatal }).await;
    assert!(reason.contains("start this node with a newer program"), "{reason}");
    assert!(cluster.status(1).levels.needs_upgrade);
    assert!(cluster.propose(1, "b").await.is_err());
    cluster.holds(1, &["a"]).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn an_older_program_is_not_added() {
    let mut cluster = Cluster::started(1).await;
    restart_knowing(&mut cluster, 2, Level::PREVIOUS).await;
    eventually("it waits to be added", || async {
        let identity = Identity::load(&*cluster.disk(2), &cluster.data_dir(2)).unwrap();
        identity.unwrap().incomplete.then_some(())
    })
    .await;
    cluster.propose(1, "level 8").await.unwrap();
    let refused = cluster.node(1).add_member(member(2), cluster.soon()).await.unwrap_err();
    assert!(refused.to_string().contains("member 2 knows only level 7"), "{refused}");
    eventually("it is no learner", || async {
        (cluster.status(1).members.len() == 1).then_some(())
    })
    .await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_folder_of_a_higher_level_is_refused() {
    let mut cluster = Cluster::started(1).await;
    cluster.crash(1).await;
    Identity::require_level(&*cluster.disk(1), &cluster.data_dir(1), Level::NEWEST.0 + 1).unwrap();
    let refused = cluster.start_at(member(1)).await.unwrap_err();
    assert!(refused.to_string().contains("start a newer program"), "{refused}");
}
