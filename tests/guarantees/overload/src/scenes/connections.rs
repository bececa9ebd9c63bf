//! Opens more connections to each port of one node of three than it accepts. A third sends nothing, a third half a
//! greeting, and a third one byte per second.
//!
//! Connected clients and the other members must not notice it. HTTP lets new clients wait, gRPC closes their
//! connections at once.

use super::{Ground, address_of, hold_members_together, recovered, settle, start};
use crate::flood::{Flood, HTTP_GREETING, HTTP2_GREETING};
use crate::live::{Figures, Live};
use crate::report::{Report, mib, quantiles};
use crate::watch::{Sample, Watch, column, highest, last, metric};
use anyhow::{Context, Result};
use muster_testkit::{Cluster, PEER_OFFSET, SDK_OFFSET};
use std::net::SocketAddr;
use std::time::Duration;

/// Files that this process needs for itself and the live clients. With the flood, it must stay below its own limit.
const OWN_FILES: usize = 300;
/// The most connections of the flood: a process on a small machine cannot open more.
const FLOOD_MAX: usize = 19_600;
/// Connections beyond the limit of the node.
const SURPLUS: usize = 1_000;
/// An HTTP/2 connection has 28 KiB of buffers, and an HTTP/1 connection some 10, and each has a task.
const KIB_PER_CONNECTION_MAX: f64 = 36.0;
/// The buffers that stay in the pool after a flood.
const KIB_BESIDE_MAX: f64 = 32.0 * 1_024.0;
/// After the flood, the allocator returns unused memory within ten seconds.
const KIB_LEFT_MAX: f64 = 64.0 * 1_024.0;
const GIVEN_BACK_WITHIN: Duration = Duration::from_secs(15);
/// Files of a node besides those of clients: its log, its state, its peers, and the connections of the live clients.
const FILES_BESIDE: f64 = 200.0;
/// The connections of unknown callers that the port for members accepts (`muster_transport::grpc`).
const STRANGERS_MAX: f64 = 128.0;
/// The longest time until new clients are served again.
const RECOVERED_WITHIN: Duration = Duration::from_secs(10);

struct Listener {
    name: &'static str,
    address: SocketAddr,
    greeting: &'static [u8],
    gauge: Option<&'static str>,
    limit: usize,
}

pub(crate) async fn run(ground: &Ground) -> Result<Report> {
    let mut report = Report::new("connections");
    let settings: &[&str] = match ground.short {
        true => &["http.connections_max=300", "grpc.connections_max=300"],
        false => &[],
    };
    // Longer than a node waits for the first bytes of a client. If connections are scarce, it waits three seconds.
    let held = Duration::from_secs(if ground.short { 6 } else { 40 });
    let cluster = start(3, settings).await?;
    let watch = Watch::start(&cluster, Duration::from_millis(500))?;
    let live = Live::start(address_of(&cluster, 1, 0)?, address_of(&cluster, 1, SDK_OFFSET)?).await?;
    settle(ground).await;
    let before = newest(&watch)?;
    let mut all = Figures::default();
    live.take().figures("before", &mut report);
    for listener in listeners(&cluster, &before)? {
        let surplus = if ground.short { 200 } else { SURPLUS };
        let connections = (listener.limit + surplus).min(FLOOD_MAX - OWN_FILES);
        let began = watch.now();
        let flood = Flood::begin(listener.address, connections, listener.greeting);
        tokio::time::sleep(held).await;
        let flooded = flood.so_far();
        let during = live.take();
        drop(flood);
        let back = recovered(http_address(&cluster)?, RECOVERED_WITHIN).await;
        let samples = watch.samples();
        let of_node: Vec<_> = samples[&1]
            .iter()
            .filter(|sample| sample.at >= began)
            .cloned()
            .collect();
        judge(&listener, &flooded, &of_node, &before, &mut report);
        report.hold(
            "a newcomer is served at once after the flood",
            back.is_ok(),
            format!("{}: {}", listener.name, said(&back)),
        );
        report.hold(
            "newcomers find a place during the flood",
            during.newcomers_failed == 0 && !during.newcomers.is_empty() && !during.newcomers_grpc.is_empty(),
            format!(
                "{}: HTTP {} served, {} not; gRPC {} served, {} refused and tried again",
                listener.name,
                during.newcomers.len(),
                during.newcomers_failed,
                during.newcomers_grpc.len(),
                during.newcomers_grpc_failed
            ),
        );
        report.figure(
            format!("newcomers during {}", listener.name),
            format!(
                "HTTP {}; gRPC {}",
                quantiles(&during.newcomers),
                quantiles(&during.newcomers_grpc)
            ),
        );
        report.figure(
            format!("beat / list during {}", listener.name),
            format!("{}; {}", quantiles(&during.beats), quantiles(&during.lists)),
        );
        report.figure(
            format!("push by UDP / gRPC during {}", listener.name),
            format!("{}; {}", quantiles(&during.pushed_udp), quantiles(&during.pushed_grpc)),
        );
        all.add(&during);
        settle(ground).await;
    }
    if !ground.short {
        tokio::time::sleep(GIVEN_BACK_WITHIN).await;
    }
    all.add(&live.take());
    all.hold_all(&mut report);
    let samples = watch.stop().await;
    hold_members_together(&samples, &mut report);
    let led = cluster.leader(RECOVERED_WITHIN).await;
    report.hold("the cluster has a leader", led.is_ok(), said(&led));
    let resident = column(&samples[&1], |sample| sample.resident_kib);
    let left = last(&resident) - before.resident_kib;
    report.hold(
        "memory is given back",
        left <= KIB_LEFT_MAX,
        format!("{} more at the end", mib(left)),
    );
    report.memory(before.resident_kib, &resident);
    Ok(report)
}

