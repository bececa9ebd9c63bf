//! The operations of the soak. Each write goes to one node, and is read back from another.

use anyhow::{Result, ensure};
use muster_testkit::{Cluster, Random, Spec, login};
use std::collections::VecDeque;
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};
use tokio::net::TcpSocket;

const CONFIGS: usize = 300;
const INSTANCES: usize = 100;
const MISSED_WRITES: usize = 100;
const CONTENT_BYTES: usize = 200;
/// Longer than an instance stays, so that none expires during a restart.
const LEASE_MS: u32 = 600_000;
const VISIBLE_WITHIN: Duration = Duration::from_secs(30);
const PATH: &str = "/nacos/v1/cs/configs";
/// Needs a login, and no permission.
const LOGIN_ONLY_PATH: &str = "/nacos/v3/admin/muster/access/identity";

struct Config {
    id: String,
    content: String,
}

/// One client. Several share the configurations and instances between them.
pub(super) struct Churn {
    number: usize,
    clients: usize,
    random: Random,
    operations: u64,
    /// What the cluster has acknowledged, oldest first.
    configs: VecDeque<Config>,
    instances: VecDeque<Spec>,
    /// The names of what was removed since the last comparison of all nodes. A restart must not bring it back.
    removed_configs: Vec<String>,
    emptied_services: Vec<String>,
    /// Bound without listening, so health checks are refused and reach nobody else.
    closed_port: TcpSocket,
}

/// The nodes of one operation.
#[derive(Clone, Copy)]
struct Nodes<'a> {
    cluster: &'a Cluster,
    writer: u64,
    reader: u64,
}

impl Churn {
    pub(super) fn new(number: usize, clients: usize) -> Result<Self> {
        let closed_port = TcpSocket::new_v4()?;
        closed_port.bind((Ipv4Addr::LOCALHOST, 0).into())?;
        Ok(Self {
            number,
            clients,
            random: Random::new(1 + number as u64),
            operations: 0,
            configs: VecDeque::new(),
            instances: VecDeque::new(),
            removed_configs: Vec::new(),
            emptied_services: Vec::new(),
            closed_port,
        })
    }

    pub(super) fn operations(&self) -> u64 {
        self.operations
    }

    pub(super) async fn step(&mut self, cluster: &Cluster) -> Result<()> {
        let nodes = self.begin(cluster);
        match self.random.below(100) {
            0 => self.log_in(nodes).await,
            1..11 => self.change_configs(nodes).await,
            11..31 => self.change_instances(nodes).await,
            _ => self.read(nodes).await,
        }
    }

    /// As [`Self::step`] without reads. It has fewer logins, because each one needs slow hashes.
    pub(super) async fn write(&mut self, cluster: &Cluster) -> Result<()> {
        let nodes = self.begin(cluster);
        match self.random.below(3_000) {
            0 => self.log_in(nodes).await,
            1..1_000 => self.change_configs(nodes).await,
            _ => self.change_instances(nodes).await,
        }
    }

