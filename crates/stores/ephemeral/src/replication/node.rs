//! The state that the tasks of this node and its handle share.

use super::batch::BatchBuilder;
use super::messages::{Batch, DecodeError};
use super::peers::{Peers, TRACES_MAX, TracedChange};
use crate::brake::Brake;
use crate::config::{Config, Rules};
use crate::metrics;
use crate::store::merge::{Incoming, MergeOutcome};
use crate::store::record::Record;
use crate::store::{Applied, Store};
use crate::suspicion::Lapses;
use crate::time::{MonotonicClock, MonotonicMs, OncePerMinute};
use crate::timing::{CHECK_EVERY, Timing};
use muster_membership::Membership;
use muster_model::{ChangeSink, MemberId, ServiceKey, Trace};
use muster_runtime::{HybridClock, Pauses, Tasks};
use muster_storage::Disk;
use muster_transport::{HandlerError, Route, Transport};
use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, AtomicUsize, Ordering};
use std::time::Instant;
use tokio::sync::watch;

const COPY_ABANDONED_MS: u64 = 10_000;
/// A longer call is about a thousand records or more. Raft must not wait for it, although it uses the same threads.
const SHORT_CALL_BYTES_MAX: usize = 64 << 10;
/// From this size on, the same holds for a call that reads parts of the store.
pub(super) const LARGE_STORE: usize = 20_000;

/// Whether the store has loaded its state and may answer clients.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Loading {
    Ready,
    Waiting { reason: String },
}

/// The progress of loading. The numbers are part of the wire format.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Stage {
    Empty = 0,
    /// No member had any state. The snapshot file was read, if there is one.
    FromFile = 1,
    Ready = 2,
}

impl Stage {
    pub(crate) fn from_number(number: u32) -> Option<Self> {
        [Stage::Empty, Stage::FromFile, Stage::Ready]
            .into_iter()
            .find(|stage| *stage as u32 == number)
    }
}

pub(crate) struct Node {
    pub(crate) config: Config,
    pub(crate) timing: Timing,
    /// The disk of the snapshot file.
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) store: Store,
    pub(crate) clock: MonotonicClock,
    pub(crate) membership: Membership,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) changes: Arc<dyn ChangeSink>,
    pub(crate) tasks: Tasks,
    pub(crate) peers: Peers,
    pub(crate) loading: watch::Sender<Loading>,
    stage: AtomicU8,
    /// When this node was last alone since its start. 0 if it has started with a majority.
    alone_until: AtomicU64,
    pub(crate) expiry: AtomicBool,
    pub(crate) draining: AtomicBool,
    pub(crate) brake: Brake,
    pub(crate) lapses: Lapses,
    /// When the oldest report of beats was due that no acknowledgement has followed. 0 if there is none.
    pub(crate) beats_unreported_since: AtomicU64,
    /// Leases count missing beats from this time on at the earliest.
    leases_restarted: AtomicU64,
    /// The pauses of the runtime that reads the beats of clients.
    pub(crate) pauses: Pauses,
    pub(crate) started: MonotonicMs,
    pub(crate) short_lease_warning: OncePerMinute,
    /// Number of instances that this node is responsible for.
    pub(crate) responsible: AtomicUsize,
    pub(crate) saved: Arc<tokio::sync::Mutex<SavedFiles>>,
    copying: parking_lot::Mutex<Option<Copying>>,
}

/// The sorted records, while other members copy them.
struct Copying {
    records: Vec<(u64, Arc<Record>)>,
    used: MonotonicMs,
}

/// What the snapshot files contain.
#[derive(Default)]
pub(crate) struct SavedFiles {
    /// [`Store::writes`] when one was last written.
    pub(crate) writes: u64,
    /// `None` if the next file must have all records.
    pub(crate) whole: Option<WholeFile>,
}

/// The snapshot file with all records.
#[derive(Clone, Copy)]
pub(crate) struct WholeFile {
    pub(crate) checksum: u64,
    /// What the files with its changes have cost so far, in records.
    pub(crate) cost_of_changes: usize,
}

impl Node {
    pub(crate) fn new(
        disk: Arc<dyn Disk>,
        config: Config,
        membership: Membership,
        transport: Arc<dyn Transport>,
        hybrid: HybridClock,
        changes: Arc<dyn ChangeSink>,
        tasks: Tasks,
    ) -> Self {
        let clock = MonotonicClock::new(hybrid.clock().clone());
        let now = clock.now();
        let pauses = Pauses::watch(hybrid.clock().clone(), &tasks, CHECK_EVERY);
        let (loading, _) = watch::channel(Loading::Waiting {
            reason: "starting".to_owned(),
        });
        Self {
            store: Store::new(transport.local(), hybrid, config.instances_max, config.tombstone_kept),
            timing: Timing::new(&config, &membership.config()),
            config,
            disk,
            alone_until: AtomicU64::new(0),
            clock,
            membership,
            transport,
            changes,
            tasks,
            peers: Peers::default(),
            loading,
            stage: AtomicU8::new(Stage::Empty as u8),
            expiry: AtomicBool::new(true),
            draining: AtomicBool::new(false),
            brake: Brake::new(Rules::default().hold_percent),
            lapses: Lapses::default(),
            beats_unreported_since: AtomicU64::new(0),
            leases_restarted: AtomicU64::new(now.0),
            pauses,
            started: now,
            short_lease_warning: OncePerMinute::default(),
            responsible: AtomicUsize::new(0),
            saved: Arc::default(),
            copying: parking_lot::Mutex::default(),
        }
    }

