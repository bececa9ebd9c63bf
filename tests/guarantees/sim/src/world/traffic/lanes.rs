//! The connections between members in worlds with partial faults, as `muster_transport::grpc` has them.
//!
//! A caller has one connection for each member and [`Lane`]. Nothing on it is lost or reordered: a lost packet is sent again after
//! a delay that doubles, and everything after it waits. Each end sends a ping when the other is silent, and breaks the connection
//! if the answer is late. The next call opens a new one.
//!
//! Real TCP repairs some losses sooner, and joins small messages into full packets. Here both ends learn of a break at once.

use super::Arrival;
use crate::network::{Defect, Place};
use crate::random::Random;
use crate::world::{Node, World};
use bytes::Bytes;
use muster_model::MemberId;
use muster_transport::grpc::{CONNECT_TIMEOUT, KEEPALIVE_INTERVAL, KEEPALIVE_TIMEOUT};
use muster_transport::{Error, Lane, Route};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

const PACKET_BYTES: usize = 1_400;
const LOST_PER_MILLE: u64 = 200;
/// Linux's shortest wait for an acknowledgement, and its wait for the first packet of a connection.
const RESENT_AFTER_MS: u64 = 200;
const SYN_RESENT_AFTER_MS: u64 = 1_000;
/// The round trips of TLS, after that of TCP.
const HANDSHAKE_ROUND_TRIPS: usize = 1;
/// The delay of something that does not arrive.
const NEVER_MS: u64 = 1 << 40;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Ends {
    caller: MemberId,
    callee: MemberId,
    lane: Lane,
}

/// One end of one connection.
#[derive(Clone, Copy)]
pub(super) struct Socket {
    ends: Ends,
    /// Tells the connection from earlier ones with the same ends.
    number: u64,
    is_caller: bool,
}

impl Socket {
    pub(super) fn owner(self) -> MemberId {
        if self.is_caller {
            self.ends.caller
        } else {
            self.ends.callee
        }
    }

    fn peer(self) -> Self {
        Self {
            is_caller: !self.is_caller,
            ..self
        }
    }
}

pub(super) enum Frame {
    Call {
        call: u64,
        route: Route,
        body: Bytes,
    },
    Answer {
        call: u64,
        result: Result<Bytes, Error>,
    },
    Ping,
    Pong,
    Opened,
    /// The connection was refused or reset, or did not open in time.
    Failed,
}

#[derive(Default)]
struct End {
    /// When the last frame that it has sent arrives.
    sent_until_ms: u64,
    heard_ms: u64,
    pinged_ms: Option<u64>,
}

#[derive(Default)]
struct Connection {
    number: u64,
    begun_ms: u64,
    is_open: bool,
    /// The calls that wait until it is open.
    waiting: VecDeque<(u64, Route, Bytes)>,
    /// The calls that were sent, and have no answer yet.
    sent: BTreeSet<u64>,
    /// The callee's end, and the caller's.
    ends: [End; 2],
}

pub(super) struct Lanes {
    connections: BTreeMap<Ends, Connection>,
    opened: u64,
    random: Random,
}

impl Lanes {
    pub(super) fn new(random: Random) -> Self {
        Self {
            connections: BTreeMap::new(),
            opened: 0,
            random,
        }
    }

    fn of(&mut self, socket: Socket) -> Option<&mut Connection> {
        let connection = self.connections.get_mut(&socket.ends)?;
        (connection.number == socket.number).then_some(connection)
    }

    /// Returns how long one packet waits for its repetitions on a lossy link.
    fn repeated_ms(&mut self, mut wait_ms: u64) -> u64 {
        let mut waited_ms = 0;
        while self.random.chance(LOST_PER_MILLE) {
            waited_ms += wait_ms;
            wait_ms *= 2;
        }
        waited_ms
    }
}

impl World {
    fn defect(&self, from: Socket) -> Option<Defect> {
        let (from, to) = (Place::Member(from.owner()), Place::Member(from.peer().owner()));
        self.field.links.of(from, to).defect
    }

