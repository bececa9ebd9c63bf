//! G21: a cluster whose nodes are all slow keeps acknowledging writes, also after its leader has stood still.
//!
//! Single writes may time out. The longest time without an acknowledged write depends on the fault.

use super::{Invariant, Violation};
use crate::network::Defect;
use crate::partial::Fault;
use crate::world::World;

#[derive(Default)]
pub(super) struct SlowClustersProgress {
    acknowledged: u64,
    acknowledged_ms: u64,
}

fn gap_ms_max(fault: Fault) -> u64 {
    match fault {
        Fault::SlowDisk { sync_ms: ..=600 } | Fault::Network(Defect::Far { one_way_ms: ..=150 }, _) => 10_000,
        _ => 40_000,
    }
}

impl Invariant for SlowClustersProgress {
    fn look(&mut self, world: &World) -> Result<(), Violation> {
        if world.facts.acknowledged_writes > self.acknowledged {
            self.acknowledged = world.facts.acknowledged_writes;
            self.acknowledged_ms = world.now_ms();
        }
        let Some(strike) = world.strike().filter(|strike| world.now_ms() < strike.ends_ms()) else {
            return Ok(());
        };
        if world.now_ms() <= self.acknowledged_ms + gap_ms_max(strike.episode.fault) {
            return Ok(());
        }
        Err(Violation {
            promise: "G21 a slow cluster makes progress",
            what: format!("no write was acknowledged since {}", self.acknowledged_ms),
        })
    }
}
