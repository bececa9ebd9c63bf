//! What a node knows about pods, shared by the tasks that learn it and by `naming`.

use crate::contact::Contact;
use crate::rule::judge;
use crate::table::{PODS_MAX, Table, Trust};
use muster_model::{Instance, NamespaceId};
use muster_naming::{Naming, PodVerdict, PodWatches, Pods};
use muster_runtime::Clock;
use parking_lot::RwLock;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;

pub struct Config {
    /// The namespaces of Kubernetes. Empty: all.
    pub namespaces: Vec<String>,
    /// The namespaces of services whose instances run in the watched Kubernetes. Empty: all.
    pub service_namespaces: Vec<NamespaceId>,
    /// Whether to judge instances without withholding them.
    pub only_observes: bool,
}

/// There is a watch for each named namespace, or one for all.
pub(crate) struct Known {
    config: Config,
    server: String,
    /// Registrations wait for this lock, so a list takes it for one batch of pods at a time. Lock order: `table`, then `contacts`.
    pub(crate) table: RwLock<Table>,
    pub(crate) contacts: watch::Sender<Vec<Contact>>,
    pub(crate) clock: Clock,
    pub(crate) started: Instant,
}

impl Known {
    pub(crate) fn new(config: Config, server: String, clock: Clock) -> Self {
        let watches = config.namespaces.len().max(1);
        Self {
            config,
            server,
            table: RwLock::new(Table::new(watches)),
            contacts: watch::Sender::new(vec![Contact::default(); watches]),
            started: clock.now(),
            clock,
        }
    }

    pub(crate) fn watches(&self) -> usize {
        self.contacts.borrow().len()
    }

    /// `None` stands for all namespaces.
    pub(crate) fn namespace(&self, watch: usize) -> Option<&str> {
        self.config.namespaces.get(watch).map(String::as_str)
    }

    /// Changes the table, and lets `naming` judge the addresses that `change` returns.
    pub(crate) fn change(&self, naming: &Naming, change: impl FnOnce(&mut Table, Instant) -> Vec<IpAddr>) {
        let addresses = change(&mut self.table.write(), self.clock.now());
        naming.pods_changed(&addresses);
    }

    pub(crate) fn update_trust(&self, naming: &Naming, watch: usize) {
        self.change(naming, |table, now| {
            let trust = self.contacts.borrow()[watch].trust(now);
            table.set_trust(watch, trust)
        });
    }

    pub(crate) fn age(&self, contact: &Contact) -> Duration {
        let since = contact.confirmed().unwrap_or(self.started);
        self.clock.now().saturating_duration_since(since)
    }

    fn problem(&self, watch: usize, contact: &Contact) -> Option<String> {
        let consequence = match contact.trust(self.clock.now()) {
            Trust::Current => return None,
            Trust::Interrupted => "their last known states count",
            Trust::Stale => "none of their instances is withheld",
        };
        let scope = self
            .namespace(watch)
            .map_or("all namespaces".to_owned(), |it| format!("the namespace {it}"));
        Some(format!(
            "the pods of {scope} have not been read from {} for {} s, so {consequence}: {}",
            self.server,
            self.age(contact).as_secs(),
            contact.error().unwrap_or("the list is not complete yet")
        ))
    }
}

impl Pods for Known {
    fn follows(&self, namespace: &NamespaceId) -> bool {
        let named = &self.config.service_namespaces;
        named.is_empty() || named.contains(namespace)
    }

    fn judge(&self, instances: &[Arc<Instance>]) -> Vec<(usize, PodVerdict)> {
        let mut verdicts = judge(&self.table.read(), instances);
        if self.config.only_observes {
            verdicts.iter_mut().for_each(|(_, verdict)| verdict.only_observe());
        }
        verdicts
    }

    fn registered(&self, address: IpAddr) -> bool {
        self.table.write().registered(address)
    }

    fn pod_at(&self, address: IpAddr) -> Option<Arc<str>> {
        self.table.read().pod_at(address)
    }

    fn status(&self) -> PodWatches {
        let contacts = self.contacts.borrow().clone();
        let watches = contacts.iter().enumerate();
        let mut problems: Vec<_> = watches
            .filter_map(|(watch, contact)| self.problem(watch, contact))
            .collect();
        let table = self.table.read();
        if table.has_overflowed() {
            problems.push(format!(
                "only {PODS_MAX} pods are followed, and there are more: set pods.namespaces"
            ));
        }
        let named = self.config.namespaces.iter().cloned().enumerate();
        PodWatches {
            only_observes: self.config.only_observes,
            pods: table.pods(),
            namespaces: named.map(|(watch, name)| (name, table.pods_of(watch))).collect(),
            service_namespaces: self.config.service_namespaces.clone(),
            sample: table.sample(),
            problems,
        }
    }
}
