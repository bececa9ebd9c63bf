//! The subscribers of a deployment. Each notes when it learns of a change, and counts the bytes that it receives.

use anyhow::{Context, Result, bail, ensure};
use futures_util::StreamExt;
use muster_benches::grpc::{self, Client, Event};
use muster_benches::http::Connection;
use muster_benches::push::{Http, now, read_datagram};
use muster_benches::usage::Usage;
use muster_sdk::Naming;
use muster_testkit::SDK_OFFSET;
use std::io::{BufRead, BufReader};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::task::JoinSet;

/// The port of instance number 0.
pub(super) const FIRST_PORT: u16 = 10_000;

/// The names of the services.
#[derive(Clone)]
pub(super) struct Services {
    pub(super) large: String,
    pub(super) small: String,
}

/// Clients of other protocols.
#[derive(Clone, Copy, clap::ValueEnum)]
pub(super) enum Also {
    /// A 1.x client that gets datagrams.
    Udp,
    /// Eureka clients that together ask for changes 20 times a second, as 600 of them do.
    Eureka,
}

/// What a subscriber has received.
#[derive(Default)]
struct Heard {
    bytes: AtomicU64,
    /// For each list of the large service, the number of instances that have left.
    large: Mutex<Vec<(usize, Instant)>>,
    /// For each list of the small service, the number of its changes.
    small: Mutex<Vec<(usize, Instant)>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Heard {
    /// Notes a list of the large service. Instances leave in the order of their ports.
    fn lowest_port(&self, port: u16) {
        lock(&self.large).push((port.saturating_sub(FIRST_PORT).into(), now()));
    }
}

#[derive(Clone, Copy, Default)]
pub(super) struct Used {
    pub(super) bytes: u64,
    /// Only for a subscriber that is a process of its own.
    pub(super) cpu_ticks: Option<u64>,
}

pub(super) struct Subscriber {
    pub(super) kind: &'static str,
    /// What it has used from [`Subscriber::begin`] to [`Subscriber::end`].
    pub(super) used: Used,
    /// It counts bytes, and does not look at the instances.
    counts_only: bool,
    heard: Arc<Heard>,
    tasks: JoinSet<Result<()>>,
    process: Option<(Child, TempDir)>,
}

impl Drop for Subscriber {
    fn drop(&mut self) {
        if let Some((process, _)) = &mut self.process {
            // Nothing can be done if this fails.
            let _ = process.kill().and_then(|()| process.wait());
        }
    }
}

impl Subscriber {
    fn new(kind: &'static str) -> Self {
        Self {
            kind,
            used: Used::default(),
            counts_only: false,
            heard: Arc::default(),
            tasks: JoinSet::new(),
            process: None,
        }
    }

    /// Starts a client that introduces itself as Java's, and searches the lists without parsing them.
    pub(super) async fn light(server: SocketAddr, services: &Services) -> Result<Self> {
        let (mut subscriber, client) = (Self::new("light"), Client::connect(server, None).await?);
        subscriber
            .tasks
            .spawn(listen(client, services.clone(), subscriber.heard.clone()));
        Ok(subscriber)
    }

    pub(super) async fn sdk(server: SocketAddr, services: &Services) -> Result<Self> {
        let mut subscriber = Self::new("sdk");
        let naming = Naming::new([subscriber.relay(server).await?])?;
        let (heard, service) = (subscriber.heard.clone(), services.large.clone());
        subscriber.tasks.spawn(async move {
            let mut lists = naming.lists(service).await?;
            while let Some(list) = lists.next().await {
                if let Some(port) = list.iter().map(|one| one.port).min() {
                    heard.lowest_port(port);
                }
            }
            bail!("the lists have ended")
        });
        Ok(subscriber)
    }

    pub(super) fn also(also: Also, server: SocketAddr, services: &Services) -> Self {
        let mut subscriber = Self::new(if matches!(also, Also::Udp) { "udp" } else { "eureka" });
        let (heard, service) = (subscriber.heard.clone(), services.large.clone());
        subscriber.counts_only = true;
        match also {
            Also::Udp => subscriber.tasks.spawn(receive_datagrams(server, service, heard)),
            Also::Eureka => subscriber.tasks.spawn(fetch_changes(server, heard)),
        };
        subscriber
    }

    pub(super) async fn java(server: SocketAddr, services: &Services, jars: &Path) -> Result<Self> {
        let (mut subscriber, home) = (Self::new("java"), tempfile::tempdir()?);
        let source = home.path().join("Subscriber.java");
        std::fs::write(&source, include_str!("../../../../java/Subscriber.java"))?;
        let jars = jars.canonicalize().with_context(|| jars.display().to_string())?;
        let address = subscriber.relay(server).await?;
        let mut process = Command::new("java")
            .arg(format!("-Duser.home={}", home.path().display()))
            .arg("-cp")
            .args([jars.join("*"), source])
            .args([&address, &services.large])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .context("java")?;
        let (output, heard) = (
            process.stdout.take().context("the output of java")?,
            subscriber.heard.clone(),
        );
        subscriber.process = Some((process, home));
        subscriber.tasks.spawn_blocking(move || {
            for line in BufReader::new(output).lines() {
                if let Some(port) = line?.strip_prefix("lowest port ") {
                    heard.lowest_port(port.parse()?);
                }
            }
            bail!("java has ended")
        });
        Ok(subscriber)
    }

