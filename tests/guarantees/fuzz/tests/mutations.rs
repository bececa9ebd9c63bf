//! Runs every target for a short time with random changes of its seeds and stored inputs. Needs no coverage counters.
//!
//! The changes are the same in every run, so that a test does not fail by chance. `FUZZ_SEED` selects others, and
//! `FUZZ_SECONDS_EACH` sets the time per target.

use muster_fuzz::mutations::{Noise, mutated};
use muster_fuzz::{TARGETS, Target};
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// All targets together take less than half a minute.
const SECONDS_EACH: u64 = 1;
const SEED: u64 = 1;

#[allow(clippy::disallowed_methods, reason = "the variables configure the test")]
fn number(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    Some(
        text.parse()
            .unwrap_or_else(|_| panic!("{name} is not a number: {text:?}")),
    )
}

fn findings() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../target/fuzz/findings")
}

/// Returns how many inputs were tried, and the file with the input that broke a rule, if any.
#[allow(clippy::disallowed_methods, reason = "the test runs for a given time")]
fn run(target: &Target, seed: u64, time: Duration) -> (u64, Option<PathBuf>) {
    let inputs = target.inputs().expect("the corpus can be read");
    let (begun, mut noise, mut tried) = (Instant::now(), Noise::new(seed), 0);
    while begun.elapsed() < time {
        let input = mutated(&inputs, target.input_bytes_max, &mut noise);
        tried += 1;
        if catch_unwind(AssertUnwindSafe(|| target.run(&input))).is_err() {
            fs::create_dir_all(findings()).expect("target/ can be written to");
            let path = findings().join(format!("{}-mutated-{seed}-{tried}", target.name));
            fs::write(&path, input).expect("target/ can be written to");
            return (tried, Some(path));
        }
    }
    (tried, None)
}

// in its own program, because memory is counted for the whole process
#[test]
#[ignore = "slow: a second of random inputs for each target"]
#[allow(clippy::print_stdout, reason = "prints the number of inputs")]
fn every_target_accepts_mutations_of_its_corpus() {
    let seed = number("FUZZ_SEED").unwrap_or(SEED);
    let time = Duration::from_secs(number("FUZZ_SECONDS_EACH").unwrap_or(SECONDS_EACH));
    let mut broken = Vec::new();
    for target in TARGETS {
        let (tried, found) = run(target, seed, time);
        println!("{:16} {tried:>8} inputs of seed {seed}", target.name);
        broken.extend(found.map(|path| format!("cargo xtask fuzz {} {}", target.name, path.display())));
    }
    assert!(
        broken.is_empty(),
        "rules are broken; repeat all: FUZZ_SEED={seed} cargo test -p muster-fuzz --test mutations -- --ignored; repeat one: {broken:#?}"
    );
}
