//! Both sides with their clients, what operators do there, and the invariants.

use super::clients::{Client, Clients, GROUP};
use super::cluster::{Cluster, Node};
use super::items::{self, Change, ITEMS, Item};
use super::wire::Remote;
use anyhow::{Context as _, anyhow, bail, ensure};
use muster_admin_model::migration::{Agreement, MigrationReport, Side};
use muster_auth::Request;
use muster_model::{Caller, ConfigKey};
use muster_naming::testing::service_in;
use muster_persistent::KeysChanged;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::time::sleep;

const TICK: Duration = Duration::from_millis(200);
/// The longest pause of the link is a minute.
const SETTLED_WITHIN_S: u64 = 120;

pub(super) struct Stage {
    pub(super) cluster: Cluster,
    pub(super) begun: Instant,
    /// Those that run, by id.
    pub(super) nodes: Mutex<BTreeMap<u64, Arc<Node>>>,
    /// The node of clients and operators. It is never stopped.
    pub(super) own: Arc<Node>,
    pub(super) clients: Arc<Clients>,
    /// Whether each side must list all clients.
    pub(super) muster_lists: AtomicBool,
    pub(super) nacos_lists: AtomicBool,
    /// Whether an operator has disabled the first client.
    pub(super) is_first_disabled: AtomicBool,
    pub(super) writes: AtomicU64,
}

/// What one side has of each item.
pub(super) type Values = BTreeMap<Item, Vec<String>>;

impl Stage {
    pub(super) fn remote(&self) -> &Remote {
        &self.cluster.remote
    }

    pub(super) fn below(&self, end: u64) -> u64 {
        self.remote().random.lock().below(end)
    }

    pub(super) fn now_ms(&self) -> u64 {
        (self.cluster.clock.now() - self.begun).as_millis() as u64
    }

    pub(super) fn request(&self) -> Request {
        Request {
            caller: Arc::new(Caller::unrestricted()),
            source: Ipv4Addr::LOCALHOST.into(),
            deadline: self.cluster.context().deadline,
        }
    }

    /// Lets Nacos and the clients live. Returns when a list is wrong.
    pub(super) async fn watch_lists(&self) -> anyhow::Result<()> {
        loop {
            let (now_ms, context) = (self.now_ms(), self.cluster.context());
            self.remote().nacos.lock().advance(now_ms);
            let mut clients = self.clients.0.lock().clone();
            clients
                .iter_mut()
                .for_each(|client| client.step(self.remote(), &self.own.core.naming, &context, now_ms));
            *self.clients.0.lock() = clients.clone();
            for (number, client) in clients.iter().enumerate() {
                let is_disabled = number == 0 && self.is_first_disabled.load(Ordering::Relaxed);
                for (side, states) in self.states_of(client) {
                    ensure!(
                        !states.is_empty(),
                        "no living instance leaves a list: {side} lacks {}",
                        client.host
                    );
                    ensure!(
                        !(is_disabled && states.contains(&true)),
                        "a disabled instance stays so: {side} has enabled it"
                    );
                }
            }
            sleep(TICK).await;
        }
    }

    /// Returns, for each list that must have the instance of a client, whether each entry for it is enabled.
    fn states_of(&self, client: &Client) -> Vec<(String, Vec<bool>)> {
        let mut lists = Vec::new();
        if self.nacos_lists.load(Ordering::Relaxed) {
            let own = items::listed(self.remote(), client.service)
                .into_iter()
                .filter(|it| it["ip"] == client.host);
            lists.push(("Nacos".to_owned(), own.map(|it| it["enabled"] == true).collect()));
        }
        for (id, node) in self
            .nodes
            .lock()
            .iter()
            .filter(|_| self.muster_lists.load(Ordering::Relaxed))
        {
            let list = node
                .core
                .naming
                .snapshot(&self.cluster.context(), &service_in("public", GROUP, client.service));
            let list = list.expect("everything is allowed");
            let own = list
                .instances
                .iter()
                .filter(|it| it.key.host.to_string() == client.host);
            lists.push((format!("node {id}"), own.map(|it| it.enabled).collect()));
        }
        lists
    }

    /// Notes each content that the link names as lost in a conflict. Does not return.
    pub(super) async fn watch_conflicts(&self) -> anyhow::Result<()> {
        let core = &self.own.core;
        let mut keys = core.persistent.watch_keys();
        loop {
            let _: Result<KeysChanged, _> = keys.recv().await;
            for (name, _) in core.persistent.values("link/common/conflict/") {
                let (name, number) = name["link/common/conflict/".len()..]
                    .split_once(' ')
                    .context("a version")?;
                let key = ConfigKey::from_name(name).context("a configuration")?;
                let version = core.configs.version(&self.cluster.context(), &key, number.parse()?)?;
                self.remote()
                    .ledger
                    .lock()
                    .named
                    .insert(items::value_of(&version.entry));
            }
        }
    }

    pub(super) async fn write(&self, item: Item, side: Side, change: impl FnOnce(u64) -> Change) {
        let change = change(self.writes.fetch_add(1, Ordering::Relaxed) + 1);
        match side {
            Side::Nacos => item.write_at_nacos(self.remote(), change),
            Side::Muster => {
                item.write_in_muster(&self.own.core, &self.cluster.context(), self.remote(), change)
                    .await
            }
        }
    }

