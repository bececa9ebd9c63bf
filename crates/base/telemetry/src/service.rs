//! Starts the recorder and its exporters.

use crate::exporter::{CollectorUrl, Exporter, Format};
use crate::metrics;
use crate::queue::queue;
use crate::recorder::Recorder;
use crate::zipkin::Endpoint;
use futures_util::future::join_all;
use hyper::header::HeaderValue;
use hyper_util::client::legacy::connect::Connect;
use std::net::SocketAddr;
use std::time::Duration;

/// The interval for reporting pushes that were acknowledged.
const PUSHES_EVERY: Duration = Duration::from_secs(1);

/// What is recorded, and where it goes.
#[derive(Debug, Clone, Default)]
pub struct Config {
    /// The name of muster in the traces.
    pub service_name: String,
    /// The address of this node.
    pub address: Option<SocketAddr>,
    /// The most traces that this node begins in a second, for each kind of request.
    pub traces_per_second: u32,
    /// Where to send spans in Zipkin's format.
    pub zipkin: Option<CollectorUrl>,
    /// Where to send spans in OpenTelemetry's format.
    pub otlp: Option<CollectorUrl>,
    /// The header `Authorization` for these collectors, if they need a login. It should be marked as sensitive.
    pub authorization: Option<HeaderValue>,
}

/// Sends the recorded spans. The owner polls [`Exporters::run`]. `C` opens the connections.
pub struct Exporters<C> {
    recorder: Recorder,
    exporters: Vec<Exporter<C>>,
}

/// Creates the layer that records spans, and what sends them over connections of `connector`. Returns `None` if there is no collector.
/// `now_us` returns the microseconds since the Unix epoch.
pub fn start<C>(
    connector: C,
    config: &Config,
    now_us: impl Fn() -> u64 + Send + Sync + 'static,
) -> Option<(Recorder, Exporters<C>)>
where
    C: Connect + Clone + Send + Sync + 'static,
{
    let collectors = [(Format::Zipkin, &config.zipkin), (Format::Otlp, &config.otlp)];
    let (mut senders, mut exporters) = (Vec::new(), Vec::new());
    for (format, url) in collectors {
        let Some(url) = url else { continue };
        metrics::register(format.name());
        let (sender, spans) = queue(format.name());
        senders.push(sender);
        let authorization = config.authorization.clone();
        exporters.push(Exporter::new(format, url, authorization, connector.clone(), spans));
    }
    if exporters.is_empty() {
        return None;
    }
    let mut endpoint = config.address.map(Endpoint::at).unwrap_or_default();
    endpoint.service_name = Some(config.service_name.to_lowercase());
    let recorder = Recorder::new(endpoint, config.traces_per_second, now_us, senders);
    let exporters = Exporters {
        recorder: recorder.clone(),
        exporters,
    };
    Some((recorder, exporters))
}

impl<C: Connect + Clone + Send + Sync + 'static> Exporters<C> {
    /// Sends spans until the caller stops polling. No span is lost by that.
    pub async fn run(&mut self) {
        let recorder = &self.recorder;
        let pushes = async {
            loop {
                tokio::time::sleep(PUSHES_EVERY).await;
                recorder.report_pushes(false);
            }
        };
        let exporting = join_all(self.exporters.iter_mut().map(Exporter::run));
        tokio::join!(pushes, exporting);
    }

    /// Sends everything that was recorded, at the end of the process. Gives up at `deadline` from now.
    pub async fn finish(mut self, deadline: Duration) {
        self.recorder.report_pushes(true);
        let end = tokio::time::Instant::now() + deadline;
        let flushing = join_all(self.exporters.iter_mut().map(|exporter| exporter.flush(end)));
        if tokio::time::timeout_at(end, flushing).await.is_err() {
            tracing::warn!("the last traces were not sent in time");
        }
    }
}
