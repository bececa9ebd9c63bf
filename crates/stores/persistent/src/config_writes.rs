//! Writes configurations: with history at feature level 3, and below it as the second release does.

use crate::command::Action;
use crate::key_values::{Condition, KeyValues, Transaction, Write};
use crate::proto::{ConfigChange, ConfigPut, ConfigRecord, ConfigWrite};
use crate::{Persistent, Rejection, WriteError, level};
use muster_consensus::Level;
use prost::Message;
use std::sync::Arc;
use std::time::Instant;

/// The longest content that the second release stores.
const LEVEL_2_CONTENT_BYTES_MAX: usize = 1_000_000;

impl ConfigChange {
    /// Whether the second release cannot serve the result.
    fn needs_level_3(&self) -> bool {
        self.annotation.is_some()
            || self.put.as_ref().is_some_and(|put| {
                self.gray.is_some()
                    || !self.name.is_ascii()
                    || put.content.len() > LEVEL_2_CONTENT_BYTES_MAX
                    || put.data_key.as_ref().is_some_and(|key| !key.is_empty())
            })
    }

    /// Returns the change without the details that the second release ignores.
    fn at_level_2(&self) -> Self {
        let put = self.put.clone().map(|put| ConfigPut {
            usage: None,
            effect: None,
            schema: None,
            ..put
        });
        Self { put, ..self.clone() }
    }
}

impl Persistent {
    /// Returns the key-value table as this member knows it now. Later writes do not change the returned value.
    pub fn table(&self) -> Arc<KeyValues> {
        self.store().key_values()
    }

    /// Whether writes of configurations keep a history. They do from feature level 3 on.
    pub fn keeps_config_history(&self) -> bool {
        self.certain_level() >= Level::THIRD
    }

    /// Whether this cluster has certainly never had a configuration with this name, as far as this member knows.
    pub fn has_never_had_config(&self, name: &str) -> bool {
        self.certain_level() >= Level::FOURTH && self.table().has_never_had(name)
    }

    /// How many bytes of different configurations can be replaced now, so that a history with this budget keeps them all.
    pub fn config_history_room(&self, budget: u64) -> u64 {
        // Below level 6, the history reserves nothing for small versions.
        if self.certain_level() < Level::SIXTH {
            return budget;
        }
        self.table().history_room(budget)
    }

    /// Whether a write can have a note without raising the feature level.
    pub fn keeps_config_notes(&self) -> bool {
        self.certain_level() >= Level::FOURTH
    }

    /// Applies all changes of `write`, or none. Returns whether anything has changed. It raises the feature level to 3 only for
    /// a configuration that the second release cannot serve, and to 4 only for a note. Below level 4 it drops other annotations.
    ///
    /// # Errors
    /// [`WriteError`], including [`Rejection::ConditionFailed`].
    pub async fn configure(&self, mut write: ConfigWrite, deadline: Instant) -> Result<bool, WriteError> {
        if self.certain_level() < Level::FOURTH {
            for change in &mut write.changes {
                change.annotation.take_if(|annotation| annotation.note.is_empty());
            }
        }
        let needs_level_3 = write.changes.iter().any(ConfigChange::needs_level_3);
        while !needs_level_3 && !self.keeps_config_history() {
            // Boxed, because it is rare, and would enlarge the future of every write.
            if let Some(changed) = Box::pin(self.configure_at_level_2(&write, deadline)).await? {
                return Ok(changed);
            }
        }
        let (_, changed) = self.answered(Action::Configure(write), deadline).await?;
        Ok(changed)
    }

    /// Returns `None` if another write came in between, or the level has risen.
    async fn configure_at_level_2(&self, write: &ConfigWrite, deadline: Instant) -> Result<Option<bool>, WriteError> {
        self.read_barrier(deadline).await?;
        let table = self.table();
        if level::recorded(&table) >= Level::THIRD {
            return Ok(None);
        }
        if !write.changes.iter().all(|change| table.allows(change)) {
            return Err(Rejection::ConditionFailed.into());
        }
        let transaction = transaction(&table, write);
        if transaction.writes.is_empty() {
            return Ok(Some(false));
        }
        match self.transact(transaction, deadline).await {
            Err(WriteError::Rejected(Rejection::ConditionFailed)) => Ok(None),
            written => written.map(|_| Some(true)),
        }
    }
}

/// Returns the transaction of level 2 that has the effect of `write` on `table`, without history.
fn transaction(table: &KeyValues, write: &ConfigWrite) -> Transaction {
    let untouched = |key: String| Condition {
        revision: table.get(&key).map(|held| held.revision),
        key,
    };
    let mut transaction = Transaction::default();
    // After the level has risen, it would replace a version without keeping it.
    transaction.conditions.push(untouched(level::KEY.to_owned()));
    for change in write.changes.iter().map(ConfigChange::at_level_2) {
        let key = change.key();
        let value = match table.changed_record(&change) {
            Some(record) => Some(of_level_2(write.signed(record)).encode_to_vec().into()),
            None if change.put.is_none() && table.get(&key).is_some() => None,
            None => continue,
        };
        if change.expect.is_some() {
            transaction.conditions.push(untouched(key.clone()));
        }
        transaction.writes.push(Write { key, value });
    }
    transaction
}

/// Returns the fields that the second release knows.
fn of_level_2(record: ConfigRecord) -> ConfigRecord {
    ConfigRecord {
        content: record.content,
        md5: record.md5,
        format: record.format,
        app: record.app,
        description: record.description,
        tags: record.tags,
        created_ms: record.created_ms,
        modified_ms: record.modified_ms,
        ..ConfigRecord::default()
    }
}
