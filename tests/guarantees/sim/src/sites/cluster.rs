//! The nodes of the sites, and the network between the sites.

use crate::world::assembly::settings;
use bytes::Bytes;
use futures_util::future::{BoxFuture, join_all};
use futures_util::{StreamExt, stream};
use muster_auth::Credentials;
use muster_model::{Access, Member, MemberId, ServiceKey};
use muster_naming::Context;
use muster_operations::{Operations, Polling};
use muster_push::{Delivery, SendOutcome, Sink};
use muster_runtime::{Clock, Shutdown, Tasks};
use muster_server::core::{Core, World};
use muster_server::settings::AccessMode;
use muster_sites::{Response, Sites};
use muster_storage::testing::FaultyDisk;
use muster_transport::memory::Network;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::time::sleep;

pub(super) const NAMES: [&str; 3] = ["east", "north", "west"];
pub(super) const EAST: usize = 0;
pub(super) const NORTH: usize = 1;
pub(super) const WEST: usize = 2;
/// Less than at the other sites.
pub(super) const WEST_CONTENT_BYTES_MAX: usize = 200_000;

/// A site, and a member of it.
pub(super) type Place = (usize, u64);

pub(super) fn places(site: usize) -> impl Iterator<Item = Place> {
    (1..=if site == NORTH { 1 } else { 3 }).map(move |id| (site, id))
}

pub(super) fn address((site, id): Place) -> String {
    format!("127.9.{site}.{id}:8848")
}

pub(super) struct Node {
    pub(super) core: Core,
    pub(super) sites: Sites,
    tasks: Tasks,
    pub(super) operations: Arc<Operations>,
}

/// The state of the link between `east` and `west`.
#[derive(Clone, Copy, PartialEq, Default)]
pub(super) enum Weather {
    #[default]
    Calm,
    Slow,
    Cut,
    /// Only for the first node of `west`.
    ReaderCut,
    /// Only for its third node.
    ThirdCut,
    /// `east` answers everything with this status and body.
    Answers(u16, &'static str),
    /// Its answers never end.
    Endless,
    /// A load balancer gives each request for instances to the next node of `east`.
    Balancer,
}

pub(super) struct Clusters {
    pub(super) clock: Clock,
    pub(super) networks: [Network; 3],
    pub(super) disks: Mutex<BTreeMap<Place, FaultyDisk>>,
    /// Those that serve clients.
    pub(super) nodes: Mutex<BTreeMap<Place, Arc<Node>>>,
    pub(super) weather: Mutex<Weather>,
    /// What the nodes have sent to subscribers.
    pub(super) sent: Arc<Mutex<Vec<(Place, Sent)>>>,
}

pub(super) enum Sent {
    List(Delivery),
    Probe(SocketAddr, u64),
}

struct Outbox(Place, Arc<Mutex<Vec<(Place, Sent)>>>);

impl Sink for Outbox {
    fn deliver(&self, delivery: &Delivery) -> SendOutcome {
        self.1.lock().push((self.0, Sent::List(delivery.clone())));
        SendOutcome::sent(0)
    }

    fn probe(&self, address: SocketAddr, token: u64) {
        self.1.lock().push((self.0, Sent::Probe(address, token)));
    }
}

/// The service `eureka` has Eureka clients at `west`.
struct Pollers(usize);

impl Polling for Pollers {
    fn lag_of(&self, service: &ServiceKey, _: Instant) -> Option<Duration> {
        (self.0 == WEST && service.name().as_str() == "eureka").then_some(Duration::ZERO)
    }

    fn may_cache(&self, _: Instant) -> bool {
        true
    }

    fn show_changes_of(&self, _: &ServiceKey) {}
}

impl Clusters {
    pub(super) fn context(&self) -> Context {
        Context::unrestricted(self.clock.now(), self.clock.now() + Duration::from_secs(20))
    }

