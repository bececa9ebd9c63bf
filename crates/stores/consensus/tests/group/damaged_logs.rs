//! Members whose logs or snapshots have flipped bits.

use crate::cluster::{Cluster, SILENCE, eventually, files};

/// Flips a bit in the log of a stopped member, before records that were synced later.
fn damage(cluster: &Cluster, id: u64) {
    let (disk, folder) = (cluster.disk(id), cluster.data_dir(id).join("log"));
    let names = disk.list(&folder).unwrap();
    let logs = names.iter().map(|name| disk.open(&folder.join(name)).unwrap());
    let largest = logs.max_by_key(|file| file.length().unwrap()).unwrap();
    let (at, mut byte) = (largest.length().unwrap() / 3, [0]);
    largest.read_at(at, &mut byte).unwrap();
    largest.write_at(at, &[byte[0] ^ 1]).unwrap();
}

async fn with_entries(mut cluster: Cluster) -> (Cluster, Vec<String>) {
    cluster.start_all(cluster.founders.len() as u64).await;
    let entries: Vec<_> = (0..30).map(|number| format!("entry {number}")).collect();
    for entry in &entries {
        cluster.propose(1, entry).await.unwrap();
    }
    (cluster, entries)
}

#[tokio::test(start_paused = true)]
async fn a_member_with_a_damaged_log_sets_it_aside_and_heals_from_the_others() {
    let (mut cluster, entries) = with_entries(Cluster::on_real_files(3)).await;
    let entries: Vec<_> = entries.iter().map(String::as_str).collect();
    for id in 1..=3 {
        cluster.holds(id, &entries).await;
    }
    // The second one is the leader. It also recovers from the others.
    for id in [cluster.follower().await, cluster.leader().await] {
        cluster.crash(id).await;
        damage(&cluster, id);
        cluster.start(id).await;
        cluster.holds(id, &entries).await;
        cluster.voters(id, &[1, 2, 3]).await;
        assert!(cluster.data_dir(id).join("log.damaged").exists());
    }
    cluster.propose(2, "after").await.unwrap();
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn members_whose_logs_are_all_damaged_do_not_start_a_new_group() {
    let (mut cluster, _) = with_entries(Cluster::new(3)).await;
    for id in 1..=3 {
        cluster.crash(id).await;
        damage(&cluster, id);
    }
    for restart in 0..2 {
        for id in 1..=3 {
            cluster.start(id).await;
        }
        tokio::time::sleep(SILENCE).await;
        for id in 1..=3 {
            assert!(!cluster.status(id).initialized, "restart {restart}");
            cluster.crash(id).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_only_member_does_not_start_with_a_damaged_log() {
    let (mut cluster, _) = with_entries(Cluster::new(1)).await;
    cluster.crash(1).await;
    damage(&cluster, 1);
    let error = cluster.start_at(crate::cluster::member(1)).await.unwrap_err();
    assert!(error.to_string().contains("the raft log is damaged"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_leader_replaces_its_damaged_snapshot_for_a_member_that_needs_it() {
    let mut cluster = Cluster::new(3);
    cluster.configure = |config| config.snapshot_every_entries = 20;
    cluster.start_all(3).await;
    let mut entries = Vec::new();
    let damages: [fn(&mut Vec<u8>); 2] = [|bytes| bytes[60] ^= 1, |bytes| bytes.truncate(60)];
    for damage in damages {
        let emptied = cluster.follower().await;
        cluster.crash(emptied).await;
        cluster.replace_disk(emptied);
        let leader = cluster.leader().await;
        // Stop right after a snapshot, so that the next regular one is far away.
        let before = cluster.status(leader).snapshot_index;
        while cluster.status(leader).last_log_index < before + 20 {
            entries.push(format!("entry {}", entries.len()));
            cluster.propose(leader, &entries[entries.len() - 1]).await.unwrap();
        }
        eventually("a snapshot and a purged log", || async {
            (cluster.status(leader).purged_index > before).then_some(())
        })
        .await;
        let disk = &cluster.disks[&leader];
        let snapshots = files(disk, &cluster.data_dir(leader).join("snapshots"));
        assert!(!snapshots.is_empty());
        for path in snapshots {
            disk.edit(&path, damage);
        }
        cluster.start(emptied).await;
        let expected: Vec<_> = entries.iter().map(String::as_str).collect();
        cluster.holds(emptied, &expected).await;
        cluster.voters(emptied, &[1, 2, 3]).await;
    }
    cluster.stop().await;
}
