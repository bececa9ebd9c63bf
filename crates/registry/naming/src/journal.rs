//! Lists of instances in a form in which another node can fetch what has changed. The link with Nacos and the sites use it.

use muster_model::{Instance, ServiceKey};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use tokio::sync::watch;

/// The size after which a page takes no further service.
const PAGE_BYTES: usize = 1 << 20;
/// The JSON of an instance without metadata.
const INSTANCE_BYTES: usize = 200;
/// The most services that are remembered only because their last instance has left.
const EMPTY_MAX: usize = 10_000;

pub type List = Vec<Arc<Instance>>;
/// Gets each new list, in order. It must not call the journal.
type Listener = Box<dyn Fn(&ServiceKey, &List) + Send + Sync>;

/// Estimates the size of an instance, in memory and in a page.
pub fn bytes_of(instance: &Arc<Instance>) -> usize {
    INSTANCE_BYTES + instance.metadata.bytes() + instance.attachment.as_deref().map_or(0, str::len)
}

/// How far a node has fetched. Numbers of changes count only within an epoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Deserialize, Serialize)]
pub struct Cursor {
    pub epoch: u64,
    pub change: u64,
}

/// Whole lists of services, each in the format `S`.
#[derive(Deserialize, Serialize)]
pub struct Page<S> {
    pub services: Vec<S>,
    pub next: Cursor,
    pub is_last: bool,
}

/// How much a journal holds.
#[derive(Clone, Copy, Default)]
pub struct Size {
    pub services: usize,
    pub instances: usize,
    pub bytes: usize,
}

impl Size {
    fn replace(&mut self, before: &[Arc<Instance>], after: &[Arc<Instance>]) {
        let bytes = |list: &[Arc<Instance>]| list.iter().map(bytes_of).sum::<usize>();
        self.services = self.services + usize::from(!after.is_empty()) - usize::from(!before.is_empty());
        self.instances = self.instances + after.len() - before.len();
        self.bytes = self.bytes + bytes(after) - bytes(before);
    }
}

#[derive(Default)]
struct State {
    latest: Cursor,
    /// The list of each service, and the number of its last change.
    services: HashMap<ServiceKey, (u64, List)>,
    changes: BTreeMap<u64, ServiceKey>,
    size: Size,
}

impl State {
    fn begin_epoch(&mut self) {
        self.services.retain(|_, (_, list)| !list.is_empty());
        self.changes.retain(|_, service| self.services.contains_key(service));
        self.latest.epoch = rand::random();
    }

    fn list(&self, service: &ServiceKey) -> &[Arc<Instance>] {
        self.services.get(service).map_or(&[], |(_, list)| list)
    }
}

pub struct Journal {
    state: Mutex<State>,
    listener: Listener,
    changed: watch::Sender<()>,
}

impl Journal {
    pub fn new(listener: impl Fn(&ServiceKey, &List) + Send + Sync + 'static) -> Self {
        let mut state = State::default();
        state.begin_epoch();
        Self {
            state: state.into(),
            listener: Box::new(listener),
            changed: watch::Sender::new(()),
        }
    }

    pub fn size(&self) -> Size {
        self.state.lock().size
    }

    /// Returns the size of all other services.
    pub fn size_without(&self, service: &ServiceKey) -> Size {
        let state = self.state.lock();
        let mut size = state.size;
        size.replace(state.list(service), &[]);
        size
    }

    /// Returns the services that have instances.
    pub fn services(&self) -> HashSet<ServiceKey> {
        let state = self.state.lock();
        let used = state.services.iter().filter(|(_, (_, list))| !list.is_empty());
        used.map(|(service, _)| service.clone()).collect()
    }

    pub fn list(&self, service: &ServiceKey) -> List {
        self.state.lock().list(service).to_vec()
    }

    pub fn set(&self, service: &ServiceKey, list: List) {
        let state = &mut *self.state.lock();
        if state.list(service) == list {
            return;
        }
        (self.listener)(service, &list);
        let (change, before) = state.services.remove(service).unwrap_or_default();
        state.changes.remove(&change);
        state.size.replace(&before, &list);
        state.latest.change += 1;
        state.changes.insert(state.latest.change, service.clone());
        state.services.insert(service.clone(), (state.latest.change, list));
        if state.services.len() - state.size.services > EMPTY_MAX {
            state.begin_epoch();
        }
        self.changed.send_replace(());
    }

    pub fn clear(&self) {
        for service in self.services() {
            self.set(&service, Vec::new());
        }
        self.state.lock().begin_epoch();
    }

    /// Waits until there is a change after `cursor`.
    pub async fn changed(&self, cursor: Cursor) {
        let mut changed = self.changed.subscribe();
        if self.latest() == cursor {
            // The sender lives as long as `self`.
            let _ = changed.changed().await;
        }
    }

    pub fn latest(&self) -> Cursor {
        self.state.lock().latest
    }

    /// Returns the services that have changed after `cursor`. In another epoch, that is all of them. `encode` can leave some out.
    pub fn page<S>(&self, cursor: Cursor, encode: impl Fn(&ServiceKey, &List) -> Option<S>) -> Page<S> {
        let state = self.state.lock();
        let after = if cursor.epoch == state.latest.epoch {
            cursor.change
        } else {
            0
        };
        let (mut services, mut next, mut bytes) = (Vec::new(), state.latest, 0);
        for (change, service) in state.changes.range(after.saturating_add(1)..) {
            let list = &state.services[service].1;
            let Some(encoded) = encode(service, list) else { continue };
            services.push(encoded);
            bytes += INSTANCE_BYTES + list.iter().map(bytes_of).sum::<usize>();
            if bytes >= PAGE_BYTES {
                next.change = *change;
                break;
            }
        }
        Page {
            services,
            next,
            is_last: next == state.latest,
        }
    }
}

/// Makes a journal equal to that of another node.
#[derive(Default)]
pub struct Mirror {
    pub cursor: Cursor,
    /// Services with instances here that the other node has not named yet.
    unconfirmed: HashSet<ServiceKey>,
}

impl Mirror {
    /// What the other node lacks is removed with its last page.
    pub fn apply<S>(
        &mut self,
        page: &Page<S>,
        journal: &Journal,
        decode: impl FnMut(&S) -> Option<(ServiceKey, List)>,
    ) {
        if page.next.epoch != self.cursor.epoch {
            self.unconfirmed = journal.services();
        }
        for (service, list) in page.services.iter().filter_map(decode) {
            self.unconfirmed.remove(&service);
            journal.set(&service, list);
        }
        if page.is_last {
            self.unconfirmed
                .drain()
                .for_each(|service| journal.set(&service, Vec::new()));
        }
        self.cursor = page.next;
    }
}
