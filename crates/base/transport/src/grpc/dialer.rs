//! The client side: opens the connections of one channel, and makes calls on them.

use super::handshake::{Connection, check_accepted};
use super::limits::{BODY_BYTES_MAX, CONNECT_TIMEOUT, KEEPALIVE_INTERVAL, KEEPALIVE_TIMEOUT};
use super::local::Local;
use super::proto::peer_client::PeerClient;
use super::proto::{self, refusal, reply};
use crate::{Error, FailureKind, Route};
use bytes::Bytes;
use http::Uri;
use hyper_util::rt::TokioIo;
use muster_model::MemberId;
use muster_resolver::{ConnectError, LookupError, Resolver, split_port};
use parking_lot::Mutex;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::net::TcpStream;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Status};

/// A call that has not reached a handler of the member, or whose answer is missing.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{error}")]
pub(super) struct Failed {
    pub(super) kind: FailureKind,
    pub(super) error: Error,
    /// Whether opening a connection has failed. That says nothing about the connections that are open.
    pub(super) was_connecting: bool,
}

impl Failed {
    fn new(kind: FailureKind, error: Error) -> Self {
        Self {
            kind,
            error,
            was_connecting: false,
        }
    }
}

/// What the member has answered.
pub(super) type Answer = Result<Bytes, Error>;

/// Connects to one member at one address.
pub(super) struct Dialer {
    pub(super) local: Arc<Local>,
    pub(super) member: MemberId,
    /// `host:port`.
    pub(super) address: String,
    /// Whether a connection has broken, and [`check_accepted`] has not passed since.
    may_refuse: AtomicBool,
}

/// A channel to the member. It connects at the first call, and again when its connection breaks.
#[derive(Clone)]
pub(super) struct Link {
    channel: Channel,
    /// The step that the channel is at, which is to blame if a call times out.
    waits_for: Arc<Mutex<FailureKind>>,
}

impl Dialer {
    pub(super) fn new(local: Arc<Local>, member: MemberId, address: String) -> Arc<Self> {
        Arc::new(Self {
            local,
            member,
            address,
            may_refuse: AtomicBool::new(false),
        })
    }

    pub(super) fn open(self: &Arc<Self>) -> Result<Link, Failed> {
        let waits_for = Arc::new(Mutex::new(FailureKind::NoAnswer));
        let (dialer, step) = (Arc::clone(self), Arc::clone(&waits_for));
        let connector = tower::service_fn(move |_: Uri| {
            let (dialer, step) = (Arc::clone(&dialer), Arc::clone(&step));
            async move { dialer.connect(&step).await.map(TokioIo::new) }
        });
        let _in_runtime = self.local.runtime.enter();
        let channel = self.endpoint()?.connect_with_connector_lazy(connector);
        Ok(Link { channel, waits_for })
    }

    fn endpoint(&self) -> Result<Endpoint, Failed> {
        let endpoint = Endpoint::from_shared(format!("http://{}", self.address));
        Ok(endpoint
            .map_err(|error| self.not_connected(FailureKind::Other, error.to_string()))?
            .http2_keep_alive_interval(KEEPALIVE_INTERVAL)
            .keep_alive_timeout(KEEPALIVE_TIMEOUT)
            .keep_alive_while_idle(true)
            .initial_stream_window_size(4 << 20)
            .initial_connection_window_size(16 << 20))
    }

    /// Each call names its cluster and member, and any other node refuses it.
    fn resolver(&self) -> Resolver {
        self.local.resolver.proving_peer(true)
    }

