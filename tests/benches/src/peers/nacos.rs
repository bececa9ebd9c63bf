//! Nacos 3.1, as the compatibility tests start it (`tests/compat/nacos/server.sh`).

use anyhow::{Result, ensure};
use muster_testkit::free_port;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// The start takes half a minute if Nacos has a processor for itself. Often it has less.
pub(super) const READY_WITHIN: Duration = Duration::from_secs(300);
/// Members elect a leader at the main port minus this value.
const RAFT_OFFSET: u16 = 1000;
const PORTS_TRIED: usize = 20;
const VERSION: &str = "3.1.0";

/// The absolute path of the script that starts Nacos. `compat` is the folder of the compatibility tests.
///
/// # Errors
/// Fails if Nacos is not installed.
pub(super) fn installed(compat: &Path) -> Result<PathBuf> {
    let hint = format!("Nacos is missing; `tests/compat/nacos/server.sh {VERSION}` installs it");
    ensure!(compat.join(format!(".cache/nacos-{VERSION}/classes")).exists(), hint);
    Ok(compat.join("nacos/server.sh").canonicalize()?)
}

/// Finds a main port for which all ports are free that Nacos derives from it.
pub(super) fn port() -> Result<u16> {
    for _ in 0..PORTS_TRIED {
        let port = free_port()?;
        if TcpListener::bind((Ipv4Addr::LOCALHOST, port - RAFT_OFFSET)).is_ok() {
            return Ok(port);
        }
    }
    anyhow::bail!("of {PORTS_TRIED} free ports none has a free one {RAFT_OFFSET} below")
}

/// Starts Nacos in the folder of this run, because it writes its files there.
pub(super) fn command(script: &Path, port: u16) -> Command {
    let mut command = Command::new(script);
    command.args([VERSION, &port.to_string(), "."]);
    command
}
