//! Since when this node has been responsible for a client without interruption.

use crate::time::MonotonicMs;
use muster_membership::{Responsibility, View};
use muster_model::Member;
use std::sync::Arc;

/// The latest views of the members.
///
/// If the members change so often that older epochs are forgotten, responsibility counts from the oldest view. That is later than the
/// truth, so no lease ends too early.
pub(crate) struct ResponsibilityHistory {
    /// A view of each epoch that was published, and when it began. The oldest is the first.
    views: Vec<(Arc<View>, MonotonicMs)>,
}

impl ResponsibilityHistory {
    pub(crate) fn new(views: impl IntoIterator<Item = (Arc<View>, MonotonicMs)>) -> Self {
        let views = views.into_iter().collect();
        Self { views }
    }

    /// Whether this node knows all views since `from`.
    pub(crate) fn covers(&self, from: MonotonicMs) -> bool {
        self.views.first().is_some_and(|(_, since)| *since <= from)
    }

    /// Whether another member may have died or left between `from` and `until`. True if this node does not know.
    pub(crate) fn has_lost_member(&self, from: MonotonicMs, until: MonotonicMs) -> bool {
        let mut later: Option<&View> = None;
        for (view, since) in self.views.iter().rev().skip_while(|(_, since)| *since > until) {
            let lives_on = |member: &Member| later.is_none_or(|later| later.is_living_peer(member.id));
            if !view.living_peers().all(lives_on) {
                return true;
            }
            if *since <= from {
                return false;
            }
            later = Some(view);
        }
        true
    }

    /// Returns since when this node is responsible for the client. Returns `None` if it is not.
    pub(crate) fn responsible_since(&self, client_hash: u64) -> Option<MonotonicMs> {
        self.views
            .iter()
            .rev()
            .take_while(|(view, _)| view.responsible_for_hash(client_hash) == Responsibility::Here)
            .last()
            .map(|(_, since)| *since)
    }
}

/// Whether a member that is responsible since `since` may end a lease at `now`.
///
/// If the last beat came after `since`, this member has heard of every later one, so the normal timeout applies.
/// Otherwise another member may know of a later beat, and the lease gets a full delete timeout from `since` on.
pub(crate) fn may_end(last_seen: MonotonicMs, since: MonotonicMs, delete_ms: u64, now: MonotonicMs) -> bool {
    last_seen > since || now.since_ms(since) >= delete_ms
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_membership::MemberView;
    use muster_model::MemberId;

    #[allow(clippy::disallowed_methods, reason = "any instant does")]
    fn view(epoch: u64, alive: [bool; 3]) -> Arc<View> {
        let members = (1..=3).zip(alive).map(|(id, alive)| MemberView {
            member: Member {
                id: MemberId(id),
                client_address: String::new(),
                peer_address: String::new(),
            },
            alive,
            ready: true,
            is_behind: false,
            last_seen: None,
            skew_ms: 0,
        });
        Arc::new(View {
            local: MemberId(1),
            members: members.collect(),
            belongs: true,
            quorum: alive.iter().filter(|alive| **alive).count() >= 2,
            epoch,
            since: std::time::Instant::now(),
        })
    }

    /// Returns a client for which member `id` is responsible while all three are alive, and member 1 while `id` is
    /// dead.
    fn client_of(id: u64) -> u64 {
        let all = view(1, [true; 3]);
        let without = view(1, [true, id != 2, id != 3]);
        (0u64..)
            .find(|hash| {
                let owner = match all.responsible_for_hash(*hash) {
                    Responsibility::Here => 1,
                    Responsibility::At(owner) => owner.0,
                    Responsibility::Unknown => 0,
                };
                owner == id && without.responsible_for_hash(*hash) == Responsibility::Here
            })
            .unwrap()
    }

    /// The epochs begin at 100 ms, at 200 ms, and so on.
    fn history(epochs: &[[bool; 3]]) -> ResponsibilityHistory {
        let numbered = (1..).zip(epochs);
        ResponsibilityHistory::new(numbered.map(|(epoch, alive)| (view(epoch, *alive), MonotonicMs(epoch * 100))))
    }

    #[test]
    fn responsibility_for_a_taken_over_client_counts_from_the_takeover() {
        let history = history(&[[true; 3], [true, false, true]]);
        assert_eq!(history.responsible_since(client_of(1)), Some(MonotonicMs(100)));
        assert_eq!(history.responsible_since(client_of(2)), Some(MonotonicMs(200)));
        assert_eq!(history.responsible_since(client_of(3)), None);
    }

    #[test]
    fn a_lost_quorum_ends_responsibility() {
        let epochs = [[true; 3], [true, false, false], [true; 3]];
        assert_eq!(history(&epochs[..2]).responsible_since(client_of(1)), None);
        assert_eq!(history(&epochs).responsible_since(client_of(1)), Some(MonotonicMs(300)));
    }

    #[test]
    fn a_death_in_the_given_period_is_found_and_an_unknown_period_counts_as_one() {
        let history = history(&[[true; 3], [true, false, true], [true; 3]]);
        let lost = |from, until| history.has_lost_member(MonotonicMs(from), MonotonicMs(until));
        assert!(lost(150, 200) && lost(150, 400));
        assert!(!lost(150, 199));
        assert!(!lost(200, 400), "it was dead before, and has returned since");
        assert!(lost(99, 150), "the time before the first view is unknown");
        assert!(ResponsibilityHistory::new([]).has_lost_member(MonotonicMs(1), MonotonicMs(2)));
    }

    #[test]
    fn a_client_without_beats_has_a_full_delete_timeout_after_a_takeover() {
        assert!(!may_end(MonotonicMs(50), MonotonicMs(100), 30_000, MonotonicMs(30_099)));
        assert!(may_end(MonotonicMs(50), MonotonicMs(100), 30_000, MonotonicMs(30_100)));
        assert!(may_end(MonotonicMs(101), MonotonicMs(100), 30_000, MonotonicMs(20_000)));
    }
}
