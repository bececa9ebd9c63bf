//! The handle to the store. It makes the writes of clients, and passes them on to the other members and to subscribers.

use crate::brake::HOLD_MS;
use crate::config::{Config, Rules};
use crate::error::Error;
use crate::expiry;
use crate::metrics;
use crate::replication::anti_entropy::{self, InFlight};
use crate::replication::differences::{self, Difference};
use crate::replication::node::{Loading, Node, Stage};
use crate::replication::peers::Peer;
use crate::replication::{beats, initial_sync, renewals, sender, snapshot_file, wrong_versions};
use crate::store::Applied;
use crate::store::digest::minute_of;
use crate::store::lease::asks_for_short_lease;
use crate::store::local_writes::Beat;
use crate::store::record::{Holder, Version, key_hash};
use crate::suspicion::Suspicion;
use muster_membership::Membership;
use muster_model::{ChangeId, ChangeSink, Instance, InstanceEdit, InstanceKey, Kind, MemberId, ServiceKey, Stamp};
use muster_runtime::{HybridClock, TaskKind, Tasks};
use muster_storage::{Disk, RealDisk};
use muster_transport::Transport;
use std::cell::LazyCell;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// The handle to the store. Cheap to clone.
#[derive(Clone)]
pub struct Ephemeral {
    pub(crate) node: Arc<Node>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Counts {
    pub services: usize,
    pub instances: usize,
    pub tombstones: usize,
    /// Instances that this node is responsible for. Up to some seconds old.
    pub responsible: usize,
    /// Instances of the whole cluster whose removal is held, because many have fallen silent together.
    pub held: usize,
}

/// What keeps an instance listed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LeaseStatus {
    /// The time since the last beat, in milliseconds. Beats at other members are reported here every second.
    pub idle_ms: u64,
    /// The time without a beat after which the instance is unhealthy.
    pub timeout_ms: u64,
    /// The time without a beat after which the instance is removed.
    pub delete_ms: u64,
    /// The member whose client connection is the lease. No beats are needed then.
    pub connected_to: Option<MemberId>,
    /// The instance is unhealthy because there were no beats, or because its client does not answer.
    pub is_silent: bool,
    /// The lease has ended, but the removal is held for this time at most, in milliseconds, because many instances have
    /// fallen silent together.
    pub held_ms: Option<u64>,
    /// When the instance was last registered, edited, or marked healthy or unhealthy, in milliseconds since the Unix epoch.
    pub changed_ms: u64,
}

impl Ephemeral {
    /// Starts the store and its tasks. It loads the state of the other members first; [`Ephemeral::loading`] tells when
    /// it is ready. `changes` is called after each change of a service's list.
    pub fn start(
        config: Config,
        membership: Membership,
        transport: Arc<dyn Transport>,
        hybrid: HybridClock,
        changes: Arc<dyn ChangeSink>,
        tasks: &Tasks,
    ) -> Self {
        Self::start_on(
            Arc::new(RealDisk),
            config,
            membership,
            transport,
            hybrid,
            changes,
            tasks,
        )
    }

    /// As [`Ephemeral::start`], with the snapshot file on the given disk.
    pub fn start_on(
        disk: Arc<dyn Disk>,
        config: Config,
        membership: Membership,
        transport: Arc<dyn Transport>,
        hybrid: HybridClock,
        changes: Arc<dyn ChangeSink>,
        tasks: &Tasks,
    ) -> Self {
        metrics::register();
        let node = Arc::new(Node::new(
            disk,
            config,
            membership,
            transport,
            hybrid,
            changes,
            tasks.clone(),
        ));
        update_peers(&node);
        sender::serve(&node);
        beats::serve(&node);
        renewals::serve(&node);
        anti_entropy::serve(&node);
        initial_sync::serve(&node);
        let view = node.membership.view();
        if view.belongs && view.members.len() <= 1 && node.config.snapshot_dir.is_none() {
            node.set_stage(Stage::Ready);
        }
        tasks.spawn_until_shutdown("ephemeral-load", TaskKind::Critical, initial_sync::run(node.clone()));
        tasks.spawn_until_shutdown("ephemeral-members", TaskKind::Critical, watch_members(node.clone()));
        tasks.spawn("ephemeral-keep", TaskKind::Critical, expiry::run(node.clone()));
        tasks.spawn_until_shutdown(
            "ephemeral-versions",
            TaskKind::Critical,
            wrong_versions::run(node.clone()),
        );
        if node.config.snapshot_dir.is_some() {
            tasks.spawn("ephemeral-warm", TaskKind::Critical, snapshot_file::run(node.clone()));
        }
        Self { node }
    }

