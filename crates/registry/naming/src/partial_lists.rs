//! What a node keeps from its subscribers while they may know more than the node (G7): without a majority, or just after a start.

use muster_membership::Isolation;
use muster_model::{BeatTimings, ServiceSnapshot};
use std::time::Instant;

/// Whether a list may be empty only because this node has started alone, and has never heard of the service's instances.
pub(crate) fn may_be_unknown(isolation: &Isolation, list: &ServiceSnapshot) -> bool {
    is_empty_without_cause(list) && isolation.is_alone_since_start()
}

/// Whether a list may be empty only because its providers have not registered again yet.
pub(crate) fn may_refill(isolation: &Isolation, list: &ServiceSnapshot, now: Instant) -> bool {
    is_empty_without_cause(list) && is_refilling(isolation, now)
}

/// A node that starts cannot tell whether the cluster has lost its disks, or the last changes before a power failure. Every start comes
/// here, so it waits only for three heartbeats.
pub(crate) fn is_refilling(isolation: &Isolation, now: Instant) -> bool {
    isolation.has_opened_within(3 * BeatTimings::default().interval, now)
}

/// See [`muster_push::Snapshots::may_mislead`].
pub(crate) fn may_mislead(isolation: &Isolation, list: &ServiceSnapshot, polled: Option<Instant>) -> bool {
    let Some(began) = isolation.began() else {
        return false;
    };
    // If this node is the last one, each subscriber soon polls it. The others get their lists from the majority.
    let polls_elsewhere = polled.is_some_and(|polled| polled < began);
    may_be_unknown(isolation, list) || polls_elsewhere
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
    use std::time::Duration;

    #[test]
    fn a_node_that_has_started_alone_pushes_an_empty_list_only_if_it_has_seen_the_change() {
        let (isolation, now) = (Isolation::default(), Clock::system().now());
        let mut empty = ServiceSnapshot::new(service("s"), 1, []);
        assert!(!may_mislead(&isolation, &empty, None));
        isolation.note_started_alone(now);
        assert!(may_mislead(&isolation, &empty, None));
        empty.trace = Some(trace(1));
        assert!(!may_mislead(&isolation, &empty, None));
        empty.trace = None;
        isolation.note(true, |_| false, now);
        assert!(may_mislead(&isolation, &empty, None), "it has not caught up yet");
        isolation.note(true, |_| true, now);
        isolation.note(false, |_| true, now);
        assert!(!may_mislead(&isolation, &empty, None));
    }

    #[test]
    fn a_node_that_starts_expects_instances_for_three_heartbeats() {
        let (isolation, now) = (Isolation::default(), Clock::system().now());
        let mut empty = ServiceSnapshot::new(service("s"), 1, []);
        assert!(!may_refill(&isolation, &empty, now));
        isolation.note_opened(now);
        assert!(may_refill(&isolation, &empty, now + Duration::from_secs(14)));
        assert!(!may_refill(&isolation, &empty, now + Duration::from_secs(15)));
        empty.trace = Some(trace(1));
        assert!(!may_refill(&isolation, &empty, now), "its last instance has left");
    }

    #[test]
    fn a_node_without_a_majority_sends_datagrams_only_to_those_that_have_polled_it_since() {
        let (isolation, before) = (Isolation::default(), Clock::system().now());
        let lost = before + Duration::from_secs(1);
        let list = ServiceSnapshot::new(service("s"), 1, [Arc::new(instance("h:1", Kind::Ephemeral))]);
        let misleads = || [Some(before), Some(lost), None].map(|polled| may_mislead(&isolation, &list, polled));
        isolation.note(false, |_| true, lost);
        isolation.note(false, |_| true, lost + Duration::from_secs(1));
        assert_eq!(misleads(), [true, false, false]);
        isolation.note(true, |_| true, lost + Duration::from_secs(10));
        assert_eq!(misleads(), [false; 3]);
    }
}
