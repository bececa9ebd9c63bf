//! Prevents mass eviction. If many instances fall silent together, the network is a more likely cause than the death of all their
//! clients. So their removal is held for a while (`docs/adr/015-mass-eviction.md`).
//!
//! Other registries call this self-preservation.

use crate::time::MonotonicMs;
use muster_model::{Host, ServiceKey};
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicUsize, Ordering};

/// Longest time that an instance stays listed after the end of its lease. In this time an operator can react to the
/// alert.
pub(crate) const HOLD_MS: u64 = 300_000;

/// Number of beat intervals for which an instance stays held after the mass silence of its service has ended. When the first
/// instances send beats again, the beats of the others follow soon.
const RETURN_BEATS: u64 = 2;

/// How often an open connection renews its leases, and most clients send a beat. Some send one only every 30 s.
pub(crate) const BEAT_MS: u64 = 5_000;

/// A smaller service is not held because of its own silence: a single dead machine can be a large part of it.
const SERVICE_MIN: usize = 10;

/// The cluster counts as silent only if this many services have lost all their instances, and if the silent instances have this
/// many hosts. A few dead machines, or one large service that has ended, are not enough.
const CLUSTER_MIN: usize = 10;

/// Counts the instances that are silent: their beats are missing, or their clients do not answer.
///
/// Usually a silent instance is removed 15 s later. So those that are silent at the same time fell silent together.
#[derive(Default)]
pub(crate) struct Silence {
    services: HashMap<ServiceKey, usize>,
    instances: usize,
    /// The hosts of these instances, [`CLUSTER_MIN`] at most.
    hosts: HashSet<Host>,
}

impl Silence {
    pub(crate) fn add(&mut self, service: &ServiceKey, host: &Host) {
        match self.services.get_mut(service) {
            Some(count) => *count += 1,
            None => {
                self.services.insert(service.clone(), 1);
            }
        }
        self.instances += 1;
        if self.hosts.len() < CLUSTER_MIN {
            self.hosts.insert(host.clone());
        }
    }

    /// Finds the services whose removals are held:
    /// - large ones, if at least `percent` of their instances are silent;
    /// - those that would have no instance left, if at least `percent` of the `listed` instances of all services are silent.
    ///
    /// `listed_of` returns the number of instances of a service.
    pub(crate) fn judge(
        &self,
        percent: u8,
        listed: usize,
        listed_of: impl Fn(&ServiceKey) -> usize,
    ) -> Vec<ServiceKey> {
        if percent == 0 {
            return Vec::new();
        }
        let is_large_part = |silent: usize, of: usize| silent * 100 >= of * usize::from(percent);
        let services = self.services.iter();
        let services: Vec<_> = services
            .map(|(service, silent)| (service, *silent, listed_of(service)))
            .collect();
        let lost = services.iter().filter(|(_, silent, of)| silent >= of).count();
        let is_cluster_silent =
            lost >= CLUSTER_MIN && self.hosts.len() >= CLUSTER_MIN && is_large_part(self.instances, listed);
        let is_held = |silent: usize, of: usize| {
            of >= SERVICE_MIN && is_large_part(silent, of) || is_cluster_silent && silent >= of
        };
        let held = services.into_iter().filter(|(_, silent, of)| is_held(*silent, *of));
        held.map(|(service, ..)| service.clone()).collect()
    }
}

/// The services whose removals are held.
#[derive(Clone, Default, Debug)]
pub(crate) struct MassSilence {
    /// When there was last a reason to hold the removals of each service.
    latest: HashMap<ServiceKey, MonotonicMs>,
    /// The time of the last check.
    checked: MonotonicMs,
}

impl MassSilence {
    /// Whether the removal of an instance of the service is held. Its client sends a beat every `beat_ms`.
    pub(crate) fn includes(&self, service: &ServiceKey, beat_ms: u64) -> bool {
        let latest = self.latest.get(service);
        latest.is_some_and(|latest| self.checked.since_ms(*latest) < RETURN_BEATS * beat_ms)
    }

    fn update(&mut self, held: Vec<ServiceKey>, now: MonotonicMs) {
        self.checked = now;
        self.latest.extend(held.into_iter().map(|service| (service, now)));
        self.latest.retain(|_, latest| now.since_ms(*latest) < HOLD_MS);
    }
}

/// The brake of this node.
pub(crate) struct Brake {
    /// 0 holds nothing.
    percent: AtomicU8,
    silence: Mutex<Arc<MassSilence>>,
    /// A member may have died together with the clients whose connections end now because they are silent.
    has_lost_member: AtomicBool,
    held: AtomicUsize,
}

impl Brake {
    pub(crate) fn new(percent: u8) -> Self {
        Self {
            percent: AtomicU8::new(percent),
            silence: Mutex::default(),
            has_lost_member: AtomicBool::new(false),
            held: AtomicUsize::new(0),
        }
    }

    pub(crate) fn percent(&self) -> u8 {
        self.percent.load(Ordering::Relaxed)
    }

