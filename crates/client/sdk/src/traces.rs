//! Sends the traces of a program to Zipkin, or to a collector for OpenTelemetry.

use crate::connect::Connector;
use crate::error::Error;
use http::{HeaderMap, HeaderValue};
use muster_outbound::{Options, basic_authorization};
use muster_telemetry::{CollectorUrl, Config, NotACollector, Recorder, TraceContext, propagate, propagate_with_sw8};
use std::path::PathBuf;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tracing::field::Empty;
use tracing::{Span, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::registry::LookupSpan;

/// The longest time for sending the last spans.
const LAST_WITHIN: Duration = Duration::from_secs(5);

/// The settings of [`Traces`].
#[must_use = "`start` begins to send"]
pub struct TracesBuilder {
    service: String,
    zipkin: Option<String>,
    otlp: Option<String>,
    authority: Option<PathBuf>,
    authorization: Option<HeaderValue>,
    per_second: u32,
    writes_sw8: bool,
}

/// Sends spans to trace collectors: the spans of calls to other services, and of the requests that this program handles. A trace can begin
/// in another program. The called services continue the trace, because each call carries W3C, B3 or SkyWalking headers.
///
/// A collector that is slow or dead delays nothing. Then spans are dropped, and the metric `muster_tracing_spans_total` of the crate
/// `prometheus` counts them.
///
/// ```no_run
/// use muster_sdk::{ServiceClient, Traces};
/// use tracing::Instrument;
/// use tracing_subscriber::filter::LevelFilter;
/// use tracing_subscriber::prelude::*;
///
/// # async fn example(shop: ServiceClient, request: http::Request<()>) -> Result<(), Box<dyn std::error::Error>> {
/// let traces = Traces::builder("orders").zipkin("http://127.0.0.1:9411").start()?;
/// let log = tracing_subscriber::fmt::layer().with_filter(LevelFilter::INFO);
/// tracing_subscriber::registry().with(log).with(traces.layer()).init();
///
/// // For each request:
/// let answer = shop.get("/price?item=7");
/// let answer = answer.instrument(Traces::request_span("GET /orders", request.headers())).await?;
///
/// // At the end of the program:
/// traces.finish().await;
/// # Ok(())
/// # }
/// ```
pub struct Traces {
    /// `None` without a collector.
    recorder: Option<Recorder>,
    writes_sw8: bool,
    /// The task that sends the spans. It ends when the sender is dropped.
    sending: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
}

impl Traces {
    /// Returns the settings for the traces of a program that provides `service`. Without a collector, nothing is recorded.
    pub fn builder(service: impl Into<String>) -> TracesBuilder {
        TracesBuilder {
            service: service.into(),
            zipkin: None,
            otlp: None,
            authority: None,
            authorization: None,
            per_second: 10,
            writes_sw8: false,
        }
    }

    /// Returns the `tracing` layer that records spans. Add it to the program's subscriber.
    ///
    /// The spans have the level `DEBUG`. So put your log filter on the logging layer only, as in the example of [`Traces`]. A filter on the
    /// whole subscriber also hides the spans from this layer, and so does the feature `release_max_level_info` of `tracing`.
    pub fn layer<S>(&self) -> impl Layer<S> + Send + Sync + use<S>
    where
        S: Subscriber + for<'a> LookupSpan<'a>,
    {
        if self.recorder.is_some() {
            muster_calls::propagate_with(if self.writes_sw8 { propagate_with_sw8 } else { propagate });
        }
        self.recorder.clone().map(Recorder::layer::<S>)
    }

    /// Returns the span for the answer to a request that came with `headers`. The calls that are made in this span belong to the trace of
    /// the request. Record the field `error` if the answer fails.
    ///
    /// `name` should be the same for all requests of a kind, such as `GET /orders/{id}`, because the number of traces is limited for each
    /// name.
    pub fn request_span(name: &str, headers: &HeaderMap) -> Span {
        let header = |name: &str| headers.get(name)?.to_str().ok();
        tracing::debug_span!(
            "request",
            endpoint = name,
            b3 = TraceContext::read(header).map(display),
            traceparent = header("traceparent"),
            sw8 = header("sw8"),
            error = Empty,
        )
    }

    /// Sends the last spans. Gives up after 5 s.
    pub async fn finish(self) {
        if let Some((stop, sending)) = self.sending {
            drop(stop);
            // A panic was printed already.
            let _ = sending.await;
        }
    }
}

impl TracesBuilder {
    /// Sends the spans to a collector in Zipkin's format, version 2. `url` is its address, such as `http://zipkin.example:9411`.
    pub fn zipkin(mut self, url: impl Into<String>) -> Self {
        self.zipkin = Some(url.into());
        self
    }

    /// Sends the spans to a collector in OpenTelemetry's format, OTLP over HTTP. `url` is its address, such as
    /// `http://collector.example:4318`.
    pub fn otlp(mut self, url: impl Into<String>) -> Self {
        self.otlp = Some(url.into());
        self
    }

    /// Logs in to the collectors as a user, with `Authorization: Basic`. muster's own collector needs that if access control is enforced.
    pub fn password(mut self, user: &str, password: &str) -> Self {
        self.authorization = Some(basic_authorization(&format!("{user}:{password}")));
        self
    }

    /// Sets the PEM file with the certificates that sign those of `https` collectors.
    pub fn certificate_authority(mut self, file: impl Into<PathBuf>) -> Self {
        self.authority = Some(file.into());
        self
    }

    /// Sets the sampling limit: how many new traces this program starts per second, for each kind of request or call. The default is 10.
    /// For a trace that another program has started, that program's sampling decision applies, up to 100 traces per second.
    pub fn per_second(mut self, traces: u32) -> Self {
        self.per_second = traces;
        self
    }

    /// Sends SkyWalking's header `sw8` with every recorded call, so that its agents continue the traces that this program begins. The default
    /// is `false`: only the calls for a request that came with `sw8` have it.
    pub fn sw8(mut self, is_always_sent: bool) -> Self {
        self.writes_sw8 = is_always_sent;
        self
    }

    /// Begins to send what [`Traces::layer`] records, until the returned value is dropped.
    ///
    /// # Errors
    /// [`Error::BadCollector`], [`Error::BadFile`].
    ///
    /// # Panics
    /// There is a collector, and the caller is not in a tokio runtime.
    pub fn start(self) -> Result<Traces, Error> {
        let config = Config {
            zipkin: Self::collector(self.zipkin.as_deref())?,
            otlp: Self::collector(self.otlp.as_deref())?,
            service_name: self.service,
            address: None,
            traces_per_second: self.per_second,
            authorization: self.authorization,
        };
        let connector = Connector::with(Options::external(self.authority.as_deref()))?;
        let started = muster_telemetry::start(connector, &config, now_us);
        let (recorder, exporters) = started.unzip();
        let sending = exporters.map(|mut exporters| {
            let (stop, stopped) = oneshot::channel::<()>();
            #[allow(clippy::disallowed_methods, reason = "the runtime is that of the user's program")]
            let sending = tokio::spawn(async move {
                tokio::select! {
                    () = exporters.run() => {}
                    _ = stopped => {}
                }
                exporters.finish(LAST_WITHIN).await;
            });
            (stop, sending)
        });
        Ok(Traces {
            recorder,
            writes_sw8: self.writes_sw8,
            sending,
        })
    }

    fn collector(url: Option<&str>) -> Result<Option<CollectorUrl>, Error> {
        let Some(url) = url else { return Ok(None) };
        let bad = |error: NotACollector| Error::BadCollector(error.to_string());
        url.parse().map(Some).map_err(bad)
    }
}

/// The microseconds since the Unix epoch.
#[allow(clippy::disallowed_methods, reason = "the clock is that of the user's program")]
fn now_us() -> u64 {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    since_epoch.as_micros() as u64
}
