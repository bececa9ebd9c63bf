//! What the node that reads Nacos knows. It outlasts the connections to Nacos.

use crate::Error;
use crate::edits::Edits;
use crate::holds::{HOLD, Holds, Reason};
use crate::merge::PendingWrites;
use crate::nacos::clients::Accounts;
use crate::nacos::instances::NacosInstance;
use crate::nacos::{Caller, Nacos, Source};
use crate::node::Node;
use crate::queue::Queue;
use muster_admin_model::migration::{Agreement, MigrationClient};
use muster_model::{ConfigKey, Instance, InstanceKey, Origin, ServiceKey};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{Notify, watch};

/// Two sides that are not equal for this time differ. Before, a change is on its way.
const DIFFERS_AFTER: Duration = Duration::from_secs(10);
const COPYING_READ_EVERY: Duration = Duration::from_secs(1);
/// The interval for reading a service with an edit that the link repeats, or a configuration with a running beta release.
const WORK_READ_EVERY: Duration = Duration::from_secs(3);
const DIFFERING_READ_EVERY: Duration = Duration::from_secs(10);
const UNDECIDED_READ_EVERY: Duration = Duration::from_secs(60);
/// A Nacos that fails for longer without refusing connections still runs, and may accept changes.
const STOPS_WITHIN: Duration = Duration::from_secs(5);

/// Whether both sides agree about a service or a configuration.
#[derive(Default)]
pub(crate) struct Outcome {
    pub(crate) state: Agreement,
    pub(crate) note: Option<String>,
    pub(crate) is_undecided: bool,
    unequal_since: Option<Instant>,
    read_at: Option<Instant>,
}

impl Outcome {
    /// Records the result of a comparison: what differs, if anything.
    pub(crate) fn set(&mut self, difference: Option<&Error>, now: Instant) {
        self.is_undecided = matches!(difference, Some(Error::Undecided(_)));
        self.unequal_since = difference.map(|_| self.unequal_since.unwrap_or(now));
        self.state = match self.unequal_since {
            None => Agreement::Equal,
            Some(since) if now < since + DIFFERS_AFTER && !self.is_undecided => Agreement::Copying,
            Some(_) => Agreement::Differs,
        };
        (self.note, self.read_at) = (difference.map(Error::to_string), Some(now));
    }

    /// Lets the next comparisons follow quickly, as for a new difference.
    pub(crate) fn renew(&mut self) {
        self.unequal_since = None;
    }

    /// Whether to compare again, although nothing is known to have changed.
    pub(crate) fn is_due(&self, has_work: bool, now: Instant) -> bool {
        let after = |pause| self.read_at.is_none_or(|at| now >= at + pause);
        match self.state {
            Agreement::Equal => has_work && after(WORK_READ_EVERY),
            Agreement::Unread | Agreement::Copying => after(COPYING_READ_EVERY),
            Agreement::Differs if self.is_undecided => after(UNDECIDED_READ_EVERY),
            Agreement::Differs => after(DIFFERING_READ_EVERY),
        }
    }
}

/// Whether muster lacks something of a service or a configuration that Nacos has.
#[derive(Default)]
pub(crate) struct Lack {
    /// The result of the last comparison for which Nacos has answered.
    is_seen: bool,
    is_unanswered: bool,
    /// Nacos has reported a change since then.
    pub(crate) is_announced: bool,
}

impl Lack {
    /// Records the result of a comparison.
    pub(crate) fn set(&mut self, error: Option<&Error>) {
        match error {
            Some(Error::Unreachable(_) | Error::Refused { status: 500.., .. }) => self.is_unanswered = true,
            _ => {
                *self = Self {
                    is_seen: error.is_some_and(Error::is_loss),
                    ..Self::default()
                };
            }
        }
    }

    /// Returns it for a new connection. Anything may have changed in between.
    fn until_read(&self) -> Self {
        Self {
            is_announced: true,
            ..*self
        }
    }

    /// A Nacos that is switched off fails the comparisons that were under way. That alone is no difference.
    pub(crate) fn counts(&self, is_reachable: bool) -> bool {
        self.is_seen
            || if is_reachable {
                self.is_unanswered
            } else {
                self.is_announced
            }
    }
}

