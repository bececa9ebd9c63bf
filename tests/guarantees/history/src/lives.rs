//! Checks that living instances stay in the lists and that dead ones are removed.

use crate::{Call, Event, History, Operation, Outcome, Report, Time, Verdict};
use std::collections::BTreeMap;

/// The description of the fault that kills all nodes begins with this.
pub const KILL_OF_ALL: &str = "kill -9 of all";
/// Nodes save their instances at least every 5 s, and need time to write them.
const SAVED_WITHIN_US: Time = 6_000_000;

/// The time limits of the guarantees.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bounds {
    /// A dead instance is removed from all lists within this time after its last beat, or after the last fault ended.
    pub dead_after_us: Time,
    /// All nodes have equal lists within this time after a fault ended.
    pub heals_within_us: Time,
}

/// The time in which a publisher sends beats for an instance. Each address is used only once.
#[derive(Clone, Debug)]
struct Life {
    from: Time,
    /// After this time, the instance may be removed.
    until: Time,
    /// Until then, a last beat may have arrived.
    silent_from: Time,
    /// The nodes that received its beats, each with the start time.
    places: Vec<(Time, u64)>,
}

/// Checks the rules for ephemeral instances.
pub fn check(history: &History, bounds: Bounds) -> Report {
    let mut report = Report::default();
    let lives = lives(history);
    let faults = Faults::of(history);
    nothing_that_lives_disappears(history, &lives, &faults, bounds, &mut report);
    nothing_dead_stays(history, &lives, &faults, bounds, &mut report);
    report
}

type Lives<'a> = BTreeMap<(&'a str, &'a str), Life>;

fn lives(history: &History) -> Lives<'_> {
    let mut lives = Lives::new();
    for event in &history.events {
        if let Event::Lives {
            service,
            instance,
            node,
            at_us,
        } = event
        {
            let life = lives.entry((service.as_str(), instance.as_str())).or_insert(Life {
                from: *at_us,
                until: Time::MAX,
                silent_from: Time::MAX,
                places: Vec::new(),
            });
            life.places.push((*at_us, *node));
        }
    }
    // events are ordered by their end, so that a deregistration can come before the start of the life
    for event in &history.events {
        match event {
            Event::Silent {
                service,
                instance,
                last_beat_us,
                at_us,
            } => {
                if let Some(life) = lives.get_mut(&(service.as_str(), instance.as_str())) {
                    life.until = life.until.min(*last_beat_us);
                    life.silent_from = *at_us;
                }
            }
            Event::Call(call) => {
                if let Operation::Deregister { instance } = &call.operation
                    && let Some(life) = lives.get_mut(&(call.service.as_str(), instance.as_str()))
                {
                    life.until = life.until.min(call.invoked_us);
                }
            }
            _ => {}
        }
    }
    lives
}

impl Life {
    fn node_at(&self, at: Time) -> Option<u64> {
        let place = self.places.iter().rev().find(|(since, _)| *since <= at);
        place.map(|(_, node)| *node)
    }

    /// Whether all nodes were killed before they had saved the instance, and no beat has brought it back by `at`.
    fn is_forgotten(&self, at: Time, faults: &Faults<'_>, bounds: Bounds) -> bool {
        let mut known_since = self.from;
        for &kill in faults
            .kills_of_all
            .iter()
            .filter(|kill| (self.from..=at).contains(kill))
        {
            if kill <= known_since + SAVED_WITHIN_US {
                let later_beats = self
                    .places
                    .iter()
                    .map(|(since, _)| *since)
                    .filter(|since| *since > kill);
                known_since = later_beats.fold(kill + bounds.heals_within_us, Time::min);
            }
        }
        at < known_since
    }
}

/// The time spans of faults and the affected nodes.
struct Faults<'a> {
    spans: Vec<(Time, Time, &'a [u64])>,
    kills_of_all: Vec<Time>,
}

impl<'a> Faults<'a> {
    fn of(history: &'a History) -> Self {
        let (mut spans, mut kills_of_all) = (Vec::new(), Vec::new());
        let mut open: Vec<(Time, &[u64])> = Vec::new();
        for event in &history.events {
            match event {
                Event::Fault { what, nodes, at_us } => {
                    open.push((*at_us, nodes));
                    kills_of_all.extend(what.starts_with(KILL_OF_ALL).then_some(*at_us));
                }
                Event::Stalled { at_us, for_us } => spans.push((at_us.saturating_sub(*for_us), *at_us, &[][..])),
                Event::Healed { at_us } => {
                    spans.extend(open.drain(..).map(|(from, nodes)| (from, *at_us, nodes)));
                }
                _ => {}
            }
        }
        spans.extend(open.into_iter().map(|(from, nodes)| (from, Time::MAX, nodes)));
        Self { spans, kills_of_all }
    }

    /// Whether any fault is active, or ended less than `after` ago.
    fn any_at(&self, at: Time, after: Time) -> bool {
        let at_work = |(from, to, _): &(Time, Time, &[u64])| *from <= at && at <= to.saturating_add(after);
        self.spans.iter().any(at_work)
    }

