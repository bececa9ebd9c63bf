//! Ends leases. One task looks at those that may end twice a second.
//!
//! A lease ends only if all of this is true:
//! - The last beat is older than the timeout, for all this node knows.
//! - This node is responsible for the client and sees a majority of the members.
//! - It has been responsible for the whole timeout. Before that, beats may have gone to another member
//!   ([`responsibility_history`]).
//! - All living members have answered that they know of no later beat, or a majority has and the lease ended 3.5 s ago
//!   ([`timing`](crate::timing)).
//! - The [`brake`](crate::brake) does not hold the removal. If it does, the instance is marked unhealthy.

mod responsibility_history;

use crate::brake::{BEAT_MS, HOLD_MS, MassSilence, Silence};
use crate::metrics;
use crate::replication::beats::{self, ReceivedBeat, Responses};
use crate::replication::messages::HASHES_MAX;
use crate::replication::node::Node;
use crate::replication::renewals::Renewals;
use crate::store::digest::LEAVES;
use crate::store::lease::Due;
use crate::store::local_writes::Expiry;
use crate::store::record::{Phase, Record};
use crate::suspicion::{LapsedLeases, Observer, Suspicion};
use crate::time::{MonotonicMs, ms};
use crate::timing::CHECK_EVERY;
use muster_membership::Responsibility;
use muster_model::ServiceKey;
use responsibility_history::{ResponsibilityHistory, may_end};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// A process that was away for one interval of the beats has missed some. A pause is measured up to one check too short.
const STALL_MS: u64 = BEAT_MS - CHECK_EVERY.as_millis() as u64;
/// The pauses of this period are added up and compared with [`STALL_MS`]. It is the default beat timeout.
const PAUSES_ADD_UP_FOR: Duration = Duration::from_secs(15);
/// Number of records that are checked before other tasks may run. They take about a millisecond.
const RECORDS_AT_ONCE: usize = 16_384;
/// An open connection renews its leases in every tenth check, so every 5 s, as a client with beats does. Each leaf has
/// its own check, so that the work is spread evenly.
const RENEWED_EVERY_CHECKS: u64 = BEAT_MS / CHECK_EVERY.as_millis() as u64;
/// Longest time after its beat timeout that an instance counts as silent. Its metadata can ask for a removal after weeks, and an
/// instance that died long ago must not hold the removal of others.
const COUNTED_MS: u64 = 2 * HOLD_MS;
const SWEEP_EVERY_MS: u64 = 5_000;

/// What a check does in addition to looking for ended leases.
#[derive(Clone, Copy)]
struct Extras {
    /// Collects the received beats for a report to the other members.
    beats: bool,
    /// Drops old tombstones, and asks the other members whose removal they hold.
    sweep: bool,
}

/// The result of a check.
#[derive(Default)]
struct Findings {
    /// The leases that may have to end, and those about which only the other members know.
    due: Vec<Arc<Record>>,
    beats: Vec<ReceivedBeat>,
    /// The leaves in which the leases of connections to this node were renewed, each with its digest.
    renewed: Vec<(u32, u64)>,
    /// The instances that this node is responsible for, in the leaves that had their turn.
    responsible: usize,
    silence: Silence,
    lapsed: LapsedLeases,
    /// Number of instances whose removal is held.
    held: usize,
}

pub(crate) async fn run(node: Arc<Node>) {
    let mut interval = node.store.hybrid.clock().ticks(CHECK_EVERY);
    let start = node.clock.now();
    let mut responsible = [0; RENEWED_EVERY_CHECKS as usize];
    let (mut number, mut renewals) = (0u64, Renewals::default());
    let mut last = node.clock.instant();
    let (mut reported, mut swept) = (start, MonotonicMs::default());
    loop {
        tokio::select! {
            () = node.tasks.shutdown().begun() => return,
            _ = interval.tick() => {}
        }
        let now = node.clock.now();
        allow_for_pauses(&node, &mut last);
        node.note_contact();
        node.replicate(&node.store.release_delayed(now), node.clock.instant());
        let history = responsibility_history(&node);
        let extras = Extras {
            beats: now.since_ms(reported) >= ms(node.config.seen_every),
            sweep: now.since_ms(swept) >= SWEEP_EVERY_MS,
        };
        number = number.wrapping_add(1);
        let mut findings = check(&node, &history, now, number, extras).await;
        renewals.add(std::mem::take(&mut findings.renewed), now);
        if extras.beats {
            reported = now;
            std::mem::take(&mut renewals).send(&node);
            let standbys = node.store.own_standbys(now);
            findings.beats.extend(standbys.into_iter().map(ReceivedBeat::standby));
            beats::report(&node, &findings.beats);
        }
        if extras.sweep {
            swept = now;
            node.drop_abandoned_copy(now);
        }
        responsible[(number % RENEWED_EVERY_CHECKS) as usize] = findings.responsible;
        node.responsible.store(responsible.iter().sum(), Ordering::Relaxed);
        let listed = node.store.capacity.instances();
        let listed_of = |service: &ServiceKey| node.store.listings.count(service);
        let held = findings.silence.judge(node.brake.percent(), listed, listed_of);
        node.brake.update_silence(held, now);
        let has_lost_member = history.has_lost_member(now.minus_ms(node.timing.connection_silent_ms), now);
        node.brake.set_has_lost_member(has_lost_member);
        node.brake.set_held(findings.held, listed);
        for service in node.lapses.replace(findings.lapsed) {
            node.changes.leases_changed(&service);
        }
        end_leases(&node, &history, findings.due, &mut last).await;
        update_metrics(&node, now);
    }
}

