//! What is checked before a request reaches its endpoint: that it is well formed, that the node has room for its client, and its
//! body.

use crate::code::Code;
use crate::config::Config;
use crate::dialect::Rejection;
use crate::endpoint::{BodyKind, Endpoint, HandlerKind};
use crate::failure::Failure;
use crate::metrics::{HTTP_CONNECTIONS, HTTP_REFUSED};
use crate::origins;
use crate::plain_clients::Encryption;
use crate::proxied::has_header_of_proxy;
use crate::sender::is_admin;
use crate::stage::Stage;
use crate::upload;
use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;
use hyper::body::Body;
use hyper::header::{self, HeaderMap, HeaderValue};
use hyper::http::request::Parts;
use hyper::{Method, StatusCode, Version};
use muster_auth::LastToken;
use muster_model::{ErrorKind, ErrorMessage};
use muster_net::limiter::{ConnectionLimiter, OpenConnection};
use muster_net::link;
use muster_net::request_bytes::RequestBytes;
use muster_net::request_rate::RequestRate;
use muster_net::tls::stragglers;
use muster_runtime::{Clock, Full, Quota};
use std::future::poll_fn;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::task::Poll;
use std::time::Duration;
use tokio::sync::Semaphore;

/// How long a body may take to arrive.
const BODY_WAIT: Duration = Duration::from_secs(30);
/// The same for the snapshot of an administrator. It leaves a minute of the timeout of a restore.
const SNAPSHOT_WAIT: Duration = Duration::from_secs(240);
/// No larger state is read.
const SNAPSHOT_BYTES_MAX: usize = u32::MAX as usize;

/// What all connections together may use.
pub(crate) struct Limits {
    pub(crate) connections: Arc<ConnectionLimiter>,
    request_bytes: Arc<Quota>,
    request_rate: Arc<RequestRate>,
    /// Held by the one request that `request_bytes` does not count.
    snapshot_turn: Arc<Semaphore>,
}

/// An open connection of a client.
pub(crate) struct ClientConnection {
    pub(crate) peer: SocketAddr,
    /// Set after the handshake.
    pub(crate) has_tls: OnceLock<bool>,
    pub(crate) open: OpenConnection,
    pub(crate) request_bytes: Arc<RequestBytes>,
    all_request_bytes: Arc<Quota>,
    request_rate: Arc<RequestRate>,
    snapshot_turn: Arc<Semaphore>,
    pub(crate) last_token: LastToken,
}

/// Why a request is not admitted.
pub(crate) enum NotAdmitted {
    /// It breaks a rule of HTTP.
    Malformed(Rejection),
    Refused(Failure),
    /// It is from a web page that may not send it.
    ForeignPage(Failure),
}

impl Limits {
    pub(crate) fn new(config: &Config, clock: &Clock) -> Self {
        Self {
            connections: ConnectionLimiter::new(config.connections_max, &config.source_share, clock.clone())
                .watched_as("http.connections_max"),
            request_bytes: Quota::new(config.request_bytes_max, &config.source_share)
                .watched_as("http.request_bytes_max"),
            snapshot_turn: Arc::new(Semaphore::new(1)),
            request_rate: Arc::new(RequestRate::new(&config.source_share, clock.clone())),
        }
    }

    pub(crate) fn open(&self, peer: SocketAddr) -> Arc<ClientConnection> {
        HTTP_CONNECTIONS.inc();
        Arc::new(ClientConnection {
            peer,
            has_tls: OnceLock::new(),
            open: self.connections.open(peer.ip()),
            request_bytes: Arc::new(RequestBytes::new(self.request_bytes.clone(), peer.ip())),
            all_request_bytes: self.request_bytes.clone(),
            request_rate: self.request_rate.clone(),
            snapshot_turn: self.snapshot_turn.clone(),
            last_token: LastToken::default(),
        })
    }
}

// Also runs if the task of the connection panics.
impl Drop for ClientConnection {
    fn drop(&mut self) {
        HTTP_CONNECTIONS.dec();
    }
}

