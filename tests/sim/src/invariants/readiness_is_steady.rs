//! G16: a node stops being ready only for a good reason, does not flap, and comes back by itself.
//!
//! - Some node is always ready.
//! - Only a victim of the fault stops being ready. If the fault is on one link, that can be either end.
//! - A node that is isolated, or that sees no majority with space on its disks, keeps serving while the fault lasts. When it
//!   learns afterwards how far behind it is, it may stop until it has caught up.
//! - A node stops being ready at most once for each fault, and is ready 15 s after its end. After a later fault it has 20 s,
//!   because a node that falls behind again waits for 15 s after it has caught up.
//!
//! A process whose disk has no byte left may end, because Raft cannot continue after a failed write. It is judged again when it
//! has opened. If that happens to all, none is ready.

use super::{Invariant, Violation};
use crate::partial::{Fault, Site, Strike};
use crate::world::{Node, World};
use muster_model::MemberId;
use std::collections::{BTreeMap, BTreeSet};

const BACK_WITHIN_MS: u64 = 15_000;
const BACK_AGAIN_WITHIN_MS: u64 = 20_000;

#[derive(Default)]
pub(super) struct ReadinessIsSteady {
    /// When each node last stopped being ready, and whether it has come back since.
    left: BTreeMap<MemberId, (u64, bool)>,
    /// The nodes that have stopped being ready in more than one fault.
    relapsed: BTreeSet<MemberId>,
}

fn has_opened(node: &Node) -> bool {
    node.running.as_ref().is_some_and(|running| running.opened_ms.is_some())
}

impl ReadinessIsSteady {
    /// Returns what is wrong with a node that is not ready.
    fn judge(&mut self, node: &Node, strike: &Strike, now_ms: u64) -> Option<&'static str> {
        let within_ms = match self.relapsed.contains(&node.id()) {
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
        let left = self.left.entry(node.id()).or_insert((now_ms, false));
        if left.0 < strike.begun_ms {
            *left = (now_ms, false);
            self.relapsed.insert(node.id());
        }
        match *left {
            _ if !strike.victims.contains(&node.id()) => Some("is healthy, but not ready"),
            _ if now_ms < strike.ends_ms() && (all_are_full || strike.isolates(node.id())) => {
                Some("has no majority, and does not keep serving")
            }
            (_, true) => Some("is not ready for the second time"),
            (_, false) => None,
        }
    }
}

impl Invariant for ReadinessIsSteady {
    fn look(&mut self, world: &World) -> Result<(), Violation> {
        let Some(strike) = world.strike() else { return Ok(()) };
        let nodes = &world.field.nodes;
        let mut unready = 0;
        for node in nodes {
            if node.is_ready() {
                self.left.entry(node.id()).and_modify(|left| left.1 = true);
                continue;
            }
            unready += usize::from(has_opened(node));
            let wrong = self.judge(node, strike, world.now_ms());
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
