//! Asks gRPC clients to try another node while this one is cut off. [`muster_net::cut_off`] has the rounds.
//!
//! The connection is served as before, and so is the next one if the client comes back. Its instances get a lease for the time between.

use crate::connection::Connection;
use muster_net::cut_off::{Pace, Rounds};
use muster_runtime::SourceShare;
use muster_wire::Moves;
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
pub(crate) struct CutOff {
    is_cut_off: AtomicBool,
    rounds: Rounds,
    python_rounds: Rounds,
    limits_requests: bool,
}

impl CutOff {
    pub(crate) fn new(share: &SourceShare) -> Self {
        Self {
            is_cut_off: AtomicBool::new(false),
            rounds: Rounds::new(Pace::QUICK, share),
            python_rounds: Rounds::new(PYTHON_PACE, share),
            limits_requests: share.requests_per_second_max > 0,
        }
    }

    /// Notes whether the node is cut off.
    pub(crate) fn set(&self, is_cut_off: bool) {
        match (self.is_cut_off.swap(is_cut_off, Ordering::Relaxed), is_cut_off) {
            (false, true) => tracing::warn!("this node reaches no majority: it asks its clients to try other nodes"),
            (true, false) => {
                self.rounds.clear();
                self.python_rounds.clear();
            }
            _ => {}
        }
    }

    /// Asks the client once in each of its rounds. Call it every second while the node is cut off.
    pub(crate) fn ask(&self, connection: &Connection, now: Instant) {
        let rounds = match connection.moves() {
            Moves::AfterFailedIdleCheck => &self.python_rounds,
            moves if moves.is_safe(self.limits_requests) => &self.rounds,
            // The client could lose its registrations for good, and the other nodes may be down.
            _ => return,
        };
        if now < connection.opened + SETTLING {
            return;
        }
        let Some(info) = connection.info() else { return };
        let description = (info.client_ip, info.version, info.labels);
        let Some(round) = rounds.visit(connection.peer.ip(), description, now) else {
            return;
        };
        let began = round.began;
        let has_come_back = connection.opened >= began;
        let is_due = now >= began + Duration::from_secs(connection.id.0 % SPREAD_S);
        if is_due && !has_come_back {
            // This node does not know which members run. Clients have their own lists of servers.
            connection.invite(None, |asked| asked >= began);
        }
    }
}
