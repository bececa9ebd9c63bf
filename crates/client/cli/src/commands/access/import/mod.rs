//! `muster access import`: takes accounts from SQL dumps and CSV files, and reports what has happened to each row.
//!
//! A wrong row does not stop the others, and an import can be repeated. Each table has a step that reads its rows, compares them with the
//! cluster, and writes them unless it is a dry run.

mod clients;
mod permissions;
mod report;
mod rows;
mod users;
mod version;

use crate::output::Output;
use anyhow::ensure;
use muster_sdk::Client;
use muster_text::Source;
use muster_text::tables::Table;
use report::Report;
use rows::{File, Import};
use std::path::PathBuf;

const TABLES: &[Table] = &[users::USERS, users::ROLES, permissions::TABLE, clients::TABLE];

pub(crate) async fn run(
    paths: &[PathBuf],
    hints: muster_config_files::Hints,
    dry_run: bool,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let files: Vec<_> = paths
        .iter()
        .map(|path| File::read(Source::argument(path), TABLES, hints))
        .collect::<Result<_, _>>()?;
    let is_in_doubt = files.iter().any(|file| file.rows.are_in_doubt);
    let mut import = Import {
        files: &files,
        client,
        report: Report::new(dry_run || is_in_doubt),
    };
    files.iter().for_each(|file| file.describe(&mut import.report));
    let ended = write(&mut import).await;
    // Also after a failure, because a part can have been written.
    if ended.is_ok() || import.report.has_taken() {
        import.report.print(output)?;
    }
    ended?;
    ensure!(
        !is_in_doubt,
        "nothing is imported, because a statement that failed can change other rows; correct or remove it"
    );
    ensure!(
        files.iter().any(|file| !file.rows.rows.is_empty()),
        "the files contain no rows of {}",
        TABLES.iter().map(|table| table.name).collect::<Vec<_>>().join(", ")
    );
    import.report.result()
}

async fn write(import: &mut Import<'_>) -> anyhow::Result<()> {
    clients::import(import).await?;
    let roles = users::import(import).await?;
    // Last, because only a role that somebody has can get permissions.
    permissions::import(import, &roles).await
}
