//! `cargo xtask console [ARGUMENTS]`: tests the web console in Chromium.
//!
//! `tests/console/run.sh` installs what the tests need besides node and Chromium. They start `muster dev --demo` and use its pages.

use crate::cargo::build;
use crate::root;
use anyhow::{Context, Result, ensure};
use std::process::Command;

/// # Errors
/// Fails if the server cannot be built, or if a test fails.
pub(crate) fn run(arguments: &[String]) -> Result<()> {
    let status = Command::new("bash")
        .arg(root().join("tests/console/run.sh"))
        .args(arguments)
        .env("MUSTER", build("dev", &["muster"])?.join("muster"))
        .status()
        .context("cannot run bash")?;
    ensure!(status.success(), "a test of the console failed");
    Ok(())
}
