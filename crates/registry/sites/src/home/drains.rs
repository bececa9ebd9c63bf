//! Asks the sites that read this cluster whether their clients still use drained instances (G13).

use super::readers;
use crate::Parts;
use crate::peers::{self, PeerRequest};
use crate::protocol::{DRAINS_MAX, Drain, LIST_BYTES_MAX, Name, SILENT_AFTER};
use futures_util::future::join_all;
use muster_admin_model::Confirmations;
use muster_admin_model::sites::SiteDrain;
use muster_model::{ServiceKey, ServiceSnapshot};
use muster_naming::CopyOf;
use muster_naming::journal::{List, bytes_of};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A site that takes longer is named. Its Eureka clients need 32 s.
const CONFIRMED_WITHIN: Duration = Duration::from_secs(45);
/// A drain has ended if nobody has asked about it for this time.
const ASKED_WITHIN: Duration = Duration::from_secs(60);
const KEPT_MAX: usize = 1_000;

/// Returns what other sites get of a service: the usable originals.
pub(super) fn exported(snapshot: &ServiceSnapshot) -> List {
    let originals = snapshot
        .instances
        .iter()
        .filter(|it| it.is_usable() && it.site().is_none() && CopyOf::instance(it).is_none());
    let mut bytes = 0;
    originals
        .take_while(|it| {
            bytes += bytes_of(it);
            bytes <= LIST_BYTES_MAX
        })
        .cloned()
        .collect()
}

struct Question {
    id: u64,
    service: ServiceKey,
    begun: Instant,
    asked: Instant,
    results: BTreeMap<u64, SiteDrain>,
}

/// What one node knows. Readers are named by their keys.
#[derive(Default)]
pub(crate) struct Drains {
    questions: BTreeMap<Drain, Question>,
    heard: BTreeMap<u64, Instant>,
    /// When a node without a majority was last heard.
    split: BTreeMap<u64, Instant>,
}

/// What one node says about a drain.
#[derive(Default, Deserialize, Serialize)]
pub(crate) struct Report {
    age: Duration,
    /// Only those that it has heard lately, or that have answered.
    readers: BTreeMap<u64, SiteDrain>,
}

impl Drains {
    pub(super) fn heard(&mut self, reader: u64, has_quorum: bool, results: &[(u64, SiteDrain)], now: Instant) {
        self.sweep(now);
        self.heard.insert(reader, now);
        self.split.extend((!has_quorum).then_some((reader, now)));
        for question in self.questions.values_mut() {
            let result = results.iter().take(DRAINS_MAX).find(|(id, _)| *id == question.id);
            question.results.extend(result.map(|(_, result)| (reader, *result)));
        }
    }

    /// An instance that is usable again needs a new drain.
    pub(super) fn forget_listed(&mut self, service: &ServiceKey, list: &List) {
        self.questions
            .retain(|drain, question| question.service != *service || !drain.is_about(list));
    }

    pub(super) fn open_for(
        &self,
        reader: u64,
        is_visible: impl Fn(&ServiceKey) -> bool,
        now: Instant,
    ) -> Vec<(u64, Drain)> {
        let open = self.questions.iter().filter(|(_, it)| {
            now < it.asked + CONFIRMED_WITHIN && !it.results.contains_key(&reader) && is_visible(&it.service)
        });
        open.take(DRAINS_MAX)
            .map(|(drain, it)| (it.id, drain.clone()))
            .collect()
    }

    fn ask(&mut self, drain: &Drain, service: ServiceKey, now: Instant) -> Option<Report> {
        self.sweep(now);
        if self.questions.len() >= KEPT_MAX && !self.questions.contains_key(drain) {
            let oldest = self.questions.values().min_by_key(|it| it.asked)?.id;
            self.questions.retain(|_, it| it.id != oldest);
        }
        let question = self.questions.entry(drain.clone()).or_insert_with(|| Question {
            id: rand::random(),
            service,
            begun: now,
            asked: now,
            results: BTreeMap::new(),
        });
        question.asked = now;
        let mut readers: BTreeMap<_, _> = self.heard.keys().map(|reader| (*reader, SiteDrain::Waiting)).collect();
        readers.extend(&question.results);
        readers.extend(self.split.keys().map(|reader| (*reader, SiteDrain::Unconfirmed)));
        Some(Report {
            age: now - question.begun,
            readers,
        })
    }

