//! G16: a listener never goes back to an older content.
//!
//! A listener reads at the node that has told it of a change. What it gets is never older than its copy, whatever the fault is.
//! A node that tells nobody anything would keep this rule, so at the end each listener must have a version that is at most 10 s
//! old.

use super::{Invariant, Violation};
use crate::listeners::version_in;
use crate::world::World;
use std::collections::BTreeMap;

const FOLLOWS_WITHIN_MS: u64 = 10_000;

#[derive(Default)]
pub(super) struct ListenersGoForward {
    judged: usize,
    /// The version of each listener.
    held: BTreeMap<usize, u64>,
    /// The newest version 10 s before the end.
    due: u64,
}

impl Invariant for ListenersGoForward {
    fn look(&mut self, world: &World) -> Result<(), Violation> {
        for update in &world.facts.updates[self.judged..] {
            self.judged += 1;
            let had = self.held.insert(update.client, update.version).unwrap_or(0);
            if update.version < had {
                return Err(Violation {
                    promise: "G16 no listener goes back",
                    what: format!("{update:?} after version {had}"),
                });
            }
        }
        let ends_ms = world.calm_ms.map(|calm_ms| calm_ms + world.plan().calm_ms);
        if self.due == 0 && ends_ms.is_some_and(|ends_ms| world.now_ms() + FOLLOWS_WITHIN_MS >= ends_ms) {
            let runs = world.field.nodes.iter().filter_map(|node| node.running.as_ref());
            let versions = runs.filter_map(|running| running.within(|parts| version_in(&parts.core.configs).number));
            self.due = versions.max().unwrap_or(0);
        }
        Ok(())
    }

    fn at_the_end(&mut self, world: &World) -> Result<(), Violation> {
        let current = self.held.values().filter(|version| **version >= self.due);
        if current.count() == world.plan().config_listeners {
            return Ok(());
        }
        Err(Violation {
            promise: "G16 listeners get changes",
            what: format!(
                "version {} is 10 s old, and the listeners have {:?}",
                self.due, self.held
            ),
        })
    }
}
