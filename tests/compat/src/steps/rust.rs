//! The Rust client. TLS is a feature of its crate, so the program starts a second build of itself for it.

use super::{Client, GRPC, GRPC_FAILOVER, GRPC_SKEW, GRPC_STOP};
use std::process::Command;

const TLS: &[&str] = &[
    "tls_register",
    "tls_list",
    "tls_push",
    "tls_refuses_unknown_ca",
    "tls_mutual_refuses",
];

pub(super) const CLIENTS: &[Client] = &[Client {
    name: "rust",
    install: "rust",
    language: "rust",
    version: "0.8.3",
    steps: GRPC,
    failover: GRPC_FAILOVER,
    stop: GRPC_STOP,
    skew: GRPC_SKEW,
    tls: TLS,
    config: &[],
    mixed: true,
    takes_empty: false,
    command: |folder, _| Command::new(Client::cache(folder).join("rust-client")),
}];
