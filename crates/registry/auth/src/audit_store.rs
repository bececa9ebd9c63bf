//! Keeps the audit in the data folder, so that a restart does not lose it.
//!
//! The files are a copy of the entries in memory, and so have the same bound. An encrypted file cannot be appended to, so each is replaced
//! as a whole: [`ALL`] rarely, and [`RECENT`] with the entries that have changed since.
//!
//! Invariant: the two files together have every entry that was in memory at the last save. An entry keeps its number and its count only
//! grows, so the files can be merged whichever is newer.

use crate::audit::{Audit, AuditEntry, AuditEvent, AuditOrigin, List, Outcome};
use muster_model::{Bearer, External, ExternalSession, Principal};
use muster_runtime::{TaskKind, Tasks, blocking};
use muster_storage::Disk;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// A change of the storage key rewrites the files whose names end with `.audit`.
const ALL: &str = "all.audit";
const RECENT: &str = "recent.audit";
const DRAFT: &str = "draft";
/// The start of the names of the files with this member's entries, and of those with the copies from other members.
pub(crate) const OWN: &str = "";
pub(crate) const COPIES: &str = "copies-";
const FORMAT: u32 = 1;
/// With more changed entries, all entries are written again.
const RECENT_MAX: usize = 1_000;
/// The pause after a save is a second, and another one for each of these. So a flood of events leaves the disk to the Raft log.
const BYTES_PER_SECOND: usize = 512 << 10;
/// The free space that is left to the Raft log: this, or a sixteenth of a small disk.
const RESERVE_BYTES: u64 = 64 << 20;
const RETRY_AFTER: Duration = Duration::from_secs(10);

/// Loads the stored entries into `audit`, and starts the task that saves it.
pub(crate) async fn start(
    audit: Arc<Audit>,
    disk: Arc<dyn Disk>,
    folder: PathBuf,
    prefix: &'static str,
    tasks: &Tasks,
) {
    let Ok(mut store) = blocking(move || Store::open(audit, disk, folder, prefix)).await else {
        return;
    };
    let shutdown = tasks.shutdown().clone();
    tasks.spawn("audit store", TaskKind::Contained, async move {
        let mut pause = Duration::ZERO;
        loop {
            let due = async {
                tokio::time::sleep(pause).await;
                store.audit.changed.notified().await;
            };
            let is_last = tokio::select! {
                () = due => false,
                () = shutdown.begun() => true,
            };
            let Ok(saved) = blocking(move || (store.save_and_pace(), store)).await else {
                return;
            };
            if is_last {
                return;
            }
            (pause, store) = saved;
        }
    });
}

/// All calls block.
struct Store {
    audit: Arc<Audit>,
    disk: Arc<dyn Disk>,
    folder: PathBuf,
    prefix: &'static str,
    /// The files have all changes before this revision.
    saved_before: u64,
    /// [`ALL`] has all changes before this revision. `None` until this run has written it.
    all_before: Option<u64>,
}

impl Store {
    fn open(audit: Arc<Audit>, disk: Arc<dyn Disk>, folder: PathBuf, prefix: &'static str) -> Self {
        let mut store = Self {
            audit,
            disk,
            folder,
            prefix,
            saved_before: 0,
            all_before: None,
        };
        let mut records: Vec<_> = [ALL, RECENT]
            .into_iter()
            .flat_map(|name| store.read_or_set_aside(name))
            .collect();
        // Of two records of an entry, the map keeps the later one.
        records.sort_by_key(|record| record.count);
        let by_number: BTreeMap<_, _> = records.into_iter().map(|record| (record.number, record)).collect();
        store.saved_before = by_number.last_key_value().map_or(0, |(number, _)| number + 1);
        store.audit.restore(by_number.into_values().map(Record::into_entry));
        store
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.join(format!("{}{name}", self.prefix))
    }

    /// A damaged audit does not keep a node from serving.
    fn read_or_set_aside(&self, name: &str) -> Vec<Record> {
        match self.read(name) {
            Ok(records) => records,
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            Err(error) => {
                let file = self.path(name);
                let is_set_aside = self
                    .disk
                    .rename(&file, &self.path(&format!("unreadable-{name}")))
                    .is_ok();
                tracing::error!(%error, file = %file.display(), is_set_aside, "cannot read the audit of earlier runs");
                Vec::new()
            }
        }
    }