    /// Counts an operation, and chooses its nodes.
    fn begin<'a>(&mut self, cluster: &'a Cluster) -> Nodes<'a> {
        self.operations += 1;
        let writer = 1 + self.random.below(3);
        Nodes {
            cluster,
            writer,
            reader: 1 + writer % 3,
        }
    }

    fn new_name(&self, kind: &str) -> String {
        format!("{kind}{}-{}", self.number, self.operations)
    }

    /// Changes configurations at two nodes, so that the third one has to catch up.
    pub(super) async fn write_at(&mut self, cluster: &Cluster, [writer, reader]: [u64; 2]) -> Result<()> {
        for _ in 0..MISSED_WRITES {
            self.operations += 1;
            self.change_configs(Nodes {
                cluster,
                writer,
                reader,
            })
            .await?;
        }
        Ok(())
    }

    /// Compares all nodes with what was acknowledged.
    pub(super) async fn check_all(&mut self, cluster: &Cluster) -> Result<()> {
        for node in cluster.ids() {
            for config in &self.configs {
                check_config(cluster, node, &config.id, Some(&config.content)).await?;
            }
            for instance in &self.instances {
                check_instances(cluster, node, &instance.service, &[instance.address()]).await?;
            }
            for id in &self.removed_configs {
                check_config(cluster, node, id, None).await?;
            }
            for service in &self.emptied_services {
                check_instances(cluster, node, service, &[]).await?;
            }
        }
        self.removed_configs.clear();
        self.emptied_services.clear();
        Ok(())
    }

    /// With a new user, because a node remembers a password that it has checked, and then computes no hash.
    async fn log_in(
        &self,
        Nodes {
            cluster,
            writer,
            reader,
        }: Nodes<'_>,
    ) -> Result<()> {
        const USERS: &str = "/nacos/v3/auth/user";
        let (http, address) = (cluster.http(), cluster.address(writer));
        let name = self.new_name("user");
        let account = [("username", &*name), ("password", "a chosen password")];
        http.post(&address, USERS, &account).await?.ok()?;
        let token = login::log_in(http, &address, &name, account[1].1).await?;
        check_token(cluster, reader, &token, true).await?;
        http.delete(&address, USERS, &account[..1]).await?.ok()?;
        check_token(cluster, reader, &token, false).await
    }

    /// Adds a configuration with a new name. If there are enough, it edits or removes the oldest.
    async fn change_configs(
        &mut self,
        Nodes {
            cluster,
            writer,
            reader,
        }: Nodes<'_>,
    ) -> Result<()> {
        let (http, address) = (cluster.http(), cluster.address(writer));
        let id = match oldest_if_full(&mut self.configs, CONFIGS / self.clients) {
            None => self.new_name("config"),
            Some(edited) if self.random.percent(80) => edited.id,
            Some(removed) => {
                http.delete(&address, PATH, &key(&removed.id)).await?.ok()?;
                self.removed_configs.push(removed.id.clone());
                return check_config(cluster, reader, &removed.id, None).await;
            }
        };
        let content = format!("{:0CONTENT_BYTES$}", self.operations);
        let form = [&key(&id)[..], &[("content", &*content)]].concat();
        http.post_form(&address, PATH, &form).await?.ok()?;
        check_config(cluster, reader, &id, Some(&content)).await?;
        self.configs.push_back(Config { id, content });
        Ok(())
    }

    /// Registers an instance of a new service. If there are enough, it deregisters the oldest.
    async fn change_instances(
        &mut self,
        Nodes {
            cluster,
            writer,
            reader,
        }: Nodes<'_>,
    ) -> Result<()> {
        if let Some(oldest) = oldest_if_full(&mut self.instances, INSTANCES / self.clients) {
            cluster.v1(writer).deregister(&oldest).await?.ok()?;
            self.emptied_services.push(oldest.service.clone());
            return check_instances(cluster, reader, &oldest.service, &[]).await;
        }
        let service = self.new_name("service");
        let port = self.closed_port.local_addr()?.port();
        let instance = if self.random.coin() {
            Spec::persistent(&service, "127.0.0.1", port)
        } else {
            Spec::ephemeral(&service, "127.0.0.1", port).with_lease_ms(5_000, LEASE_MS, LEASE_MS)
        };
        cluster.v1(writer).register(&instance).await?.ok()?;
        check_instances(cluster, reader, &service, &[instance.address()]).await?;
        self.instances.push_back(instance);
        Ok(())
    }

    async fn read(&mut self, Nodes { cluster, reader, .. }: Nodes<'_>) -> Result<()> {
        if let Some(config) = self.configs.get(self.random.index(CONFIGS)) {
            check_config(cluster, reader, &config.id, Some(&config.content)).await?;
        }
        if let Some(instance) = self.instances.get(self.random.index(INSTANCES)) {
            check_instances(cluster, reader, &instance.service, &[instance.address()]).await?;
        }
        Ok(())
    }
}

fn oldest_if_full<T>(items: &mut VecDeque<T>, count_max: usize) -> Option<T> {
    if items.len() < count_max {
        None
    } else {
        items.pop_front()
    }
}

fn key(id: &str) -> [(&str, &str); 2] {
    [("group", "soak"), ("dataId", id)]
}

async fn check_config(cluster: &Cluster, node: u64, id: &str, expected: Option<&str>) -> Result<()> {
    let check = || async {
        let answer = cluster.http().get(&cluster.address(node), PATH, &key(id)).await?;
        let content = match answer.status {
            404 => None,
            _ => Some(answer.ok()?.body),
        };
        ensure!(content.as_deref() == expected, "node {node} has {content:?} for {id}");
        Ok(())
    };
    until_ok(check).await
}

async fn check_instances(cluster: &Cluster, node: u64, service: &str, expected: &[String]) -> Result<()> {
    let check = || async {
        let listed = cluster.v1(node).list(service).await?.all;
        ensure!(listed.iter().eq(expected), "node {node} lists {listed:?} for {service}");
        Ok(())
    };
    until_ok(check).await
}

async fn check_token(cluster: &Cluster, node: u64, token: &str, is_valid: bool) -> Result<()> {
    let uri = format!("http://{}{LOGIN_ONLY_PATH}", cluster.address(node));
    let bearer = format!("Bearer {token}");
    let check = || async {
        let status = cluster
            .http()
            .request(http::Method::GET, &uri, &[("Authorization", &bearer)], String::new())
            .await?
            .status;
        let expected = if is_valid { 200 } else { 403 };
        ensure!(
            status == expected,
            "node {node} answers {status} to a token, not {expected}"
        );
        Ok(())
    };
    until_ok(check).await
}

/// Another node has a write after milliseconds. The pause of the testkit's `eventually` would lower the rate of operations.
async fn until_ok<T, F: Future<Output = Result<T>>>(attempt: impl Fn() -> F) -> Result<T> {
    let begun = Instant::now();
    loop {
        let outcome = attempt().await;
        if outcome.is_ok() || begun.elapsed() > VISIBLE_WITHIN {
            return outcome;
        }
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}
