//! G1, G2, G3: acknowledged persistent writes are kept, a write has one answer, an unknown outcome is reported as unknown, and
//! strong reads are linearizable.
//!
//! Each persistent instance is a register: it is empty, or has a value that only one write has written. The history of its calls
//! must be linearizable (Herlihy and Wing 1990): every call takes effect at one moment between its start and its answer, and all
//! answers fit. There is no such order if an acknowledged write is lost, if a refused write appears, if a strong read returns an
//! older value, or if an edit of a missing instance succeeds.
//!
//! A call with an unknown outcome takes effect at any moment after its start, or never, because a node may execute it long after
//! its client has gone. Refused calls have no effect and are left out. An edit that finds no instance has used a read barrier, so
//! there was none at that time. The search is that of Wing and Gong (1993), and remembers what it has tried, as Lowe's (2017).
//!
//! The leader's list right after it has acknowledged a write contains this write or a later one. A follower acknowledges what the
//! leader has applied. It lists the write itself some milliseconds later, and only a strong read at the follower certainly shows
//! it.

use super::{Invariant, Violation};
use crate::facts::{Action, Fact, Operation, Outcome};
use crate::names::Key;
use crate::world::World;
use std::collections::{BTreeMap, HashSet};

/// The most states that the search looks at. Histories of this size need thousands.
const STATES_MAX: usize = 3_000_000;

#[derive(Default)]
pub(super) struct Linearizable {
    /// Writes that were read at the same node afterwards: key, written value, read value, time.
    read_back: Vec<(Key, Option<u64>, Option<u64>, u64)>,
}

/// A call in the search.
#[derive(Clone, Copy, Debug)]
struct Call {
    action: Action,
    outcome: Outcome,
    called_ms: u64,
    answered_ms: u64,
}

/// Returns the value after the call if the register has `value` and the answer fits.
fn after(call: &Call, value: Option<u64>) -> Option<Option<u64>> {
    match (call.action, call.outcome) {
        (Action::Register(new), Outcome::Done | Outcome::Unknown) => Some(Some(new)),
        (Action::Deregister, Outcome::Done | Outcome::Unknown) => Some(None),
        (Action::Edit(new), Outcome::Done) => value.map(|_| Some(new)),
        (Action::Edit(_), Outcome::NotFound) => value.is_none().then_some(None),
        (Action::Edit(new), Outcome::Unknown) => Some(value.map(|_| new)),
        (Action::StrongRead, Outcome::Read(read)) => (read == value).then_some(value),
        // Nobody learned the outcome.
        (Action::StrongRead, _) => Some(value),
        (_, Outcome::Refused | Outcome::Read(_) | Outcome::NotFound) => None,
    }
}

/// Whether there is an order of all known calls, with any of the unknown ones between them, in which all answers fit.
fn is_linearizable(calls: &[Call]) -> Result<bool, usize> {
    let words = calls.len().div_ceil(64);
    let mut tried: HashSet<(Vec<u64>, Option<u64>)> = HashSet::new();
    let mut open = vec![(vec![0u64; words], None)];
    while let Some((done, value)) = open.pop() {
        if tried.len() > STATES_MAX {
            return Err(tried.len());
        }
        let is_done = |index: usize| done[index / 64] & (1 << (index % 64)) != 0;
        let waiting = || calls.iter().enumerate().filter(|(index, _)| !is_done(*index));
        // The call that is answered first must come before all calls that start later.
        let first_answer = waiting()
            .filter(|(_, call)| call.outcome != Outcome::Unknown)
            .map(|(_, call)| call.answered_ms)
            .min();
        let Some(first_answer) = first_answer else {
            return Ok(true);
        };
        for (index, call) in waiting().filter(|(_, call)| call.called_ms <= first_answer) {
            let Some(next) = after(call, value) else { continue };
            if call.outcome == Outcome::Unknown && next == value {
                continue;
            }
            let mut done = done.clone();
            done[index / 64] |= 1 << (index % 64);
            if tried.insert((done.clone(), next)) {
                open.push((done, next));
            }
        }
    }
    Ok(false)
}

fn calls(operations: &[Operation]) -> Vec<Call> {
    let reads: HashSet<u64> = operations
        .iter()
        .filter_map(|operation| match operation.outcome {
            Outcome::Read(read) => read,
            _ => None,
        })
        .collect();
    let conditional = operations
        .iter()
        .any(|operation| matches!(operation.action, Action::Edit(_)));
    let matters = |operation: &&Operation| match (operation.outcome, operation.action) {
        (Outcome::Refused, _) | (Outcome::Unknown, Action::StrongRead) => false,
        // A value that nobody has read matters only if there are edits, which need an instance.
        (Outcome::Unknown, Action::Register(value)) => conditional || reads.contains(&value),
        _ => true,
    };
    let call = |operation: &Operation| Call {
        action: operation.action,
        outcome: operation.outcome,
        called_ms: operation.called_ms,
        answered_ms: operation.answered_ms.unwrap_or(u64::MAX),
    };
    operations.iter().filter(matters).map(call).collect()
}

