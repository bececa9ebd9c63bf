//! Sends recorded spans to a collector over HTTP.
//!
//! A batch is sent again if the collector cannot be reached or is overloaded, as OTLP specifies. Meanwhile, further spans wait in the queue.

use crate::metrics::{FAILED, SENT, SPANS};
use crate::otlp;
use crate::otlp_messages::{ExportResponse, PartialSuccess};
use crate::queue::Receiver;
use crate::zipkin::{self, Span};
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, DATE, HeaderMap, HeaderValue, RETRY_AFTER};
use hyper::{Request, Uri};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::Connect;
use hyper_util::rt::TokioExecutor;
use prost::Message;
use std::error::Error;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until, timeout};

/// Spans are sent together when there are this many, or after [`SEND_EVERY`].
const BATCH_SPANS_MAX: usize = 500;
const SEND_EVERY: Duration = Duration::from_secs(1);
/// A collector that is slower has failed.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// The largest answer that is read, so that the connection can be used again.
const ANSWER_BYTES_MAX: usize = 64 << 10;
/// How often a batch is sent. OpenTelemetry's exporter for Java has the same limit, and the same first pause.
const ATTEMPTS_MAX: u32 = 5;
/// The pause before the second attempt, unless the collector names one. It doubles for each further attempt.
const PAUSE: Duration = Duration::from_secs(1);
/// The longest pause that a collector can ask for.
const PAUSE_MAX: Duration = Duration::from_secs(300);
/// The statuses after which OTLP allows another attempt.
const BUSY: [u16; 4] = [429, 502, 503, 504];
/// How much is logged of the explanation of a collector.
const EXPLANATION_CHARS_MAX: usize = 200;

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

/// Why a collector has not taken a batch.
struct Failure {
    reason: String,
    /// Whether another attempt can succeed.
    is_temporary: bool,
    /// The pause that the collector asks for.
    retry_after: Option<Duration>,
}

impl Failure {
    fn no_answer(reason: String) -> Self {
        Self {
            reason,
            is_temporary: true,
            retry_after: None,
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
    /// The failed attempts to send the batch.
    attempts: u32,
    /// The end of the pause after a failure, and whether the collector has asked for it.
    pause: Option<(Instant, bool)>,
    /// The collector did not take all of the last batch. Only the first failure is logged.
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
            attempts: 0,
            pause: None,
            is_failing: false,
        }
    }

    /// Sends spans until the caller stops polling. No span is lost by that.
    pub(crate) async fn run(&mut self) {
        loop {
            if let Some((end, _)) = self.pause {
                sleep_until(end).await;
            }
            if self.attempts == 0 {
                let Self { spans, batch, .. } = self;
                let filling = async {
                    while batch.len() < BATCH_SPANS_MAX
                        && spans.recv_many(batch, BATCH_SPANS_MAX - batch.len()).await > 0
                    {}
                };
                // Sends what there is.
                let _ = timeout(SEND_EVERY, filling).await;
            }
            self.send().await;
        }
    }

    /// Sends the spans that wait. Gives up at the first failure, unless the collector asks for another attempt before `deadline`.
    pub(crate) async fn flush(&mut self, deadline: Instant) {
        loop {
            while let Some(span) = self.next_waiting() {
                self.batch.push(span);
            }
            match self.pause {
                _ if self.batch.is_empty() => return,
                Some((end, true)) if end >= deadline => break,
                Some((end, true)) => sleep_until(end).await,
                _ => {}
            }
            if !self.send().await && !matches!(self.pause, Some((_, true))) {
                break;
            }
        }
        self.finish_batch(self.batch.len());
    }

    fn next_waiting(&mut self) -> Option<Arc<Span>> {
        let has_room = self.batch.len() < BATCH_SPANS_MAX;
        has_room.then(|| self.spans.try_recv().ok()).flatten()
    }

    /// Makes one attempt to send the batch. Returns `false` if the collector has not taken it.
    async fn send(&mut self) -> bool {
        if self.batch.is_empty() {
            return true;
        }
        let posted = timeout(ANSWER_WITHIN, self.post()).await;
        let posted = posted.unwrap_or_else(|_| Err(Failure::no_answer(format!("no answer within {ANSWER_WITHIN:?}"))));
        self.pause = None;
        match &posted {
            Ok(rejected) => {
                let count = usize::try_from(rejected.rejected_spans)
                    .unwrap_or(0)
                    .min(self.batch.len());
                self.finish_batch(count);
                let explanation: String = rejected.error_message.chars().take(EXPLANATION_CHARS_MAX).collect();
                let reason = format!("the collector has rejected {count} spans: {explanation:?}");
                self.log((count > 0).then_some(reason.as_str()));
            }
            Err(failure) => {
                self.note_failure(failure);
                self.log(Some(&failure.reason));
            }
        }
        posted.is_ok()
    }

