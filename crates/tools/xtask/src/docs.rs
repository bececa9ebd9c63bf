//! `cargo xtask docs`: writes the generated pages in `docs/` and the examples for nginx, and checks all pages.

use crate::cargo::{build, output};
use crate::{api_pages, manual, metrics_page, root};
use anyhow::{Context, ensure};
use std::process::Command;

/// Writes the pages. With `check` it only tells which of them are out of date.
///
/// # Errors
/// Fails if a page is out of date (`check`), if it cannot be made, or if [`manual::check`] fails.
pub(crate) fn run(check: bool) -> anyhow::Result<()> {
    let built = build("dev", &["muster", "openapi"])?;
    let program = built.join("muster");
    let document = output(
        Command::new(built.join("openapi"))
            .arg("--print")
            .arg("--bin")
            .arg(&program),
    )?;
    let document = serde_json::from_str(&document).context("openapi.json")?;
    let pages = [
        ("docs/reference/http-api.md", api_pages::nacos(&document)),
        ("docs/reference/admin-api.md", api_pages::admin(&document)),
        (
            "docs/reference/settings.md",
            output(Command::new(&program).arg("config-page"))?,
        ),
        (
            "docs/reference/command-reference.md",
            output(Command::new(&program).arg("commands-page"))?,
        ),
        ("docs/reference/metrics.md", metrics_page::page()?),
        (
            "deploy/proxies/nginx.conf",
            output(Command::new(&program).args(["nginx-example", "http"]))?,
        ),
        (
            "deploy/proxies/nginx-stream.conf",
            output(Command::new(&program).args(["nginx-example", "stream"]))?,
        ),
    ];
    write(&pages, check, "cargo xtask docs")?;
    manual::check(&root())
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