impl ClientConnection {
    /// Checks a request and reads its body. `is_page` says that the endpoint belongs to the console.
    pub(crate) async fn admit(
        &self,
        endpoint: Option<&Endpoint>,
        is_page: bool,
        source: IpAddr,
        head: &Parts,
        body: impl Body<Data = Bytes> + Unpin,
        stage: &Stage,
    ) -> Result<Bytes, NotAdmitted> {
        let config = &stage.config;
        if !has_one_host(head) {
            return Err(refused(StatusCode::BAD_REQUEST, "host", ErrorKind::Invalid.with(HOST)));
        }
        if head.headers.contains_key(link::HEADER) {
            return Err(refused(
                StatusCode::MISDIRECTED_REQUEST,
                "host",
                ErrorKind::NacosIsMuster.with(link::REFUSAL),
            ));
        }
        let encryption = self.encryption(head, config);
        // Only a proxy gets here without TLS.
        if config.tls.as_ref().is_some_and(|tls| !tls.allows_plaintext()) && !encryption.first_hop {
            stragglers::note_plaintext(source);
            return Err(refused(StatusCode::BAD_REQUEST, "tls", ErrorKind::Invalid.with(NO_TLS)));
        }
        // A certificate shows that the name in the browser belongs to this cluster.
        let is_rebound = !encryption.first_hop && origins::may_be_rebound(&head.headers, config);
        let may_send = !is_rebound && origins::may_send(head, endpoint, is_page, config);
        // Probes of load balancers and supervisors are answered whatever other clients do.
        if !endpoint.is_some_and(|endpoint| matches!(endpoint.handler, HandlerKind::Always)) {
            // Without its beats, an instance that is alive would leave the list. Without answers to their checks, clients would take
            // the node for dead. Web pages that may not send the request are no such clients, and each refusal is recorded.
            let is_unlimited = may_send && endpoint.is_some_and(|endpoint| endpoint.is_unlimited);
            if !is_unlimited && !self.request_rate.allows(source) {
                return Err(refused(
                    StatusCode::TOO_MANY_REQUESTS,
                    "rate",
                    ErrorKind::Busy.with(RATE),
                ));
            }
            self.open.placed().await.map_err(no_place)?;
            if config.is_only_local && has_header_of_proxy(&head.headers) {
                return Err(refused(
                    StatusCode::FORBIDDEN,
                    "proxy",
                    ErrorKind::NoPermission.with(PROXY),
                ));
            }
        }
        if !may_send {
            return Err(NotAdmitted::ForeignPage(failure(
                StatusCode::FORBIDDEN,
                "origin",
                ErrorKind::ForeignOrigin.with(match (is_rebound, is_page) {
                    (true, _) => REBOUND,
                    (false, true) => PAGE_ORIGIN,
                    (false, false) => ORIGIN,
                }),
            )));
        }
        let bytes_max = endpoint
            .map_or(0, |endpoint| endpoint.body_bytes_allowed)
            .max(config.body_bytes_max);
        let body = match endpoint.map_or(BodyKind::Form, |endpoint| endpoint.body) {
            BodyKind::Form => self.read_form(head, body, bytes_max).await,
            _ if endpoint.is_some_and(|endpoint| endpoint.takes_spans) => {
                // Boxed, so that the other requests need no room for it.
                Box::pin(self.read_spans(body, bytes_max, config)).await
            }
            BodyKind::FormOrFile | BodyKind::Bytes => self.read_body(body, bytes_max).await,
            BodyKind::LongBytes => self.read_body(body, config.request_bytes_max).await,
            BodyKind::Snapshot => Box::pin(self.read_snapshot(source, head, body, stage)).await,
        };
        self.open.client_waits();
        body
    }

    pub(crate) fn encryption(&self, head: &Parts, config: &Config) -> Encryption {
        let is_of_named_proxy = config.source_share.proxies.contain(self.peer.ip());
        Encryption::of(self.has_tls.get() == Some(&true), is_of_named_proxy, &head.headers)
    }

    /// Notes that the response is ready.
    pub(crate) fn responded(&self) {
        self.open.node_waits();
        self.request_bytes.responded();
    }

    /// Reads a body that can hold a form. Other bodies are ignored, as Nacos does.
    async fn read_form(
        &self,
        head: &Parts,
        body: impl Body<Data = Bytes> + Unpin,
        bytes_max: usize,
    ) -> Result<Bytes, NotAdmitted> {
        let is_none = matches!(head.method, Method::GET | Method::HEAD) || !may_be_form(&head.headers);
        if is_none && body.size_hint().lower() <= bytes_max as u64 {
            return Ok(Bytes::new());
        }
        self.read_body(body, bytes_max).await
    }

    /// Reads a body with spans. These leave half of the memory for requests to the registry.
    async fn read_spans(
        &self,
        body: impl Body<Data = Bytes> + Unpin,
        bytes_max: usize,
        config: &Config,
    ) -> Result<Bytes, NotAdmitted> {
        let mut reading = pin!(self.read_body(body, bytes_max));
        poll_fn(
            |context| match self.all_request_bytes.used() > config.request_bytes_max / 2 {
                true => Poll::Ready(Err(no_room(Full::Total))),
                false => reading.as_mut().poll(context),
            },
        )
        .await
    }

    /// Reads a snapshot. Its sender is identified first, because only an administrator may exceed the memory for requests.
    async fn read_snapshot(
        &self,
        source: IpAddr,
        head: &Parts,
        body: impl Body<Data = Bytes> + Unpin,
        stage: &Stage,
    ) -> Result<Bytes, NotAdmitted> {
        let length = body.size_hint();
        let is_short = length
            .upper()
            .is_some_and(|bytes| bytes <= stage.config.body_bytes_max as u64);
        if is_short || !is_admin(stage, head, source).await {
            return self.read_body(body, stage.config.request_bytes_max).await;
        }
        let turn = self.snapshot_turn.clone().try_acquire_owned();
        let busy = |_| {
            refused(
                StatusCode::SERVICE_UNAVAILABLE,
                "request_bytes",
                ErrorKind::Busy.with(SNAPSHOT),
            )
        };
        self.request_bytes.exempt(turn.map_err(busy)?);
        self.read_within(body, SNAPSHOT_BYTES_MAX, SNAPSHOT_WAIT).await
    }

