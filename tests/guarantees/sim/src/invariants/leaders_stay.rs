//! G16: the leader does not keep changing, because each change interrupts the writes.
//!
//! While a healthy majority can talk, a fault and the calm after it may bring two new leaders: an election cannot know which
//! member is best, so the first winner may be one that the fault touches too. Without a healthy majority there is no limit.
//!
//! If all nodes are equally slow, only the pause of the leader may bring a new one.

use super::{Invariant, Violation};
use crate::world::World;
use muster_model::MemberId;

const CHANGES_MAX: usize = 2;

#[derive(Default)]
pub(super) struct LeadersStay {
    /// Each leader that has applied an entry of its own, with the time and its term.
    leaders: Vec<(u64, u64, MemberId)>,
}

impl Invariant for LeadersStay {
    fn look(&mut self, world: &World) -> Result<(), Violation> {
        for node in &world.field.nodes {
            let applied = node.moves().and_then(|running| running.parts()?.core.machine.applied());
            let Some(position) = applied.map(|applied| applied.position) else {
                continue;
            };
            let leader = (position.term, MemberId(position.leader));
            if self.leaders.last().is_none_or(|(_, term, id)| (*term, *id) < leader) {
                self.leaders.push((world.now_ms(), leader.0, leader.1));
            }
        }
        let Some(strike) = world.strike() else {
            return Ok(());
        };
        let changes_max = match strike.episode.leader_pause_ms {
            Some(_) => 1,
            None if strike.episode.spares_a_majority() => CHANGES_MAX,
            None => return Ok(()),
        };
        let new = &self.leaders[self.leaders.partition_point(|(at_ms, ..)| *at_ms <= strike.begun_ms)..];
        if new.len() <= changes_max {
            return Ok(());
        }
        Err(Violation {
            promise: "G16 leaders do not keep changing",
            what: format!("the times, terms and leaders since the fault are {new:?}"),
        })
    }
}
