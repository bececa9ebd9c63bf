//! Delays drains while clients may use lists that no member knows of (G13): their node has restarted, or was removed.

use muster_model::MemberId;
use muster_naming::Naming;
use muster_runtime::Clock;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// After this time, such clients have asked again. Eureka's are the slowest: they ask every 30 s.
const RETURN_WITHIN: Duration = Duration::from_secs(32);

#[derive(Default)]
pub struct LostSubscribers(Mutex<State>);

#[derive(Default)]
struct State {
    peers: BTreeSet<MemberId>,
    lost_at: Option<Instant>,
}

impl LostSubscribers {
    /// Notes that this node begins to serve, and may have served before.
    pub fn note_restart(&self, now: Instant) {
        self.0.lock().lost_at = Some(now);
    }

    /// Notes the members. Returns whether subscribers may be unknown.
    pub(crate) fn look(&self, naming: &Naming, now: Instant) -> bool {
        let mut state = self.0.lock();
        let peers = naming.membership().view().peers().map(|peer| peer.id).collect();
        state.look(peers, now)
    }

    /// Notes each removal when it happens, so that a much later drain does not wait.
    pub async fn watch(&self, naming: &Naming, clock: &Clock) {
        let mut views = naming.membership().watch();
        views.mark_changed();
        while views.changed().await.is_ok() {
            self.look(naming, clock.now());
        }
    }
}

impl State {
    fn look(&mut self, peers: BTreeSet<MemberId>, now: Instant) -> bool {
        if !self.peers.is_subset(&peers) {
            self.lost_at = Some(now);
        }
        self.peers = peers;
        self.lost_at.is_some_and(|at| now < at + RETURN_WITHIN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subscribers_count_as_lost_for_32_seconds_after_a_peer_has_left() {
        let (mut state, begun) = (State::default(), Clock::system().now());
        let mut waits = |peers: &[u64], second| {
            state.look(
                peers.iter().copied().map(MemberId).collect(),
                begun + Duration::from_secs(second),
            )
        };
        assert!(!waits(&[2], 0) && !waits(&[2, 3], 1));
        assert!(waits(&[2, 4], 10) && waits(&[2, 4], 41));
        assert!(!waits(&[2, 4], 42));
    }
}
