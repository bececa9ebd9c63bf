//! `muster doctor`: says what is wrong with a running cluster or with the data folder of a stopped node, and what to do.
//!
//! It is not part of `muster_cli`, because it reads the files of a node.

mod answers;
mod backups;
mod diagnosis;
mod disabled;
mod folder;
mod ldap;
mod limits;
mod logins;
mod loopback;
mod migration;
mod names;
mod nodes;
mod pods;
mod protections;
mod pushes;
mod refusals;
mod restores;
mod switches;
mod symptoms;

use anyhow::bail;
use muster_cli::{Connection, Format, Stdout};
use std::io::Write;
use std::path::Path;

/// Prints a sentence for each problem, and for a cluster notes about its backups and an unfinished upgrade.
///
/// # Errors
/// There are problems, or nothing could be examined.
pub async fn run(data_dir: Option<&Path>, key: Option<&Path>, connection: &Connection) -> anyhow::Result<()> {
    let (problems, note) = match data_dir {
        Some(folder) => (folder::examine(folder, key)?, None),
        None => nodes::examine(connection).await?,
    };
    let mut output = Stdout;
    match connection.output {
        Format::Json => writeln!(output, "{}", serde_json::to_string_pretty(&problems)?)?,
        Format::Table if problems.is_empty() => writeln!(output, "no problem found")?,
        Format::Table => {
            for problem in &problems {
                writeln!(output, "- {problem}")?;
            }
        }
    }
    if let (Some(note), Format::Table) = (note, connection.output) {
        writeln!(output, "{note}")?;
    }
    match problems.len() {
        0 => Ok(()),
        1 => bail!("1 problem found"),
        count => bail!("{count} problems found"),
    }
}
