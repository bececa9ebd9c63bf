//! The client side: one peer and the connections to it.

use super::handshake::{Handshake, check_accepted};
use super::limits::{
    BODY_BYTES_MAX, CONNECT_TIMEOUT, KEEPALIVE_INTERVAL, KEEPALIVE_TIMEOUT, RENEW_AFTER, WRONG_PEER_PAUSE,
    WRONG_PEER_WARN_EVERY,
};
use super::proto::peer_client::PeerClient;
use super::proto::{self, refusal, reply};
use crate::{Error, Lane};
use bytes::Bytes;
use http::Uri;
use hyper_util::rt::TokioIo;
use muster_model::MemberId;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::time::Instant;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, ConnectError, Request, Status};

/// How releases before 0.4.0 refuse another name, and so also the calls of a cluster with an id.
const OLD_REFUSAL: &str = "this node belongs to another cluster";

/// Another member at one address.
pub(super) struct Peer {
    member: MemberId,
    address: String,
    /// Drives the connections, whichever runtime the first call comes from.
    runtime: Handle,
    handshake: Arc<dyn Handshake>,
    connections: Mutex<Connections>,
    /// Whether a connection has broken, and [`check_accepted`] has not passed since.
    may_refuse: Arc<AtomicBool>,
}

#[derive(Default)]
struct Connections {
    /// Opened by the first call of a lane. A channel reconnects by itself when its connection breaks.
    channels: BTreeMap<Lane, OpenChannel>,
    /// When the channels were last dropped because they led to the wrong node, and what that node said.
    dropped: Option<(Instant, String)>,
    warned_at: Option<Instant>,
}

#[derive(Clone)]
struct OpenChannel {
    channel: Channel,
    at: Instant,
}

impl Peer {
    pub(super) fn new(member: MemberId, address: String, runtime: Handle, handshake: Arc<dyn Handshake>) -> Self {
        Self {
            member,
            address,
            runtime,
            handshake,
            connections: Mutex::default(),
            may_refuse: Arc::default(),
        }
    }

    pub(super) fn address(&self) -> &str {
        &self.address
    }

    pub(super) async fn call(&self, lane: Lane, request: proto::Request, within: Duration) -> Result<Bytes, Error> {
        let opened = self.channel(lane)?;
        let mut client = PeerClient::new(opened.channel)
            .max_decoding_message_size(BODY_BYTES_MAX)
            .max_encoding_message_size(BODY_BYTES_MAX);
        let outcome = match tokio::time::timeout(within, client.call(Request::new(request))).await {
            Ok(Ok(reply)) => self.outcome(reply.into_inner()),
            Ok(Err(status)) => Err(self.broken(&status)),
            Err(_) => Err(Error::NoAnswer {
                member: self.member,
                reason: format!("none in {within:.1?}"),
            }),
        };
        if let Err(Error::WrongPeer(text)) = &outcome {
            self.drop_channels(opened.at, text);
        }
        outcome
    }

    /// Returns the channel of a lane, and replaces an old one. The running calls of the old one finish there.
    fn channel(&self, lane: Lane) -> Result<OpenChannel, Error> {
        let (mut connections, now) = (self.connections.lock(), Instant::now());
        if let Some(opened) = connections.channels.get(&lane)
            && now < opened.at + RENEW_AFTER
        {
            return Ok(opened.clone());
        }
        if let Some((at, text)) = &connections.dropped
            && now < *at + WRONG_PEER_PAUSE
        {
            return Err(Error::WrongPeer(text.clone()));
        }
        let opened = OpenChannel {
            channel: self.open()?,
            at: now,
        };
        connections.channels.insert(lane, opened.clone());
        Ok(opened)
    }

    /// Drops the channels of all lanes, because the one that was opened at `opened_at` leads to the wrong node.
    fn drop_channels(&self, opened_at: Instant, text: &str) {
        let (mut connections, now) = (self.connections.lock(), Instant::now());
        // A late answer on a channel that is dropped already says nothing about the new ones.
        if connections.dropped.as_ref().is_some_and(|(at, _)| opened_at <= *at) {
            return;
        }
        connections.channels.clear();
        connections.dropped = Some((now, text.to_owned()));
        if connections.warned_at.is_none_or(|at| now >= at + WRONG_PEER_WARN_EVERY) {
            connections.warned_at = Some(now);
            tracing::warn!(
                member = %self.member,
                address = self.address,
                answer = text,
                "the address of a member leads to another node; dropping the connections and resolving it again"
            );
        }
    }

