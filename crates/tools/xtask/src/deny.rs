//! `cargo xtask deny`: checks the dependencies as `deny.toml` says.

use crate::cargo::cargo;
use anyhow::{Context, ensure};
use std::path::PathBuf;

/// Checks licences, sources and forbidden crates, then the security advisories.
///
/// Without cargo-deny nothing is checked. The advisories come from the database on GitHub, or from the copy that an earlier run
/// fetched. What cannot be checked is printed.
///
/// # Errors
/// Fails if a check does.
pub(crate) fn run() -> anyhow::Result<()> {
    let deny = |arguments: &[&str]| cargo().arg("deny").args(arguments).status().context("cargo deny");
    let is_installed = cargo().args(["deny", "--version"]).output()?.status.success();
    if !is_installed {
        println!("skipped: cargo-deny is not installed (cargo install --locked cargo-deny)");
        return Ok(());
    }
    let checked = deny(&["check", "--hide-inclusion-graph", "bans", "licenses", "sources"])?;
    ensure!(checked.success(), "the dependencies are not as deny.toml says");
    if !deny(&["fetch", "db"])?.success() && !has_copy() {
        println!("skipped: advisories (the database cannot be reached, and there is no copy of it)");
        return Ok(());
    }
    ensure!(
        deny(&["--offline", "check", "advisories"])?.success(),
        "a dependency has an advisory"
    );
    Ok(())
}

/// Whether an earlier run fetched the database.
#[allow(clippy::disallowed_methods, reason = "cargo's own environment")]
fn has_copy() -> bool {
    let home = std::env::var_os("CARGO_HOME").map(PathBuf::from);
    let home = home.or_else(|| Some(std::env::home_dir()?.join(".cargo")));
    let copies = home.and_then(|home| std::fs::read_dir(home.join("advisory-dbs")).ok());
    copies
        .into_iter()
        .flatten()
        .flatten()
        .any(|copy| copy.path().join(".git").exists())
}
