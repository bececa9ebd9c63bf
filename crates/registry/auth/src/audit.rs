//! Remembers who has changed what, and who was refused.
//!
//! The newest events are in memory, and `audit_store` keeps them for the next start. With a file, each event is also written to it as one
//! line of JSON. Anybody can cause refusals, so the file gets few lines for many of them.

use crate::metrics::AUDIT_DROPPED;
use muster_model::Principal;
use muster_runtime::{Source, TaskKind, Tasks, blocking};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::cmp::Reverse;
use std::collections::{HashMap, HashSet, VecDeque};
use std::fs::OpenOptions;
use std::hash::BuildHasher;
use std::io::{self, Write};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use tokio::sync::{Notify, mpsc};

/// The most events in each list in memory.
const EVENTS_MAX: usize = 10_000;
/// The queues of each list.
const QUEUES: usize = 256;
/// The longest text of an event in bytes. Callers choose some of them.
const TEXT_BYTES_MAX: usize = 300;
/// The most lines that wait for the disk. Further ones are only in memory.
const LINES_MAX: usize = 10_000;
/// The most lines that are written at once.
const LINES_PER_WRITE: usize = 1_000;
/// The most lines for refusals of one sender in a minute. Otherwise, anybody could fill the disk.
const REFUSALS_WRITTEN_MAX: usize = 100;
const MINUTE_MS: u64 = 60_000;

/// How something ended.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    Done,
    Refused,
    /// Allowed, and will be refused when access control is enforced.
    Observed,
    /// Allowed, and failed for another reason, or nobody knows the outcome.
    Failed,
}

impl Outcome {
    pub fn as_str(self) -> &'static str {
        match self {
            Outcome::Done => "done",
            Outcome::Refused => "refused",
            Outcome::Observed => "observed",
            Outcome::Failed => "failed",
        }
    }
}

/// Something that a caller did or wanted to do. It never contains a secret.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct AuditEvent {
    pub principal: Principal,
    /// `None` if the node itself did it.
    pub source: Option<IpAddr>,
    /// What was done, such as `create user`, or the permission that was needed, such as `naming:write`.
    pub action: String,
    /// What it was done to.
    pub resource: String,
    pub outcome: Outcome,
}

/// An event with its time. Refusals that are equal are one entry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AuditEntry {
    /// Grows with each entry of this node.
    pub number: u64,
    pub first_ms: u64,
    pub last_ms: u64,
    pub count: u64,
    pub event: AuditEvent,
    /// The revision of the audit at which this entry has last changed.
    pub(crate) revision: u64,
    /// Only for the copy of another member's entry.
    pub origin: Option<AuditOrigin>,
}

/// The member that has recorded an entry, and the number that it has given it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Deserialize, Serialize)]
pub struct AuditOrigin {
    pub member: u64,
    pub number: u64,
}

impl AuditEntry {
    fn new(event: AuditEvent, number: u64, now_ms: u64) -> Self {
        Self {
            number,
            first_ms: now_ms,
            last_ms: now_ms,
            count: 1,
            event,
            revision: number,
            origin: None,
        }
    }
}

/// Where an event that is no refusal is kept. Many events in one list do not push out those of another.
#[derive(Clone, Copy, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum List {
    /// Changes of accounts and of the cluster.
    Changes,
    /// Changes of services, instances and configurations. Applications can make many of them.
    Writes,
    /// Logins and logouts of people. Every user can cause many of them.
    Sessions,
}

/// Entries of many senders. When there is no room, the longest queue loses its oldest entry. So nobody can push out the entries of
/// others.
///
/// This is stochastic fairness queueing: a hash of address and principal selects the queue of a sender. A few senders share one by chance.
struct FairList {
    queues: Vec<VecDeque<AuditEntry>>,
    len: usize,
}

impl Default for FairList {
    fn default() -> Self {
        Self {
            queues: vec![VecDeque::new(); QUEUES],
            len: 0,
        }
    }
}

impl FairList {
    /// Adds an entry to the queue with this index. Returns the entry that was dropped for it.
    fn push(&mut self, queue: usize, entry: AuditEntry) -> Option<AuditEntry> {
        let entries = &mut self.queues[queue];
        let place = match entry.origin {
            // Copies arrive in any order, and an old one must not push out a newer one.
            Some(_) => entries.partition_point(|held| held.first_ms <= entry.first_ms),
            None => entries.len(),
        };
        entries.insert(place, entry);
        if self.len < EVENTS_MAX {
            self.len += 1;
            return None;
        }
        let longest = self.queues.iter_mut().max_by_key(|queue| queue.len());
        longest.and_then(VecDeque::pop_front)
    }
}

