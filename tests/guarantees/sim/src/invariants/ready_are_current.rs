//! G16: a ready node that can know it is never more than 10 s behind.
//!
//! A ready node has applied every entry that any node had applied 10 s ago. A node that exchanges no message with any other
//! member cannot know, and keeps serving. Its 10 s begin when the fault ends. One link in one direction is enough to know.
//!
//! Without a majority, all nodes serve what they have. So the 10 s begin again while a fault of all nodes has kept every entry from
//! being committed for 5 s.

use super::{Invariant, Violation};
use crate::world::{Node, World};
use std::collections::VecDeque;

const BEHIND_MS: u64 = 10_000;
const NO_MAJORITY_MS: u64 = 5_000;

#[derive(Default)]
pub(super) struct ReadyAreCurrent {
    /// The highest applied index at each check of the last 10 s, oldest first.
    highest: VecDeque<(u64, u64)>,
    /// The highest index that was ever applied, and since when clients have written without raising it.
    progress: (u64, u64),
}

fn applied(node: &Node) -> Option<u64> {
    let applied = node.running.as_ref()?.parts()?.core.machine.applied()?;
    Some(applied.position.index)
}

impl Invariant for ReadyAreCurrent {
    fn look(&mut self, world: &World) -> Result<(), Violation> {
        let (now_ms, nodes) = (world.now_ms(), &world.field.nodes);
        let highest = nodes.iter().filter_map(applied).max().unwrap_or(0);
        if highest > self.progress.0
            || world
                .strike()
                .is_some_and(|strike| now_ms < strike.begun_ms + strike.episode.idle_ms)
        {
            self.progress = (highest.max(self.progress.0), now_ms);
        }
        let strikes_all = world
            .strike()
            .is_some_and(|strike| now_ms < strike.ends_ms() && !strike.episode.spares_a_majority());
        if strikes_all && now_ms >= self.progress.1 + NO_MAJORITY_MS {
            self.highest.clear();
        }
        self.highest.push_back((now_ms, highest));
        let (then_ms, index) = self.highest[0];
        if now_ms < then_ms + BEHIND_MS {
            return Ok(());
        }
        self.highest.pop_front();
        for node in nodes.iter().filter(|node| applied(node) < Some(index)) {
            let strike = world.strike().filter(|strike| strike.isolates(node.id()));
            if node.serves().is_some() && strike.is_none_or(|strike| strike.ends_ms() <= then_ms) {
                return Err(Violation {
                    promise: "G16 a ready node is not behind",
                    what: format!(
                        "member {} is ready at index {:?}, and another had applied {index} at {then_ms}",
                        node.id(),
                        applied(node)
                    ),
                });
            }
        }
        Ok(())
    }
}
