//! Handles a request, from its head to its response.

use crate::admission::{ClientConnection, Limits, NotAdmitted};
use crate::call::Call;
use crate::config::Config;
use crate::console;
use crate::dialect::{Asked, Rejection};
use crate::endpoint::{BodyKind, Endpoint, Handler};
use crate::endpoints;
use crate::eureka;
use crate::failure::Failure;
use crate::metrics::HTTP_PANICS;
use crate::openapi;
use crate::origins::{self, Page, is_preflight};
use crate::reply::{CONTENT_SECURITY, Reply, ReplyBody, outcome_of};
use crate::router::{Router, Target, Template};
use crate::sender::{Sender, identify};
use crate::state::AppState;
use crate::unsupported;
use bytes::Bytes;
use hyper::body::Incoming;
use hyper::header;
use hyper::http::request::Parts;
use hyper::{Method, Request, Response, StatusCode};
use muster_auth::{AuditEvent, LastToken, Outcome};
use muster_model::Principal;
use muster_naming::{Context, Naming};
use muster_net::catch_panic::{Panicked, catch_panic};
use muster_net::readiness::CachedReadiness;
use muster_net::request_bytes::RequestBytes;
use muster_net::timeout::timeout;
use muster_runtime::{Clock, SourceShare};
use muster_telemetry::TraceContext;
use muster_wire::Form;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tracing::field::Empty;
use tracing::{Instrument, Span};

/// A handler that exceeds its deadline is cancelled after this additional time.
const GRACE: Duration = Duration::from_secs(1);

/// Answers requests. All connections share one.
pub(crate) struct HttpService {
    pub(crate) state: Arc<AppState>,
    pub(crate) limits: Limits,
    router: Router,
    ready: CachedReadiness,
}

/// A request whose body has arrived.
struct Received<'a> {
    head: &'a Parts,
    /// The path, as the endpoints have it.
    path: &'a str,
    body: Bytes,
    peer: SocketAddr,
    bytes: &'a RequestBytes,
    at: Instant,
    last_token: &'a LastToken,
}

impl HttpService {
    pub(crate) fn new(config: Config, clock: Clock) -> Self {
        Self {
            router: endpoints::router(config.prefix.trim_end_matches('/'), config.collector.is_some()),
            ready: CachedReadiness::new(&clock),
            limits: Limits::new(&config, &clock),
            state: Arc::new(AppState::new(config, clock, openapi::describe)),
        }
    }

    pub(crate) async fn respond(&self, request: Request<Incoming>, client: &ClientConnection) -> Response<ReplyBody> {
        let at = self.state.clock.now();
        let (head, body) = request.into_parts();
        let path = &*eureka::plain_path(head.uri.path());
        let target = self.router.find(&head.method, path);
        let replying = pin!(async {
            let admitted = client
                .admit(target.endpoint.ok(), &head, body, &self.state.config)
                .await;
            let body = match admitted {
                Ok(body) => body,
                Err(NotAdmitted::Malformed(rejection)) => return self.reject(&head, rejection),
                Err(NotAdmitted::Refused(failure)) => return self.refuse(&head, failure),
                Err(NotAdmitted::ForeignPage(failure)) => {
                    self.record_foreign_page(&head, client.peer.ip());
                    return self.refuse(&head, failure);
                }
            };
            let request = Received {
                head: &head,
                path,
                body,
                peer: client.peer,
                bytes: &client.request_bytes,
                at,
                last_token: &client.last_token,
            };
            self.reply(target, &request).await
        });
        let reply = catch_panic(replying).await.unwrap_or_else(|Panicked| {
            HTTP_PANICS.inc();
            tracing::error!(path, "a handler panicked");
            self.refuse(&head, Failure::Panicked)
        });
        let reply = self.counted(&head, client.peer.ip(), reply);
        let seconds = self.state.clock.now().saturating_duration_since(at).as_secs_f64();
        target.metrics.record(outcome_of(reply.status), seconds);
        // The answer to HEAD has no body.
        let is_endless = reply.is_endless() && head.method != Method::HEAD;
        let mut response = reply.into_http();
        let headers = response.headers_mut();
        // The pages of the console set a stricter policy themselves.
        headers
            .entry(header::CONTENT_SECURITY_POLICY)
            .or_insert(CONTENT_SECURITY);
        let (config, is_page) = (&self.state.config, target.endpoint.is_ok_and(Endpoint::is_page));
        let may_read = || Page::of(&head.headers, &config.allowed_origins, config.access) == Page::Allowed;
        if !is_page && !config.allowed_origins.is_empty() && may_read() {
            origins::allow(&head.headers, headers);
        }
        // The client of a stream still waits for the node, so its connection is not idle.
        if !is_endless {
            client.responded();
        }
        response
    }

