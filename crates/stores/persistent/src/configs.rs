//! Configurations in the key-value table, and the rules by which a write keeps their history (docs/adr/022-configurations.md).
//!
//! ```text
//! config/NAME                  the main content          NAME is namespace/group/id
//! config-gray/NAME/GRAY        a gray version
//! config-history/NAME/NUMBER   a version that was replaced or removed, or the record of a removal
//! config-number/SLOT           the highest number that the history has dropped, of all names with this hash
//! ```
//! A write moves the value that it replaces into the history. So no content is stored twice.

use crate::key_values::{CONFIGS, GRAYS, HISTORY, KeyValue, KeyValues, NotWritten};
use crate::old_logs::{self, OldRules};
use crate::proto::{
    ConfigAnnotation, ConfigBase, ConfigChange, ConfigCopy, ConfigPut, ConfigRecord, ConfigWrite, config_change::Expect,
};
use muster_consensus::Level;
use prost::Message;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Most rows in the history of one configuration. All members must use the same limit.
const ROWS_MAX: usize = 100;
/// One configuration gets at most this part of the budget, so that a program that writes often does not displace all others.
const SHARES: u64 = 8;
/// More than the record of a removal usually takes from the budget, with its key, author and note.
const REMOVAL_BYTES: u64 = 1 << 10;
/// Most gray versions of one configuration, as in Nacos. All members must use the same limit.
pub const GRAYS_MAX: usize = 10;
/// The start of the keys that keep a number from being used again. From feature level 4.
pub(crate) const NUMBERS: &str = "config-number/";
/// Names share this many of those keys, so removed configurations do not fill the memory. Names that share one may skip numbers.
const NUMBER_SLOTS: u32 = 1 << 16;

/// A version of a configuration.
#[derive(Clone, PartialEq, Debug)]
pub struct StoredConfig {
    /// Its content shares the bytes of the table.
    pub record: ConfigRecord,
    /// The revision of its key.
    pub revision: u64,
}

impl StoredConfig {
    pub(crate) fn decode(stored: &KeyValue) -> Option<Self> {
        let mut record = ConfigRecord::decode(stored.value.clone()).ok()?;
        // Records of level 2 have no number.
        record.version = record.version.max(1);
        let revision = stored.revision;
        Some(Self { record, revision })
    }
}

impl ConfigChange {
    /// The key of the table that it writes.
    pub fn key(&self) -> String {
        match &self.gray {
            Some(gray) => format!("{GRAYS}{}/{}", self.name, gray.name),
            None => format!("{CONFIGS}{}", self.name),
        }
    }

    /// Only a restore names a base itself.
    fn annotation_with(&self, base: Option<ConfigBase>) -> Option<ConfigAnnotation> {
        let mut annotation = self.annotation.clone()?;
        annotation.base = annotation.base.or(base);
        Some(annotation)
    }
}

impl ConfigPut {
    /// Returns `base` with the fields that this sets.
    fn over(&self, base: ConfigRecord) -> ConfigRecord {
        let or = |new: &Option<String>, held: String| new.clone().unwrap_or(held);
        // The key belongs to the content that it has encrypted.
        let held_key = if base.md5 == self.md5 {
            base.data_key
        } else {
            String::new()
        };
        ConfigRecord {
            content: self.content.clone(),
            md5: self.md5.clone(),
            format: Some(or(&self.format, base.format))
                .filter(|format| !format.is_empty())
                .unwrap_or_else(|| "text".to_owned()),
            app: or(&self.app, base.app),
            description: or(&self.description, base.description),
            tags: or(&self.tags, base.tags),
            usage: or(&self.usage, base.usage),
            effect: or(&self.effect, base.effect),
            schema: or(&self.schema, base.schema),
            data_key: or(&self.data_key, held_key),
            ..base
        }
    }
}

/// The name of the configuration that a key of the table belongs to. `None` for the history and for records of other crates.
pub fn config_name(key: &str) -> Option<&str> {
    let of_gray = || Some(key.strip_prefix(GRAYS)?.rsplit_once('/')?.0);
    key.strip_prefix(CONFIGS).or_else(of_gray)
}

