//! Mistakes with folders, ids and addresses: founders still get one cluster, and `muster doctor` gives no advice that loses data.

use crate::operators::{change_cluster, muster};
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

/// Waits until the probe of a node has this `status`, and the probe and the log say `words`. Returns the answer of the probe.
async fn probe_and_log_say(cluster: &Cluster, id: u64, status: u16, words: &str) -> anyhow::Result<String> {
    eventually(PATIENCE, words, || async {
        let probe = cluster.http().get(&cluster.address(id), "/health/ready", &[]).await?;
        ensure!(probe.status == status && probe.body.contains(words), "{probe:?}");
        ensure!(cluster.node(id).log().contains(words), "the log does not say it");
        Ok(probe.body)
    })
    .await
}

pub(crate) async fn not_ready_because(cluster: &Cluster, id: u64, words: &str) -> anyhow::Result<String> {
    probe_and_log_say(cluster, id, 503, words).await
}

/// Returns three nodes that do not run, and have empty folders.
async fn unfounded() -> anyhow::Result<Cluster> {
    let mut cluster = cluster(3).await?;
    cluster.kill_all().await?;
    for id in cluster.ids() {
        cluster.empty(id)?;
    }
    Ok(cluster)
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
    let mut cluster = unfounded().await?;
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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_nodes_say_how_to_go_on_if_one_has_first_run_alone() -> anyhow::Result<()> {
    let mut cluster = unfounded().await?;
    cluster.start_alone(1)?;
    cluster.ready(1).await?;
    cluster.stop(1).await?;
    for id in cluster.ids() {
        cluster.start(id)?;
    }
    let said = probe_and_log_say(&cluster, 1, 200, "is the only member of its cluster").await?;
    let entries = [2, 3].map(|id| (id, format!("{id}@{}", cluster.address(id))));
    for (id, entry) in &entries {
        let command = format!("`muster cluster add {entry}`");
        ensure!(said.contains(&command), "{said}");
        not_ready_because(&cluster, *id, &command).await?;
    }
    let (is_healthy, found) = muster(&cluster, &["doctor"]).await;
    ensure!(!is_healthy && found.contains("is the only member"), "{found}");
    for (_, entry) in &entries {
        change_cluster(&cluster.address(1), ["add", entry]).await?;
    }
    cluster.voters(PATIENCE).await?;
    let probe = cluster.http().get(&cluster.address(1), "/health/ready", &[]).await?;
    ensure!(!probe.body.contains("only member"), "{probe:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_founder_with_a_mistyped_address_names_it_and_joins_after_the_correction() -> anyhow::Result<()> {
    let mut cluster = unfounded().await?;
    // No process runs as node 4.
    cluster.prepare(4)?;
    let typo = format!("3@{}", cluster.address(4));
    cluster.forget(4);
    let members = format!("--members=1@{},2@{},{typo}", cluster.address(1), cluster.address(2));
    let key = format!("--cluster-key={}", cluster.folder().join("cluster.key").display());
    for id in cluster.ids() {
        cluster.node_mut(id).start(&[members.clone(), key.clone()])?;
    }
    not_ready_because(&cluster, 3, &format!("its entry {typo}")).await?;
    // A node that has data would serve it after this line of the log.
    let has_waited = || async {
        ensure!(cluster.node(3).log().contains("the ephemeral store is ready"));
        Ok(())
    };
    eventually(PATIENCE, "node 3 has waited for a majority", has_waited).await?;
    let said = not_ready_because(&cluster, 3, "no leader has ever reached this node").await?;
    ensure!(
        said.contains("the node is starting") && !said.contains("--force-open"),
        "{said}"
    );

    cluster.kill_all().await?;
    cluster.start_all().await?;
    cluster.voters(PATIENCE).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copied_id_is_named_and_its_folder_works_after_the_correction() -> anyhow::Result<()> {
    let mut cluster = unfounded().await?;
    cluster.node_mut(3).id = 2;
    cluster.start(3)?;
    ensure!(!cluster.node_mut(3).ended(PATIENCE).await?.success());
    ensure!(cluster.node(3).log().contains("under the id 3"));

    // With host names, the settings do not show the mistake.
    let entries = [1, 2, 3].map(|id| format!("{id}@localhost:{}", cluster.node(id).place.port));
    let flags = [format!("--members={}", entries.join(","))];
    for id in cluster.ids() {
        cluster.node_mut(id).start(&flags)?;
    }
    for id in cluster.ids() {
        not_ready_because(&cluster, id, "it has the id 2, not 3").await?;
    }
    cluster.kill(3).await?;
    cluster.node_mut(3).id = 3;
    cluster.node_mut(3).start(&flags)?;
    cluster.ready(3).await?;
    cluster.voters(PATIENCE).await
}
