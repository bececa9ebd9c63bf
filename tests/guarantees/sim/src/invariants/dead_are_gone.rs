//! G6: an instance that is lost together with its node is gone everywhere within 35 s.
//!
//! The client of the instance has become silent, or has left without an answer. 35 s later, no node that answers may list the
//! instance. The 35 s count from the latest of these events:
//! - the last reason to list it: the last beat that any node accepted, or the end of its connection;
//! - the beginning or end of the last fault, because a new responsible member gives each client that it has not heard a full lease
//!   of 30 s;
//! - the moment when the last node began to answer.
//!
//! A node that was not connected to a majority for this time may still list it, because it ends no lease and learns of no removal
//! (G5). If a node has the connection of a dead client, it may list the instance until it notices the silence, after 27 s at most.
//!
//! If half of a large service is dead, its dead instances may stay as unhealthy for five minutes (`docs/adr/015-mass-eviction.md`).
//! This does not apply if the node that last heard the client has died with it.

use super::{Invariant, Violation};
use crate::facts::Run;
use crate::names::{Key, Service};
use crate::world::World;
use std::collections::{BTreeMap, BTreeSet};

const GONE_AFTER_MS: u64 = 35_000;
/// The time between two checks is 40 ms.
const SLACK_MS: u64 = 80;

const LARGE_SERVICE: usize = 10;
/// A node that dies later than this after a client has not died with it.
const TOGETHER_MS: u64 = 1_000;
const HOLD_MS: u64 = 300_000;
/// A hold outlasts its reason by two beats, and by the time until the next check of the leases.
const HOLD_ENDS_WITHIN_MS: u64 = 11_000;

#[derive(Default)]
pub(super) struct DeadAreGone {
    /// When a node last listed each service as large and half dead.
    half_dead_ms: BTreeMap<Service, u64>,
    /// Dead instances whose last node has outlived them.
    died_alone: BTreeSet<Key>,
}

impl DeadAreGone {
    fn note_half_dead_services(&mut self, world: &World) {
        for running in world.field.nodes.iter().filter_map(|node| node.serves()) {
            let mut counts = BTreeMap::<Service, (usize, usize)>::new();
            for (key, life) in &world.facts.lives {
                if world.listed(running.run, *key).is_some() {
                    let (listed, dead) = counts.entry(key.service).or_default();
                    *listed += 1;
                    *dead += usize::from(life.over.is_some());
                }
            }
            for (service, (listed, dead)) in counts {
                if listed >= LARGE_SERVICE && dead * 2 >= listed {
                    self.half_dead_ms.insert(service, world.now_ms());
                }
            }
        }
    }
}

fn runs(world: &World, run: Run) -> bool {
    let running = world.field.node(run.member).and_then(|node| node.running.as_ref());
    running.is_some_and(|running| running.run == run)
}

impl Invariant for DeadAreGone {
    fn look(&mut self, world: &World) -> Result<(), Violation> {
        let now_ms = world.now_ms();
        self.note_half_dead_services(world);
        for (key, life) in &world.facts.lives {
            let Some((over, over_ms)) = life.over else { continue };
            let held = life
                .claims
                .iter()
                .any(|(run, claim)| claim.connection.is_some() && runs(world, *run));
            let last_claim = life.claims.iter().max_by_key(|(_, claim)| claim.last_ms);
            if now_ms > over_ms + TOGETHER_MS && last_claim.is_some_and(|(run, _)| runs(world, *run)) {
                self.died_alone.insert(*key);
            }
            let since_ms = over_ms.max(life.last_ms).max(world.field.disturbed_ms);
            if held || now_ms < since_ms + GONE_AFTER_MS + SLACK_MS {
                continue;
            }
            let half_dead_ms = self.half_dead_ms.get(&key.service);
            let may_stay_unhealthy = self.died_alone.contains(key)
                && now_ms < since_ms + GONE_AFTER_MS + HOLD_MS
                && half_dead_ms.is_some_and(|at_ms| now_ms < at_ms + HOLD_ENDS_WITHIN_MS);
            for node in world.field.nodes.iter().filter(|node| node.belongs) {
                let Some(running) = node.serves() else { continue };
                if !world.field.with_a_majority_since(node, now_ms - GONE_AFTER_MS) {
                    continue;
                }
                if let Some(healthy) = world.listed(running.run, *key)
                    && (healthy || !may_stay_unhealthy)
                {
                    return Err(Violation {
                        promise: "G6 nothing that is dead stays",
                        what: format!(
                            "{key} is over ({over:?}) since {over_ms}, last reason to list it at {}, last fault at {}; member {} \
                             lists it, healthy: {healthy}",
                            life.last_ms,
                            world.field.disturbed_ms,
                            node.id()
                        ),
                    });
                }
            }
        }
        Ok(())
    }
}
