//! All services at one moment, as Eureka clients see them.
//!
//! A client holds a copy of the registry. It asks every 30 s what has changed, applies that, and compares a hash over its copy
//! with the one in the answer. Both come from the same snapshot, so they always fit together.

use crate::changes::Changes;
use crate::entry::{Action, Entry};
use crate::rendered::ListCache;
use crate::service_names::app_name;
use crate::status::{Counts, Status};
use muster_model::{Instance, InstanceKey, Kind, ServiceKey, ServiceSnapshot};
use muster_wire::Protection;
use rpds::{RedBlackTreeMapSync, RedBlackTreeSetSync};
use std::collections::{HashMap, HashSet};
use std::ops::Bound;
use std::sync::Arc;

/// How long a change is told. A client asks again after 5 minutes at the latest, when its requests have timed out.
const CHANGE_KEPT_MS: u64 = 10 * 60 * 1_000;
/// Beyond this number, at most as many changes are kept as there are instances. A client that has missed one finds a wrong hash.
const CHANGES_MIN: usize = 1_000;
/// The lowest bits of a version tell the node that made it, so that two nodes never use the same one.
const MEMBER_BITS: u32 = 10;
/// Bits below the milliseconds.
const COUNTER_BITS: u32 = 20;

/// The instances of an application, sorted by id.
pub(crate) type App = Arc<[Arc<Entry>]>;

pub(crate) struct Snapshot {
    /// By the name in upper case.
    pub(crate) apps: RedBlackTreeMapSync<Arc<str>, App>,
    /// Each virtual host in lower case, with each application that has it.
    virtual_hosts: RedBlackTreeSetSync<(String, Arc<str>)>,
    pub(crate) changes: Changes,
    pub(crate) counts: Counts,
    /// Grows with each snapshot. Python's client ignores a list of changes whose version and hash it knows.
    pub(crate) version: u64,
    newest_ms: u64,
    pub(crate) rendered: ListCache,
}

/// Whether Eureka clients see a service. Their protocol has neither namespaces nor groups.
pub(crate) fn is_shown(service: &ServiceKey) -> bool {
    service.namespace().as_str() == "public" && service.group().as_str() == "DEFAULT_GROUP"
}

impl Snapshot {
    /// The registry without services. `member` is the id of this node.
    pub(crate) fn empty(member: u64) -> Self {
        Self {
            apps: RedBlackTreeMapSync::default(),
            virtual_hosts: RedBlackTreeSetSync::default(),
            changes: Changes::default(),
            counts: Counts::default(),
            version: (1 << MEMBER_BITS) | (member & ((1 << MEMBER_BITS) - 1)),
            newest_ms: 0,
            rendered: ListCache::default(),
        }
    }

    /// The instances of an application, sorted by id. Empty if it is unknown.
    pub(crate) fn app(&self, name: &str) -> &[Arc<Entry>] {
        self.apps.get(name).map_or(&[][..], |app| app)
    }

    pub(crate) fn find(&self, app: &str, id: &str) -> Option<&Arc<Entry>> {
        let app = self.app(app);
        let at = app.binary_search_by(|entry| entry.details.id.as_str().cmp(id)).ok()?;
        Some(&app[at])
    }

    /// Finds an instance by the id in a path. Clients add slashes at its ends, and some merge the slashes inside.
    pub(crate) fn find_in_path(&self, app: &str, id: &str) -> Option<&Arc<Entry>> {
        let trimmed = id.trim_matches('/');
        let is_merged = |entry: &&Arc<Entry>| {
            let parts = entry.details.id.split('/').filter(|part| !part.is_empty());
            entry.details.id.contains('/') && parts.eq(trimmed.split('/'))
        };
        let found = self.find(app, id).or_else(|| self.find(app, trimmed));
        found.or_else(|| self.app(app).iter().find(is_merged))
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = &Arc<Entry>> {
        self.apps.values().flat_map(|app| app.iter())
    }

    /// Returns the instances of the applications whose names begin with `prefix`.
    pub(crate) fn starting_with<'s>(&'s self, prefix: &'s str) -> impl Iterator<Item = &'s Arc<Entry>> {
        let later = self.apps.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
        later
            .take_while(move |(name, _)| name.starts_with(prefix))
            .flat_map(|(_, app)| app.iter())
    }

    /// Returns the instances of the applications in which one has this virtual host.
    pub(crate) fn of_virtual_host(&self, name: &str) -> impl Iterator<Item = &Arc<Entry>> + use<'_> {
        let name = name.to_ascii_lowercase();
        let later = self.virtual_hosts.range((name.clone(), Arc::from(""))..);
        later
            .take_while(move |(host, _)| *host == name)
            .flat_map(|(_, app)| self.app(app))
    }

