//! Measures how long a change of a large service takes to reach a UDP subscriber that has opted in.
//!
//! The subscriber polls the nodes in turn, as behind a proxy. As behind NAT, the port that it names is not the one that it receives at, so
//! only its hellos bring datagrams. A datagram that would need IP fragments fails the run. The measured time ends when the subscriber
//! has fetched, unpacked and parsed the list.

use crate::servers::Servers;
use anyhow::{Context, Result, ensure};
use clap::Args;
use hdrhistogram::Histogram;
use muster_benches::peers::Running;
use muster_benches::push::{Http, fresh_service, now, unpacked};
use serde_json::{Value, json};
use std::collections::HashMap;
use std::net::UdpSocket;
use std::time::{Duration, Instant};

const DATAGRAM_BYTES_MAX: usize = 1_200;
const WITHIN: Duration = Duration::from_secs(30);

#[derive(Args)]
pub(crate) struct LargePush {
    #[command(flatten)]
    servers: Servers,
    #[arg(long, default_value_t = 3_000, value_parser = clap::value_parser!(u32).range(1..=50_000))]
    instances: u32,
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u64).range(1..=1_000))]
    changes: u64,
    /// The pause between two changes. A shorter one than the budget of a client allows measures that budget.
    #[arg(long, default_value_t = 2_000, value_parser = clap::value_parser!(u64).range(0..=10_000))]
    interval_ms: u64,
    #[arg(long)]
    json: bool,
}

impl LargePush {
    pub(crate) async fn run(self) -> Result<()> {
        self.servers.each(async |running| measure(&self, running)).await
    }
}

fn measure(args: &LargePush, running: &Running) -> Result<()> {
    let service = fresh_service("large");
    let mut publisher = Http::connect(running.http[0])?;
    for n in 0..args.instances {
        register(&mut publisher, &service, n)?;
    }
    publisher.change(&service, 0)?;
    let mut subscriber = Subscriber::start(running, &service)?;
    subscriber.listen_for(Duration::from_secs(3))?;
    subscriber.fetches = 0;
    let (mut to_datagram, mut to_list) = (Histogram::<u64>::new(3)?, Histogram::<u64>::new(3)?);
    for n in 1..=args.changes {
        let start = now();
        publisher.change(&service, n)?;
        let mut first_datagram = None;
        while subscriber.counter < n {
            let received = subscriber.receive(start + WITHIN)?;
            first_datagram.get_or_insert(received.context("a change has not arrived")?);
        }
        to_list.record((subscriber.parsed_at - start).as_micros() as u64)?;
        to_datagram.record((first_datagram.unwrap_or(start) - start).as_micros() as u64)?;
        subscriber.listen_for(Duration::from_millis(args.interval_ms))?;
    }
    let ms = |micros: &Histogram<u64>, quantile| micros.value_at_quantile(quantile) as f64 / 1_000.0;
    let figures = json!({
        "bench": "large-push",
        "instances": args.instances,
        "list_bytes": subscriber.list_bytes,
        "changes": args.changes,
        "fetches": subscriber.fetches,
        "datagram_p50_ms": ms(&to_datagram, 0.5),
        "datagram_p99_ms": ms(&to_datagram, 0.99),
        "list_p50_ms": ms(&to_list, 0.5),
        "list_p99_ms": ms(&to_list, 0.99),
        "list_max_ms": ms(&to_list, 1.0),
    });
    match args.json {
        true => println!("{figures}"),
        false => println!("{figures:#}"),
    }
    Ok(())
}

/// Registers an instance with some metadata, which stays for a day without beats.
fn register(http: &mut Http, service: &str, n: u32) -> Result<()> {
    let (ip, pod) = (std::net::Ipv4Addr::from(0x7f0a_0001 + n), n.wrapping_mul(0x9e37_79b9));
    let lease = "preserved.heart.beat.timeout%3D86400000,preserved.ip.delete.timeout%3D86400000";
    let metadata = format!("pod%3Dorders-{pod:08x},{lease}");
    let path = format!("/nacos/v1/ns/instance?serviceName={service}&ip={ip}&port=8080&metadata={metadata}");
    http.call("POST", &path).map(drop)
}

/// Follows docs/features/udp-pushes.md.
struct Subscriber {
    socket: UdpSocket,
    /// Has the port that the polls name, and is never read.
    _named: UdpSocket,
    nodes: Vec<Http>,
    path: String,
    hellos: HashMap<(String, u16), String>,
    polls: usize,
    fetches: u64,
    /// Of the list that the subscriber has.
    time_ms: u64,
    checksum: Value,
    counter: u64,
    list_bytes: usize,
    parsed_at: Instant,
}

