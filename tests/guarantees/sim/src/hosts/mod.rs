//! Processes on hosts, for the worlds in which an operator moves, copies and replaces nodes. All of them share one runtime.

mod network;

pub(crate) use network::{Call, Network, Port};

use anyhow::Result;
use muster_consensus::Level;
use muster_model::{Member, MemberId};
use muster_naming::testing::Pushes;
use muster_runtime::{Clock, Shutdown, TaskKind, Tasks};
use muster_server::core::{Core, World};
use muster_server::settings::Settings;
use muster_storage::testing::FaultyDisk;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The last number of an IP address.
pub(crate) type Host = u64;

pub(crate) fn member(id: u64, host: Host) -> Member {
    Member {
        id: MemberId(id),
        client_address: format!("127.8.0.{host}:8848"),
        peer_address: format!("127.8.0.{host}:9849"),
    }
}

/// A node without listeners for clients.
pub(crate) struct Server {
    pub(crate) core: Core,
    pub(crate) port: Arc<Port>,
    disk: FaultyDisk,
    tasks: Tasks,
    is_open: Arc<AtomicBool>,
}

impl Server {
    pub(crate) async fn start(
        settings: &Settings,
        port: Arc<Port>,
        disk: &FaultyDisk,
        clock: &Clock,
        level: Level,
    ) -> Result<Self> {
        let (tasks, mount) = (Tasks::new(Shutdown::new()), disk.mount());
        let world = World {
            disk: Arc::new(mount.clone()),
            tables: Arc::new(mount),
            transport: port.clone(),
            clock: clock.clone(),
            sink: Arc::new(Pushes::default()),
            connections: None,
            tasks: tasks.clone(),
            peer_tasks: tasks.clone(),
        };
        let core = Core::start_at_level(settings, world, level).await.inspect_err(|_| {
            port.close();
            disk.kill_process();
            tasks.shutdown().begin();
        })?;
        let is_open = Arc::new(AtomicBool::new(false));
        let (opening, opened) = (core.clone(), is_open.clone());
        let leader_wait = Duration::from_millis(settings.leader_wait_ms);
        tasks.spawn_until_shutdown("opening", TaskKind::Contained, async move {
            opening.loaded(leader_wait).await.open();
            opened.store(true, Ordering::Release);
        });
        Ok(Self {
            core,
            port,
            disk: disk.clone(),
            tasks,
            is_open,
        })
    }

    pub(crate) fn serves(&self) -> bool {
        self.is_open.load(Ordering::Acquire) && self.core.naming.readiness().ready
    }

    /// Takes the network and the disk from the process at once. The returned future ends its remaining tasks.
    pub(crate) fn kill(&self) -> impl Future<Output = ()> + use<> {
        self.port.close();
        self.disk.kill_process();
        self.tasks.shutdown().begin();
        let consensus = self.core.consensus.clone();
        async move { consensus.stop().await }
    }
}