    /// Adds or replaces an instance and starts its lease. From now on beats renew the lease, even if it was a
    /// connection before. If the instance is listed already with the same content, only its lease is renewed, and the result
    /// is `None`.
    ///
    /// # Errors
    /// [`Error::Full`].
    pub fn register(&self, service: &ServiceKey, mut instance: Instance) -> Result<Option<ChangeId>, Error> {
        instance.kind = Kind::Ephemeral;
        let received = self.node.clock.instant();
        let now = self.node.clock.at(received);
        if asks_for_short_lease(&instance) && self.node.short_lease_warning.is_due(now) {
            tracing::warn!(
                %service,
                instance = %instance.key,
                "the metadata of an instance asks for a lease below one second: one second is used"
            );
        }
        let was_lapsed = self.node.lapses.find(service, &instance.key).is_some();
        let applied = self.node.store.register(service, instance, now)?;
        self.report_renewal(service, was_lapsed);
        Ok(self.replicate(applied, received))
    }

    /// Removes an instance. Returns `None` if it was not listed.
    ///
    /// This also removes an instance that a living connection publishes. It stays removed until a client publishes it
    /// again.
    pub fn deregister(&self, service: &ServiceKey, key: &InstanceKey) -> Option<ChangeId> {
        let received = self.node.clock.instant();
        let applied = self.node.store.deregister(service, key, self.node.clock.at(received));
        self.replicate(applied, received)
    }

    /// Renews a lease. An unhealthy instance becomes healthy at once, unless a connection is its lease: then its client
    /// decides whether it is healthy.
    pub fn beat(&self, service: &ServiceKey, key: &InstanceKey) -> Beat {
        let received = self.node.clock.instant();
        let (beat, applied) = self.node.store.beat(service, key, self.node.clock.at(received));
        self.report_renewal(service, self.node.lapses.find(service, key).is_some());
        self.replicate(applied, received);
        beat
    }

    /// The renewal of a lapsed lease may write nothing, but lists must show at once that the client lives (G5).
    pub(crate) fn report_renewal(&self, service: &ServiceKey, was_lapsed: bool) {
        if was_lapsed {
            self.node.changes.leases_changed(service);
        }
    }

    /// Changes a listed instance. Returns `None` if it already is as `edit` says.
    ///
    /// # Errors
    /// [`Error::InstanceNotFound`].
    pub fn edit(&self, service: &ServiceKey, key: &InstanceKey, edit: InstanceEdit) -> Result<Option<ChangeId>, Error> {
        self.edit_if(service, key, edit, |_| true)
    }

    /// As [`Ephemeral::edit`], if `is_meant` accepts the instance. No other write at this node comes between the two.
    ///
    /// # Errors
    /// [`Error::InstanceNotFound`], also if the instance is not accepted.
    pub fn edit_if(
        &self,
        service: &ServiceKey,
        key: &InstanceKey,
        edit: InstanceEdit,
        is_meant: impl FnOnce(&Instance) -> bool,
    ) -> Result<Option<ChangeId>, Error> {
        let received = self.node.clock.instant();
        let applied = self.node.store.edit(service, key, &edit, is_meant)?;
        Ok(self.replicate(applied, received))
    }

    /// Passes a write on. Returns the id of the change, if the list of the service has changed.
    fn replicate(&self, applied: Option<Applied>, received: Instant) -> Option<ChangeId> {
        let applied = applied?;
        self.node.replicate(std::slice::from_ref(&applied), received);
        Some(applied.change?.id)
    }

    pub fn instance(&self, service: &ServiceKey, key: &InstanceKey) -> Option<Arc<Instance>> {
        self.node.store.instance(service, key)
    }

    /// Whether an instance with this key is listed, or has a tombstone.
    pub fn knows_key(&self, service: &ServiceKey, key: &InstanceKey) -> bool {
        let record = self.node.store.record(key_hash(service, key));
        record.is_some_and(|record| record.is(service, key))
    }

