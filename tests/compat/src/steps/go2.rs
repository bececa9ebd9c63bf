//! The Go client of 2.x.

use super::{Client, GRPC, GRPC_FAILOVER, GRPC_SKEW, GRPC_STOP};
use std::process::Command;

const CONFIG: &[&str] = &[
    "config_publish",
    "config_listen",
    "config_compare",
    "config_remove",
    "config_gray",
    "config_cancel",
];

const TLS: &[&str] = &[
    "tls_register",
    "tls_list",
    "tls_push",
    "tls_refuses_unknown_ca",
    "tls_mutual",
    "tls_mutual_refuses",
];

pub(super) const CLIENTS: &[Client] = &[Client {
    name: "go2",
    install: "go2",
    language: "go",
    version: "2.3.6",
    steps: GRPC,
    failover: GRPC_FAILOVER,
    stop: GRPC_STOP,
    skew: GRPC_SKEW,
    tls: TLS,
    config: CONFIG,
    mixed: true,
    takes_empty: false,
    command: |folder, _| Command::new(Client::cache(folder).join("go2-client")),
}];
