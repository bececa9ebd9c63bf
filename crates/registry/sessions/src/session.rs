//! The rules for one connection: when it is registered, when its client is probed, when it ends.
//!
//! ```text
//! a stream opens ──setup within 10 s──► registered ──20 s silent──► probed ──5 s silent──► ended
//!                                          ▲  every handled request and every response on a stream ends the silence
//! ```
//! A client that is known to answer is also probed after 7 s of silence. If it has not answered 3 s later, its instances are marked
//! unhealthy until it does. Those of any client are marked if its machine does not acknowledge packets: see [`muster_net::silence`].
//! They are not marked if this node or the network is a more likely cause: see [`silence_guard`](crate::silence_guard).
//!
//! A client that is asked to use another node opens its next connection before it closes this one. If this one is closed under it, it
//! changes the server twice, and can lose a registration. So it gets the move timeout.
//! [`departure`](crate::departure) has the rules for asking it.
//!
//! Pure: the time is an argument, and the result says what to do. The server checks every connection once a second, so a
//! silent client is gone after 27 s at the latest, unless the node itself pauses or is overloaded.

use crate::departure::{Departure, Step};
use crate::setup::Setup;
use muster_ephemeral::{Ending, SILENT_CONNECTION_ENDS_WITHIN};
use muster_net::client_stream::HEAD_WAIT;
use muster_net::connections::ASK_AGAIN_AFTER;
use muster_net::cut_off::Round;
use muster_standing::Clients;
use muster_wire::Moves;
use std::time::{Duration, Instant};

/// Time between two checks of all connections.
pub const CHECK_EVERY: Duration = Duration::from_secs(1);

/// Time between two checks for clients whose machines are gone.
pub const LOOK_EVERY: Duration = Duration::from_millis(500);

/// Silence after which a client is probed, as in Nacos. Most clients send something every 5 s, Hyperf every 10 s.
const SILENCE_MAX: Duration = Duration::from_secs(20);

/// Silence after which a client that is known to answer is probed for the first time.
const QUIET_MAX: Duration = Duration::from_secs(7);

/// Time that a client has to answer that probe. [`SilenceGuard`](crate::SilenceGuard) gives it more after a pause of the node.
const QUIET_PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// The silence after which a client counts as not answering: the time until it is probed, and the time to answer.
pub(crate) const UNANSWERED_AFTER: Duration = QUIET_MAX.saturating_add(QUIET_PROBE_TIMEOUT);

/// The machine of a client counts as gone when this many checks in a row have found it silent. There are two checks in a second.
/// After the first one, the client is probed. TCP sends the probe again after 0.2 and 0.6 s, so one lost packet is not enough.
const SILENT_LOOKS_MAX: u8 = 3;

/// Time that a probed client has to respond, as in Nacos. The pauses of this node do not count.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

// The store relies on this time, and cannot use this crate. Both the probe and the end can come one check late.
const _: () = assert!(
    SILENCE_MAX.as_millis() + PROBE_TIMEOUT.as_millis() + 2 * CHECK_EVERY.as_millis()
        == SILENT_CONNECTION_ENDS_WITHIN.as_millis()
);

/// Time from the opening of a stream to its setup, which clients send first.
const SETUP_TIMEOUT: Duration = Duration::from_secs(10);

/// Time that a connection may exist without ever being registered. Clients set up a stream within a second.
const UNREGISTERED_MAX: Duration = Duration::from_secs(30);

/// Time that a connection may exist after its last registered stream has ended. A client that continues opens the next
/// stream at once.
const STREAMLESS_MAX: Duration = Duration::from_secs(2);

/// Limit on the streams of one connection. Python 2.0.0 opens one for each client object of a process, all others open one.
pub const STREAMS_MAX: usize = 32;

/// Identifies a stream of a connection. Ids increase in the order of opening.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct StreamId(pub u32);

