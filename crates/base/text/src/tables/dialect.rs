//! Finds the dialect of a dump whose statements do not show it.

use super::rows::{Dialect, Options, Row, Rows, Table};
use super::sql;
use crate::Cause;
use std::cmp::Ordering;
use std::collections::BTreeSet;

/// Reads a dump whose backslashes may be read in two ways. The checksums of its rows decide first, then what its statements or the options
/// say, and then the number of syntax errors.
pub(super) fn read(
    text: &str,
    tables: &[Table],
    options: Options,
    has_right_checksum: Option<fn(&Row) -> bool>,
) -> Result<Rows, Cause> {
    let (first, given) = sql::read(text, tables, Rows::new(options));
    if given.is_some() && !is_doubted(&first, text, has_right_checksum) {
        return Ok(first);
    }

    let dialect = match given {
        Some(Dialect::Standard) => Some(Dialect::MySql),
        // Without a hint, the first reading was MySQL's.
        Some(Dialect::MySql) | None => Some(Dialect::Standard),
    };
    let (other, _) = sql::read(text, tables, Rows::new(Options { dialect, ..options }));

    let better = match by_checksums(&first, &other, has_right_checksum) {
        // What the user has asked for is not overruled in silence.
        Better::Other if options.dialect.is_some() => return Err(Cause::WrongDialect),
        Better::Other => Better::Other,
        _ if given.is_some() => Better::First,
        Better::Tie => by_syntax_errors(&first, &other),
        decided => decided,
    };
    match better {
        Better::First => Ok(first),
        Better::Other => Ok(other),
        Better::Tie | Better::Contradiction => unless_different(first, &other),
    }
}

/// Which of the two readings some evidence supports.
enum Better {
    First,
    Other,
    Tie,
    /// Each reading is right for some rows.
    Contradiction,
}

/// Whether checksums could prove a reading wrong. The dialects differ only in backslashes.
fn is_doubted(reading: &Rows, text: &str, has_right_checksum: Option<fn(&Row) -> bool>) -> bool {
    let Some(is_right) = has_right_checksum else {
        return false;
    };
    let is_flawless = reading.problems.is_empty() && reading.rows.iter().all(is_right);
    !is_flawless && text.contains('\\')
}

fn by_checksums(first: &Rows, other: &Rows, has_right_checksum: Option<fn(&Row) -> bool>) -> Better {
    let Some(is_right) = has_right_checksum else {
        return Better::Tie;
    };
    let confirmed = |reading: &Rows| -> BTreeSet<usize> {
        (0..reading.rows.len())
            .filter(|place| is_right(&reading.rows[*place]))
            .collect()
    };
    let (by_first, by_other) = (confirmed(first), confirmed(other));
    match (by_first.is_superset(&by_other), by_other.is_superset(&by_first)) {
        (true, true) => Better::Tie,
        (true, false) => Better::First,
        (false, true) => Better::Other,
        (false, false) => Better::Contradiction,
    }
}

fn by_syntax_errors(first: &Rows, other: &Rows) -> Better {
    match first.problems.len().cmp(&other.problems.len()) {
        Ordering::Less => Better::First,
        Ordering::Greater => Better::Other,
        Ordering::Equal => Better::Tie,
    }
}

/// An unknown dialect does no harm if both readings give the same rows.
fn unless_different(first: Rows, other: &Rows) -> Result<Rows, Cause> {
    match first.rows.iter().zip(&other.rows).find(|(one, other)| one != other) {
        Some((row, _)) => Err(Cause::UnknownDialect(row.line)),
        None => Ok(first),
    }
}
