//! The watched pods by address. Each method that changes the table returns the addresses whose instances must be judged again.

use crate::pod::Pod;
use muster_naming::PodState;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Kubernetes supports 150,000. Further pods are not followed.
pub(crate) const PODS_MAX: usize = 200_000;
/// The most pods of a list that are added or checked under one lock.
pub(crate) const BATCH_PODS: usize = 100;
/// How long the instances of a pod that is gone are withheld. A node that starts does not know such pods, so the time has a limit.
const GONE_FOR: Duration = Duration::from_secs(600);
/// A watch that works reports the end of a pod within this time.
const REPORTED_WITHIN: Duration = Duration::from_secs(30);
/// The most pods that are remembered after they have gone.
const GONE_MAX: usize = 50_000;
const SAMPLE_PODS: usize = 16;

/// How far the pods of a watch can be believed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Trust {
    Current,
    /// The last request has failed. No service loses its last instances.
    Interrupted,
    /// There has been no contact for long. Nothing is withheld.
    Stale,
}

/// A list that is being read while the watch runs.
#[derive(Default)]
struct Listing {
    /// The ids of the pods that a page or an event has reported. An event is newer than all pages, so no page may replace these pods.
    reported: BTreeSet<u64>,
    /// After the last page: the pods below this id have been checked.
    checked_to: u64,
}

struct Watch {
    trust: Trust,
    listing: Option<Listing>,
    /// Whether a pod has been left out since the last list began, because the table was full.
    has_overflowed: bool,
    pods: BTreeMap<u64, Arc<Pod>>,
    /// The ids of the pods that take no calls. A change of the trust concerns only these.
    idle: BTreeSet<u64>,
    /// The ids of pods at whose address a successor may have registered. When such a pod is gone, its address is not withheld.
    /// Each entry has the time at which it expires, which is set once the watch works.
    succeeded: HashMap<u64, Option<Instant>>,
}

impl Watch {
    fn is_up_to_date(&self) -> bool {
        self.trust == Trust::Current && self.listing.is_none()
    }
}

/// Watches have the numbers from 0.
pub struct Table {
    watches: Vec<Watch>,
    /// With the number of the watch. An address has several pods if it is reused before the first one's end is reported.
    /// A tree, because a hash table that grows moves all its entries at once.
    by_address: BTreeMap<IpAddr, Vec<(usize, Arc<Pod>)>>,
    gone: HashMap<IpAddr, (usize, Arc<Pod>, Instant)>,
}

impl Table {
    pub fn new(watches: usize) -> Self {
        let watch = |_| Watch {
            trust: Trust::Stale,
            listing: None,
            has_overflowed: false,
            pods: BTreeMap::new(),
            idle: BTreeSet::new(),
            succeeded: HashMap::new(),
        };
        Self {
            watches: (0..watches).map(watch).collect(),
            by_address: BTreeMap::new(),
            gone: HashMap::new(),
        }
    }

    pub fn pods(&self) -> usize {
        self.watches.iter().map(|watch| watch.pods.len()).sum()
    }

    pub(crate) fn has_overflowed(&self) -> bool {
        self.watches.iter().any(|watch| watch.has_overflowed)
    }

    pub(crate) fn pods_of(&self, watch: usize) -> usize {
        self.watches[watch].pods.len()
    }

    /// Returns the lowest ids of pods. Ids are hashes, so a deployment replaces only some of them.
    pub(crate) fn sample(&self) -> Vec<u64> {
        let working = self.watches.iter().filter(|watch| watch.is_up_to_date());
        let lowest = working.flat_map(|watch| watch.pods.keys().take(SAMPLE_PODS));
        let mut ids: Vec<u64> = lowest.copied().collect();
        ids.sort_unstable();
        ids.truncate(SAMPLE_PODS);
        ids
    }

    /// Returns the name of the pod that runs at an address.
    pub fn pod_at(&self, address: IpAddr) -> Option<Arc<str>> {
        let (pod, _) = self.at(address)?;
        (pod.state != Some(PodState::Gone)).then(|| pod.name.clone())
    }

    /// Returns the pod that has an address, or has had it last.
    pub(crate) fn at(&self, address: IpAddr) -> Option<(&Pod, Trust)> {
        let rank =
            |(_, pod): &&(usize, Arc<Pod>)| (pod.state != Some(PodState::Terminating), pod.created_seconds, pod.id);
        let (watch, pod) = match self.by_address.get(&address) {
            Some(pods) => pods.iter().max_by_key(rank).map(|(watch, pod)| (watch, pod))?,
            None => self.gone.get(&address).map(|(watch, pod, _)| (watch, pod))?,
        };
        Some((pod, self.watches[*watch].trust))
    }

