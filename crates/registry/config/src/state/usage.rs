//! How many configurations there are, how large they are, and how many there may be.

use crate::Error;
use crate::metrics::{CONFIG_BYTES, CONFIG_ENTRIES};
use muster_persistent::config_name;
use std::collections::HashMap;
use std::sync::Arc;

/// Limits of the store.
#[derive(Clone, Debug)]
pub struct Limits {
    /// Longest content of one configuration.
    pub content_bytes_max: usize,
    /// Most configurations. A gray version counts as one.
    pub entries_max: usize,
    /// Largest size of all configurations together, with their keys.
    pub bytes_max: usize,
    /// Most configurations of one namespace.
    pub namespace_entries_max: usize,
    /// Largest size of the configurations of one namespace.
    pub namespace_bytes_max: usize,
    /// Largest size of the history of all configurations.
    pub history_bytes_max: usize,
    /// Most configurations that clients of this node listen to, counted for each client.
    pub listened_max: usize,
    /// Whether configurations may be published in namespaces with relaxed ids.
    pub relaxed_names: bool,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            // The longest form that Nacos's web server accepts.
            content_bytes_max: 2 << 20,
            entries_max: 250_000,
            bytes_max: 512 << 20,
            // Half, so that one namespace cannot fill the store.
            namespace_entries_max: 125_000,
            namespace_bytes_max: 256 << 20,
            history_bytes_max: 64 << 20,
            // About 400 MB. Dubbo listens to three configurations for each service that it calls.
            listened_max: 2_000_000,
            relaxed_names: false,
        }
    }
}

