use super::*;
use crate::{Delivery, SendOutcome, Target};
use muster_model::Principal;
use muster_runtime::Shutdown;
use std::collections::{HashMap, HashSet};
use std::sync::OnceLock;

/// The sink sends nothing to this address.
const FORBIDDEN: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1)), 5_000);

/// Lists of services, set by the test.
#[derive(Default)]
struct Lists(Mutex<HashMap<ServiceKey, u64>>);

impl Lists {
    fn set(&self, service: &ServiceKey, revision: u64) {
        self.0.lock().insert(service.clone(), revision);
    }
}

impl Snapshots for Lists {
    fn newest(&self, service: &ServiceKey) -> Arc<ServiceSnapshot> {
        let revision = *self.0.lock().entry(service.clone()).or_insert(1);
        Arc::new(ServiceSnapshot::new(service.clone(), revision, []))
    }
}

/// A sink that records the deliveries.
struct Recorder {
    taken: Mutex<Vec<Delivery>>,
    outcome: Mutex<SendOutcome>,
    /// The push service, which gets the answers to probes.
    push: OnceLock<Push>,
}

impl Default for Recorder {
    fn default() -> Self {
        Self {
            taken: Mutex::default(),
            outcome: Mutex::new(SendOutcome::sent(0)),
            push: OnceLock::new(),
        }
    }
}

impl Recorder {
    fn taken(&self) -> Vec<Delivery> {
        std::mem::take(&mut self.taken.lock())
    }

    /// Sets the outcome of all following deliveries.
    fn set(&self, outcome: SendOutcome) {
        *self.outcome.lock() = outcome;
    }
}

impl Sink for Recorder {
    fn deliver(&self, delivery: &Delivery) -> SendOutcome {
        self.taken.lock().push(delivery.clone());
        *self.outcome.lock()
    }

    fn allows(&self, address: SocketAddr) -> bool {
        address != FORBIDDEN
    }

    fn probe(&self, address: SocketAddr, token: u64) {
        if address == FORBIDDEN {
            return;
        }
        self.push.get().expect("the node has started").acked(token, address);
    }
}

struct Node {
    push: Push,
    lists: Arc<Lists>,
    sink: Arc<Recorder>,
    shutdown: Shutdown,
}

fn node(config: Config) -> Node {
    let (lists, sink, shutdown) = (Arc::<Lists>::default(), Arc::<Recorder>::default(), Shutdown::new());
    let tasks = Tasks::new(shutdown.clone());
    let push = Push::start(
        config,
        lists.clone(),
        sink.clone(),
        Clock::manual(1_700_000_000_000),
        &tasks,
    );
    let _ = sink.push.set(push.clone());
    Node {
        push,
        lists,
        sink,
        shutdown,
    }
}

impl Node {
    fn poll(&self, service: &ServiceKey, target: &str) -> SubscribeOutcome {
        self.poll_for(service, Target::Udp(target.parse().unwrap()))
    }

    fn poll_for(&self, service: &ServiceKey, target: Target) -> SubscribeOutcome {
        let key = SubscriptionKey {
            service: service.clone(),
            clusters: "".into(),
            target,
        };
        let info = SubscriptionInfo {
            agent: "Nacos-Java-Client:v1.4.6".into(),
            app: "".into(),
            principal: Principal::Anonymous,
            datagram_bytes_max: 65_507,
            reads_answer_first: false,
            delays_beat_after_change: false,
            fetches_gzip: false,
            takes_deltas: false,
            keeps_own_list: false,
            earliest_ms: 0,
            reported_ip: None,
            source: std::net::Ipv4Addr::LOCALHOST.into(),
        };
        self.push.subscribe(key, info, &self.lists.newest(service))
    }

    fn subscribe(&self, service: &ServiceKey, number: u64, clusters: &str) -> SubscribeOutcome {
        let key = SubscriptionKey {
            service: service.clone(),
            clusters: clusters.into(),
            target: Target::Connection {
                id: ConnectionId(number),
                peer: SocketAddr::from(([10, 0, 0, 1], number as u16)),
            },
        };
        let info = SubscriptionInfo {
            agent: "Nacos-Java-Client:v2.4.3".into(),
            app: "".into(),
            principal: Principal::Anonymous,
            datagram_bytes_max: 0,
            reads_answer_first: false,
            delays_beat_after_change: false,
            fetches_gzip: false,
            takes_deltas: false,
            keeps_own_list: false,
            earliest_ms: 0,
            reported_ip: None,
            source: std::net::Ipv4Addr::LOCALHOST.into(),
        };
        self.push.subscribe(key, info, &self.lists.newest(service))
    }