pub(crate) fn history_key(name: &str, version: u64) -> String {
    format!("{HISTORY}{name}/{version:012}")
}

/// Returns the name and the number in a key of the history.
pub(crate) fn split_history_key(key: &str) -> Option<(&str, u64)> {
    let (name, number) = key.strip_prefix(HISTORY)?.rsplit_once('/')?;
    Some((name, number.parse().ok()?))
}

fn number_key(name: &str) -> String {
    format!("{NUMBERS}{}", crc32fast::hash(name.as_bytes()) % NUMBER_SLOTS)
}

impl KeyValues {
    /// Returns the main content of a configuration.
    pub fn config(&self, name: &str) -> Option<StoredConfig> {
        StoredConfig::decode(self.get(&format!("{CONFIGS}{name}"))?)
    }

    /// Returns the gray versions of a configuration, sorted by name.
    pub fn gray_configs(&self, name: &str) -> Vec<StoredConfig> {
        self.decode_all(&format!("{GRAYS}{name}/"))
    }

    /// Returns the history of a configuration, oldest first.
    pub fn config_history(&self, name: &str) -> Vec<StoredConfig> {
        self.decode_all(&format!("{HISTORY}{name}/"))
    }

    fn decode_all(&self, prefix: &str) -> Vec<StoredConfig> {
        let found = self.starting_with(prefix);
        found.filter_map(|(_, stored)| StoredConfig::decode(stored)).collect()
    }

    /// Returns the sorted names of the configurations that start with `start` and have a main content.
    pub fn config_names(&self, start: &str) -> Vec<&str> {
        let prefix = format!("{CONFIGS}{start}");
        let found = self.starting_with(&prefix);
        found.map(|(key, _)| &key[CONFIGS.len()..]).collect()
    }

    /// Returns the names of the configurations that start with `start`, and have gray versions but no main content.
    pub fn gray_only_names(&self, start: &str) -> BTreeSet<&str> {
        let prefix = format!("{GRAYS}{start}");
        let names = self.starting_with(&prefix).filter_map(|(key, _)| config_name(key));
        names
            .filter(|name| self.get(&format!("{CONFIGS}{name}")).is_none())
            .collect()
    }

    /// Returns the namespaces that have a main content. Reads one key of each.
    pub fn config_namespaces(&self) -> impl Iterator<Item = &str> {
        self.namespaces_below(CONFIGS)
    }

    fn namespaces_below(&self, prefix: &'static str) -> impl Iterator<Item = &str> {
        let first_from = move |start: &str| {
            let key = self.first_key_from(&format!("{prefix}{start}"))?;
            Some(key.strip_prefix(prefix)?.split_once('/')?.0)
        };
        // `0` is the character after `/`.
        std::iter::successors(first_from(""), move |namespace| first_from(&format!("{namespace}0")))
    }

    /// Returns name and revision of all main contents, sorted.
    pub fn config_revisions(&self) -> impl Iterator<Item = (&str, u64)> {
        self.starting_with(CONFIGS)
            .map(|(key, stored)| (&key[CONFIGS.len()..], stored.revision))
    }

    /// Returns the names of the configurations that start with `start` and have a history.
    pub fn config_names_in_history(&self, start: &str) -> Vec<&str> {
        let prefix = format!("{HISTORY}{start}");
        let rows = self.starting_with(&prefix);
        let mut names: Vec<_> = rows
            .filter_map(|(key, _)| Some(key[HISTORY.len()..].rsplit_once('/')?.0))
            .collect();
        names.dedup();
        names
    }

    /// Whether a configuration that starts with `start` has a main content or a history.
    pub fn has_configs_or_history(&self, start: &str) -> bool {
        self.has_prefix(&format!("{CONFIGS}{start}")) || self.has_prefix(&format!("{HISTORY}{start}"))
    }

    /// Returns the namespaces that have a history. Reads one key of each.
    pub fn namespaces_in_history(&self) -> impl Iterator<Item = &str> {
        self.namespaces_below(HISTORY)
    }

    /// How many bytes of different configurations of a namespace can be replaced, so that a history with this budget keeps them all.
    pub(crate) fn history_room(&self, budget: u64, namespace: &str, level: Level) -> u64 {
        match OldRules::at(level).has_no_fair_shares {
            true => self.history_index().room_of_all(budget),
            false => self.history_index().room(budget, namespace),
        }
    }