    /// Counts a long response until the client has read it. Otherwise clients that read none could fill the memory.
    fn counted(&self, head: &Parts, source: IpAddr, mut reply: Reply) -> Reply {
        match self.state.listings.count(source, reply.body) {
            Ok(body) => {
                reply.body = body;
                reply
            }
            Err(failure) => self.refuse(head, failure),
        }
    }

    async fn reply(&self, target: Target<'_>, request: &Received<'_>) -> Reply {
        if is_preflight(request.head) {
            return Reply::text(StatusCode::OK, "");
        }
        match target.endpoint {
            Ok(endpoint) => {
                let handled = self.handle(endpoint, target.template, request).await;
                handled.unwrap_or_else(|failure| match failure.denial() {
                    Some(reason) => self.deny(request.head, &reason),
                    None => self.refuse(request.head, failure),
                })
            }
            Err(rejection) => self.reject(request.head, rejection),
        }
    }

    /// Records a request that was refused because of its origin. Without an `Origin` header, a program may have sent it.
    fn record_foreign_page(&self, head: &Parts, source: IpAddr) {
        let origin = head.headers.get(header::ORIGIN).and_then(|origin| origin.to_str().ok());
        if let Some(auth) = self.state.auth() {
            auth.record(AuditEvent {
                principal: Principal::Anonymous,
                source: Some(source),
                action: format!("{} of a web page", head.method),
                resource: format!("{} from {}", head.uri.path(), origin.unwrap_or("an unknown origin")),
                outcome: Outcome::Refused,
            });
        }
    }

    fn refuse(&self, head: &Parts, failure: Failure) -> Reply {
        let (asked, retry_after) = (self.asked(head), failure.retry_after());
        let reply = (self.router.dialect(asked.path).refuse)(failure, &asked);
        match reply.status {
            StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE => reply.retry_after(retry_after),
            _ => reply,
        }
    }

    fn reject(&self, head: &Parts, rejection: Rejection) -> Reply {
        if console::is_wanted(head, &self.state.config.prefix) {
            return console::welcome(&self.state.config.prefix);
        }
        let asked = self.asked(head);
        (self.router.dialect(asked.path).reject)(rejection, &asked)
    }

    fn deny(&self, head: &Parts, reason: &str) -> Reply {
        let asked = self.asked(head);
        (self.router.dialect(asked.path).deny)(reason, &asked)
    }

