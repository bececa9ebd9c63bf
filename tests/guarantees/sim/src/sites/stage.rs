//! The clients and operators of the sites, and the invariants.

use super::cluster::{Clusters, EAST, NAMES, NORTH, Node, WEST, Weather, address, places};
use crate::random::Random;
use anyhow::{Result, ensure};
use muster_admin_model::sites::{NewSite, SiteStatus};
use muster_auth::{Grant, Request};
use muster_config::Expect;
use muster_model::{ConfigDraft, ConfigKey, Kind, ServiceSettings};
use muster_naming::testing::{instance, key, service};
use muster_naming::{Beat, BeatAnswer};
use muster_runtime::Clock;
use muster_transport::memory::Network;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

pub(super) const PATTERN: &str = "public:*:config/*";
pub(super) const CONFIGS: [&str; 4] = ["a", "b", "c", "d"];
/// It looks generated, so its hash takes no time.
pub(super) const PASSWORD: &str = "muster_0123456789abcdef0123456789abcdef";
const TICK: Duration = Duration::from_millis(50);

/// An instance: its site, its service and its port. Its host is the name of the site.
pub(super) type Client = (usize, &'static str, u16);

pub(super) struct Stage {
    pub(super) clusters: Arc<Clusters>,
    pub(super) random: RefCell<Random>,
    pub(super) clients: RefCell<BTreeSet<Client>>,
    /// Each content is the number of its write.
    writes: Cell<u64>,
    /// Whether `west` must have the instances of `east`, and its configurations.
    pub(super) has_lists: Cell<bool>,
    pub(super) has_configs: Cell<bool>,
}

fn address_of((site, _, port): Client) -> String {
    format!("{}:{port}", NAMES[site])
}

pub(super) fn config(id: &str) -> ConfigKey {
    ConfigKey::parse("public", "G", id).expect("the names are right")
}

pub(super) fn grant(resource: &str) -> Grant {
    Grant {
        role: "site".to_owned(),
        resource: resource.to_owned(),
        action: "r".to_owned(),
    }
}

pub(super) fn new_site(site: usize) -> NewSite {
    NewSite {
        name: NAMES[site].to_owned(),
        from: places(site).map(address).collect::<Vec<_>>().join(","),
        user: Some("site".to_owned()),
        password: Some(PASSWORD.to_owned()),
        prefix: None,
        force: false,
    }
}

pub(super) fn content(node: &Node, id: &str) -> Option<u64> {
    str::from_utf8(
        &node
            .core
            .persistent
            .table()
            .config(&config(id).to_string())?
            .record
            .content,
    )
    .ok()?
    .parse()
    .ok()
}

pub(crate) async fn seconds(count: u64) {
    sleep(Duration::from_secs(count)).await;
}

/// Waits until `check` passes.
pub(crate) async fn within(seconds: u64, check: impl AsyncFn() -> Result<()>) -> Result<()> {
    let end = Instant::now() + Duration::from_secs(seconds);
    loop {
        match check().await {
            Err(_) if Instant::now() < end => sleep(TICK).await,
            checked => return checked.map_err(|error| error.context(format!("not within {seconds} s"))),
        }
    }
}

impl Stage {
    pub(super) fn new(random: Random) -> Self {
        let clusters = Clusters {
            clock: Clock::manual(1_790_000_000_000),
            networks: std::array::from_fn(|_| Network::new()),
            disks: BTreeMap::new().into(),
            nodes: BTreeMap::new().into(),
            weather: Weather::Calm.into(),
            sent: Arc::default(),
        };
        Self {
            clusters: Arc::new(clusters),
            random: random.into(),
            clients: RefCell::default(),
            writes: 0.into(),
            has_lists: false.into(),
            has_configs: false.into(),
        }
    }

    pub(super) fn below(&self, end: u64) -> u64 {
        self.random.borrow_mut().below(end)
    }

    pub(super) fn set_weather(&self, weather: Weather) {
        *self.clusters.weather.lock() = weather;
    }

    pub(super) fn nodes(&self, site: usize) -> Vec<Arc<Node>> {
        places(site)
            .filter_map(|place| self.clusters.nodes.lock().get(&place).cloned())
            .collect()
    }

    /// Any node that has a majority.
    pub(super) fn at(&self, site: usize) -> Arc<Node> {
        let mut nodes = self.nodes(site);
        self.random.borrow_mut().shuffle(&mut nodes);
        nodes
            .into_iter()
            .max_by_key(|node| node.core.membership.view().quorum)
            .expect("the site runs")
    }

    pub(super) fn request(&self) -> Request {
        let context = self.clusters.context();
        Request {
            caller: context.caller,
            source: context.source,
            deadline: context.deadline,
        }
    }

    pub(super) async fn add_user(&self, site: usize) -> Result<()> {
        let (auth, request) = (&self.at(site).core.auth, self.request());
        auth.create_user(&request, "site", PASSWORD).await?;
        auth.add_role(&request, "site", "site").await?;
        Ok(auth
            .set_permissions(&request, "site", &[grant("*:*:*"), grant("cluster")])
            .await?)
    }

    /// Gives a new cluster its user, and its service with the rule `all`.
    pub(super) async fn furnish(&self, site: usize) -> Result<()> {
        self.add_user(site).await?;
        let core = &self.at(site).core;
        let settings = ServiceSettings {
            metadata: [("sites".to_owned(), "all".to_owned())].into_iter().collect(),
            ..ServiceSettings::default()
        };
        Ok(core
            .naming
            .create_service(&self.clusters.context(), &service("everywhere"), settings)
            .await?)
    }

    pub(super) async fn read_others(&self, site: usize) -> Result<()> {
        for other in (0..NAMES.len()).filter(|other| *other != site) {
            let other = NewSite {
                force: true,
                ..new_site(other)
            };
            self.at(site).sites.add(other).await?;
        }
        Ok(())
    }

    pub(super) async fn set_up(&self) -> Result<()> {
        for site in [EAST, NORTH, WEST] {
            self.clusters.start_site(site).await;
            self.furnish(site).await?;
            for name in ["local", "flapping", "everywhere"] {
                self.join((site, name, 1)).await?;
            }
        }
        for client in [
            (EAST, "far", 1),
            (EAST, "far", 2),
            (EAST, "ordered", 1),
            (NORTH, "ordered", 1),
        ] {
            self.join(client).await?;
        }
        for site in [EAST, NORTH, WEST] {
            self.read_others(site).await?;
        }
        for id in CONFIGS {
            self.publish(EAST, &config(id)).await?;
        }
        self.follow(WEST, EAST).await?;
        seconds(11).await;
        self.settle().await
    }

    /// Follows, and agrees to everything.
    pub(super) async fn follow(&self, site: usize, home: usize) -> Result<()> {
        let (node, context) = (self.at(site), self.clusters.context());
        let plan = node.sites.follow(&context, NAMES[home], PATTERN, true, None).await?;
        ensure!(
            plan.is_done == (plan.replaced.is_empty() && plan.only_here.is_empty()),
            "it asks before it replaces: {plan:?}"
        );
        ensure!(
            plan.is_done
                || node
                    .sites
                    .follow(&context, NAMES[home], PATTERN, true, Some(&plan.confirmation))
                    .await?
                    .is_done
        );
        Ok(())
    }

    pub(super) async fn publish(&self, site: usize, key: &ConfigKey) -> Result<u64> {
        self.publish_long(site, key, 0).await
    }

    /// Zeros in front make the content this long.
    pub(super) async fn publish_long(&self, site: usize, key: &ConfigKey, bytes: usize) -> Result<u64> {
        self.writes.set(self.writes.get() + 1);
        let number = self.writes.get().to_string();
        let draft = ConfigDraft {
            content: "0".repeat(bytes.saturating_sub(number.len())) + &number,
            ..ConfigDraft::default()
        };
        self.at(site)
            .core
            .configs
            .publish(&self.clusters.context(), key, &draft, Expect::Any)
            .await?;
        Ok(self.writes.get())
    }

    pub(super) async fn join(&self, client: Client) -> Result<()> {
        self.clients.borrow_mut().insert(client);
        self.at(client.0)
            .core
            .naming
            .register(
                &self.clusters.context(),
                &service(client.1),
                instance(&address_of(client), Kind::Ephemeral),
            )
            .await?;
        Ok(())
    }

    pub(super) fn leave(&self, client: Client) {
        self.clients.borrow_mut().remove(&client);
        for node in self.nodes(client.0) {
            node.core
                .ephemeral
                .deregister(&service(client.1), &key(&address_of(client)));
        }
    }

    /// Some instances come and go, and a configuration changes.
    pub(super) async fn churn(&self) -> Result<()> {
        for site in [EAST, WEST] {
            let client = (site, "everywhere", 2 + self.below(3) as u16);
            if self.clients.borrow().contains(&client) {
                self.leave(client);
            } else {
                self.join(client).await?;
            }
        }
        self.publish(EAST, &config(CONFIGS[self.below(4) as usize]))
            .await
            .map(drop)
    }

    /// Lets the clients live. One that is unknown registers again.
    pub(super) async fn beat(&self) -> Result<()> {
        loop {
            seconds(5).await;
            let clients = self.clients.borrow().clone();
            for client in clients.into_iter().filter(|client| !self.nodes(client.0).is_empty()) {
                let beat = Beat::Light(key(&address_of(client)));
                let answer = self
                    .at(client.0)
                    .core
                    .naming
                    .beat(&self.clusters.context(), &service(client.1), beat);
                if !matches!(answer, Ok(BeatAnswer::Renewed { .. })) {
                    self.join(client).await?;
                }
            }
        }
    }

    pub(super) fn listed(&self, node: &Node, name: &str) -> Result<Vec<String>> {
        let list = node.core.naming.snapshot(&self.clusters.context(), &service(name))?;
        let is_from_home = list
            .instances
            .iter()
            .all(|it| it.site().is_none_or(|site| site == it.key.host.as_str()));
        ensure!(is_from_home, "only originals are passed on: {:?}", list.instances);
        Ok(list.instances.iter().map(|it| it.key.to_string()).collect())
    }

    /// Checks that the nodes of a site which have a majority list exactly the clients at the sites `of`.
    pub(super) fn lists(&self, site: usize, name: &str, of: &[usize]) -> Result<()> {
        let wanted: Vec<_> = self
            .clients
            .borrow()
            .iter()
            .filter(|it| it.1 == name && of.contains(&it.0))
            .copied()
            .map(address_of)
            .collect();
        for node in self
            .nodes(site)
            .iter()
            .filter(|node| node.core.membership.view().quorum)
        {
            let (listed, id) = (self.listed(node, name)?, node.core.membership.view().local);
            ensure!(
                listed == wanted,
                "{} {id} lists {listed:?} of {name}, not {wanted:?}",
                NAMES[site]
            );
        }
        Ok(())
    }

    pub(super) fn configs_agree(&self) -> Result<()> {
        let nodes = [self.nodes(EAST), self.nodes(WEST)].concat();
        let all: BTreeSet<_> = nodes.iter().map(|node| CONFIGS.map(|id| content(node, id))).collect();
        ensure!(all.len() == 1, "the configurations differ: {all:?}");
        Ok(())
    }

    pub(super) async fn problems(&self, site: usize) -> Result<String> {
        Ok(self
            .at(site)
            .sites
            .status()
            .await?
            .iter()
            .flat_map(SiteStatus::problems)
            .collect::<Vec<_>>()
            .join("; "))
    }

    /// Waits until the status of `west` says this.
    pub(super) async fn reports(&self, text: &str) -> Result<()> {
        within(25, async || {
            let problems = self.problems(WEST).await?;
            ensure!(problems.contains(text), "the status lacks {text:?}: {problems}");
            Ok(())
        })
        .await
    }

    /// Ends the faults. Then all must agree within 10 s, and changes must arrive within one.
    pub(super) async fn settle(&self) -> Result<()> {
        self.set_weather(Weather::Calm);
        let agree = async || {
            for site in [EAST, NORTH, WEST] {
                self.lists(site, "everywhere", &[EAST, NORTH, WEST])?;
            }
            self.lists(WEST, "far", &[EAST])?;
            self.configs_agree()
        };
        seconds(10).await;
        agree().await?;
        for site in [EAST, NORTH, WEST] {
            let problems = self.problems(site).await?;
            ensure!(problems.is_empty(), "{} still reports: {problems}", NAMES[site]);
        }
        self.has_lists.set(true);
        self.has_configs.set(true);
        sleep(Duration::from_millis(self.below(4_000))).await;
        self.churn().await?;
        within(1, agree).await
    }

    /// Returns when an invariant is broken.
    pub(super) async fn watch(&self) -> Result<()> {
        let (mut contents, mut needed) = (BTreeMap::new(), BTreeMap::new());
        loop {
            sleep(TICK).await;
            for node in self.nodes(WEST) {
                let id = node.core.membership.view().local;
                for name in CONFIGS {
                    let now = content(&node, name);
                    let before = contents.insert((id, name), now).flatten();
                    ensure!(
                        now >= before || !self.has_configs.get(),
                        "{name} has gone from {before:?} to {now:?} at node {id}"
                    );
                }
                if !self.has_lists.get() {
                    continue;
                }
                let [far, local, flapping] = ["far", "local", "flapping"].map(|name| self.listed(&node, name));
                ensure!(far? == ["east:1", "east:2"], "a list has got shorter at node {id}");
                ensure!(local? == ["west:1"], "local instances come first, but not at node {id}");
                match flapping?.join(" ").as_str() {
                    "" => anyhow::bail!("an empty list during a failover at node {id}"),
                    "west:1" => ensure!(
                        needed
                            .get(&id)
                            .is_none_or(|then: &Instant| then.elapsed().as_secs() >= 10),
                        "node {id} returns too early"
                    ),
                    "east:1" => drop(needed.insert(id, Instant::now())),
                    _ => {}
                }
            }
        }
    }
}
