//! Mistakes with folders, ids and addresses: founders still get one cluster, and `muster doctor` gives no advice that loses data.

use crate::operators::muster;
use anyhow::ensure;
use muster_testkit::{Cluster, PATIENCE, Signal, Spec, cluster, eventually};
use std::path::PathBuf;
use std::time::Duration;

async fn with_data() -> anyhow::Result<Cluster> {
    let cluster = cluster(3).await?;
    cluster.voters(PATIENCE).await?;
    cluster
        .v1(1)
        .register(&Spec::persistent("kept", "10.2.0.1", 1))
        .await?
        .ok()?;
    cluster.converged(PATIENCE).await?;
    Ok(cluster)
}

/// Waits until `doctor` at node 1 says `words`. No answer may advise a loss without its condition.
async fn doctor_says(cluster: &Cluster, words: &str) -> anyhow::Result<()> {
    eventually(PATIENCE, words, || async {
        let (_, said) = muster(cluster, &["doctor"]).await;
        for line in said.lines() {
            let unconditional = line.split("Only if").next().unwrap_or_default();
            for loss in ["stop it", "stop this", "remove it", "folder away", "new cluster"] {
                assert!(!unconditional.contains(loss), "{said}");
            }
        }
        ensure!(said.contains(words), "{said}");
        Ok(())
    })
    .await
}

/// Gives a stopped node another folder. Returns the one that it had.
fn change_folder(cluster: &mut Cluster, id: u64, name: &str) -> PathBuf {
    let other = cluster.folder().join(format!("{name}-{id}"));
    std::mem::replace(&mut cluster.node_mut(id).data_dir, other)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_advice_for_nodes_on_wrong_folders_brings_the_cluster_back_with_its_data() -> anyhow::Result<()> {
    let mut cluster = with_data().await?;
    let mut folders = Vec::new();
    for id in [2, 3] {
        cluster.kill(id).await?;
        folders.push(change_folder(&mut cluster, id, "unmounted"));
    }
    cluster.start(2)?;
    cluster.start(3)?;
    doctor_says(&cluster, "start each with the folder that it had").await?;

    cluster.kill(3).await?;
    change_folder(&mut cluster, 3, "alone");
    cluster.start_alone(3)?;
    doctor_says(&cluster, "is not member 3, but a cluster of its own").await?;

    for (id, folder) in [2, 3].into_iter().zip(folders) {
        cluster.kill(id).await?;
        cluster.node_mut(id).data_dir = folder;
    }
    cluster.start_all().await?;
    cluster.converged(PATIENCE).await?;
    ensure!(cluster.v1(3).list("kept").await?.all.len() == 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_at_the_address_of_another_one_is_not_taken_for_a_stranger() -> anyhow::Result<()> {
    let mut cluster = with_data().await?;
    cluster.kill(2).await?;
    cluster.kill(3).await?;
    let taken = cluster.node(3).place.clone();
    cluster.node_mut(3).place = std::mem::replace(&mut cluster.node_mut(2).place, taken);
    cluster.start(2)?;
    doctor_says(&cluster, "is not member 3, but has the id 2").await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn founders_get_one_cluster_if_one_of_them_is_replaced_while_another_one_hangs() -> anyhow::Result<()> {
    let mut cluster = cluster(3).await?;
    cluster.kill_all().await?;
    for id in cluster.ids() {
        cluster.empty(id)?;
    }
    // Each pause lets the running founders ask each other several times.
    let pause = || tokio::time::sleep(Duration::from_secs(2));
    cluster.start(1)?;
    cluster.start(3)?;
    pause().await;
    cluster.node_mut(1).signal(Signal::Stop)?;
    cluster.kill(3).await?;
    cluster.empty(3)?;
    cluster.start(3)?;
    cluster.start(2)?;
    pause().await;
    cluster.node_mut(1).signal(Signal::Continue)?;
    cluster.start_all().await?;
    cluster.voters(PATIENCE).await
}