    /// Whether this node knows a write to an instance, or a later one to the same instance. Members forget removed instances after
    /// some minutes, so a write that is older than that counts as known.
    pub fn knows_write(&self, service: &ServiceKey, key: &InstanceKey, stamp: Stamp, origin: MemberId) -> bool {
        let store = &self.node.store;
        match store.record(key_hash(service, key)) {
            Some(record) => record.is(service, key) && record.version() >= Version { stamp, origin },
            None => minute_of(stamp) < store.first_compared_minute(),
        }
    }

    /// Returns what keeps an instance listed.
    pub fn lease(&self, service: &ServiceKey, key: &InstanceKey) -> Option<LeaseStatus> {
        let record = self.node.store.record(key_hash(service, key))?;
        let lease = &record.lease;
        let idle_ms = self.node.clock.now().since_ms(lease.last_seen());
        let is_held = idle_ms > lease.delete_ms() && lease.is_removal_held();
        (record.is(service, key) && record.is_listed()).then(|| LeaseStatus {
            idle_ms,
            timeout_ms: lease.timeout_ms(),
            delete_ms: lease.delete_ms(),
            connected_to: record.held_by().map(Holder::member),
            is_silent: record.is_timed_out(),
            held_ms: is_held.then(|| (lease.delete_ms() + HOLD_MS).saturating_sub(idle_ms)),
            changed_ms: record.version().stamp.millis(),
        })
    }

    /// Returns all instances of a service, including disabled and unhealthy ones, sorted by key.
    pub fn instances(&self, service: &ServiceKey) -> Vec<Arc<Instance>> {
        self.node.store.instances(service)
    }

    /// Returns the positions in `list` of this store's instances whose clients may be dead, in ascending order.
    pub fn suspicions(&self, service: &ServiceKey, list: &[Arc<Instance>]) -> Vec<(usize, Suspicion)> {
        let has_lapses = self.node.lapses.has_any_in(service);
        // Every change of a list comes here, and nearly all instances are healthy.
        let may_be_suspected = |it: &Instance| it.kind == Kind::Ephemeral && (has_lapses || !it.healthy);
        let now = LazyCell::new(|| self.node.clock.now());
        let suspicion_of = |(at, instance): (usize, &Arc<Instance>)| {
            let record = self.node.store.record(key_hash(service, &instance.key))?;
            let is_own = record.is(service, &instance.key) && record.is_listed();
            Some((at, self.node.lapses.suspicion(&record, *now).filter(|_| is_own)?))
        };
        let candidates = list.iter().enumerate().filter(|(_, it)| may_be_suspected(it));
        candidates.filter_map(suspicion_of).collect()
    }

    /// Whether the silence of a client counts against it: the store is loaded, reaches a majority, and does not stop.
    pub fn judges_silence(&self) -> bool {
        self.node.judges_silence()
    }

    /// Returns the services that have an instance, in no particular order.
    pub fn services(&self) -> Vec<ServiceKey> {
        self.node.store.services()
    }

    /// Returns the setting that limits the instances, how much of it is used, and how much may be.
    pub fn utilization(&self) -> (&'static str, usize, usize) {
        let capacity = &self.node.store.capacity;
        ("ephemeral.instances_max", capacity.used(), capacity.instances_max)
    }

    pub fn counts(&self) -> Counts {
        Counts {
            services: self.node.store.listings.len(),
            instances: self.node.store.capacity.instances(),
            tombstones: self.node.store.capacity.tombstones(),
            responsible: self.node.responsible.load(Ordering::Relaxed),
            held: self.node.brake.held(),
        }
    }

    /// Returns a hash over all listed instances. It is the same on all members when their stores are equal.
    pub fn digest(&self) -> u64 {
        self.node.store.digest()
    }

    /// Whether the beats that this node takes reach no other member, so that the others will remove their instances.
    pub fn are_beat_reports_failing(&self) -> bool {
        crate::replication::beats::are_reports_failing(&self.node)
    }

    /// Returns the time since this member and another one were last found to have the same instances, or since the other member has
    /// come back. They compare their instances every two seconds. `None` if it is not another member.
    pub fn divergence(&self, member: MemberId) -> Option<Duration> {
        let peers = self.node.peers.all();
        let peer = peers.iter().find(|peer| peer.id == member)?;
        Some(Duration::from_millis(peer.divergence_ms(self.node.clock.now())))
    }

