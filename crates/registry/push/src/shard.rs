//! The worker of one shard: collects changes for the engine and sends what it says is due.

use crate::budget::Budget;
use crate::delivery::{Sink, Snapshots};
use crate::engine::{Attempt, DueAttempts, Engine, RightCheck, Timing};
use crate::token::{TokenIssuer, Topics};
use crate::{Config, Right, SendOutcome, SubscriptionInfo, SubscriptionKey, metrics};
use muster_model::{ServiceKey, ServiceSnapshot};
use muster_runtime::{Clock, Shutdown};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::Notify;

/// Attempts per round. A round fetches the lists first, so a small number keeps them new when they are sent, and other
/// tasks of the runtime get their turn.
const ATTEMPTS_PER_ROUND: usize = 64;

/// What all shards of a node share.
pub(crate) struct Shared {
    pub(crate) snapshots: Arc<dyn Snapshots>,
    pub(crate) sink: Arc<dyn Sink>,
    pub(crate) clock: Clock,
    pub(crate) issuer: TokenIssuer,
    pub(crate) topics: Topics,
}

pub(crate) struct Shard {
    index: usize,
    /// Never locked while a list is encoded or sent.
    engine: Mutex<Engine>,
    /// Services that changed since the last round, and how often. Only services with subscribers in this shard, so it is
    /// bounded by the number of subscriptions.
    changed: Mutex<HashMap<ServiceKey, u32>>,
    wake: Notify,
    /// Locked during a round, so that the attempts of a subscriber are sent in order.
    round: Mutex<()>,
}

/// What remains after a round.
pub(crate) struct RoundResult {
    /// Further attempts are due now.
    pub(crate) more: bool,
    pub(crate) next_wake: Option<Instant>,
}

impl Shard {
    pub(crate) fn new(index: usize, config: Config, node_budget: Arc<Mutex<Budget>>) -> Self {
        Self {
            index,
            engine: Mutex::new(Engine::new(config, index, node_budget)),
            changed: Mutex::default(),
            wake: Notify::new(),
            round: Mutex::new(()),
        }
    }

    pub(crate) fn changed(&self, service: &ServiceKey) {
        let mut changed = self.changed.lock();
        match changed.get_mut(service) {
            Some(changes) => *changes = changes.saturating_add(1),
            None => {
                changed.insert(service.clone(), 1);
            }
        }
        drop(changed);
        self.wake();
    }

    pub(crate) fn wake(&self) {
        self.wake.notify_one();
    }

    /// Calls `rules` with the engine and updates the metrics.
    pub(crate) fn with_engine<T>(&self, rules: impl FnOnce(&mut Engine) -> T) -> T {
        let mut engine = self.engine.lock();
        let (kept, in_flight, tally) = (engine.len(), engine.in_flight(), engine.tally());
        let outcome = rules(&mut engine);
        // All threads share the metrics, so writing one is slow.
        if engine.in_flight() != in_flight {
            metrics::IN_FLIGHT.add(engine.in_flight() as i64 - in_flight as i64);
        }
        if (engine.len(), engine.tally().failed, engine.tally().paced) != (kept, tally.failed, tally.paced) {
            metrics::SUBSCRIPTIONS.add(engine.len() as i64 - kept as i64);
            metrics::GIVEN_UP.inc_by(engine.tally().failed - tally.failed);
            metrics::PACED.inc_by(engine.tally().paced - tally.paced);
        }
        outcome
    }

    /// Calls `rules`, which may remove subscriptions, and forgets the services that have no others.
    pub(crate) fn with_engine_removing<T>(&self, shared: &Shared, rules: impl FnOnce(&mut Engine) -> T) -> T {
        self.with_engine(|engine| {
            let outcome = rules(engine);
            for service in &engine.take_unsubscribed() {
                shared.topics.leave(service, self.index);
            }
            outcome
        })
    }

    /// Checks the right of the subscriptions that `select` returns.
    pub(crate) fn check_rights(
        &self,
        select: impl FnOnce(&mut Engine) -> Vec<RightCheck>,
        right: &dyn Fn(&SubscriptionKey, &SubscriptionInfo) -> Right,
    ) {
        let mut checks = self.with_engine(select);
        for check in &mut checks {
            check.decide(right);
        }
        self.with_engine(|engine| engine.set_rights(&checks));
        self.wake();
    }

