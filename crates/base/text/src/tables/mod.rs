//! Reads rows with named columns from SQL dumps and CSV files.
//!
//! The caller describes the tables that it wants ([`Table`]), and [`read`] finds out what kind of file it has. Dumps can come from
//! mysqldump, SQLyog, Navicat, DBeaver or pg_dump. CSV files can use commas, semicolons or tabs. Values keep their spaces and line ends.
//! Whatever is not understood becomes a [`Problem`] with its line.

mod changes;
mod delimited;
mod dialect;
mod rows;
mod sql;
mod tokens;

pub use rows::{Dialect, Options, Problem, Row, Rows, Table};

use crate::{Cause, decode};

/// Reads the rows of `tables`. Time and memory are linear in the size of `bytes`, which the caller limits.
///
/// # Errors
/// The bytes are no text, or neither a dump nor a CSV file of one of the tables, or a dump whose dialect matters and is unknown.
pub fn read(bytes: &[u8], tables: &[Table]) -> Result<Rows, Cause> {
    read_with(bytes, tables, Options::default(), None)
}

/// The same as [`read`], with options. `has_right_checksum` helps to find the dialect of a dump.
///
/// # Errors
/// Those of [`read`].
pub fn read_with(
    bytes: &[u8],
    tables: &[Table],
    options: Options,
    has_right_checksum: Option<fn(&Row) -> bool>,
) -> Result<Rows, Cause> {
    let dump = |text: &str| dialect::read(text, tables, options, has_right_checksum);
    let text = match decode(bytes, options.encoding) {
        Ok(text) => text,
        // mysqldump writes binary columns as they are. They matter only in values that the caller asks for.
        Err(cause @ Cause::UnknownEncoding { .. }) => {
            let text = String::from_utf8_lossy(bytes);
            let text = text.trim_start_matches('\u{feff}');
            if !sql::has_insert(text) {
                return Err(cause);
            }
            let mut rows = dump(text)?;
            // In GBK and Big5, the second byte of a character can be that of a backslash, and then breaks its statement.
            if let Some(first) = rows.problems.first_mut() {
                first.message = format!("{}; this may be because {cause}", first.message);
            }
            rows.rows.iter_mut().for_each(Row::refuse_replaced_bytes);
            return Ok(rows);
        }
        Err(cause) => return Err(cause),
    };
    if text.trim().is_empty() {
        return Err(Cause::Empty);
    }
    if sql::starts_with_statement(&text) {
        dump(&text)
    } else if let Some(header) = delimited::Header::find(&text, tables) {
        Ok(delimited::read(&text, &header, Rows::new(options)))
    } else if sql::has_insert(&text) {
        dump(&text)
    } else {
        let examples: Vec<_> = tables.iter().map(|table| table.required.join(",")).collect();
        Err(Cause::NoTable(examples.join(" or ")))
    }
}

#[cfg(test)]
mod tests;
