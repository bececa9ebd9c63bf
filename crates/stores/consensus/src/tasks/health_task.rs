//! Sends and answers the probes of `health`, and acts on what they show.

use crate::disk_io::flushed;
use crate::fault::{Fault, Health};
use crate::health::{Group, Size};
use crate::leadership::successor::Cause;
use crate::metrics;
use crate::node::Node;
use crate::proto::Probe;
use crate::status::Role;
use crate::timing::PROBE_EVERY;
use crate::wire;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt};
use muster_model::MemberId;
use muster_transport::{Error, HandlerError, Route};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use tokio::time::MissedTickBehavior;

/// The period of the timer that notices pauses of this process. It is shorter than a pause that makes a probe late, and also drifts
/// against a CPU limit.
pub(crate) const WATCH_EVERY: Duration = Duration::from_millis(97);
/// The period of that timer while the links are examined, and so the shortest time between two probes of a link.
const EXAMINE_EVERY: Duration = Duration::from_millis(19);
const PROBE_WITHIN: Duration = Duration::from_secs(2);
/// How long a follower tries to apply what the leader has committed. Later, it would be behind all the same.
const APPLIED_WITHIN: Duration = Duration::from_secs(5);
/// Makes a probe and its answer larger than a packet of Ethernet.
static PADDING: [u8; 2_000] = [0; 2_000];

pub(crate) async fn run(node: Arc<Node>) {
    for size in [Size::Large, Size::Small] {
        serve(&node, size);
    }
    let mut rounds = tokio::time::interval(PROBE_EVERY);
    rounds.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let mut under_way: FuturesUnordered<BoxFuture<'_, ()>> = FuturesUnordered::new();
    let mut published = Health::default();
    let mut known_commit = 0;
    let mut watch = pin!(node.clock.tick(WATCH_EVERY));
    loop {
        tokio::select! {
            _ = rounds.tick() => {}
            () = &mut watch => {
                let (members, period) = node.watch();
                for member in members {
                    under_way.push(Box::pin(node.examine(member)));
                }
                watch.set(node.clock.tick(period));
                continue;
            }
            Some(()) = under_way.next() => continue,
            () = node.ending.begun() => return,
        }
        let group = node.group();
        // The commit of the last round, because each follower lags for a moment.
        let lacks_writes = group.status.applied_index < known_commit;
        node.participation.lacks_writes.store(lacks_writes, Ordering::Release);
        let lacked = node.votes.lacked_commit().map_or(0, |entry| entry.index);
        known_commit = group.status.committed_index.max(lacked);
        let (probes, hand_over, mut health) = {
            let mut monitor = node.monitor.lock();
            monitor.foreign.look(node.transport.gate(), &group.status, group.now);
            let probes = monitor.begin_round(&group);
            node.participation
                .is_behind
                .store(monitor.is_behind(), Ordering::Release);
            *node.ignored.lock() = monitor.ignored(&group);
            node.elections.set_round_trip(monitor.round_trip_to_majority(&group));
            (probes, monitor.hand_over(&group), monitor.health(group.now))
        };
        for (to, size) in probes {
            under_way.push(Box::pin(node.send_probe(to, size)));
        }
        if let Some(hand_over) = hand_over {
            tracing::warn!(reason = ?hand_over.reason, "the other members would lead better; handing over the raft leadership");
            under_way.push(Box::pin(
                node.hand_over_for_fault(Cause::Complaints(hand_over.successors)),
            ));
        }
        if node.folder.syncs.needs_check() {
            under_way.push(Box::pin(node.check_disk(group.now + PROBE_WITHIN)));
        }
        health.faults.extend(node.group_faults(&group.status));
        if health != published {
            publish(&published, &health);
            published = health;
        }
    }
}

fn route(size: Size) -> Route {
    match size {
        Size::Large => Route::RaftProbe,
        Size::Small => Route::RaftSmallProbe,
    }
}

fn serve(node: &Arc<Node>, size: Size) {
    let weak = Arc::downgrade(node);
    let answer = move |from, body| {
        let node = weak.upgrade().filter(|node| node.check_running().is_ok());
        let node = node.ok_or(HandlerError::NotReady)?;
        let report: Probe = wire::decode(body).map_err(|error| HandlerError::Failed(error.to_string()))?;
        if node.is_foreign(from) {
            if report.is_for_voter {
                node.monitor.lock().foreign.foreign_probe = Some((from, node.clock.now()));
            }
            // The report of this member could make the caller think that it is behind.
            return Err(HandlerError::NotReady);
        }
        node.monitor.lock().called(from, report, node.clock.now());
        Ok(node.report(from, size))
    };
    let handler = move |from, body| std::future::ready(answer(from, body));
    node.transport.serve(route(size), Arc::new(handler));
}

