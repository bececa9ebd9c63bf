//! Clients that write all the time, and remember what was acknowledged.

use crate::api::{Api, NO_CHECKS, PASSWORD};
use anyhow::{Context, ensure};
use muster_testkit::{PATIENCE, eventually};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::task::JoinSet;

/// The pause between two rounds of a writer.
const PAUSE: Duration = Duration::from_millis(300);
/// Ephemeral instances with this lease outlast the test without beats, which would register a lost instance again.
const LEASE: &str = r#"metadata={"preserved.heart.beat.timeout":"3600000","preserved.ip.delete.timeout":"3600000"}"#;

/// What a writer writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Ephemeral,
    Persistent,
    Services,
    Configurations,
    Accounts,
}

/// The value of each thing that exists, by its name.
type Data = BTreeMap<String, String>;

impl Kind {
    const ALL: [Self; 5] = [
        Self::Ephemeral,
        Self::Persistent,
        Self::Services,
        Self::Configurations,
        Self::Accounts,
    ];

    /// Returns the requests that create, edit and remove thing `number`, its name, and its value after the edit.
    fn requests(self, number: usize) -> ([String; 3], String, String) {
        let value = (number % 9 + 1).to_string();
        let name = match self {
            Kind::Ephemeral | Kind::Persistent => format!("127.1.{}.{}", number / 250, number % 250 + 1),
            _ => format!("n{number}"),
        };
        let (target, first, edit) = match self {
            Kind::Ephemeral => (
                format!("ns/instance?serviceName=ephemeral&ip={name}&port=9&{LEASE}"),
                "weight=100",
                format!("weight={value}"),
            ),
            Kind::Persistent => (
                format!("ns/instance?serviceName=persistent&ip={name}&port=9&ephemeral=false"),
                "weight=100",
                format!("weight={value}"),
            ),
            Kind::Services => (
                format!("ns/service?groupName=LOAD&serviceName={name}&protectThreshold=0.5"),
                "",
                format!(r#"metadata={{"value":"{value}"}}"#),
            ),
            Kind::Configurations => (
                format!("cs/configs?group=LOAD&dataId={name}"),
                "content=first",
                format!("content={value}"),
            ),
            Kind::Accounts => {
                let user = format!("/nacos/v1/auth/users?username={name}");
                let role = format!("POST /nacos/v1/auth/roles?username={name}&role={value}");
                return (
                    [
                        format!("POST {user}&password={PASSWORD}"),
                        role,
                        format!("DELETE {user}"),
                    ],
                    name,
                    value,
                );
            }
        };
        let method = if self == Kind::Configurations { "POST" } else { "PUT" };
        let requests = [
            format!("POST /nacos/v1/{target}&{first}"),
            format!("{method} /nacos/v1/{target}&{edit}"),
            format!("DELETE /nacos/v1/{target}"),
        ];
        (requests, name, value)
    }

    /// Reads everything of this kind from the memory of one node.
    async fn read(self, api: &Api) -> anyhow::Result<Data> {
        const PAGE: &str = "pageNo=1&pageSize=1000";
        let (request, list, name) = match self {
            Kind::Ephemeral => ("v3/admin/muster/instances?serviceName=ephemeral", "/instances", "ip"),
            Kind::Persistent => ("v3/admin/muster/instances?serviceName=persistent", "/instances", "ip"),
            Kind::Services => ("v3/admin/muster/services?groupName=LOAD", "/services", "name"),
            Kind::Configurations => ("v3/admin/cs/config/list?groupName=LOAD", "/data/pageItems", "dataId"),
            Kind::Accounts => ("v1/auth/roles?search=accurate", "/pageItems", "username"),
        };
        let answer = api.ok(&format!("GET /nacos/{request}&{PAGE}")).await?;
        let mut data = Data::new();
        for item in answer.pointer(list).and_then(Value::as_array).context("no list")? {
            let name = item[name].as_str().context("no name")?;
            let value = match self {
                Kind::Ephemeral | Kind::Persistent => item["weight"].as_f64().context("no weight")?.to_string(),
                Kind::Services => {
                    let service = api
                        .ok(&format!("GET /nacos/v1/ns/service?groupName=LOAD&serviceName={name}"))
                        .await?;
                    service["metadata"]["value"].as_str().unwrap_or("none").to_owned()
                }
                Kind::Configurations => api
                    .ok(&format!("GET /nacos/v1/cs/configs?group=LOAD&dataId={name}"))
                    .await?
                    .to_string(),
                Kind::Accounts if name == "nacos" => continue,
                Kind::Accounts => item["role"].as_str().context("no role")?.to_owned(),
            };
            data.insert(name.to_owned(), value);
        }
        Ok(data)
    }
}

struct Writer {
    kind: Kind,
    nodes: Vec<Api>,
    rounds: AtomicUsize,
    /// What the nodes must have. The writer holds the lock during a round.
    acknowledged: Mutex<Data>,
}

impl Writer {
    async fn run(&self) -> anyhow::Result<()> {
        loop {
            self.round().await.with_context(|| format!("{:?}", self.kind))?;
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Creates a thing at one node, and edits it at the next one. Every second thing is removed again.
    async fn round(&self) -> anyhow::Result<()> {
        let mut acknowledged = self.acknowledged.lock().await;
        let number = self.rounds.load(Ordering::Relaxed);
        let ([create, edit, remove], name, value) = self.kind.requests(number);
        let node = self.write(number, &create).await?;
        let node = self.write(node + 1, &edit).await?;
        if number.is_multiple_of(2) {
            acknowledged.insert(name, value);
        } else {
            self.write(node, &remove).await?;
        }
        self.rounds.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    /// Sends a request to one node after the other until one acknowledges it. Returns that node.
    async fn write(&self, first: usize, request: &str) -> anyhow::Result<usize> {
        let next = AtomicUsize::new(first);
        eventually(PATIENCE, request, || async {
            let node = next.fetch_add(1, Ordering::Relaxed);
            let answer = self.nodes[node % self.nodes.len()].send(request).await?;
            // An earlier attempt, whose answer was lost, has done it.
            let done = if request.starts_with("DELETE") {
                ["not exist", "not found"]
            } else {
                ["already"; 2]
            };
            let is_done = node != first && answer.status < 500 && done.iter().any(|text| answer.body.contains(text));
            ensure!(answer.status == 200 || is_done, "{answer:?}");
            Ok(node)
        })
        .await
    }
}

/// A writer for each kind of data. They stop when this value is dropped.
#[derive(Default)]
pub struct Load {
    writers: Vec<Arc<Writer>>,
    tasks: JoinSet<anyhow::Result<()>>,
}

impl Load {
    /// Starts the writers, which use all `nodes` in turn.
    ///
    /// # Errors
    /// Fails if the service for persistent instances cannot be created.
    pub async fn start(nodes: &[Api]) -> anyhow::Result<Self> {
        let mut load = Self::default();
        for kind in Kind::ALL {
            let writer = Arc::new(Writer {
                kind,
                nodes: nodes.to_vec(),
                rounds: AtomicUsize::new(0),
                acknowledged: Mutex::default(),
            });
            if kind == Kind::Persistent {
                writer
                    .write(0, "POST /nacos/v1/ns/service?serviceName=persistent")
                    .await?;
                writer
                    .write(
                        0,
                        &format!("PUT /nacos/v1/ns/cluster?serviceName=persistent&{NO_CHECKS}"),
                    )
                    .await?;
            }
            load.writers.push(writer.clone());
            load.tasks.spawn(async move { writer.run().await });
        }
        Ok(load)
    }

    /// Waits until each writer has begun a round at each node.
    ///
    /// # Errors
    /// Fails if no node acknowledges a write for too long.
    pub async fn progress(&mut self) -> anyhow::Result<()> {
        let rounds = |writer: &Arc<Writer>| writer.rounds.load(Ordering::Relaxed);
        let goals: Vec<usize> = self
            .writers
            .iter()
            .map(|writer| rounds(writer) + writer.nodes.len() + 1)
            .collect();
        while self
            .writers
            .iter()
            .zip(&goals)
            .any(|(writer, goal)| rounds(writer) < *goal)
        {
            if let Some(ended) = self.tasks.try_join_next() {
                return ended?;
            }
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }

    /// Checks that every node has exactly what was acknowledged. Returns the number of rounds so far.
    ///
    /// # Errors
    /// Names what a node lacks, and what it has instead.
    pub async fn check(&self) -> anyhow::Result<usize> {
        for writer in &self.writers {
            let acknowledged = writer.acknowledged.lock().await;
            for api in &writer.nodes {
                let what = format!("{} has the acknowledged writes of {:?}", api.address, writer.kind);
                eventually(PATIENCE, &what, || async {
                    let found = writer.kind.read(api).await?;
                    let (lost, extra) = (only_in(&acknowledged, &found), only_in(&found, &acknowledged));
                    ensure!(
                        lost.is_empty() && extra.is_empty(),
                        "it lacks {lost:?}, and has {extra:?}"
                    );
                    Ok(())
                })
                .await?;
            }
        }
        Ok(self
            .writers
            .iter()
            .map(|writer| writer.rounds.load(Ordering::Relaxed))
            .sum())
    }
}

fn only_in<'d>(data: &'d Data, other: &Data) -> Vec<(&'d String, &'d String)> {
    data.iter()
        .filter(|(name, value)| other.get(*name) != Some(value))
        .collect()
}
