//! Checks that a node never shows a client an older list after a newer one.
//!
//! There are two checks of one node's lists. The stamps of the server must not go back. The second check does not trust
//! stamps: after a list that shows the effect of one write, no list may show the effect of a write that was
//! acknowledged before the first one began. Writes with an unknown outcome are ignored, because they may take effect
//! late.

use crate::sets::settled;
use crate::{Call, Event, Heard, History, List, Operation, Outcome, Report, Time, Value, Verdict};
use std::collections::{BTreeMap, HashMap};

/// Checks the lists that subscribers received and those that nodes answered from memory.
pub fn check(history: &History) -> Report {
    let mut report = Report::default();
    stamps(history, &mut report);
    pushed(history, &mut report);
    polled(history, &mut report);
    newest(history, &mut report);
    report
}

type Session<'a> = (u32, u32, u64, &'a str);

fn sessions(history: &History) -> BTreeMap<Session<'_>, Vec<&Heard>> {
    let mut sessions: BTreeMap<Session<'_>, Vec<&Heard>> = BTreeMap::new();
    for heard in history.heard().filter(|heard| heard.stamp > 0) {
        let session = (heard.subscriber, heard.session, heard.node, heard.service.as_str());
        sessions.entry(session).or_default().push(heard);
    }
    for heard in sessions.values_mut() {
        heard.sort_by_key(|heard| heard.at_us);
    }
    sessions
}

fn stamps(history: &History, report: &mut Report) {
    let mut looked_at = 0;
    let mut found = Vec::new();
    for heard in sessions(history).values() {
        for pair in heard.windows(2) {
            looked_at += 1;
            let (one, next) = (pair[0], pair[1]);
            if next.stamp < one.stamp {
                found.push(format!("{}: stamp {} after {}", told(next), next.stamp, one.stamp));
            } else if next.stamp == one.stamp && next.list != one.list {
                found.push(format!("{}: two lists of stamp {}", told(next), next.stamp));
            }
        }
    }
    report.add("the stamps of pushes do not go back", looked_at, Verdict::of(found));
}

fn told(heard: &Heard) -> String {
    format!(
        "subscriber {} of {} at node {}, {:.3} ms",
        heard.subscriber,
        heard.service,
        heard.node,
        heard.at_us as f64 / 1_000.0
    )
}

fn pushed(history: &History, report: &mut Report) {
    let writes = Writes::of(history);
    let mut looked_at = 0;
    let mut found = Vec::new();
    for heard in sessions(history).values() {
        for pair in heard.windows(2) {
            for (instance, was) in &pair[0].list {
                let Some(is) = pair[1].list.get(instance) else { continue };
                looked_at += 1;
                if let Some(why) = writes.goes_back(&pair[1].service, instance, *was, *is) {
                    found.push(format!("{}: {why}", told(pair[1])));
                }
            }
        }
    }
    report.add("pushed lists do not go back", looked_at, Verdict::of(found));
}

/// Checks that each subscriber received the final list of its node.
fn newest(history: &History, report: &mut Report) {
    let Some(settled) = settled(history) else {
        return;
    };
    let mut last: BTreeMap<(u64, &str), &List> = BTreeMap::new();
    for call in history.calls().filter(|call| call.invoked_us >= settled) {
        if let Some(list) = call.seen() {
            last.insert((call.node, &call.service), list);
        }
    }
    let mut told: BTreeMap<(u32, u64, &str), (u32, Vec<&Heard>)> = BTreeMap::new();
    for heard in history.heard() {
        let subscriber = (heard.subscriber, heard.node, heard.service.as_str());
        let (session, lists) = told.entry(subscriber).or_default();
        if heard.session > *session {
            *session = heard.session;
            lists.clear();
        }
        lists.push(heard);
    }
    let mut looked_at = 0;
    let mut found = Vec::new();
    for ((_, node, service), (_, lists)) in &told {
        let (Some(wanted), Some(newest)) = (last.get(&(*node, *service)), lists.last()) else {
            continue;
        };
        looked_at += 1;
        if !lists.iter().any(|heard| heard.list == **wanted) {
            found.push(format!(
                "{}: none of {} lists is the final one",
                self::told(newest),
                lists.len()
            ));
        }
    }
    report.add(
        "every subscriber receives the final list",
        looked_at,
        Verdict::of(found),
    );
}