    async fn connect(&self, waits_for: &Mutex<FailureKind>) -> Result<Connection, Failed> {
        let resolver = self.resolver();
        let no_port = || self.not_connected(FailureKind::Other, "its address is not HOST:PORT".to_owned());
        let (host, port) = split_port(&self.address).ok_or_else(no_port)?;
        *waits_for.lock() = FailureKind::Lookup;
        let answer = resolver
            .addresses(host)
            .await
            .map_err(|error| self.no_address(&error))?;
        *waits_for.lock() = FailureKind::ConnectTimeout;
        let handshake = |stream| {
            *waits_for.lock() = FailureKind::NoAnswer;
            self.handshake(host, stream)
        };
        let connected = resolver.connect_at(host, &answer, port, CONNECT_TIMEOUT, handshake);
        connected.await.map_err(|error| match error {
            ConnectError::Lookup(error) => self.no_address(&error),
            ConnectError::Connect(error) => self.no_tcp(&error),
            ConnectError::Handshake(failed) => failed,
        })
    }

    /// Each check uses up a connection, so that the one for the calls is new.
    async fn handshake(&self, host: &str, stream: TcpStream) -> Result<Connection, Failed> {
        let address = stream.peer_addr().map_err(|error| self.no_tcp(&error))?;
        let mut connection = self.in_time(self.local.handshake.connect(stream)).await?;
        if self.may_refuse.load(Ordering::Relaxed) {
            self.in_time(check_accepted(connection)).await?;
            self.may_refuse.store(false, Ordering::Relaxed);
            connection = self.reconnect(address).await?;
        }
        // All members pass the handshake. So a wrong answer of DNS could replace the working address by that of another member.
        let working = self.resolver().working_address(host);
        if working.is_some_and(|working| working != address.ip()) {
            self.greet(&self.link_over(connection)?, CONNECT_TIMEOUT).await?;
            connection = self.reconnect(address).await?;
        }
        Ok(connection)
    }

    async fn reconnect(&self, address: SocketAddr) -> Result<Connection, Failed> {
        self.in_time(async {
            let stream = TcpStream::connect(address).await?;
            stream.set_nodelay(true)?;
            self.local.handshake.connect(stream).await
        })
        .await
    }

    fn link_over(&self, connection: Connection) -> Result<Link, Failed> {
        let mut unused = Some(TokioIo::new(connection));
        let connector = tower::service_fn(move |_: Uri| {
            std::future::ready(unused.take().ok_or(io::Error::from(ErrorKind::NotConnected)))
        });
        Ok(Link {
            channel: self.endpoint()?.connect_with_connector_lazy(connector),
            waits_for: Arc::new(Mutex::new(FailureKind::NoAnswer)),
        })
    }

    /// Checks that the member answers on `link`, with a call that has no effect.
    pub(super) async fn greet(&self, link: &Link, within: Duration) -> Result<(), Failed> {
        let request = self.local.request(self.member, Route::RaftForward, Bytes::new());
        let request = request.map_err(|error| Failed::new(FailureKind::Other, error))?;
        self.call(link, request, within).await.map(drop)
    }

    pub(super) async fn call(&self, link: &Link, request: proto::Request, within: Duration) -> Result<Answer, Failed> {
        let mut client = PeerClient::new(link.channel.clone())
            .max_decoding_message_size(BODY_BYTES_MAX)
            .max_encoding_message_size(BODY_BYTES_MAX);
        match tokio::time::timeout(within, client.call(Request::new(request))).await {
            Ok(Ok(reply)) => self.answer(reply.into_inner()),
            Ok(Err(status)) => self.broken(&status),
            Err(_) => {
                let kind = *link.waits_for.lock();
                let reason = match kind {
                    FailureKind::Lookup => format!("its host name was not resolved in {within:.1?}"),
                    FailureKind::ConnectTimeout => format!("no connection in {within:.1?}"),
                    _ => format!("none in {within:.1?}"),
                };
                Err(self.no_answer(kind, reason))
            }
        }
    }

