//! Calls cargo.

use crate::root;
use anyhow::{Context, ensure};
use serde_json::Value;
use std::ffi::OsStr;
use std::path::PathBuf;
use std::process::Command;

/// Returns a command for the cargo that runs this program, in the folder of the workspace.
pub(crate) fn cargo() -> Command {
    command(program())
}

/// Returns a command for a program that calls cargo, in the folder of the workspace.
///
/// The environment variables that describe this package are removed. The build script of ring depends on them: cargo would
/// build ring and everything above it again.
pub(crate) fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.current_dir(root());
    let of_this_package = |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(of_this_package)) {
        command.env_remove(name);
    }
    command
}

pub(crate) fn program() -> &'static str {
    option_env!("CARGO").unwrap_or("cargo")
}

/// Builds programs of this workspace with `profile` and returns the folder that they are in.
///
/// # Errors
/// Fails if cargo does.
pub(crate) fn build(profile: &str, programs: &[&str]) -> anyhow::Result<PathBuf> {
    let mut build = cargo();
    // `--workspace` selects the same features of the dependencies as `cargo test --workspace`. With `--package` most of them would be
    // built a second time.
    let target = root().join("target");
    build.args(["build", "--locked", "--workspace", "--profile", profile, "--target-dir"]);
    build.arg(&target);
    for program in programs {
        build.args(["--bin", program]);
    }
    if profile == "release" {
        // The server as it is shipped, for what is measured.
        build.args(["--features", "muster-server/dist"]);
    }
    let status = build.status().context("cargo build")?;
    ensure!(status.success(), "cargo build: {status}");
    Ok(target.join(if profile == "dev" { "debug" } else { profile }))
}

/// Returns the description of this workspace by `cargo metadata`.
///
/// # Errors
/// Fails if cargo does.
pub(crate) fn metadata(options: &[&str]) -> anyhow::Result<Value> {
    let described = output(
        cargo()
            .args(["metadata", "--format-version", "1", "--locked"])
            .args(options),
    )?;
    Ok(serde_json::from_str(&described)?)
}

/// Returns what a program prints.
///
/// # Errors
/// Fails if the program does.
pub(crate) fn output(command: &mut Command) -> anyhow::Result<String> {
    let output = command.output().with_context(|| format!("{command:?}"))?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{command:?}: {error}");
    Ok(String::from_utf8(output.stdout)?)
}
