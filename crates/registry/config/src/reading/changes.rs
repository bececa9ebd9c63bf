//! Follows the writes of configurations. There is no queue: the writes that wait are in the history.

use crate::reading::history::versions;
use crate::store::{reading, resource};
use crate::{Store, Version};
use muster_access::Context;
use muster_model::{ConfigKey, NamespaceId};
use muster_persistent::{KeysChanged, config_name};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::RecvError;

/// A version has the time of the member that took the request. It may be this much older than its arrival here.
const SKEW_MS: u64 = 60_000;
/// A batch ends after this many writes, with the last one of a configuration.
const BATCH: usize = 256;
/// How many configurations a search of the history holds at a time.
const SEARCHED_MAX: usize = 4_096;

/// Sorts writes, the newest first: the time, the name of the configuration, and the number of the version.
type Place<'a> = (Reverse<u64>, &'a str, Reverse<u64>);

/// The writes of configurations, those of each one in order. It checks no permissions: see [`Store::shows`].
pub struct Changes {
    store: Store,
    keys: Receiver<KeysChanged>,
    /// The start of the names of the wanted configurations.
    prefix: String,
    /// Older writes were returned, or are not wanted.
    since_ms: u64,
    /// The number and the time of the last write that was returned, for the configurations that were written lately.
    returned: HashMap<String, (u64, u64)>,
    /// When `returned` was cleaned up.
    cleaned_ms: u64,
    /// The configurations to look at, and whether each was certainly written.
    pending: BTreeMap<String, bool>,
    /// While the history is searched, the last name that was added to `pending`.
    searched: Option<String>,
    found: Vec<(ConfigKey, Version)>,
}

impl Store {
    /// Follows the configurations whose `NAMESPACE/GROUP/ID` starts with `prefix`. With `since_ms`, it begins with the writes from
    /// that time on that the history still has.
    pub fn watch_changes(&self, prefix: String, since_ms: Option<u64>) -> Changes {
        let now_ms = self.clock().wall_ms();
        Changes {
            store: self.clone(),
            keys: self.persistent().watch_keys(),
            prefix,
            since_ms: since_ms.unwrap_or(now_ms),
            returned: HashMap::new(),
            cleaned_ms: now_ms,
            pending: BTreeMap::new(),
            searched: since_ms.map(|_| String::new()),
            found: Vec::new(),
        }
    }

    /// Returns the latest writes in a namespace that the history has, the caller may read and `is_wanted` selects: newest first, and
    /// `count` at most. It reads the last write of each configuration of the namespace, and all histories if few writes are wanted.
    pub fn latest_writes(
        &self,
        context: &Context,
        namespace: &NamespaceId,
        count: usize,
        is_wanted: impl Fn(&ConfigKey, &Version) -> bool,
    ) -> Vec<(ConfigKey, Version)> {
        let (table, context) = (self.persistent().table(), reading(context));
        let visible = self.rights().visible(&context);
        let prefix = format!("{namespace}/");
        let mut names = BTreeSet::from_iter(table.config_names_in_history(&prefix));
        let current = table.current_configs().filter_map(|(path, _)| config_name(path));
        names.extend(current.filter(|name| name.starts_with(&prefix)));

        let mut written = Vec::new();
        for name in names {
            if let Some(key) = ConfigKey::from_name(name).filter(|key| visible.shows(resource(key))) {
                let last_ms = table.newest_configs(name).map(|it| it.record.modified_ms).max();
                written.extend(last_ms.map(|last_ms| (Reverse(last_ms), name, key)));
            }
        }
        written.sort();

        let mut writes: BTreeMap<Place<'_>, _> = BTreeMap::new();
        for (last_ms, name, key) in written {
            let oldest_ms = writes.last_key_value().map(|((time_ms, ..), _)| *time_ms);
            // No write of this configuration, or of those after it, is newer than one that is collected.
            if writes.len() == count && oldest_ms.is_none_or(|oldest_ms| oldest_ms.0 >= last_ms.0) {
                break;
            }
            for version in versions(&table, name).into_iter().filter(|it| is_wanted(&key, it)) {
                let place = (Reverse(version.entry.modified_ms), name, Reverse(version.entry.version));
                writes.insert(place, (key.clone(), version));
                if writes.len() > count {
                    writes.pop_last();
                }
            }
        }
        writes.into_values().collect()
    }
}

impl Changes {
    /// Waits for the next writes. Dropping the future loses none.
    pub async fn next(&mut self) -> Vec<(ConfigKey, Version)> {
        loop {
            while self.found.len() < BATCH
                && let Some((name, is_written)) = self.pending.pop_first()
            {
                self.look_at(name, is_written);
                tokio::task::coop::consume_budget().await;
            }
            if !self.found.is_empty() {
                return std::mem::take(&mut self.found);
            }
            match self.searched.take() {
                Some(after) => self.search(&after),
                None => self.wait().await,
            }
        }
    }

    fn look_at(&mut self, name: String, is_written: bool) {
        let Some(key) = ConfigKey::from_name(&name) else {
            return;
        };
        let mut new = versions(&self.store.persistent().table(), &name);
        let count = match self.returned.get(&name) {
            Some((last, _)) => new.partition_point(|version| version.entry.version > *last),
            None => {
                let oldest = new
                    .iter()
                    .rposition(|version| version.entry.modified_ms >= self.since_ms);
                oldest.map_or(usize::from(is_written), |index| index + 1)
            }
        };
        new.truncate(count);
        if let Some(newest) = new.first() {
            let time_ms = newest.entry.modified_ms.max(self.store.clock().wall_ms());
            self.returned.insert(name, (newest.entry.version, time_ms));
        }
        self.found
            .extend(new.into_iter().rev().map(|version| (key.clone(), version)));
    }

    fn search(&mut self, after: &str) {
        let table = self.store.persistent().table();
        let mut names = table.config_names_in_history(&self.prefix);
        names.extend(table.current_configs().filter_map(|(path, _)| config_name(path)));
        names.retain(|name| *name > after && name.starts_with(&self.prefix));
        names.sort();
        names.truncate(SEARCHED_MAX);
        self.searched = names.last().map(|name| (*name).to_owned());
        self.pending
            .extend(names.into_iter().map(|name| (name.to_owned(), false)));
    }

    async fn wait(&mut self) {
        let now_ms = self.store.clock().wall_ms();
        if self.keys.is_empty() && now_ms.abs_diff(self.cleaned_ms) >= SKEW_MS {
            (self.cleaned_ms, self.since_ms) = (now_ms, self.since_ms.max(now_ms.saturating_sub(SKEW_MS)));
            self.returned.retain(|_, (_, time_ms)| *time_ms >= self.since_ms);
        }
        match self.keys.recv().await {
            Ok(KeysChanged::These(paths)) => {
                let names = paths.iter().filter_map(|path| config_name(path));
                let wanted = names.filter(|name| name.starts_with(&self.prefix));
                self.pending.extend(wanted.map(|name| (name.to_owned(), true)));
            }
            Ok(KeysChanged::All) | Err(RecvError::Lagged(_)) => self.searched = Some(String::new()),
            // The store owns the sender.
            Err(RecvError::Closed) => std::future::pending().await,
        }
    }
}
