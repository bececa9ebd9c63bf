//! Three nodes with a link, on a network in memory.

use super::clients::Clients;
use super::wire::{Remote, Wire};
use crate::world::assembly::settings;
use muster_link::{Link, Parts};
use muster_model::{Member, MemberId};
use muster_naming::Context;
use muster_naming::testing::Pushes;
use muster_net::connections::ConnectionList;
use muster_runtime::{Clock, Shutdown, Tasks};
use muster_server::core::{Core, World};
use muster_storage::testing::FaultyDisk;
use muster_transport::memory::Network;
use std::sync::Arc;
use std::time::Duration;

pub(super) struct Node {
    pub(super) core: Core,
    pub(super) link: Link,
    tasks: Tasks,
}

pub(super) struct Cluster {
    pub(super) network: Network,
    pub(super) clock: Clock,
    pub(super) remote: Arc<Remote>,
    pub(super) disks: [FaultyDisk; 3],
}

impl Cluster {
    pub(super) fn context(&self) -> Context {
        Context::unrestricted(self.clock.now(), self.clock.now() + Duration::from_secs(20))
    }

    /// Returns when the node serves clients.
    pub(super) async fn start(&self, id: u64, clients: Arc<Clients>) -> Arc<Node> {
        let members = [1, 2, 3].map(|id| Member {
            id: MemberId(id),
            client_address: format!("127.9.0.{id}:8848"),
            peer_address: format!("127.9.0.{id}:9849"),
        });
        let settings = settings(&members[id as usize - 1], &members).expect("the settings are right");
        let (tasks, disk) = (Tasks::new(Shutdown::new()), self.disks[id as usize - 1].mount());
        let transport = self.network.join(MemberId(id));
        let world = World {
            disk: Arc::new(disk.clone()),
            tables: Arc::new(disk),
            transport: transport.clone(),
            clock: self.clock.clone(),
            sink: Arc::new(Pushes::default()),
            connections: None,
            tasks: tasks.clone(),
            peer_tasks: tasks.clone(),
        };
        let core = Core::start(&settings, world).await.expect("the node starts");
        let loaded = core.loaded(Duration::from_millis(settings.leader_wait_ms)).await;
        let parts = Parts {
            naming: core.naming.clone(),
            configs: core.configs.clone(),
            auth: core.auth.clone(),
            persistent: core.persistent.clone(),
            connections: clients as Arc<dyn ConnectionList>,
            transport,
            eureka: Box::new(Vec::new),
            clock: self.clock.clone(),
            tls: Default::default(),
            network: Some(Arc::new(Wire(self.remote.clone()))),
        };
        let link = Link::open(parts, &tasks).await;
        loaded.open();
        Arc::new(Node { core, link, tasks })
    }

    pub(super) async fn kill(&self, id: u64, node: &Node) {
        self.network.leave(MemberId(id));
        self.disks[id as usize - 1].kill_process();
        node.tasks.shutdown().begin();
        node.core.consensus.stop().await;
    }
}
