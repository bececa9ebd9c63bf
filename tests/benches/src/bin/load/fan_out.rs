//! Measures how long it takes until all UDP subscribers of one service have received a change.
//!
//! Each subscriber has its own socket on an address of 127.0.0.0/8, and acknowledges as Java does. The program needs as many open
//! files as subscribers (`ulimit -n`).
//!
//! After each round, the floor is measured: one thread sends the same datagram to the same sockets in a plain loop of `sendto`.

use crate::servers::Servers;
use anyhow::{Context, Result, ensure};
use clap::Args;
use hdrhistogram::Histogram;
use muster_benches::peers::Running;
use muster_benches::push::{Http, fresh_service, now, read_datagram};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::net::UdpSocket;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

#[derive(Args)]
pub(crate) struct FanOut {
    #[command(flatten)]
    servers: Servers,
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..=50_000))]
    subscribers: u32,
    /// The number of changes, one after the other.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=100))]
    rounds: u64,
    /// How long a round waits for its last subscriber.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=60))]
    wait_s: u64,
    #[arg(long)]
    json: bool,
}

impl FanOut {
    pub(crate) async fn run(self) -> Result<()> {
        self.servers.each(async |running| measure(&self, running).await).await
    }
}

async fn measure(args: &FanOut, running: &Running) -> Result<()> {
    let service = fresh_service("fan");
    let mut http = Http::connect(running.http[0])?;
    http.change(&service, 0)?;
    let (told, mut heard) = mpsc::channel(1 + args.subscribers as usize);
    let round = Arc::new(AtomicU64::new(0));
    let mut addresses = Vec::new();
    let mut listening = JoinSet::new();
    for n in 0..args.subscribers {
        let host = Ipv4Addr::from(u32::from(Ipv4Addr::LOCALHOST) + n % 4_000);
        let socket = UdpSocket::bind((host, 0))
            .await
            .with_context(|| format!("socket {n} on {host}"))?;
        addresses.push(socket.local_addr()?);
        listening.spawn(listen(socket, round.clone(), told.clone()));
    }
    let (mut rounds, mut floors) = (Vec::new(), Vec::new());
    // The floor has the even numbers.
    for n in (1..2 * args.rounds).step_by(2) {
        // Renews the subscription, as a client does that polls every few seconds.
        for address in &addresses {
            http.subscribe(&service, *address)?;
        }
        // A push within 500 ms of a poll is sent twice. Real clients do not all poll just before a change.
        tokio::time::sleep(Duration::from_millis(500)).await;
        round.store(n, Ordering::Release);
        let start = now();
        http.change(&service, n)?;
        rounds.push(collect(&mut heard, args.subscribers, n, start, args.wait_s).await?);
        tokio::time::sleep(Duration::from_millis(1_000)).await;

        let (datagram, addresses) = (datagram_with(&mut http, &service, n + 1)?, addresses.clone());
        let socket = std::net::UdpSocket::bind("127.0.0.1:0")?;
        round.store(n + 1, Ordering::Release);
        let start = now();
        let sending = std::thread::spawn(move || send_to_all(socket, &datagram, &addresses));
        floors.push(collect(&mut heard, args.subscribers, n + 1, start, args.wait_s).await?);
        let _open_for_acks = sending.join().expect("sending does not panic")?;
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    print(args, &rounds, &floors);
    ensure!(
        rounds.iter().chain(&floors).all(|round| round.missed == 0),
        "some subscribers were not told"
    );
    Ok(())
}

/// Returns a datagram with the current list, in which the counter is `n`.
fn datagram_with(http: &mut Http, service: &str, n: u64) -> Result<Vec<u8>> {
    let list = http.call("GET", &format!("/nacos/v1/ns/instance/list?serviceName={service}"))?;
    let mut list: serde_json::Value = serde_json::from_slice(&list)?;
    list["hosts"][0]["metadata"]["n"] = n.to_string().into();
    let datagram = serde_json::json!({"type": "dom", "data": list.to_string(), "lastRefTime": 1_u64 << 52});
    Ok(datagram.to_string().into_bytes())
}

fn send_to_all(socket: std::net::UdpSocket, datagram: &[u8], addresses: &[SocketAddr]) -> Result<std::net::UdpSocket> {
    for address in addresses {
        socket.send_to(datagram, address)?;
    }
    Ok(socket)
}

async fn listen(socket: UdpSocket, round: Arc<AtomicU64>, told: mpsc::Sender<(u64, Instant)>) -> Result<()> {
    let mut buffer = vec![0; 2_048];
    let mut newest = 0;
    loop {
        let (length, from) = socket.recv_from(&mut buffer).await?;
        let at = now();
        let list = read_datagram(&buffer[..length])?;
        socket.send_to(list.ack.as_bytes(), from).await?;
        if let Some(n) = list.n.filter(|n| *n > newest && *n == round.load(Ordering::Acquire)) {
            newest = n;
            told.send((n, at)).await?;
        }
    }
}

struct Round {
    micros: Histogram<u64>,
    missed: u64,
}

async fn collect(
    heard: &mut mpsc::Receiver<(u64, Instant)>,
    subscribers: u32,
    round: u64,
    start: Instant,
    wait_s: u64,
) -> Result<Round> {
    let mut micros = Histogram::new(3)?;
    let deadline = tokio::time::Instant::from_std(start + Duration::from_secs(wait_s));
    while micros.len() < u64::from(subscribers) {
        match tokio::time::timeout_at(deadline, heard.recv()).await {
            Ok(Some((n, at))) if n == round => micros.record((at - start).as_micros() as u64)?,
            Ok(Some(_)) => {}
            Ok(None) | Err(_) => break,
        }
    }
    let missed = u64::from(subscribers) - micros.len();
    Ok(Round { micros, missed })
}

fn print(args: &FanOut, rounds: &[Round], floors: &[Round]) {
    let ms = |round: &Round, quantile| round.micros.value_at_quantile(quantile) as f64 / 1_000.0;
    if args.json {
        let median_ms = |rounds: &[Round]| {
            let mut times: Vec<_> = rounds.iter().map(|round| ms(round, 1.0)).collect();
            times.sort_by(f64::total_cmp);
            times.get(times.len() / 2).copied()
        };
        let (all_ms, sendto_ms) = (median_ms(rounds), median_ms(floors));
        let missed: u64 = rounds.iter().map(|round| round.missed).sum();
        let rounds = rounds.iter().zip(floors).map(|(round, floor)| {
            serde_json::json!({
                "p50_ms": ms(round, 0.5),
                "p99_ms": ms(round, 0.99),
                "all_ms": ms(round, 1.0),
                "sendto_ms": ms(floor, 1.0),
                "missed": round.missed,
            })
        });
        let rounds: Vec<_> = rounds.collect();
        let figures = serde_json::json!({
            "bench": "fan-out",
            "subscribers": args.subscribers,
            "all_ms": all_ms,
            "sendto_ms": sendto_ms,
            "missed": missed,
            "rounds": rounds,
        });
        println!("{figures}");
        return;
    }
    println!("{} subscribers of one service", args.subscribers);
    println!(
        "{:>5} {:>9} {:>9} {:>9} {:>10} {:>6} {:>7}",
        "round", "p50 ms", "p99 ms", "all ms", "sendto ms", "ratio", "missed"
    );
    for (n, (round, floor)) in rounds.iter().zip(floors).enumerate() {
        println!(
            "{:>5} {:>9.2} {:>9.2} {:>9.2} {:>10.2} {:>6.2} {:>7}",
            n + 1,
            ms(round, 0.5),
            ms(round, 0.99),
            ms(round, 1.0),
            ms(floor, 1.0),
            ms(round, 1.0) / ms(floor, 1.0),
            round.missed
        );
    }
}
