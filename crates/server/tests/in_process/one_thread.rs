//! A cluster in one thread, with in-memory disks and an in-memory network. The simulation needs this.

use crate::cores::{NoClients, context, instance, service, settings};
use muster_model::{Kind, MemberId};
use muster_runtime::{Clock, Shutdown, Tasks, keep_to_one_thread};
use muster_server::core::{Core, World};
use muster_storage::testing::FaultyDisk;
use muster_transport::memory::Network;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};

const WRITTEN_WITHIN: Duration = Duration::from_secs(5);
const LEADER_WAIT: Duration = Duration::from_secs(10);

async fn cluster(disks: &[FaultyDisk], folder: &Path) -> Vec<Core> {
    let network = Network::new();
    let mut cores = Vec::new();
    for (id, disk) in (1..).zip(disks) {
        let disk = Arc::new(disk.mount());
        let tasks = Tasks::new(Shutdown::new());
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
        cores.push(Core::start(&settings(id, folder), world).await.unwrap());
    }
    for core in &cores {
        core.loaded(LEADER_WAIT).await.open();
    }
    cores
}

/// Waits until all nodes list the instances of both services.
async fn listed(cores: &[Core], within: Duration) {
    let found = |core: &Core, name: &str| {
        let list = core.naming.snapshot(&context(within), &service(name));
        list.expect("everything is allowed").instances.len()
    };
    let all = async {
        while !cores
            .iter()
            .all(|core| found(core, "kept") == 1 && found(core, "leased") == 1)
        {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(within, all).await.unwrap();
}

fn threads() -> usize {
    std::fs::read_dir("/proc/self/task").unwrap().count()
}

fn paused() -> Runtime {
    let mut builder = Builder::new_current_thread();
    builder.enable_time().start_paused(true).build().unwrap()
}

#[test]
fn a_cluster_in_one_thread_keeps_its_data_when_all_nodes_lose_power() {
    // The test counts the threads of its process, so no other test may run in that process.
    if !std::env::args().any(|argument| argument == "--exact") {
        let name = "one_thread::a_cluster_in_one_thread_keeps_its_data_when_all_nodes_lose_power";
        let alone = std::process::Command::new(std::env::current_exe().unwrap())
            .args([name, "--exact"])
            .output();
        let printed = String::from_utf8(alone.unwrap().stdout).unwrap();
        return assert!(printed.contains("ok. 1 passed"), "{printed}");
    }
    let folder = tempfile::tempdir().unwrap();
    let disks: Vec<_> = (1..=3).map(FaultyDisk::new).collect();
    let before = threads();
    keep_to_one_thread(true);
    let runtime = paused();
    runtime.block_on(async {
        let cores = cluster(&disks, folder.path()).await;
        let naming = &cores[1].naming;
        naming
            .register(
                &context(WRITTEN_WITHIN),
                &service("kept"),
                instance(80, Kind::Persistent),
            )
            .await
            .unwrap();
        naming
            .register(
                &context(WRITTEN_WITHIN),
                &service("leased"),
                instance(80, Kind::Ephemeral),
            )
            .await
            .unwrap();
        listed(&cores, Duration::from_secs(5)).await;
        // Wait for the next checkpoint and the next snapshot file.
        tokio::time::sleep(Duration::from_secs(6)).await;
        assert_eq!(threads(), before);
    });
    disks.iter().for_each(FaultyDisk::lose_power);
    drop(runtime);
    paused().block_on(async {
        let cores = cluster(&disks, folder.path()).await;
        listed(&cores, Duration::from_secs(1)).await;
        assert_eq!(threads(), before);
    });
    keep_to_one_thread(false);
    assert_eq!(
        std::fs::read_dir(folder.path()).unwrap().count(),
        0,
        "nothing is written to the real disk"
    );
}
