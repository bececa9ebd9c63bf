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
//! While a connected client has been silent for 10 s, its instance must be listed, but may be withheld if the list has another healthy
//! one (ADR 016). The node may begin that only while it has a majority or cannot have noticed its loss, and has run for 10 s since its last
//! pause. It takes that back within half a second after it has heard the client.
//!
//! An address that other replicas publish, too, may be missing after one of them has deregistered, until the node has heard the client
//! that stays. If the question is lost, that takes until its next health check.

use super::{Invariant, Violation};
use crate::facts::{Claim, Run, UNANSWERED_MS};
use crate::names::Key;
use crate::world::{LOOK_EVERY_MS, Node, World};
use std::collections::BTreeMap;

const LEASE_MS: u64 = 14_500;
const TOGETHER_MS: u64 = 10_000;
const TOLD_MS: u64 = 2_500;
const BLIP_MS: u64 = 1_500;
const NEXT_CHECK_MS: u64 = 5_000;
/// The time between two looks of a node at its silent clients, and one step.
const CLEARED_WITHIN_MS: u64 = 502;
/// A node knows of a pause of one second, but measures each one up to a second too short.
const NOTICED_PAUSE_MS: u64 = 2_000;

#[derive(Default)]
pub(super) struct LivingAreListed {
    /// Since when a node lacks an instance that another node knows.
    lacking: BTreeMap<(Run, Key), u64>,
    judges: BTreeMap<Run, Judge>,
}

/// What the world knows of a node's right to suspect its clients.
#[derive(Default)]
struct Judge {
    /// When it could last reach a majority.
    majority_ms: u64,
    /// When it was last in a pause that it must notice.
    paused_ms: u64,
    /// Until when it has had the right.
    may_suspect_until_ms: u64,
}

impl Judge {
    fn follow(&mut self, world: &World, node: &Node) {
        let now_ms = world.now_ms();
        if node
            .paused_ms
            .is_some_and(|since_ms| now_ms >= since_ms + NOTICED_PAUSE_MS)
        {
            self.paused_ms = now_ms;
        }
        if world.field.may_reach_a_majority(node) {
            self.majority_ms = now_ms;
        }
        let may_count_on_majority = now_ms <= self.majority_ms + world.plan().timing.death_noticed_ms();
        if may_count_on_majority && now_ms >= self.paused_ms + UNANSWERED_MS {
            self.may_suspect_until_ms = now_ms + LOOK_EVERY_MS;
        }
    }

    /// Whether the node has had the right at some moment after the client had been silent for long enough.
    fn may_have_suspected(&self, claim: &Claim, now_ms: u64) -> bool {
        let was_too_long = |began_ms: u64| began_ms + UNANSWERED_MS <= self.may_suspect_until_ms.min(now_ms);
        let was_just_ended = |(began_ms, ended_ms)| was_too_long(began_ms) && now_ms <= ended_ms + CLEARED_WITHIN_MS;
        claim.connection.is_some()
            && (was_too_long(claim.heard_ms) || claim.last_silence_ms.is_some_and(was_just_ended))
    }
}

/// How a list shows an instance.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Seen {
    Healthy,
    /// Calls go to other instances.
    Avoided,
    /// No instance of the list gets calls.
    AvoidedWithAll,
    Missing,
}

impl Seen {
    fn of(world: &World, run: Run, key: Key) -> Self {
        match world.listed(run, key) {
            Some(true) => Self::Healthy,
            Some(false) if world.lists_healthy(run, key.service) => Self::Avoided,
            Some(false) => Self::AvoidedWithAll,
            None => Self::Missing,
        }
    }
}

fn holds(claim: &Claim, now_ms: u64, slack_ms: u64) -> bool {
    claim.connection.is_some() || now_ms < claim.last_ms + LEASE_MS - slack_ms
}

impl LivingAreListed {
    /// Whether a list shows the instance as the claim of `run` demands.
    fn is_met(&self, run: Run, claim: &Claim, seen: Seen, now_ms: u64) -> bool {
        let may_be_suspected = |judge: &Judge| judge.may_have_suspected(claim, now_ms);
        match seen {
            Seen::Healthy => true,
            Seen::Avoided => self.judges.get(&run).is_some_and(may_be_suspected),
            Seen::AvoidedWithAll | Seen::Missing => false,
        }
    }

    /// Returns a neighbour with a claim that `seen` does not meet.
    fn told_by_a_neighbour(
        &self,
        world: &World,
        node: &Node,
        claims: &BTreeMap<Run, Claim>,
        seen: Seen,
    ) -> Option<Run> {
        let now_ms = world.now_ms();
        let unmet = claims
            .iter()
            .filter(|(run, claim)| !self.is_met(**run, claim, seen, now_ms));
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

    fn follow_judges(&mut self, world: &World) {
        for node in &world.field.nodes {
            if let Some(running) = &node.running {
                self.judges.entry(running.run).or_default().follow(world, node);
            }
        }
    }
}

impl Invariant for LivingAreListed {
    fn look(&mut self, world: &World) -> Result<(), Violation> {
        let now_ms = world.now_ms();
        self.follow_judges(world);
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
                let seen = Seen::of(world, running.run, *key);
                let is_unmet =
                    |claim: &&Claim| holds(claim, now_ms, 0) && !self.is_met(running.run, claim, seen, now_ms);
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
                let Some(teller) = teller.or_else(|| self.told_by_a_neighbour(world, node, &life.claims, seen)) else {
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
