//! A measurement: many connections make the calls of a scenario for some time.
//!
//! In a closed loop each connection waits for its answers. This measures the highest rate, and the delays under full
//! load. At a fixed rate the calls do not wait for the server. The delay of a call then begins when it was due: if the
//! server hangs for a second, all calls of this second count as slow, and not only the one that was waiting.

mod line;
mod outcome;
mod pace;
mod scenario;

pub use outcome::Outcome;
pub use scenario::{Protocol, Scenario, Shape, address_of};

use crate::peers::Program;
use crate::push::{fresh_service, now};
use crate::usage::Usage;
use crate::{grpc, http};
use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use hdrhistogram::Histogram;
use line::Line;
use muster_testkit::SDK_OFFSET;
use pace::Pace;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// The longest delay that is recorded, a minute. Longer ones count as this.
const DELAY_US_MAX: u64 = 60_000_000;
/// The time before the measurement, in which connections are opened and the tables of the server grow.
const WARM_UP: Duration = Duration::from_secs(1);
/// Instances that send no beats are unhealthy after 15 s, so they are registered again before.
const WARMING_PIECE: Duration = Duration::from_secs(8);
/// Registrations reach all members within milliseconds. Before that, a member does not know the instance of a beat.
const COPIED: Duration = Duration::from_secs(1);
/// Connections that register the instances of a scenario.
const FILLING: u32 = 16;

/// A planned measurement.
#[derive(Clone, Debug)]
pub struct Plan {
    pub scenario: Scenario,
    pub protocol: Protocol,
    /// Addresses, which the connections use in turn.
    pub servers: Vec<SocketAddr>,
    pub connections: u32,
    /// The calls per second of all connections together. `None`: as many as the server answers.
    pub rate: Option<f64>,
    pub measured: Duration,
    /// See [`warm_up`].
    pub warming: Option<Duration>,
    pub shape: Shape,
    /// The processes of the servers, for CPU time and memory.
    pub pids: Vec<u32>,
    /// Whether to print the progress to standard error each second.
    pub shows_progress: bool,
}

/// Clients that publish the instances of a scenario until this value is dropped.
#[derive(Default)]
struct Filling {
    clients: JoinSet<Result<()>>,
    over: watch::Sender<()>,
}

#[derive(Default)]
struct Shared {
    counts: AtomicBool,
    over: AtomicBool,
    done: AtomicU64,
    refused: AtomicU64,
}

impl Plan {
    /// # Errors
    /// Fails if the protocol has no such call, if a connection fails or ends, or if the process of a server has ended.
    pub async fn run(&self) -> Result<Outcome> {
        self.run_as(&fresh_service("load")).await
    }

    /// As [`Plan::run`]. The names of the services begin with `run`, so that several runs can use the same instances.
    pub async fn run_as(&self, run: &str) -> Result<Outcome> {
        self.scenario.check(self.protocol)?;
        ensure!(!self.servers.is_empty(), "no server");
        if let Some(at_most) = self.warming {
            let rate = |piece| async move { anyhow::Ok(self.round(run, piece).await?.per_second) };
            warm_up(at_most, rate).await?;
        }
        self.round(run, self.measured).await
    }

    /// Registers the instances again, because those of an earlier round have sent no beats since.
    async fn round(&self, run: &str, measured: Duration) -> Result<Outcome> {
        let _filling = self.fill(run).await.context("registering what is there beforehand")?;
        let lines = self.open().await?;
        let shared = Arc::new(Shared::default());
        let mut drivers = JoinSet::new();
        let common: Option<Arc<[Bytes]>> = self.is_common().then(|| self.requests(run, 0));
        for (number, line) in (0..).zip(lines) {
            let requests = common.clone().unwrap_or_else(|| self.requests(run, number));
            // Each connection begins with another request.
            let first = requests.len() * number as usize / self.connections as usize;
            let pace = Pace::new(self.rate, number, self.connections);
            drivers.spawn(drive(line, requests, first, pace, shared.clone()));
        }
        tokio::time::sleep(WARM_UP).await;
        let before = Usage::of(&self.pids)?;
        let begun = now();
        shared.counts.store(true, Ordering::Relaxed);
        self.wait(&shared, measured).await;
        shared.counts.store(false, Ordering::Relaxed);
        let took = begun.elapsed();
        let usage = Usage::of(&self.pids)?.since(&before);
        shared.over.store(true, Ordering::Relaxed);
        let mut delays = histogram()?;
        while let Some(driver) = drivers.join_next().await {
            delays.add(driver??)?;
        }
        let refused = shared.refused.load(Ordering::Relaxed);
        Ok(Outcome::new(self, &delays, took, refused, usage))
    }

