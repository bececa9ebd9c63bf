//! The rows of the files, and what the steps of an import share.

use super::report::{Outcome, Place, Report};
use super::version::DefaultConfigs;
use muster_sdk::Client;
use muster_text::Source;
use muster_text::tables::{self, Options, Problem, Row, Rows, Table};

/// A dump of a whole database also has all configurations with their history.
const FILE_BYTES_MAX: usize = 1 << 30;

pub(super) struct File {
    name: String,
    pub(super) rows: Rows,
    pub(super) default_configs: DefaultConfigs,
}

impl File {
    pub(super) fn read(
        source: Source<'_>,
        wanted: &'static [Table],
        hints: muster_config_files::Hints,
    ) -> Result<Self, muster_text::Error> {
        let bytes = muster_text::read_bytes(source, FILE_BYTES_MAX)?;
        let options = Options {
            dialect: hints.dialect,
            encoding: hints.encoding,
            ..Options::default()
        };
        let rows = tables::read_with(&bytes, wanted, options, None).map_err(|cause| source.error(cause))?;
        let name = source.to_string();
        let default_configs = DefaultConfigs::count(&bytes, &rows, options);
        Ok(Self {
            name,
            rows,
            default_configs,
        })
    }

    /// Reports all that is no row of a wanted table.
    pub(super) fn describe<'a>(&'a self, report: &mut Report<'a>) {
        let file = &self.name;
        for (table, count) in &self.rows.other_tables {
            report
                .notes
                .push(format!("{file}: left out {count} rows of the table {table}"));
        }
        for Problem { line, message, .. } in &self.rows.problems {
            report.add(Place { file, line: *line }, Outcome::Failed, message.clone());
        }
    }
}

/// What the steps of an import share.
pub(super) struct Import<'a> {
    pub(super) files: &'a [File],
    pub(super) client: &'a Client,
    pub(super) report: Report<'a>,
}

impl<'a> Import<'a> {
    /// Parses the rows of a table in all files, and reports those that fail.
    pub(super) fn parse<T>(
        &mut self,
        table: &Table,
        parse: impl Fn(&'a Row) -> Result<T, Problem>,
    ) -> Vec<(Place<'a>, T)> {
        let mut parsed = Vec::new();
        for File { name: file, rows, .. } in self.files {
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
    pub(super) async fn send<T>(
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
pub(super) fn name<'a>(row: &'a Row, column: &str) -> Result<&'a str, Problem> {
    match row.text(column)?.trim() {
        "" => Err(row.problem(format!("{}.{column} is empty", row.table))),
        name if name.contains(char::is_control) => {
            Err(row.problem(format!("{}.{column} has control characters", row.table)))
        }
        name => Ok(name),
    }
}
