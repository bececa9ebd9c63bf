//! G7: a node never shows a client an older list after a newer one, also if clocks differ.
//!
//! A node sends lists of a service to a subscriber as answers to polls and as pushes. In this order, stamps never go back, and two
//! lists with the same stamp are equal.
//!
//! This counts for each run of a node. After a restart, its stamps may be lower than before, if its clock was set back meanwhile
//! and it knows no later time. Then the subscriber ignores its lists until that time has passed. `subscribers_converge` limits this
//! time.

use super::{Invariant, Violation};
use crate::facts::{Fact, Run};
use crate::names::Service;
use crate::requests::List;
use crate::world::World;
use muster_push::Target;
use std::collections::HashMap;

#[derive(Default)]
pub(super) struct NeverOlder {
    last: HashMap<(Run, Target, Service), List>,
}

impl Invariant for NeverOlder {
    fn at_each_turn(&mut self, world: &World) -> Result<(), Violation> {
        for (run, fact) in &world.facts.fresh {
            let Fact::Shown { to, list } = fact else { continue };
            let place = (*run, *to, list.service);
            if let Some(last) = self.last.get(&place)
                && (list.stamp_ms < last.stamp_ms
                    || (list.stamp_ms == last.stamp_ms && list.instances != last.instances))
            {
                return Err(Violation {
                    promise: "G7 never an older list after a newer one",
                    what: format!("member {} showed {to} {list:?} after {last:?}", run.member),
                });
            }
            self.last.insert(place, list.clone());
        }
        Ok(())
    }
}
