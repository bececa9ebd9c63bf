//! Members that have lost the end of their log.

use crate::cluster::{Cluster, eventually, files, member};
use crate::repairs::give_up_writes;
use std::time::Duration;

/// Longer than a member in doubt waits for a missing voter, and an election.
const PAST_THE_WAIT: Duration = Duration::from_secs(14);
const LAST: &str = "the last write";

/// Changes the segment that contains [`LAST`]. `edit` gets the offset of the command.
fn edit_log(cluster: &Cluster, id: u64, edit: fn(&mut Vec<u8>, usize)) {
    let disk = &cluster.disks[&id];
    let segments = files(disk, &cluster.data_dir(id).join("log"));
    let mut found = segments.iter().filter_map(|path| {
        let bytes = disk.read(path);
        let at = bytes.windows(LAST.len()).position(|part| part == LAST.as_bytes())?;
        Some((path, at))
    });
    let (path, at) = found.next().unwrap();
    disk.edit(path, |bytes| edit(bytes, at));
}

/// Flips a bit in the last command of a member that was killed before it wrote anything else.
fn flip(bytes: &mut Vec<u8>, at: usize) {
    bytes.truncate(at + LAST.len());
    bytes[at] ^= 1;
}

/// Cuts the log between two records, so that nothing in it is damaged. A record has 34 bytes before its command.
fn cut(bytes: &mut Vec<u8>, at: usize) {
    bytes.truncate(at - 34);
}

/// Adds a write that a power failure has torn.
fn tear(bytes: &mut Vec<u8>, _: usize) {
    bytes.extend_from_slice(&[9, 0, 0, 0, 7]);
}

fn has_doubt_file(cluster: &Cluster, id: u64) -> bool {
    cluster.disk(id).open(&cluster.data_dir(id).join("log/doubt")).is_ok()
}

async fn doubt_ends(cluster: &Cluster, id: u64) {
    eventually("the doubt ends", || async {
        (!has_doubt_file(cluster, id)).then_some(())
    })
    .await;
}

/// Returns a stopped cluster in which every member has both writes.
async fn stopped(size: u64) -> Cluster {
    let mut cluster = Cluster::started(size).await;
    cluster.propose(1, "first").await.unwrap();
    cluster.propose(1, LAST).await.unwrap();
    for id in 1..=size {
        cluster.holds(id, &["first", LAST]).await;
    }
    cluster.crash_all().await;
    cluster
}

