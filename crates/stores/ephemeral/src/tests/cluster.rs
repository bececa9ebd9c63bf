//! Test nodes, and helpers to build clusters.

use crate::replication::node::Node;
use crate::{Config, Ephemeral, Loading};
use muster_membership::Membership;
use muster_model::{ChangeSink, Host, Instance, InstanceKey, Kind, Member, MemberId, ServiceKey, Stamp, Trace};
use muster_runtime::{Clock, HybridClock, Shutdown, Tasks};
use muster_storage::{Disk, RealDisk};
use muster_transport::Transport;
use muster_transport::memory::Network;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

/// Records all notifications, and checks at each one that no guarded instance is missing.
#[derive(Default)]
pub(crate) struct Notified {
    changes: Mutex<Vec<(ServiceKey, Trace)>>,
    node: OnceLock<Weak<Node>>,
    guarded: Mutex<BTreeSet<u16>>,
    missed: Mutex<BTreeSet<u16>>,
    lease_changes: AtomicUsize,
}

impl ChangeSink for Notified {
    fn changed(&self, service: &ServiceKey, trace: Trace) {
        self.changes.lock().push((service.clone(), trace));
        let guarded = self.guarded.lock().clone();
        if let Some(node) = self.node.get().and_then(Weak::upgrade).filter(|_| !guarded.is_empty()) {
            let listed = node.store.instances(service).iter().map(|i| i.key.port).collect();
            self.missed.lock().extend(guarded.difference(&listed));
        }
    }

    fn leases_changed(&self, _service: &ServiceKey) {
        self.lease_changes.fetch_add(1, Ordering::Relaxed);
    }
}

impl Notified {
    pub(crate) fn count(&self) -> usize {
        self.changes.lock().len()
    }

    /// Returns the latest time of a change.
    pub(crate) fn latest(&self) -> Stamp {
        self.changes.lock().iter().map(|(_, trace)| trace.stamp).max().unwrap()
    }

    /// Returns how often lapsed leases were reported since the last call.
    pub(crate) fn take_lease_changes(&self) -> usize {
        self.lease_changes.swap(0, Ordering::Relaxed)
    }

    /// Checks from now on that each changed list contains these ports.
    pub(crate) fn guard(&self, ports: BTreeSet<u16>) {
        *self.guarded.lock() = ports;
    }

    /// Returns the guarded ports that were missing in some list.
    pub(crate) fn missed(&self) -> BTreeSet<u16> {
        self.missed.lock().clone()
    }
}

pub(crate) struct TestNode {
    pub(crate) id: u64,
    pub(crate) store: Ephemeral,
    pub(crate) membership: Membership,
    pub(crate) clock: Clock,
    pub(crate) notified: Arc<Notified>,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) tasks: Tasks,
}

pub(crate) fn service(name: &str) -> ServiceKey {
    ServiceKey::parse("public", "DEFAULT_GROUP", name).unwrap()
}

pub(crate) fn key(port: u16) -> InstanceKey {
    InstanceKey::new(Host::parse("10.1.0.1").unwrap(), port)
}

pub(crate) fn instance(port: u16) -> Instance {
    Instance::new(key(port), Kind::Ephemeral)
}

/// Returns an instance whose metadata contains these times, in milliseconds.
pub(crate) fn timed(port: u16, interval: u32, timeout: u32, delete: u32) -> Instance {
    let pairs = [
        ("preserved.heart.beat.interval", interval),
        ("preserved.heart.beat.timeout", timeout),
        ("preserved.ip.delete.timeout", delete),
    ];
    let mut instance = instance(port);
    instance.metadata = pairs
        .into_iter()
        .map(|(key, value)| (key.to_owned(), value.to_string()))
        .collect();
    instance
}

pub(crate) fn member(id: u64) -> Member {
    Member {
        id: MemberId(id),
        client_address: format!("10.0.0.{id}:8848"),
        peer_address: format!("10.0.0.{id}:9849"),
    }
}