/// Why a connection ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EndReason {
    /// The client or the network closed it.
    Closed,
    /// The client did not respond to a probe.
    Silent,
    /// The client was asked to use another node.
    Reset,
    /// The client does not read what it is sent.
    Blocked,
    /// The node is not ready or has reached its limit.
    Refused,
}

impl EndReason {
    pub fn label(self) -> &'static str {
        match self {
            EndReason::Closed => "closed",
            EndReason::Silent => "silent",
            EndReason::Reset => "reset",
            EndReason::Blocked => "blocked",
            EndReason::Refused => "refused",
        }
    }

    /// Returns what the end means for the instances that the connection published. Instances of clients that this node
    /// closes stay listed until the clients have connected to another node.
    fn ending(self) -> Ending {
        match self {
            EndReason::Closed => Ending::Closed,
            EndReason::Silent => Ending::Silent,
            EndReason::Reset | EndReason::Blocked | EndReason::Refused => Ending::Evicted,
        }
    }
}

/// What to do with a connection now.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Action {
    Nothing,
    /// Probe the client: ask it for an answer.
    Probe,
    /// Ask the client to use another node.
    Redirect,
    End(EndReason),
}

/// Result of setting up a stream.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SetupOutcome {
    Registered,
    /// Registered, but this stream is not for naming and all earlier naming streams have ended. The naming state of the
    /// connection must be removed.
    NoNaming,
    /// The stream was already set up. The first setup counts, as in Nacos.
    Already,
    /// The stream has ended in the meantime.
    NoStream,
}

/// What remains of a connection after the end of a stream.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StreamEnd {
    /// Nothing has to be done: the stream was not set up, or others of its kind remain.
    Same,
    /// Streams of other modules remain, but none for naming. The naming state of the connection must be removed.
    NoNaming,
    /// No registered stream remains. The connection ends soon.
    Unregistered,
}

struct StreamState {
    id: StreamId,
    opened: Instant,
    setup: Option<Setup>,
}

/// What a check of all connections knows about the node.
#[derive(Clone, Copy)]
pub struct NodeFacts<'a> {
    pub now: Instant,
    /// The result of [`Grace::clients`](crate::Grace::clients).
    pub clients: Clients,
    /// Time that a client has to connect to another node when it is asked to.
    pub move_timeout: Duration,
    /// [`Pauses::away_since`](muster_runtime::Pauses::away_since).
    pub away_since: &'a (dyn Fn(Instant) -> Duration + Sync),
}

impl NodeFacts<'_> {
    /// Returns how long the node has run since `then`. During a pause, the answer of a client can wait to be read.
    fn ran_since(&self, then: Instant) -> Duration {
        let passed = self.now.saturating_duration_since(then);
        passed.saturating_sub((self.away_since)(then))
    }
}

/// The state of one connection.
pub struct Session {
    opened: Instant,
    streams: Vec<StreamState>,
    last_stream: u32,
    last_active: Instant,
    /// When the client got the probe that ends the connection, unless the client responds.
    probed: Option<Instant>,
    /// When the client got the probe after [`QUIET_MAX`], if it has not responded.
    probed_early: Option<Instant>,
    /// Checks in a row that have found the machine of the client silent.
    silent_looks: u8,
    /// Since when the instances of the client are marked unhealthy, because it does not answer.
    marked: Option<Instant>,
    /// The connection was superseded, and the client has sent nothing since.
    is_suspected: bool,
    departure: Departure,
    /// `naming` may have instances or subscriptions of the connection.
    has_naming_state: bool,
    is_http: bool,
    /// When the last registered stream ended.
    streamless_since: Option<Instant>,
}

impl Session {
    pub fn new(now: Instant) -> Self {
        Self {
            opened: now,
            streams: Vec::new(),
            last_stream: 0,
            last_active: now,
            probed: None,
            probed_early: None,
            silent_looks: 0,
            marked: None,
            is_suspected: false,
            departure: Departure::default(),
            has_naming_state: false,
            is_http: false,
            streamless_since: None,
        }
    }

