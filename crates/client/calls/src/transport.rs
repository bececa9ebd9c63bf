//! HTTP connections to instances.

use crate::body::Body;
use crate::error::CallError;
use crate::names::Names;
use futures_util::future::BoxFuture;
use http::uri::Authority;
use http::{Request, Response, Uri, Version};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper_util::client::legacy::connect::{CaptureConnection, HttpConnector, capture_connection};
use hyper_util::client::legacy::{Client, Error};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use std::fmt;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;
use tower::{Service, ServiceExt};

type Connector = HttpConnector<Names>;

/// Open connections that nobody uses are closed after this time. Shorter than the 60 s after which common servers close
/// them, so that a request rarely meets a connection that is just being closed.
const IDLE: Duration = Duration::from_secs(50);

/// An HTTP/2 connection is closed if a packet was not acknowledged for this time. Then there is time left to send idempotent
/// requests to another instance.
///
/// With HTTP/1, this would also end long uploads to a server that reads nothing for this time.
#[cfg(any(target_os = "android", target_os = "fuchsia", target_os = "linux"))]
const LOST_AFTER: Duration = Duration::from_secs(5);
/// A quiet HTTP/2 connection is checked after this time.
///
/// Linux does not count the checks: it closes the connection when one is unanswered and nothing has come for `LOST_AFTER`. So all
/// of them must fit into that time. Otherwise one lost packet ends all quiet streams.
const QUIET: Duration = Duration::from_secs(2);
const CHECK_EVERY: Duration = Duration::from_secs(1);
const CHECKS: u32 = 3;

type Answer = Result<Response<Body>, CallError>;

type SendRequest = Arc<dyn Fn(Request<Body>) -> BoxFuture<'static, Answer> + Send + Sync>;
type Reaches = Arc<dyn Fn(Authority) -> BoxFuture<'static, bool> + Send + Sync>;

/// Sends requests whose URI names an instance.
#[derive(Clone)]
pub(crate) struct Transport {
    pub(crate) send: SendRequest,
    /// Says whether the host of an instance can be reached. `None` if that is unknown.
    pub(crate) reaches: Option<Reaches>,
}

impl Transport {
    /// Keeps connections open between calls. Requests of version 2 use HTTP/2 from the first byte, as gRPC servers without
    /// TLS expect.
    pub(crate) fn http(connect_timeout: Duration) -> Self {
        let (http1, http2) = (client(connect_timeout, false), client(connect_timeout, true));
        let send: SendRequest = Arc::new(move |request: Request<Body>| {
            let is_http2 = request.version() == Version::HTTP_2;
            let client = if is_http2 { &http2 } else { &http1 };
            let uri = request.uri().clone();
            let answer = client.request(request);
            Box::pin(async move {
                match answer.await {
                    Ok(response) => Ok(response.map(|body| response_body(&uri, body))),
                    Err(error) => Err(failure(&uri, &error)),
                }
            })
        });
        let mut connector = Connector::new_with_resolver(Names);
        connector.set_connect_timeout(Some(connect_timeout / 2));
        let reaches: Reaches =
            Arc::new(move |instance: Authority| Box::pin(can_be_reached(connector.clone(), instance)));
        Self {
            send,
            reaches: Some(reaches),
        }
    }

    pub(crate) fn of<S>(service: S) -> Self
    where
        S: Service<Request<Body>, Response = Response<Body>, Error = CallError> + Clone + Send + Sync + 'static,
        S::Future: Send + 'static,
    {
        Self {
            send: Arc::new(move |request: Request<Body>| Box::pin(service.clone().oneshot(request))),
            reaches: None,
        }
    }

    pub(crate) async fn send(&self, mut request: Request<Body>) -> Answer {
        let span = crate::trace::attempt(&mut request);
        let answer = tracing::Instrument::instrument((self.send)(request), span.clone()).await;
        crate::trace::ended(&span, &answer);
        answer
    }
}

impl fmt::Debug for Transport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Transport")
    }
}

