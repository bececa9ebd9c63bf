//! Asks gRPC clients to try another node while this one is cut off. [`muster_net::cut_off`] has the rounds.
//!
//! The connection is served as before, and so is the next one if the client comes back. Its instances get a lease for the time between.

use crate::session::Session;
use muster_model::ConnectionId;
use muster_net::cut_off::{Pace, Round, Rounds};
use muster_runtime::SourceShare;
use muster_wire::Moves;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// A new connection is left alone for this time, in which its client registers and subscribes. Java does that every 3 s.
const SETTLING: Duration = Duration::from_millis(3_500);

/// The clients of a round are asked within so many seconds, so that they do not all arrive at the other nodes at once.
const SPREAD_S: u64 = 3;

/// After a move, Python subscribes again by a timer of 30 s, and gets no pushes until then. So a client that comes back is soon left alone.
const PYTHON_PACE: Pace = Pace {
    pause_first: Duration::from_secs(15),
    short_pauses: 1,
    pause_max: Duration::from_secs(300),
    ..Pace::QUICK
};

/// The gRPC clients of a node that may be cut off.
pub struct CutOff {
    is_cut_off: AtomicBool,
    rounds: Rounds,
    python_rounds: Rounds,
    limits_requests: bool,
}

impl CutOff {
    pub fn new(share: &SourceShare) -> Self {
        Self {
            is_cut_off: AtomicBool::new(false),
            rounds: Rounds::new(Pace::QUICK, share),
            python_rounds: Rounds::new(PYTHON_PACE, share),
            limits_requests: share.requests_per_second_max > 0,
        }
    }

    /// Notes whether the node is cut off. Returns whether it has just become so.
    pub fn set(&self, is_cut_off: bool) -> bool {
        let was_cut_off = self.is_cut_off.swap(is_cut_off, Ordering::Relaxed);
        if was_cut_off && !is_cut_off {
            self.rounds.clear();
            self.python_rounds.clear();
        }
        is_cut_off && !was_cut_off
    }

    /// Returns the round of the client at `peer`, if it is time for [`Session::invite_in`]. Call it in every check while the node is cut off.
    pub fn due_round(&self, session: &Session, id: ConnectionId, peer: IpAddr, now: Instant) -> Option<Round> {
        let rounds = match session.moves() {
            Moves::AfterFailedIdleCheck => &self.python_rounds,
            moves if moves.is_safe(self.limits_requests) => &self.rounds,
            // The client could lose its registrations for good, and the other nodes may be down.
            _ => return None,
        };
        if now < session.opened() + SETTLING {
            return None;
        }
        let setup = session.setup()?;
        let labels: BTreeMap<_, _> = setup.request.labels.iter().map(|label| (&label.0, &label.1)).collect();
        let description = (&setup.client_ip, &setup.request.client_version, labels);
        let round = rounds.visit(peer, description, now)?;
        let has_come_back = session.opened() >= round.began;
        let is_due = now >= round.began + Duration::from_secs(id.0 % SPREAD_S);
        (is_due && !has_come_back).then_some(round)
    }
}