/// Checks that the answers of a node do not go back while it runs.
fn polled(history: &History, report: &mut Report) {
    let writes = Writes::of(history);
    let mut nodes: BTreeMap<(u64, &str), Vec<&Call>> = BTreeMap::new();
    for call in history.calls().filter(|call| call.is_done()) {
        nodes.entry((call.node, &call.service)).or_default().push(call);
    }
    let mut looked_at = 0;
    let mut found = Vec::new();
    for ((node, service), mut calls) in nodes {
        let mut breaks: Vec<Time> = breaks_of(history, node);
        breaks.sort_unstable();
        calls.sort_by_key(|call| call.invoked_us);
        for instance in writes.instances_of(service) {
            looked_at += 1;
            let views = calls.iter().filter_map(|call| view(call, instance));
            found.extend(back_steps(&writes, service, instance, &breaks, views));
        }
    }
    report.add("what a node answers does not go back", looked_at, Verdict::of(found));
}

/// The times of faults that affected `node`. After a restart, its lists may be older.
fn breaks_of(history: &History, node: u64) -> Vec<Time> {
    let struck = history.events.iter().filter_map(|event| match event {
        Event::Fault { nodes, at_us, .. } if nodes.contains(&node) => Some(*at_us),
        _ => None,
    });
    struck.collect()
}

/// The value that a read shows for an instance.
fn view<'a>(call: &'a Call, instance: &str) -> Option<(&'a Call, Value)> {
    Some((call, *call.seen()?.get(instance)?))
}

fn back_steps<'a>(
    writes: &Writes<'_>,
    service: &str,
    instance: &str,
    breaks: &[Time],
    views: impl Iterator<Item = (&'a Call, Value)>,
) -> Vec<String> {
    let mut found = Vec::new();
    // the newest write, by its start, among the reads that have returned
    let mut newest: Option<(&Call, Value)> = None;
    let mut open: Vec<(&Call, Value)> = Vec::new();
    for (call, value) in views {
        open.retain(|(earlier, seen)| {
            let over = earlier.returned_us < call.invoked_us;
            let newer = || {
                newest.is_none_or(|(_, newest)| {
                    writes.begun(service, instance, *seen) >= writes.begun(service, instance, newest)
                })
            };
            if over && newer() {
                newest = Some((earlier, *seen));
            }
            !over
        });
        if let Some((earlier, was)) = newest {
            let ended = |at: &Time| (earlier.invoked_us..=call.returned_us).contains(at);
            if breaks.iter().any(ended) {
                newest = None;
            } else if let Some(why) = writes.goes_back(service, instance, was, value) {
                found.push(format!("{call}\n{why}, as this had shown: {earlier}"));
            }
        }
        open.push((call, value));
    }
    found
}

/// Registrations by the value that they wrote. `None` if two of them wrote the same value: it does not identify a write.
struct Writes<'a> {
    by_value: HashMap<(&'a str, &'a str), HashMap<Value, Option<&'a Call>>>,
}

impl<'a> Writes<'a> {
    fn of(history: &'a History) -> Self {
        let mut by_value: HashMap<_, HashMap<Value, Option<&Call>>> = HashMap::new();
        for call in history.calls() {
            if let Operation::Register { instance, value } = &call.operation {
                let of = by_value.entry((call.service.as_str(), instance.as_str())).or_default();
                of.entry(*value).and_modify(|it| *it = None).or_insert(Some(call));
            }
        }
        Self { by_value }
    }

    fn instances_of(&self, service: &str) -> Vec<&'a str> {
        let of = self.by_value.keys().filter(|(of, _)| *of == service);
        of.map(|(_, instance)| *instance).collect()
    }

    fn get(&self, service: &str, instance: &str, value: Value) -> Option<&'a Call> {
        *self.by_value.get(&(service, instance))?.get(&value)?
    }

    fn begun(&self, service: &str, instance: &str, value: Value) -> Option<Time> {
        self.get(service, instance, value).map(|call| call.invoked_us)
    }

    /// Returns an explanation if the write of `is` was acknowledged before the write of `was` began.
    fn goes_back(&self, service: &str, instance: &str, was: Value, is: Value) -> Option<String> {
        let newer = self.get(service, instance, was)?;
        let older = self.get(service, instance, is)?;
        let sure = older.outcome == Outcome::Done && older.returned_us < newer.invoked_us;
        sure.then(|| format!("{instance} is {is} again after {was}"))
    }
}
