//! `cargo xtask histories`: checks the answers of real nodes under faults. `--help` lists the options.

use crate::cargo::build;
use crate::root;
use anyhow::{Context, ensure};
use std::process::Command;

/// # Errors
/// Fails if a program does not build or a history is wrong.
#[allow(
    clippy::disallowed_methods,
    reason = "a tool's own environment, not a setting of the product"
)]
pub(crate) fn run(arguments: &[String]) -> anyhow::Result<()> {
    let (release, rest): (Vec<&String>, Vec<&String>) = arguments.iter().partition(|argument| *argument == "--release");
    let profile = if release.is_empty() { "dev" } else { "release" };
    // Another server than the one of this workspace, for example one with a broken rule.
    let (folder, server) = match std::env::var_os("MUSTER_BIN") {
        Some(server) => (build(profile, &["histories"])?, server),
        None => {
            let folder = build(profile, &["histories", "muster"])?;
            let server = folder.join("muster").into_os_string();
            (folder, server)
        }
    };
    let status = Command::new(folder.join("histories"))
        .args(rest)
        .env("MUSTER_BIN", server)
        .current_dir(root())
        .status()
        .context("cannot run the clients")?;
    ensure!(status.success(), "a history is wrong, or none could be recorded");
    Ok(())
}
