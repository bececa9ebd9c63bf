//! Zipkin's server, and Zipkin's clients, which send spans to the collector of traces.

use super::{Client, script};
use std::path::{Path, PathBuf};
use std::process::Command;

const PYTHON: Client = Client {
    steps: &["py_zipkin", "py_zipkin_protobuf", "opentelemetry"],
    ..Client::new("zipkin-python", "1.2.8", script)
};

const NODE: Client = Client {
    steps: &["zipkin", "opentelemetry"],
    ..Client::new("zipkin-node", "0.22.0", script)
};

/// Brave. Its trace continues in Python, in Node and in muster. All send their spans to the collector and to Zipkin's server.
/// Those of muster reach the collector through rotel, a collector for OpenTelemetry.
const JAVA: Client = Client {
    steps: &["brave", "rotel", "chain"],
    ..Client::new("zipkin-java", "6.3.1", java)
};

/// The server registers itself as a Eureka client, and gets the traces of muster.
const SERVER: Client = Client {
    steps: &[
        "registers_itself",
        "shows_ephemeral",
        "shows_persistent",
        "deregisters_itself",
    ],
    ..Client::new("zipkin", "3.5.1", server)
};

pub(super) const CLIENTS: &[Client] = &[PYTHON, NODE, JAVA, SERVER];

/// Zipkin's server.
fn jar(folder: &Path) -> PathBuf {
    Client::cache(folder).join("zipkin/zipkin-server-exec.jar")
}

fn java(folder: &Path, client: &Client) -> Command {
    let cache = Client::cache(folder).join(client.name);
    let mut command = Command::new("java");
    command
        .args(["-Xmx64m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"])
        .arg(format!("-Dcompat.client={}", client.language))
        .arg("-cp")
        .arg(format!("{0}/classes:{0}/lib/*", cache.display()))
        .arg("Chain")
        .env("COMPAT_FOLDER", folder.join("zipkin"))
        .env("COMPAT_PYTHON", cache.join("python/bin/python"))
        .env("COMPAT_MODULES", cache.join("node"))
        .env("COMPAT_JAR", jar(folder))
        .env("PYTHONDONTWRITEBYTECODE", "1");
    command
}

fn server(folder: &Path, client: &Client) -> Command {
    let mut command = Command::new("python3");
    command
        .arg(folder.join("zipkin/server.py"))
        .env("COMPAT_CLIENT", client.language)
        .env("COMPAT_JAR", jar(folder))
        .env("PYTHONDONTWRITEBYTECODE", "1");
    command
}
