//! The world `repairs`: an operator replaces, removes and adds members, wipes disks, restores old copies and boots retired machines, in any
//! order and during partitions. Syncs fail as they do in Linux, and a supervisor restarts each process that ends. Clients write at every
//! process all the time.
//!
//! The invariants of G1, which `ledger.rs` checks:
//! 1. Two leaders never commit different entries at one index, and every leader has every acknowledged write.
//! 2. Only a disk that has gone back to an old copy excuses that. Even then no member helps that knows of the lost entries, unless the operator
//!    gives them up, and the loss is reported if a member still has them, meets the leader, and can compare its state (G14).
//! 3. A log is damaged only if somebody has damaged it, which nobody does here.
//! 4. If the operator has taken only one disk at a time, the cluster repairs itself.
//! 5. A member that the operator has removed does not add itself again at its next start.
//! 6. A node whose data is readable serves reads within a bounded time, also if nothing can be written, unless it is behind a majority that does.

mod fleet;
mod ledger;
mod links;
mod operator;
mod steps;

use crate::link::Outcome;
use crate::random::Random;
use fleet::Fleet;
use ledger::Ledger;
use operator::Operator;
use steps::Step;

pub const WORLD: (&str, &str) = (
    "repairs",
    "replaced machines, wiped and restored disks, and retired machines that boot",
);

/// Runs a seed. If steps are `named`, the operator takes only those.
pub fn run(seed: u64, named: &[String]) -> Outcome {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build();
    runtime.expect("a runtime without I/O needs nothing").block_on(async {
        let begun = tokio::time::Instant::now();
        let mut random = Random::new(seed, "repairs");
        let (fleet, ledger) = (Fleet::new(seed, &mut random), Ledger::default());
        let (habit, drawn) = steps::draw(&mut random);
        let operator = Operator::new(&fleet, &ledger, habit, random);
        let play = async {
            match named {
                [] => operator.work(drawn).await,
                _ => operator.work(&Step::named(named)?).await,
            }
        };
        let ended = tokio::select! {
            biased;
            ended = ledger.watch(&fleet) => ended,
            ended = fleet.supervise() => ended,
            ended = ledger.write(&fleet) => ended,
            ended = operator.change_members() => ended,
            ended = Box::pin(play) => ended,
        };
        Outcome {
            simulated_ms: begun.elapsed().as_millis() as u64,
            summary: format!("{habit:?}; {}; {}", operator.summary(), ledger.summary()),
            violation: ended.err().map(|error| format!("{error:#}")),
        }
    })
}
