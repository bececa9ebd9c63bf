//! `cargo xtask docs`: writes the generated pages in `docs/`, and checks all pages.

use crate::cargo::build;
use crate::{api_pages, manual, metrics_page, openapi, root};
use anyhow::{Context, ensure};
use std::path::Path;
use std::process::Command;

/// Writes the pages. With `check` it only tells which of them are out of date.
///
/// # Errors
/// Fails if a page is out of date (`check`), if it cannot be made, or if [`manual::check`] fails.
pub(crate) fn run(check: bool) -> anyhow::Result<()> {
    let program = build("dev", &["muster"])?.join("muster");
    let document = openapi::document(&program)?;
    let pages = [
        ("docs/http-api.md", api_pages::nacos(&document)),
        ("docs/admin-api.md", api_pages::admin(&document)),
        ("docs/config.md", config_page(&program)?),
        ("docs/metrics.md", metrics_page::page()?),
    ];
    write(&pages, check, "cargo xtask docs")?;
    manual::check(&root(), &pages.map(|(path, _)| path))
}

/// Writes the files whose content differs. With `check` it fails instead and names `command`, which writes them.
pub(crate) fn write(files: &[(&str, String)], check: bool, command: &str) -> anyhow::Result<()> {
    let mut old = Vec::new();
    for (path, content) in files {
        let path = *path;
        if std::fs::read_to_string(root().join(path)).unwrap_or_default() == *content {
            continue;
        }
        if check {
            old.push(path);
        } else {
            std::fs::write(root().join(path), content).with_context(|| path.to_owned())?;
            println!("wrote {path}");
        }
    }
    ensure!(old.is_empty(), "out of date: {}; run {command}", old.join(", "));
    Ok(())
}

/// The program describes its settings itself.
fn config_page(program: &Path) -> anyhow::Result<String> {
    let output = Command::new(program)
        .arg("config-page")
        .output()
        .context("muster config-page")?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "muster config-page: {error}");
    Ok(String::from_utf8(output.stdout)?)
}
