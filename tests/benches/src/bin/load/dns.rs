//! Compares the DNS server of a node with a constant answer under `dnsperf`, and measures how long a change takes to reach the answers.
//!
//! The constant server has the same loop over one socket, and returns the bytes of an answer of muster with the id of the query.

use anyhow::{Context, Result, ensure};
use clap::Args;
use hdrhistogram::Histogram;
use muster_benches::push::{Http, now};
use muster_testkit::{Cluster, cluster_prepared, free_port};
use std::net::{SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

/// Lets an ephemeral instance stay for an hour without beats.
const LASTING: &str = "preserved.heart.beat.timeout%3D3600000%2Cpreserved.ip.delete.timeout%3D3600000";
const INSTANCES_PER_SERVICE: u16 = 10;
const WAIT: Duration = Duration::from_secs(10);

#[derive(Args)]
pub(crate) struct Dns {
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    services: u32,
    /// The length of a round. Each server gets three
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=60))]
    seconds: u64,
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    changes: u32,
    /// The folder into which tests/integrations/infra/install.sh has unpacked dnsperf, unless the machine has it
    #[arg(long, value_name = "DIR", default_value = "tests/integrations/infra/.cache/root/usr")]
    tools: PathBuf,
}

impl Dns {
    pub(crate) async fn run(self) -> Result<()> {
        self.rates().await?;
        self.delays().await
    }

    async fn rates(&self) -> Result<()> {
        let (_cluster, mut http, dns) = start(1).await?;
        let (queries, mut lines) = (tempfile::NamedTempFile::new()?, String::new());
        for service in (0..self.services).map(|number| format!("s{number:05}")) {
            for last in 0..INSTANCES_PER_SERVICE {
                change(&mut http, "POST", &service, last)?;
            }
            lines += &format!("{service}.muster A\n");
        }
        std::fs::write(&queries, lines)?;
        let answer = ask(&connect(dns[0])?, "s00000")?;
        ensure!(records(&answer) == INSTANCES_PER_SERVICE, "the answer is not complete");
        let socket = tokio::net::UdpSocket::bind("127.0.0.1:0").await?;
        let constant = socket.local_addr()?;
        tokio::spawn(answer_always(socket, answer));
        println!("{:>12} {:>12} {:>6}", "muster/s", "constant/s", "ratio");
        for _ in 0..3 {
            let (own, peer) = (
                self.dnsperf(dns[0], queries.path())?,
                self.dnsperf(constant, queries.path())?,
            );
            println!("{own:>12.0} {peer:>12.0} {:>6.2}", own / peer);
        }
        Ok(())
    }

    /// Returns the answers in a second.
    fn dnsperf(&self, server: SocketAddr, queries: &Path) -> Result<f64> {
        let unpacked = Some(self.tools.join("bin/dnsperf")).filter(|program| program.exists());
        let libraries = self.tools.join(format!("lib/{}-linux-gnu", std::env::consts::ARCH));
        let output = Command::new(unpacked.unwrap_or_else(|| "dnsperf".into()))
            .env("LD_LIBRARY_PATH", libraries)
            .args([
                "-s",
                "127.0.0.1",
                "-p",
                &server.port().to_string(),
                "-l",
                &self.seconds.to_string(),
                "-d",
            ])
            .arg(queries)
            .output()
            .context("cannot run dnsperf; tests/integrations/infra/install.sh installs it")?;
        let report = String::from_utf8_lossy(&output.stdout);
        let figure = |name| {
            report
                .lines()
                .find_map(|line| Some(line.trim().strip_prefix(name)?.trim()))
        };
        let is_good =
            figure("Response codes:").is_some_and(|codes| codes.starts_with("NOERROR") && !codes.contains(','));
        ensure!(is_good, "dnsperf reports errors: {report}");
        Ok(figure("Queries per second:")
            .context("dnsperf reports no rate")?
            .parse()?)
    }

