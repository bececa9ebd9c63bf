//! G16: the status of a node names each fault with its cause, while the fault lasts.
//!
//! A fault of a machine must be named by that machine. A fault of the network must be named by one end of a link that has it. A
//! process whose disk has no byte left may end before it says why. A sync below 400 ms is no fault.

use super::{Invariant, Violation};
use crate::network::{Defect, Place};
use crate::partial::Fault;
use crate::world::{Node, World};
use muster_consensus::{Fault as Named, LinkFault};

#[derive(Default)]
pub(super) struct FaultsAreNamed {
    /// When the last fault began that was named.
    named: Option<u64>,
}

fn named_by(node: &Node) -> Vec<Named> {
    let running = node.running.as_ref();
    let status = running.and_then(|running| running.within(|parts| parts.core.consensus.status()));
    status.map(|status| status.health.faults).unwrap_or_default()
}

fn is_right(world: &World, node: &Node, fault: Fault, named: &Named) -> bool {
    let is_victim = world.strike().is_some_and(|it| it.victims.contains(&node.id()));
    match (fault, named) {
        (Fault::SlowDisk { .. }, Named::SlowDisk)
        | (Fault::FullDisk { .. }, Named::DiskFull)
        | (Fault::Starved { .. }, Named::Starved) => is_victim,
        (Fault::Network(defect, _), Named::Link { member, fault, .. }) => {
            let (here, there) = (Place::Member(node.id()), Place::Member(*member));
            let is_cause = matches!(
                (defect, fault),
                (Defect::Far { .. }, LinkFault::Far { .. })
                    | (Defect::Lossy, LinkFault::Lossy)
                    | (Defect::Drops | Defect::Refuses, LinkFault::NoAnswer)
                    | (Defect::SmallPackets, LinkFault::SmallPacketsOnly)
            );
            is_cause && world.field.links.sound_since(here, there).is_none()
        }
        _ => false,
    }
}

impl Invariant for FaultsAreNamed {
    fn look(&mut self, world: &World) -> Result<(), Violation> {
        let Some(strike) = world.strike().filter(|strike| self.named != Some(strike.begun_ms)) else {
            return Ok(());
        };
        let (fault, nodes) = (strike.episode.fault, &world.field.nodes);
        let names_it = |node: &Node| named_by(node).iter().any(|named| is_right(world, node, fault, named));
        let needs_no_name = matches!(
            fault,
            Fault::FullDisk { free_bytes: 0 } | Fault::SlowDisk { sync_ms: ..400 }
        );
        if needs_no_name || nodes.iter().any(names_it) {
            self.named = Some(strike.begun_ms);
        } else if world.now_ms() >= strike.ends_ms() {
            let named: Vec<_> = nodes.iter().map(named_by).collect();
            return Err(Violation {
                promise: "G16 each fault is named",
                what: format!("the nodes name {named:?}"),
            });
        }
        Ok(())
    }
}