    /// Returns how long `bytes` need to the other end.
    fn travel_ms(&mut self, from: Socket, bytes: usize, resent_after_ms: u64) -> u64 {
        let defect = self.defect(from);
        let lanes = &mut self.traffic.lanes;
        let usual_ms = lanes.random.between(2, 3);
        match defect {
            Some(Defect::Far { one_way_ms }) => one_way_ms,
            Some(Defect::Lossy) => {
                let packets = (0..=bytes / PACKET_BYTES).map(|_| lanes.repeated_ms(resent_after_ms));
                usual_ms + packets.max().unwrap_or(0)
            }
            Some(Defect::Drops | Defect::Refuses) if from.is_caller => NEVER_MS,
            Some(Defect::SmallPackets) if bytes > PACKET_BYTES => NEVER_MS,
            _ => usual_ms,
        }
    }

    fn is_refused(&self, from: Socket) -> bool {
        let is_down = !self.field.node(from.ends.callee).is_some_and(Node::is_up);
        from.is_caller && (is_down || self.defect(from) == Some(Defect::Refuses))
    }

    fn tell_socket(&mut self, socket: Socket, after_ms: u64, frame: Frame) {
        let at_ms = self.field.now_ms + after_ms;
        self.traffic.travelling.send(at_ms, Arrival::Frame(socket, frame));
    }

    pub(super) fn call_on_lane(&mut self, caller: MemberId, callee: MemberId, call: u64, route: Route, body: Bytes) {
        let lane = route.lane();
        let ends = Ends { caller, callee, lane };
        if !self.traffic.lanes.connections.contains_key(&ends) {
            self.connect(ends);
        }
        let Some(connection) = self.traffic.lanes.connections.get_mut(&ends) else {
            return;
        };
        if !connection.is_open {
            return connection.waiting.push_back((call, route, body));
        }
        connection.sent.insert(call);
        let socket = Socket {
            ends,
            number: connection.number,
            is_caller: true,
        };
        self.send_frame(socket, body.len(), Frame::Call { call, route, body });
    }

    pub(super) fn answer_on_lane(&mut self, call: u64, result: Result<Bytes, Error>) {
        let mut connections = self.traffic.lanes.connections.iter();
        if let Some((&ends, connection)) = connections.find(|(_, connection)| connection.sent.contains(&call)) {
            let socket = Socket {
                ends,
                number: connection.number,
                is_caller: false,
            };
            let bytes = result.as_ref().map_or(0, Bytes::len);
            self.send_frame(socket, bytes, Frame::Answer { call, result });
        }
    }

    fn connect(&mut self, ends: Ends) {
        let lanes = &mut self.traffic.lanes;
        lanes.opened += 1;
        let number = lanes.opened;
        let connection = Connection {
            number,
            begun_ms: self.field.now_ms,
            ..Connection::default()
        };
        lanes.connections.insert(ends, connection);
        let socket = Socket {
            ends,
            number,
            is_caller: true,
        };
        if self.is_refused(socket) {
            return self.tell_socket(socket, 4, Frame::Failed);
        }
        let waits = [SYN_RESENT_AFTER_MS]
            .into_iter()
            .chain([RESENT_AFTER_MS; HANDSHAKE_ROUND_TRIPS]);
        let takes_ms: u64 = waits
            .map(|wait_ms| self.travel_ms(socket, 0, wait_ms) + self.travel_ms(socket.peer(), 0, wait_ms))
            .sum();
        match CONNECT_TIMEOUT.as_millis() as u64 {
            timeout_ms if takes_ms >= timeout_ms => self.tell_socket(socket, timeout_ms, Frame::Failed),
            _ => self.tell_socket(socket, takes_ms, Frame::Opened),
        }
    }

    fn send_frame(&mut self, from: Socket, bytes: usize, frame: Frame) {
        if self.is_refused(from) {
            return self.tell_socket(from, 4, Frame::Failed);
        }
        let now_ms = self.field.now_ms;
        let arrives_ms = now_ms + self.travel_ms(from, bytes, RESENT_AFTER_MS);
        let Some(connection) = self.traffic.lanes.of(from) else {
            return;
        };
        let end = &mut connection.ends[usize::from(from.is_caller)];
        end.sent_until_ms = end.sent_until_ms.max(arrives_ms);
        let after_ms = end.sent_until_ms - now_ms;
        if end.sent_until_ms < NEVER_MS {
            self.tell_socket(from.peer(), after_ms, frame);
        }
    }

