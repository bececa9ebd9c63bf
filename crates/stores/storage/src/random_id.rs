//! Random numbers as ids, for example of data folders and log segments.

use std::hash::{BuildHasher, Hasher, RandomState};

/// Returns a random number that differs from call to call and from process to process. The operating system seeds it,
/// through the hash seeds of the standard library.
pub fn random_id() -> u64 {
    RandomState::new().build_hasher().finish()
}
