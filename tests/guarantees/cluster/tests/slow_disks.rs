//! A cluster whose disks are all slow elects a leader (G21). The simulation checks the times; these tests print them.

use anyhow::ensure;
use muster_power::{Disk, Faults};
use muster_testkit::{Cluster, PATIENCE, Signal, Spec, cluster_prepared, eventually, muster};
use std::process::Command;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const PAUSE: Duration = Duration::from_millis(2_500);

/// Waits until node `at` acknowledges a new persistent instance.
async fn write(cluster: &Cluster, at: u64, service: &str) -> anyhow::Result<()> {
    let instance = Spec::persistent(service, "127.0.0.1", 9);
    eventually(PATIENCE, "a write", || async {
        cluster.v1(at).register(&instance).await?.ok().map(drop)
    })
    .await
}

async fn writes_resume(sync_delay: Duration) -> anyhow::Result<()> {
    let mut disks = Vec::new();
    let mut cluster = cluster_prepared(3, &[], |node| {
        let disk = Disk::new(node.data_dir.clone())?;
        node.environment = disk.environment()?;
        disks.push(disk);
        Ok(())
    })
    .await?;
    cluster.voters(PATIENCE).await?;
    let slow = Faults {
        sync_delay,
        ..Faults::default()
    };
    disks.iter().try_for_each(|disk| disk.tell(&slow))?;
    write(&cluster, 1, "before").await?;

    let (paused, begun) = (cluster.leader(PATIENCE).await?, Instant::now());
    cluster.node_mut(paused).signal(Signal::Stop)?;
    sleep(PAUSE).await;
    cluster.node_mut(paused).signal(Signal::Continue)?;
    write(&cluster, paused % 3 + 1, "after-the-pause").await?;
    eprintln!(
        "syncs of {sync_delay:?}: a write {:.1?} after the leader's pause began",
        begun.elapsed()
    );

    eventually(PATIENCE, "doctor names the slow disks", || async {
        let doctor = Command::new(muster()?)
            .args(["doctor", "--server", &cluster.address(1)])
            .output()?;
        let said = String::from_utf8_lossy(&doctor.stdout);
        ensure!(said.contains("for a sync"), "{said}");
        Ok(())
    })
    .await?;

    let (stopped, begun) = (cluster.leader(PATIENCE).await?, Instant::now());
    let other = stopped % 3 + 1;
    cluster.node_mut(stopped).signal(Signal::Term)?;
    eventually(PATIENCE, "another node leads", || async {
        let leader = cluster.status(other).await?["leader"].as_u64();
        ensure!(leader.is_some_and(|leader| leader != stopped), "{leader:?} leads");
        Ok(())
    })
    .await?;
    write(&cluster, other, "after-the-stop").await?;
    eprintln!("syncs of {sync_delay:?}: a write {:.1?} after SIGTERM", begun.elapsed());
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_syncs_of_600_ms_writes_resume_after_a_pause_and_a_stop_of_the_leader() -> anyhow::Result<()> {
    writes_resume(Duration::from_millis(600)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "partial: each election takes over ten seconds"]
async fn with_syncs_of_two_seconds_writes_resume_too() -> anyhow::Result<()> {
    writes_resume(Duration::from_secs(2)).await
}