    /// Acknowledges the deliveries.
    fn answer(&self, sent: &[Delivery]) {
        for delivery in sent {
            match delivery.key.target {
                Target::Udp(address) | Target::UdpById { named: address, .. } => {
                    self.push.acked(delivery.token, address)
                }
                Target::Connection { id, .. } => self.push.acked_by(delivery.token, id),
            }
        }
    }

    fn change(&self, service: &ServiceKey, revision: u64) {
        self.lists.set(service, revision);
        self.push.changed(service);
    }
}

/// Lets the workers run until they have nothing to do. The paused clock does not advance.
async fn let_workers_run() {
    for _ in 0..100 {
        tokio::task::yield_now().await;
    }
}

fn service(name: &str) -> ServiceKey {
    ServiceKey::parse("public", "DEFAULT_GROUP", name).unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_change_is_pushed_at_once_to_subscribers_in_every_shard() {
    let (node, a) = (node(Config::default()), service("a"));
    node.push.open();
    for host in 1..=40 {
        assert_eq!(node.poll(&a, &format!("10.0.0.{host}:5000")), SubscribeOutcome::Pushed);
    }
    let_workers_run().await;
    let before = tokio::time::Instant::now();
    node.change(&a, 2);
    let_workers_run().await;
    assert_eq!(before.elapsed(), Duration::ZERO);
    let sent = node.sink.taken();
    assert_eq!(sent.len(), 40);
    assert_eq!(node.push.counts().deliveries, 40);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_sent_before_open_or_while_disabled() {
    let (node, a) = (node(Config::default()), service("a"));
    node.poll(&a, "10.0.0.1:5000");
    node.change(&a, 2);
    let_workers_run().await;
    assert_eq!(node.sink.taken().len(), 0);
    node.push.set_enabled(false);
    node.push.open();
    let_workers_run().await;
    assert_eq!(node.sink.taken().len(), 0);
    node.push.set_enabled(true);
    let_workers_run().await;
    assert_eq!(node.sink.taken().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_lost_datagram_is_sent_again_after_a_second_and_the_ack_ends_it() {
    let (node, a) = (node(Config::default()), service("a"));
    node.push.open();
    node.poll(&a, "10.0.0.1:5000");
    tokio::time::sleep(Config::default().answer_wait).await;
    node.change(&a, 2);
    let_workers_run().await;
    let first = node.sink.taken();
    tokio::time::sleep(Duration::from_millis(1_010)).await;
    let_workers_run().await;
    let again = node.sink.taken();
    assert_eq!((first.len(), again.len()), (1, 1));
    node.push.acked(again[0].token, "10.0.0.1:5000".parse().unwrap());
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(node.sink.taken().len(), 0);
    assert_eq!(node.push.counts().acked, 1);
}

#[tokio::test(start_paused = true)]
async fn more_than_subscriptions_max_are_refused_until_some_end() {
    let config = Config {
        address_subscriptions_max: 3,
        ..Config::default()
    };
    let (node, a) = (node(config), service("a"));
    node.push.open();
    for host in 1..=3 {
        assert_eq!(node.poll(&a, &format!("10.0.0.{host}:1")), SubscribeOutcome::Pushed);
    }
    assert_eq!(node.poll(&a, "10.0.0.4:1"), SubscribeOutcome::Refused);
    assert_eq!(
        node.poll(&a, "10.0.0.3:1"),
        SubscribeOutcome::Pushed,
        "an existing subscription is renewed"
    );
    assert_eq!(
        node.subscribe(&a, 1, ""),
        SubscribeOutcome::Pushed,
        "connections have a limit of their own"
    );
    node.push.end(ConnectionId(1));
    let_workers_run().await;
    tokio::time::sleep(Duration::from_secs(91)).await;
    let_workers_run().await;
    assert_eq!(node.push.counts().subscriptions, 0);
    assert_eq!(node.push.0.shared.topics.shards_of(&a), 0);
    assert_eq!(node.poll(&a, "10.0.0.4:1"), SubscribeOutcome::Pushed);
}

#[tokio::test(start_paused = true)]
async fn an_ack_through_nat_counts() {
    let (node, a) = (node(Config::default()), service("a"));
    node.push.open();
    node.poll(&a, "10.0.0.1:5000");
    let_workers_run().await;
    node.change(&a, 2);
    let_workers_run().await;
    let sent = node.sink.taken();
    node.push.acked(sent[0].token, "192.0.2.7:61000".parse().unwrap());
    assert_eq!(node.push.counts().acked, 1);
    node.push.acked(sent[0].token + 1, "192.0.2.7:61000".parse().unwrap());
    assert_eq!(node.push.counts().acked, 1);
}

#[tokio::test(start_paused = true)]
async fn drain_sends_waiting_changes_even_after_shutdown_has_begun() {
    let (node, a) = (node(Config::default()), service("a"));
    node.push.open();
    node.poll(&a, "10.0.0.1:5000");
    let_workers_run().await;
    node.change(&a, 2);
    let_workers_run().await;
    let sent = node.sink.taken();
    node.push.acked(sent[0].token, sent[0].key.target.address());
    node.shutdown.begin();
    let_workers_run().await;
    node.change(&a, 3);
    node.push.drain(Duration::from_secs(1)).await;
    assert_eq!(node.sink.taken()[0].snapshot.revision, 3);
}

#[tokio::test(start_paused = true)]
async fn subscriptions_are_listed_by_service_with_canonical_addresses() {
    let (node, a, b) = (node(Config::default()), service("a"), service("b"));
    node.poll(&a, "[::ffff:10.0.0.1]:5000");
    node.poll(&b, "10.0.0.1:5000");
    for listed in [
        node.push.subscriptions(&|key| *key == service("a")),
        node.push.subscriptions_to(&a),
    ] {
        assert_eq!(listed.len(), 1);
        assert_eq!(listed[0].key.service, a);
        assert_eq!(listed[0].key.target, Target::Udp("10.0.0.1:5000".parse().unwrap()));
    }
}

#[tokio::test(start_paused = true)]
async fn a_connection_is_pushed_its_first_list_ten_milliseconds_after_subscribing_and_changes_at_once() {
    let (node, a) = (node(Config::default()), service("a"));
    node.push.open();
    assert_eq!(node.subscribe(&a, 1, ""), SubscribeOutcome::Pushed);
    tokio::time::sleep(Duration::from_millis(8)).await;
    let_workers_run().await;
    assert_eq!(node.sink.taken().len(), 0);
    tokio::time::sleep(Duration::from_millis(3)).await;
    let_workers_run().await;
    let welcome = node.sink.taken();
    assert_eq!(welcome.len(), 1);
    node.answer(&welcome);
    let before = tokio::time::Instant::now();
    node.change(&a, 2);
    let_workers_run().await;
    assert_eq!(before.elapsed(), Duration::ZERO);
    let sent = node.sink.taken();
    assert_eq!(sent[0].snapshot.revision, 2);
    node.answer(&sent);
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(node.sink.taken().len(), 0);
    assert_eq!(node.push.counts().acked, 2);
}

#[tokio::test(start_paused = true)]
async fn connections_of_one_host_are_spread_over_all_shards_and_share_the_token_of_a_list() {
    let (node, a) = (node(Config::default()), service("a"));
    node.push.open();
    for number in 1..=80 {
        node.subscribe(&a, number, "");
    }
    node.poll(&a, "10.0.0.1:5000");
    assert_eq!(node.push.0.shared.topics.shards_of(&a), (1 << SHARDS) - 1);
    for shard in &node.push.0.shards {
        assert!(shard.with_engine(|engine| engine.len()) >= 80 / SHARDS);
    }
    tokio::time::sleep(Duration::from_millis(20)).await;
    let_workers_run().await;
    let welcome = node.sink.taken();
    node.answer(&welcome);
    node.change(&a, 2);
    let_workers_run().await;
    let sent = node.sink.taken();
    assert_eq!((welcome.len(), sent.len()), (80, 81));
    for sent in [welcome, sent] {
        let on_connections = sent
            .iter()
            .filter(|one| matches!(one.key.target, Target::Connection { .. }));
        let tokens: HashSet<_> = on_connections.map(|one| one.token).collect();
        assert_eq!(tokens.len(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn one_source_leaves_half_of_the_subscriptions_to_others() {
    let config = Config {
        subscriptions_max: 4,
        address_subscriptions_max: 4,
        ..Config::default()
    };
    let (node, a) = (node(config), service("a"));
    node.push.open();
    let is_refused = |source: [u8; 4], target: Target| {
        let key = SubscriptionKey {
            service: a.clone(),
            clusters: "".into(),
            target,
        };
        let info = SubscriptionInfo {
            agent: "".into(),
            app: "".into(),
            principal: Principal::Anonymous,
            datagram_bytes_max: 65_507,
            reads_answer_first: false,
            delays_beat_after_change: false,
            fetches_gzip: false,
            takes_deltas: false,
            keeps_own_list: false,
            earliest_ms: 0,
            reported_ip: None,
            source: source.into(),
        };
        node.push.subscribe(key, info, &node.lists.newest(&a)) == SubscribeOutcome::Refused
    };
    let address = |host: u8| SocketAddr::from(([10, 0, 1, host], 5_000));
    let by_datagram = |host: u8| Target::Udp(address(host));
    let on_connection = |host: u8| Target::Connection {
        id: ConnectionId(u64::from(host)),
        peer: address(host),
    };
    let targets: [&dyn Fn(u8) -> Target; 2] = [&by_datagram, &on_connection];
    for target in targets {
        let refused =
            [(1, 1), (1, 2), (1, 3), (2, 4)].map(|(source, host)| is_refused([10, 0, 0, source], target(host)));
        assert_eq!(refused, [false, false, true, false], "{:?}", target(1));
    }
}

#[tokio::test(start_paused = true)]
async fn ended_subscriptions_free_their_places_and_a_service_without_subscribers_is_removed() {
    let config = Config {
        subscriptions_max: 3,
        ..Config::default()
    };
    let (node, a, b) = (node(config), service("a"), service("b"));
    node.push.open();
    node.subscribe(&a, 1, "");
    node.subscribe(&b, 1, "");
    node.subscribe(&a, 2, "");
    assert_eq!(node.subscribe(&b, 2, ""), SubscribeOutcome::Refused);
    assert_eq!(
        node.subscribe(&a, 2, "east"),
        SubscribeOutcome::Pushed,
        "an existing subscription is renewed"
    );
    assert!(node.push.unsubscribe(&a, ConnectionId(2)));
    assert!(!node.push.unsubscribe(&a, ConnectionId(2)));
    assert_eq!(node.subscribe(&b, 2, ""), SubscribeOutcome::Pushed);
    node.push.end(ConnectionId(1));
    node.push.end(ConnectionId(1));
    assert_eq!(node.push.counts().subscriptions, 1);
    assert_eq!(node.push.0.shared.topics.shards_of(&a), 0);
    assert_ne!(node.push.0.shared.topics.shards_of(&b), 0);
    node.push.end(ConnectionId(2));
    assert_eq!(node.push.0.shared.topics.shards_of(&b), 0);
    for number in 3..=5 {
        assert_eq!(node.subscribe(&a, number, ""), SubscribeOutcome::Pushed);
    }
    assert_eq!(node.subscribe(&a, 6, ""), SubscribeOutcome::Refused);
}

#[tokio::test(start_paused = true)]
async fn a_subscription_added_after_its_connection_ended_is_removed_by_its_first_push() {
    let (node, a) = (node(Config::default()), service("a"));
    node.push.open();
    node.push.end(ConnectionId(1));
    node.subscribe(&a, 1, "");
    node.sink.set(SendOutcome::Unreachable);
    tokio::time::sleep(Duration::from_millis(20)).await;
    let_workers_run().await;
    assert_eq!(node.sink.taken().len(), 1);
    assert_eq!(node.push.counts().subscriptions, 0);
    assert_eq!(node.push.0.on_connections.used(), 0);
    assert_eq!(node.push.0.shared.topics.shards_of(&a), 0);
}

#[tokio::test(start_paused = true)]
async fn subscriptions_of_a_connection_are_listed_with_its_peer() {
    let (node, a, b) = (node(Config::default()), service("a"), service("b"));
    node.subscribe(&a, 1, "east");
    node.subscribe(&b, 1, "");
    node.subscribe(&b, 2, "");
    let of = |number| {
        let listed = node.push.subscriptions_of(ConnectionId(number));
        let mut services: Vec<_> = listed.into_iter().map(|listed| listed.key.service.clone()).collect();
        services.sort();
        services
    };
    assert_eq!(of(1), [a.clone(), b.clone()]);
    assert_eq!(of(2), [b]);
    assert_eq!(of(3), []);
    let listed = node.push.subscriptions(&|service| *service == a);
    assert_eq!(listed[0].key.target.address(), "10.0.0.1:1".parse().unwrap());
    assert_eq!(&*listed[0].key.clusters, "east");
}

#[tokio::test(start_paused = true)]
async fn a_hello_from_a_forbidden_address_leaves_the_named_address_working() {
    let (node, a) = (node(Config::default()), service("a"));
    node.push.open();
    let (id, named) = (SubscriberId(7), "10.0.0.1:5000".parse().unwrap());
    let target = Target::UdpById { id, named };
    node.poll_for(&a, target);
    node.push.hello(id, FORBIDDEN);
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert!(node.push.has_answered(target));
}