    /// Opens a stream, or returns `None` if there are too many.
    pub fn open_stream(&mut self, now: Instant) -> Option<StreamId> {
        if self.streams.len() >= STREAMS_MAX {
            return None;
        }
        self.last_stream = self.last_stream.wrapping_add(1);
        let id = StreamId(self.last_stream);
        // Nearly all clients have one stream.
        self.streams.reserve_exact(1);
        self.streams.push(StreamState {
            id,
            opened: now,
            setup: None,
        });
        Some(id)
    }

    pub fn set_up(&mut self, id: StreamId, setup: Setup, now: Instant) -> SetupOutcome {
        let Some(stream) = self.streams.iter_mut().find(|stream| stream.id == id) else {
            return SetupOutcome::NoStream;
        };
        if stream.setup.is_some() {
            return SetupOutcome::Already;
        }
        stream.setup = Some(setup);
        self.streamless_since = None;
        self.active(now);
        match self.has_left_naming() {
            true => SetupOutcome::NoNaming,
            false => SetupOutcome::Registered,
        }
    }

    pub fn close_stream(&mut self, id: StreamId, now: Instant) -> StreamEnd {
        let Some(index) = self.streams.iter().position(|stream| stream.id == id) else {
            return StreamEnd::Same;
        };
        if self.streams.swap_remove(index).setup.is_none() {
            return StreamEnd::Same;
        }
        if !self.is_registered() {
            self.streamless_since = Some(now);
            self.probed = None;
            return StreamEnd::Unregistered;
        }
        match self.has_left_naming() {
            true => StreamEnd::NoNaming,
            false => StreamEnd::Same,
        }
    }

    /// Whether the connection has naming state but no naming stream any more. True only once.
    fn has_left_naming(&mut self) -> bool {
        let before = self.has_naming_state;
        self.has_naming_state = self.is_naming();
        before && !self.has_naming_state
    }

    /// Records a request or a response that is not gRPC. An HTTP client never registers, and may be idle as long as at the HTTP server.
    pub fn serves_http(&mut self, now: Instant) {
        if !self.is_registered() {
            self.is_http = true;
            self.active(now);
        }
    }

    /// Records that the client is alive.
    pub fn active(&mut self, now: Instant) {
        self.last_active = self.last_active.max(now);
        self.probed = None;
        self.probed_early = None;
        self.silent_looks = 0;
    }

    /// As [`Session::active`]. Returns whether this ends a [suspicion](Session::suspect).
    pub fn heard(&mut self, now: Instant) -> bool {
        self.active(now);
        std::mem::take(&mut self.is_suspected)
    }

    /// Whether the client may be probed before [`SILENCE_MAX`].
    fn answers_probes(&self) -> bool {
        self.setups().any(|(_, setup)| setup.library().answers_probes)
    }

    /// Notes whether the machine of the client acknowledges packets. Returns what to do.
    pub fn look(&mut self, is_silent: bool) -> Action {
        self.silent_looks = if is_silent {
            self.silent_looks.saturating_add(1)
        } else {
            0
        };
        match self.silent_looks == 1 && self.answers_probes() {
            true => Action::Probe,
            false => Action::Nothing,
        }
    }

    /// Returns whether the client answers, if that has changed since the last call. While `may_mark` is not set, no client ceases
    /// to answer.
    pub fn answering_changed(&mut self, may_mark: bool, now: Instant) -> Option<bool> {
        let is_silent = self.has_ignored_probe_for(QUIET_PROBE_TIMEOUT, now) || self.is_machine_silent();
        if is_silent == self.marked.is_some() || is_silent && !may_mark {
            return None;
        }
        self.marked = is_silent.then_some(now);
        Some(!is_silent)
    }