    fn open(&self) -> Result<Channel, Error> {
        let (handshake, address) = (Arc::clone(&self.handshake), self.address.clone());
        let may_refuse = Arc::clone(&self.may_refuse);
        let connector = tower::service_fn(move |_: Uri| {
            let (handshake, address, may_refuse) = (handshake.clone(), address.clone(), may_refuse.clone());
            async move {
                if may_refuse.load(Ordering::Relaxed) {
                    in_time(check_accepted(&*handshake, address.clone())).await?;
                    may_refuse.store(false, Ordering::Relaxed);
                }
                in_time(handshake.connect(address)).await.map(TokioIo::new)
            }
        });
        let _in_runtime = self.runtime.enter();
        let endpoint = Endpoint::from_shared(format!("http://{}", self.address))
            .map_err(|error| self.unreachable(error.to_string()))?
            .http2_keep_alive_interval(KEEPALIVE_INTERVAL)
            .keep_alive_timeout(KEEPALIVE_TIMEOUT)
            .keep_alive_while_idle(true)
            .initial_stream_window_size(4 << 20)
            .initial_connection_window_size(16 << 20);
        Ok(endpoint.connect_with_connector_lazy(connector))
    }

    fn outcome(&self, reply: proto::Reply) -> Result<Bytes, Error> {
        match reply.outcome {
            Some(reply::Outcome::Body(body)) => Ok(body),
            Some(reply::Outcome::Refusal(refusal)) => Err(match refusal.reason() {
                refusal::Reason::WrongCluster if refusal.text == OLD_REFUSAL => Error::WrongPeer(
                    "it runs a release before 0.4.0, and is too old or belongs to another cluster".into(),
                ),
                refusal::Reason::WrongCluster | refusal::Reason::WrongMember => Error::WrongPeer(refusal.text),
                refusal::Reason::NotReady => Error::NotReady(self.member),
                refusal::Reason::UnknownRoute | refusal::Reason::Failed | refusal::Reason::Unspecified => {
                    Error::Failed {
                        member: self.member,
                        text: refusal.text,
                    }
                }
            }),
            None => Err(Error::Failed {
                member: self.member,
                text: "empty reply".into(),
            }),
        }
    }

    /// The error of a call that ended without a reply. Only a connection that could not be opened, or a server of
    /// another kind, proves that the call was not delivered.
    fn broken(&self, status: &Status) -> Error {
        if causes(status).any(|cause| cause.is::<ConnectError>()) {
            let (member, reason) = (self.member, status.message().to_owned());
            let mut kinds = causes(status).filter_map(|cause| Some(cause.downcast_ref::<io::Error>()?.kind()));
            return match kinds.next() {
                Some(io::ErrorKind::PermissionDenied | io::ErrorKind::InvalidData) => {
                    Error::Forbidden { member, reason }
                }
                _ => self.unreachable(reason),
            };
        }
        let reason = format!("{:?}: {}", status.code(), status.message());
        match status.code() {
            Code::Unimplemented => Error::WrongPeer("it does not know the calls between members".into()),
            Code::OutOfRange | Code::ResourceExhausted => Error::Failed {
                member: self.member,
                text: reason,
            },
            _ => {
                self.may_refuse.store(true, Ordering::Relaxed);
                Error::NoAnswer {
                    member: self.member,
                    reason,
                }
            }
        }
    }

    fn unreachable(&self, reason: String) -> Error {
        Error::Unreachable {
            member: self.member,
            reason,
        }
    }
}

async fn in_time<T>(connecting: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let connected = tokio::time::timeout(CONNECT_TIMEOUT, connecting).await;
    connected.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))?
}

fn causes(status: &Status) -> impl Iterator<Item = &(dyn std::error::Error + 'static)> {
    std::iter::successors(std::error::Error::source(status), |cause| cause.source())
}
