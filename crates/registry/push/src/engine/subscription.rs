//! The state of one subscription.

use crate::address::FAILURES_MAX;
use crate::config::{Config, ack_wait, unresponsive_wait};
use crate::delivery::SnapshotId;
use crate::metrics::PollingOnly;
use crate::target::Recipient;
use crate::{LastPush, Obstacle, Right, SubscriptionInfo, SubscriptionKey, Target};
use muster_model::ServiceSnapshot;
use muster_runtime::Permit;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::{Duration, Instant};

#[derive(Debug)]
pub(super) struct Subscription {
    pub(super) key: Arc<SubscriptionKey>,
    pub(super) info: Arc<SubscriptionInfo>,
    pub(super) last_seen: Instant,
    /// See [`SubscriptionStatus::asked`](crate::SubscriptionStatus::asked).
    pub(super) asked: Instant,
    /// The newest list that need not be sent again: the subscriber acknowledged it, or got it as the answer to a poll. `None`
    /// before the first ack on a connection, and when an older list may have arrived after a newer one.
    pub(super) told: Option<SnapshotId>,
    /// The newest list that the subscriber certainly has: it acknowledged the push, or has polled again after the answer.
    pub(super) acked: Option<SnapshotId>,
    /// The answer to the last poll, if the client uses it. Not for connections.
    pub(super) answered: Option<SnapshotId>,
    /// Only for clients that would let this answer replace a newer push.
    pub(super) poll_answer: Option<Box<PollAnswer>>,
    /// The newest list that was ever sent, acknowledged or not. Nothing older is sent. `told <= shown`.
    pub(super) shown: SnapshotId,
    /// There may be a newer list than `told`.
    pub(super) dirty: bool,
    /// The subscription is in `ready`.
    pub(super) queued: bool,
    /// No attempt starts before this time. Set after a subscription on a connection, and by a pause; also in `delayed`.
    pub(super) delayed_until: Option<Instant>,
    /// When the budgets have paid for the last push. A delivery that is due earlier is delayed until then.
    pub(super) paused_until: Option<Instant>,
    /// The list of the last attempt, if the subscriber takes deltas.
    pub(super) base: Option<Arc<ServiceSnapshot>>,
    /// A datagram was sent since the last poll.
    pub(super) sent_since_poll: bool,
    /// A poll allowed one attempt although pushes do not arrive.
    pub(super) probe_granted: bool,
    /// Counts the subscription in the metric of its obstacle. Missing acks count only at a poll, because a client that has stopped does
    /// not poll.
    pub(super) polling_only: Option<PollingOnly>,
    /// Nothing is sent unless it is held.
    pub(super) right: Right,
    pub(super) unacked_in_a_row: u32,
    /// The last datagram was large enough to be split into IP fragments.
    pub(super) may_be_fragmented: bool,
    /// A probe was acknowledged since an ack was last missed.
    pub(super) probe_arrived: bool,
    /// Number of instances in the last list that was too large.
    pub(super) too_large: Option<usize>,
    pub(super) in_flight: Option<InFlight>,
    /// Unacknowledged tokens and their lists; at most one per attempt of a delivery.
    pub(super) sent: Vec<(u64, SnapshotId)>,
    pub(super) last_push: Option<CompactPush>,
    /// What the subscription has taken from its quota.
    pub(super) _permit: Permit,
}

/// The answer to the last poll of a subscriber.
#[derive(Debug)]
pub(super) struct PollAnswer {
    pub(super) list: SnapshotId,
    pub(super) arrives_by: Instant,
    /// With the list of the answer that may have been overtaken, which can be an earlier one.
    pub(super) repeat: Option<(Repeat, SnapshotId)>,
}

/// The repeat of a push that may have overtaken an answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Repeat {
    /// Also in `repeats`.
    At(Instant),
    /// The next delivery is the repeat. One that is in flight may have arrived before the answer.
    Due,
}

/// A list that was pushed, for operators. A [`LastPush`] in half the memory, because each subscription has one.
#[derive(Clone, Copy, Debug)]
pub(super) struct CompactPush {
    list_ms: u64,
    attempts: u32,
    sent_after_us: Option<NonZeroU32>,
    ack: Ack,
}

#[derive(Clone, Copy, Debug)]
enum Ack {
    /// The time of the first attempt.
    Awaited(Instant),
    /// The time since then, in microseconds.
    After(u32),
}

fn micros(time: Duration) -> u32 {
    u32::try_from(time.as_micros()).unwrap_or(u32::MAX)
}