    fn read(&self, name: &str) -> io::Result<Vec<Record>> {
        let file = self.disk.open(&self.path(name))?;
        let mut bytes = vec![0; file.length()? as usize];
        file.read_at(0, &mut bytes)?;
        let content: Content = serde_json::from_slice(&bytes)?;
        if content.format > FORMAT {
            return Err(io::Error::other("a newer version has written it"));
        }
        Ok(content.entries)
    }

    /// Returns the pause before the next save.
    fn save_and_pace(&mut self) -> Duration {
        match self.save() {
            Ok(bytes) => Duration::from_secs(1 + (bytes / BYTES_PER_SECOND) as u64),
            Err(error) => {
                tracing::warn!(%error, "cannot store the audit; a restart would lose its newest events");
                self.audit.changed.notify_one();
                RETRY_AFTER
            }
        }
    }

    /// Returns the number of written bytes.
    fn save(&mut self) -> io::Result<usize> {
        // Read before the entries, so that an event in between is saved twice rather than never.
        let next = self.audit.next_revision();
        if next == self.saved_before {
            return Ok(0);
        }
        let recent = self.all_before.map(|revision| self.audit.changed_since(revision));
        let bytes = match recent {
            Some(recent) if recent.len() <= RECENT_MAX => self.replace(RECENT, recent)?,
            _ => {
                let bytes = self.replace(ALL, self.audit.changed_since(0))?;
                self.all_before = Some(next);
                self.remove(RECENT)?;
                bytes
            }
        };
        self.saved_before = next;
        Ok(bytes)
    }

