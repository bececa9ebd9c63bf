//! The copies that this node lists, in a form in which another node can fetch what has changed.

use crate::metrics;
use crate::nacos::instances::NacosInstance;
use muster_model::{Instance, ServiceKey};
use muster_naming::{CopyOf, Naming};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use tokio::sync::watch;

/// The most copies of a node.
pub(crate) const COPIES_MAX: usize = 1_000_000;
/// The size after which a page takes no further service.
const PAGE_BYTES: usize = 1 << 20;
/// The JSON of an instance without metadata.
const INSTANCE_BYTES: usize = 200;
/// The most services that are remembered only because their last copy has left.
const EMPTY_MAX: usize = 10_000;

/// How far a node has fetched. Numbers of changes count only within an epoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Cursor {
    pub(crate) epoch: u64,
    change: u64,
}

/// The copies of a service between nodes.
#[derive(Deserialize, Serialize)]
pub(crate) struct ServiceCopies {
    service: [String; 3],
    /// Each says whether its client moves.
    instances: Vec<(NacosInstance, bool)>,
}

impl ServiceCopies {
    pub(crate) fn new(service: &ServiceKey, instances: &[Arc<Instance>]) -> Self {
        let sent = |it: &Arc<Instance>| {
            (
                NacosInstance::of(it),
                CopyOf::instance(it) == Some(CopyOf::MovingClient),
            )
        };
        Self {
            service: [
                service.namespace().as_str(),
                service.group().as_str(),
                service.name().as_str(),
            ]
            .map(str::to_owned),
            instances: instances.iter().map(sent).collect(),
        }
    }

    pub(crate) fn parse(&self) -> Option<(ServiceKey, Vec<Arc<Instance>>)> {
        let [namespace, group, name] = &self.service;
        let copy = |(listed, moves): &(NacosInstance, bool)| {
            let of = if *moves {
                CopyOf::MovingClient
            } else {
                CopyOf::Registration
            };
            Some(Arc::new(of.copy(&listed.parse().ok()?)))
        };
        let service = ServiceKey::parse(namespace, group, name).ok()?;
        Some((service, self.instances.iter().filter_map(copy).collect()))
    }
}

#[derive(Deserialize, Serialize)]
pub(crate) struct Page {
    pub(crate) services: Vec<ServiceCopies>,
    pub(crate) next: Cursor,
    pub(crate) is_last: bool,
}

#[derive(Default)]
struct State {
    latest: Cursor,
    /// The copies of each service, and the number of their last change.
    services: HashMap<ServiceKey, (u64, Vec<Arc<Instance>>)>,
    changes: BTreeMap<u64, ServiceKey>,
    instances: usize,
    empty: usize,
}

impl State {
    fn begin_epoch(&mut self) {
        self.services.retain(|_, (_, copies)| !copies.is_empty());
        self.changes.retain(|_, service| self.services.contains_key(service));
        (self.latest.epoch, self.empty) = (rand::random(), 0);
    }
}

pub(crate) struct Copies {
    naming: Naming,
    state: Mutex<State>,
    changed: watch::Sender<()>,
    /// Up to here, this node has all changes of the node that it mirrors.
    fetched: watch::Sender<Cursor>,
}

