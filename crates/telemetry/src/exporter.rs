//! Sends recorded spans to a collector over HTTP.

use crate::metrics::{FAILED, SENT, SPANS};
use crate::otlp;
use crate::queue::Receiver;
use crate::zipkin::{self, Span};
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HeaderValue};
use hyper::{Request, Uri};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::Connect;
use hyper_util::rt::TokioExecutor;
use std::error::Error;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Spans are sent together when there are this many, or after [`SEND_EVERY`].
const BATCH_SPANS_MAX: usize = 500;
const SEND_EVERY: Duration = Duration::from_secs(1);
/// A collector that is slower has failed.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// The largest answer that is read, so that the connection can be used again.
const ANSWER_BYTES_MAX: usize = 64 << 10;

/// The address of a collector. Without a path, it is the usual one of the format.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CollectorUrl(Uri);

/// A text is not the address of a collector.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("must be an address such as http://collector.example:9411, without a user")]
pub struct NotACollector;

impl FromStr for CollectorUrl {
    type Err = NotACollector;

    fn from_str(text: &str) -> Result<Self, NotACollector> {
        let url: Uri = text.parse().map_err(|_| NotACollector)?;
        let is_plain = url.authority().is_some_and(|server| !server.as_str().contains('@'));
        match url.scheme_str() {
            Some("http" | "https") if is_plain => Ok(Self(url)),
            _ => Err(NotACollector),
        }
    }
}

impl CollectorUrl {
    /// Whether the collector is asked over TLS.
    pub fn is_secure(&self) -> bool {
        self.0.scheme_str() == Some("https")
    }
}

/// A format of spans.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    /// Version 2, as JSON.
    Zipkin,
    /// OpenTelemetry's protocol, as protobuf.
    Otlp,
}

impl Format {
    /// The label in metrics.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Format::Zipkin => "zipkin",
            Format::Otlp => "otlp",
        }
    }

    fn path(self) -> &'static str {
        match self {
            Format::Zipkin => "/api/v2/spans",
            Format::Otlp => "/v1/traces",
        }
    }

    fn content_type(self) -> &'static str {
        match self {
            Format::Zipkin => "application/json",
            Format::Otlp => "application/x-protobuf",
        }
    }

    fn encode(self, spans: &[Arc<Span>]) -> Vec<u8> {
        let spans = spans.iter().map(|span| &**span);
        match self {
            Format::Zipkin => zipkin::encode(spans),
            Format::Otlp => otlp::encode(spans),
        }
    }
}

/// Sends the spans of one queue to one collector. `C` opens the connections.
pub(crate) struct Exporter<C> {
    format: Format,
    url: Uri,
    authorization: Option<HeaderValue>,
    spans: Receiver,
    /// Taken from the queue and not sent yet.
    batch: Vec<Arc<Span>>,
    client: Client<C, Full<Bytes>>,
    /// The collector did not take the last batch. Only the first failure is logged.
    is_failing: bool,
}

impl<C: Connect + Clone + Send + Sync + 'static> Exporter<C> {
    pub(crate) fn new(
        format: Format,
        url: &CollectorUrl,
        authorization: Option<HeaderValue>,
        connector: C,
        spans: Receiver,
    ) -> Self {
        let mut parts = url.0.clone().into_parts();
        if url.0.path() == "/" {
            parts.path_and_query = Some(format.path().parse().expect("a constant path"));
        }
        Self {
            format,
            url: Uri::from_parts(parts).expect("the URL had all parts"),
            authorization,
            spans,
            batch: Vec::new(),
            client: Client::builder(TokioExecutor::new()).build(connector),
            is_failing: false,
        }
    }

    /// Sends spans until the caller stops polling. No span is lost by that.
    pub(crate) async fn run(&mut self) {
        loop {
            let Self { spans, batch, .. } = self;
            let filling = async {
                while batch.len() < BATCH_SPANS_MAX && spans.recv_many(batch, BATCH_SPANS_MAX - batch.len()).await > 0 {
                }
            };
            // Sends what there is.
            let _ = timeout(SEND_EVERY, filling).await;
            self.send().await;
        }
    }

    /// Sends the spans that wait. Gives up at the first failure.
    pub(crate) async fn flush(&mut self) {
        loop {
            while let Some(span) = self.next_waiting() {
                self.batch.push(span);
            }
            if self.batch.is_empty() {
                return;
            }
            self.send().await;
            if self.is_failing {
                return;
            }
        }
    }

    fn next_waiting(&mut self) -> Option<Arc<Span>> {
        let has_room = self.batch.len() < BATCH_SPANS_MAX;
        has_room.then(|| self.spans.try_recv().ok()).flatten()
    }

    async fn send(&mut self) {
        if self.batch.is_empty() {
            return;
        }
        let posted = timeout(ANSWER_WITHIN, self.post()).await;
        let posted = posted.unwrap_or_else(|_| Err(format!("no answer within {ANSWER_WITHIN:?}").into()));
        let outcome = if posted.is_ok() { SENT } else { FAILED };
        let count = SPANS.with_label_values(&[self.format.name(), outcome]);
        count.inc_by(self.batch.len() as u64);
        self.batch.clear();
        // Without the query, which can contain the key for a collector.
        let server = self.url.authority().map(tracing::field::display);
        match posted {
            Err(error) if !self.is_failing => {
                let error = reasons(&*error);
                tracing::warn!(
                    server,
                    error,
                    "cannot send traces; they are dropped until the collector accepts them again"
                );
            }
            Ok(()) if self.is_failing => tracing::info!(server, "the collector accepts traces again"),
            _ => {}
        }
        self.is_failing = outcome == FAILED;
    }

    async fn post(&self) -> Result<(), Box<dyn Error + Send + Sync>> {
        let body = self.format.encode(&self.batch);
        let mut request = Request::post(&self.url)
            .header(hyper::header::USER_AGENT, concat!("muster/", env!("CARGO_PKG_VERSION")))
            .header(CONTENT_TYPE, self.format.content_type())
            .body(Full::from(body))?;
        if let Some(login) = &self.authorization {
            request.headers_mut().insert(AUTHORIZATION, login.clone());
        }
        let response = self.client.request(request).await?;
        let status = response.status();
        let answer = Limited::new(response.into_body(), ANSWER_BYTES_MAX).collect().await;
        if !status.is_success() {
            return Err(format!("the collector answers {status}").into());
        }
        answer.map(drop)
    }
}

/// An error with its causes. That of the HTTP client only says that it could not connect.
fn reasons(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text += &format!(": {error}");
        cause = error.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use hyper_util::client::legacy::connect::HttpConnector;

    #[test]
    fn a_collector_needs_an_http_address() {
        for text in [
            "",
            "zipkin:9411",
            "ftp://zipkin",
            "http://user:password@zipkin",
            "/api/v2/spans",
        ] {
            assert_eq!(text.parse::<CollectorUrl>(), Err(NotACollector), "{text}");
        }
    }

    #[test]
    fn the_usual_path_is_added() {
        let url = |format, text: &str| {
            let (_, spans) = crate::queue::queue("test");
            let exporter = Exporter::new(format, &text.parse().unwrap(), None, HttpConnector::new(), spans);
            exporter.url.to_string()
        };
        assert_eq!(url(Format::Zipkin, "http://z:9411"), "http://z:9411/api/v2/spans");
        assert_eq!(url(Format::Otlp, "http://z:4318/"), "http://z:4318/v1/traces");
        assert_eq!(url(Format::Zipkin, "http://z/proxy?a=b"), "http://z/proxy?a=b");
    }
}
