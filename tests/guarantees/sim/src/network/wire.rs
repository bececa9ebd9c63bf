//! Collects the messages that nodes send while they run.

use crate::facts::Fact;
use crate::requests::{Reply, RequestId};
use bytes::Bytes;
use muster_model::{ConnectionId, MemberId};
use muster_push::Delivery;
use muster_transport::{Error, Route};
use parking_lot::Mutex;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// Receives the answer to a call.
pub type Answer = oneshot::Sender<Result<Bytes, Error>>;

/// A message that leaves a node.
pub enum Posted {
    /// A call to another member.
    Call {
        from: MemberId,
        to: MemberId,
        route: Route,
        body: Bytes,
        within: Duration,
        answer: Answer,
    },
    /// A handler has answered the call with this number.
    Answered { call: u64, result: Result<Bytes, Error> },
    /// A request of a client was executed or refused.
    Replied { request: RequestId, reply: Reply },
    /// A list for a subscriber, in a datagram.
    Pushed { delivery: Box<Delivery> },
    /// A probe that asks a subscriber to prove that it receives datagrams.
    Probed { address: SocketAddr, token: u64 },
    /// The node asks whether the client of a connection lives.
    Detects { connection: ConnectionId },
    /// The node asks the client of a connection to move to another node.
    SendsAway {
        connection: ConnectionId,
        to: Option<MemberId>,
    },
    /// The node has closed a connection.
    Closes { connection: ConnectionId },
    /// A fact for the checks. It is sent to nobody.
    Noted(Fact),
}

/// The channel from the nodes to the world. Clones share it.
#[derive(Clone, Default)]
pub struct Wire(Arc<Mutex<Vec<Posted>>>);

impl Wire {
    pub fn post(&self, posted: Posted) {
        self.0.lock().push(posted);
    }

    /// Returns everything since the last call, in order.
    pub fn take(&self) -> Vec<Posted> {
        std::mem::take(&mut *self.0.lock())
    }
}
