//! What an [`Overview`](crate::Overview) needs to know of each service.
//!
//! It is kept while somebody looks at a namespace, so that an overview reads only the services that have changed since the one before.
//! An open page of the console asks for an overview about every second.

use crate::change_readers::{ChangeReaders, DirtyServices};
use crate::listing::ByName;
use muster_model::{InstanceCounts, NamespaceId, ServiceKey, ServiceSettings, ServiceSnapshot, ServiceState};
use muster_runtime::long_work;
use parking_lot::Mutex;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

/// A service without its instances. So it is small, and keeps no old list in memory.
pub(crate) struct Summary {
    pub(crate) instances: InstanceCounts,
    pub(crate) changed_ms: Option<u64>,
    settings: Arc<ServiceSettings>,
}

impl Summary {
    pub(crate) fn of(list: &ServiceSnapshot) -> Self {
        Self {
            instances: InstanceCounts::of(list),
            changed_ms: list.trace.map(|trace| trace.stamp.millis()),
            settings: list.settings.clone(),
        }
    }

    pub(crate) fn state(&self, subscribers: usize) -> ServiceState {
        ServiceState::of(self.instances, &self.settings, subscribers)
    }
}

/// The services of a namespace.
pub(crate) type Services = BTreeMap<ByName, Summary>;

/// The services of the namespaces at which somebody looks.
#[derive(Default)]
pub(crate) struct Summaries(Mutex<SummaryCache>);

#[derive(Default)]
struct SummaryCache {
    /// The services that have changed since they were read. `None` while nobody looks, so that a change costs nothing more then.
    changed: Option<Arc<Mutex<DirtyServices>>>,
    /// Each with whether somebody has looked at it since the last [`Summaries::drop_unused`].
    namespaces: HashMap<NamespaceId, (Services, bool)>,
}

impl Summaries {
    /// Calls `look` with the services of a namespace, as they are now. Other callers wait meanwhile.
    ///
    /// `listed` returns the services of the namespace, and `newest` returns the current list of a service.
    pub(crate) fn look<T>(
        &self,
        namespace: &NamespaceId,
        readers: &ChangeReaders,
        listed: impl FnOnce() -> Vec<ServiceKey>,
        newest: impl Fn(&ServiceKey) -> Arc<ServiceSnapshot>,
        look: impl FnOnce(&Services) -> T,
    ) -> T {
        let mut kept = self.0.lock();
        for service in kept.take_changed(readers) {
            let Some((services, _)) = kept.namespaces.get_mut(service.namespace()) else {
                continue;
            };
            let list = newest(&service);
            if list.exists {
                services.insert(ByName(service), Summary::of(&list));
            } else {
                services.remove(&ByName(service));
            }
        }
        let services: Services = match kept.namespaces.remove(namespace) {
            Some((services, _)) => services,
            None => {
                let read = |service: ServiceKey| {
                    let summary = Summary::of(&newest(&service));
                    (ByName(service), summary)
                };
                listed().into_iter().map(read).collect()
            }
        };
        let answer = look(&services);
        // Otherwise requests for namespaces that do not exist would fill the memory.
        if !services.is_empty() {
            kept.namespaces.insert(namespace.clone(), (services, true));
        }
        answer
    }

    /// Drops the services of namespaces at which nobody has looked since the last call.
    pub(crate) fn drop_unused(&self) {
        // If it is locked, somebody looks.
        let Some(mut kept) = self.0.try_lock().filter(|kept| kept.changed.is_some()) else {
            return;
        };
        long_work(|| kept.namespaces.retain(|_, (_, is_used)| std::mem::take(is_used)));
        if kept.namespaces.is_empty() {
            kept.changed = None;
        }
    }
}

