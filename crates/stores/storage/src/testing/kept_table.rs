//! A table of checkpoints as it is stored on the faulty disk.

use super::random::Random;
use crate::tables::NO_CHECKPOINT;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// A power loss can restore one of this many checkpoints.
const CHECKPOINTS_KEPT: usize = 4;

/// One table.
#[derive(Default)]
pub(super) struct KeptTable {
    /// The last checkpoints, oldest first.
    checkpoints: VecDeque<Checkpoint>,
    pub(super) damage: Option<Damage>,
    pub(super) is_open: bool,
}

/// When the damage is detected.
#[derive(Clone, Copy)]
pub(super) enum Damage {
    /// When the table is opened.
    Open,
    /// After this many records were loaded.
    Load(usize),
}

#[derive(Clone, Default)]
pub(super) struct Checkpoint {
    pub(super) seal: Vec<u8>,
    pub(super) records: Arc<BTreeMap<Vec<u8>, Vec<u8>>>,
}

impl KeptTable {
    pub(super) fn newest(&self) -> Option<&Checkpoint> {
        self.checkpoints.back()
    }

    pub(super) fn add(&mut self, checkpoint: Checkpoint) {
        self.checkpoints.push_back(checkpoint);
        if self.checkpoints.len() > CHECKPOINTS_KEPT {
            self.checkpoints.pop_front();
        }
    }

    /// Empties the table if only some parts of its last checkpoint were written.
    pub(super) fn forget_incomplete(&mut self) {
        if self.damage.is_none() && self.newest().is_some_and(|newest| newest.seal == NO_CHECKPOINT) {
            self.checkpoints.clear();
        }
    }

    /// Does nothing in half of the cases. Otherwise it restores an earlier checkpoint or damages the table.
    pub(super) fn lose_power(&mut self, random: &mut Random) {
        self.is_open = false;
        if self.damage.is_some() || self.checkpoints.is_empty() {
            return;
        }
        match random.below(8) {
            0..4 => {}
            4..7 => {
                let kept = random.below(self.checkpoints.len() as u64 + 1) as usize;
                self.checkpoints.truncate(kept);
            }
            _ if random.coin() => self.damage = Some(Damage::Open),
            _ => {
                let records = self.checkpoints.back().map_or(0, |checkpoint| checkpoint.records.len());
                self.damage = Some(Damage::Load(random.below(records as u64 + 1) as usize));
            }
        }
    }
}
