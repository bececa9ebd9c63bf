//! Measures what subscribers receive while the instances of a large service are replaced one by one.
//!
//! Each instance has its own gRPC connection. The oldest one leaves, and a new one arrives one step later. A small service changes
//! beside it. The subscribers are light gRPC clients, muster's SDK and, with `--java`, Nacos's client for Java.

mod subscribers;

use crate::servers::Servers;
use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use clap::Args;
use muster_benches::grpc::{self, Client};
use muster_benches::peers::Running;
use muster_benches::push::{fresh_service, now};
use muster_benches::usage::Usage;
use serde_json::{Value, json};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::{Duration, Instant};
use subscribers::{Also, FIRST_PORT, Services, Subscriber};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, sleep_until};

/// Connections that are being opened at the same time.
const OPENING_MAX: usize = 200;
/// The interval between the changes of the small service.
const SMALL_EVERY: Duration = Duration::from_millis(70);
/// The time for the first lists, and for the last removal.
const ARRIVES_WITHIN: Duration = Duration::from_secs(60);

#[derive(Args)]
pub(crate) struct Deployment {
    #[command(flatten)]
    servers: Servers,
    #[arg(long, default_value_t = 2_000, value_parser = clap::value_parser!(u16).range(10..=20_000))]
    instances: u16,
    /// How many instances leave or arrive in a second
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(2..=1_000))]
    changes: u32,
    /// The deployment ends earlier if all instances are replaced
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=600))]
    seconds: u32,
    /// The number of light gRPC clients
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=5_000))]
    subscribers: u32,
    /// The folder with the jars of Nacos's client for Java. tests/compat/install.sh java2 fills tests/compat/.cache/java2/3/lib
    #[arg(long, value_name = "DIR")]
    java: Option<PathBuf>,
    /// Adds a subscriber of this kind. Its lists are encoded and compressed for it alone
    #[arg(long, value_enum)]
    also: Option<Also>,
    #[arg(long)]
    json: bool,
}

/// Makes an instance leave at a time. Its successor has the number, and arrives one step later.
struct Replacement {
    leaves: Instant,
    step: Duration,
    successor: u16,
}

impl Deployment {
    pub(crate) async fn run(self) -> Result<()> {
        self.servers.each(async |running| self.measure(running).await).await
    }

    async fn measure(&self, running: &Running) -> Result<()> {
        let services = Services {
            large: fresh_service("large"),
            small: fresh_service("small"),
        };
        let (begin, begun) = watch::channel(None);
        let (left, mut leaving) = mpsc::unbounded_channel();
        let replaced = (self.changes * self.seconds / 2).min(self.instances.into()) as u16;
        let step = Duration::from_secs(1) / self.changes;
        let (mut opening, mut publishers) = (JoinSet::new(), JoinSet::new());
        for number in 0..self.instances {
            let server = running.grpc[usize::from(number) % running.grpc.len()];
            opening.spawn(publish(server, services.large.clone(), number));
            while opening.len() == OPENING_MAX || (number + 1 == self.instances && !opening.is_empty()) {
                let (mut client, number) = opening.join_next().await.context("one is being opened")???;
                let (service, mut begun, left) = (services.large.clone(), begun.clone(), left.clone());
                let successor = self.instances + number;
                publishers.spawn(async move {
                    if number < replaced {
                        client.hold_until(begun.changed()).await?;
                        let start: Instant = begun.borrow().context("the deployment has not begun")?;
                        let leaves = start + step * 2 * number.into();
                        let replacement = Replacement {
                            leaves,
                            step,
                            successor,
                        };
                        left.send((number, replace(&mut client, &service, number, replacement).await?))?;
                    }
                    client.hold_until(std::future::pending::<()>()).await
                });
            }
        }
        let mut subscribers = self.subscribe(running, &services).await?;
        let mut small = Client::connect(running.grpc[0], None).await?;
        let (before, start) = (Usage::of(&running.pids)?, now());
        subscribers.iter_mut().try_for_each(Subscriber::begin)?;
        begin.send(Some(start))?;
        let (lasts, mut small_changed) = (step * 2 * replaced.into(), Vec::new());
        while start.elapsed() < lasts {
            let change = grpc::change_request(&services.small, small_changed.len() as u64);
            small_changed.push(now());
            small.call(&change).await?;
            sleep(SMALL_EVERY).await;
        }
        subscribers.iter_mut().try_for_each(Subscriber::end)?;
        let (server, took) = (Usage::of(&running.pids)?.since(&before), start.elapsed());
        let mut removed = vec![start; replaced.into()];
        for _ in 0..replaced {
            tokio::select! {
                Some((number, at)) = leaving.recv() => removed[usize::from(number)] = at,
                Some(ended) = publishers.join_next() => ended?.context("an instance")?,
            }
        }
        all_know(&mut subscribers, replaced).await?;
        let kinds = subscribers.chunk_by(|one, other| one.kind == other.kind);
        let rows: Vec<_> = kinds.map(|kind| row(kind, &removed, &small_changed, took)).collect();
        self.print(
            running.name,
            &rows,
            (!running.pids.is_empty()).then(|| server.cpu_percent(took)),
            took,
        );
        Ok(())
    }

