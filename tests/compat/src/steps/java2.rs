//! The Java clients of 2.x and 3.x. They use gRPC and share one program with three class paths.

use std::path::Path;
use std::process::Command;

use super::{CONFIG, Client};

const V2_0: &[&str] = &[
    "subscribe_before_it_exists",
    "get_all_instances",
    "subscribe_when_it_exists",
    "update_seen",
    "push_times",
    "frozen_client_removed",
    "frozen_client_returns",
    "killed_client_removed",
    "persistent_register",
    "persistent_deregister",
    "refusals",
    "large_list",
    "select_instances",
    "select_one_healthy",
    "clusters",
    "unsubscribe",
    "namespace",
    "credentials",
    "server_status",
    "services_of_server",
    "deregister_last",
];

const V2_4: &[&str] = &[
    "subscribe_before_it_exists",
    "get_all_instances",
    "subscribe_when_it_exists",
    "update_seen",
    "push_times",
    "frozen_client_removed",
    "frozen_client_returns",
    "killed_client_removed",
    "persistent_register",
    "persistent_deregister",
    "refusals",
    "batch_register",
    "batch_deregister",
    "large_list",
    "select_instances",
    "select_one_healthy",
    "clusters",
    "unsubscribe",
    "namespace",
    "credentials",
    "server_status",
    "services_of_server",
    "deregister_last",
];

const V3: &[&str] = &[
    "subscribe_before_it_exists",
    "get_all_instances",
    "subscribe_when_it_exists",
    "update_seen",
    "push_times",
    "frozen_client_removed",
    "frozen_client_returns",
    "killed_client_removed",
    "persistent_register",
    "persistent_deregister",
    "refusals",
    "batch_register",
    "batch_deregister",
    "large_list",
    "fuzzy_watch_init",
    "fuzzy_watch_add",
    "fuzzy_watch_delete",
    "fuzzy_watch_cancel",
    "maintainer_register",
    "maintainer_list",
    "maintainer_update",
    "maintainer_calls",
    "maintainer_deregister",
    "maintainer_service",
    "maintainer_selector",
    "maintainer_namespaces",
    "maintainer_connections",
    "select_instances",
    "select_one_healthy",
    "clusters",
    "unsubscribe",
    "namespace",
    "credentials",
    "server_status",
    "services_of_server",
    "deregister_last",
];

endings!(FAILOVER, STOP: "stays_listed", "moves", "event", "register", "persistent_register", "lost_client_removed",
    "restarted_node");
endings!(FAILOVER_3, STOP_3: "stays_listed", "moves", "event", "register", "persistent_register", "fuzzy_watch",
    "lost_client_removed", "restarted_node");

const CONFIG_3: &[&str] = &[
    "config_publish",
    "config_listen",
    "config_compare",
    "config_remove",
    "config_gray",
    "config_fuzzy_watch",
];

const TLS: &[&str] = &["tls_register", "tls_list", "tls_push", "tls_refuses_unknown_ca"];

const SKEW: &[&str] = &[
    "skew_ahead",
    "skew_behind",
    "skew_moves",
    "skew_moved",
    "skew_moved_publisher",
    "skew_returned",
];

const JAVA_2_0: Client = Client {
    install: "java2",
    language: "java",
    steps: V2_0,
    failover: FAILOVER,
    stop: STOP,
    skew: SKEW,
    // It sends no labels, which the last step needs.
    config: CONFIG.split_at(CONFIG.len() - 1).0,
    mixed: true,
    // It does not support TLS.
    ..Client::new("java-2.0", "2.0.4", command)
};

const JAVA_2_4: Client = Client {
    name: "java-2.4",
    version: "2.4.3",
    steps: V2_4,
    config: CONFIG,
    tls: TLS,
    ..JAVA_2_0
};

const JAVA_3: Client = Client {
    name: "java-3",
    version: "3.3.1",
    steps: V3,
    config: CONFIG_3,
    failover: FAILOVER_3,
    stop: STOP_3,
    ..JAVA_2_4
};

pub(super) const CLIENTS: &[Client] = &[JAVA_2_0, JAVA_2_4, JAVA_3];

/// Each version has its class path. All versions of 3.x share one.
fn command(folder: &Path, client: &Client) -> Command {
    let version = client.version;
    let cache = folder.join(".cache");
    let path = if version.starts_with("3.") { "3" } else { version };
    let mut command = Command::new("java");
    // The programs run for a short time on two cores, where the optimising compiler and a parallel collector cost more than they
    // save.
    command
        .args(["-Xmx192m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp"])
        .arg(format!(
            "{0}/java2/{path}/classes:{0}/java2/{path}/lib/*",
            cache.display()
        ))
        .arg("Client");
    // The client writes its disk cache and logs below the home folder.
    command.env(
        "JAVA_TOOL_OPTIONS",
        format!(
            "-Duser.home={}",
            cache.join("logs").join(format!("java2-{path}-home")).display()
        ),
    );
    command
}
