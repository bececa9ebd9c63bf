//! Asks the sites that read this cluster whether their clients still use drained instances (G13).

use super::readers;
use crate::Parts;
use crate::peers::PeerRequest;
use crate::protocol::{DRAINS_MAX, Drain, LIST_BYTES_MAX, Name, SILENT_AFTER};
use futures_util::future::join_all;
use muster_admin_model::drains::PATIENCE;
use muster_admin_model::sites::SiteDrain;
use muster_model::{Resource, ServiceKey, ServiceSnapshot};
use muster_naming::journal::{List, bytes_of};
use muster_operations::drain_times::RECONNECT;
use muster_operations::drains::{SiteFacts, SiteState};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const KEPT_MAX: usize = 1_000;
/// The addresses of all drains together.
const KEPT_BYTES_MAX: usize = 1 << 20;
const NOTE_CHARS_MAX: usize = 200;

/// Returns what other sites get of a service: the usable originals.
pub(super) fn exported(snapshot: &ServiceSnapshot) -> List {
    let originals = snapshot.offered().filter(|it| it.is_usable() && !it.is_copy());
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
    bytes: usize,
    /// When an operator has last changed one of the instances.
    edited_ms: Option<u64>,
    begun: Instant,
    asked: Instant,
    results: BTreeMap<u64, SiteDrain>,
    notes: BTreeMap<u64, String>,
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
    /// A reader that is `Unconfirmed` without a note is split.
    notes: BTreeMap<u64, String>,
}

impl Report {
    fn of(&self, reader: u64) -> Option<(SiteState, Option<&String>)> {
        let note = self.notes.get(&reader);
        let state = match self.readers.get(&reader)? {
            SiteDrain::Waiting => SiteState::Waiting,
            SiteDrain::Confirmed if note.is_some_and(|note| !note.is_empty()) => SiteState::PollersLeft,
            SiteDrain::Confirmed => SiteState::Confirmed,
            SiteDrain::Unconfirmed if note.is_some() => SiteState::Left,
            SiteDrain::Unconfirmed => SiteState::Split,
        };
        Some((state, note.filter(|note| !note.is_empty())))
    }
}

impl Drains {
    pub(super) fn heard(&mut self, reader: u64, has_quorum: bool, now: Instant) {
        self.sweep(now);
        self.heard.insert(reader, now);
        self.split.extend((!has_quorum).then_some((reader, now)));
    }

    pub(super) fn answered(&mut self, reader: u64, results: &[(u64, SiteDrain)], notes: &[(u64, String)]) {
        for question in self.questions.values_mut() {
            let result = results.iter().take(DRAINS_MAX).find(|(id, _)| *id == question.id);
            let note = notes.iter().take(DRAINS_MAX).find(|(id, _)| *id == question.id);
            // The note of a result is a part of it, so a late note about waiting must not replace it.
            let still_waits = note.is_some() && !question.results.contains_key(&reader);
            if result.is_some() || still_waits {
                let text = note.map_or("", |(_, text)| text).chars().filter(|it| !it.is_control());
                question.notes.insert(reader, text.take(NOTE_CHARS_MAX).collect());
                question.results.extend(result.map(|(_, result)| (reader, *result)));
            }
        }
    }

    /// The readers that this node has heard lately.
    pub(crate) fn reading(&mut self, now: Instant) -> Vec<u64> {
        self.sweep(now);
        self.heard.keys().copied().collect()
    }

    /// An instance that is usable again needs a new drain.
    pub(super) fn forget_listed(&mut self, service: &ServiceKey, list: &List) {
        self.questions
            .retain(|drain, question| question.service != *service || !drain.is_about(list));
    }

    pub(super) fn has_questions(&mut self, now: Instant) -> bool {
        self.sweep(now);
        !self.questions.is_empty()
    }

