//! The snapshot file: a copy of the store on disk, for a restart of the whole cluster. It is read if no other member
//! has a newer state.
//!
//! A large store is written whole only now and then. In between, a second file gets the records that have changed since. Its name
//! is the checksum of the first file, so it is never combined with another one.
//!
//! A damaged file is ignored completely. So it is read twice: first to check it, then to merge it.

use super::batch::BatchBuilder;
use super::batch_file::{self, Error};
use super::node::{Node, SavedFiles, WholeFile};
use crate::metrics;
use crate::store::merge::Incoming;
use crate::store::record::{Record, key_hash};
use crate::time::ms;
use muster_membership::REGISTERED_AGAIN_AFTER;
use muster_model::ServiceKey;
use std::collections::HashSet;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// A change after a quiet time is saved within this time. Subscribers have it already, and a power failure would take them back (G7).
const CHECK_EVERY: Duration = Duration::from_millis(100);
/// The pause after a write is so many times as long as the write, because Raft needs the same disk.
const PAUSE_FACTOR: u32 = 50;
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(5);
pub(crate) const FILE: &str = "ephemeral.warm";
const CHANGES_END: &str = ".changes.warm";
/// Writing a file costs about as much as this many records in it.
const FILE_COST: usize = 500;
/// Members pass on the age of the last beat, so each message makes it seem later. A restored instance must still seem older than
/// [`Node::follows_since`] at every member. Otherwise it would count as one that fell silent afterwards, and its removal could be held.
const RESTORED_AGE_MS: u64 = 2_000;

/// What a node takes from its file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum RestoreScope {
    /// All records. Each instance gets a full lease when the node is ready.
    Everything,
    /// As `Everything`, but no instance of a service that has a living provider in the store.
    UnservedServices,
}

pub(crate) async fn run(node: Arc<Node>) {
    let clock = node.store.hybrid.clock();
    let mut pause = Duration::ZERO;
    loop {
        let wait = match pause.is_zero() {
            true => clock.tick(CHECK_EVERY),
            false => tokio::time::sleep(pause),
        };
        tokio::select! {
            () = node.tasks.shutdown().begun() => return,
            () = wait => {}
        }
        let began = clock.now();
        pause = match write(&node).await {
            Outcome::Unchanged => Duration::ZERO,
            Outcome::Written => ((clock.now() - began) * PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX),
            Outcome::NotWritten => PAUSE_MAX,
        };
    }
}

pub(crate) enum Outcome {
    Unchanged,
    Written,
    /// The write has failed, or the node keeps no file.
    NotWritten,
}

/// Writes a file if the store has changed since the last time.
pub(crate) async fn write(node: &Arc<Node>) -> Outcome {
    let Some(dir) = node.config.snapshot_dir.clone() else {
        return Outcome::NotWritten;
    };
    // The lock goes along, because the work goes on if the caller stops waiting.
    let mut saved = node.saved.clone().lock_owned().await;
    let writes = node.store.writes();
    if !node.is_ready() || writes == saved.writes {
        return Outcome::Unchanged;
    }
    let node = node.clone();
    let written = muster_runtime::blocking(move || {
        let whole = Some(write_cheaper(&node, &dir, saved.whole.take())?);
        *saved = SavedFiles { writes, whole };
        Ok(())
    })
    .await;
    match written.unwrap_or_else(|panicked| Err(Error::Io(panicked.into()))) {
        Ok(()) => {
            metrics::SNAPSHOTS_WRITTEN.inc();
            Outcome::Written
        }
        Err(error) => {
            warn("could not write the snapshot file of the ephemeral store", &error);
            Outcome::NotWritten
        }
    }
}

/// Writes only the changes, until these files together have cost as much as one with all records.
fn write_cheaper(node: &Node, dir: &Path, whole: Option<WholeFile>) -> Result<WholeFile, Error> {
    if let Some(mut whole) = whole
        && let Some(mut unsaved) = node.store.unsaved()
    {
        whole.cost_of_changes += FILE_COST + unsaved.len();
        if whole.cost_of_changes < node.store.capacity.instances() + node.store.capacity.tombstones() {
            unsaved.sort_by_cached_key(|record| record.position());
            write_records(node, dir, &changes_file(whole.checksum), unsaved.iter())?;
            return Ok(whole);
        }
    }
    write_file(node, dir)
}