    /// The most that the deletion of a configuration takes from the budget of the history: each version, and the record of its removal.
    pub fn history_bytes_if_deleted(&self, name: &str) -> u64 {
        let (main, grays) = (format!("{CONFIGS}{name}"), format!("{GRAYS}{name}/"));
        let grays = self.starting_with(&grays).map(|(key, stored)| (&**key, stored));
        let versions = self.get(&main).map(|stored| (&*main, stored)).into_iter().chain(grays);
        versions
            .map(|(key, stored)| stored.history_bytes_if_replaced(key) + REMOVAL_BYTES)
            .sum()
    }

    /// What the last write of a deleted configuration has put into the history. 0 if it was before `since_ms`.
    pub fn history_bytes_of_deletion(&self, name: &str, since_ms: u64) -> u64 {
        let folder = format!("{HISTORY}{name}");
        let removal = self.last_in(&folder).and_then(StoredConfig::decode);
        let Some(removal) = removal.filter(|it| it.record.modified_ms >= since_ms) else {
            return 0;
        };
        let prefix = folder + "/";
        let rows = self
            .starting_with(&prefix)
            .filter(|(_, row)| row.revision == removal.revision);
        rows.map(|(key, row)| row.history_bytes(key)).sum()
    }

    /// Whether a configuration has a main content or a gray version.
    pub fn has_config(&self, name: &str) -> bool {
        self.get(&format!("{CONFIGS}{name}")).is_some() || self.has_prefix(&format!("{GRAYS}{name}/"))
    }

    pub fn has_history(&self, name: &str) -> bool {
        self.has_prefix(&format!("{HISTORY}{name}/"))
    }

    /// Whether a configuration has certainly never existed. Only from feature level 4 on does each removal leave a trace.
    pub(crate) fn has_never_had(&self, name: &str) -> bool {
        self.last_number(name) == 0
    }

    fn has_prefix(&self, prefix: &str) -> bool {
        self.starting_with(prefix).next().is_some()
    }

    /// Returns key and value of all main contents and gray versions.
    pub fn current_configs(&self) -> impl Iterator<Item = (&Arc<str>, &KeyValue)> {
        self.starting_with(CONFIGS).chain(self.starting_with(GRAYS))
    }

    /// Returns the current versions of a configuration, and the newest one of its history. Its last write is among them.
    pub fn newest_configs(&self, name: &str) -> impl Iterator<Item = StoredConfig> {
        let archived = self.last_in(&format!("{HISTORY}{name}")).and_then(StoredConfig::decode);
        let current = self.gray_configs(name).into_iter().chain(self.config(name));
        current.chain(archived)
    }

    /// Returns the highest number of the stored versions of a configuration. `None` if there is none, not even in the history.
    pub fn last_stored_number(&self, name: &str) -> Option<u64> {
        self.newest_configs(name).map(|stored| stored.record.version).max()
    }

    /// Returns the number above which a configuration has used none.
    pub(crate) fn last_number(&self, name: &str) -> u64 {
        let dropped = self.get(&number_key(name));
        let dropped = dropped.and_then(|held| str::from_utf8(&held.value).ok()?.parse().ok());
        self.last_stored_number(name).max(dropped).unwrap_or(0)
    }

    /// Whether `changes` add a gray version to a configuration that has no room for it.
    pub fn exceeds_grays(&self, changes: &[ConfigChange]) -> bool {
        let added = changes.iter().filter(|it| it.gray.is_some() && it.put.is_some());
        let added: BTreeSet<_> = added
            .map(ConfigChange::key)
            .filter(|key| self.get(key).is_none())
            .collect();
        added.iter().filter_map(|key| config_name(key)).any(|name| {
            let prefix = format!("{GRAYS}{name}/");
            let new = added.range(prefix.clone()..).take_while(|key| key.starts_with(&prefix));
            self.starting_with(&prefix).count() + new.count() > GRAYS_MAX
        })
    }

    fn held(&self, change: &ConfigChange) -> Option<StoredConfig> {
        StoredConfig::decode(self.get(&change.key())?)
    }

