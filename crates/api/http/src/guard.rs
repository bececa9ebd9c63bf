//! Takes a routed request to its response: admits it, checks its permission, calls the handler, and counts.

use crate::admission::{ClientConnection, NotAdmitted};
use crate::api::Api;
use crate::call::CheckedRequest;
use crate::dialect::{Rejection, RequestHead};
use crate::endpoint::{BodyKind, Endpoint, HandlerKind};
use crate::extract::{self, Caller, RequestContext};
use crate::failure::Failure;
use crate::login::Login;
use crate::metrics::{self, HTTP_PANICS};
use crate::origins::{self, Page, is_preflight};
use crate::reply::{CONTENT_SECURITY, Reply, ReplyBody, outcome_of};
use crate::routes::{BorrowingHandler, Handling, Target};
use crate::sender::{Sender, identify, sent_token};
use crate::stage::{Node, Stage};
use crate::{login_cookies, proxied, releases, unsupported, upload};
use axum::middleware::Next;
use bytes::Bytes;
use futures_util::FutureExt;
use hyper::body::Body;
use hyper::header;
use hyper::http::request::Parts;
use hyper::{Method, Request, Response, StatusCode};
use muster_auth::{AuditEvent, LastToken, Outcome};
use muster_model::Principal;
use muster_naming::Naming;
use muster_net::catch_panic::{Panicked, catch_panic};
use muster_net::metrics::RequestMetrics;
use muster_net::proxies::forwarded_for;
use muster_net::request_bytes::RequestBytes;
use muster_net::timeout::timeout;
use muster_runtime::{SourceShare, long_work};
use muster_standing::{Conduct, Requests, Standing};
use muster_telemetry::TraceContext;
use muster_wire::Form;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tracing::field::Empty;
use tracing::{Instrument, Span};

/// A handler that exceeds its deadline is cancelled after this additional time.
const GRACE: Duration = Duration::from_secs(1);

/// An endpoint at one of its paths.
pub(crate) struct Route {
    pub(crate) api: Arc<Api>,
    /// The place of the endpoint in the API.
    index: usize,
    pub(crate) path: &'static str,
    has_parameters: bool,
    /// Created by the first request. Most routes are never used, and each has 16 series.
    metrics: OnceLock<RequestMetrics>,
}

impl Route {
    /// Returns the routes of the endpoints for which `is_wanted` holds.
    pub(crate) fn of(api: &Arc<Api>, is_wanted: fn(&Endpoint) -> bool) -> impl Iterator<Item = Self> {
        let wanted = api
            .endpoints
            .iter()
            .enumerate()
            .filter(move |(_, endpoint)| is_wanted(endpoint));
        wanted.flat_map(move |(index, endpoint)| {
            endpoint.paths().map(move |path| Self {
                api: api.clone(),
                index,
                path,
                has_parameters: path.contains('{'),
                metrics: OnceLock::new(),
            })
        })
    }

    pub(crate) fn endpoint(&self) -> &Endpoint {
        &self.api.endpoints[self.index]
    }

    fn metrics(&self) -> &RequestMetrics {
        self.metrics.get_or_init(|| metrics::of_endpoint(self.endpoint().name))
    }

    pub(crate) fn target(&self) -> &Target {
        &self.api.targets[self.index]
    }
}

/// What every request passes on its way to a handler.
pub(crate) struct Guard {
    pub(crate) stage: Arc<Stage>,
    apis: Vec<Arc<Api>>,
    /// Counts the requests that reach no endpoint.
    unknown: RequestMetrics,
}

/// A request whose body has arrived.
struct CompleteRequest<'a> {
    head: &'a Parts,
    body: Bytes,
    /// The form, if the body is a file that was uploaded with it.
    fields: Option<Bytes>,
    peer: SocketAddr,
    /// See [`CheckedRequest::is_plain`].
    is_plain: bool,
    bytes: &'a Arc<RequestBytes>,
    at: Instant,
    last_token: &'a LastToken,
}

impl Guard {
    pub(crate) fn new(stage: Stage, apis: Vec<Arc<Api>>) -> Self {
        Self {
            unknown: metrics::of_endpoint("unknown"),
            stage: Arc::new(stage),
            apis,
        }
    }

