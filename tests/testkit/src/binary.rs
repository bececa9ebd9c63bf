//! The programs that tests run.

use anyhow::{Context, ensure};
use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// Returns the path of the `muster` program and builds it first. `MUSTER_BIN` names another one.
///
/// # Errors
/// Fails if it does not build.
pub fn muster() -> anyhow::Result<&'static Path> {
    static FOUND: OnceLock<Result<PathBuf, String>> = OnceLock::new();
    let found = FOUND.get_or_init(|| {
        let built = match variable("MUSTER_BIN") {
            Some(path) => Ok(path.into()),
            None => {
                // In tests with the same features of the dependencies as `cargo test --workspace`: with those of one package
                // most of them would be built a second time. In benchmarks as shipped.
                let selection: &[&str] = if cfg!(debug_assertions) {
                    &["--workspace", "--bin=muster"]
                } else {
                    &["--package=muster-server", "--bin=muster"]
                };
                build(selection).map(|folder| folder.join("muster"))
            }
        };
        built.map_err(|error| format!("{error:#}"))
    });
    found.as_deref().map_err(|error| anyhow::anyhow!("{error}"))
}

/// Whether [`muster`] returns an unoptimised program. One that `MUSTER_BIN` names counts as optimised, whatever the profile of the test.
pub fn is_debug_server() -> bool {
    cfg!(debug_assertions) && variable("MUSTER_BIN").is_none()
}

/// Builds the targets that `selection` tells cargo, with the profile of the running program. Returns the folder they are in.
///
/// # Errors
/// Fails if cargo does.
pub fn build(selection: &[&str]) -> anyhow::Result<PathBuf> {
    let program = env::current_exe().context("the path of this program")?;
    // Programs lie in <target>/<profile>, and tests somewhere below it.
    let folder = program.ancestors().find(|folder| folder.join(".cargo-lock").exists());
    let folder = folder.context("this program is not in a folder of cargo: set MUSTER_BIN")?;
    let profile = folder
        .file_name()
        .and_then(|name| name.to_str())
        .context("the profile")?;
    let mut cargo = Command::new(variable("CARGO").unwrap_or_else(|| "cargo".to_owned()));
    // Cargo describes the package of the running program in these variables. The build script of ring depends on them: with
    // others than in the user's shell, cargo would build ring and everything above it again.
    let of_this_package = |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
    for (name, _) in env::vars_os().filter(|(name, _)| name.to_str().is_some_and(of_this_package)) {
        cargo.env_remove(name);
    }
    let status = cargo
        .args([
            "build",
            "--quiet",
            "--profile",
            if profile == "debug" { "dev" } else { profile },
        ])
        .args(selection)
        .arg("--target-dir")
        .arg(folder.parent().context("the target folder")?)
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .status()
        .context("cargo build")?;
    ensure!(status.success(), "cargo build {}: {status}", selection.join(" "));
    Ok(folder.to_owned())
}

#[allow(
    clippy::disallowed_methods,
    reason = "a test's own environment, not a setting of the product"
)]
pub(crate) fn variable(name: &str) -> Option<String> {
    env::var(name).ok()
}
