//! `cargo xtask oauth [spring]`: uses the OAuth2 endpoints of three nodes with clients that others have written.

use crate::cargo::build;
use crate::root;
use anyhow::{Context, Result, ensure};
use std::process::Command;

/// # Errors
/// Fails if the server does not build, or if a client gets an answer that it does not accept.
pub(crate) fn run(arguments: &[String]) -> Result<()> {
    let script = root().join("tests/oauth/run.sh");
    let status = Command::new("bash")
        .arg(&script)
        .arg(build("dev", &["muster"])?.join("muster"))
        .args(arguments)
        .status()
        .context("cannot run bash")?;
    ensure!(status.success(), "{} failed: {status}", script.display());
    Ok(())
}
