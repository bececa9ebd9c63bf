//! Tables, their rows, and what is not understood in them.

use crate::Encoding;
use muster_model::ErrorKind;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Reading stops after so many problems.
const PROBLEMS_MAX: usize = 1_000;
/// The most names in [`Rows::other_tables`].
const OTHER_TABLES_MAX: usize = 1_000;

/// The limit of MySQL. Other databases have fewer.
pub(super) const COLUMNS_MAX: usize = 4_096;
/// A row without values takes as much memory as this number of values.
const VALUES_OF_A_ROW: usize = 4;

/// What a backslash in an SQL text means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    /// An escape, as in MySQL and MariaDB.
    MySql,
    /// Itself, as in PostgreSQL, Oracle, SQL Server and Derby.
    Standard,
}

impl Dialect {
    /// The databases that users can name.
    pub const NAMES: [&str; 3] = ["mysql", "postgresql", "oracle"];

    /// Returns the dialect for one of [`Dialect::NAMES`], in any letter case.
    pub fn named(name: &str) -> Option<Self> {
        match Self::NAMES.iter().position(|known| known.eq_ignore_ascii_case(name))? {
            0 => Some(Self::MySql),
            _ => Some(Self::Standard),
        }
    }
}

/// How a file is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// Reading stops with a problem after so many values. A value of one byte needs up to 64 bytes of memory.
    pub values_max: usize,
    /// Whether simple `UPDATE` and `DELETE` statements change the rows. Otherwise they are problems.
    pub applies_changes: bool,
    /// The dialect of a dump, until a statement sets another one. Without it, the dump must show its dialect where that matters.
    pub dialect: Option<Dialect>,
    pub encoding: Option<Encoding>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            values_max: usize::MAX,
            applies_changes: false,
            dialect: None,
            encoding: None,
        }
    }
}

/// A table that the caller wants. All names are in lower case; files can use any case.
#[derive(Clone, Copy, Debug)]
pub struct Table {
    pub name: &'static str,
    /// The usual order of the columns, for a dump that names them neither in `INSERT` nor in `CREATE TABLE`. Empty if there is none.
    pub columns: &'static [&'static str],
    /// The columns by which a CSV file is recognized. If it fits several tables, the one that requires most wins.
    pub required: &'static [&'static str],
}

/// What a file contains.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rows {
    /// The rows of the wanted tables, in the order of the file.
    pub rows: Vec<Row>,
    /// The rows and statements that are not understood.
    pub problems: Vec<Problem>,
    /// Whether a problem also concerns `rows`: a statement changes them, or they may belong to another database.
    pub are_in_doubt: bool,
    /// The number of rows of each other table.
    pub other_tables: BTreeMap<String, usize>,
    pub(super) options: Options,
    /// Counted against [`Options::values_max`].
    values: usize,
}

impl Rows {
    pub(super) fn new(options: Options) -> Self {
        Self {
            options,
            ..Self::default()
        }
    }

    /// Returns the rows of one table.
    pub fn of<'a>(&'a self, table: &'a str) -> impl Iterator<Item = &'a Row> {
        self.rows.iter().filter(move |row| row.table == table)
    }

    pub(super) fn add(&mut self, table: &'static str, line: usize, columns: &Columns, mut values: Vec<Value>) {
        if values.len() > COLUMNS_MAX {
            return self.report(
                line,
                ErrorKind::TooLong,
                format!("a row has more than {COLUMNS_MAX} values"),
            );
        }
        if values.len() != columns.len() {
            let (values, columns) = (values.len(), columns.len());
            return self.report(
                line,
                ErrorKind::WrongValueCount,
                format!("a row of {table} has {values} values for {columns} columns"),
            );
        }
        self.count_values(line, values.len() + VALUES_OF_A_ROW);
        values.shrink_to_fit();
        let columns = Arc::clone(columns);
        self.rows.push(Row {
            table,
            line,
            columns,
            values,
        });
    }

    /// Counts values that are kept.
    pub(super) fn count_values(&mut self, line: usize, count: usize) {
        let (values_max, has_given_up) = (self.options.values_max, self.has_given_up());
        self.values += count;
        if self.values > values_max && !has_given_up {
            self.report(
                line,
                ErrorKind::DumpTooLarge,
                format!("the file has more than {values_max} values"),
            );
        }
    }

