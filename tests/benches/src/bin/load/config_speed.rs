//! Measures writes and reads of configurations over HTTP, and the time until gRPC listeners have a new content.

use crate::servers::Servers;
use anyhow::{Context, Result, ensure};
use clap::Args;
use futures_util::future::try_join_all;
use muster_benches::grpc::{self, Client, Event};
use muster_benches::http::Connection;
use muster_benches::load::warm_up;
use muster_benches::peers::Running;
use muster_benches::push::fresh_service;
use muster_testkit::encode;
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

const CONNECTIONS: usize = 64;
const CONFIGS_PER_CONNECTION: usize = 16;
const CONTENT_BYTES: usize = 2_000;
/// The first digits of a content, which differ in each write.
const DIGITS: usize = 16;
const CHANGES: usize = 30;
/// The time between two changes.
const PAUSE: Duration = Duration::from_millis(300);
/// Time for what servers do after many writes: muster writes a checkpoint within 10 s.
const SETTLE: Duration = Duration::from_secs(15);
const FAILS_FOR_MAX: Duration = Duration::from_secs(60);
/// Listeners that connect at the same time.
const OPENING_MAX: usize = 100;
/// The interval at which SDKs check an idle connection.
const HEALTH_EVERY: Duration = Duration::from_secs(5);
const PATH: &str = "/nacos/v1/cs/configs";

#[derive(Args)]
pub(crate) struct ConfigSpeed {
    /// The time for writes, and again for reads. Servers in Java first warm up with both
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=600))]
    seconds: u64,
    /// Each has a connection of its own
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(1..=10_000))]
    listeners: u64,
    /// The length of the content that the listeners fetch
    #[arg(long, default_value_t = CONTENT_BYTES as u64, value_parser = clap::value_parser!(u64).range(DIGITS as u64..=1_000_000))]
    listened_bytes: u64,
    /// How often each server is measured. The median of each figure counts
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=20))]
    rounds: u64,
    #[command(flatten)]
    servers: Servers,
    #[arg(long)]
    json: bool,
}

impl ConfigSpeed {
    pub(crate) async fn run(self) -> Result<()> {
        let measure = async |running: &Running| self.measure(running).await;
        for rounds in self.servers.rounds(self.rounds, measure).await? {
            crate::print(&medians(&rounds), self.json);
        }
        Ok(())
    }

    async fn measure(&self, running: &Running) -> Result<Value> {
        let (group, mut figures) = (fresh_service("configs"), json!({"peer": running.name}));
        for (name, writes) in [("writes_per_second", true), ("reads_per_second", false)] {
            let group = &group;
            let rate = |time| rate(running, group, CONNECTIONS, writes, time);
            match running.warming {
                Some(at_most) => warm_up(at_most, rate).await?,
                None => _ = rate(Duration::from_secs(1)).await?,
            }
            figures[name] = rate(Duration::from_secs(self.seconds)).await?.into();
            if writes {
                sleep(SETTLE).await;
            }
        }
        let (delays, bytes) = self.notify(running, &group).await?;
        let of_changes = delays.chunks(self.listeners as usize);
        let mut all_told: Vec<_> = of_changes
            .filter_map(|all| all.iter().map(|[notice, _]| *notice).max())
            .collect();
        all_told.sort_unstable();
        figures["all_told_p50_ms"] = (all_told[CHANGES / 2].as_secs_f64() * 1_000.0).into();
        figures["floor_ms"] = crate::sockets::all_told_ms(self.listeners as usize, bytes)
            .await?
            .into();
        for (name, step) in [("notice", 0), ("content", 1)] {
            let mut delays: Vec<_> = delays.iter().map(|steps| steps[step]).collect();
            delays.sort_unstable();
            for percent in [50, 99] {
                let ms = delays[(delays.len() - 1) * percent / 100].as_secs_f64() * 1_000.0;
                figures[format!("{name}_p{percent}_ms")] = ms.into();
            }
        }
        Ok(figures)
    }

    /// Returns for each listener and change the times from the start of the write to the notice, and to the content. Also returns the
    /// bytes of a notice.
    async fn notify(&self, running: &Running, group: &str) -> Result<(Vec<[Duration; 2]>, usize)> {
        let config = json!({"dataId": "listened", "group": group, "tenant": "", "md5": ""});
        let ((fetched, mut heard), mut listeners) = (mpsc::unbounded_channel(), JoinSet::new());
        let servers: Vec<_> = running.grpc.iter().cycle().take(self.listeners as usize).collect();
        for some in servers.chunks(OPENING_MAX) {
            for client in try_join_all(some.iter().map(|server| listen(**server, &config))).await? {
                listeners.spawn(follow(client, config.clone(), fetched.clone()));
            }
        }
        let (mut writer, mut delays) = (Connection::open(running.http[0]).await?, Vec::new());
        let (bytes, mut notice_bytes) = (self.listened_bytes as usize, 0);
        sleep(PAUSE).await;
        for change in 0..CHANGES {
            let mut request = write_request(&format!("group={group}&dataId=listened"), bytes);
            number_content(&mut request, bytes, change as u128);
            let began = Instant::now();
            ensure!(writer.exchange(&request).await? == 200, "a change was refused");
            // Before the times are collected, so that this thread does not wake up for each listener and take a core from them.
            sleep(PAUSE).await;
            for _ in 0..self.listeners {
                let steps = tokio::select! {
                    steps = timeout(Duration::from_secs(30), heard.recv()) => steps.ok().flatten(),
                    Some(ended) = listeners.join_next() => ended?.map(|()| None)?,
                };
                let (steps, bytes) = steps.context("a listener got no change")?;
                delays.push(steps.map(|at| at - began));
                notice_bytes = bytes;
            }
        }
        Ok((delays, notice_bytes))
    }
}

