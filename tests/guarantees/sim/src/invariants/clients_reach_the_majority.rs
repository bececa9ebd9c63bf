//! G16: a client that can reach the majority is served by it within 30 s.
//!
//! A publisher is served by a node when that node has its connection, or accepts its beat. The time counts from the last change of the
//! network, or from when the majority has last served the client: clients also move by themselves, and can end up at the minority.

use super::{Invariant, Violation};
use crate::names::Key;
use crate::world::World;
use std::collections::BTreeMap;

const WITHIN_MS: u64 = 30_000;

#[derive(Default)]
pub(super) struct ClientsReachTheMajority {
    served_ms: BTreeMap<Key, u64>,
}

impl Invariant for ClientsReachTheMajority {
    fn look(&mut self, world: &World) -> Result<(), Violation> {
        let (now_ms, field) = (world.now_ms(), &world.field);
        let majority: Vec<_> = field
            .nodes
            .iter()
            .filter(|node| field.with_a_majority_since(node, now_ms))
            .filter_map(|node| Some(node.serves()?.run))
            .collect();
        for (key, life) in world.facts.lives.iter().filter(|(_, life)| life.lives()) {
            let served_ms = self.served_ms.entry(*key).or_insert(now_ms);
            for claim in majority.iter().filter_map(|run| life.claims.get(run)) {
                let at_ms = if claim.connection.is_some() {
                    now_ms
                } else {
                    claim.last_ms
                };
                *served_ms = at_ms.max(*served_ms);
            }
            let since_ms = field.disturbed_ms.max(*served_ms);
            if !majority.is_empty() && now_ms > since_ms + WITHIN_MS {
                return Err(Violation {
                    promise: "G16 clients follow the majority",
                    what: format!(
                        "the client of {key} has not reached {majority:?} since {since_ms}: {:?}",
                        life.claims
                    ),
                });
            }
        }
        Ok(())
    }
}
