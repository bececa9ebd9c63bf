//! Measures a node that collects traces while very many spans arrive: its memory, and how long others wait for a beat.

use crate::Started;
use crate::logins::beats;
use anyhow::Result;
use bytes::Bytes;
use clap::Args;
use muster_benches::load::{Outcome, send_each};
use muster_benches::peers::Peer;
use muster_benches::push::{Http, now};
use tokio::task::JoinSet;

/// As OpenTelemetry sends them.
const SPANS_PER_REQUEST: u64 = 500;
const SPANS_PER_TRACE: u64 = 10;
/// The requests that are prepared at the same time. Each has some 100 KiB.
const REQUESTS_AT_ONCE: u64 = 200;
const CONNECTIONS: u32 = 4;

#[derive(Args)]
pub(crate) struct Spans {
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(10_000..=100_000_000))]
    spans: u64,
    #[command(flatten)]
    started: Started,
}

impl Spans {
    pub(crate) async fn run(mut self) -> Result<()> {
        self.started.settings.push("collector.enabled=true".to_owned());
        let running = self.started.start(Peer::Muster).await?;
        println!("{}\n{}  before", Outcome::HEAD, beats(&running).run().await?.row());
        let (begun, server, requests) = (now(), running.http[0], self.spans / SPANS_PER_REQUEST);
        let mut sending = JoinSet::new();
        sending.spawn(async move {
            for first in (0..requests).step_by(REQUESTS_AT_ONCE as usize) {
                let some = first..requests.min(first + REQUESTS_AT_ONCE);
                send_each(server, some.map(request).collect(), CONNECTIONS).await?;
            }
            anyhow::Ok(begun.elapsed())
        });
        println!("{}  while spans arrive", beats(&running).run().await?.row());
        while let Some(sent) = sending.join_next().await {
            println!("{} spans in {:.1} s", self.spans, sent??.as_secs_f64());
        }
        let usage = running.usage()?;
        println!("memory {:.0} MiB, peak {:.0}", usage.resident_mib(), usage.peak_mib());
        let metrics = Http::connect(server)?.metrics()?;
        for line in metrics.lines().filter(|line| line.starts_with("muster_collector_")) {
            println!("  {line}");
        }
        Ok(())
    }
}

fn request(number: u64) -> Bytes {
    let first = number * SPANS_PER_REQUEST;
    let spans: Vec<_> = (first..first + SPANS_PER_REQUEST).map(span).collect();
    let body = format!(
        r#"{{"resourceSpans":[{{"resource":{{"attributes":[{{"key":"service.name","value":{{"stringValue":"shop"}}}}]}},"scopeSpans":[{{"spans":[{}]}}]}}]}}"#,
        spans.join(",")
    );
    let length = body.len();
    format!(
        "POST /v1/traces HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nContent-Length: {length}\r\n\r\n{body}"
    )
    .into()
}

fn span(number: u64) -> String {
    let (trace, id) = (number / SPANS_PER_TRACE + 1, number + 1);
    format!(
        r#"{{"traceId":"{trace:032x}","spanId":"{id:016x}","name":"GET /orders","kind":2,"startTimeUnixNano":"1797524540598811000","endTimeUnixNano":"1797524540598815000","attributes":[{{"key":"http.request.method","value":{{"stringValue":"GET"}}}}]}}"#
    )
}