    pub(super) fn arrive_frame(&mut self, socket: Socket, frame: Frame) {
        let now_ms = self.field.now_ms;
        let Some(connection) = self.traffic.lanes.of(socket) else {
            return;
        };
        let end = &mut connection.ends[usize::from(socket.is_caller)];
        end.heard_ms = now_ms;
        match frame {
            Frame::Call { call, route, body } => {
                self.arrive_call(socket.ends.callee, call, socket.ends.caller, route, body);
            }
            Frame::Answer { call, result } => {
                connection.sent.remove(&call);
                self.arrive(Arrival::Answer { call, result });
            }
            Frame::Ping => self.send_frame(socket, 0, Frame::Pong),
            Frame::Pong => end.pinged_ms = None,
            Frame::Opened => {
                connection.is_open = true;
                connection.ends[0].heard_ms = now_ms;
                let waiting = std::mem::take(&mut connection.waiting);
                self.call_again(socket.ends, waiting);
            }
            Frame::Failed => self.break_connection(socket.ends),
        }
    }

    /// Makes the calls whose callers still wait.
    fn call_again(&mut self, ends: Ends, waiting: VecDeque<(u64, Route, Bytes)>) {
        for (call, route, body) in waiting {
            if self.is_awaited(call) {
                self.call_on_lane(ends.caller, ends.callee, call, route, body);
            }
        }
    }

    fn is_awaited(&self, call: u64) -> bool {
        self.traffic.calls.get(&call).is_some_and(|it| !it.answer.is_closed())
    }

    /// The calls that were sent have no answer. If the connection did not open, one call fails, and the next one tries again.
    fn break_connection(&mut self, ends: Ends) {
        let Some(mut connection) = self.traffic.lanes.connections.remove(&ends) else {
            return;
        };
        let Ends {
            caller,
            callee: member,
            lane,
        } = ends;
        self.field.trace.note("broken", &[caller.0, member.0], || {
            format!("{caller} -> {member} {lane:?}, was open: {}", connection.is_open)
        });
        for call in connection.sent {
            let reason = "the connection broke".into();
            let result = Err(Error::NoAnswer { member, reason });
            self.arrive(Arrival::Answer { call, result });
        }
        connection.waiting.retain(|(call, ..)| self.is_awaited(*call));
        if let Some((call, ..)) = connection.waiting.pop_front() {
            let reason = "cannot connect".into();
            let result = Err(Error::Unreachable { member, reason });
            self.arrive(Arrival::Answer { call, result });
        }
        self.call_again(ends, connection.waiting);
    }

    /// Sends the pings that are due. Breaks connections whose ping has no answer, or whose process has ended.
    pub(super) fn keep_lanes_alive(&mut self) {
        let now_ms = self.field.now_ms;
        let (mut pinging, mut broken) = (Vec::new(), Vec::new());
        for (&ends, connection) in self.traffic.lanes.connections.iter_mut().filter(|(_, it)| it.is_open) {
            for (end, is_caller) in connection.ends.iter_mut().zip([false, true]) {
                let socket = Socket {
                    ends,
                    number: connection.number,
                    is_caller,
                };
                let running = self.field.node(socket.owner()).and_then(|node| node.running.as_ref());
                match end.pinged_ms {
                    _ if running.is_none_or(|running| running.started_ms > connection.begun_ms) => broken.push(ends),
                    // A process that stands still has not read the answer yet.
                    _ if self.traffic.waiting.contains_key(&socket.owner()) => {}
                    Some(pinged_ms) if now_ms >= pinged_ms + KEEPALIVE_TIMEOUT.as_millis() as u64 => broken.push(ends),
                    None if now_ms >= end.heard_ms + KEEPALIVE_INTERVAL.as_millis() as u64 => {
                        end.pinged_ms = Some(now_ms);
                        pinging.push(socket);
                    }
                    _ => {}
                }
            }
        }
        pinging
            .into_iter()
            .for_each(|socket| self.send_frame(socket, 0, Frame::Ping));
        broken.into_iter().for_each(|ends| self.break_connection(ends));
    }
}
