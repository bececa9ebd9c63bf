//! An empty program that is built together with the programs that tests run.
//!
//! Cargo enables the features of dev-dependencies only if it builds a test or an example. Without them, it would build openraft and
//! all crates above it a second time after `cargo test --workspace`.

fn main() {}