    pub(crate) fn stage(&self) -> Stage {
        Stage::from_number(self.stage.load(Ordering::Acquire).into()).unwrap_or(Stage::Empty)
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.stage() == Stage::Ready
    }

    /// Whether the silence of a client counts against it. A node without a majority may be the one that is cut off, and the clients of
    /// a node that stops are on their way to another one (G5).
    pub(crate) fn judges_silence(&self) -> bool {
        self.is_ready() && !self.draining.load(Ordering::Acquire) && self.membership.view().quorum
    }

    /// Keeps the [`Isolation`](muster_membership::Isolation) of this node up to date.
    pub(crate) fn note_contact(&self) {
        let has_caught_up = |lasted| self.has_compared_with_majority() && lasted >= self.timing.caught_up_after;
        let has_majority = self.membership.view().quorum;
        let isolation = self.membership.isolation();
        if isolation.is_alone_since_start() {
            self.alone_until.store(self.clock.now().0, Ordering::Release);
        }
        isolation.note(has_majority, has_caught_up, self.clock.instant());
    }

    /// Pings do not show this: members that start answer them long before they have read their files.
    fn has_compared_with_majority(&self) -> bool {
        let peers = self.peers.all();
        let compared = peers.iter().filter(|peer| peer.was_compared.load(Ordering::Acquire));
        (compared.count() + 1) * 2 > peers.len() + 1
    }

    /// Returns since when this node has run without a pause, and as part of a cluster. While it was alone after its start, the others
    /// may have been down, and what they restore from their files has not fallen silent in that time.
    pub(crate) fn follows_since(&self) -> MonotonicMs {
        let alone_until = MonotonicMs(self.alone_until.load(Ordering::Acquire));
        self.leases_restarted().max(alone_until)
    }

    pub(crate) fn set_stage(&self, stage: Stage) {
        if stage == Stage::Ready {
            self.restart_leases(self.clock.now());
            self.store.opened.store(self.clock.now().0, Ordering::Release);
        }
        self.stage.store(stage as u8, Ordering::Release);
        if stage == Stage::Ready {
            self.loading.send_replace(Loading::Ready);
        }
    }

    /// Gives every lease its full time again, counted from `now`.
    pub(crate) fn restart_leases(&self, now: MonotonicMs) {
        self.leases_restarted.fetch_max(now.0, Ordering::AcqRel);
    }

    pub(crate) fn leases_restarted(&self) -> MonotonicMs {
        MonotonicMs(self.leases_restarted.load(Ordering::Acquire))
    }

    /// Registers a synchronous handler for calls of other members.
    pub(crate) fn serve(
        self: &Arc<Self>,
        route: Route,
        handler: fn(&Arc<Node>, MemberId, bytes::Bytes) -> Result<bytes::Bytes, HandlerError>,
    ) {
        // Weak, because the transport of a test can outlive the node and would keep the store in memory.
        let node = Arc::downgrade(self);
        self.transport.serve(
            route,
            Arc::new(move |from, body: bytes::Bytes| {
                let response = match node.upgrade() {
                    Some(node) if node.takes_long(route, &body) => {
                        muster_runtime::long_work(|| handler(&node, from, body))
                    }
                    Some(node) => handler(&node, from, body),
                    None => Err(HandlerError::NotReady),
                };
                async move { response }
            }),
        );
    }

    fn takes_long(&self, route: Route, body: &[u8]) -> bool {
        match route {
            Route::EphemeralDelta | Route::EphemeralSeen => body.len() > SHORT_CALL_BYTES_MAX,
            _ => self.store.capacity.instances() >= LARGE_STORE,
        }
    }

    pub(crate) fn is_alive(&self, id: MemberId) -> bool {
        self.membership.view().is_living_peer(id)
    }

    /// Passes writes of this node on: to the other members, and to the subscribers of services whose list has changed.
    /// `received` is when the client's call arrived.
    pub(crate) fn replicate(&self, applied: &[Applied], received: Instant) {
        if applied.is_empty() {
            return;
        }
        self.store.drop_excess_tombstones();
        self.trace(applied);
        for peer in self.peers.all().iter() {
            peer.enqueue(applied.iter().map(|applied| applied.hash));
        }
        self.notify(applied, received);
    }