    /// Returns the next snapshot, with the newest lists of some services. `None` if Eureka clients see no difference.
    pub(crate) fn with(&self, lists: &[Arc<ServiceSnapshot>]) -> Option<Self> {
        let mut lists: Vec<_> = lists.iter().filter(|list| is_shown(&list.key)).collect();
        // Changes are kept in the order of their times.
        lists.sort_by_key(|list| list.stamp_ms);
        let (mut apps, mut changes, mut counts) = (self.apps.clone(), self.changes.clone(), self.counts);
        let (mut virtual_hosts, mut newest_ms, mut is_same) = (self.virtual_hosts.clone(), self.newest_ms, true);
        for list in lists {
            newest_ms = newest_ms.max(list.stamp_ms);
            let name: Arc<str> = app_name(list.key.name()).into();
            let before = apps.get(&name).cloned().unwrap_or_default();
            let after = replaced(&name, &before, list);
            let left = before.iter().filter(|entry| position(&after, entry).is_err());
            let is_known =
                |entry: &Arc<Entry>| position(&before, entry).is_ok_and(|at| Arc::ptr_eq(&before[at], entry));
            let new = after.iter().filter(|entry| !is_known(entry)).cloned();
            for change in left.map(|entry| Arc::new(entry.deleted(list.stamp_ms))).chain(new) {
                changes.add(change);
                is_same = false;
            }
            before.iter().for_each(|entry| counts.remove(entry.status()));
            after.iter().for_each(|entry| counts.add(entry.status()));
            let [old, new] = [&before, &after].map(|app| virtual_hosts_of(app));
            for host in old.difference(&new) {
                virtual_hosts.remove_mut(&(host.clone(), name.clone()));
            }
            for host in new.difference(&old) {
                virtual_hosts.insert_mut((host.clone(), name.clone()));
            }
            if after.is_empty() {
                apps.remove_mut(&name);
            } else {
                apps.insert_mut(name, after);
            }
        }
        if is_same {
            return None;
        }
        changes.forget(
            newest_ms.saturating_sub(CHANGE_KEPT_MS),
            counts.total().max(CHANGES_MIN),
        );
        Some(Self {
            changes,
            version: self.next_version(newest_ms),
            apps,
            virtual_hosts,
            counts,
            newest_ms,
            rendered: ListCache::default(),
        })
    }

    /// Returns a registry that this node has just loaded, without the changes from before the time that is told. Clients know them from
    /// other members. `changed_ms` returns when an instance has changed, if that is known.
    pub(crate) fn without_old_changes(&self, changed_ms: impl Fn(&Entry) -> Option<u64>) -> Self {
        let oldest_ms = self.newest_ms.saturating_sub(CHANGE_KEPT_MS);
        let is_recent = |entry: &&Arc<Entry>| changed_ms(entry).is_none_or(|changed_ms| changed_ms >= oldest_ms);
        let mut changes = Changes::default();
        for entry in self.changes.iter().filter(is_recent) {
            changes.add(entry.clone());
        }
        Self {
            apps: self.apps.clone(),
            virtual_hosts: self.virtual_hosts.clone(),
            changes,
            counts: self.counts,
            version: self.version,
            newest_ms: self.newest_ms,
            rendered: ListCache::default(),
        }
    }