    /// Returns the instances that `member` lists differently, or some of them if there are many. Writes that are probably still
    /// being sent do not count.
    ///
    /// # Errors
    /// The reason why the stores cannot be compared.
    pub async fn differences(&self, member: MemberId) -> Result<Vec<Difference>, String> {
        let peer = self.node.peers.all().iter().find(|peer| peer.id == member).cloned();
        let peer = peer.ok_or("it is not a member")?;
        let found = differences::differences(&self.node, &peer).await;
        found.map_err(|error| error.to_string())
    }

    pub fn loading(&self) -> watch::Receiver<Loading> {
        self.node.loading.subscribe()
    }

    /// Applies the switches. When expiry is switched on, all leases get their full time again.
    pub fn set_rules(&self, rules: Rules) {
        self.node.brake.set_percent(rules.hold_percent);
        let was_on = self.node.expiry.swap(rules.expiry, Ordering::AcqRel);
        if rules.expiry && !was_on {
            self.node.restart_leases(self.node.clock.now());
        }
    }

    /// Stops ending leases. Called before this node closes its connections: their clients are about to connect to other
    /// nodes.
    pub fn begin_drain(&self) {
        self.node.draining.store(true, Ordering::Release);
    }

    /// Sends all changes that wait to the living members and writes the snapshot file. Returns after `deadline` at the
    /// latest. Also calls [`Ephemeral::begin_drain`].
    pub async fn drain(&self, deadline: Duration) {
        self.begin_drain();
        let drained = tokio::time::timeout(deadline, async {
            // Half of the time at most, so that there is time left for the snapshot file.
            if tokio::time::timeout(deadline / 2, self.flush()).await.is_err() {
                tracing::warn!("some changes were not acknowledged by the other members before the node stops");
            }
            snapshot_file::write(&self.node).await;
        });
        if drained.await.is_err() {
            tracing::warn!(?deadline, "could not write the snapshot file before the node stops");
        }
    }

    /// Sends all members what they lack. Returns when they have it.
    async fn flush(&self) {
        beats::report_all(&self.node);
        let (done, mut all_done) = tokio::sync::mpsc::channel::<()>(1);
        for peer in self.node.peers.all().iter() {
            let (node, peer, done) = (self.node.clone(), peer.clone(), done.clone());
            self.node
                .tasks
                .spawn("ephemeral-flush", TaskKind::Contained, async move {
                    flush_peer(&node, &peer).await;
                    drop(done);
                });
        }
        drop(done);
        // Nothing is ever sent. The channel closes when the last task has ended.
        let _ = all_done.recv().await;
    }
}

/// Sends changes until none wait for the member, or until it is dead.
async fn flush_peer(node: &Node, peer: &Peer) {
    const RETRY: Duration = Duration::from_millis(50);
    if peer.has_overflowed() && node.is_alive(peer.id) {
        anti_entropy::compare(node, peer, InFlight::Repair).await;
    }
    while node.is_alive(peer.id) {
        match sender::send_next(node, peer).await {
            sender::SendOutcome::Nothing => return,
            sender::SendOutcome::Batch => {}
            sender::SendOutcome::Failed => tokio::time::sleep(RETRY).await,
        }
    }
}

async fn watch_members(node: Arc<Node>) {
    let mut views = node.membership.watch();
    while views.changed().await.is_ok() {
        views.borrow_and_update();
        update_peers(&node);
    }
}

/// Starts the tasks of new members, ends those of removed ones, and wakes all senders.
fn update_peers(node: &Arc<Node>) {
    let view = node.membership.view();
    let ids: Vec<MemberId> = view.peers().map(|member| member.id).collect();
    let now = node.clock.now();
    for peer in node.peers.set(&ids, node.config.copies_pending_max, now) {
        let send = sender::run(node.clone(), peer.clone());
        node.tasks.spawn("ephemeral-copy", TaskKind::Critical, send);
        let compare = anti_entropy::run(node.clone(), peer);
        node.tasks.spawn("ephemeral-repair", TaskKind::Critical, compare);
    }
    for peer in node.peers.all().iter() {
        peer.send_now.notify_one();
    }
}
