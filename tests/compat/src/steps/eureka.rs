//! The Eureka clients. The Python program and `eureka-nacos` also have Nacos clients, which must see the same. `eureka-server`
//! replaces two of Spring Cloud's Eureka servers by muster.

use super::{Client, script};
use std::path::Path;
use std::process::Command;

const FAILOVER: &[&str] = &["failover_stays_listed", "failover_register", "failover_restarted_node"];

const PYTHON: Client = Client {
    steps: &[
        "register",
        "nacos_provider",
        "status_override",
        "killed_client_removed",
        "stays_alive",
        "cancel",
    ],
    failover: FAILOVER,
    ..Client::new("eureka-python", "0.13.2", script)
};

const NODE: Client = Client {
    steps: &["register", "second_instance", "stays_alive", "cancel"],
    failover: FAILOVER,
    ..Client::new("eureka-node", "4.5.0", script)
};

/// The version is the one of Spring Cloud.
const SPRING: Client = Client {
    steps: &[
        "provider_starts",
        "call_by_name",
        "second_provider",
        "killed_provider",
        "provider_stops",
        "call_without_provider",
    ],
    failover: &["failover_calls_go_on", "failover_calls_go_on_after"],
    ..Client::new("eureka-spring", "2026.0.0", java)
};

const SPRING_2021: Client = Client {
    name: "eureka-spring-2021",
    install: "eureka-spring-2021",
    language: "eureka-spring-2021",
    version: "2021.0.9",
    ..SPRING
};

/// Netflix's own client without Spring, which sends its requests with Jersey.
const NETFLIX_1: Client = Client {
    steps: &["register", "second_instance", "status", "stays_alive", "cancel"],
    failover: FAILOVER,
    ..Client::new("eureka-netflix-1.10", "1.10.18", java)
};

const NETFLIX_2: Client = Client {
    name: "eureka-netflix-2.0",
    install: "eureka-netflix-2.0",
    language: "eureka-netflix-2.0",
    version: "2.0.6",
    ..NETFLIX_1
};

const NACOS: Client = Client {
    name: "eureka-nacos",
    language: "eureka-nacos",
    steps: &[
        "eureka_calls_nacos",
        "nacos_calls_eureka",
        "eureka_sees_change",
        "nacos_sees_change",
    ],
    failover: &[],
    ..SPRING
};

const SERVER: Client = Client::new("eureka-server", "2021.0.9", java);

pub(super) const CLIENTS: &[Client] = &[PYTHON, NODE, SPRING, SPRING_2021, NETFLIX_1, NETFLIX_2, NACOS, SERVER];

/// The steps in the scenario `migration`.
pub(crate) fn migration(client: &Client) -> &'static [&'static str] {
    if client.name != SERVER.name {
        return &[];
    }
    &[
        "eureka_servers_start",
        "flows_to_muster",
        "flows_to_eureka",
        "status_crosses",
        "consumer_sees_both",
        "first_server_replaced",
        "last_server_replaced",
    ]
}

/// Applications with Spring Cloud, and the program for Netflix's client.
fn java(folder: &Path, client: &Client) -> Command {
    let cache = Client::cache(folder);
    let classes = |name: &str| format!("{0}/{name}/classes:{0}/{name}/lib/*", cache.display());
    let (own, main) = match client.name {
        "eureka-spring-2021" => ("eureka-spring-2021", "compat.Play"),
        "eureka-nacos" => ("eureka-spring", "compat.Both"),
        "eureka-server" => ("eureka-spring", "compat.Migration"),
        "eureka-netflix-1.10" | "eureka-netflix-2.0" => (client.name, "Netflix"),
        _ => ("eureka-spring", "compat.Play"),
    };
    let mut command = Command::new("java");
    command
        .args(["-Xmx192m", "-Xss512k", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"])
        .arg(format!("-Dcompat.client={}", client.name))
        .arg("-Dcompat.eureka=true")
        .arg(format!("-Dcompat.nacos={}", classes("spring")))
        .arg(format!(
            "-Dcompat.gateway={0}/spring/classes:{0}/spring-gateway/lib/*",
            cache.display()
        ))
        .arg(format!("-Dcompat.eureka-server={}", classes("eureka-server")))
        .args(["-cp", &classes(own), main]);
    // The addresses of names are not cached, because the scenario `migration` changes them.
    command.env(
        "JAVA_TOOL_OPTIONS",
        format!(
            "-Duser.home={} -Dsun.net.inetaddr.ttl=0",
            cache.join("logs/spring-home").display()
        ),
    );
    command
}
