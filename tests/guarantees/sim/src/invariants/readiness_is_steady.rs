//! G16: a node stops being ready only for a good reason, does not flap, and comes back by itself.
//!
//! - Some node is always ready.
//! - Only a victim of the fault stops being ready. If the fault is on one link, that can be either end.
//! - A node that is isolated, or that sees no majority with space on its disks, keeps serving while the fault lasts. When it
//!   learns afterwards how far behind it is, it may stop until it has caught up.
//! - A node stops being ready at most once for each fault, and is ready 15 s after its end. After a later fault it has 20 s,
//!   because a node that falls behind again waits for 15 s after it has caught up.
//!
//! Packet loss has two exceptions.
//! It blocks any connection of the victim for seconds, and then lets it work again. While the victim leads, a healthy follower
//! can therefore lack committed writes, or be unable to learn whether it does. It may then stop serving for up to 20 s, if another
//! healthy node is ready. And a node can fall behind a second time, after which the wait of 15 s keeps it from flapping.
//!
//! A fault of all nodes has one exception. It can replace the leader again and again, and a leader is ready at once, because some node
//! must be. So a stop does not count if the node comes back as the leader while that fault lasts.
//!
//! A process whose disk has no byte left may end, because Raft cannot continue after a failed write. It is judged again when it
//! has opened. If that happens to all, none is ready.

use super::{Invariant, Violation};
use crate::network::Defect;
use crate::partial::{Fault, Site, Strike};
use crate::world::{Node, World};
use muster_model::MemberId;
use std::collections::{BTreeMap, BTreeSet};

const BACK_WITHIN_MS: u64 = 15_000;
const BACK_AGAIN_WITHIN_MS: u64 = 20_000;
/// How long a node is out of step before it stops being ready.
const BEHIND_AFTER_MS: u64 = 5_000;

#[derive(Default)]
pub(super) struct ReadinessIsSteady {
    /// Each time at which a node has stopped being ready.
    left_ms: BTreeMap<MemberId, Vec<u64>>,
    unready: BTreeSet<MemberId>,
    /// The last time at which a victim was the leader during its fault.
    victim_led_ms: u64,
}

fn has_opened(node: &Node) -> bool {
    node.running.as_ref().is_some_and(|running| running.opened_ms.is_some())
}

impl ReadinessIsSteady {
    /// Returns what is wrong with a node that is not ready.
    fn judge(&mut self, node: &Node, strike: &Strike, world: &World) -> Option<&'static str> {
        let now_ms = world.now_ms();
        let left_ms = self.left_ms.entry(node.id()).or_default();
        let within_ms = match left_ms.len() > 1 {
            true => BACK_AGAIN_WITHIN_MS,
            false => BACK_WITHIN_MS,
        };
        if now_ms >= strike.ends_ms() + within_ms {
            return Some("has not come back");
        }
        if !has_opened(node) {
            return None;
        }
        let episode = strike.episode;
        let all_are_full = episode.site == Site::Everywhere && matches!(episode.fault, Fault::FullDisk { .. });
        if self.unready.insert(node.id()) {
            left_ms.push(now_ms);
        }
        let is_lossy = matches!(episode.fault, Fault::Network(Defect::Lossy, _));
        let was_left_behind =
            |at_ms: &u64| *at_ms <= self.victim_led_ms + BEHIND_AFTER_MS && now_ms < at_ms + BACK_AGAIN_WITHIN_MS;
        let serves = |other: &Node| other.is_ready() && !strike.victims.contains(&other.id());
        let follows_victim = is_lossy
            && episode.site == Site::Leader
            && left_ms.last().is_some_and(was_left_behind)
            && world.field.nodes.iter().any(serves);
        match left_ms.iter().filter(|at_ms| **at_ms >= strike.begun_ms).count() {
            _ if !strike.victims.contains(&node.id()) && !follows_victim => Some("is healthy, but not ready"),
            _ if now_ms < strike.ends_ms() && (all_are_full || strike.isolates(node.id())) => {
                Some("has no majority, and does not keep serving")
            }
            0 | 1 => None,
            2 if is_lossy => None,
            _ => Some("has stopped being ready too often"),
        }
    }
}

impl Invariant for ReadinessIsSteady {
    fn look(&mut self, world: &World) -> Result<(), Violation> {
        let Some(strike) = world.strike() else { return Ok(()) };
        let nodes = &world.field.nodes;
        let is_victim = |index: usize| strike.victims.contains(&nodes[index].id());
        if world.now_ms() < strike.ends_ms() && world.field.leader().is_some_and(is_victim) {
            self.victim_led_ms = world.now_ms();
        }
        let strikes_all = strike.episode.site == Site::Everywhere && world.now_ms() < strike.ends_ms();
        let mut unready = 0;
        for node in nodes {
            if node.is_ready() {
                let has_come_back = self.unready.remove(&node.id());
                if has_come_back && strikes_all && node.leads() {
                    self.left_ms.entry(node.id()).or_default().pop();
                }
                continue;
            }
            unready += usize::from(has_opened(node));
            let wrong = self.judge(node, strike, world);
            if let Some(wrong) = wrong.or((unready == nodes.len()).then_some("is not ready, and no other is")) {
                let readiness = node
                    .running
                    .as_ref()
                    .and_then(|it| it.within(|parts| parts.core.naming.readiness()));
                return Err(Violation {
                    promise: "G16 readiness is steady",
                    what: format!("member {} {wrong}: {readiness:?}", node.id()),
                });
            }
        }
        Ok(())
    }
}