    fn asked<'h>(&self, head: &'h Parts) -> Asked<'h> {
        Asked {
            method: &head.method,
            path: head.uri.path(),
            query: head.uri.query(),
            headers: &head.headers,
            now_ms: self.state.clock.wall_ms(),
        }
    }

    /// Calls the handler of `endpoint`, if the sender may use it. The request has a span, which tells whether it has failed.
    async fn handle(
        &self,
        endpoint: &Endpoint,
        template: Option<&Template>,
        request: &Received<'_>,
    ) -> Result<Reply, Failure> {
        let form = form(endpoint, template, request);
        let span = match endpoint.handler {
            // Probes would hide the other requests.
            Handler::Always(_) | Handler::NotOffered(_) => Span::none(),
            // A node that is its own collector would have to send a span about this, too, and so on.
            Handler::Sync(_) | Handler::Async(_) if endpoint.takes_spans => Span::none(),
            Handler::Sync(_) | Handler::Async(_) => span(endpoint, request, &form, &self.state.config.source_share),
        };
        let _guard = PanicGuard(&span);
        let handled = self.handle_in(&span, endpoint, request, form).await;
        handled.inspect_err(|_| failed(&span))
    }

    async fn handle_in<'r>(
        &'r self,
        span: &Span,
        endpoint: &Endpoint,
        request: &'r Received<'_>,
        form: Form<'r>,
    ) -> Result<Reply, Failure> {
        let (state, head) = (&*self.state, request.head);
        let sender = Sender {
            headers: &head.headers,
            form: &form,
            peer: request.peer,
            received: request.at,
            last_token: request.last_token,
        };
        let context = identify(state, endpoint, &sender).await?;
        unsupported::refuse(endpoint.unsupported, &form, &head.headers)?;
        if endpoint.is_of_eureka() {
            state.load_eureka().await?;
        }
        match endpoint.handler {
            Handler::Always(handler) => Ok(handler(state, &head.headers)),
            Handler::NotOffered(why) => Err(Failure::NotOffered(why)),
            Handler::Sync(handler) => {
                let call = self.call(endpoint, request, form, context)?;
                let handle = || span.in_scope(|| handler(&call));
                if endpoint.is_listing {
                    return state.listings.run(request.peer.ip(), handle).await;
                }
                handle()
            }
            Handler::Async(handler) => {
                let call = self.call(endpoint, request, form, context)?;
                let limit = endpoint.timeout.unwrap_or(state.config.write_timeout);
                let handled = timeout(limit + GRACE, handler(&call).instrument(span.clone())).await;
                handled.unwrap_or(Err(Failure::TimedOut(limit)))
            }
        }
    }

    /// The call of an endpoint that needs the naming service.
    fn call<'r>(
        &'r self,
        endpoint: &Endpoint,
        request: &'r Received<'_>,
        form: Form<'r>,
        context: Context,
    ) -> Result<Call<'r>, Failure> {
        let state = &*self.state;
        let naming = state.naming().ok_or_else(|| state.starting())?;
        if endpoint.needs_serving() {
            self.check_serving(naming)?;
        }
        Ok(Call {
            state,
            naming,
            form,
            uri: &request.head.uri,
            body: &request.body,
            headers: &request.head.headers,
            peer: request.peer,
            bytes: request.bytes,
            context,
        })
    }

    /// Fails if the node is not ready, or if an operator has set another status than `UP`.
    fn check_serving(&self, naming: &Naming) -> Result<(), Failure> {
        let switches = naming.switches();
        if let Some(status) = switches.server_status.as_deref().filter(|status| *status != "UP") {
            return Err(Failure::unavailable(status));
        }
        self.ready
            .check(&self.state.clock, naming)
            .map_err(|readiness| Failure::Unavailable {
                status: "DOWN".to_owned(),
                reasons: readiness.reasons,
            })
    }
}

/// Reads the parameters of path, query and body.
fn form<'r>(endpoint: &Endpoint, template: Option<&Template>, request: &'r Received<'_>) -> Form<'r> {
    let query = request.head.uri.query().filter(|_| !endpoint.only_body);
    let body: &[u8] = match endpoint.body {
        BodyKind::Form => &request.body,
        BodyKind::Bytes | BodyKind::LongBytes => &[],
    };
    let mut form = Form::parse(query.unwrap_or("").as_bytes(), body);
    for (name, value) in template
        .into_iter()
        .flat_map(|template| template.parameters(request.path))
    {
        form = form.with_path(name, value);
    }
    form
}

/// The span of a request. The macro reads the headers and the form only if the span is enabled.
fn span(endpoint: &Endpoint, request: &Received<'_>, form: &Form<'_>, share: &SourceShare) -> Span {
    let header = |name: &str| request.head.headers.get(name)?.to_str().ok();
    tracing::debug_span!(
        "request",
        endpoint = endpoint.name,
        b3 = TraceContext::read(header).map(tracing::field::display),
        source = share.source(request.peer.ip()).map(tracing::field::display),
        namespace = form.verbatim("namespaceId"),
        group = form.verbatim("groupName"),
        service = form.verbatim("serviceName"),
        error = Empty,
    )
}

/// Marks the span of a request that has failed.
fn failed(span: &Span) {
    span.record("error", true);
}

/// Marks the span of a request whose handler panics.
struct PanicGuard<'s>(&'s Span);

impl Drop for PanicGuard<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            failed(self.0);
        }
    }
}
