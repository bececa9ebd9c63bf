//! Remembers how far a login has imported a folder into each group. The history cannot tell, because an import may change nothing.

use crate::writing::commit::author_of;
use crate::{Error, Import, Store, WriteMode};
use muster_access::Context;
use muster_config_files::md5_of;
use muster_persistent::{IMPORTS, ImportRecord, KeyValues, Transaction, Write};
use prost::Message;
use std::collections::BTreeSet;

/// Beyond that number, the oldest records go. Their folders then count as never imported.
const RECORDS_MAX: usize = 5_000;

impl Store {
    /// Returns the newest record of the caller's folder in the groups of an import.
    pub(crate) fn last_import(&self, context: &Context, table: &KeyValues, import: Import<'_>) -> ImportRecord {
        let keys = self.record_keys(context, import);
        let newest = keys
            .iter()
            .filter_map(|key| table.get(key))
            .max_by_key(|it| it.revision);
        newest.map_or_default(|it| ImportRecord::decode(&*it.value).unwrap_or_default())
    }

    /// Notes an import that has been applied. A proposal is none, and its author need not have the permission to write.
    pub(crate) async fn record_import(&self, context: &Context, import: Import<'_>) -> Result<(), Error> {
        let Some(options) = self.options().filter(|it| it.mode != WriteMode::Propose) else {
            return Ok(());
        };
        let table = self.persistent().table();
        let last = self.last_import(context, &table, import);
        // An import that replaces anything, as with `--revert`, starts anew.
        let latest = if import.files.is_empty() { 0 } else { last.committed };
        let is_current = options.exported > 0 && options.committed >= latest;
        let record = ImportRecord {
            // A commit with a wrong date must not stop all later ones.
            committed: options.committed.min(self.clock().wall_ms() / 1_000).max(latest),
            exported: if is_current { options.exported } else { last.exported },
        };
        let (value, mut keys) = (record.encode_to_vec(), self.record_keys(context, import));
        keys.retain(|key| table.get(key).is_none_or(|held| held.value != value));
        if keys.is_empty() {
            return Ok(());
        }
        let mut writes = removals(&table, keys.len());
        writes.extend(keys.into_iter().map(|key| Write {
            key,
            value: Some(value.clone().into()),
        }));
        let conditions = Vec::new();
        self.persistent()
            .transact(Transaction { conditions, writes }, context.deadline)
            .await?;
        Ok(())
    }

    /// There are none unless the source is a folder.
    fn record_keys(&self, context: &Context, import: Import<'_>) -> BTreeSet<String> {
        let Some(folder) = self.options().map(|it| &it.folder).filter(|it| !it.is_empty()) else {
            return BTreeSet::new();
        };
        let login = md5_of(author_of(&context.caller.principal, None).as_bytes());
        let keys = import.items.iter().map(|(key, _)| key);
        keys.map(|key| format!("{IMPORTS}{}/{}/{folder}/{login}", key.namespace, key.group))
            .collect()
    }
}

/// Returns the writes that make room for further records.
fn removals(table: &KeyValues, further: usize) -> Vec<Write> {
    let mut records = Vec::from_iter(table.starting_with(IMPORTS));
    records.sort_by_key(|(_, held)| held.revision);
    records.truncate((records.len() + further).saturating_sub(RECORDS_MAX));
    let keys = records.into_iter().map(|(key, _)| key.to_string());
    keys.map(|key| Write { key, value: None }).collect()
}
