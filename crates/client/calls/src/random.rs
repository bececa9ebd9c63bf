//! Random numbers for choices and pauses.

use rand::Rng;
use rand::rngs::SmallRng;
use std::cell::RefCell;

thread_local! {
    /// Quicker than `rand::random`, and random enough to distribute calls.
    static RNG: RefCell<SmallRng> = RefCell::new(rand::make_rng());
}

/// Returns two numbers that are at least 0 and below 1.
pub(crate) fn pair() -> [f64; 2] {
    let random = RNG.with_borrow_mut(SmallRng::next_u64);
    // 2^-32 for each half.
    [random as u32, (random >> 32) as u32].map(|half| f64::from(half) / 4_294_967_296.0)
}

/// Makes the numbers of this thread repeatable.
#[cfg(test)]
pub(crate) fn seed(seed: u64) {
    RNG.set(rand::SeedableRng::seed_from_u64(seed));
}