/// A copy that was registered over HTTP.
#[derive(Clone)]
pub(crate) struct HttpCopy {
    pub(crate) instance: Arc<Instance>,
    pub(crate) renewed_at: Instant,
    /// It was deregistered at `renewed_at`, and Nacos may still list it.
    pub(crate) is_removed: bool,
}

#[derive(Default)]
pub(crate) struct Service {
    pub(crate) holds: Holds,
    pub(crate) outcome: Outcome,
    /// The instances of muster, except the copies that Nacos does not get.
    pub(crate) own: Vec<Arc<Instance>>,
    /// When `own` has changed, or the link has edited a copy.
    pub(crate) changed_at: Option<Instant>,
    /// The copies that Nacos lists.
    pub(crate) copied: BTreeSet<InstanceKey>,
    /// The originals that were registered over HTTP. Only before Nacos 2.2.
    pub(crate) over_http: BTreeSet<InstanceKey>,
    pub(crate) lack: Lack,
    pub(crate) edits: HashMap<InstanceKey, Edits>,
    pub(crate) written: BTreeMap<InstanceKey, HttpCopy>,
    /// Of the persistent instances, by address.
    pub(crate) pending_writes: HashMap<String, PendingWrites>,
    /// Whether its settings were compared since the link has connected.
    pub(crate) are_settings_watched: bool,
    pub(crate) is_subscribed: bool,
    /// When Nacos has last named it under the empty namespace id.
    pub(crate) blank_at: Option<Instant>,
    pub(crate) fingerprint: Option<u64>,
}

#[derive(Default)]
pub(crate) struct Config {
    pub(crate) outcome: Outcome,
    pub(crate) lack: Lack,
    pub(crate) pending: PendingWrites,
    /// At Nacos.
    pub(crate) md5: Option<String>,
    /// Whether the configuration was in the last list that Nacos has returned.
    pub(crate) is_listed: bool,
    pub(crate) is_listened: bool,
    /// Whether its beta release was compared since the link has connected.
    pub(crate) is_beta_watched: bool,
    /// Nacos does not push the end of a beta release to the link.
    pub(crate) has_beta: bool,
    /// Whether Nacos serves a beta release that muster does not have.
    pub(crate) is_beta_left: bool,
    /// The gray releases that Nacos's history shows, with the beta release.
    pub(crate) grays: usize,
}

#[derive(Default)]
pub(crate) struct Health {
    /// The server that has answered last.
    pub(crate) nacos: Option<Nacos>,
    /// Since when Nacos has not been read, and why.
    pub(crate) failure: Option<(Instant, Option<Error>)>,
    /// Since when the configurations have not been read, and why. Instances need no database, and are still copied.
    pub(crate) configs_failure: Option<(Instant, Error)>,
    /// Whether the names of all services, and of all configurations, are known.
    pub(crate) has_listed: [bool; 2],
    /// Whether each service was compared once since the link has connected.
    pub(crate) has_read_services: bool,
    /// Why the last read of the accounts has failed.
    pub(crate) accounts_failure: Option<Error>,
}

/// The clients at Nacos.
#[derive(Clone)]
pub(crate) struct Clients {
    pub(crate) known: Vec<MigrationClient>,
    /// A sentence for each server that has not named its clients.
    pub(crate) reasons: Vec<String>,
    /// How many of those servers are down.
    pub(crate) dead: usize,
    pub(crate) may_run: bool,
}

/// The clients that wait at Nacos for changes of configurations.
#[derive(Clone, Default)]
pub(crate) struct Listeners {
    pub(crate) hosts: BTreeSet<String>,
    /// A sentence for each reason why there can be more.
    pub(crate) gaps: Vec<String>,
}

