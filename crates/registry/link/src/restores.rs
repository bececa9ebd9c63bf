//! Keeps a restore in muster from reaching Nacos. While it runs, nothing is copied to Nacos. Afterwards, all that differs from its merge
//! base waits for a person.

use crate::configs::{self, Digests};
use crate::merge::{LossRisk, Question, StoredBase};
use crate::node::{Node, RESTORES};
use crate::queue::each;
use crate::{Error, accounts, betas, decisions, record, stored};
use muster_model::ConfigKey;
use muster_persistent::{Transaction, Write};
use std::time::Instant;

/// For the last writes of a restore, and for clocks that differ.
const MARGIN_MS: u64 = 60_000;
/// The reader stores questions at the same time, and of two writes to a merge base, one fails.
const TRIES: usize = 3;

async fn write(node: &Node, key: &str, value: Option<String>) -> Result<(), Error> {
    let (key, value) = (key.to_owned(), value.map(Into::into));
    let transaction = Transaction {
        conditions: Vec::new(),
        writes: vec![Write { key, value }],
    };
    let written = node.parts.persistent.transact(transaction, node.deadline()).await;
    written.map(drop).map_err(Error::failed)
}

/// Announces a restore that ends by `deadline`. Returns the key for [`end`], or `None` if there is no link.
pub(crate) async fn begin(node: &Node, deadline: Instant) -> Result<Option<String>, Error> {
    let persistent = &node.parts.persistent;
    // Without a leader, the restore reports that itself.
    let _ = persistent.read_barrier(node.deadline()).await;
    if persistent.value(record::KEY).is_none() {
        return Ok(None);
    }
    let left_ms = deadline.saturating_duration_since(node.now()).as_millis() as u64;
    let (key, until_ms) = (
        format!("{RESTORES}{}", node.members().id().0),
        node.parts.clock.wall_ms() + left_ms + MARGIN_MS,
    );
    write(node, &key, Some(until_ms.to_string())).await?;
    Ok(Some(key))
}

pub(crate) async fn end(node: &Node, key: &str) -> Result<(), Error> {
    for _ in 1..TRIES {
        if try_to_end(node, key).await.is_ok() {
            return Ok(());
        }
    }
    try_to_end(node, key).await
}

async fn try_to_end(node: &Node, key: &str) -> Result<(), Error> {
    let persistent = &node.parts.persistent;
    persistent.read_barrier(node.deadline()).await.map_err(Error::failed)?;
    let Some(begun) = persistent.value(key).map(|it| it.revision) else {
        return Ok(());
    };
    let mut asking = Vec::new();
    let mut compare = |stored: StoredBase, own: Option<String>, base: Option<String>| {
        if own != base && stored.base.question.is_none() {
            let (doubt, sides, keep) = (LossRisk::Restored, [own, base], None);
            asking.push(async move { decisions::ask(node, &stored, Question { doubt, sides, keep }).await });
        }
    };
    let (store, context) = (&node.parts.configs, node.context());
    let keys: Vec<_> = persistent
        .table()
        .config_names("")
        .into_iter()
        .filter_map(ConfigKey::from_name)
        .collect();
    for key in keys {
        let own = store
            .query(&context, &key)
            .map_err(Error::failed)?
            .as_ref()
            .map(Digests::of_entry);
        let stored = StoredBase::read(persistent, format!("{}{key}", configs::START));
        let base = Digests::joined(Digests::of_base(&stored.base, [own.as_ref(), None]).as_ref());
        if own.is_some() {
            compare(stored, Digests::joined(own.as_ref()), base);
        }
        let grays = store.grays(&context, &key).map_err(Error::failed)?;
        if let Some(beta) = grays.into_iter().find(|it| it.is_beta() && it.revision > begun) {
            let stored = StoredBase::read(persistent, format!("{}{key}", betas::START));
            let base = stored.base.digest.clone();
            compare(stored, Some(beta.md5), base);
        }
    }
    for (service, instance) in node.persistent_instances() {
        let stored = StoredBase::read(persistent, stored::base_name(&service, &instance.key));
        let base = stored.base.digest.clone();
        compare(stored, Some(stored::digest(&instance)), base);
    }
    for (service, own) in persistent.services() {
        let stored = StoredBase::read(persistent, format!("{}{}", stored::SETTINGS, stored::name_of(&service)));
        let base = stored.base.digest.clone();
        compare(stored, stored::settings_digest(&own.settings), base);
    }
    accounts::restored(node, begun).await?;
    each(asking).await.into_iter().collect::<Result<(), _>>()?;
    write(node, key, None).await
}

/// Ends the restores whose members have not done so in time.
pub(crate) async fn end_overdue(node: &Node) -> Result<(), Error> {
    for (key, stored) in node.parts.persistent.values(RESTORES) {
        let until_ms: u64 = serde_json::from_slice(&stored.value).unwrap_or_default();
        if node.parts.clock.wall_ms() > until_ms {
            end(node, &key).await?;
        }
    }
    Ok(())
}
