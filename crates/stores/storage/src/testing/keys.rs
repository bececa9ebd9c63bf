//! Keys for tests. They record all pairs of key and nonce, and panic if one repeats.

use super::random::Random;
use crate::cipher::{Key, Keys};
use std::cell::RefCell;
use std::collections::BTreeSet;

thread_local! {
    static USED: RefCell<BTreeSet<([u8; 32], [u8; 12])>> = const { RefCell::new(BTreeSet::new()) };
}

pub fn key(number: u8) -> Key {
    Key::new([number; 32])
}

/// The key file of an operator who often changes the key, and removes the old ones as soon as a start has succeeded.
pub struct KeyFile {
    random: Random,
    /// 0 stands for `none`.
    lines: Vec<u8>,
}

impl KeyFile {
    pub fn new(seed: u64) -> Self {
        Self {
            random: Random::new(seed),
            lines: Vec::new(),
        }
    }

    /// Returns the keys for the next start.
    pub fn edit(&mut self) -> Keys {
        if self.lines.is_empty() || self.random.coin() {
            self.lines.insert(0, self.random.below(4) as u8);
        }
        let mut keys = self.lines.iter().map(|number| (*number > 0).then(|| key(*number)));
        Keys::new(keys.next().flatten(), keys.flatten().collect()).observed_by(|salt, nonce| {
            assert!(
                USED.with_borrow_mut(|used| used.insert((salt, nonce))),
                "a pair of key and nonce repeats"
            );
        })
    }

    pub fn remove_old_keys(&mut self) {
        self.lines.truncate(1);
    }
}