impl CompactPush {
    pub(super) fn status(self) -> LastPush {
        let time = |us: u32| Duration::from_micros(us.into());
        LastPush {
            list_ms: self.list_ms,
            attempts: self.attempts,
            sent_after: self.sent_after_us.map(|us| time(us.get())),
            acked_after: match self.ack {
                Ack::Awaited(_) => None,
                Ack::After(us) => Some(time(us)),
            },
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct InFlight {
    /// Attempts so far, including one that waits because the queue was full.
    pub(super) attempts: usize,
    pub(super) attempts_max: usize,
    pub(super) wait_ends: Instant,
    /// The last attempt was sent, so a missing ack counts as a failure of the subscriber.
    pub(super) counts: bool,
    /// The last attempt was the first with its token.
    pub(super) new_token: bool,
    /// The last attempt may have been a delta.
    pub(super) has_base: bool,
    /// How often in a row the queue was full.
    pub(super) busy_in_a_row: u32,
}

impl Subscription {
    pub(super) fn recipient(&self) -> Recipient {
        self.key.target.recipient()
    }

    pub(super) fn is_connected(&self) -> bool {
        matches!(self.key.target, Target::Connection { .. })
    }

    pub(super) fn is_failing(&self) -> bool {
        self.unacked_in_a_row >= FAILURES_MAX
    }

    /// Whether large datagrams are lost while small ones arrive. A single loss proves nothing.
    pub(super) fn loses_fragments(&self) -> bool {
        self.may_be_fragmented && self.probe_arrived && self.unacked_in_a_row >= 2
    }

    /// Returns why the subscriber gets no pushes. `failing` is whether it or its address has stopped acknowledging.
    pub(super) fn obstacle(&self, failing: bool) -> Option<Obstacle> {
        if self.loses_fragments() {
            Some(Obstacle::Fragments)
        } else if failing {
            Some(Obstacle::Unanswered)
        } else {
            self.too_large.map(|_| Obstacle::TooLarge)
        }
    }

    /// Records that a list with this many instances is too large for the subscriber.
    pub(super) fn note_too_large(&mut self, instances: usize) {
        self.too_large = Some(instances);
        if !self.is_connected() {
            self.polling_only = PollingOnly::count(Obstacle::TooLarge);
        }
    }

    pub(super) fn needs(&self, snapshot_id: SnapshotId) -> bool {
        self.told.is_none_or(|told| snapshot_id.is_newer_than(told))
    }

    /// Returns the end of the pause that a delivery has to wait for. Repeated attempts and repairs do not wait.
    pub(super) fn take_pause(&mut self, now: Instant) -> Option<Instant> {
        let is_change = self.in_flight.is_none() && self.told.is_some();
        self.paused_until.take_if(|until| is_change && *until > now)
    }

    /// Records an attempt to send the list `snapshot`. `age` is the time since the change.
    pub(super) fn note_attempt(&mut self, snapshot: SnapshotId, age: Option<Duration>, now: Instant) {
        match &mut self.last_push {
            Some(last) if last.list_ms == snapshot.stamp_ms() => last.attempts += 1,
            last => {
                *last = Some(CompactPush {
                    list_ms: snapshot.stamp_ms(),
                    attempts: 1,
                    sent_after_us: age.and_then(|age| NonZeroU32::new(micros(age).max(1))),
                    ack: Ack::Awaited(now),
                });
            }
        }
    }

    /// Records that the last attempt was not sent.
    pub(super) fn take_attempt_back(&mut self) {
        if let Some(last) = &mut self.last_push {
            last.attempts = last.attempts.saturating_sub(1);
        }
    }

    /// Records that the list `snapshot` was acknowledged.
    pub(super) fn note_ack(&mut self, snapshot: SnapshotId, now: Instant) {
        if let Some(last) = &mut self.last_push
            && last.list_ms == snapshot.stamp_ms()
            && let Ack::Awaited(sent) = last.ack
        {
            last.ack = Ack::After(micros(now.saturating_duration_since(sent)));
        }
    }

    /// Returns the time from the change until the list with the time `list_ms` was acknowledged, if it was the last push.
    pub(super) fn taken(&self, list_ms: u64) -> Option<Duration> {
        let push = self.last_push.filter(|last| last.list_ms == list_ms)?.status();
        Some(push.sent_after? + push.acked_after?)
    }

    /// Attempts for a delivery that starts now. A client on a connection that has stopped acknowledging gets one.
    pub(super) fn attempts_max(&self, config: &Config) -> usize {
        match self.is_connected() {
            false => config.retries.len() + 1,
            true if self.is_failing() => 1,
            true => config.stream_retries.len() + 1,
        }
    }

    /// Time to wait for the ack of attempt number `attempts`.
    pub(super) fn ack_wait(&self, attempts: usize, attempts_max: usize, config: &Config) -> Duration {
        match self.is_connected() {
            false => ack_wait(&config.retries, attempts),
            true if self.is_failing() && attempts_max == 1 => unresponsive_wait(self.unacked_in_a_row - FAILURES_MAX),
            true => ack_wait(&config.stream_retries, attempts),
        }
    }
}
