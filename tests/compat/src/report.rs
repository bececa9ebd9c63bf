//! The table of results.

use std::fmt::Write;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde_json::Value;

pub(crate) struct Row {
    pub(crate) client: String,
    pub(crate) version: String,
    pub(crate) step: String,
    pub(crate) result: String,
    pub(crate) ms: Option<f64>,
    pub(crate) detail: String,
}

#[derive(Default)]
pub(crate) struct Report {
    rows: Vec<Row>,
}

impl Report {
    /// Adds the result in a line of a client, and prints it.
    pub(crate) fn add(&mut self, line: &Value) {
        let text = |key: &str| line.get(key).and_then(Value::as_str).unwrap_or_default().to_owned();
        self.push(Row {
            client: text("client"),
            version: text("version"),
            step: text("step"),
            result: text("result"),
            ms: line.get("ms").and_then(Value::as_f64),
            detail: text("detail"),
        });
    }

    pub(crate) fn push(&mut self, row: Row) {
        println!("  {}", line(&row));
        self.rows.push(row);
    }

    /// Adds a row for each required step without a result.
    pub(crate) fn require(&mut self, client: &str, version: &str, steps: &[&str]) {
        for step in steps {
            if !self
                .rows
                .iter()
                .any(|row| row.client == client && row.version == version && row.step == *step)
            {
                self.push(Row {
                    client: client.to_owned(),
                    version: version.to_owned(),
                    step: (*step).to_owned(),
                    result: "missing".to_owned(),
                    ms: None,
                    detail: String::new(),
                });
            }
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.rows.len()
    }

    pub(crate) fn bad(&self) -> usize {
        self.rows.iter().filter(|row| row.result != "ok").count()
    }

    /// Sorts the rows by client. The steps of a client keep their order.
    fn sorted(&self) -> Vec<&Row> {
        let mut rows: Vec<_> = self.rows.iter().collect();
        rows.sort_by(|a, b| (&a.client, &a.version).cmp(&(&b.client, &b.version)));
        rows
    }

    /// Writes the table to the page at `path`. Keeps the text above an earlier table.
    pub(crate) fn write_markdown(&self, path: &Path) -> Result<()> {
        let old = fs::read_to_string(path).unwrap_or_default();
        let mut page = old.split("| client |").next().unwrap_or_default().to_owned();
        page.push_str("| client | version | step | result | ms | seen |\n| --- | --- | --- | --- | ---: | --- |\n");
        for row in self.sorted() {
            let ms = row.ms.map_or_else(String::new, |ms| format!("{ms:.1}"));
            let detail = row.detail.replace('|', "\\|").replace('\n', " ");
            writeln!(
                page,
                "| {} | {} | {} | {} | {ms} | {detail} |",
                row.client, row.version, row.step, row.result
            )?;
        }
        fs::write(path, page).with_context(|| format!("cannot write {}", path.display()))
    }

    pub(crate) fn print(&self) {
        println!(
            "\n{:8} {:16} {:31} {:7} {:>9}  detail",
            "client", "version", "step", "result", "ms"
        );
        for row in self.sorted() {
            println!("{}", line(row));
        }
        println!();
    }

    /// Prints the failed steps again, below the long table.
    pub(crate) fn print_failed(&self) {
        for row in self.sorted().into_iter().filter(|row| row.result != "ok") {
            println!("{}", line(row));
        }
    }
}

fn line(row: &Row) -> String {
    let ms = row.ms.map_or_else(|| "-".to_owned(), |ms| format!("{ms:.1}"));
    format!(
        "{:8} {:16} {:31} {:7} {ms:>9}  {}",
        row.client, row.version, row.step, row.result, row.detail
    )
}
