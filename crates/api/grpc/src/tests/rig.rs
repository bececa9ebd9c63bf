//! A gRPC server on loopback with stores in memory and the real push service.

use super::client::{Client, Socket};
use crate::{Config, Connections, GrpcServer};
use muster_auth::{Auth, Mode};
use muster_model::{ConnectionId, Kind, Principal};
use muster_naming::testing::{Parts, Testbed, instance, service, without_majority};
use muster_net::connections::{ConnectionInfo, ConnectionList};
use muster_net::main_port::ServeGrpc;
use muster_push::{Push, SubscriptionInfo, SubscriptionKey, Target};
use muster_runtime::{Clock, Shutdown, SourceShare, TaskKind, Tasks};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

pub(super) const MESSAGE_BYTES_MAX: usize = 300_000;
pub(super) const CONNECTIONS_MAX: usize = 40;

/// A running server. The stores live as long as this value.
pub(super) struct Rig {
    pub(super) bed: Testbed,
    pub(super) connections: Connections,
    pub(super) address: SocketAddr,
    /// Takes over a connection as from the main port.
    pub(super) serve: ServeGrpc,
    pub(super) shutdown: Shutdown,
    pub(super) tasks: Tasks,
}

impl Rig {
    pub(super) async fn open() -> Self {
        let rig = Self::closed().await;
        rig.begin();
        rig
    }

    /// Starts a server that has no backend yet.
    pub(super) async fn closed() -> Self {
        Self::with(|_| {}).await
    }

    /// Starts a node that loses its majority now.
    pub(super) async fn without_majority(change: impl FnOnce(&mut Config)) -> Self {
        let clock = Clock::system();
        let parts = Parts {
            membership: Some(without_majority(clock.now(), &clock)),
            ..Parts::default()
        };
        let rig = Self::start(parts, change).await;
        rig.begin();
        rig
    }

    pub(super) async fn with(change: impl FnOnce(&mut Config)) -> Self {
        Self::start(Parts::default(), change).await
    }

    async fn start(parts: Parts, change: impl FnOnce(&mut Config)) -> Self {
        let clock = Clock::system();
        let mut config = Config {
            listen: "127.0.0.1:0".parse().unwrap(),
            connections_max: CONNECTIONS_MAX,
            source_share: SourceShare::default(),
            message_bytes_max: MESSAGE_BYTES_MAX,
            write_timeout: Duration::from_secs(3),
            move_timeout: Duration::from_secs(10),
            tls: None,
        };
        change(&mut config);
        let tasks = Tasks::new(Shutdown::new());
        let server = GrpcServer::bind(config, clock.clone(), &tasks).await.unwrap();
        let (address, connections) = (server.local_addr(), server.connections());
        let (sink, push_clock) = (Arc::new(connections.clone()), clock.clone());
        let bed = Testbed::start_with(Parts {
            clock,
            push: Some(Box::new(move |changes, tasks| {
                Push::start(
                    muster_push::Config::default(),
                    Arc::new(changes),
                    sink,
                    push_clock,
                    tasks,
                )
            })),
            ..parts
        });
        let (serve, shutdown) = (server.share_port(address), Shutdown::new());
        let running = server.run(shutdown.clone(), Duration::from_secs(5));
        tasks.spawn("grpc", TaskKind::Contained, running);
        Self {
            bed,
            connections,
            address,
            serve,
            shutdown,
            tasks,
        }
    }

    pub(super) fn begin(&self) {
        self.begin_with(Mode::Open);
    }

    pub(super) fn begin_with(&self, mode: Mode) -> Auth {
        self.begin_with_access(muster_auth::Config {
            mode,
            ..muster_auth::Config::default()
        })
    }

    pub(super) fn begin_with_access(&self, config: muster_auth::Config) -> Auth {
        let push = self.bed.naming.push().clone();
        let bed = &self.bed;
        let configs = muster_config::testing::store(bed.naming.rights(), &bed.persistent, &bed.clock, &bed.tasks);
        let auth = Auth::start(
            config,
            self.bed.persistent.clone(),
            self.bed.clock.clone(),
            &self.bed.tasks,
        )
        .unwrap();
        self.connections
            .open(self.bed.naming.clone(), push.clone(), configs, auth.clone());
        push.open();
        auth
    }

    pub(super) async fn connect(&self) -> Client {
        Client::connect(self.address, Socket::Plain).await
    }

