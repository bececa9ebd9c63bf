//! The clients, and the steps that each must complete. Only steps listed here can be reported as missing.

/// Defines the steps of a client when its node is killed, and the same steps when its node stops.
macro_rules! endings {
    ($failover:ident, $stop:ident: $($step:literal),+) => {
        const $failover: &[&str] = &[$(concat!("failover_", $step)),+];
        const $stop: &[&str] = &[$(concat!("stop_", $step)),+];
    };
}

mod dubbo;
mod eureka;
mod go2;
mod java2;
mod python;
mod rust;
mod spring;
mod v1;
mod zipkin;

use std::path::{Path, PathBuf};
use std::process::Command;

pub(super) use eureka::migration;

pub(super) struct Client {
    /// The name on the command line.
    pub(super) name: &'static str,
    /// The name for `install.sh`. Several versions can have the same.
    pub(super) install: &'static str,
    /// The name in the output of its program.
    pub(super) language: &'static str,
    pub(super) version: &'static str,
    /// The steps in the scenario of this name. If there are none, the client does not take part in it.
    pub(super) steps: &'static [&'static str],
    pub(super) failover: &'static [&'static str],
    pub(super) stop: &'static [&'static str],
    pub(super) skew: &'static [&'static str],
    pub(super) tls: &'static [&'static str],
    pub(super) config: &'static [&'static str],
    /// Whether it takes part in the scenario `mixed`.
    pub(super) mixed: bool,
    /// Whether it applies an empty list by default. Node, Go, Python 2 and 3, and Rust do not.
    pub(super) takes_empty: bool,
    /// Returns the command that runs its program. The path is the folder of all programs.
    pub(super) command: fn(&Path, &Client) -> Command,
}

/// Clients that `all` leaves out, which keeps CI short.
const BY_NAME: [&str; 10] = [
    "dubbo-2.7",
    "dubbo-modes",
    "eureka-spring",
    "eureka-spring-2021",
    "eureka-netflix-1.10",
    "eureka-netflix-2.0",
    "eureka-nacos",
    "eureka-server",
    "zipkin",
    "zipkin-java",
];

impl Client {
    /// Returns a client without steps, which is called the same everywhere.
    const fn new(name: &'static str, version: &'static str, command: fn(&Path, &Client) -> Command) -> Self {
        Self {
            name,
            install: name,
            language: name,
            version,
            steps: &[],
            failover: &[],
            stop: &[],
            skew: &[],
            tls: &[],
            config: &[],
            mixed: false,
            takes_empty: true,
            command,
        }
    }

    /// Whether `all` includes it.
    pub(super) fn in_all(&self) -> bool {
        !BY_NAME.contains(&self.name)
    }

    pub(super) fn label(&self) -> String {
        format!("{}-{}", self.language, self.version)
    }

    pub(super) fn cache(folder: &Path) -> PathBuf {
        folder.join(".cache")
    }
}

/// All clients. Those of 1.x come first.
pub(super) fn clients() -> impl Iterator<Item = &'static Client> {
    let every = [
        v1::CLIENTS,
        go2::CLIENTS,
        python::CLIENTS,
        rust::CLIENTS,
        java2::CLIENTS,
        spring::CLIENTS,
        dubbo::CLIENTS,
        eureka::CLIENTS,
        zipkin::CLIENTS,
    ];
    every.into_iter().flatten()
}

/// Whether the client with this name sends spans, which a node takes only with `collector.enabled`.
pub(super) fn needs_collector(name: &str) -> bool {
    zipkin::CLIENTS.iter().any(|client| client.name == name)
}

/// Runs `client.py` or `client.js` in the folder of clients for the same protocol, such as `eureka` for `eureka-node`.
fn script(folder: &Path, client: &Client) -> Command {
    let cache = Client::cache(folder).join(client.name);
    let (protocol, language) = client.name.split_once('-').unwrap_or_default();
    let (program, script) = match language {
        "python" => (cache.join("bin/python"), "client.py"),
        _ => ("node".into(), "client.js"),
    };
    let mut command = Command::new(program);
    command
        .arg(folder.join(protocol).join(script))
        .env("COMPAT_CLIENT", client.language)
        .env("COMPAT_MODULES", cache)
        .env("PYTHONDONTWRITEBYTECODE", "1");
    command
}

/// Steps of a gRPC client.
const GRPC: &[&str] = &[
    "register",
    "list",
    "select_instances",
    "select_clusters",
    "subscribe_event",
    "subscribe_before_service",
    "push_times",
    "large_list",
    "update_seen",
    "service_list",
    "batch_register",
    "batch_deregister",
    "persistent_register",
    "persistent_deregister",
    "unsubscribe",
    "deregister",
    "stays_alive",
    "killed_client_removed",
];

endings!(GRPC_FAILOVER, GRPC_STOP: "moves", "register", "event", "list", "stays_listed", "settled", "restarted_node");

/// Steps with the configuration store.
const CONFIG: &[&str] = &[
    "config_publish",
    "config_listen",
    "config_compare",
    "config_remove",
    "config_gray",
];

/// Steps when the clocks of the nodes differ.
const GRPC_SKEW: &[&str] = &[
    "skew_ahead",
    "skew_behind",
    "skew_moves",
    "skew_moved_at_once",
    "skew_moved",
    "skew_moved_publisher",
    "skew_returned",
];