    /// `next` is the handler, if it is one of axum.
    pub(crate) async fn respond(
        &self,
        routed: Result<&Route, Rejection>,
        request: Request<impl Body<Data = Bytes> + Unpin>,
        client: &ClientConnection,
        next: Option<Next>,
    ) -> Response<ReplyBody> {
        let at = self.stage.clock.now();
        let (mut head, body) = request.into_parts();
        let api = routed.map_or_else(|_| self.claimant(head.uri.path()), |route| &*route.api);
        let is_page = routed.is_ok() && api.login == Login::Session;
        if is_page && let Node::Serving { auth, .. } = &self.stage.node {
            login_cookies::prefer_own(auth, &mut head.headers);
        }
        let peer = forwarded_for(client.peer, &head.headers, &self.stage.config.source_share.proxies);
        let replying = pin!(async {
            let endpoint = routed.ok().map(Route::endpoint);
            let body = match client
                .admit(endpoint, is_page, peer.ip(), &head, body, &self.stage)
                .await
            {
                Ok(body) => body,
                Err(NotAdmitted::Malformed(rejection)) => return self.reject(api, &head, rejection),
                Err(NotAdmitted::Refused(failure)) => return self.refuse(api, &head, failure),
                Err(NotAdmitted::ForeignPage(failure)) => {
                    self.record_foreign_page(&head, peer.ip());
                    return self.refuse(api, &head, failure);
                }
            };
            let reads_form = |endpoint: &&Endpoint| matches!(endpoint.body, BodyKind::Form | BodyKind::FormOrFile);
            let (body, fields) = match endpoint.filter(reads_form) {
                Some(endpoint) if !body.is_empty() && upload::is_multipart(&head.headers) => {
                    let parameters: Vec<_> = endpoint.parameters().map(|parameter| parameter.name).collect();
                    // Boxed, so that the other requests need no room for it.
                    match Box::pin(upload::read(&head.headers, body, endpoint.body, parameters)).await {
                        Ok(upload) => (upload.file, Some(upload.fields)),
                        Err(refusal) => return self.refuse(api, &head, refusal.into()),
                    }
                }
                _ => (body, None),
            };
            let request = CompleteRequest {
                head: &head,
                body,
                fields,
                peer,
                is_plain: self.stage.config.tls.is_some() && !client.encryption(&head, &self.stage.config).is_whole(),
                bytes: &client.request_bytes,
                at,
                last_token: &client.last_token,
            };
            self.reply(api, routed, &request, next).await
        });
        let reply = catch_panic(replying).await.unwrap_or_else(|Panicked| {
            HTTP_PANICS.inc();
            tracing::error!(path = head.uri.path(), "a handler panicked");
            self.refuse(api, &head, Failure::Panicked)
        });
        let mut reply = self.counted(api, &head, peer.ip(), reply);
        let seconds = self.stage.clock.now().saturating_duration_since(at).as_secs_f64();
        let metrics = routed.map_or(&self.unknown, Route::metrics);
        metrics.record(outcome_of(reply.status), seconds);
        let is_probe = |route: &Route| matches!(route.endpoint().handler, HandlerKind::Always);
        if reply.status == StatusCode::SERVICE_UNAVAILABLE
            && routed.is_ok_and(|route| !is_probe(route))
            && let Node::Serving { naming, .. } = &self.stage.node
        {
            let is_proxy_named = self.stage.config.source_share.proxies.contain(client.peer.ip());
            reply.status = proxied::status_of_refusal(&head, is_proxy_named, naming);
        }
        // The answer to HEAD has no body.
        let is_endless = reply.is_endless() && head.method != Method::HEAD;
        let mut response = reply.into_http();
        let headers = response.headers_mut();
        // The pages of the console set a stricter policy themselves.
        headers
            .entry(header::CONTENT_SECURITY_POLICY)
            .or_insert(CONTENT_SECURITY);
        let config = &self.stage.config;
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

    /// The API whose format of errors a request gets that reaches no endpoint.
    fn claimant(&self, path: &str) -> &Api {
        let claim = |api: &&Arc<Api>| api.claim(&self.stage.config.prefix, path);
        self.apis.iter().max_by_key(claim).expect("a server has an API")
    }

    /// Counts a long response until the client has read it. Otherwise clients that read none could fill the memory.
    fn counted(&self, api: &Api, head: &Parts, source: IpAddr, mut reply: Reply) -> Reply {
        match self.stage.listings.count(source, reply.body) {
            Ok(body) => {
                reply.body = body;
                reply
            }
            Err(failure) => self.refuse(api, head, failure),
        }
    }

    async fn reply(
        &self,
        api: &Api,
        routed: Result<&Route, Rejection>,
        request: &CompleteRequest<'_>,
        next: Option<Next>,
    ) -> Reply {
        let head = request.head;
        if is_preflight(head) {
            return Reply::text(StatusCode::OK, "");
        }
        match routed {
            Ok(route) => {
                let handled = self.handle(route, request, next).await.map_err(|failure| {
                    // Another node may accept the login. Only the console asks for a new one.
                    let is_doubtful =
                        failure.denial().is_some() && api.login != Login::Session && !route.endpoint().for_recovery;
                    is_doubtful
                        .then(|| self.stage.check_current().err())
                        .flatten()
                        .unwrap_or(failure)
                });
                handled.unwrap_or_else(|failure| match failure.denial() {
                    Some(reason) => (api.dialect.deny)(&reason, &self.head(head)),
                    None => self.refuse(api, head, failure),
                })
            }
            Err(rejection) => {
                let mut fallbacks = self.apis.iter().filter_map(|api| api.fallback);
                let offered = fallbacks.find_map(|fallback| fallback(head, &self.stage));
                offered.unwrap_or_else(|| self.reject(api, head, rejection))
            }
        }
    }

    /// Records a request that was refused because of its origin. Without an `Origin` header, a program may have sent it.
    fn record_foreign_page(&self, head: &Parts, source: IpAddr) {
        let origin = head.headers.get(header::ORIGIN).and_then(|origin| origin.to_str().ok());
        if let Node::Serving { auth, .. } = &self.stage.node {
            auth.record(AuditEvent {
                principal: Principal::Anonymous,
                source: Some(source),
                action: format!("{} of a web page", head.method),
                resource: format!("{} from {}", head.uri.path(), origin.unwrap_or("an unknown origin")),
                outcome: Outcome::Refused,
            });
        }
    }

    fn refuse(&self, api: &Api, head: &Parts, failure: Failure) -> Reply {
        let retry_after = failure.retry_after();
        let reply = (api.dialect.refuse)(failure, &self.head(head));
        match reply.status {
            StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE => reply.retry_after(retry_after),
            _ => reply,
        }
    }

    fn reject(&self, api: &Api, head: &Parts, rejection: Rejection) -> Reply {
        (api.dialect.reject)(rejection, &self.head(head))
    }

    fn head<'h>(&self, head: &'h Parts) -> RequestHead<'h> {
        RequestHead {
            method: &head.method,
            path: head.uri.path(),
            query: head.uri.query(),
            headers: &head.headers,
            now_ms: self.stage.clock.wall_ms(),
        }
    }

    /// Calls the handler of `route`, if the sender may use it. The request has a span, which tells whether it has failed.
    async fn handle(&self, route: &Route, request: &CompleteRequest<'_>, next: Option<Next>) -> Result<Reply, Failure> {
        let (endpoint, form) = (route.endpoint(), form(route, request));
        let span = match endpoint.handler {
            // Probes would hide the other requests.
            HandlerKind::Always | HandlerKind::NotOffered(_) => Span::none(),
            // A node that is its own collector would have to send a span about this, too, and so on.
            _ if endpoint.takes_spans => Span::none(),
            _ => span(endpoint, request, &form, &self.stage.config.source_share),
        };
        let _guard = PanicGuard(&span);
        let handled = self.handle_in(&span, route, request, form, next).await;
        handled.inspect_err(|_| failed(&span))
    }

    async fn handle_in<'r>(
        &'r self,
        span: &Span,
        route: &'r Route,
        request: &'r CompleteRequest<'_>,
        form: Form<'r>,
        next: Option<Next>,
    ) -> Result<Reply, Failure> {
        let (stage, head, endpoint) = (&*self.stage, request.head, route.endpoint());
        releases::check_sender(endpoint, &head.headers, &stage.config.version)?;
        let conduct = match &stage.node {
            Node::Serving { naming, .. } => naming.conduct(),
            Node::Starting(_) => Standing::Starting.conduct(),
        };
        if conduct.awaits_restore()
            && let (Some(hold), Node::Serving { naming, .. }) = (endpoint.hold, &stage.node)
        {
            // Boxed, so that the other calls need no room for it.
            return Ok(Box::pin(hold_until_restored(stage, naming, hold(&head.headers))).await);
        }
        // Before the login: the node may not know a new user, and clients do not try another node after a refused login.
        self.check_current(conduct, endpoint)?;
        let sender = Sender {
            headers: &head.headers,
            form: &form,
            peer: request.peer,
            received: request.at,
            last_token: request.last_token,
        };
        form.check()?;
        upload::check_charset(&head.headers, &form)?;
        let context = identify(stage, route.api.login, endpoint, &sender).await?;
        stage.plain_clients.note(&context, &form, request.is_plain);
        unsupported::refuse(endpoint.unsupported, &form, &head.headers)?;
        let (naming, auth) = match (route.target(), &stage.node) {
            (Target::Always(handler), _) => return Ok(handler(stage, &head.headers)),
            (Target::NotOffered(why), _) => return Err(Failure::NotOffered(why)),
            (Target::Starting, _) | (_, Node::Starting(_)) => return Err(stage.starting()),
            (_, Node::Serving { naming, auth }) => (naming, auth),
        };
        if route.api.needs_serving && !endpoint.while_closed {
            self.check_serving(naming, conduct, endpoint)?;
        }
        let mut checked = CheckedRequest {
            server: stage,
            naming,
            auth,
            form,
            uri: &head.uri,
            version: head.version,
            body: &request.body,
            headers: &head.headers,
            peer: request.peer,
            is_plain: request.is_plain,
            bytes: request.bytes,
            context,
            endpoint,
            login: route.api.login,
        };
        if endpoint.meets_protections && auth.hides_logins_from_protections() {
            checked.context = checked.context_at_protection().await;
        }
        checked.hasten_refusal()?;
        if head.method == Method::GET && checked.form.optional("consistency") == Some("strong") {
            // Boxed, so that the other calls need no room for it.
            Box::pin(naming.read_barrier(&checked.context)).await?;
        }
        match (route.target(), next) {
            (Target::Borrowing(handler), _) => call_borrowing(&**handler, endpoint, &checked, span).await,
            // Boxed, so that the other calls need no room for it.
            (_, Some(next)) => Box::pin(call_axum(next, route, head, checked).instrument(span.clone())).await,
            (_, None) => unreachable!("a handler of axum is no shortcut"),
        }
    }

    /// Fails if the node is behind, unless `endpoint` answers then. This holds for all APIs, because they share the permissions.
    fn check_current(&self, conduct: Conduct, endpoint: &Endpoint) -> Result<(), Failure> {
        let is_exempt =
            endpoint.while_behind || endpoint.takes_spans || matches!(endpoint.handler, HandlerKind::Always);
        let is_recovery = endpoint.for_recovery && conduct.awaits_restore();
        if conduct.authorizes || is_exempt || is_recovery {
            Ok(())
        } else {
            self.stage.check_current()
        }
    }

    /// Fails if the node is not ready, or if an operator has set another status than `UP`.
    fn check_serving(&self, naming: &Naming, conduct: Conduct, endpoint: &Endpoint) -> Result<(), Failure> {
        let switches = naming.switches();
        if let Some(status) = switches.server_status.as_deref().filter(|status| *status != "UP") {
            return Err(Failure::unavailable(status));
        }
        match conduct.requests {
            Requests::All => Ok(()),
            Requests::Beats | Requests::Recovery if endpoint.while_behind => Ok(()),
            Requests::Recovery if endpoint.for_recovery => Ok(()),
            Requests::Beats | Requests::Recovery | Requests::Refused => Err(self.stage.refusal()),
        }
    }
}

