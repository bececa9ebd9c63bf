//! `muster dev --sites`: lets the clusters read each other.

use muster_sdk::sites::NewSite;
use muster_sdk::{Client, Config, Error};

const NAMES: [&str; 3] = ["east", "west", "north"];

/// Takes the addresses of each site. Returns the lines to print.
pub(super) async fn link(sites: &[&[String]], muster: &str) -> Vec<String> {
    let [_, west, ..] = sites else { return Vec::new() };
    let (named, mut lines) = (NAMES.into_iter().zip(sites), Vec::new());
    for (name, reader) in named.clone() {
        for (other, home) in named.clone().filter(|(other, _)| *other != name) {
            lines.push(match add(reader, other, home).await {
                Ok(()) => format!("site {name} ({}) reads {other}", reader.join(",")),
                Err(error) => format!("site {name} does not read {other}; use `muster site add`: {error}"),
            });
        }
    }
    lines.push("\nthe commands above use east; west gets that instance until it has its own:".to_owned());
    let commands = [
        "instance watch hello",
        "site status",
        "instance register hello 127.0.0.1:8081",
    ];
    lines.extend(commands.map(|command| format!("  {muster} {command} --server {}", west[0])));
    lines
}

async fn add(reader: &[String], name: &str, home: &[String]) -> Result<(), Error> {
    let client = Client::new(&Config {
        servers: reader.to_vec(),
        ..Config::default()
    })?;
    client
        .add_site(&NewSite {
            name: name.to_owned(),
            from: home.join(","),
            force: true,
            ..NewSite::default()
        })
        .await
        .map(drop)
}
