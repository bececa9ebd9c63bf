//! `cargo xtask compat` and `cargo xtask openapi`: build and run the programs of `tests/compat` and `tests/openapi`.

use crate::cargo::build;
use anyhow::{Context, Result, ensure};
use std::process::Command;

/// Runs the program `name` with the arguments. It builds the server itself, unless `--release` asks for an optimised one.
///
/// # Errors
/// Fails if a program does not build, or if the suite fails.
pub(crate) fn run(name: &str, arguments: &[String]) -> Result<()> {
    let (release, rest): (Vec<&String>, Vec<&String>) = arguments.iter().partition(|argument| *argument == "--release");
    let mut suite = Command::new(build("dev", &[name])?.join(name));
    if !release.is_empty() {
        suite.env("MUSTER_BIN", build("release", &["muster"])?.join("muster"));
    }
    let status = suite.args(rest).status().with_context(|| name.to_owned())?;
    ensure!(status.success(), "{name}: {status}");
    Ok(())
}