fn responsibility_history(node: &Node) -> ResponsibilityHistory {
    let epochs = node.membership.epochs().into_iter();
    ResponsibilityHistory::new(epochs.map(|view| {
        let since = node.clock.at(view.since);
        (view, since)
    }))
}

/// Gives all leases their full time again if the process was suspended since `last`, and sets `last` to now.
///
/// Call it after reading the time by which leases are judged, so that it knows each pause before that time.
fn allow_for_pauses(node: &Node, last: &mut Instant) {
    let now = node.clock.instant();
    let suspended_ms = ms(node.pauses.away_since(*last));
    if suspended_ms > STALL_MS {
        tracing::warn!(
            suspended_ms,
            "the process was suspended; all leases get their full time again"
        );
        metrics::STALLS.inc();
        node.restart_leases(node.clock.at(now));
    }
    *last = now;
}

/// Looks at all leases that may need attention, and renews those of open connections in a tenth of the leaves. Ends no lease.
/// `number` counts the checks.
async fn check(
    node: &Node,
    history: &ResponsibilityHistory,
    now: MonotonicMs,
    number: u64,
    extras: Extras,
) -> Findings {
    let view = node.membership.view();
    let check = Check {
        node,
        history,
        may_end: may_end_leases(node),
        observer: observer(node, now),
        silence: &node.brake.silence(),
        extras,
        now,
    };
    let mut findings = Findings::default();
    let mut read_since_yield = 0;
    for leaf in 0..LEAVES {
        let has_turn = leaf as u64 % RENEWED_EVERY_CHECKS == number % RENEWED_EVERY_CHECKS;
        if has_turn {
            if let Some(digest) = node.store.renew_own(leaf, now) {
                findings.renewed.push((leaf as u32, digest));
            }
            // While the node loads, each count would be outdated at once.
            if node.is_ready() {
                findings.responsible += node.store.count_responsible(leaf, &view);
            }
            // After a write, these two read the whole leaf.
            read_since_yield += node.store.capacity.instances() / LEAVES;
        }
        read_since_yield += node
            .store
            .check_leaf(leaf, now, |record| check.visit(record, &mut findings));
        if extras.sweep {
            node.store.drop_old_tombstones(leaf);
        }
        if read_since_yield >= RECORDS_AT_ONCE {
            read_since_yield = 0;
            tokio::task::yield_now().await;
        }
    }
    findings
}

fn observer(node: &Node, now: MonotonicMs) -> Observer {
    let instant = node.clock.instant();
    let leases_end = node.is_ready() && node.expiry.load(Ordering::Acquire);
    let lately = instant.checked_sub(PAUSES_ADD_UP_FOR).unwrap_or(instant);
    let majority_lost = node.membership.isolation().majority_lost();
    Observer {
        now,
        here: node.store.here(),
        majority_lost: majority_lost.map(|at| node.clock.at(at)),
        listens_since: leases_end.then(|| node.leases_restarted()),
        contact: node.membership.contact(instant),
        has_missed_beats: ms(node.pauses.away_since(lately)) > STALL_MS,
    }
}

/// The facts that are the same for all records of one check.
struct Check<'a> {
    node: &'a Node,
    history: &'a ResponsibilityHistory,
    /// See [`may_end_leases`].
    may_end: bool,
    observer: Observer,
    /// The verdict of the brake after the previous check.
    silence: &'a MassSilence,
    extras: Extras,
    now: MonotonicMs,
}

