//! G14: ready nodes are equal at equal index.
//!
//! In most worlds states never differ, which `same_order` checks. Where a fault makes them differ, two nodes that reach each other
//! may both serve only until their next comparison, and all have the same state in the end.

use super::{Invariant, Violation};
use crate::facts::Run;
use crate::world::World;
use std::collections::BTreeMap;

/// Members compare their states every two seconds, and wait a second for answers.
const NOTICED_WITHIN_MS: u64 = 4_000;

#[derive(Default)]
pub(super) struct ReadyAreEqual {
    differ_since_ms: BTreeMap<(Run, Run), u64>,
    /// When all members last served with the same state at the same index.
    all_equal_ms: u64,
}

fn violation(what: String) -> Violation {
    Violation {
        promise: "G14 ready nodes hold the same data",
        what,
    }
}

impl Invariant for ReadyAreEqual {
    fn look(&mut self, world: &World) -> Result<(), Violation> {
        let (field, now_ms) = (&world.field, world.now_ms());
        let ready = field.nodes.iter().filter_map(|node| {
            let running = node.serves()?;
            Some((node, running.run, running.state()?))
        });
        let ready: Vec<_> = ready.collect();
        if ready.len() == field.nodes.len() && ready.iter().all(|(.., state)| *state == ready[0].2) {
            self.all_equal_ms = now_ms;
        }
        for (number, (a, run_a, state_a)) in ready.iter().enumerate() {
            for (b, run_b, state_b) in ready[number + 1..]
                .iter()
                .filter(|(.., other)| other.index == state_a.index)
            {
                let pair = (*run_a, *run_b);
                if state_a == state_b || field.together_since(a, b).is_none() {
                    self.differ_since_ms.remove(&pair);
                } else if now_ms > *self.differ_since_ms.entry(pair).or_insert(now_ms) + NOTICED_WITHIN_MS {
                    let (a, b, index) = (a.id(), b.id(), state_a.index);
                    return Err(violation(format!(
                        "members {a} and {b} serve different states at index {index}"
                    )));
                }
            }
        }
        Ok(())
    }

    fn at_the_end(&mut self, world: &World) -> Result<(), Violation> {
        if self.all_equal_ms > world.field.disturbed_ms {
            return Ok(());
        }
        Err(violation(
            "the members have not been equal since the last fault".to_owned(),
        ))
    }
}
