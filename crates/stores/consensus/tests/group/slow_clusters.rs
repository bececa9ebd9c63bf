//! A slow cluster is slow, but never without a leader for good (G21).

use crate::cluster::{Cluster, SILENCE, command};
use muster_consensus::Fault;
use muster_model::MemberId;
use muster_storage::testing::Random;
use std::time::Duration;
use tokio::time::sleep;

/// The ways in which a cluster loses its leader.
#[derive(Clone, Copy, Debug)]
enum Loss {
    Crash,
    Shutdown,
    Pause,
}

const LOSSES: [Loss; 3] = [Loss::Crash, Loss::Shutdown, Loss::Pause];

fn slow_down(cluster: &Cluster, syncs_ms: &[u64]) {
    for (disk, sync_ms) in cluster.disks.values().zip(syncs_ms) {
        disk.delay_syncs(Duration::from_millis(*sync_ms));
    }
}

/// Checks that the loss stops the writes for at most `seconds` of simulated time, and that the next leader stays.
async fn recovers(syncs_ms: &[u64], round_trip_ms: u64, loss: Loss, seconds: u64) {
    let case = format!("syncs of {syncs_ms:?} ms, round trips of {round_trip_ms} ms, {loss:?}");
    let mut cluster = Cluster::started(syncs_ms.len() as u64).await;
    slow_down(&cluster, syncs_ms);
    cluster.delay_all_links(Duration::from_millis(round_trip_ms));
    let old = cluster.leader().await;
    let writer = cluster.follower_of(old);
    cluster.propose(writer, "before").await.expect(&case);

    let outage_max = Duration::from_secs(seconds);
    let mut deadline = cluster.clock.now() + outage_max;
    match loss {
        Loss::Crash => cluster.crash(old).await,
        Loss::Shutdown => cluster.shut_down(old).await,
        Loss::Pause => {
            cluster.network.isolate(MemberId(old));
            sleep(SILENCE).await;
            cluster.network.heal();
            cluster.delay_all_links(Duration::from_millis(round_trip_ms));
        }
    }
    // An old leader that returns can take a few writes before it learns of the election.
    for _ in 0..5 {
        while let Err(error) = cluster.node(writer).propose(command("after"), deadline).await {
            assert!(cluster.clock.now() < deadline, "{case}: {error}");
        }
        deadline = cluster.clock.now() + outage_max;
        sleep(Duration::from_millis(600)).await;
    }

    let (term, end) = (cluster.status(writer).term, cluster.clock.now() + 4 * SILENCE);
    while cluster.clock.now() < end {
        cluster.propose(writer, "later").await.expect(&case);
        sleep(Duration::from_millis(300)).await;
    }
    assert_eq!(cluster.status(writer).term, term, "{case}");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn with_quick_disks_writes_resume_within_three_seconds() {
    recovers(&[0; 3], 0, Loss::Crash, 3).await;
    recovers(&[0; 3], 0, Loss::Shutdown, 1).await;
}

#[tokio::test(start_paused = true)]
async fn with_syncs_of_600_ms_writes_resume_within_ten_seconds() {
    for loss in LOSSES {
        recovers(&[600; 3], 0, loss, 10).await;
    }
}

#[tokio::test(start_paused = true)]
async fn with_syncs_of_two_seconds_writes_resume() {
    for loss in LOSSES {
        recovers(&[2_000; 3], 0, loss, 40).await;
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: eighty clusters"]
async fn writes_resume_with_any_mix_of_slow_disks_and_long_round_trips() {
    let disks: [&[u64]; 9] = [
        &[0; 3],
        &[250; 3],
        &[380; 3],
        &[900; 3],
        &[4_000; 3],
        &[8_000; 3],
        &[0, 2_000, 2_000],
        &[3_000, 600, 100],
        &[1_000; 5],
    ];
    for syncs_ms in disks {
        for round_trip_ms in [0, 300, 800] {
            for loss in LOSSES {
                recovers(syncs_ms, round_trip_ms, loss, 120).await;
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_transfer_reaches_the_named_member_while_slow_disks_write() {
    let cluster = Cluster::started(3).await;
    slow_down(&cluster, &[1_500; 3]);
    for _ in 0..3 {
        let old = cluster.leader().await;
        let named = MemberId(old % 3 + 1);
        cluster.propose(old, "before").await.unwrap();
        let transfer = async {
            sleep(Duration::from_millis(10)).await;
            cluster.node(old).transfer_leader(Some(named), cluster.soon()).await
        };
        let (_, new) = tokio::join!(cluster.propose(old, "under way"), transfer);
        assert_eq!(new, Ok(named));
    }
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn an_election_alone_shows_that_the_disks_are_slow() {
    let mut cluster = Cluster::started(3).await;
    cluster.settled().await;
    slow_down(&cluster, &[500; 3]);
    let old = cluster.leader().await;
    cluster.crash(old).await;
    let new = cluster.leader().await;
    assert!(cluster.status(new).health.faults.contains(&Fault::SlowDisk));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn writes_resume_although_the_time_of_a_sync_keeps_changing() {
    for seed in 0..3 {
        let mut cluster = Cluster::started(3).await;
        cluster.crash(cluster.leader().await).await;
        let mut random = Random::new(seed);
        let jitter = async {
            loop {
                slow_down(&cluster, &[(); 3].map(|()| random.below(2_000)));
                sleep(Duration::from_millis(100)).await;
            }
        };
        let survivor = cluster.node(*cluster.nodes.keys().next().unwrap());
        let deadline = cluster.clock.now() + Duration::from_secs(120);
        let write = async {
            while let Err(error) = survivor.propose(command("after"), deadline).await {
                assert!(cluster.clock.now() < deadline, "seed {seed}: {error}");
            }
        };
        tokio::select! {
            () = jitter => {}
            () = write => {}
        }
        cluster.stop().await;
    }
}
