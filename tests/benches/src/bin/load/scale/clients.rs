//! The clients that publish, change and read the instances. When its node fails or asks it to move, a client goes to the next one.

use anyhow::{Result, ensure};
use bytes::Bytes;
use muster_benches::grpc::{self, Client, Event};
use muster_benches::http::Connection;
use muster_benches::load::{Scenario, address_of};
use muster_testkit::encode;
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::{interval, sleep};

pub(super) const PER_SERVICE: u64 = 100;
pub(super) const SERVICES_PER_PUBLISHER: u64 = 10;
/// Each makes ten changes in a second.
pub(super) const CHANGERS: u64 = 20;
const PAUSE: Duration = Duration::from_millis(100);
const CHECK_EVERY: Duration = Duration::from_secs(5);

/// What the clients share.
#[derive(Default)]
pub(super) struct World {
    pub(super) http: Vec<SocketAddr>,
    pub(super) grpc: Vec<SocketAddr>,
    pub(super) services: u64,
    pub(super) changes: AtomicU64,
    pub(super) audited: AtomicU64,
    /// How often a list lacked a published instance.
    pub(super) missing: AtomicU64,
}

fn name(service: u64) -> String {
    format!("scale-{service}")
}

fn addresses(service: u64) -> impl Iterator<Item = String> {
    (service * PER_SERVICE..(service + 1) * PER_SERVICE).map(address_of)
}

fn metadata() -> Value {
    json!({"zone": "a", "version": "1.0.0"})
}

fn batch(service: u64) -> Bytes {
    let instances: Vec<_> = addresses(service)
        .map(|ip| json!({"ip": ip, "port": 8_080, "metadata": metadata()}))
        .collect();
    let request = json!({"namespace": "public", "groupName": "DEFAULT_GROUP", "serviceName": name(service),
        "type": "batchRegisterInstance", "instances": instances});
    encode("BatchInstanceRequest", request.to_string())
}

/// Publishes all instances of some services.
pub(super) async fn publish(world: Arc<World>, number: u64) {
    let services = number * SERVICES_PER_PUBLISHER..(number + 1) * SERVICES_PER_PUBLISHER;
    let batches: Vec<_> = services.map(batch).collect();
    for server in world.grpc.iter().cycle().skip(number as usize) {
        if hold(*server, &batches).await.is_err() {
            sleep(PAUSE).await;
        }
    }
}

/// Returns when the client is asked to move. As with Java's, its connection ends before it publishes again.
async fn hold(server: SocketAddr, batches: &[Bytes]) -> Result<()> {
    let mut client = Client::connect(server, None).await?;
    for batch in batches {
        ensure!(client.exchange(batch).await?, "refused");
    }
    let mut checks = interval(CHECK_EVERY);
    loop {
        tokio::select! {
            event = client.next() => match event? {
                Event::Push(message) if grpc::find(&message, b"ConnectResetRequest").is_some() => return Ok(()),
                Event::Push(message) => grpc::push_ack(&message).iter().for_each(|ack| client.answer(ack)),
                Event::Answered { ok, .. } => ensure!(ok, "refused"),
            },
            _ = checks.tick() => drop(client.ask(&grpc::health_request())?),
        }
    }
}

/// Adds an instance with a new address to one service after the other, and removes it again.
pub(super) async fn change(world: Arc<World>, number: u64) {
    sleep(PAUSE * number as u32 / CHANGERS as u32).await;
    let (mut ticks, mut turn) = (interval(PAUSE), number);
    for server in world.grpc.iter().cycle().skip(number as usize) {
        let Ok(mut client) = Client::connect(*server, None).await else {
            sleep(PAUSE).await;
            continue;
        };
        'connected: loop {
            turn += CHANGERS;
            let (service, ip) = (name(turn % world.services), address_of(turn));
            for request in [
                grpc::register_request(&service, &ip, 9_090, &metadata()),
                grpc::deregister_request(&service, &ip, 9_090),
            ] {
                ticks.tick().await;
                if client.call(&request).await.is_err() {
                    break 'connected;
                }
                world.changes.fetch_add(1, Relaxed);
            }
        }
    }
}

/// Reads ten services in a second, at the nodes in turn.
pub(super) async fn audit(world: Arc<World>) {
    for (turn, server) in (0..).zip(world.http.iter().cycle()) {
        sleep(PAUSE).await;
        // A prime, so that the services of all publishers follow each other closely.
        let service = turn * 7_919 % world.services;
        // The node may be down.
        let _ = read(&world, *server, service..service + 1).await;
    }
}

/// Counts the instances that the lists of a node lack.
pub(super) async fn read(world: &World, server: SocketAddr, services: Range<u64>) -> Result<()> {
    let mut connection = Connection::open(server).await?;
    for service in services {
        let status = connection.exchange(&Scenario::List.request(&name(service), 0)).await?;
        ensure!(status == 200, "{server} has answered {status}");
        let missing = addresses(service).filter(|ip| !connection.has_received(&format!(r#""ip":"{ip}","port":8080"#)));
        world.missing.fetch_add(missing.count() as u64, Relaxed);
        world.audited.fetch_add(PER_SERVICE, Relaxed);
    }
    Ok(())
}
