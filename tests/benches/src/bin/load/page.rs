//! Writes the figures of a part into docs/reference/performance.md, between `<!-- NAME -->` and `<!-- end -->`.

use anyhow::{Context, Result};
use serde_json::Value;
use std::path::Path;

const PAGE: &str = "docs/reference/performance.md";

/// A heading, and the JSON pointer to the figure in each row.
pub(crate) type Column = (&'static str, &'static str);

/// The number of the column that is drawn, and a title that says what is better.
pub(crate) type Plot = (usize, &'static str);

/// `label` is the heading of the labels of the rows, or empty if they have none.
pub(crate) fn write(
    name: &str,
    label: &'static str,
    columns: &[Column],
    plot: Option<Plot>,
    result: &Value,
) -> Result<()> {
    let labels = (!label.is_empty()).then_some((label, "/label"));
    let all: Vec<Column> = labels.into_iter().chain(columns.iter().copied()).collect();
    let rows = result["rows"].as_array().context("rows")?;
    let cells = |row: &Value, columns: &[Column]| -> Vec<String> {
        let values = columns
            .iter()
            .map(|(_, pointer)| row.pointer(pointer).unwrap_or(&Value::Null));
        values.map(cell).collect()
    };
    let heads: Vec<_> = all.iter().map(|(head, _)| *head).collect();
    let mut text = format!("| {} |\n|{}\n", heads.join(" | "), " ---: |".repeat(heads.len()));
    for row in rows {
        text += &format!("| {} |\n", cells(row, &all).join(" | "));
    }
    let [command, machine] = ["command", "machine"].map(|field| cell(&result[field]));
    text += &format!("\n`cargo xtask bench all {command}` on {machine}.\n");
    for skipped in result["skipped"].as_array().into_iter().flatten() {
        text += &format!("{} was not installed.\n", cell(skipped));
    }
    if let Some((drawn, title)) = plot {
        let ((head, pointer), file) = (columns[drawn], format!("plots/{name}.svg"));
        let named = &all[..=drawn + usize::from(labels.is_some())];
        let bar = |row: &Value| Some((cells(row, named).join(" · "), row.pointer(pointer)?.as_f64()?));
        let bars: Vec<_> = rows.iter().filter_map(bar).collect();
        std::fs::create_dir_all("docs/reference/plots")?;
        muster_benches::plot::bars(&Path::new("docs/reference").join(&file), title, head, &bars)?;
        text += &format!("\n![{title}]({file})\n");
    }
    let page = std::fs::read_to_string(PAGE).context(PAGE)?;
    let begin = format!("<!-- {name} -->\n");
    let (before, rest) = page
        .split_once(&begin)
        .with_context(|| format!("{PAGE} lacks {begin}"))?;
    let (_, after) = rest.split_once("<!-- end -->").context("the end of the part")?;
    Ok(std::fs::write(
        PAGE,
        format!("{before}{begin}{text}<!-- end -->{after}"),
    )?)
}

/// Returns a value as text, a number with two decimals below 1, with one below 100, and with commas from 1,000 on.
pub(crate) fn cell(value: &Value) -> String {
    match (value, value.as_f64()) {
        (Value::Null, _) => "–".to_owned(),
        (Value::String(text), _) => text.clone(),
        (_, Some(number)) if number.abs() < 1.0 && value.is_f64() => format!("{number:.2}"),
        (_, Some(number)) if number < 100.0 && value.is_f64() => format!("{number:.1}"),
        (_, Some(number)) => {
            let mut digits = format!("{number:.0}");
            for place in (1..digits.len()).rev().skip(2).step_by(3) {
                digits.insert(place, ',');
            }
            digits
        }
        _ => value.to_string(),
    }
}
