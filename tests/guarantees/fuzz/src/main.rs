//! The libFuzzer program. `--target=NAME` selects a target, and `--list` prints all of them. `cargo xtask fuzz` builds and
//! runs it with the coverage counters. `cargo xtask fuzz NAME FILE` repeats a failure.
#![no_main]
#![allow(unsafe_code, reason = "libFuzzer calls functions by their C names")]
#![allow(clippy::print_stdout, reason = "a program for the terminal")]

use muster_fuzz::{TARGETS, Target};
use std::sync::LazyLock;

static TARGET: LazyLock<&Target> = LazyLock::new(|| {
    let name = std::env::args().find_map(|argument| argument.strip_prefix("--target=").map(str::to_owned));
    let found = name.as_deref().and_then(Target::named);
    found.unwrap_or_else(|| panic!("no target {name:?}; choose one with --target=NAME"))
});

/// Prints a line for each target: its name, the longest input and a description.
fn list() {
    for target in TARGETS {
        println!("{}\t{}\t{}", target.name, target.input_bytes_max, target.about);
    }
    std::process::exit(0);
}

libfuzzer_sys::fuzz_target!(
    init: if std::env::args().any(|argument| argument == "--list") { list() },
    |input: &[u8]| TARGET.run(input)
);
