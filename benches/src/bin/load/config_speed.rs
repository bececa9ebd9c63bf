//! Measures writes and reads of configurations over HTTP, and the time until gRPC listeners have a new content.

use crate::servers::Servers;
use anyhow::{Context, Result, ensure};
use clap::Args;
use futures_util::future::try_join_all;
use muster_benches::http::Connection;
use muster_benches::load::warm_up;
use muster_benches::peers::Running;
use muster_benches::push::fresh_service;
use muster_sdk::Naming;
use serde_json::json;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::time::{sleep, timeout};

const CONNECTIONS: usize = 64;
const CONFIGS_PER_CONNECTION: usize = 16;
const CONTENT_BYTES: usize = 2_000;
const CHANGES: usize = 20;
const PATH: &str = "/nacos/v1/cs/configs";

#[derive(Args)]
pub(crate) struct ConfigSpeed {
    /// The time for writes, and again for reads. Servers in Java first warm up with both
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=600))]
    seconds: u64,
    /// Each has a connection of its own
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(1..=10_000))]
    listeners: u64,
    #[command(flatten)]
    servers: Servers,
    #[arg(long)]
    json: bool,
}

impl ConfigSpeed {
    pub(crate) async fn run(self) -> Result<()> {
        self.servers.each(async |running| self.measure(running).await).await
    }

    async fn measure(&self, running: &Running) -> Result<()> {
        let (group, mut figures) = (fresh_service("configs"), json!({"peer": running.name}));
        for (name, writes) in [("writes_per_second", true), ("reads_per_second", false)] {
            let group = &group;
            let rate = |time| async move {
                let (servers, began) = (
                    running.http.iter().cycle().take(CONNECTIONS).enumerate(),
                    Instant::now(),
                );
                let calls: Vec<_> = servers
                    .map(|(number, server)| call(*server, format!("{group}-{number}"), writes, time))
                    .collect();
                let count: usize = try_join_all(calls).await?.into_iter().sum();
                anyhow::Ok(count as f64 / began.elapsed().as_secs_f64())
            };
            match running.warming {
                Some(at_most) => warm_up(at_most, rate).await?,
                None => _ = rate(Duration::from_secs(1)).await?,
            }
            figures[name] = rate(Duration::from_secs(self.seconds)).await?.into();
        }
        let [p50_ms, p99_ms] = self.notify(running, &group).await?;
        figures["told_p50_ms"] = p50_ms.into();
        figures["told_p99_ms"] = p99_ms.into();
        crate::print(&figures, self.json);
        Ok(())
    }

    /// A delay starts before the write, and ends when a listener has the content. Returns the median and the 99th percentile.
    async fn notify(&self, running: &Running, id: &str) -> Result<[f64; 2]> {
        let client = |server: &SocketAddr| anyhow::Ok(Naming::new([server.to_string()])?.configs());
        let (writer, mut listeners) = (client(&running.http[0])?, Vec::new());
        for server in running.http.iter().cycle().take(self.listeners as usize) {
            listeners.push(client(server)?.watch(id).await?);
        }
        let mut delays = Vec::new();
        for change in 0..CHANGES {
            sleep(Duration::from_millis(300)).await;
            let (content, began) = (&format!("{change:0CONTENT_BYTES$}"), Instant::now());
            let told = try_join_all(listeners.iter_mut().map(|listener| async move {
                let value = timeout(Duration::from_secs(30), listener.changed()).await;
                ensure!(value.context("a listener got no change")?.as_deref() == Some(content));
                Ok(began.elapsed())
            }));
            let (published, told) = tokio::join!(writer.publish(id, content), told);
            published?;
            delays.extend(told?);
        }
        delays.sort_unstable();
        Ok([50, 99].map(|percent| delays[(delays.len() - 1) * percent / 100].as_secs_f64() * 1_000.0))
    }
}

/// Calls for this time, and at least once for each configuration. Each write has a new content. Returns the number of calls.
async fn call(server: SocketAddr, group: String, writes: bool, time: Duration) -> Result<usize> {
    let (mut connection, began, mut count) = (Connection::open(server).await?, Instant::now(), 0);
    let padding = "x".repeat(CONTENT_BYTES - 16);
    while began.elapsed() < time || count < CONFIGS_PER_CONNECTION {
        let key = format!("group={group}&dataId=c{}", count % CONFIGS_PER_CONNECTION);
        let request = if writes {
            let form = format!("{key}&content={:016}{padding}", began.elapsed().as_nanos());
            let head = "Host: 127.0.0.1\r\nContent-Type: application/x-www-form-urlencoded";
            format!(
                "POST {PATH} HTTP/1.1\r\n{head}\r\nContent-Length: {}\r\n\r\n{form}",
                form.len()
            )
        } else {
            format!("GET {PATH}?{key} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
        };
        let status = connection.exchange(request.as_bytes()).await?;
        ensure!(status == 200, "{key}: {status}");
        count += 1;
    }
    Ok(count)
}