    pub(super) fn count_other(&mut self, table: &str) {
        if let Some(count) = self.other_tables.get_mut(table) {
            *count += 1;
        } else if self.other_tables.len() < OTHER_TABLES_MAX {
            self.other_tables.insert(table.to_owned(), 1);
        }
    }

    pub(super) fn report(&mut self, line: usize, kind: ErrorKind, message: impl Into<String>) {
        let message = match self.problems.len() {
            ..PROBLEMS_MAX => message.into(),
            PROBLEMS_MAX => format!("the rest is not read, after {PROBLEMS_MAX} problems"),
            _ => return,
        };
        self.problems.push(Problem { line, kind, message });
    }

    pub(super) fn has_given_up(&self) -> bool {
        self.problems.len() > PROBLEMS_MAX || self.values > self.options.values_max
    }
}

/// Something that is not understood. The message quotes no value, because values can be secrets.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {message}")]
pub struct Problem {
    pub line: usize,
    pub kind: ErrorKind,
    pub message: String,
}

pub(super) type Columns = Arc<[String]>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Value {
    Null,
    Text(String),
    /// For example `now()`.
    Expression,
    Binary,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// The name of its [`Table`].
    pub table: &'static str,
    /// Where the row starts. The first line is 1.
    pub line: usize,
    pub(super) columns: Columns,
    pub(super) values: Vec<Value>,
}

impl Row {
    /// Returns a value, or `None` for `NULL` and for a column that the file does not have. Numbers are text, too.
    ///
    /// # Errors
    /// The value is binary, or an expression such as `now()`.
    pub fn optional(&self, column: &str) -> Result<Option<&str>, Problem> {
        match self.position(column).map(|position| &self.values[position]) {
            None | Some(Value::Null) => Ok(None),
            Some(Value::Text(text)) => Ok(Some(text)),
            Some(Value::Expression) => {
                Err(self.wrong(column, ErrorKind::ValueIsExpression, "is an expression, not a value"))
            }
            Some(Value::Binary) => Err(self.wrong(
                column,
                ErrorKind::ValueIsBinary,
                "is not valid UTF-8; if the file has another encoding, such as GBK, name it (option --encoding)",
            )),
        }
    }

    /// Returns a value that must exist. It can be empty.
    ///
    /// # Errors
    /// Those of [`Self::optional`], or there is no value.
    pub fn text(&self, column: &str) -> Result<&str, Problem> {
        self.optional(column)?
            .ok_or_else(|| self.wrong(column, ErrorKind::StatementUnreadable, "is missing"))
    }

    /// Returns a truth value in any spelling of databases and spreadsheets, or `None` if the file does not have the column.
    ///
    /// # Errors
    /// The value is `NULL`, empty, or anything else.
    pub fn flag(&self, column: &str) -> Result<Option<bool>, Problem> {
        if !self.columns.iter().any(|name| name == column) {
            return Ok(None);
        }
        match self.text(column)?.trim().to_ascii_lowercase().as_str() {
            "1" | "1.0" | "true" | "t" | "yes" | "y" | "on" | "\u{1}" | "b'1'" => Ok(Some(true)),
            "0" | "0.0" | "false" | "f" | "no" | "n" | "off" | "\0" | "b'0'" => Ok(Some(false)),
            _ => Err(self.wrong(
                column,
                ErrorKind::NotABoolean,
                "is neither true nor false; write 1 or 0",
            )),
        }
    }

    /// Returns a problem at the line of this row.
    pub fn problem(&self, message: impl Into<String>) -> Problem {
        Problem {
            line: self.line,
            kind: ErrorKind::StatementUnreadable,
            message: message.into(),
        }
    }

    pub(super) fn position(&self, column: &str) -> Option<usize> {
        self.columns.iter().position(|name| name == column)
    }

    fn wrong(&self, column: &str, kind: ErrorKind, what: &str) -> Problem {
        Problem {
            line: self.line,
            kind,
            message: format!("{}.{column} {what}", self.table),
        }
    }

    /// Marks the values in which decoding has replaced bytes.
    pub(super) fn refuse_replaced_bytes(&mut self) {
        for value in &mut self.values {
            if matches!(value, Value::Text(text) if text.contains(char::REPLACEMENT_CHARACTER)) {
                *value = Value::Binary;
            }
        }
    }
}