    /// Returns the subscribers when they have their first lists.
    async fn subscribe(&self, running: &Running, services: &Services) -> Result<Vec<Subscriber>> {
        let mut subscribers = Vec::new();
        for server in running.grpc.iter().cycle().take(self.subscribers as usize) {
            subscribers.push(Subscriber::light(*server, services).await?);
        }
        subscribers.push(Subscriber::sdk(running.grpc[0], services).await?);
        if let Some(jars) = &self.java {
            subscribers.push(Subscriber::java(running.grpc[0], services, jars).await?);
        }
        if let Some(also) = self.also {
            subscribers.push(Subscriber::also(also, running.http[0], services));
        }
        all_know(&mut subscribers, 0).await?;
        // The first change must find a quiet service.
        sleep(Duration::from_secs(2)).await;
        Ok(subscribers)
    }

    fn print(&self, peer: &str, rows: &[Value], server_cpu_percent: Option<f64>, took: Duration) {
        if self.json {
            for mut row in rows.iter().cloned() {
                row["peer"] = peer.into();
                row["server_cpu_percent"] = server_cpu_percent.into();
                println!("{row}");
            }
            return;
        }
        println!(
            "{} instances, {} changes a second for {took:.1?}",
            self.instances, self.changes
        );
        let columns = [
            ("kb_per_s", "KB/s each"),
            ("first_ms", "first ms"),
            ("removal_p50_ms", "removal p50"),
            ("removal_max_ms", "removal max"),
            ("small_p99_ms", "small p99"),
            ("cpu_s", "CPU s"),
        ];
        println!(
            "{:<10}{}",
            "subscriber",
            columns.map(|(_, head)| format!("{head:>13}")).concat()
        );
        for row in rows {
            let cell = |(name, _): (&str, &str)| {
                row[name]
                    .as_f64()
                    .map_or(format!("{:>13}", "-"), |it| format!("{it:>13.1}"))
            };
            println!(
                "{:<10}{}",
                row["kind"].as_str().unwrap_or_default(),
                columns.map(cell).concat()
            );
        }
        if let Some(percent) = server_cpu_percent {
            println!("server: {percent:.1} % of one processor");
        }
    }
}

/// Waits until all have a list in which the first `removed` instances are missing.
async fn all_know(subscribers: &mut [Subscriber], removed: u16) -> Result<()> {
    let begun = now();
    for subscriber in subscribers {
        while !subscriber.knows(removed)? {
            let kind = subscriber.kind;
            ensure!(
                begun.elapsed() < ARRIVES_WITHIN,
                "the {kind} subscriber lacks the newest list"
            );
            sleep(Duration::from_millis(50)).await;
        }
    }
    Ok(())
}

/// Returns the figures of the subscribers of one kind.
fn row(subscribers: &[Subscriber], removed: &[Instant], small_changed: &[Instant], took: Duration) -> Value {
    let (mut removals, mut small, mut first) = (Vec::new(), Vec::new(), Vec::new());
    for subscriber in subscribers {
        let (of_large, of_small) = subscriber.delays(removed, small_changed);
        first.extend(of_large.first().copied());
        removals.extend(of_large);
        small.extend(of_small);
    }
    let ms = |delays: &mut Vec<Duration>, percent: usize| {
        delays.sort_unstable();
        Some(delays[delays.len().checked_sub(1)? * percent / 100].as_secs_f64() * 1_000.0)
    };
    let bytes: u64 = subscribers.iter().map(|one| one.used.bytes).sum();
    json!({
        "kind": subscribers[0].kind,
        "kb_per_s": bytes as f64 / 1_000.0 / subscribers.len() as f64 / took.as_secs_f64(),
        "first_ms": ms(&mut first, 50),
        "removal_p50_ms": ms(&mut removals, 50),
        "removal_max_ms": ms(&mut removals, 100),
        "small_p99_ms": ms(&mut small, 99),
        "cpu_s": subscribers[0].used.cpu_ticks.map(|ticks| ticks as f64 / 100.0),
    })
}

/// Returns the address of an instance. Its port tells its number.
fn address(number: u16) -> (String, u16) {
    let [high, low] = number.to_be_bytes();
    (Ipv4Addr::new(127, 1, high, low).to_string(), FIRST_PORT + number)
}

fn register_request(service: &str, number: u16) -> Bytes {
    let (ip, port) = address(number);
    let metadata = json!({"preserved.register.source": "SPRING_CLOUD", "zone": "a", "version": "1.0.0"});
    grpc::register_request(service, &ip, port, &metadata)
}

async fn publish(server: SocketAddr, service: String, number: u16) -> Result<(Client, u16)> {
    let mut client = Client::connect(server, None).await?;
    ensure!(
        client.exchange(&register_request(&service, number)).await?,
        "instance {number} was refused"
    );
    Ok((client, number))
}

/// Returns the time at which the removal was sent.
async fn replace(client: &mut Client, service: &str, number: u16, replacement: Replacement) -> Result<Instant> {
    let Replacement {
        leaves,
        step,
        successor,
    } = replacement;
    client.hold_until(sleep_until(leaves.into())).await?;
    let ((ip, port), left) = (address(number), now());
    client.call(&grpc::deregister_request(service, &ip, port)).await?;
    client.hold_until(sleep_until((leaves + step).into())).await?;
    client.call(&register_request(service, successor)).await?;
    Ok(left)
}
