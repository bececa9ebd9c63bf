//! Remembers the latest changes of instances.

use muster_model::{ChangeCause, ChangeId, InstanceChange, Principal, Replaced};
use parking_lot::Mutex;
use std::collections::{HashMap, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;

/// Largest number of entries: 8,192 changes, each with its request. They take 1.6 MB.
const ENTRIES_MAX: usize = 16_384;
/// Largest size of all names and metadata in the entries, in bytes: enough for 8,000 changes with names of 20 characters. All
/// names count, because those of deleted services are kept only here.
const NAME_BYTES_MAX: usize = 2_000_000;
/// Bytes that a name uses in addition to its text: two counters, and the overhead of its allocation.
const NAME_OVERHEAD: usize = 32;
/// Bytes that the key of a service uses in addition to its names.
const KEY_BYTES: usize = 64;
/// Bytes that the old and the new values of an instance use in addition to the metadata.
const REPLACED_BYTES: usize = 96;
/// Largest size of the old and the new metadata together, in bytes. Longer metadata is not remembered, because a few such changes
/// would displace thousands of others.
const METADATA_BYTES_MAX: usize = 2_048;
/// Longest time until a change of another member arrives here, unless the members are cut off from each other.
const DELAY_MS: u64 = 1_000;
/// Number of entries that a reader checks at a time. Writers wait meanwhile.
const PART: usize = 256;
/// Longer names are cut. Names from other servers can have any length.
const PRINCIPAL_CHARS_MAX: usize = 256;

/// The request that has made a change.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ChangeRequest {
    /// Who has sent it. `None` if the caller had not logged in.
    pub principal: Option<Arc<str>>,
    /// The address that it came from.
    pub source: IpAddr,
    pub cause: ChangeCause,
}

impl ChangeRequest {
    pub(crate) fn new(principal: &Principal, source: IpAddr, cause: ChangeCause) -> Self {
        let name = |principal: &Principal| {
            principal
                .to_string()
                .chars()
                .take(PRINCIPAL_CHARS_MAX)
                .collect::<String>()
        };
        Self {
            principal: (*principal != Principal::Anonymous).then(|| name(principal).into()),
            source,
            cause,
        }
    }
}

/// A change with its request, if this node has handled it.
pub type RequestedChange = (InstanceChange, Option<ChangeRequest>);

/// The latest changes that a node has learned of.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecentChanges {
    /// The time since which no change is missing, in milliseconds since the Unix epoch.
    pub complete_since_ms: u64,
    /// The changes, newest first.
    pub changes: Vec<RequestedChange>,
}

fn metadata_bytes(replaced: &Replaced) -> usize {
    let (before, after) = &replaced.metadata;
    before.bytes() + after.bytes()
}

#[derive(Debug)]
enum Entry {
    Change(InstanceChange),
    /// Comes a moment after its change, or before it if another member has applied it first.
    Request(ChangeId, ChangeRequest),
}

impl Entry {
    fn name_bytes(&self) -> usize {
        let length = |text: &Option<Arc<str>>| text.as_ref().map_or(0, |text| NAME_OVERHEAD + text.len());
        match self {
            Entry::Change(change) => {
                let (service, host) = (&change.service, change.instance.host.as_str());
                let of_service = [
                    service.namespace().as_str(),
                    service.group().as_str(),
                    service.name().as_str(),
                ];
                let names = of_service.into_iter().chain([host]);
                let names: usize = names.map(|name| NAME_OVERHEAD + name.len()).sum();
                let replaced = change.replaced.as_deref();
                let replaced = replaced.map_or(0, |replaced| REPLACED_BYTES + metadata_bytes(replaced));
                KEY_BYTES + names + length(&change.editor) + replaced
            }
            Entry::Request(_, request) => length(&request.principal),
        }
    }
}

