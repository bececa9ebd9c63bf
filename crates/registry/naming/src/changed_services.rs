//! Readers that keep a view of many services, and learn which of them have changed.

use crate::Naming;
use crate::change_readers::DirtyServices;
use crate::read_model::ReadModel;
use muster_model::{ServiceKey, ServiceSnapshot};
use parking_lot::Mutex;
use std::collections::HashSet;
use std::sync::{Arc, Weak};

/// Returns the lists of changed services, for a reader that keeps a view of many of them.
pub struct ChangedServices {
    changed: Arc<Mutex<DirtyServices>>,
    model: Weak<ReadModel>,
}

impl ChangedServices {
    pub fn is_empty(&self) -> bool {
        self.changed.lock().is_empty()
    }

    /// Returns the newest lists of the services that have changed since the last call. The first call and a call after very many
    /// changes return all services. They also return the services of `known` that no longer exist, with an empty list. `known`
    /// returns the services in the reader's view.
    ///
    /// Checks no permission, because the view is for many callers. Show each caller only what [`Naming::visible`] contains.
    pub fn take(&self, known: impl FnOnce() -> HashSet<ServiceKey>) -> Vec<Arc<ServiceSnapshot>> {
        let changed = self.changed.lock().take();
        let Some(model) = self.model.upgrade() else {
            return Vec::new();
        };
        let services = changed.unwrap_or_else(|| known().into_iter().chain(model.services_kept()).collect());
        services.iter().map(|service| model.snapshot(service)).collect()
    }
}

impl Naming {
    /// Starts to collect the services that change.
    pub fn changed_services(&self) -> ChangedServices {
        ChangedServices {
            changed: self.model().feeds.change_readers.follow(),
            model: Arc::downgrade(self.model()),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::testing::{Testbed, instance, service};
    use muster_model::Kind;

    #[tokio::test]
    async fn a_reader_gets_all_services_first_and_then_those_that_changed() {
        let bed = Testbed::start();
        let register = async |name: &str, address: &str| {
            let instance = instance(address, Kind::Ephemeral);
            let registered = bed.naming.register(&bed.context(), &service(name), instance).await;
            registered.unwrap();
        };
        register("a", "10.0.0.1:80").await;
        register("b", "10.0.0.1:80").await;
        let changed = bed.naming.changed_services();
        let take = || {
            let lists = changed.take(|| [service("gone")].into());
            let mut lists: Vec<_> = lists
                .iter()
                .map(|list| (list.key.name().to_string(), list.instances.len()))
                .collect();
            lists.sort();
            lists
        };
        let all = [("a".to_owned(), 1), ("b".to_owned(), 1), ("gone".to_owned(), 0)];
        assert_eq!(take(), all);
        assert!(changed.is_empty());
        register("b", "10.0.0.2:80").await;
        register("b", "10.0.0.3:80").await;
        assert_eq!(take(), [("b".to_owned(), 3)]);
        assert_eq!(take(), []);
    }
}