/// Answers a long poll with "no change". After an error, Java 1.x would report its application as `DOWN`.
async fn hold_until_restored(stage: &Stage, naming: &Naming, wait: Duration) -> Reply {
    tokio::select! {
        () = tokio::time::sleep(wait) => {}
        () = naming.standing().until_pushing() => {}
        () = stage.stopping.begun() => {}
    }
    Reply::plain(String::new()).not_cached()
}

/// Calls a handler within its time, and in its turn if it is expensive.
async fn call_borrowing(
    handler: &dyn BorrowingHandler,
    endpoint: &Endpoint,
    request: &CheckedRequest<'_>,
    span: &Span,
) -> Result<Reply, Failure> {
    if let Some(preparing) = handler.prepare() {
        preparing.await;
    }
    let begin = || span.in_scope(|| handler.handle(request));
    let handling = match endpoint.is_expensive {
        true => request.server.listings.in_turn(request.peer.ip(), begin).await?,
        false => begin(),
    };
    match handling {
        Handling::Done(handled) => handled,
        Handling::Pending(handling) => {
            let limit = endpoint.timeout.unwrap_or(request.server.config.write_timeout);
            let handled = timeout(limit + GRACE, handling.instrument(span.clone())).await;
            handled.unwrap_or(Err(Failure::TimedOut(limit)))
        }
    }
}