pub(crate) struct Reader {
    pub(crate) node: Arc<Node>,
    pub(crate) source: Arc<Source>,
    pub(crate) services: Mutex<HashMap<ServiceKey, Service>>,
    pub(crate) configs: Mutex<HashMap<ConfigKey, Config>>,
    pub(crate) due_services: Queue<ServiceKey>,
    pub(crate) due_configs: Queue<ConfigKey>,
    /// The services, and the configurations, whose names muster refuses, with the reason.
    pub(crate) refused: [Mutex<BTreeMap<String, String>>; 2],
    pub(crate) health: Mutex<Health>,
    /// Open pages ask every second.
    pub(crate) clients: tokio::sync::Mutex<Option<(Instant, Clients)>>,
    /// The accounts at Nacos, once they are read.
    pub(crate) accounts: Mutex<Option<Arc<Accounts>>>,
    /// The namespaces with services on either side.
    pub(crate) namespaces: Mutex<BTreeSet<String>>,
    /// The instances whose clients use servers that are cut off.
    pub(crate) stranded: Mutex<HashMap<ServiceKey, Vec<NacosInstance>>>,
    /// As of the last time that everything was read again.
    pub(crate) listeners: Mutex<Listeners>,
    /// When all members of Nacos last said that nobody listens to a configuration.
    pub(crate) without_listeners: Mutex<HashMap<ConfigKey, Instant>>,
    /// Asks to read everything again.
    pub(crate) recheck: Notify,
    /// When that was last begun and ended.
    pub(crate) rechecked: watch::Sender<Option<(Instant, Instant)>>,
    /// Whether the last status for which all servers have answered has said that Nacos is not needed, and Nacos has not run
    /// unread since then.
    pub(crate) was_safe: Mutex<bool>,
}

/// The index of the services in the pairs above, and that of the configurations.
pub(crate) const SERVICES: usize = 0;
pub(crate) const CONFIGS: usize = 1;

/// The reader while it is connected to one server.
#[derive(Clone, Copy)]
pub(crate) struct Connection<'a> {
    pub(crate) reader: &'a Reader,
    pub(crate) node: &'a Node,
    pub(crate) nacos: &'a Nacos,
    pub(crate) grpc: Option<&'a Caller>,
}

impl Reader {
    /// Begins with the copies that this node has from the reader before it.
    pub(crate) fn new(node: Arc<Node>, source: Arc<Source>) -> Self {
        let (now, keep) = (node.now(), source.record().keep());
        let mut services = HashMap::<_, Service>::new();
        for key in node.copies.journal.services() {
            let copies = node.copies.journal.list(&key);
            let holds = &mut services.entry(key).or_default().holds;
            for copy in copies {
                match copy.origin() {
                    Origin::Moving => holds.hold((*copy).clone(), Reason::ToMuster, now, HOLD),
                    _ => holds.hold((*copy).clone(), Reason::Unconfirmed, now, keep),
                }
            }
        }
        let health = Health {
            failure: Some((now, None)),
            ..Health::default()
        };
        Self {
            node,
            source,
            services: services.into(),
            configs: Mutex::default(),
            due_services: Queue::default(),
            due_configs: Queue::default(),
            refused: Default::default(),
            health: health.into(),
            clients: None.into(),
            accounts: None.into(),
            namespaces: Mutex::default(),
            stranded: Mutex::default(),
            listeners: Mutex::default(),
            without_listeners: Mutex::default(),
            recheck: Notify::new(),
            rechecked: watch::Sender::new(None),
            was_safe: false.into(),
        }
    }

    pub(crate) fn with_service<T>(&self, key: &ServiceKey, use_it: impl FnOnce(&mut Service) -> T) -> T {
        use_it(self.services.lock().entry(key.clone()).or_default())
    }

    pub(crate) fn with_config<T>(&self, key: &ConfigKey, use_it: impl FnOnce(&mut Config) -> T) -> T {
        use_it(self.configs.lock().entry(key.clone()).or_default())
    }

    /// Ends the holds of a service that are over. Returns whether there were any.
    pub(crate) fn settle(&self, key: &ServiceKey, holds: &mut Holds) -> bool {
        let ephemeral = self.node.parts.naming.ephemeral();
        let is_here = |instance: &InstanceKey| ephemeral.lease(key, instance).is_some_and(|lease| !lease.is_silent);
        holds.settle(self.node.now(), is_here)
    }