    /// Returns when the node serves clients.
    pub(super) async fn start(self: &Arc<Self>, place: Place) {
        let member = |place: Place| Member {
            id: MemberId(place.1),
            client_address: address(place),
            peer_address: address(place).replace("8848", "9849"),
        };
        let members: Vec<_> = places(place.0).map(member).collect();
        let mut settings = settings(&member(place), &members).expect("the settings are right");
        settings.access.mode = Some(AccessMode::Enforced);
        if place.0 == WEST {
            settings.config_store.content_bytes_max = WEST_CONTENT_BYTES_MAX;
            settings.config_store.history_bytes_max = 10 * WEST_CONTENT_BYTES_MAX;
        }
        // A copy of a disk has no tables, so its log must be whole.
        settings.raft.snapshot_every_entries = 100_000;
        let disk = self
            .disks
            .lock()
            .entry(place)
            .or_insert_with(|| FaultyDisk::new(place.1))
            .mount();
        let (tasks, transport) = (
            Tasks::new(Shutdown::new()),
            self.networks[place.0].join(MemberId(place.1)),
        );
        let world = World {
            disk: Arc::new(disk.clone()),
            tables: Arc::new(disk),
            transport: transport.clone(),
            clock: self.clock.clone(),
            sink: Arc::new(Outbox(place, self.sent.clone())),
            connections: None,
            tasks: tasks.clone(),
            peer_tasks: tasks.clone(),
        };
        let core = Core::start(&settings, world).await.expect("the node starts");
        let loaded = core.loaded(Duration::from_millis(settings.leader_wait_ms)).await;
        let sites = Sites::open(
            core.site_parts(
                transport.clone(),
                Arc::new(Wire(self.clone(), place, AtomicU64::new(0))),
            ),
            &tasks,
        )
        .await;
        let operations = Arc::new(Operations::new(muster_operations::Parts {
            clock: self.clock.clone(),
            version: String::new(),
            transport,
            naming: core.naming.clone(),
            configs: core.configs.clone(),
            polling: Arc::new(Pollers(place.0)),
            dns: None,
            balancer: None,
            // The drains with such callers name a time.
            caller_cache: Duration::ZERO,
        }));
        if core.consensus.founding_level().is_none() {
            operations.lost_clients.note_restart(self.clock.now());
        }
        muster_operations::peers::serve(&operations);
        sites.attach(&operations);
        loaded.open();
        self.nodes.lock().insert(
            place,
            Arc::new(Node {
                core,
                sites,
                tasks,
                operations,
            }),
        );
    }

    pub(super) async fn kill(&self, place: Place) {
        let node = self.nodes.lock().remove(&place).expect("it runs");
        self.networks[place.0].leave(MemberId(place.1));
        self.disks.lock()[&place].kill_process();
        node.tasks.shutdown().begin();
        node.core.consensus.stop().await;
    }

    pub(super) async fn start_site(self: &Arc<Self>, site: usize) {
        join_all(places(site).map(|place| self.start(place))).await;
    }

    pub(super) async fn kill_site(&self, site: usize) {
        join_all(places(site).map(|place| self.kill(place))).await;
    }
}

/// The way from one node to the other sites, and the turn of the load balancer.
struct Wire(Arc<Clusters>, Place, AtomicU64);

impl Wire {
    /// Takes as long as a message, which is for ever during a cut.
    async fn travel(&self, to: Place) -> Weather {
        let weather = if [self.1.0, to.0].contains(&NORTH) {
            Weather::Calm
        } else {
            *self.0.weather.lock()
        };
        if matches!(
            (weather, self.1),
            (Weather::Cut, _) | (Weather::ReaderCut, (WEST, 1)) | (Weather::ThirdCut, (WEST, 3))
        ) {
            std::future::pending::<()>().await;
        }
        sleep(Duration::from_millis(if weather == Weather::Slow { 900 } else { 40 })).await;
        weather
    }

    async fn answer(&self, node: &Node, login: Option<&str>, request: &str) -> (u16, Bytes) {
        let (context, (user, password)) = (
            self.0.context(),
            login.and_then(|it| it.split_once(':')).unwrap_or_default(),
        );
        let Ok(caller) = node
            .core
            .auth
            .caller(
                Credentials::Password { user, password },
                context.source,
                context.deadline,
            )
            .await
        else {
            return (403, Bytes::new());
        };
        match node
            .sites
            .feed(
                &Context {
                    caller,
                    access: Access::Authenticated,
                    ..context
                },
                request,
            )
            .await
        {
            Ok(body) => (200, body),
            Err(error) => (
                409,
                serde_json::json!({"message": error.to_string()}).to_string().into(),
            ),
        }
    }
}

impl muster_sites::Network for Wire {
    fn post<'a>(
        &'a self,
        server: &'a str,
        login: Option<&'a str>,
        request: &'a str,
    ) -> BoxFuture<'a, Result<Response, String>> {
        Box::pin(async move {
            let mut to = (0..NAMES.len())
                .flat_map(places)
                .find(|place| server.contains(&address(*place)))
                .ok_or("no route")?;
            let weather = self.travel(to).await;
            if weather == Weather::Balancer && to.0 == EAST && request.contains("Instances") {
                to.1 = 1 + self.2.fetch_add(1, Ordering::Relaxed) % 3;
            }
            let node = self.0.nodes.lock().get(&to).cloned().ok_or("connection refused")?;
            let (status, body) = match weather {
                Weather::Answers(status, body) if to.0 == EAST => (status, body.into()),
                Weather::Endless if to.0 == EAST => {
                    return Ok((200, stream::repeat(Ok(vec![b' '; 1 << 20].into())).boxed()));
                }
                _ => tokio::select! {
                    biased;
                    () = node.tasks.shutdown().begun() => return Err("connection reset".to_owned()),
                    answer = self.answer(&node, login, request) => answer,
                },
            };
            self.travel(to).await;
            Ok((status, stream::iter([Ok(body)]).boxed()))
        })
    }
}