    /// Returns since when the instances of the client are marked.
    pub(crate) fn marked(&self) -> Option<Instant> {
        self.marked
    }

    /// Forgets that the client's machine was silent. Returns whether its instances were marked.
    ///
    /// A [suspected](Session::suspect) connection keeps its mark. Its client has probably come again and may have deregistered since, so
    /// only an answer may bring its instances back.
    pub(crate) fn take_mark_back(&mut self) -> bool {
        if self.is_suspected {
            return false;
        }
        self.silent_looks = 0;
        self.marked.take().is_some()
    }

    /// Whether the client was probed because it was silent, and has not answered for a second.
    pub fn is_unanswered(&self, now: Instant) -> bool {
        self.has_ignored_probe_for(CHECK_EVERY, now)
    }

    fn has_ignored_probe_for(&self, time: Duration, now: Instant) -> bool {
        self.probed_early.is_some_and(|sent| now >= sent + time)
    }

    /// Whether the machine of the client counts as gone.
    pub(crate) fn is_machine_silent(&self) -> bool {
        self.silent_looks >= SILENT_LOOKS_MAX
    }

    pub fn opened(&self) -> Instant {
        self.opened
    }

    pub fn last_active(&self) -> Instant {
        self.last_active
    }

    pub fn is_registered(&self) -> bool {
        self.setups().next().is_some()
    }

    pub fn is_naming(&self) -> bool {
        self.setups().any(|(_, setup)| setup.is_naming())
    }

    /// Returns the registered streams with their setups.
    pub fn setups(&self) -> impl Iterator<Item = (StreamId, &Setup)> {
        let streams = self.streams.iter();
        streams.filter_map(|stream| stream.setup.as_ref().map(|setup| (stream.id, setup)))
    }

    /// Returns the setup of a naming stream, or else of any stream.
    pub fn setup(&self) -> Option<&Setup> {
        let naming = self.setups().find(|(_, setup)| setup.is_naming());
        naming.or_else(|| self.setups().next()).map(|(_, setup)| setup)
    }

    /// Returns a stream whose setup did not come in time.
    pub fn overdue_setup(&self, now: Instant) -> Option<StreamId> {
        let is_overdue = |stream: &&StreamState| {
            stream.setup.is_none() && now.saturating_duration_since(stream.opened) >= SETUP_TIMEOUT
        };
        self.streams.iter().find(is_overdue).map(|stream| stream.id)
    }

    /// Suspects the client of being dead. Returns what to do, or `None` if the client counts as alive: it cannot be asked, and its
    /// machine answers.
    pub fn suspect(&mut self, now: Instant) -> Option<Action> {
        self.is_suspected = self.answers_probes() || self.marked.is_some() || !self.is_registered();
        if !self.answers_probes() || self.probed.is_some() {
            return self.is_suspected.then_some(Action::Nothing);
        }
        self.probed = Some(now);
        Some(Action::Probe)
    }

    /// Returns how the client follows a request to move.
    pub fn moves(&self) -> Moves {
        let setup = self.setups().next();
        setup.map_or(Moves::Unknown, |(_, setup)| setup.library().moves)
    }

    /// Notes that the client must use another node. Returns what to do.
    pub fn dismiss(&mut self, now: Instant) -> Action {
        let moves = self.moves();
        match self.is_registered() && self.departure.dismiss(moves, now) {
            true => Action::Redirect,
            false => Action::Nothing,
        }
    }

    /// Invites the client to move, if it is known to follow and to register its instances at the next node. Returns whether to send the
    /// request to move.
    pub fn invite(&mut self, limits_requests: bool, now: Instant) -> bool {
        let moves = self.moves();
        moves.is_safe(limits_requests) && self.departure.invite(moves, |asked| now < asked + ASK_AGAIN_AFTER, now)
    }

