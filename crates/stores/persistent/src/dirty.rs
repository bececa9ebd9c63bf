//! The keys that the next checkpoint has to write.

use crate::rules::BatchChanges;
use crate::state::ReplicatedState;
use muster_model::{InstanceKey, ServiceKey};
use std::collections::HashSet;
use std::sync::Arc;

/// If more keys have changed than half of the state has, the next checkpoint writes the whole state, which then costs little more.
/// That half counts as at least and at most these numbers.
const KEYS_MIN: usize = 16_384;
const KEYS_MAX: usize = 500_000;

/// What has changed since a checkpoint.
#[derive(Debug, Default)]
pub(crate) struct DirtySet {
    /// The next checkpoint writes the whole state. The sets are empty then.
    pub(crate) everything: bool,
    /// Services that have changed in more than their instances.
    pub(crate) heads: HashSet<ServiceKey>,
    pub(crate) instances: HashSet<(ServiceKey, InstanceKey)>,
    pub(crate) switches: bool,
    /// Keys of the key-value table.
    pub(crate) keys: HashSet<Arc<str>>,
    /// The ordinal of the first answer that the checkpoint does not contain.
    pub(crate) answers_from: u64,
}

impl DirtySet {
    /// An empty set for a checkpoint of `state`.
    pub(crate) fn since(state: &ReplicatedState) -> Self {
        Self {
            answers_from: state.window.next(),
            ..Self::default()
        }
    }

    /// Adds what a batch of commands has changed. Empties the lists of `touched`.
    pub(crate) fn add(&mut self, touched: &mut BatchChanges, state: &ReplicatedState) {
        if self.everything {
            return;
        }
        self.heads.extend(std::mem::take(&mut touched.heads));
        self.instances.extend(std::mem::take(&mut touched.instances));
        self.switches |= touched.switches;
        self.keys.extend(std::mem::take(&mut touched.keys));
        let records = (state.services_count() + state.instances_count()) as usize + state.key_values.len();
        if self.heads.len() + self.instances.len() + self.keys.len() > (records / 2).clamp(KEYS_MIN, KEYS_MAX) {
            self.mark_everything();
        }
    }

    pub(crate) fn mark_everything(&mut self) {
        self.everything = true;
        self.heads = HashSet::new();
        self.instances = HashSet::new();
        self.keys = HashSet::new();
    }
}
