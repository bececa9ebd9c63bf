//! Tells which configurations exist, for clients that watch their names.

use crate::Store;
use muster_model::ConfigKey;
use muster_persistent::{KeysChanged, Lagged, Persistent, config_name};
use std::sync::Arc;
use tokio::sync::broadcast::{self, error::RecvError};

/// The configurations that are written or removed.
pub struct KeyEvents {
    persistent: Persistent,
    batches: broadcast::Receiver<KeysChanged>,
    /// The last batch, and how many of its keys are reported.
    batch: Arc<[Arc<str>]>,
    reported: usize,
}

impl Store {
    /// Returns the events from now on. They are not filtered by permission.
    pub fn watch_keys(&self) -> KeyEvents {
        KeyEvents {
            persistent: self.persistent().clone(),
            batches: self.persistent().watch_keys(),
            batch: Arc::default(),
            reported: 0,
        }
    }
}

impl KeyEvents {
    /// Waits for a write. Returns its key, and whether the configuration exists now. `None` when the node stops. Dropping the future
    /// loses no event.
    pub async fn next(&mut self) -> Option<Result<(ConfigKey, bool), Lagged>> {
        loop {
            while let Some(path) = self.batch.get(self.reported) {
                self.reported += 1;
                if let Some(name) = config_name(path)
                    && let Some(key) = ConfigKey::from_name(name)
                {
                    return Some(Ok((key, self.persistent.table().config(name).is_some())));
                }
            }
            match self.batches.recv().await {
                Ok(KeysChanged::These(batch)) => (self.batch, self.reported) = (batch, 0),
                Ok(KeysChanged::All) | Err(RecvError::Lagged(_)) => return Some(Err(Lagged)),
                Err(RecvError::Closed) => return None,
            }
        }
    }
}