    /// Invites the client once in a round of [`CutOff`](crate::CutOff). Returns whether to send the request to move.
    pub fn invite_in(&mut self, round: Round, now: Instant) -> bool {
        self.departure.invite(self.moves(), |asked| asked >= round.began, now)
    }

    /// Returns whether a health check must fail, so that the client moves.
    pub fn fails_check(&mut self, is_node_ready: bool, now: Instant) -> bool {
        self.departure.fails_check(self.moves(), is_node_ready, now)
    }

    /// Whether a request to move is unanswered. If not, [`Session::fails_request`] and [`Session::may_forget`] are false.
    pub fn is_requested_to_move(&self) -> bool {
        self.departure.is_requested()
    }

    /// Returns whether a request must be refused as unregistered. The client then moves, and repeats the request.
    pub fn fails_request(&mut self, now: Instant) -> bool {
        self.departure.fails_request(self.moves(), now)
    }

    /// Whether the client may close the connection at any moment, and forget what was acknowledged just before.
    pub fn may_forget(&self, now: Instant) -> bool {
        self.departure.may_forget(self.moves(), now)
    }

    /// Returns what the end of the connection means for its instances. A client that moves closes its connection before it registers at
    /// the next node.
    pub fn ending(&self, reason: EndReason, now: Instant, move_timeout: Duration) -> Ending {
        let is_sent_away = self.departure.is_sent_away(now, move_timeout);
        let is_early = now.saturating_duration_since(self.opened) <= move_timeout;
        match reason.ending() {
            Ending::Closed if is_sent_away => Ending::Evicted,
            Ending::Closed if is_early => Ending::ClosedEarly(move_timeout),
            ending => ending,
        }
    }

    /// Records that a request was refused because the node is not ready. The client is alive, and begins to move.
    pub fn refused(&mut self, now: Instant) {
        if self.is_registered() {
            self.active(now);
            self.departure.refused(now);
        }
    }

    /// Returns what to do. While the node is not ready, the client is asked to use another node.
    pub fn check(&mut self, node: &NodeFacts<'_>) -> Action {
        // Without a stream, the client cannot be asked.
        let clients = if self.is_registered() {
            node.clients
        } else {
            Clients::Kept
        };
        let moves = self.moves();
        match self.departure.follow(clients, moves, node.now, node.move_timeout) {
            Step::Keep if self.is_registered() => self.check_silence(node),
            Step::Keep => self.check_unregistered(node.now),
            Step::Ask => Action::Redirect,
            Step::Close => Action::End(EndReason::Reset),
        }
    }

    /// Returns what to do about the silence of the client.
    fn check_silence(&mut self, node: &NodeFacts<'_>) -> Action {
        let silence = node.now.saturating_duration_since(self.last_active);
        // One early probe tells a quiet client from one that hangs. It cannot end the connection.
        let probes_early = silence >= QUIET_MAX && self.probed_early.is_none() && self.answers_probes();
        if probes_early {
            self.probed_early = Some(node.now);
        }
        match self.probed {
            Some(sent) if node.ran_since(sent) >= PROBE_TIMEOUT => Action::End(EndReason::Silent),
            None if silence >= SILENCE_MAX => {
                self.probed = Some(node.now);
                Action::Probe
            }
            _ if probes_early => Action::Probe,
            _ => Action::Nothing,
        }
    }

    /// A connection without a stream cannot be probed, so it ends after a fixed time.
    fn check_unregistered(&self, now: Instant) -> Action {
        let (begun, limit, reason) = match self.streamless_since {
            Some(closed) => (closed, STREAMLESS_MAX, EndReason::Closed),
            None if self.is_http => (self.last_active, HEAD_WAIT, EndReason::Closed),
            None => (self.last_active, UNREGISTERED_MAX, EndReason::Silent),
        };
        if now.saturating_duration_since(begun) >= limit {
            Action::End(reason)
        } else {
            Action::Nothing
        }
    }
}

#[cfg(test)]
mod tests;