impl Copies {
    pub(crate) fn new(naming: Naming) -> Self {
        let mut state = State::default();
        state.begin_epoch();
        Self {
            naming,
            state: state.into(),
            changed: watch::Sender::new(()),
            fetched: watch::Sender::default(),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.state.lock().instances
    }

    pub(crate) fn all(&self) -> Vec<(ServiceKey, Vec<Arc<Instance>>)> {
        let state = self.state.lock();
        let used = state.services.iter().filter(|(_, (_, copies))| !copies.is_empty());
        used.map(|(service, (_, copies))| (service.clone(), copies.clone()))
            .collect()
    }

    pub(crate) fn set(&self, service: &ServiceKey, copies: Vec<Arc<Instance>>) {
        let state = &mut *self.state.lock();
        if state.services.get(service).map_or(&[][..], |(_, before)| before) == copies {
            return;
        }
        self.naming.set_copies(service, copies.clone());
        state.latest.change += 1;
        state.instances += copies.len();
        state.empty += usize::from(copies.is_empty());
        state.changes.insert(state.latest.change, service.clone());
        if let Some((change, before)) = state.services.insert(service.clone(), (state.latest.change, copies)) {
            state.changes.remove(&change);
            state.instances -= before.len();
            state.empty -= usize::from(before.is_empty());
        }
        if state.empty > EMPTY_MAX {
            state.begin_epoch();
        }
        metrics::COPIES.set(state.instances as i64);
        self.changed.send_replace(());
    }

    pub(crate) fn clear(&self) {
        for (service, _) in self.all() {
            self.set(&service, Vec::new());
        }
        self.state.lock().begin_epoch();
    }

    /// Waits until there is a change after `cursor`.
    pub(crate) async fn changed(&self, cursor: Cursor) {
        let mut changed = self.changed.subscribe();
        if self.state.lock().latest == cursor {
            // The sender lives as long as `self`.
            let _ = changed.changed().await;
        }
    }

    pub(crate) fn latest(&self) -> Cursor {
        self.state.lock().latest
    }

    /// Waits until this node lists what the node that it mirrors had at `cursor`.
    pub(crate) async fn fetched(&self, cursor: Cursor) {
        let is_reached = |own: &Cursor| own.epoch == cursor.epoch && own.change >= cursor.change;
        // The sender lives as long as `self`.
        let _ = self.fetched.subscribe().wait_for(is_reached).await;
    }

    /// Returns the services that have changed after `cursor`. In another epoch, that is all of them.
    pub(crate) fn page(&self, cursor: Cursor) -> Page {
        let state = self.state.lock();
        let after = if cursor.epoch == state.latest.epoch {
            cursor.change
        } else {
            0
        };
        let (mut services, mut next, mut bytes) = (Vec::new(), state.latest, 0);
        for (change, service) in state.changes.range(after.saturating_add(1)..) {
            let copies = &state.services[service].1;
            services.push(ServiceCopies::new(service, copies));
            bytes += INSTANCE_BYTES
                + copies
                    .iter()
                    .map(|it| INSTANCE_BYTES + it.metadata.bytes())
                    .sum::<usize>();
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

/// Makes the copies of this node equal to those of another one.
#[derive(Default)]
pub(crate) struct Mirror {
    pub(crate) cursor: Cursor,
    /// Services with copies here that the other node has not named yet.
    unconfirmed: std::collections::HashSet<ServiceKey>,
}

impl Mirror {
    pub(crate) fn apply(&mut self, page: &Page, copies: &Copies) {
        if page.next.epoch != self.cursor.epoch {
            self.unconfirmed = copies.all().into_iter().map(|(service, _)| service).collect();
        }
        for (service, instances) in page.services.iter().filter_map(ServiceCopies::parse) {
            self.unconfirmed.remove(&service);
            copies.set(&service, instances);
        }
        if page.is_last {
            self.unconfirmed
                .drain()
                .for_each(|service| copies.set(&service, Vec::new()));
            copies.fetched.send_replace(page.next);
        }
        self.cursor = page.next;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use muster_model::Kind;
    use muster_naming::testing::{Testbed, instance, service};

    fn copies(of: CopyOf, count: u16) -> Vec<Arc<Instance>> {
        let copy = |port| Arc::new(of.copy(&instance(&format!("10.0.0.1:{port}"), Kind::Ephemeral)));
        (1..=count).map(copy).collect()
    }

    #[tokio::test]
    async fn a_mirror_confirms_copies_only_when_it_lists_them() {
        let beds = [Testbed::start(), Testbed::start()];
        let [reader, other] = [0, 1].map(|nth| Copies::new(beds[nth].naming.clone()));
        reader.set(&service("a"), copies(CopyOf::MovingClient, 1));
        let held = reader.latest();
        reader.set(&service("large"), copies(CopyOf::Registration, 6_000));
        reader.set(&service("a"), copies(CopyOf::MovingClient, 2));
        let mut mirror = Mirror::default();
        for is_listed in [false, true] {
            mirror.apply(&reader.page(mirror.cursor), &other);
            assert_eq!(beds[1].snapshot(&service("a")).instances.is_empty(), !is_listed);
            assert_eq!(other.fetched(held).now_or_never().is_some(), is_listed);
        }
    }

    #[tokio::test]
    async fn a_mirror_gets_the_changes_and_drops_what_a_new_reader_lacks_only_after_the_last_page() {
        let beds = [Testbed::start(), Testbed::start()];
        let [reader, other] = [0, 1].map(|nth| Copies::new(beds[nth].naming.clone()));
        let listed = |name| beds[1].snapshot(&service(name)).instances.to_vec();
        other.set(&service("gone"), copies(CopyOf::Registration, 1));
        reader.set(&service("large"), copies(CopyOf::Registration, 6_000));
        reader.set(&service("a"), copies(CopyOf::MovingClient, 2));
        let mut mirror = Mirror::default();
        let mut fetch = || {
            let page = reader.page(mirror.cursor);
            mirror.apply(&page, &other);
            (page.services.len(), page.is_last)
        };
        assert_eq!((fetch(), listed("gone").len()), ((1, false), 1));
        assert_eq!((fetch(), listed("gone").len()), ((1, true), 0));
        assert_eq!(listed("a"), copies(CopyOf::MovingClient, 2));
        assert_eq!(fetch(), (0, true));
        reader.set(&service("a"), Vec::new());
        assert_eq!((fetch(), listed("a").len(), other.len()), ((1, true), 0, 6_000));
    }
}