    pub(crate) fn set_percent(&self, percent: u8) {
        self.percent.store(percent, Ordering::Relaxed);
    }

    /// Returns what the last check has found.
    pub(crate) fn silence(&self) -> Arc<MassSilence> {
        self.silence.lock().clone()
    }

    /// Notes the services that a check has found. Copies what is known about earlier ones only if somebody reads it at the moment.
    pub(crate) fn update_silence(&self, held: Vec<ServiceKey>, now: MonotonicMs) {
        let mut silence = self.silence.lock();
        let silence = Arc::make_mut(&mut silence);
        if self.percent() == 0 {
            silence.latest.clear();
        }
        silence.update(held, now);
    }

    pub(crate) fn set_has_lost_member(&self, has_lost_member: bool) {
        self.has_lost_member.store(has_lost_member, Ordering::Relaxed);
    }

    /// Whether to hold the instances of a connection that ends because its client is silent. `services` are the services of these
    /// instances.
    pub(crate) fn holds_any<'a>(&self, mut services: impl Iterator<Item = &'a ServiceKey>) -> bool {
        let silence = self.silence();
        self.holds_connections() && services.any(|service| silence.includes(service, BEAT_MS))
    }

    /// Whether the instances of silent connections can be held: holding is switched on, and no member can have died together with
    /// their clients.
    pub(crate) fn holds_connections(&self) -> bool {
        self.percent() > 0 && !self.has_lost_member.load(Ordering::Relaxed)
    }

    /// Returns how many instances of the cluster are held, as far as this node knows.
    pub(crate) fn held(&self) -> usize {
        self.held.load(Ordering::Relaxed)
    }

    /// Sets the number of held instances, and logs when the first is held and when none is held any more.
    pub(crate) fn set_held(&self, held: usize, listed: usize) {
        let before = self.held.swap(held, Ordering::Relaxed);
        if before == 0 && held > 0 {
            tracing::warn!(
                held,
                listed,
                "many instances have become silent at the same time: their removal is held for up to five minutes"
            );
        } else if before > 0 && held == 0 {
            tracing::info!("no removal is held any more");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::cluster::service;

    const HOSTS: usize = 20;

    /// Returns the number of held services. Each of `silent` is a service with its silent instances, on up to 20 hosts.
    fn held(silent: &[usize], percent: u8, listed: usize, listed_of_each: usize) -> usize {
        let mut silence = Silence::default();
        for (number, count) in silent.iter().enumerate() {
            for nth in 0..*count {
                let host = Host::parse(&format!("10.0.0.{}", (number + nth) % HOSTS)).unwrap();
                silence.add(&service(&format!("s{number}")), &host);
            }
        }
        silence.judge(percent, listed, |_| listed_of_each).len()
    }

    #[test]
    fn removals_are_held_in_a_service_of_which_a_large_share_is_silent() {
        assert_eq!(held(&[3, 1], 30, 1_000, 10), 1);
        assert_eq!(held(&[2, 1], 30, 1_000, 10), 0);
        assert_eq!(held(&[9], 30, 1_000, 9), 0, "it is too small");
        assert_eq!(held(&[10, 1], 0, 20, 10), 0, "0 holds nothing");
    }

    #[test]
    fn small_services_keep_their_last_instances_if_a_large_share_of_the_cluster_is_silent() {
        assert_eq!(held(&[2; 10], 50, 40, 2), 10);
        assert_eq!(held(&[2; 10], 50, 41, 2), 0, "more than half live");
        assert_eq!(held(&[2; 9], 50, 18, 2), 0, "these are few services");
        assert_eq!(held(&[2; 10], 0, 20, 2), 0, "0 holds nothing");
        let one_has_another = [2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 1];
        assert_eq!(held(&one_has_another, 50, 22, 2), 10);
    }

    #[test]
    fn small_services_are_not_held_if_a_few_machines_were_all_they_had() {
        let mut silence = Silence::default();
        for number in 0..100 {
            let host = Host::parse(&format!("10.0.0.{}", number % 9)).unwrap();
            silence.add(&service(&format!("s{number}")), &host);
        }
        assert!(silence.judge(50, 100, |_| 1).is_empty());
    }

    #[test]
    fn a_service_stays_held_for_two_beats_after_the_last_reason() {
        let (brake, held) = (Brake::new(50), service("a"));
        let at = |ms: u64| MonotonicMs(1_000_000 + ms);
        let is_held = || brake.silence().includes(&held, BEAT_MS);
        brake.update_silence(vec![held.clone()], at(0));
        assert!(is_held());
        brake.update_silence(Vec::new(), at(9_999));
        assert!(is_held());
        brake.update_silence(Vec::new(), at(10_000));
        assert!(!is_held());
        brake.update_silence(vec![held.clone()], at(20_000));
        brake.set_percent(0);
        brake.update_silence(Vec::new(), at(20_500));
        assert!(!is_held(), "an operator has released it");
    }
}
