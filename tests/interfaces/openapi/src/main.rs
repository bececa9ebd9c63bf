//! `cargo xtask openapi`: compares the HTTP API with the OpenAPI document that a node serves.
//!
//! Starts one node on empty data and free ports. `tests/interfaces/openapi/run.sh` calls every operation of `/nacos/openapi.json` with its
//! examples and with generated values. It fails on statuses, content types and bodies that the document does not describe.
#![allow(clippy::print_stdout, reason = "a program for the terminal")]

use anyhow::{Context, Result, ensure};
use clap::Parser;
use muster_testkit::cluster_prepared;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Compares the HTTP API with its OpenAPI document
#[derive(Parser)]
#[command(
    bin_name = "cargo xtask openapi",
    after_help = "--release builds the server with optimisations"
)]
struct Options {
    /// Use this server instead of building one
    #[arg(long)]
    bin: Option<PathBuf>,
    /// Calls for each operation
    #[arg(long, default_value_t = 20)]
    examples: u32,
    /// Also try every limit in the document: thousands of calls more
    #[arg(long)]
    coverage: bool,
    /// Only print the document
    #[arg(long)]
    print: bool,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let options = Options::parse();
    let mut cluster = cluster_prepared(1, &[], |node| {
        node.program.clone_from(&options.bin);
        Ok(())
    })
    .await?;
    if options.print {
        let document = cluster
            .http()
            .get(&cluster.address(1), "/nacos/openapi.json", &[])
            .await?;
        println!("{}", document.ok()?.body);
        return Ok(());
    }
    let phases = if options.coverage {
        "examples,coverage,fuzzing"
    } else {
        "examples,fuzzing"
    };
    let status = Command::new("bash")
        .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("run.sh"))
        .arg(format!("http://{}", cluster.address(1)))
        .env("MAX_EXAMPLES", options.examples.to_string())
        .env("PHASES", phases)
        .status()
        .context("cannot run bash")?;
    let crash = cluster.node_mut(1).exit_status()?;
    if crash.is_some() || !status.success() {
        cluster.keep_folder();
        println!("the log of the node is in {}", cluster.folder().display());
    }
    ensure!(crash.is_none(), "the node has crashed: {crash:?}");
    ensure!(status.success(), "the API differs from its document");
    Ok(())
}