    fn answer(&self, reply: proto::Reply) -> Result<Answer, Failed> {
        let failed = |text| Ok(Err(self.handler_failed(text)));
        let refusal = match reply.outcome {
            Some(reply::Outcome::Body(body)) => return Ok(Ok(body)),
            Some(reply::Outcome::Refusal(refusal)) => refusal,
            None => return failed("empty reply".into()),
        };
        match refusal.reason() {
            refusal::Reason::WrongCluster | refusal::Reason::WrongMember => Err(wrong_node(refusal.text)),
            refusal::Reason::NotReady => Ok(Err(Error::NotReady(self.member))),
            refusal::Reason::UnknownRoute | refusal::Reason::Failed | refusal::Reason::Unspecified => {
                failed(refusal.text)
            }
        }
    }

    /// The outcome of a call that ended without a reply. Only a connection that could not be opened, or a server of
    /// another kind, proves that the call was not delivered.
    fn broken(&self, status: &Status) -> Result<Answer, Failed> {
        if let Some(failed) = causes(status).find_map(|cause| cause.downcast_ref::<Failed>()) {
            return Err(Failed {
                was_connecting: true,
                ..failed.clone()
            });
        }
        if causes(status).any(|cause| cause.is::<tonic::ConnectError>()) {
            return Err(self.not_connected(FailureKind::Other, status.message().to_owned()));
        }
        let reason = format!("{:?}: {}", status.code(), status.message());
        match status.code() {
            Code::Unimplemented => Err(wrong_node("it does not know the calls between members".into())),
            Code::OutOfRange | Code::ResourceExhausted => Ok(Err(self.handler_failed(reason))),
            _ => {
                self.may_refuse.store(true, Ordering::Relaxed);
                let mut of_hyper = causes(status).filter_map(|cause| cause.downcast_ref::<hyper::Error>());
                let kind = match of_hyper.any(hyper::Error::is_timeout) {
                    true => FailureKind::NoAnswer,
                    false => FailureKind::Other,
                };
                Err(self.no_answer(kind, reason))
            }
        }
    }

    async fn in_time<T>(&self, step: impl Future<Output = io::Result<T>>) -> Result<T, Failed> {
        let Ok(ended) = tokio::time::timeout(CONNECT_TIMEOUT, step).await else {
            let reason = format!("it accepts the connection, but has not answered in {CONNECT_TIMEOUT:.1?}");
            return Err(self.not_connected(FailureKind::NoAnswer, reason));
        };
        ended.map_err(|error| match error.kind() {
            ErrorKind::PermissionDenied | ErrorKind::InvalidData => {
                self.not_connected(FailureKind::Untrusted, error.to_string())
            }
            _ => self.no_tcp(&error),
        })
    }

    fn no_address(&self, error: &LookupError) -> Failed {
        let kind = match error {
            LookupError::Denied(_) => FailureKind::Egress,
            LookupError::Unresolved { .. } => FailureKind::Lookup,
        };
        self.not_connected(kind, error.to_string())
    }

    fn no_tcp(&self, error: &io::Error) -> Failed {
        let kind = match error.kind() {
            ErrorKind::ConnectionRefused => FailureKind::Refused,
            ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable => FailureKind::NoRoute,
            ErrorKind::TimedOut => FailureKind::ConnectTimeout,
            _ => FailureKind::Other,
        };
        self.not_connected(kind, error.to_string())
    }

    fn not_connected(&self, kind: FailureKind, reason: String) -> Failed {
        let member = self.member;
        let error = match kind {
            FailureKind::Egress | FailureKind::Untrusted => Error::Forbidden { member, reason },
            _ => Error::Unreachable { member, reason },
        };
        Failed::new(kind, error)
    }

    fn no_answer(&self, kind: FailureKind, reason: String) -> Failed {
        let member = self.member;
        Failed::new(kind, Error::NoAnswer { member, reason })
    }

    fn handler_failed(&self, text: String) -> Error {
        let member = self.member;
        Error::Failed { member, text }
    }
}

pub(super) fn wrong_node(text: String) -> Failed {
    Failed::new(FailureKind::WrongNode, Error::WrongPeer(text))
}

fn causes(status: &Status) -> impl Iterator<Item = &(dyn std::error::Error + 'static)> {
    std::iter::successors(std::error::Error::source(status), |cause| cause.source())
}
