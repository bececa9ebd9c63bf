//! A cluster whose nodes know different feature levels, in one thread.

use crate::cores::{NoClients, context, instance, service, settings};
use muster_consensus::Level;
use muster_model::{Kind, MemberId};
use muster_persistent::Transaction;
use muster_runtime::{Clock, Shutdown, Tasks, keep_to_one_thread};
use muster_server::core::{Core, World};
use muster_storage::testing::FaultyDisk;
use muster_transport::memory::Network;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Builder;

const SOON: Duration = Duration::from_secs(10);

/// Starts a node of each level, runs `check` when all are loaded, and cuts the power.
fn run(disks: &[FaultyDisk], levels: &[Level], check: impl AsyncFnOnce(&[Core])) -> anyhow::Result<()> {
    run_on(&Network::new(), disks, levels, check)
}

pub(crate) fn run_on(
    network: &Network,
    disks: &[FaultyDisk],
    levels: &[Level],
    check: impl AsyncFnOnce(&[Core]),
) -> anyhow::Result<()> {
    let runtime = Builder::new_current_thread().enable_time().start_paused(true).build()?;
    let ran = runtime.block_on(async {
        let mut cores = Vec::new();
        for ((id, disk), level) in (1..).zip(disks).zip(levels) {
            let (disk, tasks) = (Arc::new(disk.mount()), Tasks::new(Shutdown::new()));
            let world = World {
                disk: disk.clone(),
                tables: disk,
                transport: network.join(MemberId(id)),
                clock: Clock::manual(1_700_000_000_000),
                sink: Arc::new(NoClients),
                connections: None,
                tasks: tasks.clone(),
                peer_tasks: tasks,
            };
            let mut settings = settings(id, Path::new("/data"));
            settings.naming.relaxed_names = true;
            cores.push(Core::start_at_level(&settings, world, *level).await?);
        }
        for core in &cores {
            core.loaded(SOON).await.open();
        }
        check(&cores).await;
        Ok(())
    });
    disks.iter().for_each(FaultyDisk::lose_power);
    ran
}

async fn publish(core: &Core, key: &str) -> Result<(), String> {
    let put = Transaction::put_if(key.to_owned(), None, "1".into());
    let written = core.persistent.transact(put, context(SOON).deadline).await;
    written.map(drop).map_err(|error| error.to_string())
}

#[test]
fn nodes_can_go_back_until_the_upgrade_is_finished() {
    let (old, new) = (Level::PREVIOUS, Level::NEWEST);
    let disks: Vec<_> = (1..=3).map(FaultyDisk::new).collect();
    keep_to_one_thread(true);
    let finish = async |core: &Core| core.naming.finish_upgrade(&context(SOON)).await;
    let is_not_finished = async |cores: &[Core]| {
        let refused = finish(&cores[0]).await.unwrap_err().to_string();
        assert!(
            refused.ends_with("upgrade member 3, which knows only level 7"),
            "{refused}"
        );
    };
    run(&disks, &[new, new, old], is_not_finished).unwrap();
    let writes = async |cores: &[Core]| {
        publish(&cores[0], "test/a").await.unwrap();
        let (name, added) = (service("Order Service"), instance(1, Kind::Persistent));
        cores[1].naming.register(&context(SOON), &name, added).await.unwrap();
    };
    run(&disks, &[new, new, new], writes).unwrap();
    run(&disks, &[new, new, old], is_not_finished).unwrap();
    let is_finished = async |cores: &[Core]| {
        finish(&cores[0]).await.unwrap();
        // Until every node has it on its disk.
        tokio::time::sleep(Duration::from_secs(6)).await;
    };
    run(&disks, &[new, new, new], is_finished).unwrap();
    let refused = run(&disks, &[new, new, old], async |_| {}).unwrap_err();
    assert!(refused.to_string().contains("feature level 8"), "{refused:#}");
}

#[test]
fn a_new_cluster_has_the_newest_level_when_it_is_ready() {
    let disks: Vec<_> = (1..=3).map(FaultyDisk::new).collect();
    keep_to_one_thread(true);
    let is_newest = async |cores: &[Core]| {
        for core in cores {
            assert_eq!(core.consensus.status().levels.cluster, Level::NEWEST);
        }
    };
    run(&disks, &[Level::NEWEST; 3], is_newest).unwrap();
}
