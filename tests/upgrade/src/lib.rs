//! Tests that the files of all releases open, and that the interfaces and clusters of the previous release keep working.
//!
//! [`record`] runs a released program. It writes the files of the release into `releases/`, and its interfaces into `previous/`.
//!
//! - [`interfaces`] lists what a program offers: commands, settings, routes, answers and metrics. [`breaks`] has the intended changes.
//! - [`fixtures`] makes a release write a data folder, backups and an export. [`content`] says what they contain.
//! - [`directory`] lets people log in through LDAP, and [`contexts`] has the files of the command line.
//! - [`approval`] has protections and proposals, [`audit`] the stored events, and [`baseline`] an exported folder.
//! - [`last_node`] has the folder of a killed member, and [`stopped_cluster`] the folders of all members.
//! - [`checkout`] has an exported folder with a hotfix, and [`passwords`] checks those for a site and for Nacos.
//! - [`rolling`] upgrades a cluster of the previous release node by node while [`load`] writes, and rolls it back.
//!
//! `cargo test` needs only the folders. `cargo xtask upgrade` builds the previous release for the rest.

pub mod api;
pub mod approval;
pub mod audit;
pub mod baseline;
pub mod breaks;
pub mod checkout;
pub mod content;
pub mod contexts;
pub mod directory;
pub mod fixtures;
pub mod interfaces;
pub mod last_node;
pub mod load;
mod nacos;
pub mod passwords;
pub mod program;
pub mod rolling;
mod site;
pub mod standalone;
pub mod stopped_cluster;

use anyhow::ensure;
use program::Program;
use std::fs;
use std::path::{Path, PathBuf};

/// Returns the folder of this workspace.
pub fn workspace() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Returns the folder with the interfaces of the previous release.
pub fn previous() -> PathBuf {
    workspace().join("tests/upgrade/previous")
}

/// Returns the folder with the files of each release.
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

/// Writes the files and the interfaces of the release `version`, with its program and the folder of its source code.
///
/// # Errors
/// Fails if the program does, or if the files cannot be written.
pub async fn record(version: &str, program: &Program, source: &Path) -> anyhow::Result<()> {
    let folder = workspace().join("tests/upgrade/releases").join(version);
    fs::create_dir_all(&folder)?;
    fixtures::record(program, &folder).await?;
    fs::create_dir_all(previous())?;
    interfaces::record(program, source, &previous()).await?;
    interfaces::statuses::record(program, &previous()).await?;
    Ok(fs::write(previous().join("version"), format!("{version}\n"))?)
}
