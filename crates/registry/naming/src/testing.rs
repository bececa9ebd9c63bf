//! [`Naming`] over the real stores in memory, for tests of this crate and of the dialects. There is no Raft, no peer and no
//! disk.
//!
//! ```no_run
//! # async fn demo() {
//! use muster_model::Kind;
//! use muster_naming::testing::{Testbed, instance, service};
//! let bed = Testbed::start();
//! let one = instance("10.0.0.1:80", Kind::Ephemeral);
//! bed.naming.register(&bed.context(), &service("s"), one).await.unwrap();
//! bed.set_leader(false); // persistent writes now fail with `NoLeader`
//! # }
//! ```
//!
//! A test bed restricts its process to loopback, so a test may register any address: no health check, push or call goes there.
//!
//! An ephemeral instance without beats expires after 30 s, also in tests that pause time. See [`Testbed::disable_expiry`].

use crate::probes::Limits;
use crate::read_model::ReadModel;
use crate::{Changes, Components, Config, Context, MemberChange, Naming, RaftGroup, Rights, Unrestricted};
use muster_consensus::{MemberChangeError, ProposeError, RaftMember, Role, Status};
use muster_egress::Allowlist;
use muster_ephemeral::{Ephemeral, Rules};
use muster_membership::{MemberView, Membership, View};
use muster_model::{
    Access, ChangeId, ChangeSink, Host, Instance, InstanceChange, InstanceEdit, InstanceKey, Kind, Member, MemberId,
    Permissions, Principal, Renders, Resource, ServiceKey, ServiceSnapshot, Stamp, Trace,
};
use muster_persistent::Persistent;
use muster_persistent::testing::InstantGroup;
use muster_push::{Delivery, Push, SendOutcome, Sink, Snapshots, SubscriptionKey};
use muster_runtime::{Clock, HybridClock, Shutdown, Tasks};
use muster_transport::memory::Network;
use parking_lot::Mutex;
use std::collections::HashSet;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// Maximum number of ephemeral instances in a [`Testbed`].
const INSTANCES_MAX: usize = 10_000;

/// Creates the `Push` of a test bed.
pub type MakePush = Box<dyn FnOnce(WeakChanges, &Tasks) -> Push>;

/// Like [`Changes`], without keeping the read model alive. A process can create thousands of test beds, and each must be
/// freed when it is dropped.
#[derive(Clone)]
pub struct WeakChanges(Weak<ReadModel>);

impl ChangeSink for WeakChanges {
    fn changed(&self, service: &ServiceKey, trace: Trace) {
        if let Some(model) = self.0.upgrade() {
            model.mark(service, Some(trace));
        }
    }

    fn deleted(&self, service: &ServiceKey) {
        if let Some(model) = self.0.upgrade() {
            model.delete(service);
        }
    }

    fn instance_changed(&self, change: &InstanceChange) {
        if let Some(model) = self.0.upgrade() {
            model.remember(change);
        }
    }

    fn leases_changed(&self, service: &ServiceKey) {
        if let Some(model) = self.0.upgrade() {
            model.mark(service, None);
        }
    }
}

impl Snapshots for WeakChanges {
    fn newest(&self, service: &ServiceKey) -> Arc<ServiceSnapshot> {
        let unknown = || {
            Arc::new(ServiceSnapshot {
                key: service.clone(),
                revision: 0,
                stamp_ms: 0,
                exists: false,
                instances: Box::default(),
                withheld: muster_model::Withheld::default(),
                settings: Arc::default(),
                trace: None,
                renders: Renders::default(),
            })
        };
        self.0.upgrade().map_or_else(unknown, |model| model.snapshot(service))
    }

    fn may_mislead(&self, list: &ServiceSnapshot, polled: Option<Instant>, has_own_list: bool) -> bool {
        let model = self.0.upgrade();
        model.is_some_and(|model| Changes(model).may_mislead(list, polled, has_own_list))
    }
}

/// What to create a [`Testbed`] with. `Default` is right for most tests.
#[derive(Default)]
pub struct Parts {
    pub config: Config,
    pub clock: Clock,
    /// Without it, [`Testbed::pushes`] records the pushes.
    pub push: Option<MakePush>,
    /// Without it, this node is the only member.
    pub membership: Option<Membership>,
    /// Without it, everybody may do everything.
    pub rights: Option<Arc<dyn Rights>>,
}

