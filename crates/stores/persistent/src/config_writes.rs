//! Writes configurations, and answers questions about their history.

use crate::command::Action;
use crate::key_values::KeyValues;
use crate::proto::ConfigWrite;
use crate::{Persistent, WriteError};
use std::sync::Arc;
use std::time::Instant;

impl Persistent {
    /// Returns the key-value table as this member knows it now. Later writes do not change the returned value.
    pub fn table(&self) -> Arc<KeyValues> {
        self.store().key_values()
    }

    /// Whether this cluster has certainly never had a configuration with this name, as far as this member knows.
    pub fn has_never_had_config(&self, name: &str) -> bool {
        self.table().has_never_had(name)
    }

    /// How many bytes of different configurations of a namespace can be replaced now, so that a history with this budget keeps them all.
    pub fn config_history_room(&self, budget: u64, namespace: &str) -> u64 {
        let table = self.table();
        table.history_room(budget, namespace, crate::level::recorded(&table))
    }

    /// Applies all changes of `write`, or none. Returns whether anything has changed.
    ///
    /// # Errors
    /// [`WriteError`], including [`Rejection::ConditionFailed`](crate::Rejection::ConditionFailed).
    pub async fn configure(&self, write: ConfigWrite, deadline: Instant) -> Result<bool, WriteError> {
        let (_, changed) = self.answered(Action::Configure(write), deadline).await?;
        Ok(changed)
    }
}