    fn next_version(&self, newest_ms: u64) -> u64 {
        let member = self.version & ((1 << MEMBER_BITS) - 1);
        let next = (self.version - member) + (1 << MEMBER_BITS);
        next.max(newest_ms << COUNTER_BITS) | member
    }
}

fn virtual_hosts_of(app: &[Arc<Entry>]) -> HashSet<String> {
    let mut names = Vec::from_iter(app.iter().flat_map(|entry| entry.virtual_hosts()));
    names.dedup();
    names.into_iter().map(str::to_ascii_lowercase).collect()
}

fn position(app: &[Arc<Entry>], entry: &Entry) -> Result<usize, usize> {
    app.binary_search_by(|other| other.details.id.cmp(&entry.details.id))
}

/// Returns an application with the newest list of one of its services. Services whose names differ only in case are one
/// application.
fn replaced(name: &Arc<str>, before: &[Arc<Entry>], list: &ServiceSnapshot) -> App {
    let known: HashMap<(&InstanceKey, Kind), &Arc<Entry>> = before
        .iter()
        .filter(|entry| entry.service == list.key)
        .map(|entry| ((&entry.instance.key, entry.instance.kind), entry))
        .collect();
    // If no instance of a service is healthy, clients call those that it has, as those of Nacos's HTTP API do.
    let is_protected = Protection::of(list).http;
    let is_usable = |instance: &Instance| instance.healthy || is_protected;
    let is_withheld = |instance: &Arc<Instance>| list.entry(instance).withheld.is_some();
    let is_same = |entry: &Entry, instance: &Arc<Instance>| {
        entry.is_usable == is_usable(instance)
            && entry.is_withheld == is_withheld(instance)
            && (Arc::ptr_eq(&entry.instance, instance) || entry.instance == *instance)
    };
    let entry = |instance: &Arc<Instance>| match known.get(&(&instance.key, instance.kind)) {
        Some(entry) if is_same(entry, instance) => (*entry).clone(),
        _ => {
            let mut entry = Entry::new(name, &list.key, instance, list.stamp_ms);
            entry.is_usable = is_usable(instance);
            entry.is_withheld = is_withheld(instance);
            if let Ok(at) = position(before, &entry) {
                // Node's client ignores an addition of what it knows.
                entry.action = Action::Modified;
                entry.since_ms = before[at].since_ms;
                entry.up_ms = before[at].up_ms;
            }
            if entry.up_ms == 0 && entry.status() == Status::Up {
                entry.up_ms = list.stamp_ms;
            }
            Arc::new(entry)
        }
    };
    let others = before.iter().filter(|entry| entry.service != list.key).cloned();
    let mut entries: Vec<_> = list.instances.iter().map(entry).chain(others).collect();
    // An instance that has moved is listed at both addresses for a moment. The newer registration counts.
    let newest_first = |entry: &Arc<Entry>| (std::cmp::Reverse(entry.details.dirty_ms), entry.is_standby);
    entries.sort_by(|a, b| {
        let ids = a.details.id.cmp(&b.details.id);
        ids.then_with(|| newest_first(a).cmp(&newest_first(b)))
    });
    entries.dedup_by(|later, first| later.details.id == first.details.id);
    close_standbys(&mut entries, list.stamp_ms);
    entries.into()
}

/// Takes the standbys out of service whose address an operator has closed, and puts the others back.
fn close_standbys(entries: &mut [Arc<Entry>], now_ms: u64) {
    let closing: Vec<_> = entries.iter().filter(|entry| entry.closes_address()).cloned().collect();
    let closed: HashSet<_> = closing.iter().map(|entry| entry.details.place()).collect();
    for entry in entries.iter_mut().filter(|entry| entry.is_standby) {
        let is_closed = closed.contains(&entry.details.place());
        if is_closed != entry.is_closed {
            *entry = Arc::new(Entry {
                is_closed,
                action: Action::Modified,
                changed_ms: now_ms,
                ..Entry::clone(entry)
            });
        }
    }
}