/// Logs what has changed, and updates the metrics.
fn publish(before: &Health, now: &Health) {
    let labels = |fault: &Fault| (fault.cause(), fault.peer().map(|id| id.to_string()).unwrap_or_default());
    for fault in &before.faults {
        let (cause, peer) = labels(fault);
        if !now.faults.iter().any(|other| labels(other) == labels(fault)) {
            tracing::info!(cause, peer, "a fault has ended");
            metrics::FAULTS.with_label_values(&[cause, &peer]).set(0);
        }
    }
    for fault in &now.faults {
        let (cause, peer) = labels(fault);
        if !before.faults.iter().any(|other| labels(other) == labels(fault)) {
            tracing::warn!(cause, peer, "{fault}");
            metrics::FAULTS.with_label_values(&[cause, &peer]).set(1);
        }
    }
    metrics::BEHIND.set(now.is_behind.into());
    match (before.is_behind, now.is_behind) {
        (false, true) => tracing::warn!("other members have gone on without this one; it does not serve clients"),
        (true, false) => tracing::info!("this member has caught up, or hears of no majority; it serves again"),
        _ => {}
    }
}

impl Node {
    fn group(&self) -> Group {
        let status = self.current_status();
        let is_alone = status.members.iter().filter(|known| known.voter).count() == 1;
        // openraft's lease is the longest election timeout.
        let has_lease = is_alone
            || status
                .quorum_silent
                .is_some_and(|silent| silent < self.config.election_max);
        Group {
            local: self.local(),
            has_lease: status.role == Role::Leader && has_lease,
            lease: self.config.election_max,
            status,
            free_space: self.folder.space.free(),
            is_disk_slow: self.folder.syncs.is_slow(),
            now: self.clock.now(),
        }
    }

    /// Handles the timer between the rounds. Returns the members to examine, and the time until the next call.
    fn watch(&self) -> (Vec<MemberId>, Duration) {
        let now = self.clock.now();
        let mut monitor = self.monitor.lock();
        monitor.note_last_pause();
        let period = if monitor.is_examining(now) {
            EXAMINE_EVERY
        } else {
            WATCH_EVERY
        };
        monitor.pauses.set_period(period);
        (monitor.examine(now), period)
    }

    async fn examine(&self, member: MemberId) {
        self.send_probe(member, Size::Large).await;
        self.monitor.lock().examined(member);
    }

    /// Returns the report of this member, as a probe or as the answer to one.
    fn report(&self, to: MemberId, size: Size) -> Bytes {
        let group = self.group();
        let mut report = self.monitor.lock().report(&group);
        report.is_for_voter = group.voters().any(|voter| voter == to);
        if size == Size::Large {
            report.padding = Bytes::from_static(&PADDING);
        }
        wire::encode(&report)
    }

    async fn send_probe(&self, to: MemberId, size: Size) {
        if self.check_running().is_err() {
            return;
        }
        let sent = self.clock.now();
        let answer = self
            .transport
            .call(to, route(size), self.report(to, size), PROBE_WITHIN)
            .await;
        self.monitor.lock().foreign.probed(to, answer.as_ref().err());
        let is_answered = matches!(answer, Ok(_) | Err(Error::NotReady(_) | Error::Failed { .. }));
        self.monitor
            .lock()
            .probed(to, size, sent, self.clock.now(), is_answered);
        let served = match answer.map(wire::decode::<Probe>) {
            Ok(Ok(report)) => {
                let served = report.committed.map(|committed| (report.term, committed));
                self.monitor.lock().answered(to, report, sent, self.clock.now());
                served
            }
            _ => None,
        };
        if let Some((term, committed)) = served.filter(|_| size == Size::Large) {
            self.follow_leader(to, term, committed, sent).await;
        }
    }

    /// Checks that this member follows `leader`, which has answered a probe that was sent at `sent`.
    async fn follow_leader(&self, leader: MemberId, term: u64, committed: u64, sent: Instant) {
        // A member forwards writes only to a leader that it hears.
        if self.leader.leader() != Some(leader) {
            return;
        }
        self.monitor.lock().was_served(term, self.clock.now());
        if self.wait_applied(committed, sent + APPLIED_WITHIN).await {
            self.monitor.lock().was_in_step(sent);
        }
    }

    /// Syncs the log, so that a slow disk is noticed also while nothing is written.
    pub(crate) async fn check_disk(&self, deadline: Instant) {
        let synced = flushed(|done| self.log.flush(self.folder.syncs.timed(done)));
        // A disk that fails stops this member, and one that hangs is slow.
        let _ = tokio::time::timeout_at(deadline.into(), synced).await;
        let group = self.group();
        self.monitor.lock().update_faults(&group);
    }
}
