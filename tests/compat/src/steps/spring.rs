//! Applications with Spring Cloud Alibaba. They know only the addresses of the cluster.

use std::path::Path;
use std::process::Command;

use super::Client;

const STEPS: &[&str] = &[
    "provider_starts",
    "call_by_name",
    "second_provider",
    "gateway_routes_by_name",
    "gateway_refreshes",
    "killed_provider",
    "gateway_leaves_out_killed",
    "provider_stops",
    "call_without_provider",
];

/// The version is the one of Spring Cloud Alibaba, which brings its Nacos client.
pub(super) const CLIENTS: &[Client] = &[Client {
    steps: STEPS,
    failover: &["failover_calls_go_on", "failover_calls_go_on_after"],
    stop: &["stop_calls_go_on", "stop_calls_go_on_after"],
    ..Client::new("spring", "2025.1.0.0", command)
}];

fn command(folder: &Path, _: &Client) -> Command {
    let cache = folder.join(".cache");
    let mut command = Command::new("java");
    command
        .args(["-Xmx192m", "-Xss512k", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"])
        .arg("-Dcompat.client=spring")
        .arg(format!(
            "-Dcompat.gateway={0}/spring/classes:{0}/spring-gateway/lib/*",
            cache.display()
        ))
        .arg("-cp")
        .arg(format!("{0}/spring/classes:{0}/spring/lib/*", cache.display()))
        .arg("compat.Play");
    command.env(
        "JAVA_TOOL_OPTIONS",
        format!("-Duser.home={}", cache.join("logs/spring-home").display()),
    );
    command
}
