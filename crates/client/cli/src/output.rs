//! Prints tables and JSON to standard output.

use clap::ValueEnum;
use serde::Serialize;
use std::fmt::Display;
use std::io::{self, IsTerminal, Write};
use unicode_width::UnicodeWidthStr;

/// The output format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Format {
    #[default]
    Table,
    Json,
}

/// The output of a command.
pub(crate) struct Output {
    pub(crate) format: Format,
    /// Whether the command ends when nobody reads its output any more, as in `muster export | head`. All other commands finish their
    /// work, and their exit code says how it went.
    pub(crate) ends_with_reader: bool,
    /// Whether files and pipes get no control characters either.
    pub(crate) always_escapes: bool,
    /// Whether a difference names only its keys. The output of a write without a terminal usually goes into the log of a job.
    pub(crate) hides_values: bool,
    to: Box<dyn Write + Send>,
}

impl Output {
    pub(crate) fn to_stdout(format: Format) -> Self {
        Self {
            format,
            ends_with_reader: false,
            always_escapes: false,
            hides_values: false,
            to: Box::new(io::stdout()),
        }
    }

    pub(crate) fn line(&mut self, text: &str) -> io::Result<()> {
        self.write(&printable(text))
    }

    /// Prints a text with its own line breaks. Files and pipes usually get it unchanged.
    pub(crate) fn text(&mut self, text: &str) -> io::Result<()> {
        if !self.always_escapes && !io::stdout().is_terminal() {
            return self.write_exactly(text);
        }
        text.lines()
            .try_for_each(|line| self.write(&line.split('\t').map(printable).collect::<Vec<_>>().join("\t")))
    }

    fn write(&mut self, text: &str) -> io::Result<()> {
        self.write_exactly(&format!("{text}\n"))
    }

    fn write_exactly(&mut self, text: &str) -> io::Result<()> {
        match self.to.write_all(text.as_bytes()).and_then(|()| self.to.flush()) {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe && !self.ends_with_reader => Ok(()),
            written => written,
        }
    }

    /// Prints a JSON document.
    pub(crate) fn json(&mut self, answer: &impl Serialize) -> anyhow::Result<()> {
        Ok(self.write(&serde_json::to_string_pretty(answer)?)?)
    }

    /// Prints a JSON document on a single line, for commands that print many.
    pub(crate) fn json_line(&mut self, answer: &impl Serialize) -> anyhow::Result<()> {
        Ok(self.write(&serde_json::to_string(answer)?)?)
    }

    pub(crate) fn table(&mut self, table: &Table) -> anyhow::Result<()> {
        Ok(self.write(&table.render())?)
    }

    /// Prints a result as JSON, or in the way of `print`.
    pub(crate) fn show<T: Serialize + ?Sized>(
        &mut self,
        result: &T,
        print: impl FnOnce(&T, &mut Self) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        match self.format {
            Format::Json => self.json(&result),
            Format::Table => print(result, self),
        }
    }

    /// Prints a result with a secret that is shown only once: as JSON, or as a line. Fails if nobody reads it, although the command has
    /// finished its work.
    pub(crate) fn secret(&mut self, result: &impl Serialize, line: &str) -> anyhow::Result<()> {
        self.ends_with_reader = true;
        let shown = self.show(result, |_, output| Ok(output.line(line)?));
        // The error is not passed on as a cause: one about a closed pipe ends a command with success.
        shown.map_err(|error| anyhow::anyhow!("the new password or secret is lost, so create another one: {error:#}"))
    }

    /// Reports the success of a command that has no result.
    pub(crate) fn done(&mut self, sentence: &str) -> anyhow::Result<()> {
        match self.format {
            Format::Table => Ok(self.line(sentence)?),
            Format::Json => self.json(&serde_json::json!({ "ok": true })),
        }
    }
}

/// Standard output for the commands of other crates. It ignores a closed pipe, so that `| head` changes neither the work of a command nor
/// its exit code.
pub struct Stdout;

impl Write for Stdout {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut stdout = io::stdout();
        match stdout.write_all(bytes).and_then(|()| stdout.flush()) {
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error),
            _ => Ok(bytes.len()),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A table with a header. Each column is as wide as its longest cell.
pub(crate) struct Table {
    rows: Vec<Vec<String>>,
}

impl Table {
    pub(crate) fn new(header: &[&str]) -> Self {
        Self {
            rows: vec![header.iter().map(|text| (*text).to_owned()).collect()],
        }
    }

    pub(crate) fn row(&mut self, cells: Vec<String>) {
        debug_assert_eq!(cells.len(), self.rows[0].len());
        self.rows.push(cells.into_iter().map(|cell| printable(&cell)).collect());
    }

    pub(crate) fn with_first_column(mut self, is_kept: bool) -> Self {
        if !is_kept {
            self.rows.iter_mut().for_each(|row| drop(row.remove(0)));
        }
        self
    }

