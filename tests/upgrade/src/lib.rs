//! Tests that the interfaces, the files and the running clusters of released commits keep working.
//!
//! Each release has a folder in `releases/`, which [`record`] has written with the released program.
//!
//! - [`interfaces`] lists what a program offers: commands, settings, routes, answers, metrics and the items of the SDK.
//! - [`fixtures`] makes a release write a data folder, backups and an export. [`content`] says what they contain.
//! - [`directory`] lets people log in through LDAP, and [`contexts`] has the files of the command line.
//! - [`approval`] has protections and proposals, [`audit`] the stored events, and [`baseline`] an exported folder.
//! - [`last_node`] has the folder of a killed member, and [`receipts`] what imports remember in the home folder.
//! - [`rolling`] upgrades a cluster of a release node by node while [`load`] writes, and rolls it back.
//!
//! `cargo test` needs only the folders. `cargo xtask upgrade` builds the released programs for the rest.

pub mod api;
pub mod approval;
pub mod audit;
pub mod baseline;
pub mod content;
pub mod contexts;
pub mod directory;
pub mod fixtures;
pub mod interfaces;
mod isolation;
pub mod last_node;
pub mod load;
mod nacos;
pub mod names;
pub mod program;
pub mod receipts;
pub mod rolling;
mod site;
pub mod standalone;

use anyhow::ensure;
use program::Program;
use std::fs;
use std::path::{Path, PathBuf};

/// Returns the folder of this workspace.
pub fn workspace() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Returns the folder of each release.
///
/// # Errors
/// Fails if there is none.
pub fn releases() -> anyhow::Result<Vec<PathBuf>> {
    let entries = fs::read_dir(workspace().join("tests/upgrade/releases"))?;
    let mut folders = entries
        .map(|entry| Ok(entry?.path()))
        .collect::<anyhow::Result<Vec<_>>>()?;
    ensure!(!folders.is_empty(), "no release is recorded");
    folders.sort();
    Ok(folders)
}

/// Writes the folder of the release `version`, with its program and the folder of its source code.
///
/// # Errors
/// Fails if the program does, or if the files cannot be written.
pub async fn record(version: &str, program: &Program, source: &Path) -> anyhow::Result<()> {
    let folder = workspace().join("tests/upgrade/releases").join(version);
    fs::create_dir_all(&folder)?;
    fixtures::record(program, &folder).await?;
    interfaces::record(program, source, &folder).await?;
    interfaces::statuses::record(program, &folder).await
}
