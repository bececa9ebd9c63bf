//! `muster access import`: takes accounts from SQL dumps and CSV files, and reports what has happened to each row.
//!
//! A wrong row does not stop the others, and an import can be repeated. Each table has a step that reads its rows, compares them with the
//! cluster, and writes them unless it is a dry run.

mod clients;
mod permissions;
mod report;
mod users;

use crate::output::Output;
use anyhow::ensure;
use muster_sdk::Client;
use muster_text::tables::{self, Problem, Row, Rows, Table};
use muster_text::{Encoding, Source};
use report::{Outcome, Place, Report};
use std::path::PathBuf;

/// A dump of a whole database also has all configurations with their history.
const FILE_BYTES_MAX: usize = 1 << 30;

const TABLES: &[Table] = &[users::USERS, users::ROLES, permissions::TABLE, clients::TABLE];

pub(crate) async fn run(paths: &[PathBuf], dry_run: bool, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    let files: Vec<_> = paths
        .iter()
        .map(|path| File::read(Source::argument(path)))
        .collect::<Result<_, _>>()?;
    let is_in_doubt = files.iter().any(|file| file.rows.are_in_doubt);
    let mut import = Import {
        files: &files,
        client,
        report: Report::new(dry_run || is_in_doubt),
    };
    files.iter().for_each(|file| file.describe(&mut import.report));
    let ended = import.write().await;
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

struct File {
    name: String,
    rows: Rows,
}

impl File {
    fn read(source: Source<'_>) -> Result<Self, muster_text::Error> {
        let bytes = muster_text::read_bytes(source, FILE_BYTES_MAX)?;
        let rows = tables::read(&bytes, TABLES).map_err(|cause| source.error(cause))?;
        let name = source.to_string();
        Ok(Self { name, rows })
    }

    /// Reports all that is no row of a wanted table.
    fn describe<'a>(&'a self, report: &mut Report<'a>) {
        let file = &self.name;
        if self.rows.encoding == Encoding::Gbk {
            report.notes.push(format!("{file} is not UTF-8, and is read as GBK"));
        }
        for (table, count) in &self.rows.other_tables {
            report
                .notes
                .push(format!("{file}: left out {count} rows of the table {table}"));
        }
        for Problem { line, message } in &self.rows.problems {
            report.add(Place { file, line: *line }, Outcome::Failed, message.clone());
        }
    }
}

/// What the steps of an import share.
struct Import<'a> {
    files: &'a [File],
    client: &'a Client,
    report: Report<'a>,
}

impl<'a> Import<'a> {
    async fn write(&mut self) -> anyhow::Result<()> {
        clients::import(self).await?;
        let roles = users::import(self).await?;
        // Last, because only a role that somebody has can get permissions.
        permissions::import(self, &roles).await
    }

    /// Parses the rows of a table in all files, and reports those that fail.
    fn parse<T>(&mut self, table: &Table, parse: impl Fn(&'a Row) -> Result<T, Problem>) -> Vec<(Place<'a>, T)> {
        let mut parsed = Vec::new();
        for File { name: file, rows } in self.files {
            for row in rows.of(table.name) {
                let place = Place { file, line: row.line };
                match parse(row) {
                    Ok(value) => parsed.push((place, value)),
                    Err(problem) => self.report.add(place, Outcome::Failed, problem.message),
                }
            }
        }
        parsed
    }

    /// Sends a request, unless it is a dry run. Returns the reason if the cluster refuses its content.
    async fn send<T>(
        &self,
        request: impl Future<Output = Result<T, muster_sdk::Error>>,
    ) -> anyhow::Result<Option<String>> {
        if self.report.dry_run {
            return Ok(None);
        }
        match request.await {
            Ok(_) => Ok(None),
            Err(muster_sdk::Error::Refused {
                status: 400, message, ..
            }) => Ok(Some(message)),
            Err(error) => Err(error.into()),
        }
    }
}

/// Returns the name in a column, without spaces around it.
fn name<'a>(row: &'a Row, column: &str) -> Result<&'a str, Problem> {
    match row.text(column)?.trim() {
        "" => Err(row.problem(format!("{}.{column} is empty", row.table))),
        name if name.contains(char::is_control) => {
            Err(row.problem(format!("{}.{column} has control characters", row.table)))
        }
        name => Ok(name),
    }
}