    pub(crate) fn render(&self) -> String {
        let width_of = |column: usize| {
            let lengths = self.rows.iter().map(|row| row[column].width());
            lengths.max().unwrap_or(0)
        };
        let widths: Vec<_> = (0..self.rows[0].len()).map(width_of).collect();
        let line_of = |row: &Vec<String>| {
            let padded = |(cell, width): (&String, &usize)| format!("{cell}{}", " ".repeat(width - cell.width()));
            let cells = row.iter().zip(&widths).map(padded);
            cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
        };
        self.rows.iter().map(line_of).collect::<Vec<_>>().join("\n")
    }
}

/// Asks a question on the terminal.
pub(crate) fn agrees(question: &str) -> bool {
    note(format!("{question} [y/N]"));
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).is_ok() && answer.trim_start().starts_with(['y', 'Y'])
}

/// Whether a person reads questions and can answer them.
pub(crate) fn is_person() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}

/// Asks a person whether to go on in spite of a doubt. A script fails, and is told the `option` that settles it.
pub(crate) fn confirm(doubt: impl Display, option: &str) -> anyhow::Result<()> {
    anyhow::ensure!(is_person(), "nothing is changed: {doubt}; {option} allows that");
    note(doubt);
    anyhow::ensure!(agrees("Go on?"), "nothing is changed");
    Ok(())
}

/// Returns a number with its noun, such as "1 instance" or "2 instances".
pub fn counted(number: impl Display, noun: &str) -> String {
    match number.to_string() {
        one if one == "1" => format!("1 {noun}"),
        number => format!("{number} {noun}s"),
    }
}

pub(crate) fn yes_or_no(yes: bool) -> String {
    (if yes { "yes" } else { "no" }).to_owned()
}

pub(crate) fn or_dash(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

pub(crate) fn pairs<K: Display, V: Display>(pairs: impl Iterator<Item = (K, V)>) -> String {
    let texts: Vec<_> = pairs.map(|(key, value)| format!("{key}={value}")).collect();
    if texts.is_empty() {
        "-".to_owned()
    } else {
        texts.join(",")
    }
}

pub(crate) fn is_broken_pipe(error: &anyhow::Error) -> bool {
    error
        .downcast_ref::<io::Error>()
        .is_some_and(|error| error.kind() == io::ErrorKind::BrokenPipe)
}

/// Prints a message to standard error. `eprintln` would panic if nobody reads it, for example in the middle of a change.
pub(crate) fn note(message: impl Display) {
    let _ = writeln!(io::stderr(), "muster: {}", printable(&message.to_string()));
}

/// Replaces control characters. Clients choose metadata and the names of applications, and could change what a terminal shows.
fn printable(text: &str) -> String {
    text.replace(char::is_control, "\u{fffd}")
}

/// Formats an error and its causes as one line.
pub(crate) fn sentence(error: &anyhow::Error) -> String {
    format!("{error:#}").replace(char::is_control, " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_as_wide_as_their_longest_cell() {
        let mut table = Table::new(&["NAME", "N"]);
        table.row(vec!["a".into(), "10".into()]);
        table.row(vec!["längere".into(), "1".into()]);
        assert_eq!(table.render(), "NAME     N\na        10\nlängere  1");
        // A Chinese character takes two columns of a terminal.
        table.row(vec!["\u{8ba2}\u{5355}".into(), "2".into()]);
        assert!(table.render().ends_with("längere  1\n\u{8ba2}\u{5355}     2"));
    }

    #[test]
    fn what_clients_register_cannot_control_the_terminal() {
        let mut table = Table::new(&["METADATA"]);
        table.row(vec!["a=\u{1b}[2J\nb".into()]);
        assert_eq!(table.render(), "METADATA\na=\u{fffd}[2J\u{fffd}b");
    }

    /// A pipe whose other end is closed.
    struct Closed;

    impl Write for Closed {
        fn write(&mut self, _: &[u8]) -> io::Result<usize> {
            Err(io::ErrorKind::BrokenPipe.into())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn only_a_command_that_ends_with_its_reader_fails_when_nobody_reads() {
        for ends_with_reader in [false, true] {
            let mut output = Output {
                always_escapes: false,
                hides_values: false,
                format: Format::Table,
                ends_with_reader,
                to: Box::new(Closed),
            };
            let failed = output.done("done").err();
            assert_eq!(failed.as_ref().is_some_and(is_broken_pipe), ends_with_reader);
            assert_eq!(failed.is_some(), ends_with_reader);
        }
    }

    #[test]
    fn a_secret_that_nobody_reads_is_an_error() {
        for format in [Format::Table, Format::Json] {
            let mut output = Output {
                format,
                ends_with_reader: false,
                always_escapes: false,
                hides_values: false,
                to: Box::new(Closed),
            };
            let error = output.secret(&"x", "the secret is x").unwrap_err();
            assert!(!is_broken_pipe(&error), "the exit code would be 0");
        }
    }

    #[test]
    fn an_error_is_one_line() {
        assert_eq!(sentence(&anyhow::anyhow!("a\nb").context("c")), "c: a b");
    }
}
