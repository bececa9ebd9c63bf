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
fn nodes_can_go_back_until_a_write_needs_the_new_level() {
    let (old, new) = (Level::FIRST, Level::NEWEST);
    let disks: Vec<_> = (1..=3).map(FaultyDisk::new).collect();
    keep_to_one_thread(true);
    let is_refused = async |cores: &[Core]| {
        let refused = publish(&cores[0], "test/a").await.unwrap_err();
        assert!(
            refused.ends_with("upgrade member 3, which knows only level 1"),
            "{refused}"
        );
    };
    run(&disks, &[new, new, old], is_refused).unwrap();
    let sets_a_switch = async |cores: &[Core]| {
        let set = cores[0]
            .persistent
            .set_switch("test", Some("1".to_owned()), context(SOON).deadline);
        set.await.unwrap();
    };
    run(&disks, &[new, new, new], sets_a_switch).unwrap();
    run(&disks, &[new, new, old], is_refused).unwrap();
    let is_written = async |cores: &[Core]| {
        publish(&cores[0], "test/a").await.unwrap();
        // Until every node has it on its disk.
        tokio::time::sleep(Duration::from_secs(6)).await;
    };
    run(&disks, &[new, new, new], is_written).unwrap();
    let refused = run(&disks, &[new, new, old], async |_| {}).unwrap_err();
    assert!(refused.to_string().contains("feature level 2"), "{refused:#}");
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

#[test]
fn no_relaxed_name_reaches_a_member_of_level_6_or_ends_the_way_back() {
    let disks: Vec<_> = (1..=3).map(FaultyDisk::new).collect();
    keep_to_one_thread(true);
    let relaxed = service("Order Service");
    let is_refused = async |cores: &[Core]| {
        let (naming, context) = (&cores[0].naming, context(SOON));
        for kind in [Kind::Ephemeral, Kind::Persistent] {
            let added = instance(1, kind);
            naming
                .deregister(&context, &relaxed, &added.key, kind)
                .await
                .unwrap_err();
            let refused = naming.register(&context, &relaxed, added).await.unwrap_err();
            assert!(refused.to_string().contains("finish-upgrade"), "{refused}");
        }
        assert_eq!(cores[0].persistent.certain_level(), Level::SIXTH);
    };
    run(&disks, &[Level::NEWEST, Level::NEWEST, Level::SIXTH], is_refused).unwrap();
    let is_taken_after_the_upgrade = async |cores: &[Core]| {
        is_refused(cores).await;
        let (naming, context) = (&cores[0].naming, context(SOON));
        naming.finish_upgrade(&context).await.unwrap();
        naming
            .register(&context, &relaxed, instance(1, Kind::Ephemeral))
            .await
            .unwrap();
        tokio::time::sleep(SOON).await;
        assert_eq!(cores[2].naming.snapshot(&context, &relaxed).unwrap().instances.len(), 1);
    };
    run(&disks, &[Level::NEWEST; 3], is_taken_after_the_upgrade).unwrap();
}
