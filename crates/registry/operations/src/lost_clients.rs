//! Notes when clients may use lists that no member knows of (G13): their node has restarted, or was removed.

use muster_model::MemberId;
use muster_naming::Naming;
use muster_runtime::Clock;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::time::Instant;

#[derive(Default)]
pub struct LostClients(Mutex<State>);

#[derive(Default)]
struct State {
    peers: BTreeSet<MemberId>,
    lost_at: Option<Instant>,
}

impl LostClients {
    /// Notes that this node begins to serve, and may have served before.
    pub fn note_restart(&self, now: Instant) {
        self.0.lock().lost_at = Some(now);
    }

    /// Notes the members. Returns when clients were last lost.
    pub(crate) fn look(&self, naming: &Naming, now: Instant) -> Option<Instant> {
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
    fn look(&mut self, peers: BTreeSet<MemberId>, now: Instant) -> Option<Instant> {
        if !self.peers.is_subset(&peers) {
            self.lost_at = Some(now);
        }
        self.peers = peers;
        self.lost_at
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn clients_are_lost_when_a_peer_leaves_and_not_when_one_joins() {
        let (mut state, begun) = (State::default(), Clock::system().now());
        let at = |second| begun + Duration::from_secs(second);
        let mut lost = |peers: &[u64], second| state.look(peers.iter().copied().map(MemberId).collect(), at(second));
        assert_eq!([lost(&[2], 0), lost(&[2, 3], 1)], [None; 2]);
        assert_eq!([lost(&[2, 4], 10), lost(&[2, 4], 41)], [Some(at(10)); 2]);
    }
}
