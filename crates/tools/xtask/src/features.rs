//! Checks that `cargo run` and `cargo test --workspace` compile their common libraries with the same features, and that
//! `cargo install` compiles no code for tests.

use crate::cargo::{cargo, output};
use anyhow::ensure;
use std::collections::BTreeSet;

const FOR_TESTS: [&str; 3] = ["testing", "fuzzing", "test-util"];

/// # Errors
/// Names the libraries that the tests would compile a second time, or that an installed server would have with code for tests.
pub(crate) fn check() -> anyhow::Result<()> {
    // Without build scripts and procedural macros, which cargo compiles separately for the host.
    let run = libraries(&["--edges=normal,no-proc-macro"])?;
    let tests = libraries(&["--edges=normal,dev,no-proc-macro", "--workspace"])?;
    let twice: Vec<&str> = run.difference(&tests).map(String::as_str).collect();
    ensure!(
        twice.is_empty(),
        "the tests enable more features than these, so add the others to crates/tools/workspace-hack:\n{}",
        twice.join("\n")
    );
    let mut installed = libraries(&["--edges=normal,no-proc-macro", "--package=muster-server"])?;
    installed.retain(|line| {
        let features = line.rsplit('[').next().unwrap_or_default();
        FOR_TESTS.iter().any(|feature| features.contains(feature))
    });
    ensure!(
        installed.is_empty(),
        "only tests may enable these features: {installed:#?}"
    );
    Ok(())
}

/// Returns a line for each library, with its version and its features.
fn libraries(selection: &[&str]) -> anyhow::Result<BTreeSet<String>> {
    let tree = ["tree", "--locked", "--prefix=none", "--format={p} [{f}]"];
    let lines = output(cargo().args(tree).args(selection))?;
    Ok(lines.lines().map(|line| line.replace(" (*)", "")).collect())
}