    fn replace(&self, name: &str, entries: Vec<(List, AuditEntry)>) -> io::Result<usize> {
        let entries = entries.into_iter().map(Record::of).collect();
        let bytes = serde_json::to_vec(&Content {
            format: FORMAT,
            entries,
        })?;
        self.disk.create_folder(&self.folder)?;
        self.remove(DRAFT)?;
        let mut space = self.disk.space(&self.folder)?;
        space.free = space.free.saturating_sub(bytes.len() as u64);
        if space.is_below(RESERVE_BYTES, 16) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let draft = self.path(DRAFT);
        let file = self.disk.create(&draft)?;
        file.write_at(0, &bytes)?;
        file.sync()?;
        self.disk.rename(&draft, &self.path(name))?;
        self.disk.sync_folder(&self.folder)?;
        Ok(bytes.len())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        match self.disk.remove(&self.path(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }
}

#[derive(Deserialize, Serialize)]
struct Content {
    format: u32,
    entries: Vec<Record>,
}

#[derive(Deserialize, Serialize)]
pub(crate) struct Record {
    number: u64,
    list: List,
    first_ms: u64,
    last_ms: u64,
    count: u64,
    who: Who,
    source: Option<IpAddr>,
    action: String,
    resource: String,
    outcome: Outcome,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    origin: Option<AuditOrigin>,
}

impl Record {
    pub(crate) fn of((list, entry): (List, AuditEntry)) -> Self {
        Self {
            number: entry.number,
            list,
            first_ms: entry.first_ms,
            last_ms: entry.last_ms,
            count: entry.count,
            who: Who::of(&entry.event.principal),
            source: entry.event.source,
            action: entry.event.action,
            resource: entry.event.resource,
            outcome: entry.event.outcome,
            origin: entry.origin,
        }
    }

    pub(crate) fn into_entry(self) -> (List, AuditEntry) {
        let event = AuditEvent {
            principal: self.who.into_principal(),
            source: self.source,
            action: self.action,
            resource: self.resource,
            outcome: self.outcome,
        };
        let entry = AuditEntry {
            number: self.number,
            first_ms: self.first_ms,
            last_ms: self.last_ms,
            count: self.count,
            event,
            revision: self.number,
            origin: self.origin,
        };
        (self.list, entry)
    }
}

/// What [`Principal::with_any_token`] leaves of a principal.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
enum Who {
    Anonymous,
    User(String),
    Client(String),
    External {
        issuer: String,
        subject: String,
        name: Option<String>,
    },
    Bearer {
        subject: Box<Who>,
        client: String,
        scope: String,
    },
}

impl Who {
    fn of(principal: &Principal) -> Self {
        match principal {
            Principal::Anonymous => Who::Anonymous,
            Principal::User(name) => Who::User(name.to_string()),
            Principal::Login(login) => Who::User(login.user.to_string()),
            Principal::Client(id) => Who::Client(id.to_string()),
            Principal::External(external) => Who::External {
                issuer: external.issuer.to_string(),
                subject: external.subject.to_string(),
                name: external.session.as_ref().map(|session| session.name.to_string()),
            },
            Principal::Bearer(bearer) => Who::Bearer {
                subject: Box::new(Who::of(&bearer.subject)),
                client: bearer.client.to_string(),
                scope: bearer.scope.to_string(),
            },
        }
    }

    fn into_principal(self) -> Principal {
        match self {
            Who::Anonymous => Principal::Anonymous,
            Who::User(name) => Principal::User(name.into()),
            Who::Client(id) => Principal::Client(id.into()),
            Who::External { issuer, subject, name } => Principal::External(Arc::new(External {
                issuer: issuer.into(),
                subject: subject.into(),
                roles: Arc::default(),
                session: name.map(|name| ExternalSession {
                    name: name.into(),
                    token_id: "".into(),
                }),
            })),
            Who::Bearer { subject, client, scope } => Principal::Bearer(Arc::new(Bearer {
                subject: subject.into_principal(),
                client: client.into(),
                scope: scope.into(),
                token_id: "".into(),
                epoch: 0,
                password_set_ms: 0,
            })),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_storage::RealDisk;
    use std::fs;
    use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
    use tempfile::TempDir;

    /// As version 0.5.0 writes it.
    const FORMAT_1: &str = concat!(
        r#"{"format":1,"entries":[{"number":4,"list":"changes","first_ms":1,"last_ms":2,"count":3,"who":{"bearer":{"subject":"#,
        r#"{"external":{"issuer":"i","subject":"s","name":"Ann"}},"client":"c","scope":"read"}},"source":"10.0.0.1","action":"a","#,
        r#""resource":"r","outcome":"refused"}]}"#
    );

    fn open(folder: &TempDir) -> Store {
        Store::open(Arc::default(), Arc::new(RealDisk), folder.path().to_owned(), OWN)
    }

    fn event(number: u64) -> AuditEvent {
        AuditEvent {
            principal: Principal::User(format!("user-{}", number % 3).into()),
            source: None,
            action: "write".to_owned(),
            resource: (number % 7).to_string(),
            outcome: [Outcome::Done, Outcome::Refused][number as usize % 2],
        }
    }

    fn listed(audit: &Audit) -> Vec<(AuditEvent, [u64; 3])> {
        let all = audit.newest(usize::MAX, |_| true).into_iter();
        all.map(|it| (it.event, [it.first_ms, it.last_ms, it.count])).collect()
    }

    #[test]
    fn an_audit_with_random_restarts_lists_the_same_as_one_without() {
        for seed in 0..3 {
            let random = |step: u64| BuildHasherDefault::<DefaultHasher>::default().hash_one((seed, step));
            let folder = tempfile::tempdir().unwrap();
            let mut store = open(&folder);
            let model = Audit::default();
            let mut now_ms = 0;
            for round in 0..20 {
                let events = if round == 15 {
                    3 * RECENT_MAX as u64
                } else {
                    random(round) % 20
                };
                for _ in 0..events {
                    now_ms += 1;
                    model.record(List::Writes, event(random(now_ms)), now_ms);
                    store.audit.record(List::Writes, event(random(now_ms)), now_ms);
                }
                store.save().unwrap();
                let restarted = open(&folder);
                assert!(listed(&restarted.audit) == listed(&model), "seed {seed}, round {round}");
                if random(round) % 3 == 1 {
                    store = restarted;
                }
            }
        }
    }

    #[test]
    fn the_first_format_is_read_and_written_and_a_damaged_file_is_set_aside() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join(RECENT), FORMAT_1).unwrap();
        fs::write(folder.path().join(ALL), "damaged").unwrap();
        let store = open(&folder);
        store.replace(ALL, store.audit.changed_since(0)).unwrap();
        let read = |name| fs::read_to_string(folder.path().join(name)).unwrap();
        assert_eq!([read(ALL), read("unreadable-all.audit")], [FORMAT_1, "damaged"]);
    }

    #[test]
    fn an_event_from_before_the_loading_is_kept_too() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join(ALL), FORMAT_1).unwrap();
        let audit = Arc::new(Audit::default());
        audit.record(List::Changes, event(0), 9);
        Store::open(audit, Arc::new(RealDisk), folder.path().to_owned(), OWN)
            .save()
            .unwrap();
        assert_eq!(listed(&open(&folder).audit).len(), 2);
    }
}
