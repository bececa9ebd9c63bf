//! The clients of the fleet. Each has a number and one instance. When its node fails, it goes to the next one.

use anyhow::{Result, ensure};
use hdrhistogram::Histogram;
use muster_benches::grpc::{self, Client, Event};
use muster_benches::http::Connection;
use muster_benches::load::{Scenario, address_of};
use muster_benches::peers::Running;
use muster_testkit::encode;
use serde_json::json;
use std::collections::HashMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, interval, interval_at, sleep, sleep_until};

pub(super) const SUBSCRIPTIONS: usize = 5;
pub(super) const CONFIGS: usize = 100;
const INSTANCES_PER_SERVICE: usize = 20;
/// The interval of beats, and of the checks of gRPC connections. Eureka clients call six times less often.
pub(super) const BEAT_EVERY: Duration = Duration::from_secs(5);
/// The time in which all instances of a service are replaced, and that which one of them is away.
const ROLLOUT: Duration = Duration::from_secs(60);
const AWAY: Duration = Duration::from_secs(1);
/// After this time all nodes must list an acknowledged instance.
const COPIED_US: u64 = 2_000_000;
const RECONNECT_AFTER: Duration = Duration::from_millis(100);

/// What the clients share.
pub(super) struct World {
    pub(super) http: Vec<SocketAddr>,
    grpc: Vec<SocketAddr>,
    /// The clients with lower numbers use gRPC.
    grpc_clients: usize,
    pub(super) services: usize,
    begun: Instant,
    /// For each client, when its instance was acknowledged. 0 while it has none.
    registered_us: Vec<AtomicU64>,
    /// Whether pushes and beats count. They do not during the start and the restart.
    pub(super) counts: AtomicBool,
    /// From the registration of an instance to each subscriber, in microseconds.
    delays: Mutex<Histogram<u64>>,
    pub(super) pushes: AtomicU64,
    pub(super) beats: AtomicU64,
    pub(super) notices: AtomicU64,
    pub(super) reconnects: AtomicU64,
    pub(super) audited: AtomicU64,
    /// How often a list or a beat did not find a living instance.
    pub(super) missing: AtomicU64,
}

pub(super) fn name(service: usize) -> String {
    format!("fleet-{service}")
}

/// Spreads consecutive numbers evenly between 0 and 1, by the golden ratio.
fn spread(number: usize) -> f64 {
    (number as f64 * 0.618_033_988_749_895).fract()
}

impl World {
    pub(super) fn new(running: &Running, grpc_clients: usize, clients: usize) -> Self {
        Self {
            http: running.http.clone(),
            grpc: running.grpc.clone(),
            grpc_clients,
            services: clients / INSTANCES_PER_SERVICE,
            begun: Instant::now(),
            registered_us: (0..clients).map(|_| AtomicU64::new(0)).collect(),
            counts: AtomicBool::new(false),
            delays: Mutex::new(Histogram::new_with_bounds(1, 600_000_000, 3).expect("valid bounds")),
            pushes: AtomicU64::new(0),
            beats: AtomicU64::new(0),
            notices: AtomicU64::new(0),
            reconnects: AtomicU64::new(0),
            audited: AtomicU64::new(0),
            missing: AtomicU64::new(0),
        }
    }

    pub(super) fn clients(&self) -> usize {
        self.registered_us.len()
    }

    /// In the whole fleet, the largest service has 1,700 instances and the smallest 10.
    pub(super) fn service_of(&self, number: usize) -> usize {
        (spread(number).powi(2) * self.services as f64) as usize
    }

    /// They have connections of their own, so that no beat of Nacos waits for one of their long lists.
    pub(super) fn is_eureka(&self, number: usize) -> bool {
        number >= self.grpc_clients && (number / super::BEATS_PER_CONNECTION).is_multiple_of(10)
    }

    /// Returns when the instance of a client was registered, if all nodes must list it.
    pub(super) fn living_since(&self, number: usize) -> Option<u64> {
        Some(self.registered_us[number].load(Relaxed)).filter(|since| *since > 0 && since + COPIED_US < self.now_us())
    }

    pub(super) fn delays(&self) -> MutexGuard<'_, Histogram<u64>> {
        self.delays.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now_us(&self) -> u64 {
        self.begun.elapsed().as_micros() as u64
    }

    fn count(&self, counter: &AtomicU64) {
        counter.fetch_add(self.counts.load(Relaxed).into(), Relaxed);
    }

    /// Records an acknowledged registration. A repeated one keeps the time of the first.
    fn registered(&self, number: usize) {
        let _ = self.registered_us[number].compare_exchange(0, self.now_us(), Relaxed, Relaxed);
    }
}