    /// The same for faults that affect `node`.
    fn affects(&self, node: u64, at: Time, after: Time) -> bool {
        self.spans
            .iter()
            .any(|(from, to, nodes)| *from <= at && at <= to.saturating_add(after) && nodes.contains(&node))
    }

    /// When the last fault that began before `at` ended. `None` if one is still active.
    fn healed_before(&self, at: Time) -> Option<Time> {
        let begun = self.spans.iter().filter(|(from, _, _)| *from <= at);
        let healed = begun.map(|(_, to, _)| *to).max().unwrap_or(0);
        (healed <= at).then_some(healed)
    }
}

/// Checks that a node does not remove an instance from its lists while its publisher sends beats. Instances whose beats go to
/// another node that is affected by a fault are not checked, because the beats may not be known here.
fn nothing_that_lives_disappears(
    history: &History,
    lives: &Lives<'_>,
    faults: &Faults<'_>,
    bounds: Bounds,
    report: &mut Report,
) {
    let reads = reads(history);
    let mut looked_at = 0;
    let mut found = Vec::new();
    for ((service, instance), life) in lives {
        for ((node, _), reads) in reads.iter().filter(|((_, of), _)| of == service) {
            let mut listed = false;
            let during = |read: &&&Call| read.invoked_us >= life.from && read.returned_us < life.until;
            for read in reads.iter().filter(during) {
                let is = read.seen().is_some_and(|list| list.contains_key(*instance));
                let unheard = life.node_at(read.returned_us).is_none_or(|beats_at| {
                    beats_at != *node && faults.affects(beats_at, read.returned_us, bounds.heals_within_us)
                });
                let gone = listed && !is && !life.is_forgotten(read.invoked_us, faults, bounds);
                let late = !is
                    && !listed
                    && read.invoked_us > life.from + bounds.heals_within_us
                    && !faults.any_at(read.returned_us, bounds.heals_within_us);
                looked_at += 1;
                if (gone || late) && !unheard {
                    let what = if gone {
                        "was listed, is alive and is missing"
                    } else {
                        "is alive and was never listed"
                    };
                    found.push(format!("{instance} {what}: {}", short(read)));
                }
                listed = is;
            }
        }
    }
    report.add("living instances stay listed", looked_at, Verdict::of(found));
}

fn short(read: &Call) -> String {
    format!(
        "{} of {} at node {}, {:.3} ms",
        read.operation,
        read.service,
        read.node,
        read.invoked_us as f64 / 1_000.0
    )
}

/// Reads by node and service, ordered by invocation.
fn reads(history: &History) -> BTreeMap<(u64, &str), Vec<&Call>> {
    let mut reads: BTreeMap<(u64, &str), Vec<&Call>> = BTreeMap::new();
    for call in history.calls().filter(|call| call.seen().is_some()) {
        reads.entry((call.node, &call.service)).or_default().push(call);
    }
    for reads in reads.values_mut() {
        reads.sort_by_key(|call| call.invoked_us);
    }
    reads
}

/// Checks that dead instances are removed everywhere in time. A deregistration must take effect at once at the node that
/// acknowledged it, and at the others after they have synchronized.
fn nothing_dead_stays(history: &History, lives: &Lives<'_>, faults: &Faults<'_>, bounds: Bounds, report: &mut Report) {
    let deregistered: Vec<&Call> = history
        .calls()
        .filter(|call| matches!(call.operation, Operation::Deregister { .. }) && call.outcome == Outcome::Done)
        .collect();
    let mut looked_at = 0;
    let mut found = Vec::new();
    for read in history.calls() {
        let Some(list) = read.seen() else { continue };
        for instance in list.keys() {
            let Some(life) = lives.get(&(read.service.as_str(), instance.as_str())) else {
                continue;
            };
            looked_at += 1;
            if life.until >= read.invoked_us {
                continue;
            }
            let healed = faults.healed_before(read.invoked_us);
            let silent = healed.is_some_and(|healed| {
                read.invoked_us > life.silent_from.max(healed).saturating_add(bounds.dead_after_us)
            });
            let told = deregistered.iter().any(|call| {
                let same = call.service == read.service && call.operation.instance() == Some(instance);
                let before = call.returned_us < read.invoked_us;
                let here =
                    call.node == read.node && !faults.affects(call.node, read.invoked_us, bounds.heals_within_us);
                let heard = healed
                    .is_some_and(|healed| read.invoked_us > call.returned_us.max(healed) + bounds.heals_within_us);
                same && before && (here || heard)
            });
            if silent || told {
                let why = if told { "was deregistered" } else { "is dead" };
                found.push(format!(
                    "{instance} {why} since {:.3} ms: {}",
                    life.until as f64 / 1_000.0,
                    short(read)
                ));
            }
        }
    }
    report.add("dead instances are removed", looked_at, Verdict::of(found));
}
