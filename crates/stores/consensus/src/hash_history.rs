//! The hashes of the state after the latest entries.

use std::collections::VecDeque;

/// Number of hashes that are kept: 1 MiB, and more than a second of writes at full speed. Members that are further apart
/// than that cannot compare their states.
const KEPT: usize = 65_536;

/// Implements [`StateMachine::hash_at`](crate::StateMachine::hash_at). Members apply entries in different batches and at different
/// times, so they can compare their states only if each remembers the hash after every entry.
#[derive(Clone, Debug)]
pub struct HashHistory {
    /// The indexes at which the hash has changed, ascending, with the new hash. Never empty.
    changes: VecDeque<(u64, u64)>,
    applied: u64,
}

impl HashHistory {
    /// Begins with a state that was loaded or restored.
    pub fn starting_at(index: u64, hash: u64) -> Self {
        Self {
            changes: VecDeque::from([(index, hash)]),
            applied: index,
        }
    }

    /// Records the hash after the entry at `index`. Entries that were left out have not changed the state.
    pub fn record(&mut self, index: u64, hash: u64) {
        self.applied = index;
        if self.changes.back().is_some_and(|(_, last)| *last == hash) {
            return;
        }
        if self.changes.len() == KEPT {
            self.changes.pop_front();
        }
        self.changes.push_back((index, hash));
    }

    /// Returns the hash after the entry at `index`; `None` if that entry is too old, or not applied yet.
    pub fn at(&self, index: u64) -> Option<u64> {
        let later = self.changes.partition_point(|(changed, _)| *changed <= index);
        let (_, hash) = self.changes[later.checked_sub(1)?];
        (index <= self.applied).then_some(hash)
    }
}

impl Default for HashHistory {
    fn default() -> Self {
        Self::starting_at(0, 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_is_known_from_the_start_up_to_the_last_applied_entry() {
        let mut history = HashHistory::starting_at(5, 50);
        history.record(7, 70);
        history.record(9, 70);
        let known: Vec<_> = (4..=10).map(|index| history.at(index)).collect();
        assert_eq!(known, [None, Some(50), Some(50), Some(70), Some(70), Some(70), None]);
    }

    #[test]
    fn the_oldest_hash_is_forgotten_when_the_history_is_full() {
        let mut history = HashHistory::default();
        (1..=KEPT as u64).for_each(|index| history.record(index, index));
        assert_eq!((history.at(0), history.at(1)), (None, Some(1)));
    }
}
