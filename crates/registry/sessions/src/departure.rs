//! The rules by which a client is sent to another node, for whatever reason.
//!
//! The node has three signals: a `ConnectResetRequest`, a health check that fails, and a request that is refused as unregistered.
//! [`Moves`] says which of them a client library follows. Two invariants keep the instances of a client listed:
//!
//! 1. **One move for each reason to move.** Java queues the signals, and would leave its next node, too, while it registers there. So a
//!    client gets no second signal while it may still follow the first one.
//! 2. **No acknowledgement just before the connection closes.** Java marks its registrations as missing when it closes the old
//!    connection. A thread that has received an acknowledgement a moment earlier then marks its registration as done, and nothing
//!    repeats it. So the node holds such answers back. The closing connection cancels the call, and Java repeats it at the next node.
//!
//! Pure: the time is an argument.

use muster_net::connections::ASK_AGAIN_AFTER;
use muster_standing::Clients;
use muster_wire::Moves;
use std::time::{Duration, Instant};

/// A health check that arrives this soon after the request to move was begun before it. Java sleeps for up to 0.5 s between the two
/// steps, and gives a check 3 s.
const CHECK_CROSSES: Duration = Duration::from_secs(3);

/// A client that still has its connection this long after a signal does not follow it. Java needs 3 s for each server that does not
/// answer.
const MOVE_LASTS: Duration = Duration::from_secs(20);

/// An idle Python client sends a health check every 5 s. One that has sent none for this time is busy.
const IDLE_CHECK_WITHIN: Duration = Duration::from_secs(6);

/// The longest time from a request to an answer that is held back. Java gives a call 3 s with all its attempts, and a call must not fail
/// because the move is slow or impossible.
pub const HOLD_MAX: Duration = Duration::from_secs(2);

/// What the standing of the node means for a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Step {
    Keep,
    /// Send the request to move.
    Ask,
    /// The client has had its time to move.
    Close,
}

/// The last signal that the client has got.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Signal {
    #[default]
    None,
    /// A `ConnectResetRequest`.
    Request(Instant),
    /// A health check has failed, or a request was refused as unregistered.
    Failure(Instant),
}

/// Why and how the client of one connection was sent away.
#[derive(Default)]
pub(crate) struct Departure {
    signal: Signal,
    /// The client must use another node for good.
    is_dismissed: bool,
    /// Since when the client is sent away because this node is not ready.
    unready_since: Option<Instant>,
    /// The last time at which the client has met this node while it was not ready.
    met_unready: Option<Instant>,
    /// When the client was asked to move, although it may stay.
    invited: Option<Instant>,
}

impl Departure {
    fn must_leave(&self) -> bool {
        self.is_dismissed || self.unready_since.is_some()
    }

    /// Notes that the client must use another node. Returns whether to send the request to move.
    pub(crate) fn dismiss(&mut self, moves: Moves, now: Instant) -> bool {
        let was_told = self.must_leave();
        self.is_dismissed = true;
        !was_told && self.request(moves, now)
    }

    /// Notes that the client should move, although it may stay. Returns whether to send the request to move. `is_recent` says whether
    /// the time of the last invitation rules out another one.
    pub(crate) fn invite(&mut self, moves: Moves, is_recent: impl FnOnce(Instant) -> bool, now: Instant) -> bool {
        if self.must_leave() || self.invited.is_some_and(is_recent) || !self.request(moves, now) {
            return false;
        }
        self.invited = Some(now);
        true
    }

    /// Returns what to do in this standing of the node.
    pub(crate) fn follow(&mut self, clients: Clients, moves: Moves, now: Instant, move_timeout: Duration) -> Step {
        if !clients.must_move() {
            self.unready_since = None;
            return Step::Keep;
        }
        self.met_unready = Some(now);
        let Some(since) = self.unready_since else {
            self.unready_since = Some(now);
            return if self.request(moves, now) {
                Step::Ask
            } else {
                Step::Keep
            };
        };
        let has_had_time = now.saturating_duration_since(since) >= move_timeout;
        match clients {
            Clients::Evicted if has_had_time => Step::Close,
            _ => Step::Keep,
        }
    }

    /// Notes that a request was refused because the node is not ready. The client begins to move.
    pub(crate) fn refused(&mut self, now: Instant) {
        self.met_unready = Some(now);
    }

    /// Returns whether the request to move may be sent, and notes it.
    fn request(&mut self, moves: Moves, now: Instant) -> bool {
        let is_following = match self.signal {
            Signal::None => false,
            Signal::Request(at) | Signal::Failure(at) => now < at + MOVE_LASTS,
        };
        if is_following && moves == Moves::OncePerSignal {
            // Invariant 1.
            return false;
        }
        self.signal = Signal::Request(now);
        true
    }

    /// Returns whether a health check must fail, and notes it.
    pub(crate) fn fails_check(&mut self, moves: Moves, is_node_ready: bool, now: Instant) -> bool {
        let must_leave = self.is_dismissed || !is_node_ready;
        let fails = match (moves, self.signal) {
            // Invariant 1: the client has the request in its queue.
            (Moves::OncePerSignal, Signal::Request(at)) if now < at + CHECK_CROSSES => return false,
            // Java sends no checks while it moves. So it has ignored the request, as it does after a call has failed.
            (Moves::OncePerSignal | Moves::WhenAsked, _) => must_leave,
            // The request alone does not move the other libraries. It lapses, because a busy client can send its next check hours later.
            (_, Signal::Request(at)) if now < at + MOVE_LASTS => true,
            _ => must_leave,
        };
        self.signal = if fails { Signal::Failure(now) } else { Signal::None };
        fails
    }

    /// Returns whether a request must be refused as unregistered, and notes it. The client then moves, and repeats the request.
    pub(crate) fn fails_request(&mut self, moves: Moves, now: Instant) -> bool {
        let is_overdue = matches!(self.signal, Signal::Request(at) if now >= at + IDLE_CHECK_WITHIN);
        if moves != Moves::AfterFailedIdleCheck || !is_overdue {
            return false;
        }
        if !self.must_leave() {
            // Python repeats the call for only 200 ms. A client that may stay must not lose a call.
            return false;
        }
        // Invariant 1: Python moves once for each refusal.
        self.signal = Signal::Failure(now);
        true
    }

    /// Whether a request to move is unanswered: the client has neither closed the connection nor sent a health check since.
    pub(crate) fn is_requested(&self) -> bool {
        matches!(self.signal, Signal::Request(_))
    }

    /// Whether the client may close the connection at any moment, and forget what was acknowledged just before (invariant 2).
    pub(crate) fn may_forget(&self, moves: Moves, now: Instant) -> bool {
        moves == Moves::OncePerSignal && matches!(self.signal, Signal::Request(at) if now < at + MOVE_LASTS)
    }

    /// Whether the client may be moving because it was asked to, or because this node is not ready or was not a moment ago.
    pub(crate) fn is_sent_away(&self, now: Instant, move_timeout: Duration) -> bool {
        let has_met_unready = self.met_unready.is_some_and(|at| now <= at + move_timeout);
        // A client keeps its connection until it has the next one, however long that takes.
        let is_invited = self.invited.is_some_and(|at| now < at + ASK_AGAIN_AFTER);
        has_met_unready || is_invited
    }
}

#[cfg(test)]
mod tests;