/// A [`Naming`], and the means to change what is behind it.
pub struct Testbed {
    pub naming: Naming,
    /// The read model, as the stores and `push` see it.
    pub changes: Changes,
    pub tasks: Tasks,
    pub clock: Clock,
    pub hybrid: HybridClock,
    /// The stores. Writing to them directly is what other members do.
    pub ephemeral: Ephemeral,
    pub persistent: Persistent,
    /// Empty if [`Parts::push`] was given.
    pub pushes: Arc<Pushes>,
    pub group: Arc<TestGroup>,
}

impl Testbed {
    /// Must be called within a tokio runtime, because it starts tasks.
    pub fn start() -> Self {
        Self::start_with(Parts::default())
    }

    pub fn start_with(parts: Parts) -> Self {
        Self::start_probing(parts, Limits::default())
    }

    pub(crate) fn start_probing(parts: Parts, limits: Limits) -> Self {
        muster_egress::restrict(Allowlist::loopback());
        let Parts {
            config,
            clock,
            push,
            membership,
            rights,
        } = parts;
        let tasks = Tasks::new(Shutdown::new());
        let hybrid = HybridClock::new(clock.clone());
        let changes = Changes::new(config, hybrid.clone());
        let weak = WeakChanges(Arc::downgrade(&changes.0));
        let pushes = Arc::new(Pushes::default());
        let push = match push {
            Some(make) => make(weak.clone(), &tasks),
            None => {
                let config = muster_push::Config::default();
                let push = Push::start(config, Arc::new(weak.clone()), pushes.clone(), clock.clone(), &tasks);
                *pushes.push.lock() = Some(push.clone());
                push.open();
                push
            }
        };
        let membership = membership.unwrap_or_else(|| only_member(MemberId(1), &clock));
        let local = membership.view().local;
        let ephemeral = Ephemeral::start(
            muster_ephemeral::Config {
                instances_max: INSTANCES_MAX,
                ..muster_ephemeral::Config::default()
            },
            // The store is alone whatever `membership` says, so that it is loaded at once.
            only_member(local, &clock),
            Network::new().join(local),
            hybrid.clone(),
            Arc::new(weak.clone()),
            &tasks,
        );
        let (persistent, log) = InstantGroup::open(hybrid.clone(), Arc::new(weak));
        let group = Arc::new(TestGroup {
            log,
            panics: AtomicBool::new(false),
            status: Mutex::new(leader_of_one(local)),
        });
        let components = Components {
            ephemeral: ephemeral.clone(),
            persistent: persistent.clone(),
            membership,
            consensus: group.clone(),
            push,
            rights: rights.unwrap_or_else(|| Arc::new(Unrestricted)),
        };
        let naming = Naming::start_with(changes.clone(), components, limits, &tasks);
        naming.standing().note_started();
        Self {
            naming,
            changes,
            tasks,
            clock,
            hybrid,
            ephemeral,
            persistent,
            pushes,
            group,
        }
    }

    /// A request that was received now and waits for three seconds.
    pub fn context(&self) -> Context {
        let received = self.clock.now();
        Context::unrestricted(received, received + Duration::from_secs(3))
    }

    /// Returns the current list of a service.
    pub fn snapshot(&self, service: &ServiceKey) -> Arc<ServiceSnapshot> {
        self.naming
            .snapshot(&self.context(), service)
            .expect("everything is allowed")
    }

    /// Registers an instance that has nothing but an address.
    pub async fn register(&self, context: &Context, service: &ServiceKey, address: &str, kind: Kind) {
        let registered = self.naming.register(context, service, instance(address, kind)).await;
        registered.expect("the test bed accepts it");
    }

    /// Sets whether there is a Raft leader. Without one, persistent writes fail with `NoLeader`.
    pub fn set_leader(&self, exists: bool) {
        let waited = Duration::from_secs(3);
        self.set_status(|status| status.leader = exists.then_some(MemberId(1)));
        self.refuse_writes((!exists).then_some(ProposeError::NoLeader { waited }));
    }

    /// Sets the error of all further persistent writes and read barriers. `None` lets them succeed again.
    pub fn refuse_writes(&self, error: Option<ProposeError>) {
        self.group.log.refuse_with(error);
    }

    /// Makes the node not ready for this reason. `None` makes it ready again.
    pub fn set_loading(&self, reason: Option<&str>) {
        self.set_status(|status| status.fatal = reason.map(str::to_owned));
    }

