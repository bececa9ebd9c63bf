//! The latest changes of the registry. Clients ask for them after their first complete list.

use crate::entry::Entry;
use rpds::RedBlackTreeMapSync;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// The last change of each instance that has changed lately. A copy shares its memory with the original, so that each snapshot can
/// have one.
#[derive(Clone, Default)]
pub(crate) struct Changes {
    /// The oldest first.
    entries: RedBlackTreeMapSync<u64, Arc<Entry>>,
    /// By application and id.
    numbers: RedBlackTreeMapSync<(Arc<str>, String), u64>,
    last: u64,
}

/// Two entries are equal if they describe the same instance.
#[derive(Clone)]
pub(crate) struct Identity(pub(crate) Arc<Entry>);

impl Identity {
    fn parts(&self) -> (&str, &str) {
        (&self.0.app, &self.0.details.id)
    }
}

impl PartialEq for Identity {
    fn eq(&self, other: &Self) -> bool {
        self.parts() == other.parts()
    }
}

impl Eq for Identity {}

impl Hash for Identity {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.parts().hash(state);
    }
}

fn key_of(entry: &Entry) -> (Arc<str>, String) {
    (entry.app.clone(), entry.details.id.clone())
}

impl Changes {
    pub(crate) fn add(&mut self, entry: Arc<Entry>) {
        let identity = key_of(&entry);
        if let Some(number) = self.numbers.get(&identity) {
            self.entries.remove_mut(number);
        }
        self.last += 1;
        self.entries.insert_mut(self.last, entry);
        self.numbers.insert_mut(identity, self.last);
    }

    /// Forgets changes from before `oldest_ms`, and the oldest of more than `count_max`.
    pub(crate) fn forget(&mut self, oldest_ms: u64, count_max: usize) {
        while let Some((&number, entry)) = self.entries.first()
            && (entry.changed_ms < oldest_ms || self.entries.size() > count_max)
        {
            let identity = key_of(entry);
            self.entries.remove_mut(&number);
            self.numbers.remove_mut(&identity);
        }
    }

    /// Returns the changes of the applications whose names begin with `prefix`, the oldest first.
    pub(crate) fn starting_with(&self, prefix: &str) -> impl Iterator<Item = &Arc<Entry>> + use<'_> {
        let later = self.numbers.range((Arc::from(prefix), String::new())..);
        let mut numbers = Vec::from_iter(
            later
                .take_while(|((app, _), _)| app.starts_with(prefix))
                .map(|it| *it.1),
        );
        numbers.sort_unstable();
        numbers.into_iter().filter_map(|number| self.entries.get(&number))
    }

    /// The oldest first.
    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = &Arc<Entry>> {
        self.entries.values()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::{Host, Instance, InstanceKey, Kind, ServiceKey};

    fn entry(port: u16, changed_ms: u64) -> Arc<Entry> {
        let service = ServiceKey::parse("public", "DEFAULT_GROUP", "orders").unwrap();
        let key = InstanceKey::new(Host::parse("10.0.0.1").unwrap(), port);
        let instance = Arc::new(Instance::new(key, Kind::Ephemeral));
        Arc::new(Entry::new(&"ORDERS".into(), &service, &instance, changed_ms))
    }

    #[test]
    fn only_the_last_change_of_an_instance_is_kept_and_old_ones_are_forgotten() {
        let mut changes = Changes::default();
        for (port, changed_ms) in [(1, 10), (2, 20), (3, 30), (1, 40)] {
            changes.add(entry(port, changed_ms));
        }
        let times = |changes: &Changes| changes.iter().map(|entry| entry.changed_ms).collect::<Vec<_>>();
        assert_eq!(times(&changes), [20, 30, 40]);
        let before = changes.clone();
        changes.forget(30, 9);
        assert_eq!(times(&changes), [30, 40]);
        changes.forget(0, 1);
        assert_eq!(times(&changes), [40]);
        changes.add(entry(2, 50));
        assert_eq!(times(&changes), [40, 50]);
        assert_eq!(times(&before), [20, 30, 40]);
    }
}