/// Only members 1 and 3 have the last write, and member 3 loses it.
async fn waits_for_the_member_with_the_write(damage: fn(&mut Vec<u8>, usize)) {
    let mut cluster = Cluster::started(3).await;
    cluster.propose(1, "first").await.unwrap();
    cluster.holds(2, &["first"]).await;
    cluster.crash(2).await;
    cluster.leader().await;
    cluster.propose(1, LAST).await.unwrap();
    cluster.crash_all().await;
    edit_log(&cluster, 3, damage);

    // After this start, the segments show no damage any more.
    cluster.start(3).await;
    cluster.crash(3).await;
    cluster.start(2).await;
    cluster.start(3).await;
    tokio::time::sleep(PAST_THE_WAIT).await;
    assert_eq!((cluster.status(2).leader, cluster.status(3).leader), (None, None));

    cluster.start(1).await;
    for id in 1..=3 {
        cluster.holds(id, &["first", LAST]).await;
    }
    doubt_ends(&cluster, 3).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_has_lost_an_acknowledged_write_elects_no_leader_that_lacks_it() {
    tokio::join!(
        waits_for_the_member_with_the_write(flip),
        waits_for_the_member_with_the_write(cut)
    );
}

/// The group grows to three members. Then member 1 loses these changes, and a write that only member 3 has too. At the restart,
/// the settings name `configured` members.
async fn waits_for_an_added_voter(founders: u64, configured: u64, damage: fn(&mut Vec<u8>, usize)) {
    let mut cluster = Cluster::started(founders).await;
    cluster.propose(1, LAST).await.unwrap();
    for id in founders + 1..=3 {
        cluster.start(id).await;
        cluster.node(1).add_member(member(id), cluster.soon()).await.unwrap();
    }
    cluster.voters(2, &[1, 2, 3]).await;
    cluster.settled().await;
    cluster.crash(2).await;
    cluster.leader().await;
    cluster.propose(1, "only at 1 and 3").await.unwrap();
    cluster.crash_all().await;
    edit_log(&cluster, 1, damage);

    if configured > founders {
        // As in a data folder that does not note the growth.
        cluster.disk(1).remove(&cluster.data_dir(1).join("grown")).unwrap();
    }
    cluster.founders = (1..=configured).map(member).collect();
    cluster.start(1).await;
    cluster.start(2).await;
    tokio::time::sleep(PAST_THE_WAIT).await;
    assert_eq!((cluster.status(1).leader, cluster.status(2).leader), (None, None));
    assert!(cluster.status(1).in_doubt && !cluster.status(2).in_doubt);

    cluster.start(3).await;
    cluster.propose(2, "after").await.unwrap();
    for id in 1..=3 {
        cluster.holds(id, &[LAST, "only at 1 and 3", "after"]).await;
    }
    doubt_ends(&cluster, 1).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_waits_for_a_voter_that_the_lost_end_of_its_log_had_added() {
    tokio::join!(
        waits_for_an_added_voter(1, 1, cut),
        waits_for_an_added_voter(1, 1, |bytes, _| bytes.clear()),
        waits_for_an_added_voter(1, 2, cut),
        waits_for_an_added_voter(2, 2, cut)
    );
}

/// Starts two of three members, after `damage` to their logs.
async fn start_damaged_majority(damage: fn(&mut Vec<u8>, usize)) -> Cluster {
    let mut cluster = stopped(3).await;
    for id in 1..=2 {
        edit_log(&cluster, id, damage);
        cluster.start(id).await;
        assert!(has_doubt_file(&cluster, id));
    }
    cluster
}

async fn majority_goes_on(cluster: Cluster, expected: &[&str]) {
    cluster.propose(1, "after").await.unwrap();
    for id in 1..=2 {
        cluster.holds(id, expected).await;
        doubt_ends(&cluster, id).await;
    }
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_majority_starts_when_the_last_write_of_each_member_is_torn() {
    majority_goes_on(start_damaged_majority(tear).await, &["first", LAST, "after"]).await;
}

/// The disks have reported a sync that they had not done.
#[tokio::test(start_paused = true)]
async fn a_majority_that_has_lost_a_write_waits_for_the_last_member_or_the_operator() {
    let mut cluster = start_damaged_majority(cut).await;
    tokio::time::sleep(PAST_THE_WAIT).await;
    assert_eq!((cluster.status(1).leader, cluster.status(2).leader), (None, None));
    give_up_writes(&mut cluster, 1).await;
    majority_goes_on(cluster, &["first", "after"]).await;
}

#[tokio::test(start_paused = true)]
async fn the_only_member_starts_without_the_end_of_its_log() {
    let mut cluster = stopped(1).await;
    edit_log(&cluster, 1, flip);
    cluster.start(1).await;
    cluster.propose(1, "after").await.unwrap();
    cluster.holds(1, &["first", "after"]).await;
    doubt_ends(&cluster, 1).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_sends_a_follower_again_what_the_follower_has_acknowledged_and_lost() {
    let mut cluster = Cluster::started(3).await;
    cluster.propose(1, LAST).await.unwrap();
    let follower = cluster.follower().await;
    for damage in [cut, |bytes: &mut Vec<u8>, _| bytes.clear()] {
        cluster.holds(follower, &[LAST]).await;
        cluster.crash(follower).await;
        edit_log(&cluster, follower, damage);
        cluster.start(follower).await;
        cluster.holds(follower, &[LAST]).await;
        doubt_ends(&cluster, follower).await;
    }
    assert!((1..=3).all(|id| cluster.status(id).fatal.is_none()));
    cluster.stop().await;
}
