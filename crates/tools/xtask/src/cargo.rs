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
    let target = root().join("target");
    build.args(["build", "--locked", "--profile", profile, "--target-dir"]);
    build.arg(&target);
    if profile == "release" {
        // The features of the shipped server. `--workspace` would add those for tests, such as tokio's paused clock.
        build.arg("--package=muster-server");
        let workspace = metadata(&["--no-deps"])?;
        for program in programs {
            let package = package_of(&workspace, program).with_context(|| format!("no program is called {program}"))?;
            build.args(["--package", package]);
        }
    } else {
        // The features of `cargo test --workspace`. With `--package`, most dependencies would be built a second time.
        build.arg("--workspace");
    }
    for program in programs {
        build.args(["--bin", program]);
    }
    let status = build.status().context("cargo build")?;
    ensure!(status.success(), "cargo build: {status}");
    Ok(target.join(if profile == "dev" { "debug" } else { profile }))
}

fn package_of<'a>(workspace: &'a Value, program: &str) -> Option<&'a str> {
    let is_program = |target: &Value| target["name"] == program && target["kind"][0] == "bin";
    let has_program = |package: &&Value| items(&package["targets"]).any(is_program);
    items(&workspace["packages"]).find(has_program)?["name"].as_str()
}

/// Returns the elements of an array in the [`metadata`].
pub(crate) fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

/// Returns the server that the variable `MUSTER_BIN` names. Every suite then tests this one, and builds none.
pub(crate) fn named_server() -> Option<PathBuf> {
    let server = std::path::absolute(std::env::var_os("MUSTER_BIN")?).ok()?;
    eprintln!("MUSTER_BIN names the server {}", server.display());
    Some(server)
}

/// Returns the server that a suite tests: the [`named_server`], or else one that is built with `profile`.
///
/// # Errors
/// Fails if cargo does.
pub(crate) fn server(profile: &str) -> anyhow::Result<PathBuf> {
    match named_server() {
        Some(server) => Ok(server),
        None => Ok(build(profile, &["muster"])?.join("muster")),
    }
}

/// Builds `program`, and returns a command for it with the path of the [`server`] in `MUSTER_BIN`.
///
/// # Errors
/// Fails if cargo does.
pub(crate) fn build_with_server(profile: &str, program: &str) -> anyhow::Result<Command> {
    let (folder, server) = match named_server() {
        Some(server) => (build(profile, &[program])?, server),
        None => {
            // In one call, so that both programs share their libraries.
            let folder = build(profile, &[program, "muster"])?;
            (folder.clone(), folder.join("muster"))
        }
    };
    let mut command = command(folder.join(program));
    command.env("MUSTER_BIN", server);
    Ok(command)
}

/// Returns the arguments of `cargo test` for `tests/guarantees/cluster`. They reuse the libraries of [`build`].
pub(crate) fn cluster_tests(is_release: bool) -> &'static str {
    if is_release {
        "--release --package muster-cluster --no-default-features --test cluster"
    } else {
        "--workspace --test cluster"
    }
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