/// Sends the beats of these clients on one connection. Eureka clients also fetch what has changed.
pub(super) async fn beat(world: Arc<World>, numbers: Range<usize>) -> Result<()> {
    let (mut node, mut connection) = (numbers.start / numbers.len(), None);
    let mut ticks = interval(BEAT_EVERY / numbers.len() as u32);
    let changes = crate::fetch::request("apps/delta");
    for (turn, number) in numbers.clone().cycle().enumerate() {
        ticks.tick().await;
        let (is_eureka, is_new) = (world.is_eureka(number), world.registered_us[number].load(Relaxed) == 0);
        if is_eureka && !is_new && !(turn / numbers.len() + number).is_multiple_of(6) {
            continue;
        }
        let scenario = if is_eureka { Scenario::Renew } else { Scenario::Beat };
        let service = name(world.service_of(number));
        let request = match is_new {
            true => scenario.registration(&service, number as u64),
            false => scenario.request(&service, number as u64),
        };
        let is_unknown = loop {
            let server = world.http[node % world.http.len()];
            let call = async {
                let mut open = match connection.take() {
                    Some(open) => open,
                    None => Connection::open(server).await?,
                };
                let status = open.exchange(&request).await?;
                ensure!(matches!(status, 200 | 204 | 404), "{status}");
                let is_unknown = status == 404 || open.has_received(r#""code":20404"#);
                if is_eureka && !is_new {
                    ensure!(open.exchange(changes.as_bytes()).await? == 200, "no changes");
                }
                Ok((open, is_unknown))
            };
            if let Ok((open, is_unknown)) = call.await {
                connection = Some(open);
                break is_unknown;
            }
            node += 1;
            sleep(RECONNECT_AFTER).await;
        };
        world.count(&world.beats);
        if is_unknown {
            world.missing.fetch_add(1, Relaxed);
            world.registered_us[number].store(0, Relaxed);
        } else {
            world.registered(number);
        }
    }
    Ok(())
}

/// A gRPC client.
struct Member {
    world: Arc<World>,
    number: usize,
    /// The time in the metadata of its instance. `None` while the instance is away.
    born_us: Option<u64>,
    /// When the instance leaves or arrives.
    changes_at: Instant,
    period: Duration,
}

/// Runs a gRPC client whose instance is replaced once in each `period`.
pub(super) async fn connect(world: Arc<World>, number: usize, period: Duration) -> Result<()> {
    let in_rollout = ROLLOUT.mul_f64(number as f64 / world.grpc_clients as f64);
    let phase = period.mul_f64(spread(world.service_of(number))) + in_rollout;
    let phase = Duration::from_secs_f64(phase.as_secs_f64() % period.as_secs_f64());
    let mut member = Member {
        born_us: Some(world.now_us()),
        changes_at: Instant::now() + phase,
        world,
        number,
        period,
    };
    for node in number.. {
        let ended = member.session(node).await;
        if let (Err(error), 0) = (ended, member.world.reconnects.fetch_add(1, Relaxed) % 1_000) {
            eprintln!("client {number} connects again: {error:#}");
        }
        sleep(RECONNECT_AFTER).await;
    }
    Ok(())
}

impl Member {
    async fn session(&mut self, node: usize) -> Result<()> {
        let (world, number) = (self.world.clone(), self.number);
        // One address has too few ports.
        let from = Ipv4Addr::new(127, 0, 1, 1 + (number % 250) as u8);
        let mut client = Client::connect(world.grpc[node % world.grpc.len()], Some(from.into())).await?;
        let mut registration = self.publish(&mut client)?;
        let mut seen_us = HashMap::new();
        for k in 0..SUBSCRIPTIONS {
            let service = name((number * SUBSCRIPTIONS + k) % world.services);
            client.ask(&grpc::subscribe_request(&service))?;
            seen_us.insert(service, world.now_us());
        }
        let config = json!({"dataId": name(number / 10 % CONFIGS), "group": "fleet", "tenant": "", "md5": ""});
        if number.is_multiple_of(10) {
            let listen = json!({"listen": true, "configListenContexts": [config]});
            client.ask(&encode("ConfigBatchListenRequest", listen.to_string()))?;
        }
        let mut checks = interval_at(Instant::now() + BEAT_EVERY, BEAT_EVERY);
        let mut query = None;
        loop {
            tokio::select! {
                event = client.next() => match event? {
                    Event::Answered { request, ok } => {
                        ensure!(ok || Some(request) == query, "refused");
                        if Some(request) == registration {
                            world.registered(number);
                        }
                    }
                    Event::Push(message) => {
                        if let Some(ack) = grpc::push_ack(&message) {
                            client.answer(&ack);
                        }
                        if grpc::text_of(&message, "dataId").is_some() {
                            world.count(&world.notices);
                            query = Some(client.ask(&encode("ConfigQueryRequest", config.to_string()))?);
                        } else if let Some(seen_us) = grpc::text_of(&message, "name").and_then(|name| seen_us.get_mut(name)) {
                            self.pushed(&message, seen_us);
                        }
                    }
                },
                _ = checks.tick() => {
                    client.ask(&grpc::health_request())?;
                }
                () = sleep_until(self.changes_at) => {
                    let leaves = self.born_us.is_some();
                    self.born_us = (!leaves).then(|| world.now_us());
                    self.changes_at += if leaves { AWAY } else { self.period - AWAY };
                    world.registered_us[number].store(0, Relaxed);
                    registration = self.publish(&mut client)?;
                }
            }
        }
    }

    /// Registers the instance and returns the request, or removes it if it is away.
    fn publish(&self, client: &mut Client) -> Result<Option<u32>> {
        let (service, ip) = (name(self.world.service_of(self.number)), address_of(self.number as u64));
        let Some(born_us) = self.born_us else {
            return client
                .ask(&grpc::deregister_request(&service, &ip, 8_080))
                .map(|_| None);
        };
        let metadata = json!({"born": born_us.to_string(), "zone": "a", "version": "1.0.0"});
        client
            .ask(&grpc::register_request(&service, &ip, 8_080, &metadata))
            .map(Some)
    }

    /// Records the delay of each instance in a list that is newer than those before.
    fn pushed(&self, list: &[u8], seen_us: &mut u64) {
        let (world, now_us, before_us) = (&self.world, self.world.now_us(), *seen_us);
        world.count(&world.pushes);
        let born = |at| grpc::text_of(&list[at..], "born")?.parse::<u64>().ok();
        let all = memchr::memmem::find_iter(list, br#""born":"#).filter_map(born);
        for born_us in all.filter(|born_us| *born_us > before_us) {
            *seen_us = born_us.max(*seen_us);
            if world.counts.load(Relaxed) {
                world.delays().saturating_record(now_us.saturating_sub(born_us));
            }
        }
    }
}