    /// Whether the version that `change` writes is as it expects.
    pub fn allows(&self, change: &ConfigChange) -> bool {
        match &change.expect {
            None => true,
            Some(Expect::Absent(_)) => self.held(change).is_none(),
            Some(Expect::Md5(md5)) => self.held(change).is_none_or(|held| held.record.md5 == *md5),
            Some(Expect::Revision(revision)) => self.held(change).is_some_and(|held| held.revision == *revision),
        }
    }

    /// Returns the record that `change` stores, without its number, time and author. `None` if it removes, or changes nothing.
    pub fn changed_record(&self, change: &ConfigChange) -> Option<ConfigRecord> {
        let put = change.put.as_ref()?;
        let Some(StoredConfig { record: held, .. }) = self.held(change) else {
            // A new gray version starts with the details of the main content.
            let main = change.gray.as_ref().and_then(|_| self.config(&change.name));
            let main = main.map(|main| main.record).unwrap_or_default();
            let base = change.gray.as_ref().map(|_| ConfigBase {
                version: main.version,
                md5: main.md5.clone(),
            });
            return Some(ConfigRecord {
                gray: change.gray.clone(),
                replaces: 0,
                annotation: change.annotation_with(base),
                ..put.over(main)
            });
        };
        let record = ConfigRecord {
            gray: change.gray.clone(),
            ..put.over(held.clone())
        };
        (record != held).then_some(ConfigRecord {
            replaces: held.version,
            annotation: change.annotation_with(held.annotation.and_then(|held| held.base)),
            ..record
        })
    }

    /// Applies all changes of a write, or none. Returns the keys that it has changed.
    pub(crate) fn configure(
        &mut self,
        write: &ConfigWrite,
        index: u64,
        level: Level,
    ) -> Result<Vec<Arc<str>>, NotWritten> {
        let old = OldRules::at(level);
        self.check_guard(write.guard.as_ref(), old)?;
        if !write.changes.iter().all(|change| self.allows(change)) {
            return Err(NotWritten::ConditionFailed);
        }
        if !old.has_no_gray_limit && self.exceeds_grays(&write.changes) {
            return Err(NotWritten::TooManyGrays);
        }
        let changed = self.apply_guard(write.guard.as_ref(), index)?;
        let mut writer = Writer {
            table: self,
            write,
            index,
            old,
            changed,
        };
        write.changes.iter().for_each(|change| writer.apply(change));
        Ok(writer.finish())
    }

    /// Adds the records of `copy` whose keys are free. Returns the keys that it has changed.
    pub(crate) fn copy_configs(
        &mut self,
        copy: ConfigCopy,
        index: u64,
        level: Level,
    ) -> Result<Vec<Arc<str>>, NotWritten> {
        if copy
            .last_numbers
            .iter()
            .any(|(name, last)| self.last_number(name) != *last)
        {
            return Err(NotWritten::ConditionFailed);
        }
        let write = ConfigWrite {
            history_bytes_max: copy.history_bytes_max,
            ..ConfigWrite::default()
        };
        let mut writer = Writer {
            table: self,
            write: &write,
            index,
            old: OldRules {
                reuses_numbers: false,
                ..OldRules::at(level)
            },
            changed: Vec::new(),
        };
        for record in copy.records {
            if writer.table.get(&record.key).is_none() {
                writer.put(record.key, record.value);
            }
        }
        Ok(writer.finish())
    }
}

impl ConfigWrite {
    /// Adds time, author and review to a record.
    pub(crate) fn signed(&self, mut record: ConfigRecord) -> ConfigRecord {
        if record.replaces == 0 {
            record.created_ms = self.at_ms;
            record.creator.clone_from(&self.author);
            record.creator_source.clone_from(&self.source);
        }
        ConfigRecord {
            modified_ms: self.at_ms,
            author: self.author.clone(),
            source: self.source.clone(),
            review: self.review.clone(),
            ..record
        }
    }
}

/// Applies one [`ConfigWrite`].
struct Writer<'a> {
    table: &'a mut KeyValues,
    write: &'a ConfigWrite,
    index: u64,
    old: OldRules,
    changed: Vec<Arc<str>>,
}

