//! The request that a program is answering while it calls other services.

use crate::body::Body;
use crate::clock::after;
use crate::deadline;
use crate::error::CallError;
use bytes::Bytes;
use http::{HeaderMap, Method, Request, Response, Uri};
use parking_lot::Mutex;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::sync::OnceCell;
use tokio::task::futures::TaskLocalFuture;
use tokio::time::Instant;
use tower::{Layer, Service};

/// The headers by which the tracing of W3C, Zipkin and SkyWalking connects the calls that belong together.
const TRACE_HEADERS: [&str; 11] = [
    "traceparent",
    "tracestate",
    "b3",
    "x-b3-traceid",
    "x-b3-spanid",
    "x-b3-parentspanid",
    "x-b3-sampled",
    "x-b3-flags",
    "sw8",
    "sw8-correlation",
    "sw8-x",
];
/// The most answers that a scope keeps. Further requests are sent as if they were not cached.
const ANSWERS_MAX: usize = 100;
/// The longest answer that is kept.
const ANSWER_MAX: usize = 1024 * 1024;

tokio::task_local! {
    static CURRENT: RequestScope;
}

/// The context of the incoming request that this program is handling. All outgoing calls in the scope share three things:
///
/// - the request's deadline: no call takes longer than the request's sender waits;
/// - the request's trace headers, which are passed on;
/// - a response cache for requests that are marked with [`CallOptions::cached`](crate::CallOptions::cached). The cache is dropped with the
///   scope, so its entries need no expiry.
///
/// ```
/// # use muster_calls::RequestScope;
/// # async fn answer() {}
/// # async fn handle(request: http::Request<()>) {
/// RequestScope::of(request.headers()).run(answer()).await
/// # }
/// ```
#[derive(Clone, Debug, Default)]
pub struct RequestScope {
    until: Option<Instant>,
    trace: HeaderMap,
    answers: Arc<Mutex<Vec<Shared>>>,
}

/// Lets a server answer each request in its [`RequestScope`]. It is a layer for tower's services, among them those of axum and
/// tonic, as in `Router::new().route("/orders", get(orders)).layer(ScopeLayer)`.
///
/// ```
/// use muster_calls::{RequestScope, ScopeLayer};
/// use tower::{Layer, service_fn};
///
/// let service = ScopeLayer.layer(service_fn(async |_request: http::Request<()>| {
///     let time_left = RequestScope::time_left();
///     Ok::<_, std::convert::Infallible>(format!("the caller waits for {time_left:?}"))
/// }));
/// ```
#[derive(Clone, Copy, Debug, Default)]
pub struct ScopeLayer;

impl<S> Layer<S> for ScopeLayer {
    type Service = Scoped<S>;

    fn layer(&self, service: S) -> Scoped<S> {
        Scoped(service)
    }
}

/// A service that answers each request in its [`RequestScope`]. [`ScopeLayer`] makes it.
#[derive(Clone, Debug)]
pub struct Scoped<S>(S);

impl<S, B> Service<Request<B>> for Scoped<S>
where
    S: Service<Request<B>>,
{
    type Response = S::Response;
    type Error = S::Error;
    type Future = TaskLocalFuture<RequestScope, S::Future>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, request: Request<B>) -> Self::Future {
        let scope = RequestScope::of(request.headers());
        CURRENT.scope(scope, self.0.call(request))
    }
}

type SharedAnswer = Arc<OnceCell<Result<Response<Bytes>, CallError>>>;

/// The answer to one request. The first caller sends the request, the others wait for its answer.
#[derive(Clone, Debug)]
struct Shared {
    service: String,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    answer: SharedAnswer,
}

impl RequestScope {
    /// Returns the scope of a request that came with `headers`.
    pub fn of(headers: &HeaderMap) -> Self {
        let mut trace = HeaderMap::new();
        for name in TRACE_HEADERS {
            // W3C allows several `tracestate` headers.
            for value in headers.get_all(name) {
                trace.append(name, value.clone());
            }
        }
        Self {
            until: deadline::read(headers).map(after),
            trace,
            answers: Arc::default(),
        }
    }

    /// Ends all calls after `time`, or earlier if the scope has an earlier deadline.
    pub fn with_timeout(mut self, time: Duration) -> Self {
        let until = after(time);
        self.until = Some(self.until.map_or(until, |earlier| earlier.min(until)));
        self
    }

    /// Runs `work` in this scope. Tasks that `work` spawns are not in the scope.
    pub async fn run<F: Future>(self, work: F) -> F::Output {
        CURRENT.scope(self, work).await
    }

    /// Returns the time until the deadline of the current scope. `None` if there is no scope or no deadline.
    pub fn time_left() -> Option<Duration> {
        let until = Self::current()?.until?;
        Some(until.saturating_duration_since(Instant::now()))
    }

    pub(crate) fn current() -> Option<Self> {
        CURRENT.try_with(Clone::clone).ok()
    }

    pub(crate) fn until(&self) -> Option<Instant> {
        self.until
    }

    /// Adds the trace headers to a request that has none of its own.
    pub(crate) fn trace(&self, headers: &mut HeaderMap) {
        if !TRACE_HEADERS.iter().any(|name| headers.contains_key(*name)) {
            headers.extend(self.trace.clone());
        }
    }

    /// Returns the answer of an equal request, or sends this one with `call`. Says whether the answer is that of another.
    pub(crate) async fn share<F>(
        &self,
        service: &str,
        request: Request<Body>,
        call: impl FnOnce(Request<Body>) -> F,
    ) -> (Result<Response<Body>, CallError>, bool)
    where
        F: Future<Output = Result<Response<Body>, CallError>>,
    {
        let Some(answer) = self.answer_to(service, &request) else {
            return (call(request).await, false);
        };
        let mut is_first = false;
        let first = async {
            is_first = true;
            let (head, body) = call(request).await?.into_parts();
            Ok::<_, CallError>(Response::from_parts(head, body.collect(ANSWER_MAX).await?))
        };
        let answer = answer.get_or_init(|| first).await.clone();
        (answer.map(|response| response.map(Body::from)), !is_first)
    }

    /// Returns the place for the answer to `request`. `None` if there are too many answers.
    fn answer_to(&self, service: &str, request: &Request<Body>) -> Option<SharedAnswer> {
        let mut answers = self.answers.lock();
        let is_equal = |other: &&Shared| {
            (&other.uri, &other.method, &other.headers) == (request.uri(), request.method(), request.headers())
                && other.service == service
        };
        if let Some(known) = answers.iter().find(is_equal) {
            return Some(known.answer.clone());
        }
        if answers.len() >= ANSWERS_MAX {
            return None;
        }
        let answer = Arc::new(OnceCell::new());
        answers.push(Shared {
            service: service.to_owned(),
            method: request.method().clone(),
            uri: request.uri().clone(),
            headers: request.headers().clone(),
            answer: answer.clone(),
        });
        Some(answer)
    }
}
