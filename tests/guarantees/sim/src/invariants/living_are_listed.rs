//! G5: no living instance is removed: not by a membership change, a takeover, or a restart of one node or of all. A minority keeps
//! its list, and marks and removes nothing.
//!
//! A node that answers must list an instance of a living client as healthy in these cases:
//!
//! - **The node knows it itself.** Since its start, it has accepted a beat or a registration of the instance within the last 14.5 s
//!   (a lease lasts 15 s), or it has the connection that publishes the instance. There is no exception during faults: a node that
//!   knows a later beat corrects a member that ends the lease.
//! - **Another node knows it**, and both have been connected for ten seconds: they run, belong to the group and have working links.
//!   After ten seconds, all nodes list the same (G4). The beat must be 2.5 s old, because nodes tell each other of beats every
//!   second. What the other node lists may take 1.5 s to arrive, for example if the end of an old connection arrives before the
//!   registration over the new one. The other node may be one that is not ready because it is behind.
//!
//! While a connected client has been silent for 10 s, its instance must be listed, but may be unhealthy or withheld (ADR 016). The node
//! takes that back within half a second after it has heard the client.
//!
//! An address that other replicas publish, too, may be missing after one of them has deregistered, until the node has heard the client
//! that stays. If the question is lost, that takes until its next health check.

use super::{Invariant, Violation};
use crate::facts::{Claim, Run, UNANSWERED_MS};
use crate::names::Key;
use crate::world::{Node, World};
use std::collections::BTreeMap;

const LEASE_MS: u64 = 14_500;
const TOGETHER_MS: u64 = 10_000;
const TOLD_MS: u64 = 2_500;
const BLIP_MS: u64 = 1_500;
const NEXT_CHECK_MS: u64 = 5_000;
/// The time between two looks of a node at its silent clients, and one step.
const CLEARED_WITHIN_MS: u64 = 502;

#[derive(Default)]
pub(super) struct LivingAreListed {
    /// Since when a node lacks an instance that another node knows.
    lacking: BTreeMap<(Run, Key), u64>,
}

fn holds(claim: &Claim, now_ms: u64, slack_ms: u64) -> bool {
    claim.connection.is_some() || now_ms < claim.last_ms + LEASE_MS - slack_ms
}

/// Whether a list shows the instance as the claim demands. `seen` is its health, if it is listed.
fn is_met(claim: &Claim, seen: Option<bool>, now_ms: u64) -> bool {
    let is_silent = now_ms >= claim.heard_ms + UNANSWERED_MS;
    let was_silent = claim
        .returned_ms
        .is_some_and(|at_ms| now_ms <= at_ms + CLEARED_WITHIN_MS);
    let may_be_suspected = claim.connection.is_some() && (is_silent || was_silent);
    seen.is_some_and(|is_healthy| is_healthy || may_be_suspected)
}

/// Returns a neighbour with a claim that `seen` does not meet.
fn told_by_a_neighbour(world: &World, node: &Node, claims: &BTreeMap<Run, Claim>, seen: Option<bool>) -> Option<Run> {
    let now_ms = world.now_ms();
    let unmet = claims.iter().filter(|(_, claim)| !is_met(claim, seen, now_ms));
    let neighbours = unmet.filter(|(run, claim)| {
        run.member != node.id() && now_ms >= claim.first_ms + TOLD_MS && holds(claim, now_ms, TOLD_MS)
    });
    let mut together = neighbours.filter(|(run, _)| {
        world.field.node(run.member).is_some_and(|other| {
            let running = other.moves().filter(|running| running.run == **run);
            running.is_some_and(|running| running.listeners.serves() || running.listeners.is_behind())
                && world
                    .field
                    .together_since(node, other)
                    .is_some_and(|since_ms| now_ms >= since_ms + TOGETHER_MS)
        })
    });
    together.next().map(|(run, _)| *run)
}

impl Invariant for LivingAreListed {
    fn look(&mut self, world: &World) -> Result<(), Violation> {
        let now_ms = world.now_ms();
        let violation = |what| Violation {
            promise: "G5 nothing that lives is removed",
            what,
        };
        for node in world.field.nodes.iter().filter(|node| node.belongs) {
            let Some(running) = node.serves() else { continue };
            for (key, life) in &world.facts.lives {
                if !life.lives() {
                    continue;
                }
                let seen = world.listed(running.run, *key);
                let is_unmet = |claim: &&Claim| holds(claim, now_ms, 0) && !is_met(claim, seen, now_ms);
                let own = life.claims.get(&running.run).filter(is_unmet);
                if let Some(claim) = own
                    && !life.has_replicas
                {
                    return Err(violation(format!(
                        "{key} lives and member {} has its word ({claim:?}), but lists it as {seen:?}",
                        node.id()
                    )));
                }
                let teller = own.map(|_| running.run);
                let Some(teller) = teller.or_else(|| told_by_a_neighbour(world, node, &life.claims, seen)) else {
                    self.lacking.remove(&(running.run, *key));
                    continue;
                };
                let since_ms = *self.lacking.entry((running.run, *key)).or_insert(now_ms);
                if now_ms >= since_ms + BLIP_MS + u64::from(life.has_replicas) * NEXT_CHECK_MS {
                    return Err(violation(format!(
                        "{key} lives by the word of member {}, together with {} for ten seconds, which lists it as {seen:?} \
                         since {since_ms}",
                        teller.member,
                        node.id()
                    )));
                }
            }
        }
        Ok(())
    }
}