#[derive(Default)]
struct Ring {
    /// The oldest entry is the first one.
    entries: VecDeque<Entry>,
    /// The number of the next entry. The numbers have no gaps.
    next: u64,
    /// How many changes were added.
    added_changes: u64,
    /// How many of them were dropped.
    dropped_changes: u64,
    name_bytes: usize,
    /// Older changes are not remembered.
    begins_ms: u64,
    complete_since_ms: u64,
}

/// Where a reader is in the history.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Cursor {
    /// The number of the next entry.
    pub(crate) entry: u64,
    /// How many changes came before it since the node has started.
    pub(crate) changes_before: u64,
}

/// A ring of changes and requests. When it is full, it drops the oldest ones.
pub(crate) struct ChangeHistory {
    ring: Mutex<Ring>,
}

impl ChangeHistory {
    pub(crate) fn new(now_ms: u64) -> Self {
        Self {
            ring: Mutex::new(Ring {
                begins_ms: now_ms,
                complete_since_ms: now_ms,
                ..Ring::default()
            }),
        }
    }

    /// Whether to remember a change. Changes that a node loads when it starts are older than its history.
    pub(crate) fn wants(&self, change: &InstanceChange, now_ms: u64) -> bool {
        let mut ring = self.ring.lock();
        if now_ms + DELAY_MS < ring.complete_since_ms {
            // The clock was ahead, for example when the node started, and was set back.
            ring.complete_since_ms = now_ms;
            ring.begins_ms = ring.begins_ms.min(now_ms.saturating_sub(DELAY_MS));
        }
        change.stamp.millis() >= ring.begins_ms
    }

    pub(crate) fn add(&self, mut change: InstanceChange) {
        let is_short = |replaced: &Arc<Replaced>| metadata_bytes(replaced) <= METADATA_BYTES_MAX;
        change.replaced = change.replaced.filter(is_short);
        self.push(Entry::Change(change));
    }

    /// Records which request has made a change.
    pub(crate) fn add_request(&self, id: ChangeId, request: ChangeRequest) {
        self.push(Entry::Request(id, request));
    }

    /// Records that changes are missing.
    pub(crate) fn missed(&self, now_ms: u64) {
        let mut ring = self.ring.lock();
        ring.complete_since_ms = ring.complete_since_ms.max(now_ms);
    }

    fn push(&self, entry: Entry) {
        let name_bytes = entry.name_bytes();
        let mut ring = self.ring.lock();
        while ring.entries.len() >= ENTRIES_MAX || ring.name_bytes + name_bytes > NAME_BYTES_MAX {
            let Some(oldest) = ring.entries.pop_front() else { break };
            ring.name_bytes -= oldest.name_bytes();
            if let Entry::Change(change) = &oldest {
                ring.dropped_changes += 1;
                ring.complete_since_ms = ring.complete_since_ms.max(change.stamp.millis() + 1);
            }
        }
        ring.name_bytes += name_bytes;
        ring.added_changes += u64::from(matches!(entry, Entry::Change(_)));
        ring.next += 1;
        ring.entries.push_back(entry);
    }

    /// Returns the latest changes that are wanted, `limit` at most. `is_wanted` must be short, because writers wait for it.
    pub(crate) fn newest(&self, limit: usize, is_wanted: impl Fn(&InstanceChange) -> bool) -> RecentChanges {
        let (mut changes, mut requests) = (Vec::new(), HashMap::new());
        let mut before = u64::MAX;
        let mut is_last = limit == 0;
        loop {
            let ring = self.ring.lock();
            let newer = ring.next.saturating_sub(before) as usize;
            let part = ring.entries.iter().rev().skip(newer).take(PART);
            let seen = part.len();
            for entry in part {
                match entry {
                    Entry::Change(change) if changes.len() < limit && is_wanted(change) => changes.push(change.clone()),
                    Entry::Change(_) => {}
                    Entry::Request(id, request) => {
                        requests.insert(*id, request.clone());
                    }
                }
            }
            before = before.min(ring.next) - seen as u64;
            if seen < PART || is_last {
                let complete_since_ms = ring.complete_since_ms;
                drop(ring);
                let with_request = |change: InstanceChange| {
                    let request = requests.remove(&change.id);
                    (change, request)
                };
                return RecentChanges {
                    complete_since_ms,
                    changes: changes.into_iter().map(with_request).collect(),
                };
            }
            // One part more, because a request can be older than its change.
            is_last = changes.len() >= limit;
        }
    }