/// The connection of a request with HTTP/2. All calls to an instance share one.
///
/// With HTTP/1, a connection serves one call at a time, and is closed when that one has no answer.
#[derive(Debug)]
pub(crate) struct SharedConnection(Option<CaptureConnection>);

impl SharedConnection {
    pub(crate) fn of(request: &mut Request<Body>) -> Self {
        Self((request.version() == Version::HTTP_2).then(|| capture_connection(request)))
    }

    /// Lets later requests use a new connection. Calls that are in flight can still be answered.
    pub(crate) fn retire(&self) {
        if let Some(connection) = &self.0
            && let Some(connected) = &*connection.connection_metadata()
        {
            connected.poison();
        }
    }
}

/// Says whether the host of `instance` answers when `connector` opens a connection. If it refuses the connection, it can be reached, too.
///
/// This finds and tries the addresses of a name as calls do. A name that is not found says nothing about the host.
async fn can_be_reached(connector: Connector, instance: Authority) -> bool {
    let Ok(url) = format!("http://{instance}").parse::<Uri>() else {
        return true;
    };
    let Err(error) = connector.oneshot(url).await else {
        return true;
    };
    let cause = std::error::Error::source(&error).and_then(|cause| cause.downcast_ref::<io::Error>());
    let lost = [
        ErrorKind::HostUnreachable,
        ErrorKind::NetworkUnreachable,
        ErrorKind::TimedOut,
    ];
    cause.is_none_or(|cause| !lost.contains(&cause.kind()))
}

fn client(connect_timeout: Duration, http2: bool) -> Client<Connector, Body> {
    let mut connector = Connector::new_with_resolver(Names);
    connector.set_connect_timeout(Some(connect_timeout));
    connector.set_nodelay(true);
    if http2 {
        notice_loss(&mut connector);
    }
    Client::builder(TokioExecutor::new())
        .timer(TokioTimer::new())
        .pool_timer(TokioTimer::new())
        .pool_idle_timeout(IDLE)
        .http2_only(http2)
        .build(connector)
}

/// Lets the system close connections whose packets are lost, for example because the host has lost power.
///
/// HTTP/2's pings could do that, too. But by default, gRPC servers close a connection whose pings come more often than every
/// 5 minutes.
fn notice_loss(connector: &mut Connector) {
    connector.set_keepalive(Some(QUIET));
    connector.set_keepalive_interval(Some(CHECK_EVERY));
    connector.set_keepalive_retries(Some(CHECKS));
    #[cfg(any(target_os = "android", target_os = "fuchsia", target_os = "linux"))]
    connector.set_tcp_user_timeout(Some(LOST_AFTER));
}

fn response_body(uri: &Uri, body: Incoming) -> Body {
    let instance = instance(uri);
    let failed = move |error: hyper::Error| CallError::Connection {
        instance: instance.clone(),
        reason: error.to_string(),
    };
    Body::from_stream(body.map_err(failed).boxed_unsync())
}

fn failure(uri: &Uri, error: &Error) -> CallError {
    let mut cause: &dyn std::error::Error = error;
    while let Some(source) = cause.source() {
        cause = source;
        // The body of the request failed, not the connection.
        if let Some(error) = cause.downcast_ref::<CallError>() {
            return error.clone();
        }
    }
    let (instance, reason) = (instance(uri), cause.to_string());
    if error.is_connect() {
        CallError::Connect { instance, reason }
    } else {
        CallError::Connection { instance, reason }
    }
}

fn instance(uri: &Uri) -> String {
    uri.authority().map(ToString::to_string).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn an_instance_that_accepts_or_refuses_connections_can_be_reached() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let instance: Authority = listener.local_addr().unwrap().to_string().parse().unwrap();
        assert!(can_be_reached(Connector::new_with_resolver(Names), instance.clone()).await);
        drop(listener);
        assert!(can_be_reached(Connector::new_with_resolver(Names), instance).await);
    }
}