    /// If the trace of the current request is recorded, tells all members which services the request has changed. Called before the
    /// change is sent, because its pushes begin at once.
    fn trace(&self, applied: &[Applied]) {
        let Some(context) = muster_telemetry::current() else {
            return;
        };
        let context: Arc<str> = context.to_string().into();
        let visible = applied.iter().filter(|applied| applied.is_visible());
        let services: HashSet<&ServiceKey> = visible.map(|applied| &applied.service).collect();
        let traces: Vec<TracedChange> = services.into_iter().map(|key| (key.clone(), context.clone())).collect();
        for (service, context) in &traces {
            let (namespace, group) = (service.namespace().as_str(), service.group().as_str());
            muster_telemetry::changed(namespace, group, service.name().as_str(), context);
        }
        for peer in self.peers.all().iter() {
            peer.add_traces(&traces);
        }
    }

    /// Reports each service whose list has changed once, with its newest write, and then what has happened to each instance.
    fn notify(&self, applied: &[Applied], received: Instant) {
        let mut newest: HashMap<&ServiceKey, &Applied> = HashMap::new();
        for change in applied.iter().filter(|applied| applied.is_visible()) {
            match newest.entry(&change.service) {
                Entry::Occupied(mut known) if known.get().version < change.version => {
                    known.insert(change);
                }
                Entry::Occupied(_) => {}
                Entry::Vacant(free) => {
                    free.insert(change);
                }
            }
        }
        let now = self.clock.instant();
        for (service, change) in newest {
            let trace = Trace {
                id: change.version.id(),
                stamp: change.version.stamp,
                received,
                applied: now,
            };
            self.changes.changed(service, trace);
        }
        for change in applied.iter().filter_map(|applied| applied.change.as_ref()) {
            self.changes.instance_changed(change);
        }
    }

    /// Merges a batch of another member.
    ///
    /// # Errors
    /// If a record is malformed. Then nothing is merged.
    pub(crate) fn merge_batch(&self, batch: Batch) -> Result<(), DecodeError> {
        let received = self.clock.instant();
        let traces: usize = batch.services.iter().map(|service| service.traces.len()).sum();
        if traces > TRACES_MAX {
            return Err(DecodeError::OutOfBounds { what: "traces" });
        }
        for service in batch.services.iter().filter(|service| !service.traces.is_empty()) {
            // The recorder keeps the names, so they must have the usual lengths.
            let key = service.key()?;
            let (namespace, group) = (key.namespace().as_str(), key.group().as_str());
            for context in &service.traces {
                muster_telemetry::changed(namespace, group, key.name().as_str(), context);
            }
        }
        let incoming = batch.parse(self.clock.at(received))?;
        self.merge_all(incoming, received);
        Ok(())
    }

    /// Merges records and passes on what has changed.
    pub(crate) fn merge_all(&self, incoming: Vec<Incoming>, received: Instant) {
        let now = self.clock.at(received);
        for record in &incoming {
            self.store.hybrid.observe(record.state.version.stamp);
        }
        let (mut accepted, mut refuted, mut outranked) = (Vec::new(), Vec::new(), Vec::new());
        for record in incoming {
            match self.store.merge(record, now) {
                MergeOutcome::Ignored => {}
                MergeOutcome::Outranked { hash } => outranked.push(hash),
                MergeOutcome::Accepted(applied) => accepted.push(applied),
                MergeOutcome::Refuted(applied) => refuted.push(applied),
                MergeOutcome::Refused => metrics::REFUSED.inc(),
            }
        }
        self.store.drop_excess_tombstones();
        metrics::MERGED.inc_by(accepted.len() as u64);
        metrics::REFUTED.inc_by(refuted.len() as u64);
        if !accepted.is_empty() {
            self.notify(&accepted, received);
        }
        self.replicate(&refuted, received);
        if !outranked.is_empty() {
            for peer in self.peers.all().iter() {
                peer.enqueue(outranked.iter().copied());
            }
        }
    }

    /// Returns a batch of the records whose [position](Record::position) is after `after`. Also returns the last position of the
    /// batch if there are more records. Keys that are added after the first batch can be missing.
    pub(crate) fn batch_after(&self, after: Option<u64>) -> (BatchBuilder, Option<u64>) {
        let (mut copying, now) = (self.copying.lock(), self.clock.now());
        let all = copying
            .take()
            .filter(|_| after.is_some())
            .map_or_else(|| self.store.in_order(), |copying| copying.records);
        let rest = &all[all.partition_point(|(position, _)| Some(*position) <= after)..];
        let mut builder = BatchBuilder::default();
        let mut groups = rest.chunk_by(|a, b| a.0 == b.0);
        while !builder.is_full()
            && let Some(equal) = groups.next()
        {
            equal.iter().for_each(|(_, record)| builder.add(record, now));
        }
        let last = groups.next().map(|_| rest[builder.records() - 1].0);
        *copying = last.map(|_| Copying {
            records: all,
            used: now,
        });
        (builder, last)
    }

    /// Frees the order of a copy that no member continues.
    pub(crate) fn drop_abandoned_copy(&self, now: MonotonicMs) {
        if let Some(mut copying) = self.copying.try_lock() {
            copying.take_if(|copying| now.since_ms(copying.used) > COPY_ABANDONED_MS);
        }
    }
}