    /// Connects a client as the Java client does.
    pub(super) async fn java(&self) -> (Client, super::client::Stream, ConnectionInfo) {
        let mut client = self.connect().await;
        let check = client
            .call("ServerCheckRequest", r#"{"headers":{},"module":"internal"}"#)
            .await;
        let name = check.text("connectionId");
        let mut stream = client.open().await.unwrap();
        stream.say("ConnectionSetupRequest", super::client::JAVA_SETUP).await;
        let (ack, _) = stream.next().await.unwrap();
        assert_eq!(ack, "SetupAckRequest");
        let info = self.connections.find(&name).unwrap();
        (client, stream, info)
    }

    /// Connects a client as Nacos's SDK for Rust does. It gets no ack of its setup.
    pub(super) async fn rust(&self) -> (Client, super::client::Stream, ConnectionInfo) {
        let mut client = self.connect().await;
        let name = client.call("ServerCheckRequest", "{}").await.text("connectionId");
        let stream = client.set_up(super::client::RUST_SETUP).await;
        self.until("registered", |rig| rig.connections.find(&name).is_some())
            .await;
        let info = self.connections.find(&name).unwrap();
        (client, stream, info)
    }

    /// Registers instances of a connection.
    pub(super) fn publish(&self, connection: ConnectionId, name: &str, addresses: &[&str]) {
        let instances = addresses
            .iter()
            .map(|address| instance(address, Kind::Ephemeral))
            .collect();
        self.bed
            .naming
            .publish(&self.bed.context(), connection, &service(name), instances)
            .unwrap();
    }

    pub(super) fn subscribe(&self, connection: &ConnectionInfo, name: &str) {
        let key = SubscriptionKey {
            service: service(name),
            clusters: "".into(),
            target: Target::Connection {
                id: connection.id,
                peer: connection.peer,
            },
        };
        let info = SubscriptionInfo {
            agent: "".into(),
            app: "".into(),
            principal: Principal::Anonymous,
            datagram_bytes_max: usize::MAX,
            reads_answer_first: false,
            delays_beat_after_change: false,
            fetches_gzip: false,
            takes_deltas: false,
            keeps_own_list: false,
            earliest_ms: 0,
            reported_ip: None,
            source: std::net::Ipv4Addr::LOCALHOST.into(),
        };
        self.bed.naming.subscribe(&self.bed.context(), key, info).unwrap();
    }

    pub(super) fn listed(&self, name: &str) -> usize {
        self.bed.snapshot(&service(name)).instances.len()
    }

    /// Waits until the server's state fulfils a condition.
    pub(super) async fn until(&self, what: &str, holds: impl Fn(&Self) -> bool) {
        for _ in 0..100_000 {
            if holds(self) {
                return;
            }
            tokio::task::yield_now().await;
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        panic!("never: {what}");
    }

    /// Like [`Rig::until`], but the time does not advance.
    pub(super) async fn until_still(&self, what: &str, holds: impl Fn(&Self) -> bool) {
        for _ in 0..1_000_000 {
            if holds(self) {
                return;
            }
            tokio::task::yield_now().await;
        }
        panic!("never: {what}");
    }

    /// Checks that another client is served as usual.
    pub(super) async fn serves(&self) {
        let (mut client, _stream, _) = self.java().await;
        let health = client.call("HealthCheckRequest", "{}").await;
        assert_eq!(health.name, "HealthCheckResponse");
    }
}

/// Stops the time completely. tokio's paused time advances whenever all tasks wait, even while the kernel still delivers bytes.
pub(super) struct StillTime {
    _blocks: std::sync::mpsc::Sender<()>,
}

impl StillTime {
    pub(super) fn begin() -> Self {
        tokio::time::pause();
        let (blocks, ended) = std::sync::mpsc::channel::<()>();
        // tokio does not advance the paused time while a blocking task runs.
        #[allow(clippy::disallowed_methods, reason = "never waited for")]
        drop(tokio::task::spawn_blocking(move || ended.recv()));
        Self { _blocks: blocks }
    }

    pub(super) async fn pass(&self, time: Duration) {
        tokio::time::advance(time).await;
    }
}

impl Drop for StillTime {
    fn drop(&mut self) {
        tokio::time::resume();
    }
}

impl Drop for Rig {
    fn drop(&mut self) {
        self.shutdown.begin();
        self.tasks.shutdown().begin();
    }
}