/// Returns the system time in milliseconds. All nodes of a test use it, so their clocks agree whenever they start.
fn wall_ms() -> u64 {
    thread_local! {
        static START: tokio::time::Instant = tokio::time::Instant::now();
    }
    1_700_000_000_000 + START.with(tokio::time::Instant::elapsed).as_millis() as u64
}

pub(crate) fn start(network: &Network, id: u64, of: u64, config: Config) -> TestNode {
    start_on(Arc::new(RealDisk), network, id, of, config)
}

pub(crate) fn start_on(disk: Arc<dyn Disk>, network: &Network, id: u64, of: u64, config: Config) -> TestNode {
    start_with(disk, network.join(MemberId(id)), of, config)
}

pub(crate) fn start_with(disk: Arc<dyn Disk>, transport: Arc<dyn Transport>, of: u64, config: Config) -> TestNode {
    let clock = Clock::manual(wall_ms());
    let hybrid = HybridClock::new(clock.clone());
    let id = transport.local().0;
    let tasks = Tasks::new(Shutdown::new());
    let membership = Membership::start(
        muster_membership::Config::default(),
        member(id),
        (1..=of).map(member).collect(),
        transport.clone(),
        hybrid.clone(),
        &tasks,
    );
    membership.set_members((1..=of).map(member).collect());
    let notified = Arc::new(Notified::default());
    let store = Ephemeral::start_on(
        disk,
        config,
        membership.clone(),
        transport.clone(),
        hybrid,
        notified.clone(),
        &tasks,
    );
    let _ = notified.node.set(Arc::downgrade(&store.node));
    TestNode {
        id,
        store,
        membership,
        clock,
        notified,
        transport,
        tasks,
    }
}

pub(crate) async fn ready_cluster(network: &Network, of: u64) -> Vec<TestNode> {
    let nodes: Vec<_> = (1..=of).map(|id| start(network, id, of, Config::default())).collect();
    settle(&nodes).await;
    nodes
}

/// Waits until all nodes are ready and see each other.
pub(crate) async fn settle(nodes: &[TestNode]) {
    eventually("all are ready and alive", Duration::from_secs(10), || {
        nodes
            .iter()
            .all(|node| node.is_ready() && node.membership.view().living_peers().count() == nodes.len() - 1)
    })
    .await;
}

impl TestNode {
    pub(crate) fn is_ready(&self) -> bool {
        *self.store.loading().borrow() == Loading::Ready
    }

    pub(crate) fn register_all(&self, service: &ServiceKey, ports: impl IntoIterator<Item = u16>) {
        for port in ports {
            self.store.register(service, instance(port)).unwrap();
        }
    }

    pub(crate) fn ports(&self, service: &ServiceKey) -> Vec<u16> {
        self.store.instances(service).iter().map(|i| i.key.port).collect()
    }

    pub(crate) fn healthy(&self, service: &ServiceKey, port: u16) -> Option<bool> {
        self.store
            .instance(service, &key(port))
            .map(|instance| instance.healthy)
    }

    /// Stops at once without sending anything, like a killed process.
    pub(crate) fn kill(self, network: &Network) {
        network.leave(MemberId(self.id));
        self.tasks.shutdown().begin();
    }
}

pub(crate) async fn millis(ms: u64) {
    tokio::time::sleep(Duration::from_millis(ms)).await;
}

pub(crate) async fn seconds(seconds: u64) {
    millis(seconds * 1_000).await;
}

pub(crate) async fn eventually(what: &str, within: Duration, mut holds: impl FnMut() -> bool) {
    let deadline = tokio::time::Instant::now() + within;
    while !holds() {
        assert!(tokio::time::Instant::now() < deadline, "not within {within:?}: {what}");
        millis(10).await;
    }
}

/// Sends beats to one node every `every_ms` until the future is dropped.
pub(crate) async fn beats(store: Ephemeral, service: ServiceKey, ports: Vec<u16>, every_ms: u64) {
    loop {
        for port in &ports {
            store.beat(&service, &key(*port));
        }
        millis(every_ms).await;
    }
}

pub(crate) fn all_equal(nodes: &[TestNode]) -> bool {
    nodes
        .windows(2)
        .all(|pair| pair[0].store.digest() == pair[1].store.digest())
}