    /// Lists the copies of a service.
    pub(crate) fn show(&self, key: &ServiceKey, holds: &mut Holds) {
        self.settle(key, holds);
        self.node.copies.set(key, holds.copies());
    }

    /// Records that a server has answered. Everything is read again, because pushes were missed.
    pub(crate) fn found(&self, nacos: &Nacos) {
        tracing::info!(server = &*nacos.url, version = &*nacos.version, "reading Nacos");
        for service in self.services.lock().values_mut() {
            *service = Service {
                holds: std::mem::take(&mut service.holds),
                written: std::mem::take(&mut service.written),
                pending_writes: service
                    .pending_writes
                    .drain()
                    .map(|(at, it)| (at, it.reconnected()))
                    .collect(),
                lack: service.lack.until_read(),
                ..Service::default()
            };
        }
        self.forget_configs();
        let mut health = self.health.lock();
        *health = Health {
            nacos: Some(nacos.clone()),
            configs_failure: health.configs_failure.take(),
            ..Health::default()
        };
    }

    /// Has all configurations read again. Nacos's database may have been replaced since it has last answered.
    pub(crate) fn forget_configs(&self) {
        for config in self.configs.lock().values_mut() {
            *config = Config {
                pending: std::mem::take(&mut config.pending).reconnected(),
                lack: config.lack.until_read(),
                ..Config::default()
            };
        }
        self.rechecked.send_replace(None);
        self.health.lock().has_listed[CONFIGS] = false;
    }

    pub(crate) fn lost_configs(&self, error: Error) {
        let now = self.node.now();
        let known = self.health.lock().configs_failure.as_ref().map(|(since, _)| *since);
        if known.is_none() {
            tracing::warn!(%error, "cannot read the configurations of Nacos");
        }
        let since = known.unwrap_or(now);
        if !error.is_absence() && now > since + STOPS_WITHIN {
            *self.was_safe.lock() = false;
        }
        self.health.lock().configs_failure = Some((since, error));
    }

    /// Returns the server that is read.
    pub(crate) fn nacos(&self) -> Result<Nacos, Error> {
        let health = self.health.lock();
        match (&health.failure, &health.nacos) {
            (None, Some(nacos)) => Ok(nacos.clone()),
            (Some((_, Some(error))), _) => Err(error.clone()),
            _ => Err(Error::failed("Nacos is not read yet")),
        }
    }

    pub(crate) fn lost(&self, error: Error) {
        let (now, keep) = (self.node.now(), self.source.record().keep());
        self.services
            .lock()
            .values_mut()
            .for_each(|service| service.holds.lost(now, keep));
        let mut health = self.health.lock();
        let (since, known) = health.failure.get_or_insert((now, None));
        if !error.is_absence() && now > *since + STOPS_WITHIN {
            *self.was_safe.lock() = false;
        }
        if known.is_none() {
            tracing::warn!(%error, "cannot read Nacos; its instances stay listed");
        }
        *known = Some(error);
    }

    /// How long the oldest change has waited.
    pub(crate) fn delay(&self) -> Duration {
        let failed = self.health.lock().failure.as_ref().map(|(since, _)| *since);
        let configs_failed = self.health.lock().configs_failure.as_ref().map(|(since, _)| *since);
        let times = [
            failed,
            configs_failed,
            self.due_services.oldest(),
            self.due_configs.oldest(),
        ];
        times
            .into_iter()
            .flatten()
            .min()
            .map_or(Duration::ZERO, |since| self.node.now() - since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nacos_that_stops_neither_makes_nor_hides_a_difference() {
        let (stopped, mut lack) = (Error::unreachable(String::new()), Lack::default());
        lack.set(Some(&stopped));
        assert!(lack.counts(true) && !lack.counts(false));
        lack.is_announced = true;
        assert!(lack.counts(false));
        lack.set(None);
        assert!(!lack.counts(true) && !lack.counts(false));
        lack.set(Some(&Error::failed("too long")));
        lack.set(Some(&stopped));
        assert!(lack.counts(false));
    }
}
