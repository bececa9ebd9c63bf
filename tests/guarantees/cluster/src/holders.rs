//! Instances that gRPC connections publish.

use anyhow::{Context, ensure};
use muster_testkit::{GrpcClient, PATIENCE, eventually};
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;

/// A client that receives nothing for this time uses another node. Real ones wait 3 s for the answer to a health check.
const ANSWER_WITHIN: Duration = Duration::from_secs(3);
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// The pause after a refusal. Without it, the clients would use up the time of the nodes.
const CONNECT_AGAIN: Duration = Duration::from_millis(100);

/// Clients of 2.x and 3.x. Each publishes one instance, and uses the next node when its own is gone, silent, or stops. Like Java's
/// clients, they close the old connection when they have the new one.
pub struct Holders {
    addresses: Vec<String>,
    moved: Arc<AtomicUsize>,
    _tasks: JoinSet<()>,
}

impl Holders {
    /// Opens `count` connections, distributed over the nodes, and waits until each has published its instance.
    ///
    /// # Errors
    /// Fails if one of them needs more than 15 s.
    pub async fn start(nodes: &[String], service: &str, ip: &str, count: u16) -> anyhow::Result<Self> {
        let nodes: Arc<[String]> = nodes.into();
        let (published, moved) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
        let mut tasks = JoinSet::new();
        for port in 1..=count {
            let holder = Holder {
                nodes: nodes.clone(),
                service: service.to_owned(),
                ip: ip.to_owned(),
                port,
                published: published.clone(),
                moved: moved.clone(),
            };
            tasks.spawn(holder.hold());
        }
        eventually(PATIENCE, "all connections have published", || async {
            let so_far = published.load(Ordering::Relaxed);
            ensure!(so_far >= usize::from(count), "{so_far} of {count}");
            Ok(())
        })
        .await?;
        Ok(Self {
            addresses: (1..=count).map(|port| format!("{ip}:{port}")).collect(),
            moved,
            _tasks: tasks,
        })
    }

    /// `ip:port` of all instances.
    pub fn published(&self) -> impl Iterator<Item = String> + '_ {
        self.addresses.iter().cloned()
    }

    /// Returns how often a client has changed its node.
    pub fn moved(&self) -> usize {
        self.moved.load(Ordering::Relaxed)
    }
}

struct Holder {
    nodes: Arc<[String]>,
    service: String,
    ip: String,
    port: u16,
    published: Arc<AtomicUsize>,
    moved: Arc<AtomicUsize>,
}

impl Holder {
    async fn hold(self) {
        // The old connection is closed when its instance is published over the new one.
        let mut left = Vec::new();
        for turn in usize::from(self.port).. {
            let node = &self.nodes[turn % self.nodes.len()];
            let Ok(Ok(mut client)) = tokio::time::timeout(ANSWER_WITHIN, GrpcClient::connect(node)).await else {
                tokio::time::sleep(CONNECT_AGAIN).await;
                continue;
            };
            let registered = client.register(&self.service, &self.ip, self.port);
            if let Ok(Ok(())) = tokio::time::timeout(ANSWER_WITHIN, registered).await {
                left.clear();
                self.published.fetch_add(1, Ordering::Relaxed);
                // Returns the reason why the client leaves.
                let _ = stay(&mut client).await;
                self.moved.fetch_add(1, Ordering::Relaxed);
            }
            left.push(client);
        }
    }
}

/// # Errors
/// Always returns an error in the end: the node is silent, gone, or sends its clients away.
async fn stay(client: &mut GrpcClient) -> anyhow::Result<()> {
    loop {
        let check = json!({"headers": {}, "module": "internal"});
        let answered = client.ok("HealthCheckRequest", &check);
        tokio::time::timeout(ANSWER_WITHIN, answered)
            .await
            .context("no answer to a health check")??;
        match client.next(CHECK_EVERY).await {
            Ok(heard) => ensure!(heard.kind != "ConnectResetRequest", "sent elsewhere"),
            Err(error) => ensure!(error.to_string().contains("nothing heard"), "{error:#}"),
        }
    }
}
