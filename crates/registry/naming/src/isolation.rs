//! What a node keeps from its subscribers while they may know more than the node (G7): without a majority, or just after a start.

use muster_model::ServiceSnapshot;
use parking_lot::Mutex;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// In this time, running providers have registered again. It is three intervals of their heartbeats.
const REFILLED_AFTER: Duration = Duration::from_secs(15);

/// The history of this node's contact with a majority.
#[derive(Default)]
pub(crate) struct Isolation {
    /// The node has started without a majority, and has not caught up with one since.
    is_alone_since_start: AtomicBool,
    /// Whether `period` is set. Each UDP push asks, and must not take a lock that all services share.
    has_period: AtomicBool,
    period: Mutex<Option<Period>>,
    started: OnceLock<Instant>,
}

/// A time without a majority, until the node has caught up.
#[derive(Clone, Copy)]
struct Period {
    began: Instant,
    last_alone: Instant,
}

impl Isolation {
    pub(crate) fn note_started_alone(&self, now: Instant) {
        self.is_alone_since_start.store(true, Ordering::Release);
        self.note_alone(now);
    }

    pub(crate) fn note_started(&self, now: Instant) {
        self.started.get_or_init(|| now);
    }

    /// Notes whether the node reaches a majority. Returns whether that ends an isolation, so that pushes may be waiting. It ends
    /// when the node has had a majority for `caught_up_after`.
    pub(crate) fn note(&self, has_quorum: bool, caught_up_after: Duration, now: Instant) -> bool {
        if !has_quorum {
            self.note_alone(now);
            return false;
        }
        let mut period = self.period.lock();
        let has_ended = period.take_if(|it| now >= it.last_alone + caught_up_after).is_some();
        if has_ended {
            self.has_period.store(false, Ordering::Release);
            self.is_alone_since_start.store(false, Ordering::Release);
        }
        has_ended
    }

    fn note_alone(&self, now: Instant) {
        let mut period = self.period.lock();
        let began = period.map_or(now, |period| period.began);
        *period = Some(Period { began, last_alone: now });
        self.has_period.store(true, Ordering::Release);
    }

    pub(crate) fn is_alone_since_start(&self) -> bool {
        self.is_alone_since_start.load(Ordering::Acquire)
    }

    /// Whether a list may be empty only because this node has started alone, and has never heard of the service's instances.
    pub(crate) fn may_be_unknown(&self, list: &ServiceSnapshot) -> bool {
        is_empty_without_cause(list) && self.is_alone_since_start()
    }

    /// Whether a list may be empty only because its providers have not registered again yet. A node that starts cannot tell whether the
    /// cluster has lost its disks, or the last changes before a power failure.
    pub(crate) fn may_refill(&self, list: &ServiceSnapshot, now: Instant) -> bool {
        is_empty_without_cause(list) && self.started.get().is_some_and(|at| now < *at + REFILLED_AFTER)
    }

    /// See [`muster_push::Snapshots::may_mislead`].
    pub(crate) fn may_mislead(&self, list: &ServiceSnapshot, polled: Option<Instant>) -> bool {
        if !self.has_period.load(Ordering::Acquire) {
            return false;
        }
        // If this node is the last one, each subscriber soon polls it. The others get their lists from the majority.
        let polls_elsewhere = |polled| self.period.lock().is_some_and(|period| polled < period.began);
        self.may_be_unknown(list) || polled.is_some_and(polls_elsewhere)
    }
}

/// Whether the list is empty, and no change of a store has caused it, such as a deregistration.
fn is_empty_without_cause(list: &ServiceSnapshot) -> bool {
    list.instances.is_empty() && list.trace.is_none()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{instance, service, trace};
    use muster_model::Kind;
    use muster_runtime::Clock;
    use std::sync::Arc;

    const CAUGHT_UP_AFTER: Duration = Duration::from_secs(5);

    #[test]
    fn a_node_that_has_started_alone_pushes_an_empty_list_only_if_it_has_seen_the_change() {
        let (isolation, now) = (Isolation::default(), Clock::system().now());
        let mut empty = ServiceSnapshot::new(service("s"), 1, []);
        assert!(!isolation.may_mislead(&empty, None));
        isolation.note_started_alone(now);
        assert!(isolation.may_mislead(&empty, None));
        empty.trace = Some(trace(1));
        assert!(!isolation.may_mislead(&empty, None));
        empty.trace = None;
        assert!(!isolation.note(true, CAUGHT_UP_AFTER, now + Duration::from_secs(1)));
        assert!(isolation.may_mislead(&empty, None), "it has not caught up yet");
        assert!(isolation.note(true, CAUGHT_UP_AFTER, now + CAUGHT_UP_AFTER));
        isolation.note(false, CAUGHT_UP_AFTER, now + CAUGHT_UP_AFTER);
        assert!(!isolation.may_mislead(&empty, None));
    }

    #[test]
    fn a_node_that_starts_expects_instances_for_three_heartbeats() {
        let (isolation, now) = (Isolation::default(), Clock::system().now());
        let mut empty = ServiceSnapshot::new(service("s"), 1, []);
        assert!(!isolation.may_refill(&empty, now));
        isolation.note_started(now);
        assert!(isolation.may_refill(&empty, now + Duration::from_secs(14)));
        assert!(!isolation.may_refill(&empty, now + Duration::from_secs(15)));
        empty.trace = Some(trace(1));
        assert!(!isolation.may_refill(&empty, now), "its last instance has left");
    }

    #[test]
    fn a_node_without_a_majority_sends_datagrams_only_to_those_that_have_polled_it_since() {
        let (isolation, before) = (Isolation::default(), Clock::system().now());
        let lost = before + Duration::from_secs(1);
        let list = ServiceSnapshot::new(service("s"), 1, [Arc::new(instance("h:1", Kind::Ephemeral))]);
        let misleads = || [Some(before), Some(lost), None].map(|polled| isolation.may_mislead(&list, polled));
        isolation.note(false, CAUGHT_UP_AFTER, lost);
        isolation.note(false, CAUGHT_UP_AFTER, lost + Duration::from_secs(1));
        assert_eq!(misleads(), [true, false, false]);
        isolation.note(true, CAUGHT_UP_AFTER, lost + 2 * CAUGHT_UP_AFTER);
        assert_eq!(misleads(), [false; 3]);
    }
}