    pub(super) fn open_for(
        &self,
        reader: u64,
        is_visible: impl Fn(&ServiceKey) -> bool,
        now: Instant,
    ) -> Vec<(u64, Drain)> {
        let open = self.questions.iter().filter(|(_, it)| {
            now < it.asked + RECONNECT && !it.results.contains_key(&reader) && is_visible(&it.service)
        });
        open.take(DRAINS_MAX)
            .map(|(drain, it)| (it.id, drain.clone()))
            .collect()
    }

    fn ask(&mut self, drain: &Drain, service: ServiceKey, edited_ms: Option<u64>, now: Instant) -> Option<Report> {
        self.sweep(now);
        let bytes = drain.addresses.iter().map(String::len).sum();
        while !self.questions.contains_key(drain) && !self.has_room(bytes) {
            let oldest = self.questions.values().min_by_key(|it| it.asked)?.id;
            self.questions.retain(|_, it| it.id != oldest);
        }
        let question = self.questions.entry(drain.clone()).or_insert_with(|| Question {
            id: rand::random(),
            service,
            bytes,
            edited_ms,
            begun: now,
            asked: now,
            results: BTreeMap::new(),
            notes: BTreeMap::new(),
        });
        // They may have been enabled in between, too briefly for this node to notice.
        if edited_ms.is_some() && edited_ms != question.edited_ms {
            (question.id, question.edited_ms, question.begun) = (rand::random(), edited_ms, now);
            question.results.clear();
            question.notes.clear();
        }
        question.asked = now;
        let mut readers: BTreeMap<_, _> = self.heard.keys().map(|reader| (*reader, SiteDrain::Waiting)).collect();
        readers.extend(&question.results);
        readers.extend(self.split.keys().map(|reader| (*reader, SiteDrain::Unconfirmed)));
        let mut notes = question.notes.clone();
        notes.retain(|reader, _| !self.split.contains_key(reader));
        Some(Report {
            age: now - question.begun,
            readers,
            notes,
        })
    }

    fn has_room(&self, bytes: usize) -> bool {
        let kept: usize = self.questions.values().map(|it| it.bytes).sum();
        self.questions.len() < KEPT_MAX && kept + bytes <= KEPT_BYTES_MAX
    }

    fn sweep(&mut self, now: Instant) {
        self.split.retain(|_, heard| now < *heard + SILENT_AFTER);
        self.heard.retain(|_, heard| now < *heard + SILENT_AFTER);
        self.questions.retain(|_, question| now < question.asked + PATIENCE);
    }
}

/// Notes a drain at this node. Returns `None` while the node still passes the instances on.
pub(crate) fn report(parts: &Parts, drains: &Mutex<Drains>, drain: &Drain) -> Option<Report> {
    let (service, now) = (drain.service.parse()?, parts.now());
    let snapshot = parts.naming.snapshot(&parts.context(), &service).ok()?;
    if drain.is_about(&exported(&snapshot)) {
        drains.lock().questions.remove(drain);
        return None;
    }
    let drained = drain.drained();
    let edits = snapshot.instances.iter().filter_map(|it| {
        let at_ms = it.edited.as_ref()?.by.at_ms;
        drained.contains(&it.key).then_some(at_ms)
    });
    let edited_ms = edits.max();
    drains.lock().ask(drain, service, edited_ms, now)
}