impl SummaryCache {
    /// Returns the services that have changed since the last call. After very many changes, all namespaces are read again instead.
    fn take_changed(&mut self, readers: &ChangeReaders) -> HashSet<ServiceKey> {
        let changed = self.changed.get_or_insert_with(|| readers.follow()).lock().take();
        changed.unwrap_or_else(|| {
            self.namespaces.clear();
            HashSet::new()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Testbed, key, service};
    use crate::{MemberFacts, OverviewQuery, ServiceSearch};
    use muster_model::{Kind, ServiceOrder};
    use std::time::Duration;

    /// Looks at a namespace, and returns the names of its services.
    fn look(bed: &Testbed, namespace: &str) -> Vec<String> {
        let query = OverviewQuery {
            namespace: NamespaceId::parse(namespace).unwrap(),
            search: ServiceSearch::default(),
            state: None,
            order: ServiceOrder::Name,
            offset: 0,
            limit: 10,
        };
        let overview = bed.naming.overview(&bed.context(), &query, MemberFacts::default());
        let services = overview.unwrap().services.into_iter();
        services
            .map(|service| service.snapshot.key.name().to_string())
            .collect()
    }

    async fn furnished(names: &[&str]) -> Testbed {
        let bed = Testbed::start();
        bed.disable_expiry();
        for name in names {
            bed.register(&bed.context(), &service(name), "h:1", Kind::Ephemeral)
                .await;
        }
        bed
    }

    #[tokio::test(start_paused = true)]
    async fn an_overview_reads_only_the_services_that_have_changed() {
        let bed = furnished(&["a", "b"]).await;
        assert_eq!(look(&bed, "public"), ["a", "b"]);
        // Sets a wrong time, which is there until the service is read again. Returns the time before.
        let falsify = |name: &str| {
            let mut kept = bed.naming.model().summaries.0.lock();
            let (services, _) = kept.namespaces.get_mut(&NamespaceId::public()).unwrap();
            let summary = services.get_mut(&ByName(service(name))).unwrap();
            summary.changed_ms.replace(7)
        };
        assert!(falsify("a") != Some(7) && falsify("b") != Some(7));
        bed.register(&bed.context(), &service("b"), "h:2", Kind::Ephemeral)
            .await;
        bed.register(&bed.context(), &service("c"), "h:1", Kind::Ephemeral)
            .await;
        assert_eq!(look(&bed, "public"), ["a", "b", "c"]);
        assert!(falsify("a") == Some(7) && falsify("b") != Some(7));
    }

    #[tokio::test(start_paused = true)]
    async fn a_service_that_is_not_listed_any_more_is_not_in_the_next_overview() {
        let bed = furnished(&["deleted", "emptied", "stays"]).await;
        assert_eq!(look(&bed, "public"), ["deleted", "emptied", "stays"]);
        let context = bed.context();
        for name in ["deleted", "emptied"] {
            bed.naming
                .deregister(&context, &service(name), &key("h:1"), Kind::Ephemeral)
                .await
                .unwrap();
        }
        bed.naming.delete_service(&context, &service("deleted")).await.unwrap();
        assert_eq!(look(&bed, "public"), ["emptied", "stays"]);
        // An empty service stays listed for a minute, and is removed up to ten seconds later.
        for _ in 0..15 {
            tokio::time::sleep(Duration::from_secs(5)).await;
            look(&bed, "public");
        }
        assert_eq!(look(&bed, "public"), ["stays"]);
    }

    #[tokio::test(start_paused = true)]
    async fn namespaces_at_which_nobody_looks_use_no_memory() {
        let bed = furnished(&["a"]).await;
        let kept = || {
            let kept = bed.naming.model().summaries.0.lock();
            (kept.namespaces.len(), kept.changed.is_some())
        };
        assert_eq!(kept(), (0, false));
        look(&bed, "public");
        look(&bed, "unknown");
        assert_eq!(kept(), (1, true));
        // Twice as long as between two sweeps, and a little more.
        tokio::time::sleep(Duration::from_secs(21)).await;
        assert_eq!(kept(), (0, false));
    }
}
