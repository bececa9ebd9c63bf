//! Remembers when addresses have left the lists of this node, so that a drain needs no state of its own.

use muster_model::{InstanceKey, ServiceKey, ServiceSnapshot};
use parking_lot::Mutex;
use std::collections::{BTreeSet, HashMap, VecDeque};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Instant;

/// 1.5 MiB. With 20 withdrawals a second, each is remembered for 27 minutes.
const KEPT_MAX: usize = 32_768;

/// The moment since which no list of this node offers some addresses to clients.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Withdrawal {
    /// The stamp of the first list without them.
    pub stamp_ms: u64,
    pub at: Instant,
    /// False if the withdrawal may have been earlier, or the addresses were never listed.
    pub is_exact: bool,
    /// For how long the list had not changed before. 0 if that is unknown.
    pub quiet_ms: u32,
}

#[derive(Default)]
pub(crate) struct Withdrawals {
    hasher: RandomState,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// By the hashes of service and canonical address. The oldest comes first. Equal hashes only make a withdrawal look later.
    latest: VecDeque<((u64, u64), Withdrawal)>,
    /// Not earlier than any withdrawal that is forgotten.
    forgotten: Option<Withdrawal>,
}

impl Withdrawals {
    /// Notes the addresses that the list `before` offers, and its successor `after` does not.
    pub(crate) fn note(&self, before: &ServiceSnapshot, after: &ServiceSnapshot, now: Instant) {
        let withdrawal = Withdrawal {
            stamp_ms: after.stamp_ms,
            at: now,
            is_exact: true,
            quiet_ms: u32::try_from(after.stamp_ms.saturating_sub(before.stamp_ms)).unwrap_or(u32::MAX),
        };
        let mut offered = after.offered().peekable();
        let mut kept: Option<&InstanceKey> = None;
        for old in before.offered() {
            // Most instances are the same in both lists. An address can also have an instance of the other kind.
            if offered.next_if(|new| Arc::ptr_eq(new, old)).is_some() || kept.is_some_and(|it| *it == old.key) {
                kept = Some(&old.key);
                continue;
            }
            while offered.next_if(|new| new.key < old.key).is_some() {}
            if offered.peek().is_none_or(|new| new.key != old.key) {
                self.add(self.hashes(&before.key, &old.key), withdrawal);
            }
        }
    }

    fn hashes(&self, service: &ServiceKey, address: &InstanceKey) -> (u64, u64) {
        (self.hasher.hash_one(service), self.hasher.hash_one(address.canonical()))
    }

    fn add(&self, hash: (u64, u64), withdrawal: Withdrawal) {
        let mut state = self.state.lock();
        if state.latest.len() == KEPT_MAX
            && let Some((_, oldest)) = state.latest.pop_front()
        {
            state.forgotten = Some(Withdrawal {
                stamp_ms: state.forgotten.map_or(0, |it| it.stamp_ms).max(oldest.stamp_ms),
                at: oldest.at,
                is_exact: false,
                quiet_ms: 0,
            });
        }
        state.latest.push_back((hash, withdrawal));
    }

    pub(crate) fn last(&self, service: &ServiceKey, addresses: &[InstanceKey]) -> Option<Withdrawal> {
        let mut sorted: Vec<_> = addresses.iter().map(|it| self.hashes(service, it)).collect();
        sorted.sort_unstable();
        let state = self.state.lock();
        let found = state
            .latest
            .iter()
            .rfind(|(hash, ..)| sorted.binary_search(hash).is_ok());
        found.map(|(_, withdrawal)| *withdrawal).or(state.forgotten)
    }

    /// Returns each of `services` that has withdrawn one of the addresses at a recent time, with that address.
    pub(crate) fn lately<'a>(
        &self,
        services: impl FnOnce() -> Vec<ServiceKey>,
        addresses: impl Iterator<Item = &'a InstanceKey>,
        is_recent: impl Fn(Instant) -> bool,
    ) -> Vec<(ServiceKey, InstanceKey)> {
        let addresses: HashMap<_, _> = addresses.map(|it| (self.hasher.hash_one(it.canonical()), it)).collect();
        let mut by_service = HashMap::<u64, BTreeSet<&InstanceKey>>::new();
        let state = self.state.lock();
        for ((service, address), _) in state.latest.iter().rev().take_while(|(_, it)| is_recent(it.at)) {
            if let Some(address) = addresses.get(address) {
                by_service.entry(*service).or_default().insert(address);
            }
        }
        drop(state);
        if by_service.is_empty() {
            return Vec::new();
        }
        let mut found = Vec::new();
        for service in services() {
            let withdrawn = by_service.get(&self.hasher.hash_one(&service)).into_iter().flatten();
            found.extend(withdrawn.map(|address| (service.clone(), (*address).clone())));
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{instance, key, service};
    use muster_model::{Instance, Kind};

    fn list(instances: &[(&str, Kind, bool)]) -> Vec<Arc<Instance>> {
        let one = |&(address, kind, enabled): &(&str, Kind, bool)| Instance {
            enabled,
            ..instance(address, kind)
        };
        instances.iter().map(one).map(Arc::new).collect()
    }

    #[test]
    fn an_address_is_withdrawn_when_its_last_enabled_instance_is_disabled_or_leaves() {
        let (all, now, kind) = (
            Withdrawals::default(),
            muster_runtime::Clock::system().now(),
            Kind::Ephemeral,
        );
        let before = list(&[
            ("a:1", kind, true),
            ("b:1", kind, true),
            ("c:1", kind, true),
            ("d:1", kind, false),
            ("e:1", kind, true),
        ]);
        let mut after = list(&[
            ("a:1", kind, false),
            ("a:2", kind, true),
            ("c:1", Kind::Persistent, true),
        ]);
        after.push(before[4].clone());
        all.note(
            &ServiceSnapshot::new(service("s"), 1, before),
            &ServiceSnapshot::new(service("s"), 2, after),
            now,
        );
        let stamp = |name, address| all.last(&service(name), &[key(address)]).map(|it| it.stamp_ms);
        let stamps = ["a:1", "a:2", "b:1", "c:1", "d:1", "e:1"].map(|address| stamp("s", address));
        assert_eq!(stamps, [Some(2), None, Some(2), None, None, None]);
        assert_eq!(stamp("other", "a:1"), None);
    }

    #[test]
    fn a_withdrawal_that_is_forgotten_never_looks_earlier_than_it_was() {
        let (all, now) = (Withdrawals::default(), muster_runtime::Clock::system().now());
        let before = ServiceSnapshot::new(service("s"), 1, list(&[("a:1", Kind::Ephemeral, true)]));
        all.note(&before, &ServiceSnapshot::new(service("s"), 7, []), now);
        let first = all.last(&service("s"), &[key("a:1")]).unwrap();
        assert_eq!(first.quiet_ms, 6);
        (0..=KEPT_MAX as u64).for_each(|hash| all.add((hash, 0), Withdrawal { stamp_ms: 3, ..first }));
        let found = all.last(&service("s"), &[key("a:1")]).unwrap();
        assert_eq!((found.stamp_ms, found.is_exact), (7, false));
        assert_eq!(all.state.lock().latest.len(), KEPT_MAX);
    }
}