/// Returns what each site has said that may have the instances.
pub(crate) async fn facts(
    parts: &Parts,
    drains: &Mutex<Drains>,
    asked: &muster_operations::drains::Drain,
) -> Vec<SiteFacts> {
    let (service, addresses) = (&asked.service, &asked.addresses);
    let mut readers = readers::all(parts);
    readers.retain(|(_, reader)| reader.may_have(parts, Resource::Service(service)));
    if readers.is_empty() || addresses.is_empty() {
        return Vec::new();
    }
    let drain = Drain {
        service: Name::of(service),
        addresses: addresses.iter().map(ToString::to_string).collect(),
        caller_cache_ms: asked.caller_cache.map(|cache| cache.as_millis() as u64),
    };
    let (own, request) = (report(parts, drains, &drain), PeerRequest::Drain(drain));
    let others = parts
        .members()
        .serving()
        .into_iter()
        .filter(|member| *member != parts.members().id());
    let others = join_all(others.map(|member| parts.members().ask::<Option<Report>, _>(member, &request))).await;
    let reports: Option<Vec<_>> = others.into_iter().flatten().chain([own]).collect();
    let asked_ago = reports.iter().flatten().map(|it| it.age).max().unwrap_or_default();
    let facts = |(key, reader): (u64, crate::records::Reader)| {
        let (state, note) = match reports.iter().flatten().filter_map(|report| report.of(key)).max() {
            Some(said) => said,
            None if reader.is_gone(parts) => return None,
            None if reports.is_none() => (SiteState::Waiting, None),
            None => (SiteState::Silent, None),
        };
        Some(SiteFacts {
            name: reader.name(parts),
            state,
            note: note.cloned(),
            asked_ago,
        })
    };
    readers.into_iter().filter_map(facts).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_naming::testing::service;

    fn drain_of(address: String) -> Drain {
        Drain {
            service: Name::of(&service("a")),
            addresses: [address].into(),
            caller_cache_ms: None,
        }
    }

    #[test]
    fn a_confirmation_does_not_count_for_an_instance_that_is_disabled_again() {
        let (mut drains, now) = (Drains::default(), muster_runtime::Clock::system().now());
        let drain = drain_of("h:1".to_owned());
        drains.ask(&drain, service("a"), Some(1), now);
        let id = drains.open_for(7, |_| true, now)[0].0;
        drains.heard(7, true, now);
        drains.answered(7, &[(id, SiteDrain::Confirmed)], &[]);
        let states = [Some(1), None, Some(2)].map(|ms| drains.ask(&drain, service("a"), ms, now).unwrap().readers[&7]);
        assert_eq!(states, [SiteDrain::Confirmed, SiteDrain::Confirmed, SiteDrain::Waiting]);
    }

    #[test]
    fn the_addresses_of_all_drains_have_a_limit() {
        let (mut drains, now) = (Drains::default(), muster_runtime::Clock::system().now());
        for digit in 0..10 {
            let drain = drain_of(digit.to_string().repeat(KEPT_BYTES_MAX / 4));
            assert!(drains.ask(&drain, service("a"), None, now).is_some());
        }
        assert_eq!(drains.questions.len(), 4);
    }

    #[test]
    fn a_site_whose_clients_have_left_is_told_from_one_that_is_split() {
        let (mut drains, now) = (Drains::default(), muster_runtime::Clock::system().now());
        let drain = drain_of("h:1".to_owned());
        drains.ask(&drain, service("a"), None, now);
        let id = drains.open_for(7, |_| true, now)[0].0;
        drains.answered(7, &[(id, SiteDrain::Unconfirmed)], &[]);
        let states = [true, false].map(|has_quorum| {
            drains.heard(7, has_quorum, now);
            drains.ask(&drain, service("a"), None, now).unwrap().of(7).unwrap().0
        });
        assert_eq!(states, [SiteState::Left, SiteState::Split]);
    }

    #[test]
    fn only_a_note_that_comes_with_a_confirmation_names_pollers() {
        for (note, expected) in [("", SiteState::Confirmed), ("a script", SiteState::PollersLeft)] {
            let (mut drains, now) = (Drains::default(), muster_runtime::Clock::system().now());
            let drain = drain_of("h:1".to_owned());
            drains.ask(&drain, service("a"), None, now);
            let id = drains.open_for(7, |_| true, now)[0].0;
            drains.answered(7, &[(id, SiteDrain::Confirmed)], &[(id, note.to_owned())]);
            drains.answered(7, &[], &[(id, "waits".to_owned())]);
            assert_eq!(
                drains.ask(&drain, service("a"), None, now).unwrap().of(7).unwrap().0,
                expected
            );
        }
    }
}
