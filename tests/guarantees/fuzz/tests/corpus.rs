//! Runs every target with its seeds and stored inputs, so that fixed errors stay fixed.

use muster_fuzz::{TARGETS, corpus, seeds};
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::Mutex;

/// The tests run one at a time, because memory is counted for the whole process.
static ALONE: Mutex<()> = Mutex::new(());

#[test]
fn every_target_accepts_the_inputs_that_have_found_a_bug() {
    let _alone = ALONE.lock();
    let mut replayed = 0;
    for target in TARGETS {
        let stored = corpus::read(&target.corpus()).unwrap();
        for (file, input) in stored.iter().filter(|(file, _)| file.starts_with("found-")) {
            let outcome = catch_unwind(AssertUnwindSafe(|| target.run(input)));
            assert!(outcome.is_ok(), "{file} breaks a rule of {}", target.name);
            replayed += 1;
        }
    }
    assert!(replayed > 0);
}

#[test]
#[ignore = "slow: half a minute on one core"]
fn every_target_accepts_its_seeds_and_its_corpus() {
    let _alone = ALONE.lock();
    let mut broken = Vec::new();
    for target in TARGETS {
        let fails = |input: &[u8]| catch_unwind(AssertUnwindSafe(|| target.run(input))).is_err();
        let (name, stored) = (target.name, corpus::read(&target.corpus()).unwrap());
        assert!(!stored.is_empty(), "{name} has a corpus");
        for (file, _) in stored.iter().filter(|(_, input)| fails(input)) {
            broken.push(format!("cargo xtask fuzz {name} target/fuzz/stored/{name}/{file}"));
        }
        for (number, _) in seeds::of(name).iter().enumerate().filter(|(_, seed)| fails(seed)) {
            broken.push(format!("seed {number} of {name}"));
        }
    }
    assert!(broken.is_empty(), "inputs that break a rule: {broken:#?}");
}

#[test]
fn every_corpus_belongs_to_a_target_and_is_small() {
    let _alone = ALONE.lock();
    let mut bytes = 0;
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus")).unwrap() {
        let file = entry.unwrap().path();
        let target = TARGETS.iter().find(|target| target.corpus() == file);
        let target = target.unwrap_or_else(|| panic!("{} is not the corpus of a target", file.display()));
        for (name, input) in corpus::read(&file).unwrap() {
            assert!(
                input.len() <= target.input_bytes_max,
                "{name} in {} is too long to be run",
                file.display()
            );
            bytes += input.len();
        }
    }
    assert!(
        bytes <= 1_500_000,
        "{bytes} bytes; merge them: cargo xtask fuzz --minimize"
    );
}