    fn sweep(&mut self, now: Instant) {
        self.split.retain(|_, heard| now < *heard + SILENT_AFTER);
        self.heard.retain(|_, heard| now < *heard + SILENT_AFTER);
        self.questions.retain(|_, question| now < question.asked + ASKED_WITHIN);
    }
}

/// Notes a drain at this node. Returns `None` while the node still passes the instances on.
pub(crate) fn report(parts: &Parts, drains: &Mutex<Drains>, drain: &Drain) -> Option<Report> {
    let (service, now) = (drain.service.parse()?, parts.now());
    let list = exported(&*parts.naming.snapshot(&parts.context(), &service).ok()?);
    let drains = &mut *drains.lock();
    if drain.is_about(&list) {
        drains.questions.remove(drain);
        return None;
    }
    drains.ask(drain, service, now)
}

/// Returns each site that may have the instances, with its name.
pub(crate) async fn states(
    parts: &Parts,
    drains: &Mutex<Drains>,
    service: &ServiceKey,
    addresses: &[String],
) -> Vec<(String, SiteDrain)> {
    let mut readers = readers::all(parts);
    readers.retain(|(_, reader)| reader.may_have(parts, service));
    if readers.is_empty() || addresses.is_empty() {
        return Vec::new();
    }
    let drain = Drain {
        service: Name::of(service),
        addresses: addresses.to_vec(),
    };
    let (own, request) = (report(parts, drains, &drain), PeerRequest::Drain(drain));
    let others = parts.serving().into_iter().filter(|member| *member != parts.id());
    let others = join_all(others.map(|member| peers::ask::<Option<Report>>(parts, member, &request))).await;
    let reports: Option<Vec<_>> = others.into_iter().flatten().chain([own]).collect();
    let age = reports
        .iter()
        .flatten()
        .map(|report| report.age)
        .max()
        .unwrap_or_default();
    let state = |(key, reader): (u64, crate::records::Reader)| {
        let state = match reports
            .iter()
            .flatten()
            .filter_map(|report| report.readers.get(&key))
            .max()
        {
            None if reader.is_gone(parts) => return None,
            None if age < Confirmations::RECONNECT => SiteDrain::Waiting,
            Some(SiteDrain::Waiting) if age < CONFIRMED_WITHIN => SiteDrain::Waiting,
            Some(SiteDrain::Confirmed) => SiteDrain::Confirmed,
            _ => SiteDrain::Unconfirmed,
        };
        Some((reader.name(parts), state))
    };
    readers.into_iter().filter_map(state).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_naming::testing::service;

    #[test]
    fn a_site_that_could_not_confirm_stays_named_while_a_drain_runs_and_is_asked_again_after_a_pause() {
        let (mut drains, begun) = (Drains::default(), muster_runtime::Clock::system().now());
        let drain = Drain {
            service: Name::of(&service("a")),
            addresses: vec!["h:1".to_owned()],
        };
        drains.ask(&drain, service("a"), begun);
        let id = drains.open_for(7, |_| true, begun)[0].0;
        drains.heard(7, true, &[(id, SiteDrain::Unconfirmed)], begun);
        for halves in 1..=4 {
            let report = drains.ask(&drain, service("a"), begun + ASKED_WITHIN * halves / 2);
            assert_eq!(report.unwrap().readers[&7], SiteDrain::Unconfirmed);
        }
        let later = begun + ASKED_WITHIN * 3;
        drains.ask(&drain, service("a"), later);
        assert_eq!(drains.open_for(7, |_| true, later).len(), 1);
    }
}