fn said<T: std::fmt::Debug>(outcome: &Result<T>) -> String {
    match outcome {
        Ok(value) => format!("{value:?}"),
        Err(error) => format!("{error:#}"),
    }
}

fn http_address(cluster: &Cluster) -> Result<SocketAddr> {
    address_of(cluster, 1, 0)
}

fn newest(watch: &Watch) -> Result<Sample> {
    let samples = watch.samples();
    let answered = samples
        .get(&1)
        .and_then(|samples| samples.iter().rfind(|sample| !sample.metrics.is_empty()));
    answered.cloned().context("the node shows no metrics")
}

fn listeners(cluster: &Cluster, before: &Sample) -> Result<[Listener; 3]> {
    let limit =
        |name: &str| before.metric(&format!("muster_connections_max{{door=\"\",listener=\"{name}\"}}")) as usize;
    // The port for members has its own limit, which is much lower.
    let both = limit("http") + limit("grpc");
    Ok([
        Listener {
            name: "http",
            address: address_of(cluster, 1, 0)?,
            greeting: HTTP_GREETING,
            gauge: Some("muster_http_connections"),
            limit: limit("http"),
        },
        Listener {
            name: "grpc",
            address: address_of(cluster, 1, SDK_OFFSET)?,
            greeting: HTTP2_GREETING,
            gauge: Some("muster_grpc_connections"),
            limit: limit("grpc"),
        },
        Listener {
            name: "peer",
            address: address_of(cluster, 1, PEER_OFFSET)?,
            greeting: HTTP2_GREETING,
            gauge: None,
            limit: both,
        },
    ])
}

fn judge(
    listener: &Listener,
    flooded: &crate::flood::Flooded,
    samples: &[Sample],
    before: &Sample,
    report: &mut Report,
) {
    report.figure(
        format!("{} flooded", listener.name),
        format!(
            "{} opened, {} not taken, {} closed by the node; limit {}",
            flooded.opened, flooded.refused, flooded.closed, listener.limit
        ),
    );
    if let Some(gauge) = listener.gauge {
        let most = highest(&metric(samples, gauge));
        report.hold(
            "the listener holds no more than its limit",
            most <= listener.limit as f64,
            format!("{}: {most} at most of {}", listener.name, listener.limit),
        );
    }
    let files = highest(&column(samples, |sample| sample.open_files));
    let allowed = match listener.gauge {
        // The HTTP and gRPC listeners share what is left of the limit of files.
        Some(_) => before.metric("muster_open_files_max") - FILES_BESIDE / 2.0,
        None => before.open_files + STRANGERS_MAX + FILES_BESIDE,
    };
    report.hold(
        "files are left for the log",
        files <= allowed,
        format!("{}: {files} at most, {allowed} are well", listener.name),
    );
    let resident = highest(&column(samples, |sample| sample.resident_kib)) - before.resident_kib;
    let held = listener.limit.min(flooded.opened) as f64;
    report.hold(
        "memory is bounded by the connections",
        resident <= held * KIB_PER_CONNECTION_MAX + KIB_BESIDE_MAX,
        format!("{}: {} more for {held}", listener.name, mib(resident)),
    );
}
