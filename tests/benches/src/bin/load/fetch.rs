//! Measures what Eureka clients fetch from a cluster with very many instances: the whole registry, and what has changed. Then it measures
//! how soon a new application is visible.

use crate::Started;
use anyhow::{Result, ensure};
use clap::Args;
use muster_benches::http::Connection;
use muster_benches::load::{Scenario, Shape, send_each};
use muster_benches::peers::Peer;
use muster_benches::push::{Http, fresh_service, now};
use std::net::SocketAddr;
use std::time::Duration;

/// Copies reach the other nodes within milliseconds. Their metrics are half a second old.
const COPIED_WITHIN: Duration = Duration::from_secs(60);
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The first request writes the list, and the others get the same bytes.
const REPEATED: usize = 21;

#[derive(Args)]
pub(crate) struct Fetch {
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(100..=1_000_000))]
    instances: u64,
    /// Instances of one application
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=1_000))]
    per_service: u64,
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..=2_000))]
    connections: u32,
    /// Seconds between the last registration and the first fetch. For 10 minutes, the list of changes contains all instances
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u64).range(..=900))]
    settle: u64,
    #[command(flatten)]
    started: Started,
}

impl Fetch {
    pub(crate) async fn run(self) -> Result<()> {
        let running = self.started.start(Peer::Muster).await?;
        let begun = now();
        let shape = Shape {
            instances: self.instances,
            per_service: self.per_service,
            services: 0,
        };
        let registrations = Scenario::Renew.registrations(&shape, &fresh_service("fetched"));
        for (node, server) in running.http.iter().enumerate() {
            let part = registrations.iter().skip(node).step_by(running.http.len());
            send_each(*server, part.cloned().collect(), self.connections).await?;
        }
        for server in &running.http {
            wait_for(*server, self.instances).await?;
        }
        println!(
            "{} instances at {} nodes after {:.1} s, {:.0} MiB in all",
            self.instances,
            running.http.len(),
            begun.elapsed().as_secs_f64(),
            running.usage()?.resident_mib()
        );
        tokio::time::sleep(Duration::from_secs(self.settle)).await;
        // Old changes are forgotten with the next one.
        let one = Shape { instances: 1, ..shape };
        let last = Scenario::Renew.registrations(&one, &fresh_service("last"));
        send_each(running.http[0], last, 1).await?;
        for server in &running.http {
            wait_for(*server, self.instances + 1).await?;
        }
        println!("node                  list           KiB   first ms   p50 ms   max ms");
        for server in &running.http {
            for list in ["apps/", "apps/delta"] {
                let (bytes, mut delays_ms) = fetch(*server, list).await?;
                let first_ms = delays_ms.remove(0);
                delays_ms.sort_by(f64::total_cmp);
                println!(
                    "{server:21} {list:10} {:>7.0} {first_ms:>10.2} {:>8.2} {:>8.2}",
                    bytes as f64 / 1_024.0,
                    delays_ms[delays_ms.len() / 2],
                    delays_ms[delays_ms.len() - 1]
                );
            }
        }
        let first = running.http[0];
        println!("new applications, registered at {first}");
        println!("visible at              p50 ms   max ms  goal ms");
        for server in &running.http {
            let mut delays_ms = until_visible(first, *server).await?;
            delays_ms.sort_by(f64::total_cmp);
            let goal_ms = if *server == first { 10 } else { 100 };
            println!(
                "{server:21} {:>8.2} {:>8.2} {goal_ms:>8}",
                delays_ms[delays_ms.len() / 2],
                delays_ms[delays_ms.len() - 1]
            );
        }
        Ok(())
    }
}

/// Waits until a node has so many instances.
async fn wait_for(server: SocketAddr, instances: u64) -> Result<()> {
    let begun = now();
    loop {
        let told = Http::connect(server)?
            .metric("muster_ephemeral_instances")?
            .unwrap_or(0);
        if told == instances {
            return Ok(());
        }
        ensure!(
            begun.elapsed() < COPIED_WITHIN,
            "{server} has {told} instances of {instances}"
        );
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// Returns the request of Java's client for a list.
pub(crate) fn request(list: &str) -> String {
    let login = muster_testkit::login::header();
    format!(
        "GET /eureka/{list} HTTP/1.1\r\nHost: 127.0.0.1\r\nAccept: application/json\r\nAccept-Encoding: gzip\r\n{login}\r\n"
    )
}

/// Fetches a list several times. Returns its size, and the delays in milliseconds.
async fn fetch(server: SocketAddr, list: &str) -> Result<(usize, Vec<f64>)> {
    let request = request(list);
    let (mut connection, mut delays_ms) = (Connection::open(server).await?, Vec::new());
    for _ in 0..REPEATED {
        let begun = now();
        let status = connection.exchange(request.as_bytes()).await?;
        delays_ms.push(begun.elapsed().as_secs_f64() * 1_000.0);
        ensure!(status == 200, "{list} was answered {status}");
    }
    Ok((connection.received(), delays_ms))
}

/// Registers new applications at one node. Returns the time from each answer until a node lists the application, in milliseconds.
async fn until_visible(registered_at: SocketAddr, seen_at: SocketAddr) -> Result<Vec<f64>> {
    let run = fresh_service(&format!("visible-{}", seen_at.port()));
    let shape = Shape {
        instances: REPEATED as u64,
        per_service: 1,
        services: 0,
    };
    let (mut registering, mut looking) = (Connection::open(registered_at).await?, Connection::open(seen_at).await?);
    let mut delays_ms = Vec::new();
    for (n, registration) in Scenario::Renew.registrations(&shape, &run).iter().enumerate() {
        let look = format!("GET /eureka/apps/{run}-{n} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n");
        let status = registering.exchange(registration).await?;
        let begun = now();
        ensure!(status == 204, "a registration was answered {status}");
        while looking.exchange(look.as_bytes()).await? != 200 {
            ensure!(begun.elapsed() < COPIED_WITHIN, "{seen_at} does not list {run}-{n}");
        }
        delays_ms.push(begun.elapsed().as_secs_f64() * 1_000.0);
    }
    Ok(delays_ms)
}