#[derive(Default)]
struct Entries {
    changes: FairList,
    writes: FairList,
    sessions: FairList,
    /// Kept apart from the changes, because anybody can cause refusals.
    refusals: FairList,
    /// The number of the entry of each refusal.
    numbers: HashMap<AuditEvent, u64>,
    /// The origin and the time of each copy. A member whose folder was wiped gives its numbers again.
    copied: HashSet<(AuditOrigin, u64)>,
    /// For each queue of refusals, the last minute with a line in the file, and the number of lines in it.
    written: HashMap<usize, (u64, usize)>,
    /// Grows with each event. It is the revision of the next change, and the number of the next new entry.
    next: u64,
}

impl Entries {
    fn queue_of(&self, event: &AuditEvent) -> usize {
        let sender = (event.source.map(Source::from), &event.principal);
        self.numbers.hasher().hash_one(sender) as usize % QUEUES
    }

    /// All entries, in no order. The list of a refusal has no meaning.
    fn all(&self) -> impl Iterator<Item = (List, &AuditEntry)> {
        let lists = [
            (List::Changes, &self.changes),
            (List::Writes, &self.writes),
            (List::Sessions, &self.sessions),
            (List::Changes, &self.refusals),
        ];
        lists
            .into_iter()
            .flat_map(|(list, entries)| entries.queues.iter().flatten().map(move |entry| (list, entry)))
    }

    /// Adds an entry with its times and its count. Its number must be higher than all others.
    fn put_back(&mut self, list: List, entry: AuditEntry) {
        let queue = self.queue_of(&entry.event);
        self.next = entry.number + 1;
        self.copied.extend(entry.origin.map(|origin| (origin, entry.first_ms)));
        let list = match (entry.event.outcome, list) {
            (Outcome::Refused | Outcome::Observed, _) => {
                self.numbers.insert(entry.event.clone(), entry.number);
                &mut self.refusals
            }
            (_, List::Changes) => &mut self.changes,
            (_, List::Writes) => &mut self.writes,
            (_, List::Sessions) => &mut self.sessions,
        };
        if let Some(dropped) = list.push(queue, entry) {
            self.numbers.remove(&dropped.event);
            if let Some(origin) = dropped.origin {
                self.copied.remove(&(origin, dropped.first_ms));
            }
        }
    }

    /// Returns the entry of the event if the file gets a line for it.
    fn add(&mut self, event: AuditEvent, list: List, now_ms: u64) -> Option<&AuditEntry> {
        let queue = self.queue_of(&event);
        let list = match (event.outcome, list) {
            (Outcome::Refused | Outcome::Observed, _) => return self.refuse(event, queue, now_ms),
            (_, List::Changes) => &mut self.changes,
            (_, List::Writes) => &mut self.writes,
            (_, List::Sessions) => &mut self.sessions,
        };
        list.push(queue, AuditEntry::new(event, self.next, now_ms));
        self.next += 1;
        list.queues[queue].back()
    }

    /// As [`Entries::add`], for a refusal. Equal ones are counted in one entry, which gets a line for the first, the tenth, the hundredth of
    /// them, and so on.
    fn refuse(&mut self, event: AuditEvent, queue: usize, now_ms: u64) -> Option<&AuditEntry> {
        let known = self.numbers.get(&event).and_then(|number| {
            let found = self.refusals.queues[queue].binary_search_by_key(number, |entry| entry.number);
            found.ok()
        });
        if let Some(index) = known {
            let entry = &mut self.refusals.queues[queue][index];
            entry.last_ms = now_ms;
            entry.count += 1;
            entry.revision = self.next;
            self.next += 1;
        } else {
            self.numbers.insert(event.clone(), self.next);
            let dropped = self.refusals.push(queue, AuditEntry::new(event, self.next, now_ms));
            self.next += 1;
            if let Some(dropped) = dropped {
                self.numbers.remove(&dropped.event);
            }
        }
        let entries = &self.refusals.queues[queue];
        let entry = known.map_or_else(|| entries.back(), |index| entries.get(index))?;
        if entry.count != 10_u64.pow(entry.count.ilog10()) {
            return None;
        }
        let (minute, lines) = self.written.entry(queue).or_default();
        if *minute != now_ms / MINUTE_MS {
            (*minute, *lines) = (now_ms / MINUTE_MS, 0);
        }
        *lines += 1;
        (*lines <= REFUSALS_WRITTEN_MAX).then_some(entry)
    }
}

