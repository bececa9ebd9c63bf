//! Checks that one order of all writes and strong reads explains every answer.
//!
//! A history is linearizable if each call can take effect at one moment between its invocation and its return, such that every
//! answer is the one that a single list would give. The search is that of Wing and Gong (*Testing and verifying concurrent
//! objects*, 1993) with the cache of Lowe (*Testing for linearizability*, 2017). It picks a call that was invoked before any
//! other remaining call returned, applies it and continues. If no call fits, it backtracks. It never visits the same set of
//! calls with the same state twice.
//!
//! A write with an **unknown** outcome may take effect at any time after its invocation, or never. The plain search would have
//! to try each of them at every step. Two facts avoid this without changing the result:
//!
//! - If such a write is overwritten before any read, the result is the same as if it never happened.
//! - If a read sees such a write, the result is the same as if it happened right before the first such read.
//!
//! So the search tries them only as a [prelude](prelude) to a read or to a successful edit, and only if that call can see their
//! effect. A read that fits the current state is applied at once, without alternatives, because it changes nothing.
//!
//! Each instance is checked first: this is fast, and names the instance that is wrong. Then each service is checked as a whole,
//! because a strong read returns its complete list. A search that exceeds [`Limits::steps_max`] is undecided.

mod object;
mod prelude;
mod search;
mod sights;
#[cfg(test)]
mod tests;

use crate::{Call, History, Operation, Report, Verdict};
use object::Object;
use search::Found;
use std::collections::BTreeMap;

/// The limits of a search.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// Steps of one search. Each takes some tens of microseconds and some hundred bytes.
    pub steps_max: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self { steps_max: 1_000_000 }
    }
}

/// Checks each service: first its instances one by one, then the whole list. Ignores local reads.
pub fn check(history: &History, limits: Limits) -> Report {
    let mut services: BTreeMap<&str, Vec<&Call>> = BTreeMap::new();
    for call in history.calls() {
        services.entry(&call.service).or_default().push(call);
    }
    let mut report = Report::default();
    for (service, calls) in services {
        check_service(service, &calls, limits, &mut report);
    }
    report
}

fn check_service(service: &str, calls: &[&Call], limits: Limits, report: &mut Report) {
    let whole = Object::of_service(calls);
    // ephemeral instances have no recorded registrations, and without both writes and reads there is nothing to check
    let is_write = |call: &&Call| matches!(call.operation, Operation::Register { .. });
    if whole.reads() == 0 || !calls.iter().any(is_write) {
        return;
    }
    let mut found = Vec::new();
    let mut given_up = Vec::new();
    for instance in &whole.keys {
        match verdict(&Object::of_instance(calls, instance), calls, limits) {
            Verdict::Holds => {}
            Verdict::Broken(why) => found.extend(why.into_iter().map(|why| format!("{instance}: {why}"))),
            Verdict::Undecided(why) => given_up.push(format!("{instance}: {why}")),
        }
    }
    let each = match (found.is_empty(), given_up.is_empty()) {
        (false, _) => Verdict::Broken(found),
        (true, false) => Verdict::Undecided(given_up.join("; ")),
        (true, true) => Verdict::Holds,
    };
    let broken = each.is_broken();
    report.add(
        format!("{service}: each instance is linearizable"),
        whole.sure.len() + whole.maybe.len(),
        each,
    );
    // if an instance is broken, the list is broken too, and its report is less precise
    if !broken && whole.keys.len() > 1 {
        let list = verdict(&whole, calls, limits);
        report.add(
            format!("{service}: the list is linearizable"),
            whole.sure.len() + whole.maybe.len(),
            list,
        );
    }
}

/// Checks whether calls to one service are linearizable, with the whole list as one object.
pub fn check_list(calls: &[&Call], limits: Limits) -> Verdict {
    verdict(&Object::of_service(calls), calls, limits)
}

fn verdict(object: &Object, calls: &[&Call], limits: Limits) -> Verdict {
    match search::search(object, limits.steps_max) {
        Found::Order => Verdict::Holds,
        Found::GivenUp { steps } => Verdict::Undecided(format!(
            "given up after {steps} steps, with {} calls of known and {} of unknown outcome",
            object.sure.len(),
            object.maybe.len()
        )),
        Found::Nothing(deepest) => Verdict::Broken(vec![deepest.told(object, calls)]),
    }
}
