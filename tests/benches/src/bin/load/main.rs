//! Puts load on muster, and on other servers with the same protocols.
//!
//! ```text
//! cargo xtask bench all persistent configs                runs parts beside their peers, and writes docs/reference/performance.md
//! cargo xtask bench fleet                                 a large fleet at three nodes, for half an hour
//! cargo xtask bench load run beat --servers 127.0.0.1:8848 --pids $(pgrep -d, -f 'muster server')
//! cargo xtask bench load beside register --protocol grpc  compares muster, r-nacos and a constant answer
//! cargo xtask bench load sweep list --plot list.svg       delays at rates up to what the server can do
//! cargo xtask bench load deployment                       what subscribers receive while a large service is replaced
//! cargo xtask bench load grpc-push --nodes 3              from a change to gRPC subscribers; push-delay, large-push and fan-out for UDP
//! cargo xtask bench load configs                          the memory for 100 MB of configurations
//! cargo xtask bench load fetch --nodes 3                  what Eureka clients fetch, with 100,000 instances
//! cargo xtask bench load memory                           a million ephemeral instances come and go
//! cargo xtask bench load storm --nodes 3 --logins         10,000 clients start at once, and come back after kills
//! cargo xtask bench load soak                             what grows in an hour of churn on little data
//! cargo xtask bench load restart                          the start of a node that has a million persistent ones
//! cargo xtask bench load import                           new persistent instances, at the highest rate and at a steady one
//! cargo xtask bench load logins                           10,000 services log in at once
//! cargo xtask bench load spans                            a node collects a million spans
//! cargo xtask bench load instructions --check             compares the instructions of each call with the recorded ones
//! ```
//! Everything uses loopback, and ends by itself.
#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a benchmark prints its figures"
)]
#![allow(clippy::disallowed_methods, reason = "a benchmark measures with the machine's clock")]

mod all;
mod beside;
mod config_speed;
mod configs;
mod deployment;
mod dns;
mod fan_out;
mod fetch;
mod fleet;
mod grpc_push;
mod import;
mod instructions;
mod java;
mod large_push;
mod logins;
mod memory;
mod page;
mod push_delay;
mod restart;
mod run;
mod scale;
mod servers;
mod soak;
mod sockets;
mod spans;
mod storm;
mod sweep;
mod turns;
mod warm_nacos;

use anyhow::Result;
use clap::{Args, Parser, Subcommand};
use muster_benches::load::{Plan, Protocol, Scenario, Shape};
use muster_benches::peers::{Peer, Running, Starts};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

const WARMING_SECONDS: u64 = 600;

#[derive(Parser)]
#[command(about = "Load for anything that speaks Nacos's protocols")]
struct Command {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Run benchmarks beside their peers, and write their figures into docs/reference/performance.md
    All(all::All),
    /// Simulate a large fleet at three nodes, of which one is killed and started again
    Fleet(fleet::Fleet),
    /// Start a whole fleet at once, kill a node, and restart all nodes
    Storm(storm::Storm),
    /// Churn little data at three nodes for an hour, and report what grows
    Soak(soak::Soak),
    /// Make the writes of a week as fast as three nodes take them, and report memory and disk for each day
    Week(soak::week::Week),
    /// Measure what many busy gRPC clients cost one node
    Busy(fleet::busy::Busy),
    /// Measure what a million instances cost a cluster, whose leader is killed and started again
    Scale(scale::Scale),
    /// Measure what real Java clients cost at their start, in deployments, and when idle
    Java(java::Java),
    /// Run one scenario against running servers
    Run(run::Run),
    /// Compare several servers, which it starts one after the other
    Beside(beside::Beside),
    /// Compare the rates of muster with those of a Nacos that has a large heap and is warmed up
    WarmNacos(warm_nacos::WarmNacos),
    /// Measure delays at different rates
    Sweep(sweep::Sweep),
    /// Measure what subscribers receive, and when, while the instances of a large service are replaced one by one
    Deployment(deployment::Deployment),
    /// Measure the time from a change to gRPC subscribers: one at each node, or very many
    GrpcPush(grpc_push::GrpcPush),
    /// Measure the time from a change to a UDP subscriber at the same node, and at another one
    PushDelay(push_delay::PushDelay),
    /// Measure the time from a change of a large service until a UDP subscriber has fetched the list
    LargePush(large_push::LargePush),
    /// Measure the time until very many UDP subscribers have a change, beside a plain loop of sendto
    FanOut(fan_out::FanOut),
    /// Measure the memory of a node while configurations are written, and after a restart
    Configs(configs::Configs),
    /// Measure writes and reads of configurations, and the time until many listeners have a change
    ConfigSpeed(config_speed::ConfigSpeed),
    /// Measure size and delay of the lists that Eureka clients fetch, with very many instances
    Fetch(fetch::Fetch),
    /// Measure the memory of very many ephemeral instances, also after they have left
    Memory(memory::Memory),
    /// Measure the start of a node with very many persistent instances
    Restart(restart::Restart),
    /// Measure the registration of new persistent instances, at the highest rate and at a steady one
    Import(import::Import),
    /// Measure how long very many services need when they all log in at the same time
    Logins(logins::Logins),
    /// Measure the memory of a node that collects very many spans, and the delay of beats meanwhile
    Spans(spans::Spans),
    /// Compare DNS with a constant answer under dnsperf, and measure the time from a change to the answers
    Dns(dns::Dns),
    /// Count the CPU instructions of calls with callgrind
    Instructions(instructions::Instructions),
    /// Write the same bytes to many sockets
    #[command(hide = true)]
    Sockets { port: u16, count: usize, bytes: usize },
    /// Answer every call with the same bytes
    #[command(hide = true)]
    Constant { http: SocketAddr, grpc: SocketAddr },
}