    /// Makes writes of every kind on both sides.
    pub(super) async fn write_for(&self, seconds: u64) {
        let (end_ms, pause_ms_max) = (
            self.now_ms() + seconds * 1_000,
            [200, 1_000, 2_500][self.below(3) as usize],
        );
        while self.now_ms() < end_ms {
            let (item, side) = (ITEMS[self.below(ITEMS.len() as u64) as usize], self.side());
            let changes = [Change::Content, Change::Content, Change::Details, |_| Change::Removal];
            self.write(item, side, changes[self.below(4) as usize]).await;
            sleep(Duration::from_millis(self.below(pause_ms_max))).await;
        }
    }

    pub(super) fn side(&self) -> Side {
        [Side::Muster, Side::Nacos][self.below(2) as usize]
    }

    pub(super) fn values(&self, side: Side) -> Values {
        let of = |item: Item| match side {
            Side::Muster => item
                .in_muster(&self.own.core, &self.cluster.context())
                .into_iter()
                .collect(),
            Side::Nacos => item.at_nacos(self.remote()),
        };
        ITEMS.into_iter().map(|item| (item, of(item))).collect()
    }

    /// Waits until both sides are equal in all that does not wait for a person.
    pub(super) async fn settle(&self) -> anyhow::Result<MigrationReport> {
        let mut last = String::new();
        for _ in 0..SETTLED_WITHIN_S {
            sleep(Duration::from_secs(1)).await;
            let Ok(report) = self.own.link.status().await else {
                continue;
            };
            let link = report.status.nacos.as_ref().context("the link is gone")?;
            let (muster, nacos) = (self.values(Side::Muster), self.values(Side::Nacos));
            // Only an operator of Nacos can end that.
            if let Some((item, _)) = nacos.iter().find(|(_, values)| values.len() > 1) {
                let row = link.configs.iter().find(|row| item.name().ends_with(&row.name));
                if row.is_some_and(|row| row.state == Agreement::Differs) || self.below(20) == 0 {
                    self.write(*item, Side::Nacos, Change::Content).await;
                }
                continue;
            }
            if link
                .services
                .iter()
                .any(|it| it.name.ends_with("@@db") && it.at_nacos > 0)
            {
                items::register_again(self.remote());
                continue;
            }
            let is_undecided = |item: &Item| report.undecided.iter().any(|it| it.name == item.name());
            let wrong = ITEMS
                .iter()
                .find(|item| (muster[item] != nacos[item]) != is_undecided(item));
            let rows = link.services.iter().map(|it| (it.state, &it.note));
            let mut rows = rows.chain(link.configs.iter().map(|it| (it.state, &it.note)));
            let busy = rows.find(|(state, note)| {
                *state != Agreement::Equal && !note.as_ref().is_some_and(|it| it.contains("resolve"))
            });
            if wrong.is_none() && busy.is_none() && link.error.is_none() && link.delay_ms < 500 {
                return Ok(report);
            }
            last = format!(
                "{:?}, {busy:?}, {:?}",
                wrong.map(|it| (it, &muster[it], &nacos[it])),
                link.error
            );
        }
        bail!("both sides become equal, or a person is asked: {last}")
    }

    /// Checks that no content is lost, and decides what waits for a person.
    pub(super) async fn settle_and_decide(&self) -> anyhow::Result<()> {
        let report = self.settle().await?;
        let (muster, nacos) = (self.values(Side::Muster), self.values(Side::Nacos));
        for item in ITEMS {
            let checked = self
                .remote()
                .ledger
                .lock()
                .check(item.id(), &[&muster[&item][..], &nacos[&item]].concat());
            checked.map_err(|what| anyhow!("no content is lost without being named: {what}"))?;
        }
        self.decide(&report).await
    }

    /// Resolves each difference in favour of a random side, and checks that both then have what that side had.
    pub(super) async fn decide(&self, report: &MigrationReport) -> anyhow::Result<()> {
        let mut wanted = self.values(Side::Muster);
        for undecided in &report.undecided {
            let keep = self.side();
            tracing::info!(?undecided, ?keep, "deciding");
            wanted.extend(
                self.values(keep)
                    .into_iter()
                    .filter(|(item, _)| item.name() == undecided.name),
            );
            let resolved = self
                .own
                .link
                .resolve(keep, &[(&undecided.state, &undecided.name)], &self.request())
                .await;
            resolved.context("a decision is carried out")?;
        }
        let conflicts: Vec<_> = report.conflicts.iter().map(|it| (&*it.state, &*it.name)).collect();
        if !conflicts.is_empty() {
            self.own.link.resolve(Side::Nacos, &conflicts, &self.request()).await?;
        }
        for side in [Side::Muster, Side::Nacos] {
            let values = self.values(side);
            ensure!(
                values == wanted,
                "a decision is carried out: {side:?} has {values:?} instead of {wanted:?}"
            );
        }
        wanted
            .into_iter()
            .for_each(|(item, values)| self.remote().ledger.lock().reset(item.id(), values));
        Ok(())
    }
}
