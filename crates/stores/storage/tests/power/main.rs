//! A thousand power losses of simulated members, which store the same kinds of files as real ones.
//!
//! Each member has a log, a vote, snapshots, a checkpoint and an identity on one faulty disk. It loses power during
//! random operations, also while it opens its files. Sometimes the disk is full, or does not sync. Then the member is
//! opened again. It must open without an error and find:
//! - everything that was acknowledged, in the order of the calls,
//! - a vote that is not older than the last acknowledged one,
//! - every committed entry in the log or in a complete snapshot,
//! - a checkpoint that matches an earlier state.
//!
//! Every second member has a key file, which changes between its starts.
//!
//! A failure prints its seed. `MUSTER_POWER_SEED=<seed> cargo test -p muster-storage --test power` repeats it.
//! `MUSTER_POWER_MEMBERS` sets the number of members, 135 by default.

mod member;
mod model;

use member::{Counts, Member};
use muster_runtime::keep_to_one_thread;

/// Each member is started ten times, and most runs end with a power loss. So there are more than 1,000 losses.
const MEMBERS: u64 = 135;
const LIVES: u64 = 10;

fn variable(name: &str) -> Option<u64> {
    #[allow(clippy::disallowed_methods, reason = "not the product")]
    let value = std::env::var(name).ok()?;
    Some(value.parse().expect("a number"))
}

/// Prints how to repeat a failed run.
struct Seed(u64);

impl Drop for Seed {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let seed = self.0;
            eprintln!("repeat: MUSTER_POWER_SEED={seed} cargo test -p muster-storage --test power");
        }
    }
}

#[test]
fn nothing_acknowledged_is_lost_in_a_thousand_power_losses() {
    keep_to_one_thread(true);
    let seeds = match variable("MUSTER_POWER_SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..variable("MUSTER_POWER_MEMBERS").unwrap_or(MEMBERS),
    };
    let mut sum = Counts::default();
    let members = seeds.end - seeds.start;
    for seed in seeds {
        let _repeats = Seed(seed);
        let mut member = Member::new(seed);
        for _ in 0..LIVES {
            member.live();
        }
        sum.add(&member.counts);
    }
    keep_to_one_thread(false);
    eprintln!("{members} members: {sum:?}");
    if members >= MEMBERS {
        // The run must have met every kind of fault.
        assert!(sum.losses >= 1_000, "{sum:?}");
        let each = [
            sum.during,
            sum.opening,
            sum.cut,
            sum.checkpoints_earlier,
            sum.checkpoints_damaged,
        ];
        assert!(each.iter().all(|count| *count >= 20), "{sum:?}");
        assert!(sum.committed >= 10 * members, "{sum:?}");
    }
}