    /// Over HTTP, all connections send the same requests, except for those about their own instance.
    fn is_common(&self) -> bool {
        self.protocol != Protocol::Grpc && self.scenario != Scenario::Mixed
    }

    fn requests(&self, run: &str, connection: u32) -> Arc<[Bytes]> {
        self.scenario
            .requests(self.protocol, &self.shape, run, connection)
            .into()
    }

    async fn open(&self) -> Result<Vec<Line>> {
        let mut lines = Vec::new();
        for number in 0..self.connections {
            let server = self.servers[number as usize % self.servers.len()];
            let line = Line::open(self.protocol, server).await;
            lines.push(line.with_context(|| format!("connection {number}"))?);
        }
        Ok(lines)
    }

    /// Registers the instances of the scenario. This is not measured. What connections publish stays until the returned value is
    /// dropped.
    async fn fill(&self, run: &str) -> Result<Filling> {
        let mut filling = Filling::default();
        match self.protocol {
            _ if self.scenario == Scenario::Config => {
                send_each(
                    self.first_main_address(),
                    scenario::publications(&self.shape, run),
                    FILLING,
                )
                .await?;
            }
            _ if !self.scenario.wants_instances() => return Ok(filling),
            Protocol::Http | Protocol::Etcd => {
                let requests = self.scenario.registrations(&self.shape, run);
                send_each(self.servers[0], requests, FILLING).await?;
            }
            Protocol::Grpc => self.publish(run, &mut filling).await?,
        }
        tokio::time::sleep(COPIED).await;
        Ok(filling)
    }

    fn first_main_address(&self) -> SocketAddr {
        let offset = if self.protocol == Protocol::Grpc { SDK_OFFSET } else { 0 };
        SocketAddr::new(self.servers[0].ip(), self.servers[0].port().saturating_sub(offset))
    }

    /// Publishes as many instances in each service as over HTTP. They stay as long as their connections.
    async fn publish(&self, run: &str, filling: &mut Filling) -> Result<()> {
        for connection in 0..self.shape.per_service as u32 {
            let mut client = grpc::Client::connect(self.servers[0], None).await?;
            for request in Scenario::Register.requests(Protocol::Grpc, &self.shape, run, connection) {
                client.call(&request).await?;
            }
            filling.clients.spawn(client.hold(filling.over.subscribe()));
        }
        Ok(())
    }

    async fn wait(&self, shared: &Shared, measured: Duration) {
        let end = tokio::time::Instant::now() + measured;
        let mut told = shared.done.load(Ordering::Relaxed);
        while tokio::time::Instant::now() < end {
            let second = tokio::time::Instant::now() + Duration::from_secs(1);
            tokio::time::sleep_until(second.min(end)).await;
            let done = shared.done.load(Ordering::Relaxed);
            if self.shows_progress {
                #[allow(clippy::print_stderr, reason = "progress, beside the result")]
                {
                    eprintln!("  {} calls in this second", done - told);
                }
            }
            told = done;
        }
    }
}

/// Calls a server in Java until its rate is stable: until three pieces in a row were at most 5 % faster than the best before them,
/// and for at least a quarter of `at_most`. `rate` calls it for the given time.
///
/// # Errors
/// Fails if `rate` does, or if the rate still rises after `at_most`.
pub async fn warm_up<F: Future<Output = Result<f64>>>(at_most: Duration, rate: impl Fn(Duration) -> F) -> Result<()> {
    let (begun, mut best, mut stable) = (now(), 0.0, 0);
    // The rate can stand still for half a minute before the compiler gets to the code that matters.
    while stable < 3 || begun.elapsed() < at_most / 4 {
        ensure!(
            begun.elapsed() < at_most,
            "the rate still rises after {at_most:?}; see --warming"
        );
        let measured = rate(WARMING_PIECE).await.context("warming up")?;
        #[allow(clippy::print_stderr, reason = "progress, beside the result")]
        {
            eprintln!("  warming up: {measured:.0} calls/s");
        }
        (best, stable) = if measured > best * 1.05 {
            (measured, 0)
        } else {
            (best, stable + 1)
        };
    }
    Ok(())
}