    /// Measures from the request that adds or removes an instance at the first node until an answer shows it.
    async fn delays(&self) -> Result<()> {
        let (_cluster, mut http, dns) = start(3).await?;
        println!("{:<12} {:>9} {:>9} {:>9}", "asked at", "p50 ms", "p99 ms", "max ms");
        for (place, server) in [("same", dns[0]), ("other", dns[1])] {
            let (socket, mut micros) = (connect(server)?, Histogram::<u64>::new(3)?);
            for (method, expected) in [("POST", 1), ("DELETE", 0)]
                .into_iter()
                .cycle()
                .take(self.changes as usize)
            {
                let begun = now();
                change(&mut http, method, place, 1)?;
                await_records(&socket, place, expected, begun + WAIT)?;
                micros.record((now() - begun).as_micros() as u64)?;
                std::thread::sleep(Duration::from_millis(20));
            }
            let [p50, p99, max] = [0.5, 0.99, 1.0].map(|quantile| micros.value_at_quantile(quantile) as f64 / 1_000.0);
            println!("{:<12} {p50:>9.2} {p99:>9.2} {max:>9.2}", format!("{place} node"));
        }
        Ok(())
    }
}

/// Starts nodes. Returns a connection to the first one, and the addresses for DNS.
async fn start(nodes: u64) -> Result<(Cluster, Http, Vec<SocketAddr>)> {
    let ports = (0..nodes).map(|_| Ok(SocketAddr::from(([127, 0, 0, 1], free_port()?))));
    let dns: Vec<SocketAddr> = ports.collect::<Result<_>>()?;
    let cluster = cluster_prepared(nodes, &[], |node| {
        let address = dns[node.id as usize - 1].to_string();
        node.environment.push(("MUSTER_DNS__LISTEN".to_owned(), address));
        Ok(())
    });
    let cluster = cluster.await?;
    let http = Http::connect(cluster.addresses()[0].parse()?)?;
    Ok((cluster, http, dns))
}

fn change(http: &mut Http, method: &str, service: &str, last: u16) -> Result<()> {
    let path = format!("/nacos/v1/ns/instance?serviceName={service}&ip=127.0.1.{last}&port=80&metadata={LASTING}");
    http.call(method, &path).map(drop)
}

fn connect(server: SocketAddr) -> Result<UdpSocket> {
    let socket = UdpSocket::bind("127.0.0.1:0")?;
    socket.set_read_timeout(Some(WAIT))?;
    socket.connect(server)?;
    Ok(socket)
}

/// Asks for the A records of a service, and returns the answer.
fn ask(socket: &UdpSocket, service: &str) -> Result<Vec<u8>> {
    // A header with one question, the labels of the name, type and class.
    let header = [0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0];
    socket.send(
        &[
            &header[..],
            &[service.len() as u8],
            service.as_bytes(),
            b"\x06muster\0\0\x01\0\x01",
        ]
        .concat(),
    )?;
    let mut answer = [0; 512];
    let length = socket.recv(&mut answer)?;
    ensure!(length >= header.len(), "the answer has no header");
    Ok(answer[..length].to_vec())
}

fn records(answer: &[u8]) -> u16 {
    u16::from_be_bytes([answer[6], answer[7]])
}

fn await_records(socket: &UdpSocket, service: &str, expected: u16, until: Instant) -> Result<()> {
    while records(&ask(socket, service)?) != expected {
        ensure!(now() < until, "a change is not in the answers after {WAIT:?}");
        // Leaves the CPU to the nodes.
        std::thread::sleep(Duration::from_micros(100));
    }
    Ok(())
}

async fn answer_always(socket: tokio::net::UdpSocket, mut answer: Vec<u8>) -> std::io::Result<()> {
    let mut query = [0; 512];
    loop {
        let (_, peer) = socket.recv_from(&mut query).await?;
        answer[..2].copy_from_slice(&query[..2]);
        socket.send_to(&answer, peer).await?;
    }
}