#[derive(Default)]
pub(crate) struct Audit {
    /// Notified after each event.
    pub(crate) changed: Notify,
    /// Notified after each event that the other members get.
    pub(crate) has_new_change: Notify,
    entries: Mutex<Entries>,
    lines: Option<mpsc::Sender<String>>,
}

impl Audit {
    /// Opens the file, if one is given, and starts the task that writes to it.
    pub(crate) fn open(file: Option<&Path>, tasks: &Tasks) -> io::Result<Self> {
        let lines = match file {
            Some(path) => {
                // Fails now if the file cannot be written.
                append(path, "")?;
                Some(write_lines(path.to_owned(), tasks))
            }
            None => None,
        };
        Ok(Self {
            lines,
            ..Self::default()
        })
    }

    /// Puts the entries of earlier runs before those of this one. `earlier` is sorted by number.
    pub(crate) fn restore(&self, earlier: impl IntoIterator<Item = (List, AuditEntry)>) {
        let mut entries = self.entries.lock();
        let of_this_run = std::mem::take(&mut *entries);
        for (list, entry) in earlier {
            entries.put_back(list, entry);
        }
        let mut later: Vec<_> = of_this_run.all().collect();
        later.sort_by_key(|(_, entry)| entry.number);
        for (list, entry) in later {
            let number = entries.next;
            entries.put_back(
                list,
                AuditEntry {
                    number,
                    revision: number,
                    ..entry.clone()
                },
            );
        }
    }

    /// The revision that the next event will get.
    pub(crate) fn next_revision(&self) -> u64 {
        self.entries.lock().next
    }

    /// Returns the entries that have changed at `revision` or later.
    pub(crate) fn changed_since(&self, revision: u64) -> Vec<(List, AuditEntry)> {
        let entries = self.entries.lock();
        let changed = entries.all().filter(|(_, entry)| entry.revision >= revision);
        changed.map(|(list, entry)| (list, entry.clone())).collect()
    }

    /// Returns the first `count` changes whose number is at least `from`. Refusals and logins are no changes.
    pub(crate) fn changes_from(&self, from: u64, count: usize) -> Vec<(List, AuditEntry)> {
        let entries = self.entries.lock();
        if from >= entries.next {
            return Vec::new();
        }
        let lists = [(List::Changes, &entries.changes), (List::Writes, &entries.writes)];
        let all = lists
            .iter()
            .flat_map(|(list, held)| held.queues.iter().flatten().map(|entry| (*list, entry)));
        let mut found: Vec<_> = all.filter(|(_, entry)| entry.number >= from).collect();
        found.sort_unstable_by_key(|(_, entry)| entry.number);
        found
            .into_iter()
            .take(count)
            .map(|(list, entry)| (list, entry.clone()))
            .collect()
    }

    /// Returns the number and the first time of each entry.
    pub(crate) fn keys(&self) -> HashSet<(u64, u64)> {
        let entries = self.entries.lock();
        entries.all().map(|(_, entry)| (entry.number, entry.first_ms)).collect()
    }

    /// Adds the entries of other members that it lacks.
    pub(crate) fn add_copies(&self, copies: impl IntoIterator<Item = (List, AuditEntry)>) {
        let mut entries = self.entries.lock();
        for (list, copy) in copies {
            if copy
                .origin
                .is_some_and(|origin| !entries.copied.contains(&(origin, copy.first_ms)))
            {
                let (number, revision) = (entries.next, entries.next);
                entries.put_back(
                    list,
                    AuditEntry {
                        number,
                        revision,
                        ..copy
                    },
                );
                self.changed.notify_one();
            }
        }
    }

    /// `list` does not matter for a refusal.
    pub(crate) fn record(&self, list: List, mut event: AuditEvent, now_ms: u64) {
        for text in [&mut event.action, &mut event.resource] {
            if text.len() > TEXT_BYTES_MAX {
                let end = (0..=TEXT_BYTES_MAX).rev().find(|end| text.is_char_boundary(*end));
                text.truncate(end.unwrap_or(0));
                // The path of a request can have 64 KB. Otherwise, strangers could fill the memory of the node with such events.
                text.shrink_to_fit();
            }
        }
        let mut entries = self.entries.lock();
        self.changed.notify_one();
        if !matches!(list, List::Sessions) && matches!(event.outcome, Outcome::Done | Outcome::Failed) {
            self.has_new_change.notify_one();
        }
        let Some(entry) = entries.add(event, list, now_ms) else {
            return;
        };
        if let Some(lines) = &self.lines
            && lines.try_send(line(entry)).is_err()
        {
            AUDIT_DROPPED.inc();
            tracing::warn!("the audit file is too slow, an event is missing in it");
        }
    }