    /// Changes what the Raft group reports as its status.
    pub fn set_status(&self, change: impl FnOnce(&mut Status)) {
        let mut status = self.group.status.lock();
        change(&mut status);
        self.group.log.set_has_leader(status.leader.is_some());
        drop(status);
        self.naming.standing().publish();
    }

    /// Marks an ephemeral instance healthy or unhealthy.
    pub fn set_health(&self, service: &ServiceKey, key: &InstanceKey, healthy: bool) {
        let edit = InstanceEdit {
            healthy: Some(healthy),
            ..InstanceEdit::default()
        };
        self.ephemeral.edit(service, key, edit).expect("the instance is listed");
    }

    /// Lets ephemeral instances live without beats.
    pub fn disable_expiry(&self) {
        self.ephemeral.set_rules(Rules {
            expiry: false,
            ..Rules::default()
        });
    }

    /// Registers an ephemeral instance again with a lease of one second, and waits until it has expired.
    pub async fn expire(&self, service: &ServiceKey, key: &InstanceKey) {
        let mut short = Instance::new(key.clone(), Kind::Ephemeral);
        let times = ["heart.beat.interval", "heart.beat.timeout", "ip.delete.timeout"];
        let times = times.map(|name| (format!("preserved.{name}"), "1000".to_owned()));
        short.metadata = times.into_iter().collect();
        self.ephemeral.register(service, short).expect("there is room");
        while self.ephemeral.instance(service, key).is_some() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Registers ephemeral instances until no more are accepted.
    pub fn fill(&self) {
        let mut ports = (1..=u16::MAX).map(|port| instance(&format!("10.255.255.255:{port}"), Kind::Ephemeral));
        while let Some(Ok(_)) = ports.next().map(|one| self.ephemeral.register(&service("filler"), one)) {}
    }

    /// Returns all subscriptions.
    pub fn subscriptions(&self) -> HashSet<SubscriptionKey> {
        let subscriptions = self.naming.push().subscriptions(&|_| true).into_iter();
        subscriptions.map(|listed| (*listed.key).clone()).collect()
    }
}

impl Drop for Testbed {
    fn drop(&mut self) {
        self.tasks.shutdown().begin();
        // They own each other.
        self.pushes.push.lock().take();
    }
}

/// Records the pushed snapshots, and answers probes at once.
#[derive(Default)]
pub struct Pushes {
    taken: Mutex<Vec<Arc<ServiceSnapshot>>>,
    push: Mutex<Option<Push>>,
}

impl Pushes {
    /// Returns the pushes since the last call.
    pub fn take(&self) -> Vec<Arc<ServiceSnapshot>> {
        std::mem::take(&mut self.taken.lock())
    }
}

impl Sink for Pushes {
    fn deliver(&self, delivery: &Delivery) -> SendOutcome {
        self.taken.lock().push(delivery.snapshot.clone());
        SendOutcome::sent(0)
    }

    fn probe(&self, address: SocketAddr, token: u64) {
        if let Some(push) = self.push.lock().clone() {
            push.acked(token, address);
        }
    }
}

/// Remembers the changes that requests make, as operators see them.
#[derive(Default)]
pub struct Auditor(Mutex<Vec<String>>);

impl Auditor {
    /// Returns the changes since the last call.
    pub fn take(&self) -> Vec<String> {
        std::mem::take(&mut self.0.lock())
    }
}

impl Rights for Auditor {
    fn permissions(&self, principal: &Principal) -> Option<Arc<Permissions>> {
        Unrestricted.permissions(principal)
    }

    fn changes(&self) -> watch::Receiver<u64> {
        Unrestricted.changes()
    }

    fn record(&self, _: &Context, _: Access, _: Resource<'_>) {}

    fn record_change(&self, context: &Context, change: &str, resource: &str, is_done: bool) {
        let (principal, outcome) = (&context.caller.principal, if is_done { "done" } else { "failed" });
        self.0
            .lock()
            .push(format!("{principal}: {change} {resource}: {outcome}"));
    }
}

/// A Raft group of one member, whose status is what the test says.
pub struct TestGroup {
    pub log: Arc<InstantGroup>,
    /// Lets [`RaftGroup::transfer_leader`] panic, to test what a dialect answers when its handler panics.
    pub panics: AtomicBool,
    status: Mutex<Status>,
}

fn fixed_members<T: Send + 'static>() -> MemberChange<'static, T> {
    let refused = MemberChangeError::Refused("the members of a test group cannot change".to_owned());
    Box::pin(std::future::ready(Err(refused)))
}

impl RaftGroup for TestGroup {
    fn status(&self) -> Status {
        self.status.lock().clone()
    }