/// The same for a handler of axum. Its extractors find the caller and the parameters in the extensions.
async fn call_axum(next: Next, route: &Route, head: &Parts, mut checked: CheckedRequest<'_>) -> Result<Reply, Failure> {
    let (server, source, endpoint) = (checked.server, checked.peer.ip(), route.endpoint());
    let asked = server.clock.now();
    if let Some(wait) = route.api.wait {
        wait(&checked).await;
    }
    let mut turn = None;
    if let Some(work) = endpoint.work {
        turn = Some(server.budget.turn(source, work).await?);
    }
    // Otherwise a write could begin without the time to learn its outcome.
    checked.context.deadline += server.clock.now().saturating_duration_since(asked);
    let mut request = Request::from_parts(head.clone(), checked.body.clone().into());
    request.extensions_mut().insert(Arc::new(RequestContext {
        caller: Caller {
            token: sent_token(checked.headers, &checked.form).map(str::to_owned),
            context: checked.context,
        },
        form: checked.form.into_owned(),
        description: endpoint.description().expect("the handler is one of axum"),
    }));
    let mut handling = pin!(next.run(request));
    let mut done = None;
    let begin = || handling.as_mut().now_or_never();
    if turn.is_some() {
        done = long_work(begin);
    } else if endpoint.is_expensive {
        done = server.listings.in_turn(source, begin).await?;
    }
    let limit = endpoint.timeout.unwrap_or(server.config.write_timeout);
    let response = match done {
        Some(response) => response,
        None => timeout(limit + GRACE, handling)
            .await
            .map_err(|_| Failure::TimedOut(limit))?,
    };
    extract::outcome(response).await
}