    /// Passes connections on to the gRPC port of a server, and counts what it sends. Returns the main address for a client.
    async fn relay(&mut self, server: SocketAddr) -> Result<String> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let (port, heard) = (listener.local_addr()?.port(), self.heard.clone());
        self.tasks.spawn(async move {
            let mut connections = JoinSet::new();
            loop {
                connections.spawn(pass_on(listener.accept().await?.0, server, heard.clone()));
            }
        });
        Ok(format!("127.0.0.1:{}", port - SDK_OFFSET))
    }

    fn used_so_far(&self) -> Result<Used> {
        let usage = self.process.as_ref().map(|(process, _)| Usage::of(&[process.id()]));
        Ok(Used {
            bytes: self.heard.bytes.load(Ordering::Relaxed),
            cpu_ticks: usage.transpose()?.map(|usage| usage.cpu_ticks),
        })
    }

    pub(super) fn begin(&mut self) -> Result<()> {
        self.used = self.used_so_far()?;
        Ok(())
    }

    pub(super) fn end(&mut self) -> Result<()> {
        let (before, after) = (self.used, self.used_so_far()?);
        self.used = Used {
            bytes: after.bytes - before.bytes,
            cpu_ticks: after
                .cpu_ticks
                .zip(before.cpu_ticks)
                .map(|(after, before)| after - before),
        };
        Ok(())
    }

    /// Whether it has a list without the first `removed` instances, and with the next one.
    pub(super) fn knows(&mut self, removed: u16) -> Result<bool> {
        if let Some(ended) = self.tasks.try_join_next() {
            ended?.with_context(|| format!("the {} subscriber", self.kind))?;
        }
        Ok(self.counts_only
            || lock(&self.heard.large)
                .last()
                .is_some_and(|(left, _)| *left == usize::from(removed)))
    }

    /// Returns the time that each removal took to arrive, and each change of the small service.
    pub(super) fn delays(&self, removed: &[Instant], small_changed: &[Instant]) -> (Vec<Duration>, Vec<Duration>) {
        let delays = |changed: &[Instant], heard: &[(usize, Instant)]| {
            let delay = |(number, sent): (usize, &Instant)| {
                let (_, at) = heard.iter().find(|(changes, at)| *changes > number && at >= sent)?;
                Some(*at - *sent)
            };
            changed.iter().enumerate().filter_map(delay).collect()
        };
        let Heard { large, small, .. } = &*self.heard;
        (delays(removed, &lock(large)), delays(small_changed, &lock(small)))
    }
}

async fn listen(mut client: Client, services: Services, heard: Arc<Heard>) -> Result<()> {
    for service in [&services.large, &services.small] {
        client.ask(&grpc::subscribe_request(service))?;
    }
    let mut lowest = FIRST_PORT;
    loop {
        let message = match client.next().await? {
            Event::Push(message) => message,
            Event::Answered { ok, .. } => {
                ensure!(ok, "a subscription was refused");
                continue;
            }
        };
        heard.bytes.fetch_add(message.len() as u64, Ordering::Relaxed);
        if let Some(ack) = grpc::push_ack(&message) {
            client.answer(&ack);
        }
        let contains = |text: &str| grpc::find(&message, text.as_bytes()).is_some();
        if contains(&services.large) && contains(r#""port":"#) {
            let is_listed = |port: &u16| contains(&format!(r#""port":{port},"#));
            lowest = (lowest..=u16::MAX)
                .find(is_listed)
                .context("a list has only instances that had left")?;
            heard.lowest_port(lowest);
        } else if let Some(n) = grpc::change_of(&message) {
            lock(&heard.small).push((n as usize + 1, now()));
        }
    }
}

async fn receive_datagrams(server: SocketAddr, service: String, heard: Arc<Heard>) -> Result<()> {
    let (socket, mut datagram) = (UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await?, vec![0; 65_536]);
    Http::connect(server)?.subscribe(&service, socket.local_addr()?)?;
    loop {
        let (length, from) = socket.recv_from(&mut datagram).await?;
        heard.bytes.fetch_add(length as u64, Ordering::Relaxed);
        socket
            .send_to(read_datagram(&datagram[..length])?.ack.as_bytes(), from)
            .await?;
    }
}

async fn fetch_changes(server: SocketAddr, heard: Arc<Heard>) -> Result<()> {
    let mut connection = Connection::open(server).await?;
    let mut ticks = tokio::time::interval(Duration::from_millis(50));
    loop {
        ticks.tick().await;
        let status = connection
            .exchange(crate::fetch::request("apps/delta").as_bytes())
            .await?;
        ensure!(status == 200, "the changes were answered {status}");
        heard.bytes.fetch_add(connection.received() as u64, Ordering::Relaxed);
    }
}

async fn pass_on(mut client: TcpStream, server: SocketAddr, heard: Arc<Heard>) -> std::io::Result<()> {
    let mut server = TcpStream::connect(server).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let ((mut from_client, mut to_client), (mut from_server, mut to_server)) = (client.split(), server.split());
    let counting = async {
        let mut buffer = vec![0; 256 * 1_024];
        while let read @ 1.. = from_server.read(&mut buffer).await? {
            heard.bytes.fetch_add(read as u64, Ordering::Relaxed);
            to_client.write_all(&buffer[..read]).await?;
        }
        Ok(())
    };
    tokio::select! {
        counted = counting => counted,
        copied = tokio::io::copy(&mut from_client, &mut to_server) => copied.map(drop),
    }
}
