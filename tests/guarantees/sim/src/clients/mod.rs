//! Clients as state machines that the world drives. Each sends a request, gets an answer or none, and decides what to
//! do next.
//!
//! They behave like the SDKs: one request at a time, a timeout of three seconds, and the next server after a failure.
//! They know only what they were told. [`Facts`](crate::facts::Facts) records what happened.

mod beater;
mod config_listener;
mod config_writer;
mod connected;
mod operator;
mod publisher;
mod subscriber;
mod writer;

pub use beater::Beater;
pub use config_listener::ConfigListener;
pub use config_writer::ConfigWriter;
pub use connected::Connected;
pub use operator::{Change, Operator};
pub use subscriber::{Subscriber, opts_in};
pub use writer::Writer;

use crate::facts::Facts;
use crate::random::Random;
use crate::requests::{List, Reply, Request, RequestId};
use muster_model::{ConnectionId, MemberId};

/// How long an SDK waits for an answer.
pub const PATIENCE_MS: u64 = 3_000;

/// What a client can use to decide.
pub struct Hands<'a> {
    pub now_ms: u64,
    pub random: &'a mut Random,
    pub facts: &'a mut Facts,
    /// The configured server addresses.
    pub servers: &'a [MemberId],
    /// The requests that the client sends, in order, each with a delay.
    pub sent: &'a mut Vec<(RequestId, MemberId, Request, u64)>,
    pub next_request: &'a mut u64,
    /// Whether the faults are over. Then no client starts or ends, but living ones continue.
    pub calm: bool,
}

impl Hands<'_> {
    pub fn send(&mut self, to: MemberId, request: Request) -> RequestId {
        self.send_late(to, request, 0)
    }

    /// As [`Hands::send`], for a request that takes longer, because another thread of the client sent it.
    pub fn send_late(&mut self, to: MemberId, request: Request, late_ms: u64) -> RequestId {
        *self.next_request += 1;
        let id = RequestId(*self.next_request);
        self.sent.push((id, to, request, late_ms));
        id
    }

    /// Returns a server other than `not`.
    pub fn another_server(&mut self, not: MemberId) -> MemberId {
        let others: Vec<MemberId> = self.servers.iter().copied().filter(|id| *id != not).collect();
        *self.random.pick(&others)
    }

    /// Returns the server after `current` in the list.
    pub fn next_server(&self, current: MemberId) -> MemberId {
        let later = self.servers.iter().find(|id| **id > current);
        *later.unwrap_or(&self.servers[0])
    }

    pub fn any_server(&mut self) -> MemberId {
        *self.random.pick(self.servers)
    }
}

/// A list that was pushed.
#[derive(Clone, Debug)]
pub struct PushedList {
    pub list: List,
    pub token: u64,
    /// The connection of the push. `None` for a datagram.
    pub connection: Option<ConnectionId>,
}

/// The state of a subscriber, for the checks.
#[derive(Clone, Debug)]
pub struct Held {
    pub server: MemberId,
    pub list: List,
    /// Since when `server` must push to it, because this server has answered its last poll.
    pub since_ms: u64,
}

pub trait Client {
    fn name(&self) -> String;

    /// The time from which [`Client::act`] is called.
    fn wakes_ms(&self) -> u64;

    fn act(&mut self, hands: &mut Hands<'_>);

    fn hear(&mut self, id: RequestId, reply: Reply, hands: &mut Hands<'_>);

    /// Receives a pushed list. Returns whether the client acknowledges it.
    fn pushed(&mut self, _from: MemberId, _pushed: &PushedList, _now_ms: u64) -> bool {
        false
    }

    /// Returns the notices that it acknowledges after an answer, with their senders.
    fn late_acks(&mut self) -> Vec<(MemberId, PushedList)> {
        Vec::new()
    }

    /// The server asks whether the client lives. Returns whether it answers.
    fn asked(&mut self, _from: MemberId, _connection: ConnectionId) -> bool {
        false
    }

    /// The server asks the client to move to another one.
    fn sent_away(&mut self, _connection: ConnectionId, _to: Option<MemberId>, _hands: &mut Hands<'_>) {}

    /// Whether its requests need the leader. Such clients rest while the world wants an idle leader.
    fn writes(&self) -> bool {
        false
    }

    /// The server has closed its connection.
    fn closed(&mut self, _from: MemberId, _connection: ConnectionId, _now_ms: u64) {}

    fn holds(&self) -> Option<Held> {
        None
    }
}

/// A request without an answer yet.
#[derive(Clone, Copy, Debug)]
pub struct Waiting {
    pub id: RequestId,
    pub until_ms: u64,
}

impl Waiting {
    pub fn new(id: RequestId, now_ms: u64) -> Self {
        Self {
            id,
            until_ms: now_ms + PATIENCE_MS,
        }
    }
}

/// Whether another server may succeed after this reply.
pub fn is_elsewhere(reply: &Reply) -> bool {
    matches!(reply, Reply::NotReady | Reply::NoListener | Reply::Broken)
}

/// The address for the datagrams of a client. The port identifies the client.
pub fn subscriber_port(client: usize) -> u16 {
    subscriber::PORT_BASE + client as u16
}

/// Returns the client with this port.
pub fn subscriber_of(port: u16) -> usize {
    usize::from(port.saturating_sub(subscriber::PORT_BASE))
}
