//! Applications with Dubbo. They find each other through the cluster.

use std::path::Path;
use std::process::Command;

use super::Client;

/// With Dubbo's default settings.
const DEFAULTS: Client = Client {
    steps: &[
        "forty_methods",
        "switched_off",
        "switched_on",
        "stays_off_after_an_export",
    ],
    ..Client::new("dubbo", "3.3", command)
};

pub(super) const CLIENTS: &[Client] = &[
    DEFAULTS,
    Client {
        name: "dubbo-modes",
        steps: &[
            "interface_mode",
            "provider_start",
            "instance_mode",
            "provider_after_consumer",
        ],
        command: |folder, client| {
            let mut command = command(folder, client);
            command.env("COMPAT_DUBBO", "modes");
            command
        },
        ..DEFAULTS
    },
    Client {
        name: "dubbo-2.7",
        install: "dubbo-2.7",
        version: "2.7",
        ..DEFAULTS
    },
];

fn command(folder: &Path, client: &Client) -> Command {
    let cache = folder.join(".cache/dubbo").join(client.version);
    let mut command = Command::new("java");
    command
        .args(["-Xmx64m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"])
        .args(["-Dcompat.client=dubbo", "-cp"])
        .arg(format!("{0}/classes:{0}/lib/*", cache.display()))
        .arg("Play");
    command
}
