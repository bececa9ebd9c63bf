//! The tasks that keep the table current, and tell `naming` what has changed.

use crate::access::Access;
use crate::api::{Api, Change, Error, Event, PODS_MAX, too_many};
use crate::metrics;
use crate::rule::judge;
use crate::table::{Table, Trust};
use muster_model::{Instance, NamespaceId};
use muster_naming::{Naming, PodEffect, PodVerdict, PodWatches, Pods};
use muster_runtime::{Backoff, Clock, TaskKind, Tasks};
use parking_lot::RwLock;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// Three watches. After this time without contact, nothing is withheld.
const STALE_AFTER: Duration = Duration::from_secs(45);
/// How long after its start a node waits for the first lists.
const FIRST_LIST_WITHIN: Duration = Duration::from_secs(5);
const RETRY: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(8));
/// The shortest time from one watch to the next, in case a proxy ends each at once.
const WATCH_EVERY: Duration = Duration::from_secs(1);
const TICK: Duration = Duration::from_secs(1);

pub struct Config {
    pub access: Access,
    /// Empty: all namespaces.
    pub namespaces: Vec<String>,
    /// The namespaces of services whose instances run in the watched Kubernetes. Empty: all.
    pub service_namespaces: Vec<NamespaceId>,
    /// Whether to judge instances without withholding them.
    pub only_observes: bool,
}

/// The state of one watch.
#[derive(Clone, Default)]
struct Contact {
    /// When it has last been known to work.
    at: Option<Instant>,
    /// Why it has failed since then.
    error: Option<String>,
}

struct Shared {
    config: Config,
    /// One for each watch. `None` stands for all namespaces.
    namespaces: Vec<Option<String>>,
    table: RwLock<Table>,
    contacts: watch::Sender<Vec<Contact>>,
    clock: Clock,
    started: Instant,
}

impl Shared {
    fn age(&self, contact: &Contact) -> Duration {
        self.clock
            .now()
            .saturating_duration_since(contact.at.unwrap_or(self.started))
    }

    fn trust(&self, contact: &Contact) -> Trust {
        match contact.error {
            _ if contact.at.is_none() || self.age(contact) >= STALE_AFTER => Trust::Stale,
            Some(_) => Trust::Interrupted,
            None => Trust::Current,
        }
    }

    fn problem(&self, contact: &Contact, namespace: Option<&str>) -> Option<String> {
        let consequence = match self.trust(contact) {
            Trust::Current => return None,
            Trust::Interrupted => "their last known states count",
            Trust::Stale => "none of their instances is withheld",
        };
        let scope = namespace.map_or("all namespaces".to_owned(), |it| format!("the namespace {it}"));
        Some(format!(
            "the pods of {scope} have not been read from {} for {} s, so {consequence}: {}",
            self.config.access.server,
            self.age(contact).as_secs(),
            contact.error.as_deref().unwrap_or("the list is not complete yet")
        ))
    }
}

impl Pods for Shared {
    fn follows(&self, namespace: &NamespaceId) -> bool {
        let named = &self.config.service_namespaces;
        named.is_empty() || named.contains(namespace)
    }

    fn pod_at(&self, address: IpAddr) -> Option<Arc<str>> {
        self.table.read().pod_at(address)
    }

    fn judge(&self, instances: &[Arc<Instance>]) -> Vec<(usize, PodVerdict)> {
        let mut verdicts = judge(&self.table.read(), instances);
        for (_, verdict) in &mut verdicts {
            if self.config.only_observes {
                verdict.only_observe();
            }
        }
        verdicts
    }

    fn registered(&self, address: IpAddr) -> bool {
        self.table.write().registered(address)
    }

    fn status(&self) -> PodWatches {
        let contacts = self.contacts.borrow().clone();
        let watches = contacts.iter().zip(&self.namespaces);
        let table = self.table.read();
        let named = self.config.namespaces.iter().cloned().enumerate();
        PodWatches {
            only_observes: self.config.only_observes,
            pods: table.pods(),
            namespaces: named.map(|(watch, name)| (name, table.pods_of(watch))).collect(),
            service_namespaces: self.config.service_namespaces.clone(),
            sample: table.sample(),
            problems: watches
                .filter_map(|(it, namespace)| self.problem(it, namespace.as_deref()))
                .collect(),
        }
    }
}

/// Lets the lists of a node follow the pods. Cheap to clone.
#[derive(Clone)]
pub struct Follower {
    shared: Arc<Shared>,
    naming: Naming,
}

impl Follower {
    pub fn start(config: Config, naming: Naming, clock: Clock, tasks: &Tasks) -> Self {
        let mut namespaces: Vec<_> = config.namespaces.iter().cloned().map(Some).collect();
        if namespaces.is_empty() {
            namespaces.push(None);
        }
        let watches = namespaces.len();
        let shared = Arc::new(Shared {
            config,
            namespaces,
            table: RwLock::new(Table::new(watches)),
            contacts: watch::Sender::new(vec![Contact::default(); watches]),
            started: clock.now(),
            clock,
        });
        naming.follow_pods(shared.clone());
        let follower = Self { shared, naming };
        for watch in 0..watches {
            tasks.spawn_until_shutdown("pods watch", TaskKind::Contained, follower.clone().follow(watch));
        }
        tasks.spawn_until_shutdown("pods", TaskKind::Contained, follower.clone().tick());
        follower
    }