    /// Runs until shutdown.
    pub(crate) async fn run(&self, shared: &Shared, shutdown: Shutdown) {
        while !shutdown.has_begun() {
            let left = self.round(shared);
            if left.more {
                tokio::task::yield_now().await;
                continue;
            }
            let timer = async {
                match left.next_wake {
                    Some(at) => tokio::time::sleep_until(at.into()).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                () = shutdown.begun() => {}
                () = self.wake.notified() => {}
                () = timer => {}
            }
        }
    }

    /// Does what is due now, at most [`ATTEMPTS_PER_ROUND`] attempts.
    pub(crate) fn round(&self, shared: &Shared) -> RoundResult {
        let _round = self.round.lock();
        let due = self.due(shared);
        let attempts = self.begin(shared, &due);
        let outcomes: Vec<(Attempt, SendOutcome)> = attempts.into_iter().map(|attempt| send(shared, attempt)).collect();
        for (address, token) in &due.probes {
            shared.sink.probe(*address, *token);
            metrics::PROBES.inc();
        }
        let now = shared.clock.now();
        let next_wake = self.with_engine_removing(shared, |engine| {
            for (attempt, outcome) in &outcomes {
                engine.record_outcome(attempt, *outcome, now);
            }
            engine.next_wake()
        });
        RoundResult {
            more: due.more,
            next_wake,
        }
    }

    fn due(&self, shared: &Shared) -> DueAttempts {
        let changed = std::mem::take(&mut *self.changed.lock());
        let now = shared.clock.now();
        self.with_engine_removing(shared, |engine| {
            for (service, changes) in &changed {
                engine.changed(service, *changes, now);
            }
            engine.due(ATTEMPTS_PER_ROUND, now)
        })
    }

    fn begin(&self, shared: &Shared, due: &DueAttempts) -> Vec<Attempt> {
        // Consecutive attempts of one service share the lookup.
        let mut newest: Vec<Arc<ServiceSnapshot>> = Vec::with_capacity(due.attempts.len());
        for (_, service) in &due.attempts {
            let same = newest.last().filter(|last| last.key == *service).cloned();
            newest.push(same.unwrap_or_else(|| shared.snapshots.newest(service)));
        }
        if due.attempts.is_empty() {
            return Vec::new();
        }
        let now = shared.clock.now();
        let token = |snapshot: &ServiceSnapshot, clusters: &str| {
            shared
                .topics
                .token(snapshot, clusters, || shared.issuer.issue(&shared.clock))
        };
        self.with_engine(|engine| {
            let begun = due.attempts.iter().zip(&newest);
            begun
                .filter_map(|((id, _), snapshot)| {
                    if engine.leave_to_poll(*id, |host| shared.snapshots.can_change_sides(snapshot, host))
                        || engine.hold_back(*id, |polled, has_own_list| {
                            shared.snapshots.may_mislead(snapshot, polled, has_own_list)
                        })
                    {
                        return None;
                    }
                    engine.begin(*id, snapshot, token, now)
                })
                .collect()
        })
    }
}

fn send(shared: &Shared, attempt: Attempt) -> (Attempt, SendOutcome) {
    let key = &attempt.delivery.key;
    let span = tracing::debug_span!(
        "push",
        namespace = %key.service.namespace(),
        group = %key.service.group(),
        service = %key.service.name(),
        target = %key.target,
        recipient = ?key.target.recipient(),
        revision = attempt.delivery.snapshot.revision,
        token = attempt.delivery.token,
        outcome = tracing::field::Empty,
    );
    let _entered = span.enter();
    let outcome = shared.sink.deliver(&attempt.delivery);
    let via = metrics::via(&attempt.delivery.key.target);
    let label = metrics::outcome_label(outcome);
    if let SendOutcome::Sent { bytes, .. } = outcome {
        via.sent.inc();
        via.bytes.inc_by(bytes as u64);
    } else {
        if let SendOutcome::Announced { bytes, .. } = outcome {
            via.bytes.inc_by(bytes as u64);
        }
        metrics::DELIVERIES.with_label_values(&[via.label, label]).inc();
    }
    if !span.is_disabled() {
        span.record("outcome", label);
    }
    if let Some(trace) = &attempt.delivery.snapshot.trace
        && outcome.is_sent()
        && attempt.timing != Timing::Initial
    {
        let age = shared
            .clock
            .now()
            .saturating_duration_since(trace.received)
            .as_secs_f64();
        via.sent_age.observe(age);
        if attempt.timing == Timing::Prompt {
            via.delay.observe(age);
        }
    }
    (attempt, outcome)
}
