//! Reads and changes records in the replicated key-value table.

use crate::AccountError;
use muster_persistent::{Condition, Persistent, Rejection, Transaction, Write, WriteError};
use prost::Message;
use std::time::Instant;

/// Returns a record as this member knows it.
pub(crate) fn read<R: Message + Default>(persistent: &Persistent, key: &str) -> Option<R> {
    decode(key, &persistent.value(key)?.value)
}

/// Returns all records whose keys start with `prefix`, with the rest of the key.
pub(crate) fn list<R: Message + Default>(persistent: &Persistent, prefix: &str) -> Vec<(String, R)> {
    let held = persistent.values(prefix).into_iter();
    let records = held.filter_map(|(key, held)| Some((key[prefix.len()..].to_owned(), decode(&key, &held.value)?)));
    records.collect()
}

/// A record that cannot be read grants nothing.
fn decode<R: Message + Default>(key: &str, value: &[u8]) -> Option<R> {
    R::decode(value)
        .inspect_err(|error| tracing::error!(key, %error, "a record of access control cannot be read"))
        .ok()
}

/// A transaction that is being prepared. It is written only if all records that it has read are still the same.
pub(crate) struct Draft<'a> {
    pub(crate) persistent: &'a Persistent,
    transaction: Transaction,
}

impl Draft<'_> {
    pub(crate) fn read<R: Message + Default>(&mut self, key: &str) -> Option<R> {
        decode(key, &self.read_bytes(key)?)
    }

    pub(crate) fn read_bytes(&mut self, key: &str) -> Option<Vec<u8>> {
        let held = self.persistent.value(key);
        self.transaction.conditions.push(Condition {
            key: key.to_owned(),
            revision: held.as_ref().map(|held| held.revision),
        });
        Some(held?.value.to_vec())
    }

    pub(crate) fn put(&mut self, key: String, record: &impl Message) {
        self.put_bytes(key, record.encode_to_vec());
    }

    pub(crate) fn put_bytes(&mut self, key: String, bytes: Vec<u8>) {
        let value = Some(bytes.into());
        self.transaction.writes.push(Write { key, value });
    }

    pub(crate) fn delete(&mut self, key: String) {
        self.transaction.writes.push(Write { key, value: None });
    }
}

/// Writes what `plan` drafts. Plans again if another write comes in between. When this returns, this member shows the change.
pub(crate) async fn change<T>(
    persistent: &Persistent,
    deadline: Instant,
    plan: impl Fn(&mut Draft<'_>) -> Result<T, AccountError>,
) -> Result<T, AccountError> {
    loop {
        persistent.request_barrier(deadline).await?;
        let mut draft = Draft {
            persistent,
            transaction: Transaction::default(),
        };
        let planned = plan(&mut draft)?;
        if draft.transaction.writes.is_empty() {
            return Ok(planned);
        }
        match persistent.transact(draft.transaction, deadline).await {
            Err(WriteError::Rejected(Rejection::ConditionFailed)) => {}
            written => {
                written?;
                // The change is committed, whether this member learns it in time or not.
                let _ = persistent.read_barrier(deadline).await;
                return Ok(planned);
            }
        }
    }
}