    /// Keeps the batch for another attempt after a pause, or gives it up.
    fn note_failure(&mut self, failure: &Failure) {
        if failure.is_temporary {
            // Programs that have lost their collector together come back at different times.
            let own = (PAUSE * 2_u32.pow(self.attempts)).mul_f64(rand::random_range(0.8..1.2));
            let pause = failure.retry_after.unwrap_or(own).min(PAUSE_MAX);
            self.pause = Some((Instant::now() + pause, failure.retry_after.is_some()));
        }
        self.attempts += 1;
        if !failure.is_temporary || self.attempts >= ATTEMPTS_MAX {
            self.finish_batch(self.batch.len());
        }
    }

    /// Counts the spans of the batch, of which `failed` have not arrived, and begins a new one.
    fn finish_batch(&mut self, failed: usize) {
        for (outcome, spans) in [(SENT, self.batch.len() - failed), (FAILED, failed)] {
            let count = SPANS.with_label_values(&[self.format.name(), outcome]);
            count.inc_by(spans as u64);
        }
        self.batch.clear();
        self.attempts = 0;
    }

    fn log(&mut self, error: Option<&str>) {
        // Without the query, which can contain the key for a collector.
        let server = self.url.authority().map(tracing::field::display);
        match error {
            Some(error) if !self.is_failing => {
                tracing::warn!(
                    server,
                    error,
                    "cannot send traces; they are dropped unless the collector accepts them again soon"
                );
            }
            None if self.is_failing => tracing::info!(server, "the collector accepts traces again"),
            _ => {}
        }
        self.is_failing = error.is_some();
    }

    async fn post(&self) -> Result<PartialSuccess, Failure> {
        let mut request = Request::post(&self.url)
            .header(hyper::header::USER_AGENT, concat!("muster/", env!("CARGO_PKG_VERSION")))
            .header(CONTENT_TYPE, self.format.content_type())
            .body(Full::from(self.format.encode(&self.batch)))
            .expect("a parsed URL and constant headers");
        if let Some(login) = &self.authorization {
            request.headers_mut().insert(AUTHORIZATION, login.clone());
        }
        let response = self.client.request(request).await;
        let (head, body) = response
            .map_err(|error| Failure::no_answer(reasons(&error)))?
            .into_parts();
        let answer = Limited::new(body, ANSWER_BYTES_MAX).collect().await;
        if !head.status.is_success() {
            return Err(Failure {
                reason: format!("the collector answers {}", head.status),
                is_temporary: BUSY.contains(&head.status.as_u16()),
                retry_after: retry_after(&head.headers),
            });
        }
        // The status says that the batch has arrived, also if the rest of the answer cannot be read.
        let answer = answer.ok().filter(|_| self.format == Format::Otlp);
        let exported = answer.and_then(|answer| ExportResponse::decode(answer.to_bytes()).ok());
        Ok(exported
            .and_then(|exported| exported.partial_success)
            .unwrap_or_default())
    }
}

/// Reads `Retry-After`: seconds, or a date. That is compared with the date of the answer, because the two clocks can differ.
fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let text = |name| headers.get(name)?.to_str().ok();
    let date = |name| httpdate::parse_http_date(text(name)?).ok();
    let seconds = text(RETRY_AFTER)?.parse().ok().map(Duration::from_secs);
    seconds.or_else(|| date(RETRY_AFTER)?.duration_since(date(DATE)?).ok())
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
    fn a_collector_names_its_pause_in_seconds_or_by_a_date() {
        let seconds = |value: &'static str| {
            let headers = [(RETRY_AFTER, value), (DATE, "Wed, 21 Oct 2026 07:28:00 GMT")];
            let headers = headers.map(|(name, value)| (name, HeaderValue::from_static(value)));
            retry_after(&HeaderMap::from_iter(headers)).map(|pause| pause.as_secs())
        };
        assert_eq!(seconds("7"), Some(7));
        assert_eq!(seconds("Wed, 21 Oct 2026 07:28:30 GMT"), Some(30));
        assert_eq!([seconds("soon"), seconds("-1")], [None, None]);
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