/// How far the removal of a listed instance has come.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RemovalState {
    /// This node may end no lease now.
    Forbidden,
    /// The delete timeout has not passed. The instance may be due to be marked unhealthy.
    NotDue,
    Due,
    /// The delete timeout has passed, but the brake holds the removal.
    Held,
}

impl Check<'_> {
    /// Adds one record to the findings, and notes in its lease whether its removal is held.
    fn visit(&self, record: &Arc<Record>, findings: &mut Findings) {
        if !record.is_listed() {
            return;
        }
        if self.extras.beats {
            findings.beats.extend(ReceivedBeat::take(record, self.now));
        }
        // Read once, because a beat can arrive at any moment.
        let due = record.lease.due(self.now);
        let has_ended = due == Some(Due::Remove);
        if counts_as_silent(record, has_ended, self.now) {
            findings.silence.add(&record.service, &record.key.host);
        }
        let removal = self.removal_state(record, has_ended);
        record.lease.set_removal_held(removal == RemovalState::Held);
        findings.held += usize::from(removal == RemovalState::Held);
        if due.is_some() && self.observer.is_lapsed(record, &self.node.lapses) {
            let suspicion = match removal {
                RemovalState::Held => Suspicion::Held,
                RemovalState::Forbidden | RemovalState::NotDue | RemovalState::Due => Suspicion::Overdue,
            };
            let lapsed = findings.lapsed.entry(record.service.clone()).or_default();
            lapsed.push((record.hash, suspicion));
        }
        if self.must_ask_members(record, removal) {
            findings.due.push(record.clone());
        }
    }

    fn removal_state(&self, record: &Record, has_ended: bool) -> RemovalState {
        if !self.may_end {
            RemovalState::Forbidden
        } else if !has_ended {
            RemovalState::NotDue
        } else if is_held(self.node, self.silence, self.history, record, self.now) {
            RemovalState::Held
        } else {
            RemovalState::Due
        }
    }

    /// Whether [`end_leases`] must ask the other members about this lease.
    fn must_ask_members(&self, record: &Record, removal: RemovalState) -> bool {
        match removal {
            RemovalState::Forbidden => false,
            // A held instance is only marked, and this one has its mark.
            RemovalState::Held if record.phase() == Phase::Unhealthy => false,
            // Also if this node is not responsible: when the others restart, they learn from this node what is held.
            RemovalState::Due if self.extras.sweep && self.may_be_held_by_others(record) => true,
            RemovalState::NotDue | RemovalState::Due | RemovalState::Held => {
                is_due(self.node, self.history, record, self.now)
            }
        }
    }

    /// Whether the instance belongs to a mass silence whose beginning this node has missed.
    fn may_be_held_by_others(&self, record: &Record) -> bool {
        self.silence.includes(&record.service, beat_ms(record)) && !has_followed(self.node, self.history, record)
    }
}

/// Whether the brake counts an instance as silent. `has_ended` says that its delete timeout has passed.
fn counts_as_silent(record: &Record, has_ended: bool, now: MonotonicMs) -> bool {
    let died_long_ago = now.since_ms(record.lease.last_seen()) > record.lease.timeout_ms() + COUNTED_MS;
    if died_long_ago {
        return false;
    }
    has_ended || record.is_timed_out() || is_nearly_removed(record, now)
}

/// Whether this node may end any lease now.
fn may_end_leases(node: &Node) -> bool {
    node.judges_silence() && node.expiry.load(Ordering::Acquire)
}

/// Returns how often the lease is renewed.
fn beat_ms(record: &Record) -> u64 {
    u64::from(record.lease.interval_ms()).max(BEAT_MS)
}

/// Whether an instance counts as silent although it is neither unhealthy nor removed.
///
/// An instance is never unhealthy before its removal if its lease has the same time for both. If a service of such instances
/// falls silent, its leases end within one interval of the beats. So all of them count when the first one ends. Otherwise each
/// would be alone, and would be removed.
fn is_nearly_removed(record: &Record, now: MonotonicMs) -> bool {
    let lease = &record.lease;
    // Nearly all instances are unhealthy first. Each check comes here for all that are alive.
    if lease.timeout_ms() < lease.delete_ms() || lease.is_held() {
        return false;
    }
    let beat_ms = beat_ms(record);
    // A lease can be as short as two beats. Then half of the instances count when the first lease ends.
    let silent_ms = lease.delete_ms().saturating_sub(beat_ms).max(beat_ms + beat_ms / 2);
    now.since_ms(lease.last_seen()) > silent_ms
}