/// What is sent.
#[derive(Args, Clone)]
struct Traffic {
    #[arg(value_enum)]
    scenario: Scenario,
    #[arg(long, value_enum, default_value_t = Protocol::Http)]
    protocol: Protocol,
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    connections: u32,
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=600))]
    seconds: u64,
    /// The number of instances for HTTP calls
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    instances: u64,
    /// The number of instances in each service
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=1_000))]
    per_service: u64,
    /// The number of services that a gRPC connection publishes in or queries
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..=10_000))]
    services: u64,
}

impl Traffic {
    fn plan(&self, servers: Vec<SocketAddr>, pids: Vec<u32>, rate: Option<f64>) -> Plan {
        Plan {
            scenario: self.scenario,
            protocol: self.protocol,
            servers,
            connections: self.connections,
            rate,
            measured: Duration::from_secs(self.seconds),
            warming: None,
            shape: Shape {
                instances: self.instances,
                per_service: self.per_service,
                services: self.services,
            },
            pids,
            shows_progress: false,
        }
    }

    fn plan_for(&self, running: &Running, rate: Option<f64>) -> Plan {
        let servers = match self.protocol {
            Protocol::Http => &running.http,
            Protocol::Grpc | Protocol::Etcd => &running.grpc,
        };
        Plan {
            warming: running.warming,
            ..self.plan(servers.clone(), running.pids.clone(), rate)
        }
    }
}

/// How to start the servers.
#[derive(Args, Clone)]
struct Started {
    /// The number of nodes of muster and etcd. The other servers run alone
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=21))]
    nodes: u64,
    /// Settings of muster's nodes, as name=value
    #[arg(long = "set", value_name = "NAME=VALUE")]
    settings: Vec<String>,
    /// The program of r-nacos
    #[arg(long, default_value = "rnacos")]
    rnacos: PathBuf,
    /// The program of etcd
    #[arg(long, default_value = "etcd")]
    etcd: PathBuf,
    /// Another program of muster, for the peer baseline
    #[arg(long)]
    baseline: Option<PathBuf>,
    /// The folder with Spring Cloud's Eureka server, which tests/compat/install.sh eureka-server has installed
    #[arg(long, value_name = "DIR", default_value = "tests/compat/.cache/eureka-server")]
    eureka: PathBuf,
    /// How long at most a server in Java is called until its rate is stable, in seconds. It gets at least a quarter of this
    #[arg(long, default_value_t = WARMING_SECONDS, value_parser = clap::value_parser!(u64).range(30..=3_600))]
    warming: u64,
}

impl Started {
    fn starts(&self) -> Starts {
        Starts {
            nodes: self.nodes,
            settings: self.settings.clone(),
            rnacos: self.rnacos.clone(),
            etcd: self.etcd.clone(),
            baseline: self.baseline.clone(),
            compat: "tests/compat".into(),
            eureka: self.eureka.clone(),
            warming: Duration::from_secs(self.warming),
        }
    }

    /// Checks this before the first server starts, not after its rounds.
    fn check(&self, peers: &[Peer]) -> Result<()> {
        self.starts().check(peers)
    }

    async fn start(&self, peer: Peer) -> Result<Running> {
        self.starts().start(peer).await
    }
}

/// Prints one line of figures: as JSON, which `all` reads, or for people.
fn print(figures: &serde_json::Value, as_json: bool) {
    if as_json {
        return println!("{figures}");
    }
    for (name, value) in figures.as_object().into_iter().flatten() {
        println!("{name:>24}  {}", page::cell(value));
    }
    println!();
}

#[tokio::main]
async fn main() -> Result<()> {
    muster_runtime::system::raise_open_files();
    match Command::parse().what {
        What::All(all) => all.run(),
        What::Fleet(fleet) => fleet.run().await,
        What::Storm(storm) => storm.run().await,
        What::Soak(soak) => soak.run().await,
        What::Week(week) => week.run().await,
        What::Busy(busy) => busy.run().await,
        What::Scale(scale) => scale.run().await,
        What::Java(java) => java.run().await,
        What::Sockets { port, count, bytes } => sockets::write(port, count, bytes),
        What::Run(run) => run.run().await,
        What::Beside(beside) => beside.run().await,
        What::WarmNacos(nacos) => nacos.run().await,
        What::Sweep(sweep) => sweep.run().await,
        What::Deployment(deployment) => deployment.run().await,
        What::GrpcPush(push) => push.run().await,
        What::PushDelay(push) => push.run().await,
        What::LargePush(push) => push.run().await,
        What::FanOut(push) => push.run().await,
        What::Configs(configs) => configs.run().await,
        What::ConfigSpeed(speed) => speed.run().await,
        What::Fetch(fetch) => fetch.run().await,
        What::Memory(memory) => memory.run().await,
        What::Restart(restart) => restart.run().await,
        What::Import(import) => import.run().await,
        What::Logins(logins) => logins.run().await,
        What::Spans(spans) => spans.run().await,
        What::Dns(dns) => dns.run().await,
        What::Instructions(instructions) => instructions.run().await,
        What::Constant { http, grpc } => muster_benches::constant::serve(http, grpc).await,
    }
}
