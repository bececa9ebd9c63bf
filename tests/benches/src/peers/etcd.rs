//! A cluster of etcd with its default settings, which sync each write on a majority.

use super::{Program, Running, loopback, spawn};
use crate::push::Http;
use anyhow::Result;
use muster_testkit::{PEER_OFFSET, free_port};
use std::path::Path;
use std::process::Command;

pub(super) async fn start(program: &Path, nodes: u64) -> Result<Running> {
    let ports = (0..nodes).map(|_| free_port()).collect::<Result<Vec<_>>>()?;
    let url = |port| format!("http://{}", loopback(port));
    let members: Vec<_> = ports
        .iter()
        .map(|port| format!("n{port}={}", url(port + PEER_OFFSET)))
        .collect();
    let mut programs = Vec::new();
    for &port in &ports {
        let (of_clients, of_peers) = (url(port), url(port + PEER_OFFSET));
        let mut command = Command::new(program);
        command
            .args(["--name", &format!("n{port}"), "--initial-cluster", &members.join(",")])
            .args([
                "--listen-client-urls",
                &of_clients,
                "--advertise-client-urls",
                &of_clients,
            ])
            .args([
                "--listen-peer-urls",
                &of_peers,
                "--initial-advertise-peer-urls",
                &of_peers,
            ]);
        programs.push(spawn(command, port)?);
    }
    for program in &mut programs {
        program.answers(muster_testkit::PATIENCE, is_ready).await?;
    }
    let addresses: Vec<_> = ports.into_iter().map(loopback).collect();
    let pids = programs.iter().map(Program::pid).collect();
    Ok(Running {
        grpc: addresses.clone(),
        programs,
        ..Running::at(addresses, pids)
    })
}

fn is_ready(program: &Program) -> bool {
    let asked = Http::connect(program.http).and_then(|mut http| http.call("GET", "/health"));
    asked.is_ok()
}