impl Subscriber {
    fn start(running: &Running, service: &str) -> Result<Self> {
        let named = UdpSocket::bind("127.0.0.1:0")?;
        let port = named.local_addr()?.port();
        let nodes = running.http.iter().map(|node| Http::connect(*node));
        let mut subscriber = Self {
            socket: UdpSocket::bind("127.0.0.1:0")?,
            _named: named,
            nodes: nodes.collect::<Result<_>>()?,
            path: format!("/nacos/v1/ns/instance/list?serviceName={service}&udpPort={port}&udpId={service}"),
            hellos: HashMap::new(),
            polls: 0,
            fetches: 0,
            time_ms: 0,
            checksum: Value::Null,
            counter: 0,
            list_bytes: 0,
            parsed_at: now(),
        };
        for _ in &running.http {
            subscriber.poll(&Value::Null)?;
        }
        Ok(subscriber)
    }

    fn listen_for(&mut self, time: Duration) -> Result<()> {
        let until = now() + time;
        while self.receive(until)?.is_some() {}
        Ok(())
    }

    /// Handles one datagram. Returns when it has arrived, or `None` if none has until `deadline`.
    fn receive(&mut self, deadline: Instant) -> Result<Option<Instant>> {
        let wait = deadline.saturating_duration_since(now());
        self.socket.set_read_timeout(Some(wait.max(Duration::from_millis(1))))?;
        let mut buffer = [0; DATAGRAM_BYTES_MAX + 1];
        let Ok((length, from)) = self.socket.recv_from(&mut buffer) else {
            return Ok(None);
        };
        let arrived = now();
        ensure!(length <= DATAGRAM_BYTES_MAX, "a datagram is too large");
        let packet: Value = serde_json::from_slice(&unpacked(&buffer[..length])?)?;
        let data = packet["data"].as_str().context("data")?;
        if packet["type"] == "dom" {
            self.take(&serde_json::from_str(data)?, 0);
        } else if packet["type"] == "notice" {
            let notice: Value = serde_json::from_str(data)?;
            if self.lacks(&notice) {
                self.fetches += 1;
                self.poll(&notice)?;
            }
            if self.lacks(&notice) {
                return Ok(Some(arrived));
            }
        }
        let ack = json!({"type": "push-ack", "lastRefTime": packet["lastRefTime"]});
        self.socket.send_to(ack.to_string().as_bytes(), from)?;
        Ok(Some(arrived))
    }

    fn lacks(&self, notice: &Value) -> bool {
        notice["lastRefTime"].as_u64() > Some(self.time_ms) && notice["checksum"] != self.checksum
    }

    fn poll(&mut self, notice: &Value) -> Result<()> {
        self.polls += 1;
        let turn = self.polls % self.nodes.len();
        let mut path = self.path.clone();
        if !notice.is_null() {
            let encoded: String = notice.to_string().bytes().map(|byte| format!("%{byte:02x}")).collect();
            path = format!("{path}&udpNotice={encoded}");
        }
        let text = self.nodes[turn].get_compressed(&path)?;
        let list: Value = serde_json::from_slice(&text)?;
        let is_announced = notice["checksum"] == list["checksum"];
        self.take(
            &list,
            notice["lastRefTime"].as_u64().filter(|_| is_announced).unwrap_or(0),
        );
        self.list_bytes = text.len();
        let udp = &list["udp"];
        let (host, hello) = udp["host"]
            .as_str()
            .zip(udp["hello"].as_str())
            .context("the server takes no hellos")?;
        let port = udp["port"].as_u64().context("the port")?.try_into()?;
        self.hellos.insert((host.to_owned(), port), hello.to_owned());
        for (node, hello) in &self.hellos {
            self.socket.send_to(hello.as_bytes(), node)?;
        }
        Ok(())
    }

    fn take(&mut self, list: &Value, announced_ms: u64) {
        let time_ms = list["lastRefTime"].as_u64().unwrap_or(0).max(announced_ms);
        if time_ms < self.time_ms {
            return;
        }
        let mut hosts = list["hosts"].as_array().into_iter().flatten();
        let counter = hosts.find_map(|host| host["metadata"]["n"].as_str()?.parse().ok());
        (self.time_ms, self.checksum) = (time_ms, list["checksum"].clone());
        (self.counter, self.parsed_at) = (counter.unwrap_or(0), now());
    }
}