/// Returns the figures of the first round, with each number replaced by the median of all rounds.
fn medians(rounds: &[Value]) -> Value {
    let mut figures = rounds[0].clone();
    for (name, figure) in figures.as_object_mut().into_iter().flatten() {
        let mut numbers: Vec<f64> = rounds.iter().filter_map(|round| round[name].as_f64()).collect();
        numbers.sort_by(f64::total_cmp);
        if let Some(median) = numbers.get(numbers.len() / 2) {
            *figure = (*median).into();
        }
    }
    figures
}

async fn listen(server: SocketAddr, config: &Value) -> Result<Client> {
    let mut client = Client::connect(server, None).await?;
    let listen = json!({"listen": true, "configListenContexts": [config]});
    client
        .call(&encode("ConfigBatchListenRequest", listen.to_string()))
        .await?;
    Ok(client)
}

/// Does what Nacos's clients do: acknowledges a notice, and then asks for the content. Reports the times of both.
async fn follow(
    mut client: Client,
    config: Value,
    fetched: mpsc::UnboundedSender<([Instant; 2], usize)>,
) -> Result<()> {
    let (query, mut asked) = (encode("ConfigQueryRequest", config.to_string()), None);
    let mut checks = tokio::time::interval(HEALTH_EVERY);
    checks.reset();
    loop {
        tokio::select! {
            event = client.next() => match event? {
                Event::Push(message) => {
                    if let Some(ack) = grpc::push_ack(&message) {
                        client.answer(&ack);
                    }
                    if grpc::text_of(&message, "dataId").is_some() {
                        asked = Some((client.ask(&query)?, Instant::now(), message.len()));
                        // SDKs check only a connection on which they have sent nothing.
                        checks.reset();
                    }
                }
                Event::Answered { request, ok } => {
                    if let Some((_, told, bytes)) = asked.take_if(|(query, ..)| *query == request) {
                        if ok {
                            fetched.send(([told, Instant::now()], bytes))?;
                        } else {
                            // Nacos refuses a read while it copies the content to its disk.
                            asked = Some((client.ask(&query)?, told, bytes));
                        }
                    }
                }
            },
            _ = checks.tick() => drop(client.ask(&grpc::health_request())?),
        }
    }
}

fn write_request(key: &str, bytes: usize) -> Vec<u8> {
    let form = format!("{key}&content={}", "x".repeat(bytes));
    let head = "Host: 127.0.0.1\r\nContent-Type: application/x-www-form-urlencoded";
    format!(
        "POST {PATH} HTTP/1.1\r\n{head}\r\nContent-Length: {}\r\n\r\n{form}",
        form.len()
    )
    .into_bytes()
}

fn number_content(request: &mut [u8], bytes: usize, number: u128) {
    let start = request.len() - bytes;
    request[start..][..DIGITS].copy_from_slice(format!("{number:0DIGITS$}").as_bytes());
}

/// Returns the writes or reads per second. Reads need the configurations that earlier writes have made in `group`.
pub(crate) async fn rate(
    running: &Running,
    group: &str,
    connections: usize,
    writes: bool,
    time: Duration,
) -> Result<f64> {
    let (mut calls, began) = (JoinSet::new(), Instant::now());
    for (number, server) in running.http.iter().cycle().take(connections).enumerate() {
        calls.spawn(call(*server, format!("{group}-{number}"), writes, time));
    }
    let count: Result<usize> = calls.join_all().await.into_iter().sum();
    Ok(count? as f64 / began.elapsed().as_secs_f64())
}

/// Calls for this time, and at least once for each configuration. Each write has a new content. Returns the number of successful calls:
/// Nacos fails some of many concurrent writes.
async fn call(server: SocketAddr, group: String, writes: bool, time: Duration) -> Result<usize> {
    let prepare = |number| match format!("group={group}&dataId=c{number}") {
        key if writes => write_request(&key, CONTENT_BYTES),
        key => format!("GET {PATH}?{key} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n").into_bytes(),
    };
    let mut requests: Vec<_> = (0..CONFIGS_PER_CONNECTION).map(prepare).collect();
    let (mut connection, began, mut count) = (Connection::open(server).await?, Instant::now(), 0);
    while began.elapsed() < time || count < CONFIGS_PER_CONNECTION {
        let request = &mut requests[count % CONFIGS_PER_CONNECTION];
        if writes {
            number_content(request, CONTENT_BYTES, began.elapsed().as_nanos());
        }
        if connection.exchange(request).await? == 200 {
            count += 1;
        } else {
            ensure!(
                began.elapsed() < time + FAILS_FOR_MAX,
                "calls about {group} keep failing"
            );
            // Tomcat closes the connection after an error.
            connection = Connection::open(server).await?;
        }
    }
    Ok(count)
}