/// Turns off health checks. Nothing listens at the addresses of the instances, so they would become unhealthy, and each such change
/// is a write.
///
/// # Errors
/// Fails if the server refuses it, or if the connection fails.
pub async fn switch_checks_off(server: SocketAddr) -> Result<()> {
    let (path, switch) = (
        "/nacos/v1/ns/operator/switches",
        [("entry", "check"), ("value", "false")],
    );
    let answer = muster_testkit::Http::new()
        .put(&server.to_string(), path, &switch)
        .await?;
    answer.ok().map(drop)
}

/// Sends each of these requests once over HTTP, with several connections.
///
/// # Errors
/// Fails if a request is refused, or if a connection fails.
pub async fn send_each(server: SocketAddr, requests: Vec<Bytes>, connections: u32) -> Result<()> {
    let (requests, step) = (Arc::new(requests), connections as usize);
    let mut sending = JoinSet::new();
    for first in 0..step {
        let requests = Arc::clone(&requests);
        sending.spawn(async move {
            let mut connection = http::Connection::open(server).await?;
            for request in requests.iter().skip(first).step_by(step) {
                let status = connection.exchange(request).await?;
                ensure!(matches!(status, 200 | 204), "a registration was answered {status}");
            }
            Ok(())
        });
    }
    while let Some(sent) = sending.join_next().await {
        sent??;
    }
    Ok(())
}

/// The names of the services of [`prepare`] begin with this. Always the same, because a longer name costs more.
pub const COUNTED_RUN: &str = "counted";

/// Registers what the scenario needs, and returns a future that sends `calls` calls on one connection.
///
/// The connections stay open until the result of that future is dropped, so that their end is not part of the calls.
///
/// # Errors
/// Fails if the protocol has no such call, if a call is refused, or if the connection fails.
pub async fn prepare(
    scenario: Scenario,
    protocol: Protocol,
    server: &Program,
    shape: &Shape,
    calls: u64,
) -> Result<impl Future<Output = Result<impl Sized + use<>>> + use<>> {
    let plan = Plan {
        scenario,
        protocol,
        servers: vec![if protocol == Protocol::Http {
            server.http
        } else {
            server.grpc
        }],
        connections: 1,
        rate: None,
        measured: Duration::ZERO,
        warming: None,
        shape: *shape,
        pids: Vec::new(),
        shows_progress: false,
    };
    scenario.check(protocol)?;
    let filling = plan.fill(COUNTED_RUN).await?;
    let mut line = Line::open(protocol, plan.servers[0]).await?;
    let requests = plan.requests(COUNTED_RUN, 0);
    tokio::time::sleep(WARM_UP).await;
    Ok(async move {
        for request in requests.iter().cycle().take(calls as usize) {
            ensure!(line.call(request).await?, "refused");
        }
        Ok((filling, line))
    })
}

fn histogram() -> Result<Histogram<u64>> {
    Ok(Histogram::new_with_bounds(1, DELAY_US_MAX, 3)?)
}

async fn drive(
    mut line: Line,
    requests: Arc<[Bytes]>,
    first: usize,
    mut pace: Pace,
    shared: Arc<Shared>,
) -> Result<Histogram<u64>> {
    let mut delays = histogram()?;
    let mut requests = requests.iter().cycle().skip(first);
    while !shared.over.load(Ordering::Relaxed) {
        let request = requests.next().context("no requests")?;
        let due = pace.next().await;
        let ok = line.call(request).await?;
        if shared.counts.load(Ordering::Relaxed) {
            delays.saturating_record(due.elapsed().as_micros().max(1) as u64);
            shared.done.fetch_add(1, Ordering::Relaxed);
            if !ok {
                shared.refused.fetch_add(1, Ordering::Relaxed);
            }
        }
    }
    Ok(delays)
}
