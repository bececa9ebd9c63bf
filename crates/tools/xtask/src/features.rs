//! Checks that `cargo run` and `cargo test --workspace` compile their common libraries with the same features.

use crate::cargo::{cargo, output};
use anyhow::ensure;
use std::collections::BTreeSet;

/// # Errors
/// Names the libraries that the tests would compile a second time.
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
    Ok(())
}

/// Returns a line for each library, with its version and its features.
fn libraries(selection: &[&str]) -> anyhow::Result<BTreeSet<String>> {
    let tree = ["tree", "--locked", "--prefix=none", "--format={p} [{f}]"];
    let lines = output(cargo().args(tree).args(selection))?;
    Ok(lines.lines().map(|line| line.replace(" (*)", "")).collect())
}
