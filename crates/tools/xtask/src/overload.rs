//! `cargo xtask overload`: puts more load on nodes than they can serve.
//!
//! Builds the server and the scenes of `tests/guarantees/overload`, optimised unless `--debug` is given, and runs them. All other
//! arguments are passed on; `--help` lists them. `MUSTER_BIN` names a server that is built already.

use crate::cargo::build_with_server;
use anyhow::{Context, Result, ensure};

/// # Errors
/// Fails if a program does not build or a scene fails.
pub(crate) fn run(arguments: &[String]) -> Result<()> {
    let (debug, rest): (Vec<&String>, Vec<&String>) = arguments.iter().partition(|argument| *argument == "--debug");
    let profile = if debug.is_empty() { "release" } else { "dev" };
    let status = build_with_server(profile, "overload")?
        .args(rest)
        .status()
        .context("cannot run the scenes")?;
    ensure!(status.success(), "overload: {status}");
    Ok(())
}
