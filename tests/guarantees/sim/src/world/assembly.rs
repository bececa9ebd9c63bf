//! Builds the parts of a node on the simulated disk and network, and connects them as the product does.

use super::timing::Timing;
use crate::listeners::Listeners;
use anyhow::Context;
use muster_consensus::{Level, Role};
use muster_model::Member;
use muster_runtime::{Clock, Shutdown, TaskKind, Tasks};
use muster_server::core::{Core, World};
use muster_server::settings::{Layers, Settings};
use muster_storage::testing::FaultyDisk;
use muster_storage::{DataFolder, Keys};
use muster_transport::Transport;
use std::sync::Arc;
use std::time::Duration;

/// The entries between two snapshots. There are few, so that a member needs a snapshot after a short absence.
const SNAPSHOT_EVERY_ENTRIES: &str = "60";

/// What is needed to build a node.
pub(super) struct Given {
    pub(super) member: Member,
    pub(super) founders: Vec<Member>,
    pub(super) level: Level,
    pub(super) timing: Timing,
    pub(super) disk: FaultyDisk,
    pub(super) keys: Keys,
    pub(super) clock: Clock,
    pub(super) transport: Arc<dyn Transport>,
    pub(super) listeners: Arc<Listeners>,
}

/// The parts of a running node.
pub struct Parts {
    pub core: Core,
    tasks: Tasks,
}

impl Parts {
    /// Returns why the node cannot continue. `Core::fails` waits for this.
    pub(super) fn failure(&self) -> Option<String> {
        let status = self.core.consensus.status();
        if let Some(fatal) = status.fatal {
            return Some(fatal);
        }
        if status.role == Role::Stopped {
            return Some("consensus has stopped".into());
        }
        self.tasks
            .shutdown()
            .has_begun()
            .then(|| "a task that the node needs has failed".into())
    }
}

/// The default settings, except for the folder, the snapshots and health checks.
pub(crate) fn settings(member: &Member, founders: &[Member]) -> anyhow::Result<Settings> {
    let text = |member: &Member| format!("{}@{}", member.id, member.client_address);
    let mut members: Vec<&Member> = founders.iter().collect();
    if !founders.contains(member) {
        members.push(member);
    }
    let listed = members.into_iter().map(text).collect::<Vec<_>>().join(",");
    let layers = Layers::default()
        .flag("--id", "id", &member.id.to_string())
        .flag("--listen", "listen", &member.client_address)
        .flag("--data-dir", "data_dir", "/data")
        .flag("--members", "members", &listed)
        // The simulated network has no TLS.
        .flag("", "access.mode", "open")
        .flag("", "raft.snapshot_every_entries", SNAPSHOT_EVERY_ENTRIES);
    let mut settings = layers.load()?;
    // A node names a member to its clients only if it may call that address. Calls between members use the simulated network.
    let allowed = ["127.0.0.0/8", "::1", "localhost", "10.0.0.0/24"].map(str::to_owned);
    muster_egress::restrict(muster_egress::Allowlist::parse(&allowed)?);
    // Health checks use real sockets. No instance has this address, so none is checked, even if its service has lost its settings.
    settings.naming.probe_networks = vec!["127.0.0.254/32".to_owned()];
    Ok(settings)
}

pub(super) async fn start(given: Given) -> anyhow::Result<Parts> {
    let Given {
        member,
        founders,
        level,
        timing,
        disk,
        keys,
        clock,
        transport,
        listeners,
    } = given;
    let mut settings = settings(&member, &founders).context("settings")?;
    timing.apply(&mut settings)?;
    let tasks = Tasks::new(Shutdown::new());
    let folder = DataFolder::new(Arc::new(disk.clone()), Arc::new(disk), &settings.data_dir, keys);
    folder.convert()?;
    let world = World {
        disk: folder.disk,
        tables: folder.tables,
        transport,
        clock,
        sink: listeners.clone(),
        connections: Some(listeners.connections.clone()),
        tasks: tasks.clone(),
        peer_tasks: tasks.clone(),
    };
    let core = Core::start_at_level(&settings, world, level).await?;
    let move_timeout = Duration::from_millis(settings.grpc.move_timeout_ms);
    listeners.join(core.naming.clone(), core.configs.clone(), move_timeout, &tasks);
    let opening = core.clone();
    let leader_wait = Duration::from_millis(settings.leader_wait_ms);
    tasks.spawn("opening", TaskKind::Critical, async move {
        let loaded = opening.loaded(leader_wait).await;
        opening.balance();
        listeners.open();
        loaded.open();
    });
    Ok(Parts { core, tasks })
}