impl Invariant for Linearizable {
    fn at_each_turn(&mut self, world: &World) -> Result<(), Violation> {
        for (_, fact) in &world.facts.fresh {
            if let Fact::ReadBack { key, wrote, read } = fact {
                self.read_back.push((*key, *wrote, *read, world.now_ms()));
            }
        }
        Ok(())
    }

    fn at_the_end(&mut self, world: &World) -> Result<(), Violation> {
        for (key, operations) in &world.facts.operations {
            let calls = calls(operations);
            match is_linearizable(&calls) {
                Ok(true) => {}
                Ok(false) => {
                    let history: Vec<String> = operations.iter().map(|operation| format!("  {operation:?}")).collect();
                    return Err(Violation {
                        promise: "G1, G2, G3 persistent writes and strong reads are linearizable",
                        what: format!("{key} has no order:\n{}", history.join("\n")),
                    });
                }
                Err(states) => {
                    return Err(Violation {
                        promise: "the check itself",
                        what: format!("{key}: no answer after {states} states of {} calls", calls.len()),
                    });
                }
            }
        }
        self.own_writes_are_read(world)
    }
}

impl Linearizable {
    fn own_writes_are_read(&self, world: &World) -> Result<(), Violation> {
        // When the write of each value started and was answered.
        let mut writes: BTreeMap<(Key, u64), &Operation> = BTreeMap::new();
        for (key, operations) in &world.facts.operations {
            for operation in operations {
                if let Action::Register(value) | Action::Edit(value) = operation.action {
                    writes.insert((*key, value), operation);
                }
            }
        }
        for (key, wrote, read, at_ms) in &self.read_back {
            if wrote == read {
                continue;
            }
            // Another write came between. It must not have ended before this one started.
            let overtaken = match (wrote, read) {
                (Some(wrote), Some(read)) => {
                    let (Some(mine), Some(other)) = (writes.get(&(*key, *wrote)), writes.get(&(*key, *read))) else {
                        continue;
                    };
                    other
                        .answered_ms
                        .is_none_or(|answered_ms| answered_ms >= mine.called_ms)
                }
                _ => true,
            };
            if !overtaken {
                return Err(Violation {
                    promise: "G3 own writes are read",
                    what: format!("{key}: {read:?} was read at {at_ms} where {wrote:?} had just been written"),
                });
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(action: Action, outcome: Outcome, called_ms: u64, answered_ms: u64) -> Call {
        Call {
            action,
            outcome,
            called_ms,
            answered_ms,
        }
    }

    #[test]
    fn a_lost_acknowledged_write_has_no_order() {
        let written = call(Action::Register(1), Outcome::Done, 0, 10);
        let read = |value, at| call(Action::StrongRead, Outcome::Read(value), at, at + 5);
        assert_eq!(is_linearizable(&[written, read(Some(1), 20)]), Ok(true));
        assert_eq!(is_linearizable(&[written, read(None, 20)]), Ok(false));
        assert_eq!(is_linearizable(&[written, read(None, 5)]), Ok(true), "beside the write");
    }

    #[test]
    fn an_unknown_write_may_appear_late_or_never_and_only_once() {
        let unknown = call(Action::Register(1), Outcome::Unknown, 0, u64::MAX);
        let gone = call(Action::Deregister, Outcome::Done, 30, 40);
        let read = |value, at| call(Action::StrongRead, Outcome::Read(value), at, at + 5);
        assert_eq!(is_linearizable(&[unknown, read(None, 20), read(Some(1), 25)]), Ok(true));
        assert_eq!(
            is_linearizable(&[unknown, read(Some(1), 20), gone, read(None, 50)]),
            Ok(true)
        );
        let twice = [unknown, read(Some(1), 20), gone, read(Some(1), 50)];
        assert_eq!(is_linearizable(&twice), Ok(false));
    }

    #[test]
    fn an_edit_that_is_answered_well_needs_something_to_edit() {
        let written = call(Action::Register(1), Outcome::Done, 0, 10);
        let edit = call(Action::Edit(2), Outcome::Done, 20, 30);
        assert_eq!(is_linearizable(&[edit]), Ok(false));
        assert_eq!(is_linearizable(&[written, edit]), Ok(true));
        let nothing_found = call(Action::Edit(2), Outcome::NotFound, 20, 30);
        assert_eq!(is_linearizable(&[nothing_found]), Ok(true));
        assert_eq!(is_linearizable(&[written, nothing_found]), Ok(false));
    }

    #[test]
    fn a_strong_read_of_an_older_value_has_no_order() {
        let first = call(Action::Register(1), Outcome::Done, 0, 10);
        let second = call(Action::Register(2), Outcome::Done, 20, 30);
        let read = call(Action::StrongRead, Outcome::Read(Some(1)), 40, 45);
        assert_eq!(is_linearizable(&[first, second, read]), Ok(false));
    }
}
