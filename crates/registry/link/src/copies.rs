//! The copies that this node lists, in a form in which another node can fetch what has changed.

use crate::metrics;
use crate::nacos::instances::NacosInstance;
use muster_model::{Instance, Origin, ServiceKey};
use muster_naming::Naming;
use muster_naming::journal::{self, Journal, List};
pub(crate) use muster_naming::journal::{Cursor, Mirror};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use tokio::sync::watch;

/// The most copies of a node.
pub(crate) const COPIES_MAX: usize = 1_000_000;

pub(crate) type Page = journal::Page<ServiceCopies>;

/// The copies of a service between nodes.
#[derive(Deserialize, Serialize)]
pub(crate) struct ServiceCopies {
    service: [String; 3],
    /// Each says whether its client moves.
    instances: Vec<(NacosInstance, bool)>,
}

impl ServiceCopies {
    pub(crate) fn new(service: &ServiceKey, instances: &[Arc<Instance>]) -> Self {
        let sent = |it: &Arc<Instance>| (NacosInstance::of(it), it.origin() == Origin::Moving);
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
            let of = if *moves { Origin::Moving } else { Origin::Nacos };
            Some(Arc::new(listed.parse().ok()?.with_origin(of)))
        };
        let service = ServiceKey::parse(namespace, group, name).ok()?;
        Some((service, self.instances.iter().filter_map(copy).collect()))
    }
}

pub(crate) struct Copies {
    pub(crate) journal: Journal,
    /// Up to here, this node has all changes of the node that it mirrors.
    fetched: watch::Sender<Cursor>,
}

impl Copies {
    pub(crate) fn new(naming: Naming) -> Self {
        Self {
            journal: Journal::new(move |service, copies| naming.set_copies(service, copies.clone())),
            fetched: watch::Sender::default(),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.journal.size().instances
    }

    pub(crate) fn set(&self, service: &ServiceKey, copies: List) {
        self.journal.set(service, copies);
        metrics::COPIES.set(self.len() as i64);
    }

    pub(crate) fn clear(&self) {
        self.journal.clear();
        metrics::COPIES.set(0);
    }

    /// Waits until this node lists what the node that it mirrors had at `cursor`.
    pub(crate) async fn fetched(&self, cursor: Cursor) {
        let is_reached = |own: &Cursor| own.epoch == cursor.epoch && own.change >= cursor.change;
        // The sender lives as long as `self`.
        let _ = self.fetched.subscribe().wait_for(is_reached).await;
    }

    pub(crate) fn page(&self, cursor: Cursor) -> Page {
        self.journal
            .page(cursor, |service, copies| Some(ServiceCopies::new(service, copies)))
    }

    pub(crate) fn apply(&self, mirror: &mut Mirror, page: &Page) {
        mirror.apply(page, &self.journal, ServiceCopies::parse);
        metrics::COPIES.set(self.len() as i64);
        if page.is_last {
            self.fetched.send_replace(page.next);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use muster_model::Kind;
    use muster_naming::testing::{Testbed, instance, service};

    fn copies(of: Origin<'_>, count: u16) -> Vec<Arc<Instance>> {
        let copy = |port| Arc::new(instance(&format!("10.0.0.1:{port}"), Kind::Ephemeral).with_origin(of));
        (1..=count).map(copy).collect()
    }

    #[tokio::test]
    async fn a_mirror_confirms_copies_only_when_it_lists_them() {
        let beds = [Testbed::start(), Testbed::start()];
        let [reader, other] = [0, 1].map(|nth| Copies::new(beds[nth].naming.clone()));
        reader.set(&service("a"), copies(Origin::Moving, 1));
        let held = reader.journal.latest();
        reader.set(&service("large"), copies(Origin::Nacos, 6_000));
        reader.set(&service("a"), copies(Origin::Moving, 2));
        let mut mirror = Mirror::default();
        for is_listed in [false, true] {
            let page = reader.page(mirror.cursor);
            other.apply(&mut mirror, &page);
            assert_eq!(beds[1].snapshot(&service("a")).instances.is_empty(), !is_listed);
            assert_eq!(other.fetched(held).now_or_never().is_some(), is_listed);
        }
    }

    #[tokio::test]
    async fn a_mirror_gets_the_changes_and_drops_what_a_new_reader_lacks_only_after_the_last_page() {
        let beds = [Testbed::start(), Testbed::start()];
        let [reader, other] = [0, 1].map(|nth| Copies::new(beds[nth].naming.clone()));
        let listed = |name| beds[1].snapshot(&service(name)).instances.to_vec();
        other.set(&service("gone"), copies(Origin::Nacos, 1));
        reader.set(&service("large"), copies(Origin::Nacos, 6_000));
        reader.set(&service("a"), copies(Origin::Moving, 2));
        let mut mirror = Mirror::default();
        let mut fetch = || {
            let page = reader.page(mirror.cursor);
            other.apply(&mut mirror, &page);
            (page.services.len(), page.is_last)
        };
        assert_eq!((fetch(), listed("gone").len()), ((1, false), 1));
        assert_eq!((fetch(), listed("gone").len()), ((1, true), 0));
        assert_eq!(listed("a"), copies(Origin::Moving, 2));
        assert_eq!(fetch(), (0, true));
        reader.set(&service("a"), Vec::new());
        assert_eq!((fetch(), listed("a").len(), other.len()), ((1, true), 0, 6_000));
    }
}