    fn check_disk(&self, _deadline: Instant) -> std::pin::Pin<Box<dyn Future<Output = ()> + Send + '_>> {
        Box::pin(std::future::ready(()))
    }

    fn add_member(&self, _member: Member, _deadline: Instant) -> MemberChange<'_, ()> {
        fixed_members()
    }

    fn remove_member(&self, _member: MemberId, _deadline: Instant) -> MemberChange<'_, ()> {
        fixed_members()
    }

    fn transfer_leader(&self, _to: Option<MemberId>, _deadline: Instant) -> MemberChange<'_, MemberId> {
        assert!(!self.panics.load(Ordering::Relaxed), "on purpose");
        fixed_members()
    }

    fn give_up_writes(&self, _deadline: Instant) -> MemberChange<'_, ()> {
        fixed_members()
    }
}

fn member(id: MemberId) -> Member {
    Member {
        id,
        client_address: "127.0.0.1:8848".to_owned(),
        peer_address: "127.0.0.1:9849".to_owned(),
    }
}

fn leader_of_one(id: MemberId) -> Status {
    Status {
        role: Role::Leader,
        term: 1,
        leader: Some(id),
        last_log_index: 0,
        committed_index: 0,
        applied_index: 0,
        snapshot_index: 0,
        purged_index: 0,
        quorum_silent: None,
        members: vec![RaftMember {
            member: member(id),
            voter: true,
            matched_index: None,
        }],
        initialized: true,
        disputed: false,
        in_doubt: false,
        diverged_states: 0,
        levels: muster_consensus::LevelStatus::default(),
        health: muster_consensus::Health::default(),
        fatal: None,
    }
}

fn only_member(id: MemberId, clock: &Clock) -> Membership {
    members(&[id], clock)
}

/// A membership of living members that never changes. The first one is this node.
pub fn members(ids: &[MemberId], clock: &Clock) -> Membership {
    let alive = |id: &MemberId| MemberView {
        member: member(*id),
        alive: true,
        ready: true,
        is_behind: false,
        last_seen: None,
        skew_ms: 0,
    };
    Membership::fixed(View {
        local: ids[0],
        members: ids.iter().map(alive).collect(),
        belongs: true,
        quorum: true,
        epoch: 1,
        since: clock.now(),
    })
}

/// A membership in which this node, member 1, has lost both other members at `since`.
pub fn without_majority(since: Instant, clock: &Clock) -> Membership {
    let mut view = View::clone(&members(&[1, 2, 3].map(MemberId), clock).view());
    for other in &mut view.members[1..] {
        other.alive = false;
        other.last_seen = Some(since);
    }
    view.quorum = false;
    view.since = since;
    Membership::fixed(view)
}

/// A service of the public namespace and the default group.
pub fn service(name: &str) -> ServiceKey {
    service_in("public", "DEFAULT_GROUP", name)
}

pub fn service_in(namespace: &str, group: &str, name: &str) -> ServiceKey {
    ServiceKey::parse(namespace, group, name).expect("valid names")
}

/// An instance key from `host:port`.
pub fn key(address: &str) -> InstanceKey {
    let (host, port) = address.rsplit_once(':').expect("host:port");
    InstanceKey::new(Host::parse(host).expect("a host"), port.parse().expect("a port"))
}

/// An enabled, healthy instance of weight 1 at `host:port`.
pub fn instance(address: &str, kind: Kind) -> Instance {
    Instance::new(key(address), kind)
}

/// A change at the hybrid time `stamp`.
pub fn trace(stamp: u64) -> Trace {
    let (stamp, now) = (Stamp(stamp), Clock::system().now());
    Trace {
        id: ChangeId::Ephemeral {
            stamp,
            origin: MemberId(1),
        },
        stamp,
        received: now,
        applied: now,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_node_that_falls_behind_distrusts_its_permissions_before_its_standing_is_published() {
        let bed = Testbed::start();
        assert!(bed.naming.conduct().authorizes);
        bed.group.status.lock().health.is_behind = true;
        assert!(!bed.naming.conduct().authorizes);
    }
}
