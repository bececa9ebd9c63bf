//! The shared file with faults and counters.

use crate::layout::{WORDS, Word};
use crate::system;
use std::ffi::CStr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

const ENDLESS: u64 = u64::MAX;

/// A mapped file of 64-bit numbers. A write to the file takes effect at the next call.
pub(crate) struct Control(&'static [AtomicU64; WORDS]);

impl Control {
    /// Maps the file. Creates it if it does not exist.
    pub(crate) fn open(path: &CStr) -> Self {
        let fresh = system::length_at(path).is_none_or(|length| length < 8 * WORDS as u64);
        let fd = system::open(path, libc::O_RDWR | libc::O_CREAT);
        if fresh {
            system::truncate(fd, 8 * WORDS as u64);
        }
        let words = system::map_shared(fd, 8 * WORDS).cast::<[AtomicU64; WORDS]>();
        system::close(fd);
        // SAFETY: the mapping has this size, is aligned to a page and is never unmapped; all users access it atomically
        let control = Self(unsafe { &*words });
        if fresh {
            control.word(Word::RoomBytes).store(ENDLESS, Ordering::Relaxed);
        }
        control
    }

    fn word(&self, word: Word) -> &AtomicU64 {
        &self.0[word as usize]
    }

    pub(crate) fn count(&self, word: Word, number: u64) {
        self.word(word).fetch_add(number, Ordering::Relaxed);
    }

    /// Subtracts up to `wanted` from a number and returns how much. `ENDLESS` is never reduced.
    fn take(&self, word: Word, wanted: u64) -> u64 {
        let mut got = 0;
        let taken = self
            .word(word)
            .try_update(Ordering::Relaxed, Ordering::Relaxed, |left| {
                got = left.min(wanted);
                (left != ENDLESS && got > 0).then(|| left - got)
            });
        // no update was made: the number is 0 or `ENDLESS`
        if taken == Err(ENDLESS) { wanted } else { got }
    }

    pub(crate) fn sync_delay(&self) -> Duration {
        Duration::from_micros(self.word(Word::SyncDelayMicros).load(Ordering::Relaxed))
    }

    pub(crate) fn sync_fails(&self) -> bool {
        let fails = self.take(Word::SyncsToFail, 1) == 1;
        if fails {
            self.count(Word::Failures, 1);
        }
        fails
    }

    /// Returns how many of `wanted` bytes still fit on the disk, and subtracts them. 0 means that the disk is full.
    pub(crate) fn room(&self, wanted: u64) -> u64 {
        let fit = self.take(Word::RoomBytes, wanted);
        if fit < wanted {
            self.count(Word::Failures, 1);
        }
        fit
    }

    /// Whether no byte fits on the disk any more.
    pub(crate) fn is_full(&self) -> bool {
        self.word(Word::RoomBytes).load(Ordering::Relaxed) == 0
    }
}