    /// Returns the cursors at the oldest entry and behind the newest one.
    pub(crate) fn ends(&self) -> (Cursor, Cursor) {
        let ring = self.ring.lock();
        let oldest = Cursor {
            entry: ring.next - ring.entries.len() as u64,
            changes_before: ring.dropped_changes,
        };
        let end = Cursor {
            entry: ring.next,
            changes_before: ring.added_changes,
        };
        (oldest, end)
    }

    /// Returns the changes from an entry on, oldest first, and the number of the entry that follows them. Returns at most 256
    /// changes. `None` if the entry was dropped.
    pub(crate) fn following(&self, entry: u64) -> Option<(Vec<RequestedChange>, u64)> {
        let ring = self.ring.lock();
        let oldest = ring.next - ring.entries.len() as u64;
        let skipped = entry.checked_sub(oldest)? as usize;
        let part: Vec<&Entry> = ring.entries.iter().skip(skipped).take(PART).collect();
        let requests = part.iter().filter_map(|entry| match entry {
            Entry::Request(id, request) => Some((*id, request)),
            Entry::Change(_) => None,
        });
        let requests: HashMap<ChangeId, &ChangeRequest> = requests.collect();
        let changes = part.iter().filter_map(|entry| match entry {
            Entry::Change(change) => Some((change.clone(), requests.get(&change.id).copied().cloned())),
            Entry::Request(..) => None,
        });
        Some((changes.collect(), entry + part.len() as u64))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{key, service};
    use muster_model::{InstanceEvent, Metadata, Stamp, Weight};

    const SOURCE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

    fn id(index: u64) -> ChangeId {
        ChangeId::Raft { index }
    }

    fn change(at_ms: u64, name: &str) -> InstanceChange {
        InstanceChange {
            id: id(at_ms),
            stamp: Stamp::from_millis(at_ms),
            service: service(name),
            instance: key("h:1"),
            event: InstanceEvent::Joined,
            cause: ChangeCause::Request,
            editor: None,
            replaced: None,
        }
    }

    fn request() -> ChangeRequest {
        ChangeRequest::new(&Principal::Anonymous, SOURCE, ChangeCause::Request)
    }

    fn times(found: &RecentChanges) -> Vec<u64> {
        found.changes.iter().map(|(change, _)| change.stamp.millis()).collect()
    }

    #[test]
    fn the_history_takes_less_than_4_megabytes() {
        let most = ENTRIES_MAX * size_of::<Entry>() + NAME_BYTES_MAX;
        assert!(most <= 4_000_000, "{most}");
    }

    #[test]
    fn the_oldest_changes_are_dropped_and_the_history_knows_since_when_it_is_complete() {
        let history = ChangeHistory::new(5);
        let kept = ENTRIES_MAX as u64 / 2;
        let add = |at_ms| {
            history.add(change(at_ms, "s"));
            history.add_request(id(at_ms), request());
        };
        (10..10 + kept).for_each(add);
        assert_eq!(history.newest(1, |_| true).complete_since_ms, 5);
        (10 + kept..13 + kept).for_each(add);
        let found = history.newest(usize::MAX, |_| true);
        assert_eq!(found.complete_since_ms, 13);
        assert_eq!(times(&found), (13..13 + kept).rev().collect::<Vec<_>>());
        history.missed(1_000_000);
        assert_eq!(history.newest(1, |_| true).complete_since_ms, 1_000_000);
    }

    #[test]
    fn a_change_with_a_long_name_counts_as_several_changes() {
        let (history, name) = (ChangeHistory::new(0), "n".repeat(500));
        (0..10_000).for_each(|at_ms| history.add(change(at_ms, &name)));
        let found = history.newest(usize::MAX, |_| true);
        assert!((2_700..2_900).contains(&found.changes.len()), "{}", found.changes.len());
        assert_eq!(found.complete_since_ms, 10_000 - found.changes.len() as u64);
    }

    #[test]
    fn a_change_of_long_metadata_is_kept_without_the_values() {
        let history = ChangeHistory::new(0);
        for (at_ms, length) in [(1, 1_000), (2, 3_000)] {
            let pair = ("key".to_owned(), "v".repeat(length));
            let replaced = Replaced {
                weight: (Weight::default(), Weight::default()),
                metadata: (Metadata::default(), [pair].into_iter().collect()),
            };
            history.add(InstanceChange {
                replaced: Some(Arc::new(replaced)),
                ..change(at_ms, "s")
            });
        }
        let found = history.newest(2, |_| true);
        let has_values = found.changes.iter().map(|(change, _)| change.replaced.is_some());
        assert_eq!(has_values.collect::<Vec<_>>(), [false, true]);
    }

    #[test]
    fn a_filter_finds_old_changes_together_with_their_requests() {
        let history = ChangeHistory::new(0);
        // The record of a request can arrive before its change.
        history.add_request(id(1_298), request());
        (0..2_000).for_each(|at_ms| history.add(change(at_ms, "s")));
        history.add_request(id(1_299), request());
        let found = history.newest(2, |change| change.stamp.millis() < 1_300);
        assert_eq!(times(&found), [1_299, 1_298]);
        let with_request =
            |found: &RecentChanges| found.changes.iter().filter(|(_, request)| request.is_some()).count();
        assert_eq!(with_request(&found), 1, "the other request is too far from its change");
        assert_eq!(with_request(&history.newest(usize::MAX, |_| true)), 2);
        assert!(history.newest(0, |_| true).changes.is_empty());
    }

    #[test]
    fn a_follower_gets_each_change_once_and_learns_when_some_were_dropped() {
        let history = ChangeHistory::new(0);
        assert_eq!(history.ends(), (Cursor::default(), Cursor::default()));
        (0..300).for_each(|at_ms| history.add(change(at_ms, "s")));
        history.add_request(id(299), request());
        let (first, next) = history.following(0).unwrap();
        let (second, end) = history.following(next).unwrap();
        let all: Vec<_> = first
            .iter()
            .chain(&second)
            .map(|(change, _)| change.stamp.millis())
            .collect();
        assert_eq!((all, end), ((0..300).collect(), 301));
        assert_eq!(second.last().unwrap().1, Some(request()));
        assert_eq!(history.following(end), Some((Vec::new(), end)));
        (0..ENTRIES_MAX as u64).for_each(|at_ms| history.add_request(id(at_ms), request()));
        assert_eq!(history.following(end - 1), None);
        let oldest = Cursor {
            entry: end,
            changes_before: 300,
        };
        assert_eq!(history.ends().0, oldest);
        assert!(history.following(end).is_some());
    }

    #[test]
    fn instances_that_a_starting_node_loads_are_no_changes() {
        let history = ChangeHistory::new(100);
        assert!(!history.wants(&change(99, "a"), 100) && history.wants(&change(100, "a"), 100));
    }

    #[test]
    fn a_node_whose_clock_was_ahead_when_it_started_remembers_changes_once_the_clock_is_right() {
        let (history, now_ms) = (ChangeHistory::new(9_000_000), 5_000_000);
        assert!(history.wants(&change(now_ms - 3, "a"), now_ms));
        assert!(!history.wants(&change(now_ms - 2 * DELAY_MS, "a"), now_ms));
        assert_eq!(history.newest(1, |_| true).complete_since_ms, now_ms);
    }
}