impl Limits {
    /// Returns the limits for an administrator. They are a tenth higher, so that nobody who fills the store can keep a repair out.
    pub(crate) fn with_reserve(&self) -> Self {
        let raised = |max: usize| max.saturating_add(max.div_ceil(10));
        Self {
            entries_max: raised(self.entries_max),
            bytes_max: raised(self.bytes_max),
            namespace_entries_max: raised(self.namespace_entries_max),
            namespace_bytes_max: raised(self.namespace_bytes_max),
            ..self.clone()
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct Amount {
    entries: usize,
    bytes: usize,
}

impl Amount {
    /// Adds `growth`. The error names the limit that is exceeded then.
    fn grow(&mut self, growth: Amount, max: Amount) -> Result<(), String> {
        self.entries += growth.entries;
        self.bytes += growth.bytes;
        // Above the limit of the number, the configurations that exist can still be changed.
        if growth.entries > 0 && self.entries > max.entries {
            return Err(format!("{} configurations", max.entries));
        }
        if self.bytes > max.bytes {
            return Err(format!("{} bytes of configurations", max.bytes));
        }
        Ok(())
    }
}

/// The namespace of the version at this key of the table.
fn namespace_of(path: &str) -> Option<&str> {
    config_name(path)?.split('/').next()
}

/// The size of each configuration, and their sums.
#[derive(Default)]
pub(crate) struct Usage {
    sizes: HashMap<Arc<str>, usize>,
    namespaces: HashMap<Box<str>, Amount>,
    all: Amount,
}

impl Usage {
    /// See [`Store::utilization`](crate::Store::utilization). Of the namespaces, the fullest counts.
    pub(crate) fn utilization(&self, limits: &Limits) -> [(&'static str, usize, usize); 4] {
        let most = |of: fn(&Amount) -> usize| self.namespaces.values().map(of).max().unwrap_or(0);
        [
            ("config_store.entries_max", self.all.entries, limits.entries_max),
            ("config_store.bytes_max", self.all.bytes, limits.bytes_max),
            (
                "config_store.namespace_entries_max",
                most(|it| it.entries),
                limits.namespace_entries_max,
            ),
            (
                "config_store.namespace_bytes_max",
                most(|it| it.bytes),
                limits.namespace_bytes_max,
            ),
        ]
    }

    /// Sets the size of the configuration at `path`. `None` if it does not exist.
    pub(crate) fn set(&mut self, path: &Arc<str>, bytes: Option<usize>) {
        let Some(namespace) = namespace_of(path) else { return };
        let held = match bytes {
            Some(bytes) => self.sizes.insert(Arc::clone(path), bytes),
            None => self.sizes.remove(path),
        };
        let of_namespace = self.namespaces.entry(namespace.into()).or_default();
        for amount in [&mut self.all, of_namespace] {
            if let Some(held) = held {
                amount.entries -= 1;
                amount.bytes -= held;
            }
            if let Some(bytes) = bytes {
                amount.entries += 1;
                amount.bytes += bytes;
            }
        }
        if of_namespace.entries == 0 {
            self.namespaces.remove(namespace);
        }
        CONFIG_ENTRIES.set(self.all.entries as i64);
        CONFIG_BYTES.set(self.all.bytes as i64);
    }

    /// Checks that the versions at these keys of the table may have these sizes. One that does not grow is always allowed.
    ///
    /// # Errors
    /// [`Error::Full`] names the limit.
    pub(crate) fn check(&self, sizes: &[(String, usize)], limits: &Limits) -> Result<(), Error> {
        let cluster_max = Amount {
            entries: limits.entries_max,
            bytes: limits.bytes_max,
        };
        let namespace_max = Amount {
            entries: limits.namespace_entries_max,
            bytes: limits.namespace_bytes_max,
        };
        // The amounts as they would be after the versions so far, because versions that are written together count together.
        let mut of_cluster = self.all;
        let mut of_namespaces = HashMap::new();
        for (path, bytes) in sizes {
            let growth = self.growth(path, *bytes);
            if growth.bytes == 0 {
                continue;
            }
            let Some(namespace) = namespace_of(path) else {
                continue;
            };
            let stored = self.namespaces.get(namespace).copied().unwrap_or_default();
            let of_namespace = of_namespaces.entry(namespace).or_insert(stored);
            if let Err(limit) = of_namespace.grow(growth, namespace_max) {
                let text = format!("namespace {namespace} has reached its limit of {limit}");
                return Err(Error::Full(text));
            }
            if let Err(limit) = of_cluster.grow(growth, cluster_max) {
                return Err(Error::Full(format!("the cluster has reached its limit of {limit}")));
            }
        }
        Ok(())
    }

    /// What is added if the version at `path` gets this size. One that shrinks makes no room for the others of its write.
    fn growth(&self, path: &str, bytes: usize) -> Amount {
        match self.sizes.get(path) {
            Some(stored) => Amount {
                entries: 0,
                bytes: bytes.saturating_sub(*stored),
            },
            None => Amount { entries: 1, bytes },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const LIMITS: Limits = Limits {
        relaxed_names: false,
        content_bytes_max: 100,
        entries_max: 3,
        bytes_max: 100,
        namespace_entries_max: 2,
        namespace_bytes_max: 70,
        history_bytes_max: 0,
        listened_max: 0,
    };

    fn check(usage: &Usage, namespace: &str, id: &str, bytes: usize) -> Result<(), String> {
        let path = format!("config/{namespace}/g/{id}");
        usage
            .check(&[(path, bytes)], &LIMITS)
            .map_err(|error| error.to_string())
    }

    fn set(usage: &mut Usage, namespace: &str, id: &str, bytes: Option<usize>) {
        usage.set(&format!("config/{namespace}/g/{id}").into(), bytes);
    }

    #[test]
    fn number_and_size_are_limited_for_each_namespace_and_for_all() {
        let mut usage = Usage::default();
        set(&mut usage, "a", "1", Some(30));
        set(&mut usage, "a", "2", Some(30));
        let number = "namespace a has reached its limit of 2 configurations";
        assert_eq!(check(&usage, "a", "3", 1), Err(number.to_owned()));
        let size = "namespace a has reached its limit of 70 bytes of configurations";
        assert_eq!(check(&usage, "a", "1", 41), Err(size.to_owned()));
        assert_eq!(check(&usage, "a", "1", 40), Ok(()));
        let size = "the cluster has reached its limit of 100 bytes of configurations";
        assert_eq!(check(&usage, "b", "1", 41), Err(size.to_owned()));
        set(&mut usage, "b", "1", Some(1));
        let number = "the cluster has reached its limit of 3 configurations";
        assert_eq!(check(&usage, "c", "1", 1), Err(number.to_owned()));
        set(&mut usage, "a", "2", None);
        assert_eq!(check(&usage, "c", "1", 1), Ok(()));
    }

    #[test]
    fn configurations_that_are_written_together_count_together() {
        let sizes = ["config/a/g/1", "config-gray/a/g/1/beta"].map(|path| (path.to_owned(), 36));
        assert!(Usage::default().check(&sizes[..1], &LIMITS).is_ok());
        assert!(Usage::default().check(&sizes, &LIMITS).is_err());
    }

    #[test]
    fn the_defaults_hold_100_000_configurations_of_2_kb_in_one_namespace() {
        // 400 bytes for the key and the details.
        let size = |number| (format!("config/a/g/{number}"), 2_048 + 400);
        let sizes: Vec<_> = (0..100_000).map(size).collect();
        assert_eq!(Usage::default().check(&sizes, &Limits::default()), Ok(()));
    }

    #[test]
    fn a_store_above_its_limit_accepts_changes_that_do_not_grow() {
        let mut usage = Usage::default();
        set(&mut usage, "a", "1", Some(500));
        assert_eq!(check(&usage, "a", "1", 500), Ok(()));
        assert!(check(&usage, "a", "1", 501).is_err());
    }

    proptest! {
        #[test]
        fn the_sums_are_those_of_the_sizes(writes in proptest::collection::vec((0..3_u8, 0..4_u8, proptest::option::of(0..50_usize)), 0..40)) {
            let mut usage = Usage::default();
            for (namespace, id, bytes) in writes {
                set(&mut usage, &namespace.to_string(), &id.to_string(), bytes);
            }
            let sum = Amount { entries: usage.sizes.len(), bytes: usage.sizes.values().sum() };
            prop_assert_eq!(usage.all, sum);
            let entries: usize = usage.namespaces.values().map(|amount| amount.entries).sum();
            prop_assert_eq!(entries, sum.entries);
            prop_assert!(usage.namespaces.values().all(|amount| amount.entries > 0));
        }
    }
}