/// Whether the instance must be marked unhealthy or removed, and this node may do that.
fn is_due(node: &Node, history: &ResponsibilityHistory, record: &Record, now: MonotonicMs) -> bool {
    let is_due = match record.lease.due(now) {
        None => false,
        Some(Due::MarkUnhealthy) => record.phase() == Phase::Healthy,
        Some(Due::Remove) => true,
    };
    is_due
        && history.responsible_since(record.client_hash).is_some_and(|since| {
            let since = since.max(node.leases_restarted());
            may_end(record.lease.last_seen(), since, record.lease.delete_ms(), now)
        })
}

/// Whether this node has run, and has known the other members, since the client was last seen.
fn has_followed(node: &Node, history: &ResponsibilityHistory, record: &Record) -> bool {
    let seen = record.lease.last_seen();
    seen > node.follows_since() && history.covers(seen)
}

/// Whether the removal of an instance is held, because many have fallen silent together with it.
///
/// An instance that has died together with a member is never held. If it was last seen before this node has started, only the
/// other members know that. Then it is held if they hold it.
fn is_held(
    node: &Node,
    silence: &MassSilence,
    history: &ResponsibilityHistory,
    record: &Record,
    now: MonotonicMs,
) -> bool {
    let (lease, seen) = (&record.lease, record.lease.last_seen());
    let beat_ms = beat_ms(record);
    let may_live = match has_followed(node, history, record) {
        true => !history.has_lost_member(seen, MonotonicMs(seen.0 + beat_ms + node.timing.death_noticed_ms)),
        false => lease.is_removal_held(),
    };
    may_live
        && lease.due(now) == Some(Due::Remove)
        && silence.includes(&record.service, beat_ms)
        && now.since_ms(seen) <= lease.delete_ms() + HOLD_MS
}

/// Asks the other members for later beats and ends the leases that are still due. `last` is that of [`allow_for_pauses`].
async fn end_leases(node: &Arc<Node>, history: &ResponsibilityHistory, due: Vec<Arc<Record>>, last: &mut Instant) {
    for part in due.chunks(HASHES_MAX) {
        let hashes: Vec<u64> = part.iter().map(|record| record.hash).collect();
        let responses = beats::request(node, &hashes).await;
        if responses == Responses::Minority {
            tracing::debug!(
                leases = hashes.len(),
                "no lease was ended: only a minority of the members has answered"
            );
            return;
        }
        let received = node.clock.instant();
        let now = node.clock.at(received);
        allow_for_pauses(node, last);
        let (view, silence) = (node.membership.view(), node.brake.silence());
        let mut ended = Vec::new();
        for record in part {
            // All of this may have changed while the members answered.
            let is_responsible = view.responsible_for_hash(record.client_hash) == Responsibility::Here;
            let must_wait = responses != Responses::All && record.lease.overdue_ms(now) < node.timing.unanswered_ms;
            if must_wait || !is_responsible || !may_end_leases(node) || !is_due(node, history, record, now) {
                continue;
            }
            let is_held = is_held(node, &silence, history, record, now);
            match node.store.expire(record, is_held, now) {
                Some(Expiry::Ended(due, applied)) => {
                    let result = match due {
                        Due::MarkUnhealthy => "marked",
                        Due::Remove => "removed",
                    };
                    metrics::LEASES_EXPIRED.with_label_values(&[result]).inc();
                    ended.push(applied);
                }
                Some(Expiry::Reclaimed(applied)) => ended.push(applied),
                None => {}
            }
        }
        node.replicate(&ended, received);
    }
}

fn update_metrics(node: &Node, now: MonotonicMs) {
    metrics::INSTANCES.set(node.store.capacity.instances() as i64);
    metrics::TOMBSTONES.set(node.store.capacity.tombstones() as i64);
    let (publishers, published) = node.store.publications.counts();
    metrics::PUBLISHERS.set(publishers as i64);
    metrics::PUBLISHED.set(published as i64);
    metrics::HELD.set(node.brake.held() as i64);
    metrics::RESPONSIBLE.set(node.responsible.load(Ordering::Relaxed) as i64);
    let view = node.membership.view();
    let peers = node.peers.all();
    for peer in peers.iter().filter(|peer| !view.is_living_peer(peer.id)) {
        peer.reset_divergence(now);
    }
    let divergence_ms = peers.iter().map(|peer| peer.divergence_ms(now)).max().unwrap_or(0);
    metrics::DIVERGENCE_MAX_MS.set(divergence_ms as i64);
    metrics::COPIES_PENDING_MAX.set(peers.iter().map(|peer| peer.pending()).max().unwrap_or(0) as i64);
}