    /// Returns the newest entries that `wanted` accepts, newest first. The last event of an entry counts.
    pub(crate) fn newest(&self, count: usize, wanted: impl Fn(&AuditEntry) -> bool) -> Vec<AuditEntry> {
        let entries = self.entries.lock();
        let all = entries.all().map(|(_, entry)| entry);
        let mut found: Vec<&AuditEntry> = all.filter(|entry| wanted(entry)).collect();
        let newest_first = |entry: &&AuditEntry| {
            Reverse((
                entry.last_ms,
                entry.origin.map_or((0, entry.number), |it| (it.member, it.number)),
            ))
        };
        if found.len() > count {
            // Open pages of the console ask every second, and sorting all entries takes longer.
            found.select_nth_unstable_by_key(count, newest_first);
            found.truncate(count);
        }
        found.sort_unstable_by_key(newest_first);
        found.into_iter().cloned().collect()
    }
}

fn line(entry: &AuditEntry) -> String {
    let AuditEntry {
        last_ms, count, event, ..
    } = entry;
    let line = json!({
        "time_ms": last_ms,
        "count": count,
        "principal": event.principal.with_name(),
        "source": event.source.map(|source| source.to_string()),
        "action": event.action,
        "resource": event.resource,
        "outcome": event.outcome.as_str(),
    });
    format!("{line}\n")
}

/// Opens the file for each write, so that an operator can move it away at any time.
fn append(path: &Path, text: &str) -> io::Result<()> {
    let mut file = OpenOptions::new().append(true).create(true).open(path)?;
    file.write_all(text.as_bytes())
}