    fn read_body(
        &self,
        body: impl Body<Data = Bytes> + Unpin,
        bytes_max: usize,
    ) -> impl Future<Output = Result<Bytes, NotAdmitted>> {
        self.read_within(body, bytes_max, BODY_WAIT)
    }

    async fn read_within(
        &self,
        body: impl Body<Data = Bytes> + Unpin,
        bytes_max: usize,
        limit: Duration,
    ) -> Result<Bytes, NotAdmitted> {
        if body.size_hint().lower() > bytes_max as u64 {
            return Err(NotAdmitted::Malformed(Rejection::BodyTooLarge { bytes_max }));
        }
        if body.is_end_stream() {
            return Ok(Bytes::new());
        }
        let read = tokio::time::timeout(limit, collect(body, bytes_max)).await;
        let read = read.unwrap_or(Err(Rejection::BodyTooSlow { limit }));
        match self.request_bytes.refused() {
            Some(full) if read.is_err() => Err(no_room(full)),
            _ => read.map_err(NotAdmitted::Malformed),
        }
    }
}

/// Copies the parts of a body together, because each part keeps the buffer that it was received in.
async fn collect(mut body: impl Body<Data = Bytes> + Unpin, bytes_max: usize) -> Result<Bytes, Rejection> {
    let (mut first, mut all) = (Bytes::new(), BytesMut::new());
    while let Some(frame) = body.frame().await {
        let Ok(data) = frame.map_err(|_| Rejection::BodyIncomplete)?.into_data() else {
            continue;
        };
        if first.len() + all.len() + data.len() > bytes_max {
            return Err(Rejection::BodyTooLarge { bytes_max });
        }
        if first.is_empty() && all.is_empty() {
            first = data;
            continue;
        }
        all.extend_from_slice(&std::mem::take(&mut first));
        all.extend_from_slice(&data);
    }
    Ok(if all.is_empty() { first } else { all.freeze() })
}

const HOST: &str = "the request needs exactly one Host header";
const NO_TLS: &str = "this cluster accepts only TLS: ask the proxy by https";
const PROXY: &str =
    "this node asks for no login, so it serves only its own machine, and no proxy; set access.mode = \"enforced\"";
const REBOUND: &str = "without access control, a browser must use an IP address, localhost, https, or an address in the setting \
    http.allowed_origins";
const SNAPSHOT: &str = "another snapshot is being restored; try again later";
const RATE: &str = "your address sends too many requests in a second; see the setting sources.requests_per_second_max";
const ORIGIN: &str = "web pages of this origin may not send this request; see the setting http.allowed_origins";
const PAGE_ORIGIN: &str = "this request does not seem to come from the console; load the page again, and sign in again. \
    Without access control, an address with a dot in its name must be in the setting http.allowed_origins";

fn refused(status: StatusCode, reason: &str, message: ErrorMessage) -> NotAdmitted {
    NotAdmitted::Refused(failure(status, reason, message))
}

fn failure(status: StatusCode, reason: &str, message: ErrorMessage) -> Failure {
    HTTP_REFUSED.with_label_values(&[reason]).inc();
    Failure::of_kind(status, Code::Server, message)
}

fn no_place(full: Full) -> NotAdmitted {
    let text = match full {
        Full::Total => "this node has reached its limit of connections",
        Full::Source => "this node has reached its limit of connections from your address",
    };
    refused(
        StatusCode::SERVICE_UNAVAILABLE,
        "connections",
        ErrorKind::LimitReached.with(text),
    )
}

fn no_room(full: Full) -> NotAdmitted {
    let text = match full {
        Full::Total => "this node has no memory for more long requests",
        Full::Source => "this node has no memory for more long requests from your address",
    };
    refused(
        StatusCode::SERVICE_UNAVAILABLE,
        "request_bytes",
        ErrorKind::NoRequestMemory.with(text),
    )
}

/// Whether the request names its host once. If it named two, a proxy could check one and this server could use the other (RFC
/// 9112, section 3.2). HTTP/1.0 needs no host.
fn has_one_host(head: &Parts) -> bool {
    let mut hosts = head.headers.get_all(header::HOST).iter();
    let is_host = |host: &HeaderValue| !host.as_bytes().iter().any(|byte| b" ,/@?#\\".contains(byte));
    match (hosts.next(), hosts.next()) {
        (Some(host), None) => is_host(host),
        (None, _) => head.version == Version::HTTP_10,
        _ => false,
    }
}

/// Whether the body is a form, or of no stated type.
fn may_be_form(headers: &HeaderMap) -> bool {
    upload::has_type(headers, "application/x-www-form-urlencoded")
        || upload::is_multipart(headers)
        || !headers.contains_key(header::CONTENT_TYPE)
}
