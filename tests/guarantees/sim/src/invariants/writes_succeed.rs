//! G16: if a healthy majority can talk, writes succeed at each ready node within 10 s of a fault.
//!
//! Each node has a client that writes only there, small and large contents. Every write that begins 10 s after the fault or later
//! must be acknowledged. These failures are allowed:
//!
//! - The node says that it is not ready. `readiness_is_steady` checks which nodes may do so.
//! - The node exchanges no message with any other. It cannot know of the majority, and stays ready to serve what it has.
//! - The write meets the first 10 s after the end of the fault. Connections that the fault has blocked still break then.
//! - Packets are lost at random. Then any connection can break, and the write on it has an unknown outcome, also if the leader is
//!   the best one. But the writes at a ready node must not fail for 10 s in a row.

use super::{Invariant, Violation};
use crate::facts::Publication;
use crate::network::Defect;
use crate::partial::Fault;
use crate::requests::Reply;
use crate::world::World;
use muster_model::MemberId;
use std::collections::BTreeMap;

const WITHIN_MS: u64 = 10_000;

#[derive(Default)]
pub(super) struct WritesSucceed {
    judged: usize,
    /// When the first of the failed writes since the last success began.
    failing_since_ms: BTreeMap<MemberId, u64>,
}

impl WritesSucceed {
    fn is_allowed(&mut self, world: &World, write: &Publication) -> bool {
        let is_ready = world.field.node(write.at).is_some_and(|node| node.is_ready());
        let has_failed = !matches!(write.reply, Some(Reply::Done | Reply::NotReady | Reply::NoListener));
        let has_restarted = world.field.node(write.at).is_some_and(|node| {
            let opened_ms = node.running.as_ref().and_then(|running| running.opened_ms);
            opened_ms.is_none_or(|opened_ms| opened_ms > write.called_ms)
        });
        let Some(strike) = world.strike().filter(|_| has_failed && is_ready && !has_restarted) else {
            self.failing_since_ms.remove(&write.at);
            return true;
        };
        let since_ms = *self.failing_since_ms.entry(write.at).or_insert(write.called_ms);
        if write.called_ms >= strike.ends_ms() + WITHIN_MS {
            return false;
        }
        match strike.episode.fault {
            _ if !strike.episode.spares_a_majority() || strike.isolates(write.at) => true,
            Fault::Network(Defect::Lossy, _) => write.called_ms < since_ms + WITHIN_MS,
            _ => !(strike.begun_ms + WITHIN_MS..strike.ends_ms()).contains(&write.called_ms),
        }
    }
}

impl Invariant for WritesSucceed {
    fn look(&mut self, world: &World) -> Result<(), Violation> {
        for write in &world.facts.publications[self.judged..] {
            self.judged += 1;
            if !self.is_allowed(world, write) {
                return Err(Violation {
                    promise: "G16 writes succeed at each ready node",
                    what: format!("{write:?}; they fail since {:?}", self.failing_since_ms.get(&write.at)),
                });
            }
        }
        Ok(())
    }
}