impl Writer<'_> {
    fn apply(&mut self, change: &ConfigChange) {
        let (name, changed_before) = (&change.name, self.changed.len());
        if let Some(record) = self.table.changed_record(change) {
            let record = self.numbered(name, record);
            let key = change.key();
            self.archive(name, &key);
            self.put(key, record.encode_to_vec().into());
        } else if change.put.is_none() {
            if change.gray.is_none() {
                let prefix = format!("{GRAYS}{name}/");
                let grays: Vec<_> = self.table.starting_with(&prefix).map(|(key, _)| key.clone()).collect();
                grays.iter().for_each(|key| self.remove_version(change, key));
            }
            self.remove_version(change, &change.key());
        }
        if self.changed.len() > changed_before {
            self.prune(name);
        }
    }

    fn remove_version(&mut self, change: &ConfigChange, key: &str) {
        let name = &change.name;
        let Some(StoredConfig { record: held, .. }) = self.archive(name, key) else {
            return;
        };
        let removal = ConfigRecord {
            removed: true,
            replaces: held.version,
            created_ms: held.created_ms,
            format: held.format,
            app: held.app,
            gray: held.gray,
            annotation: change.annotation_with(None),
            ..ConfigRecord::default()
        };
        let removal = self.numbered(name, removal);
        self.remove(key.into());
        self.put(history_key(name, removal.version), removal.encode_to_vec().into());
    }

    /// Signs a record, and gives it the next number of its configuration.
    fn numbered(&self, name: &str, record: ConfigRecord) -> ConfigRecord {
        self.write.signed(ConfigRecord {
            version: self.table.last_number(name).saturating_add(1),
            ..record
        })
    }

    /// Adds the value of `key` to the history, and returns it.
    fn archive(&mut self, name: &str, key: &str) -> Option<StoredConfig> {
        let stored = self.table.get(key)?.clone();
        let held = StoredConfig::decode(&stored)?;
        self.put(history_key(name, held.record.version), stored.value);
        Some(held)
    }

    /// Drops the oldest spare rows of a configuration that has more than its share.
    fn prune(&mut self, name: &str) {
        let share = self.write.history_bytes_max / SHARES;
        let fits = |count, bytes| count <= ROWS_MAX && bytes <= share;
        if self.old.prunes_by_age {
            let dropped = old_logs::rows_to_prune(self.table, name, self.index, fits);
            return dropped.into_iter().for_each(|key| self.remove(key));
        }
        let folder = format!("{HISTORY}{name}");
        while let Some(rows) = self.table.history_index().rows_in(&folder)
            && !fits(rows.count(), rows.bytes())
            && let Some(key) = rows.oldest_spare().cloned()
        {
            self.drop_row(&key);
        }
    }

    /// Drops rows until the history fits into the budget. Returns the keys that have changed.
    fn finish(mut self) -> Vec<Arc<str>> {
        while !self.changed.is_empty()
            && self.table.history_bytes() > self.write.history_bytes_max
            && let Some(key) = self.next_to_drop()
        {
            self.drop_row(&key);
        }
        self.changed
    }

    fn next_to_drop(&self) -> Option<Arc<str>> {
        let history = self.table.history_index();
        if self.old.prunes_by_age {
            return history.oldest().cloned();
        }
        if self.old.has_no_fair_shares {
            return history.next_of_all(self.write.history_bytes_max).cloned();
        }
        history.next_to_drop().cloned()
    }

    /// Removes a row of the history, and keeps its number from being used again.
    fn drop_row(&mut self, key: &Arc<str>) {
        self.remove(Arc::clone(key));
        if !self.old.reuses_numbers
            && let Some((name, number)) = split_history_key(key)
            && number > self.table.last_number(name)
        {
            self.put(number_key(name), number.to_string().into());
        }
    }

    fn put(&mut self, key: String, value: bytes::Bytes) {
        let (key, revision) = (Arc::<str>::from(key), self.index);
        self.table.insert(Arc::clone(&key), KeyValue { value, revision });
        self.changed.push(key);
    }

    fn remove(&mut self, key: Arc<str>) {
        self.table.remove(&key);
        self.changed.push(key);
    }
}