fn write_records<'a>(
    node: &Node,
    dir: &Path,
    name: &str,
    mut records: impl Iterator<Item = &'a Arc<Record>>,
) -> Result<u64, Error> {
    let batches = std::iter::repeat_with(|| BatchBuilder::of(&mut records, node.clock.now()));
    batch_file::write(
        &*node.disk,
        dir,
        name,
        batches.take_while(|builder| !builder.is_empty()),
    )
}

fn changes_file(checksum: u64) -> String {
    format!("{checksum:016x}{CHANGES_END}")
}

/// Writes all records.
pub(crate) fn write_file(node: &Node, dir: &Path) -> Result<WholeFile, Error> {
    node.store.mark_saved();
    let checksum = write_records(node, dir, FILE, node.store.in_order().iter().map(|(_, record)| record))?;
    for name in node.disk.list(dir)?.iter().filter(|name| name.ends_with(CHANGES_END)) {
        node.disk.remove(&dir.join(name))?;
    }
    Ok(WholeFile {
        checksum,
        cost_of_changes: 0,
    })
}

/// Reads the file if there is a valid one.
pub(crate) async fn read(node: &Arc<Node>, wanted: RestoreScope) {
    let Some(dir) = node.config.snapshot_dir.clone() else {
        return;
    };
    let reading = node.clone();
    let read = muster_runtime::blocking(move || read_file(&reading, &dir.join(FILE), wanted)).await;
    match read.unwrap_or_else(|panicked| Err(Error::Io(panicked.into()))) {
        Ok(()) => {
            let instances = node.store.capacity.instances();
            tracing::info!(instances, "read the snapshot file of the ephemeral store");
        }
        Err(Error::Io(error)) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => warn("ignored the snapshot file of the ephemeral store", &error),
    }
}

fn warn(message: &'static str, error: &Error) {
    metrics::SNAPSHOTS_FAILED.inc();
    tracing::warn!(error = error.to_string(), "{message}");
}

/// Reads the file with all records, and its changes.
pub(crate) fn read_file(node: &Node, path: &Path, wanted: RestoreScope) -> Result<(), Error> {
    let check = |path: &Path| {
        batch_file::read(&*node.disk, path, |batch| {
            Ok(batch.parse(node.clock.now()).map(drop)?)
        })
    };
    let changes = path.with_file_name(changes_file(check(path)?));
    let served = match wanted {
        RestoreScope::UnservedServices => served_services(node),
        RestoreScope::Everything => HashSet::new(),
    };
    // The older state of a record is left out: with its new lease, it would refute a removal.
    let mut changed = HashSet::new();
    match check(&changes) {
        Ok(_) => merge_file(node, &changes, &served, |hash| changed.insert(hash))?,
        Err(Error::Io(error)) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => warn("ignored the last changes of the ephemeral store", &error),
    }
    merge_file(node, path, &served, |hash| !changed.contains(&hash))
}

/// Returns the services with an instance whose client was seen lately.
fn served_services(node: &Node) -> HashSet<ServiceKey> {
    let since = node.clock.now().minus_ms(ms(REGISTERED_AGAIN_AFTER));
    let records = node.store.in_order().into_iter().map(|(_, record)| record);
    let living = records.filter(|record| record.is_listed() && record.lease.last_seen() > since);
    living.map(|record| record.service.clone()).collect()
}

fn merge_file(
    node: &Node,
    path: &Path,
    served: &HashSet<ServiceKey>,
    mut is_taken: impl FnMut(u64) -> bool,
) -> Result<(), Error> {
    batch_file::read(&*node.disk, path, |batch| {
        let now = node.clock.now();
        let mut incoming = batch.parse(now)?;
        incoming.retain(|record: &Incoming| is_taken(key_hash(&record.service, &record.key)));
        incoming.retain(|record| record.state.is_tombstone() || !served.contains(&record.service));
        for record in incoming.iter_mut().filter(|record| !record.state.is_tombstone()) {
            record.seen = now.minus_ms(RESTORED_AGE_MS);
        }
        node.merge_all(incoming, node.clock.instant());
        Ok(())
    })
    .map(drop)
}