    /// Applies an event. `pod` is `None` if the pod with this id is deleted or finished.
    pub fn set(&mut self, watch: usize, id: u64, pod: Option<Pod>, now: Instant) -> Vec<IpAddr> {
        // The limit leaves room for the pods that end during a list.
        if let Some(listing) = &mut self.watches[watch].listing
            && listing.reported.len() < 2 * PODS_MAX
        {
            listing.reported.insert(id);
        }
        let known = self.watches[watch].pods.get(&id);
        if known.map(|it| &**it) == pod.as_ref() {
            return Vec::new();
        }
        if known.is_none() && self.pods() >= PODS_MAX {
            self.watches[watch].has_overflowed = true;
            return Vec::new();
        }
        let old = self.remove(watch, id);
        let mut changed: Vec<_> = old.iter().flat_map(|old| old.addresses.iter().copied()).collect();
        match (pod.map(Arc::new), old) {
            (Some(pod), _) => {
                for address in &pod.addresses {
                    self.gone.remove(address);
                    let pods = self.by_address.entry(*address).or_insert_with(|| Vec::with_capacity(1));
                    pods.push((watch, pod.clone()));
                    changed.push(*address);
                }
                if pod.state.is_some() {
                    self.watches[watch].idle.insert(id);
                }
                self.watches[watch].pods.insert(id, pod);
            }
            (None, Some(old)) => self.note_gone(watch, &old, now),
            (None, None) => {}
        }
        changed.dedup();
        changed
    }

    fn remove(&mut self, watch: usize, id: u64) -> Option<Arc<Pod>> {
        let old = self.watches[watch].pods.remove(&id)?;
        self.watches[watch].idle.remove(&id);
        for address in &old.addresses {
            let pods = self.by_address.entry(*address).or_default();
            pods.retain(|(_, pod)| !Arc::ptr_eq(pod, &old));
            if pods.is_empty() {
                self.by_address.remove(address);
            }
        }
        Some(old)
    }

    fn note_gone(&mut self, watch: usize, old: &Pod, now: Instant) {
        if self.watches[watch].succeeded.remove(&old.id).is_some() {
            return;
        }
        let pod = Arc::new(Pod {
            state: Some(PodState::Gone),
            ..old.clone()
        });
        for address in &old.addresses {
            if !self.by_address.contains_key(address) && self.gone.len() < GONE_MAX {
                self.gone.insert(*address, (watch, pod.clone(), now + GONE_FOR));
            }
        }
    }

    /// Begins a list. Each known pod keeps its state until a page or an event replaces it, or until [`Table::forget_missing`].
    pub fn begin_list(&mut self, watch: usize) {
        self.watches[watch].listing = Some(Listing::default());
        self.watches[watch].has_overflowed = false;
    }

    /// Applies a part of the list.
    pub fn add_listed(&mut self, watch: usize, pods: impl IntoIterator<Item = Pod>, now: Instant) -> Vec<IpAddr> {
        let mut changed = Vec::new();
        for pod in pods {
            let listing = self.watches[watch].listing.as_ref();
            if listing.is_some_and(|listing| !listing.reported.contains(&pod.id)) {
                changed.extend(self.set(watch, pod.id, Some(pod), now));
            }
        }
        changed
    }

    /// Checks the next batch of known pods, and removes those that the complete list lacks. Call it until it returns `None`.
    ///
    /// A missing pod is gone only if it was terminating. Otherwise it is forgotten, because the API server may have lost its data.
    pub fn forget_missing(&mut self, watch: usize, now: Instant) -> Option<Vec<IpAddr>> {
        let state = &mut self.watches[watch];
        let listing = state.listing.as_mut()?;
        let mut unchecked = state.pods.range(listing.checked_to..).map(|(id, _)| *id);
        let batch = unchecked.by_ref().take(BATCH_PODS);
        let missing: Vec<u64> = batch.filter(|id| !listing.reported.contains(id)).collect();
        match unchecked.next() {
            Some(next) => listing.checked_to = next,
            None => state.listing = None,
        }
        let mut changed = Vec::new();
        for id in missing {
            let Some(old) = self.remove(watch, id) else { continue };
            if old.state == Some(PodState::Terminating) {
                self.note_gone(watch, &old, now);
            }
            changed.extend(&old.addresses);
        }
        Some(changed)
    }

    pub fn set_trust(&mut self, watch: usize, trust: Trust) -> Vec<IpAddr> {
        if std::mem::replace(&mut self.watches[watch].trust, trust) == trust {
            return Vec::new();
        }
        let Watch { pods, idle, .. } = &self.watches[watch];
        let addresses = idle.iter().flat_map(|id| pods[id].addresses.iter());
        addresses.chain(self.gone.keys()).copied().collect()
    }

    /// Notes a new registration at an address, so that a pod that is gone from there does not withhold the new instance.
    /// Returns whether the address was withheld for such a pod.
    pub fn registered(&mut self, address: IpAddr) -> bool {
        for (watch, pod) in self.by_address.get(&address).into_iter().flatten() {
            let watch = &mut self.watches[*watch];
            // Its end can be reported after its successor has registered.
            if pod.state == Some(PodState::Terminating) || !watch.is_up_to_date() {
                watch.succeeded.insert(pod.id, None);
            }
        }
        self.gone.remove(&address).is_some()
    }

    /// Forgets the pods that have been gone for long.
    pub fn expire(&mut self, now: Instant) -> Vec<IpAddr> {
        for watch in self.watches.iter_mut().filter(|watch| watch.is_up_to_date()) {
            let late = now + REPORTED_WITHIN;
            watch.succeeded.retain(|_, until| now < *until.get_or_insert(late));
        }
        let expired = self.gone.extract_if(|_, (.., until)| *until <= now);
        expired.map(|(address, _)| address).collect()
    }
}
