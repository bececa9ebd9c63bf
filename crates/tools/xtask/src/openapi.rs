//! `cargo xtask openapi`: compares the HTTP API with the OpenAPI document that a node serves.
//!
//! Starts one node on empty data and free ports. `tests/openapi/run.sh` calls every operation of `/nacos/openapi.json` with its
//! examples and with generated values. It fails on statuses, content types and bodies that the document does not describe.
#![allow(
    clippy::disallowed_methods,
    reason = "a program for the terminal that waits for other programs, in real time"
)]

use crate::compat::nodes::{Nodes, Plan, get};
use crate::compat::server;
use crate::root;
use anyhow::{Context, Result, bail, ensure};
use clap::Parser;
use serde_json::Value;
use std::net::{Ipv4Addr, SocketAddrV4, TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Compares the HTTP API with its OpenAPI document
#[derive(Parser)]
#[command(name = "cargo xtask openapi", no_binary_name = true)]
struct Options {
    /// Use this server instead of building one
    #[arg(long)]
    bin: Option<PathBuf>,
    /// Build the server with optimisations
    #[arg(long)]
    release: bool,
    /// Calls for each operation
    #[arg(long, default_value_t = 20)]
    examples: u32,
    /// Also try every limit in the document: thousands of calls more
    #[arg(long)]
    coverage: bool,
}

/// # Errors
/// Fails if the node does not start, ends early, or answers other than described.
pub(crate) fn run(arguments: &[String]) -> Result<()> {
    let options = Options::parse_from(arguments);
    let bin = match options.bin {
        Some(bin) => bin,
        None => server(options.release)?,
    };
    let folder = root().join("tests/openapi");
    let cache = folder.join(".cache");
    let mut nodes = start_node(&bin, &cache)?;
    let phases = if options.coverage {
        "examples,coverage,fuzzing"
    } else {
        "examples,fuzzing"
    };
    let status = Command::new("bash")
        .arg(folder.join("run.sh"))
        .arg(format!("http://{}", nodes.addresses[0]))
        .env("MAX_EXAMPLES", options.examples.to_string())
        .env("PHASES", phases)
        .status()
        .context("cannot run bash")?;
    let log = cache.join("node/node-1.log");
    if let Some(crashed) = nodes.crashed().pop() {
        bail!("{crashed}; its log: {}", log.display());
    }
    ensure!(
        status.success(),
        "the API differs from its document; the log of the node: {}",
        log.display()
    );
    Ok(())
}

/// Returns the OpenAPI document that a node of the program `bin` serves.
///
/// # Errors
/// Fails if the node does not start, or answers something else.
pub(crate) fn document(bin: &Path) -> Result<Value> {
    let nodes = start_node(bin, &root().join("target/openapi-document"))?;
    let answer = get(&nodes.addresses[0], "/nacos/openapi.json")?;
    let (head, body) = answer.split_once("\r\n\r\n").unwrap_or((&answer, ""));
    ensure!(head.starts_with("HTTP/1.1 200"), "openapi.json: {head}");
    serde_json::from_str(body).context("openapi.json")
}

/// Starts one node with its data and its log below `cache`.
fn start_node(bin: &Path, cache: &Path) -> Result<Nodes> {
    let plan = Plan {
        name: "node",
        listen: vec![free_address()?],
        skew_s: &[],
        arguments: Vec::new(),
    };
    Nodes::start(bin, plan, cache)
}

/// Returns a free address whose ports for gRPC (+ 1000) and for the members (+ 1001) are free as well. They are below Linux's range for
/// outgoing connections, so that no client takes one before the node does.
fn free_address() -> Result<SocketAddrV4> {
    let at = |port: u16| SocketAddrV4::new(Ipv4Addr::LOCALHOST, port);
    let is_free = |main: &u16| {
        let mut ports = [0, 1_000, 1_001].into_iter().map(|more| *main + more);
        ports.all(|port| TcpListener::bind(at(port)).is_ok()) && UdpSocket::bind(at(*main)).is_ok()
    };
    let main = (10_000..30_000).step_by(10).find(is_free);
    main.map(at).context("no free ports from 10000 on")
}