/// Reads the parameters of path, query and body.
fn form<'r>(route: &Route, request: &'r CompleteRequest<'_>) -> Form<'r> {
    let endpoint = route.endpoint();
    let query = request.head.uri.query().filter(|_| !endpoint.only_body);
    let body = form_body(endpoint, request);
    let mut form = Form::parse(query.unwrap_or("").as_bytes(), body);
    if route.has_parameters {
        for (segment, value) in route.path.rsplit('/').zip(request.head.uri.path().rsplit('/')) {
            if let Some(name) = segment.strip_prefix('{').and_then(|name| name.strip_suffix('}')) {
                form = form.with_path(name, value);
            }
        }
    }
    form
}

/// Returns the part of the body that has parameters. A zip that is sent as the whole body has none.
fn form_body<'r>(endpoint: &Endpoint, request: &'r CompleteRequest<'_>) -> &'r [u8] {
    match endpoint.body {
        BodyKind::FormOrFile if request.fields.is_none() && request.body.starts_with(b"PK\x03\x04") => &[],
        BodyKind::Form | BodyKind::FormOrFile => request.fields.as_ref().unwrap_or(&request.body),
        BodyKind::Bytes | BodyKind::LongBytes | BodyKind::Snapshot => &[],
    }
}

/// The span of a request. The macro reads the headers and the form only if the span is enabled.
fn span(endpoint: &Endpoint, request: &CompleteRequest<'_>, form: &Form<'_>, share: &SourceShare) -> Span {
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
