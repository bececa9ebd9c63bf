//! The requests and responses of clients, independent of a protocol.

use crate::names::{Key, Service};
use muster_model::{ConnectionId, Member, MemberId};
use std::net::{IpAddr, SocketAddr};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct RequestId(pub u64);

#[derive(Clone, Debug)]
pub enum Request {
    Register(Key, u64),
    Deregister(Key),
    /// A beat that contains the whole instance, or only its name.
    Beat {
        key: Key,
        full: Option<u64>,
    },
    /// Changes the value of an existing persistent instance.
    Edit(Key, u64),
    /// Turns off health checks for the persistent instances of this service, because nothing listens at their addresses.
    Unprobed(Service),
    Read {
        service: Service,
        strong: bool,
    },
    /// Queries the list, and subscribes to datagrams.
    Poll {
        service: Service,
        address: SocketAddr,
    },
    /// `from` is the address of the client's machine.
    Connect {
        from: IpAddr,
    },
    HealthCheck(ConnectionId),
    Publish {
        connection: ConnectionId,
        service: Service,
        instances: Vec<(Key, u64)>,
    },
    Withdraw {
        connection: ConnectionId,
        key: Key,
    },
    Watch {
        connection: ConnectionId,
        service: Service,
    },
    /// The client closes the connection. There is no answer.
    Close(ConnectionId),
    /// The client answers the node's question, or acknowledges a push. There is no answer to that.
    Alive(ConnectionId),
    /// Publishes a content of the one configuration: this number, padded to this length.
    PublishConfig {
        number: u64,
        bytes: usize,
    },
    /// A long poll with the MD5 of the client's copy.
    Listen(String),
    ReadConfig,
    AddMember(Member),
    RemoveMember(MemberId),
}

impl Request {
    /// The connection of the request. Nothing is lost or reordered on it.
    pub fn connection(&self) -> Option<ConnectionId> {
        match self {
            Request::HealthCheck(connection)
            | Request::Publish { connection, .. }
            | Request::Withdraw { connection, .. }
            | Request::Watch { connection, .. }
            | Request::Close(connection)
            | Request::Alive(connection) => Some(*connection),
            _ => None,
        }
    }

    pub fn name(&self) -> &'static str {
        match self {
            Request::Register(..) => "register",
            Request::Deregister(_) => "deregister",
            Request::Beat { .. } => "beat",
            Request::Edit(..) => "edit",
            Request::Unprobed(_) => "unprobed",
            Request::Read { .. } => "read",
            Request::Poll { .. } => "poll",
            Request::Connect { .. } => "connect",
            Request::HealthCheck(_) => "health",
            Request::Publish { .. } => "publish",
            Request::Withdraw { .. } => "withdraw",
            Request::Watch { .. } => "watch",
            Request::Close(_) => "close",
            Request::Alive(_) => "alive",
            Request::PublishConfig { .. } => "publish config",
            Request::Listen(_) => "listen",
            Request::ReadConfig => "read config",
            Request::AddMember(_) => "add member",
            Request::RemoveMember(_) => "remove member",
        }
    }
}

/// A list as a client gets it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct List {
    pub service: Service,
    pub revision: u64,
    pub stamp_ms: u64,
    /// Port, health and value, in the order of the ports.
    pub instances: Vec<(u16, bool, u64)>,
}

/// A version of the configuration. The default means that it does not exist.
#[derive(Clone, Debug, Default)]
pub struct Version {
    /// Counts the writes in the order of the log.
    pub number: u64,
    pub md5: String,
}

#[derive(Clone, Debug)]
pub enum Reply {
    Done,
    /// A light beat of an unknown instance.
    Unknown,
    /// An edit or a deregistration of something that does not exist.
    NotFound,
    List(List),
    Connected(ConnectionId),
    /// The configuration differs from the listener's copy.
    Changed,
    Config(Version),
    /// The node does not have this connection.
    Broken,
    /// 503: the node does not serve clients now. Nothing was changed.
    NotReady,
    /// The client should use another node. Its beat or health check has counted.
    TryOthers,
    /// Nothing was changed, for this reason.
    Refused(String),
    /// The outcome is unknown.
    OutcomeUnknown(String),
    /// No process listens at this address. Nothing was changed.
    NoListener,
}

impl Reply {
    pub fn name(&self) -> &'static str {
        match self {
            Reply::Done => "done",
            Reply::Unknown => "unknown",
            Reply::NotFound => "not found",
            Reply::List(_) => "list",
            Reply::Connected(_) => "connected",
            Reply::Changed => "changed",
            Reply::Config(_) => "config",
            Reply::Broken => "broken",
            Reply::NotReady => "not ready",
            Reply::TryOthers => "try others",
            Reply::Refused(_) => "refused",
            Reply::OutcomeUnknown(_) => "outcome unknown",
            Reply::NoListener => "no listener",
        }
    }
}
