//! The messages on their way between members and clients, and the calls without an answer yet.

mod arrivals;
mod lanes;
mod sending;
mod streams;
mod unacked;

use crate::clients::PushedList;
use crate::facts::Run;
use crate::network::{Answer, Travelling};
use crate::random::Random;
use crate::requests::{Reply, Request, RequestId};
use bytes::Bytes;
use lanes::{Frame, Lanes, Socket};
use muster_model::{ConnectionId, MemberId};
use muster_push::Target;
use muster_transport::{Error, Route};
use std::collections::BTreeMap;
use streams::{Stream, Way};
use unacked::UnackedPushes;

/// Something that arrives.
enum Arrival {
    Call {
        to: MemberId,
        call: u64,
        from: MemberId,
        route: Route,
        body: Bytes,
    },
    Answer {
        call: u64,
        result: Result<Bytes, Error>,
    },
    Request {
        to: MemberId,
        client: usize,
        id: RequestId,
        request: Request,
    },
    Reply {
        id: RequestId,
        reply: Reply,
    },
    Pushed {
        from: MemberId,
        client: usize,
        pushed: Box<PushedList>,
    },
    Ack {
        to: Run,
        token: u64,
        target: Target,
    },
    Detects {
        from: MemberId,
        client: usize,
        connection: ConnectionId,
    },
    Closes {
        from: MemberId,
        client: usize,
        connection: ConnectionId,
    },
    /// It is time to send the lost data of a connection again.
    Resent(Way),
    /// The node asks its client to connect to another one.
    SendsAway {
        to: Option<MemberId>,
        client: usize,
        connection: ConnectionId,
    },
    /// Something on a connection between members reaches this end.
    Frame(Socket, Frame),
}

/// A call between members without an answer yet.
struct Calling {
    caller: MemberId,
    callee: MemberId,
    answer: Answer,
    made_ms: u64,
    gone_ms: u64,
}

/// A request of a client without an answer yet.
#[derive(Clone, Copy)]
struct Asked {
    client: usize,
    of: MemberId,
    /// The connection of the request and its answer.
    connection: Option<ConnectionId>,
}

impl Asked {
    fn way(self, to_client: bool) -> Option<Way> {
        self.connection.map(|connection| Way {
            member: self.of,
            connection,
            client: self.client,
            to_client,
        })
    }
}

pub(super) struct Traffic {
    travelling: Travelling<Arrival>,
    calls: BTreeMap<u64, Calling>,
    calls_made: u64,
    requests: BTreeMap<RequestId, Asked>,
    pub(super) requests_made: u64,
    connections: BTreeMap<(MemberId, ConnectionId), usize>,
    streams: BTreeMap<Way, Stream>,
    lanes: Lanes,
    /// What arrived at a paused node.
    waiting: BTreeMap<MemberId, Vec<Arrival>>,
    /// The faults of datagrams: lost, repeated or late.
    datagrams: Random,
    pub(super) unacked: UnackedPushes,
}

impl Traffic {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            travelling: Travelling::default(),
            calls: BTreeMap::new(),
            calls_made: 0,
            requests: BTreeMap::new(),
            requests_made: 0,
            connections: BTreeMap::new(),
            streams: BTreeMap::new(),
            waiting: BTreeMap::new(),
            lanes: Lanes::new(Random::new(seed, "lanes")),
            datagrams: Random::new(seed, "datagrams"),
            unacked: UnackedPushes::default(),
        }
    }
}