    /// Waits until each watch has its first list or has failed, but only briefly: a node must become ready without Kubernetes.
    pub async fn first_lists(&self) {
        let left = (self.shared.started + FIRST_LIST_WITHIN).saturating_duration_since(self.shared.clock.now());
        let mut contacts = self.shared.contacts.subscribe();
        let tried = contacts.wait_for(|all| all.iter().all(|it| it.at.is_some() || it.error.is_some()));
        let _ = tokio::time::timeout(left, tried).await;
    }

    fn change(&self, change: impl FnOnce(&mut Table, Instant) -> Vec<IpAddr>) {
        let addresses = change(&mut self.shared.table.write(), self.shared.clock.now());
        self.naming.pods_changed(&addresses);
    }

    fn update_trust(&self, watch: usize) {
        let trust = || self.shared.trust(&self.shared.contacts.borrow()[watch]);
        self.change(|table, _| table.set_trust(watch, trust()));
    }

    /// Records that a watch works, or why not.
    fn report(&self, watch: usize, error: Option<String>) {
        let (namespace, now) = (self.shared.namespaces[watch].as_deref(), self.shared.clock.now());
        self.shared.contacts.send_modify(|contacts| {
            let contact = &mut contacts[watch];
            match &error {
                Some(text) if error != contact.error => tracing::warn!(namespace, error = text, "cannot watch pods"),
                None if contact.error.is_some() || contact.at.is_none() => tracing::info!(namespace, "watching pods"),
                _ => {}
            }
            contact.at = if error.is_none() { Some(now) } else { contact.at };
            contact.error = error;
        });
        self.update_trust(watch);
    }

    async fn follow(self, watch: usize) {
        let api = Api {
            access: &self.shared.config.access,
            namespace: self.shared.namespaces[watch].as_deref(),
        };
        let mut retry = RETRY;
        loop {
            let pause = match self.list_and_watch(&api, watch, &mut retry).await {
                Error::Expired => Duration::ZERO,
                Error::Failed(text, pause) => {
                    self.report(watch, Some(text));
                    pause
                }
            };
            tokio::time::sleep(pause.max(retry.next_pause())).await;
        }
    }

    /// Each failure leads to a new list, because a server whose etcd was restored has other changes under the same versions.
    async fn list_and_watch(&self, api: &Api<'_>, watch: usize, retry: &mut Backoff) -> Error {
        let (pods, mut version) = match api.list().await {
            Ok(listed) => listed,
            Err(error) => return error,
        };
        self.change(|table, now| table.replace(watch, pods, now));
        // An account may list without being allowed to watch. So after a failure, only the watch shows that all is well.
        if self.shared.contacts.borrow()[watch].error.is_none() {
            self.report(watch, None);
        }
        loop {
            let from = version.clone();
            let events = api.watch(&from, |event| self.apply(watch, event, &mut version));
            let alive = async {
                tokio::time::sleep(WATCH_EVERY).await;
                api.probe(&from).await?;
                self.report(watch, None);
                Ok(())
            };
            if let Err(error) = tokio::try_join!(events, alive) {
                return error;
            }
            *retry = RETRY;
        }
    }

    fn apply(&self, watch: usize, Event { change, object }: Event, version: &mut String) -> Result<(), Error> {
        version.clone_from(&object.metadata.resource_version);
        let pod = match change {
            Change::Bookmark => return Ok(()),
            Change::Deleted => None,
            Change::Added | Change::Modified if self.shared.table.read().pods() > PODS_MAX => return Err(too_many()),
            Change::Added | Change::Modified => object.pod(),
        };
        self.change(|table, now| table.set(watch, object.id(), pod, now));
        Ok(())
    }

    async fn tick(self) {
        let mut ticks = self.shared.clock.ticks(TICK);
        loop {
            ticks.tick().await;
            self.change(Table::expire);
            (0..self.shared.namespaces.len()).for_each(|watch| self.update_trust(watch));
            self.update_gauges();
        }
    }

    fn update_gauges(&self) {
        let age = self.shared.contacts.borrow().iter().map(|it| self.shared.age(it)).max();
        metrics::AGE.set(age.unwrap_or_default().as_secs() as i64);
        metrics::WATCHED.set(self.shared.table.read().pods() as i64);
        let mut counts = [0; PodEffect::ALL.len()];
        self.naming
            .visit_pod_verdicts(|_, _, verdict| counts[verdict.effect as usize] += 1);
        for (effect, count) in PodEffect::ALL.into_iter().zip(counts) {
            metrics::INSTANCES.with_label_values(&[effect.as_str()]).set(count);
        }
    }
}