fn write_lines(path: PathBuf, tasks: &Tasks) -> mpsc::Sender<String> {
    let (sender, mut receiver) = mpsc::channel(LINES_MAX);
    let shutdown = tasks.shutdown().clone();
    tasks.spawn("audit file", TaskKind::Contained, async move {
        let mut lines = Vec::new();
        loop {
            tokio::select! {
                biased;
                count = receiver.recv_many(&mut lines, LINES_PER_WRITE) => if count == 0 { return },
                () = shutdown.begun() => return,
            }
            let (path, text): (_, String) = (path.clone(), lines.concat());
            let count = lines.len() as u64;
            lines.clear();
            let Ok(written) = blocking(move || append(&path, &text)).await else {
                return;
            };
            if let Err(error) = written {
                AUDIT_DROPPED.inc_by(count);
                tracing::error!(%error, "cannot write to the audit file");
            }
        }
    });
    sender
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(resource: &str, outcome: Outcome) -> AuditEvent {
        AuditEvent {
            principal: Principal::Anonymous,
            source: Some("10.0.0.1".parse().unwrap()),
            action: "naming:write".to_owned(),
            resource: resource.to_owned(),
            outcome,
        }
    }

    #[test]
    fn equal_refusals_are_counted_and_changes_are_listed() {
        let audit = Audit::default();
        for now_ms in 1..=3 {
            audit.record(List::Changes, event("a", Outcome::Refused), now_ms);
            audit.record(List::Changes, event("b", Outcome::Done), now_ms);
        }
        let found = audit.newest(10, |_| true);
        let seen: Vec<_> = found
            .iter()
            .map(|it| (it.event.resource.as_str(), it.count, it.last_ms))
            .collect();
        assert_eq!(seen, [("b", 1, 3), ("a", 3, 3), ("b", 1, 2), ("b", 1, 1)]);
    }

    #[test]
    fn a_flood_of_refusals_drops_the_oldest_refusals_and_no_change() {
        let audit = Audit::default();
        audit.record(List::Changes, event("change", Outcome::Done), 1);
        for number in 0..EVENTS_MAX + 5 {
            audit.record(List::Changes, event(&number.to_string(), Outcome::Refused), 1);
        }
        audit.record(List::Changes, event("0", Outcome::Refused), 2);
        let found = audit.newest(usize::MAX, |_| true);
        assert_eq!(found.len(), EVENTS_MAX + 1);
        assert_eq!((found[0].event.resource.as_str(), found[0].count), ("0", 1));
        assert_eq!(found[EVENTS_MAX].event.resource, "change");
        assert_eq!(audit.entries.lock().numbers.len(), EVENTS_MAX);
    }

    #[test]
    fn a_flood_of_writes_or_logins_drops_no_other_change() {
        let audit = Audit::default();
        audit.record(List::Changes, event("user", Outcome::Done), 1);
        for list in [List::Writes, List::Sessions] {
            for _ in 0..EVENTS_MAX + 5 {
                audit.record(list, event("many", Outcome::Done), 1);
            }
        }
        let found = audit.newest(usize::MAX, |_| true);
        assert_eq!(found.len(), 2 * EVENTS_MAX + 1);
        assert_eq!(found[2 * EVENTS_MAX].event.resource, "user");
    }

    #[test]
    fn whoever_causes_many_events_pushes_out_their_own_and_not_those_of_others() {
        let audit = Audit::default();
        for outcome in [Outcome::Refused, Outcome::Failed] {
            for number in 0..50_u8 {
                let (mut of_user, mut from_elsewhere) = (event("kept", outcome), event("kept", outcome));
                of_user.principal = Principal::User(format!("user-{number}").into());
                from_elsewhere.source = Some([10, 0, 1, number].into());
                audit.record(List::Writes, of_user, 1);
                audit.record(List::Writes, from_elsewhere, 1);
            }
            for number in 0..2 * EVENTS_MAX {
                audit.record(List::Writes, event(&number.to_string(), outcome), 2);
            }
        }
        let kept = audit.newest(usize::MAX, |entry| entry.event.resource == "kept").len();
        // Each of the 100 others shares the queue of the flood with a probability of 1/256.
        assert!(kept >= 150, "{kept}");
    }

    #[test]
    fn long_texts_are_cut_between_characters_and_their_memory_is_free_again() {
        let audit = Audit::default();
        audit.record(List::Changes, event(&"é".repeat(30_001), Outcome::Refused), 1);
        assert_eq!(audit.newest(1, |_| true)[0].event.resource.len(), TEXT_BYTES_MAX);
        let entries = audit.entries.lock();
        let kept = entries.refusals.queues.iter().flatten().next().unwrap();
        assert!(kept.event.resource.capacity() < 1_000);
    }

    #[tokio::test]
    async fn when_the_file_was_moved_away_events_are_written_to_a_new_one() {
        let folder = tempfile::tempdir().unwrap();
        let (path, moved) = (folder.path().join("audit.jsonl"), folder.path().join("audit.jsonl.1"));
        let tasks = Tasks::new(muster_runtime::Shutdown::new());
        let audit = Audit::open(Some(&path), &tasks).unwrap();
        std::fs::rename(&path, &moved).unwrap();
        audit.record(List::Changes, event("a", Outcome::Refused), 7);
        drop(audit);
        assert!(tasks.ended_within(std::time::Duration::from_secs(10)).await);
        let lines = [&path, &moved].map(|file| std::fs::read_to_string(file).unwrap().lines().count());
        assert_eq!(lines, [1, 0]);
    }

    #[tokio::test]
    async fn events_are_appended_to_the_file_as_json() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("audit.jsonl");
        std::fs::write(&path, "{}\n").unwrap();
        let tasks = Tasks::new(muster_runtime::Shutdown::new());
        let audit = Audit::open(Some(&path), &tasks).unwrap();
        audit.record(List::Changes, event("a", Outcome::Refused), 7);
        drop(audit);
        assert!(tasks.ended_within(std::time::Duration::from_secs(10)).await);
        let text = std::fs::read_to_string(&path).unwrap();
        let lines: Vec<serde_json::Value> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        assert_eq!(
            lines[1],
            json!({"time_ms": 7, "count": 1, "principal": "anonymous", "source": "10.0.0.1", "action": "naming:write", "resource": "a", "outcome": "refused"})
        );
    }

    #[tokio::test]
    async fn the_file_gets_few_lines_for_many_refusals() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("audit.jsonl");
        let tasks = Tasks::new(muster_runtime::Shutdown::new());
        let audit = Audit::open(Some(&path), &tasks).unwrap();
        for _ in 0..999 {
            audit.record(List::Changes, event("same", Outcome::Refused), 1);
        }
        for number in 0..1_000 {
            audit.record(List::Changes, event(&number.to_string(), Outcome::Refused), 1);
        }
        audit.record(List::Changes, event("later", Outcome::Refused), 1 + MINUTE_MS);
        drop(audit);
        assert!(tasks.ended_within(std::time::Duration::from_secs(10)).await);
        let text = std::fs::read_to_string(&path).unwrap();
        let of = |resource: &str| text.lines().filter(|line| line.contains(resource)).count();
        assert_eq!((of("\"same\""), of("\"later\"")), (3, 1), "for 1, 10 and 100 refusals");
        assert_eq!(text.lines().count(), REFUSALS_WRITTEN_MAX + 1);
    }
}
