//! Calls from one service to another, with instances from real nodes.

use crate::sdk::naming_builder;
use anyhow::{Context, ensure};
use muster_cluster::cluster_on_hosts;
use muster_sdk::calls::{CallError, Event, InstanceSnapshot, Rule, Settings};
use muster_sdk::{Drained, Endpoints, Instance, Naming, Registration, ServiceClient, service_client};
use muster_testkit::{Cluster, PATIENCE, Signal, cluster, eventually};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

const CALLERS: usize = 4;
/// Leaves time to other tests. All callers together make some hundred calls per second.
const PAUSE: Duration = Duration::from_millis(5);

#[service_client(name = "orders")]
trait OrdersApi {
    /// A request that has reached an instance is not sent again, because `POST` is not idempotent.
    #[post]
    async fn place(&self) -> Result<(), CallError>;
}

/// An instance of the service. Dropped, it stops at once.
struct Backend {
    port: u16,
    registration: Registration,
    server: JoinSet<()>,
}

impl Backend {
    async fn start(cluster: &Cluster) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let mut server = JoinSet::new();
        server.spawn(async move {
            let mut connections = JoinSet::new();
            loop {
                let (connection, _) = listener.accept().await.unwrap();
                connections.spawn(answer(connection));
            }
        });
        // Each instance has its own connection to the registry, as another process has.
        let naming = naming_builder().servers(cluster.addresses());
        let naming = naming.timeout(PATIENCE).drain_wait(PATIENCE).build().unwrap();
        Self {
            port,
            registration: naming.register("orders", Instance::local(port)).await.unwrap(),
            server,
        }
    }
}

/// Answers the requests of a connection.
async fn answer(mut connection: TcpStream) {
    let mut request = Vec::new();
    while matches!(connection.read_buf(&mut request).await, Ok(1..)) {
        if request.ends_with(b"\r\n\r\n") {
            request.clear();
            let answer = b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n";
            if connection.write_all(answer).await.is_err() {
                return;
            }
        }
    }
}

/// What the callers have done.
#[derive(Default)]
struct Load {
    /// The number of calls that have ended, for each caller.
    ended: [AtomicU64; CALLERS],
    failed: Mutex<Vec<CallError>>,
}

impl Load {
    /// Makes one call after the other.
    async fn call(self: Arc<Self>, caller: usize, orders: OrdersApiClient) {
        loop {
            if let Err(error) = orders.place().await {
                self.failed.lock().unwrap().push(error);
            }
            self.ended[caller].fetch_add(1, Ordering::Relaxed);
            sleep(PAUSE).await;
        }
    }

    /// Waits until the calls have ended that are in progress now.
    async fn present_calls_ended(&self) {
        let before = self.ended.each_ref().map(|count| count.load(Ordering::Relaxed));
        let ended = eventually(PATIENCE, "the calls in progress end", || async {
            let mut counts = self.ended.iter().zip(&before);
            let have_ended = counts.all(|(now, before)| now.load(Ordering::Relaxed) > *before);
            ensure!(have_ended, "a call is in progress");
            Ok(())
        });
        ended.await.unwrap();
    }
}

/// Settings under which no call fails because the machine is slow.
fn patient() -> Settings {
    let mut settings = Settings::default();
    (settings.timeout, settings.connect_timeout, settings.instance_wait) = (PATIENCE, PATIENCE, PATIENCE);
    settings
}

/// Waits until no caller has the instance in its list any more, and returns the time. The client of a caller acknowledges a list as
/// soon as the caller has it.
async fn gone_from(lists: Vec<Endpoints>, port: u16) -> Instant {
    for mut endpoints in lists {
        let mut list = endpoints.current();
        while list.iter().any(|one| one.port == port) {
            list = timeout(PATIENCE, endpoints.changed()).await.unwrap().unwrap();
        }
    }
    Instant::now()
}

/// Replaces `count` instances one after the other while others call them. Each is drained, finishes its calls, and stops at once.
async fn replace(count: usize, nodes: u64) {
    let cluster = cluster(nodes).await.unwrap();
    let mut running = VecDeque::new();
    for _ in 0..3 {
        running.push_back(Backend::start(&cluster).await);
    }
    let settings = patient();
    let load = Arc::new(Load::default());
    let (mut callers, mut services, mut lists) = (JoinSet::new(), Vec::new(), Vec::new());
    for caller in 0..CALLERS {
        // Each caller is a subscriber of its own, as another process is.
        let naming = naming_builder().servers(cluster.addresses());
        let naming = naming.timeout(PATIENCE).calls(settings.clone()).build().unwrap();
        lists.push(naming.watch("orders").await.unwrap());
        let orders = naming.service("orders");
        callers.spawn(load.clone().call(caller, OrdersApiClient::with_service(orders.clone())));
        services.push(orders);
    }
    let mut delays = Vec::new();
    for _ in 0..count {
        running.push_back(Backend::start(&cluster).await);
        let Backend {
            port,
            registration,
            server,
        } = running.pop_front().unwrap();
        let mut gone = JoinSet::new();
        gone.spawn(gone_from(lists.clone(), port));
        let drained = registration.drain().await.unwrap();
        let safe_at = Instant::now();
        assert!(matches!(drained, Drained::Confirmed { .. }), "{drained:?}");
        load.present_calls_ended().await;
        drop(server);
        let gone_at = gone.join_next().await.unwrap().unwrap();
        delays.push(safe_at.saturating_duration_since(gone_at));
    }
    load.present_calls_ended().await;
    let calls: u64 = load.ended.iter().map(|ended| ended.load(Ordering::Relaxed)).sum();
    delays.sort_unstable();
    eprintln!(
        "{count} instances replaced during {calls} calls. From the last acknowledgement until it was safe to stop: median {:?}, \
         p99 {:?}, longest {:?}",
        delays[count / 2],
        delays[count * 99 / 100],
        delays[count - 1]
    );
    let failed = load.failed.lock().unwrap();
    assert!(failed.is_empty(), "{failed:?}");
    // No call has even tried an instance that was gone.
    for orders in services {
        assert_eq!(orders.snapshot().counts.of(Event::Retry), 0);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_call_fails_while_all_instances_are_replaced_one_after_the_other() {
    replace(20, 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "optimized: takes minutes, and needs --release"]
async fn no_call_fails_while_a_thousand_instances_are_replaced_one_after_the_other() {
    replace(1_000, 3).await;
}

/// Waits until a client uses the setting for the maximum number of attempts.
async fn has_attempts(client: &ServiceClient, expected: u32) {
    let changed = eventually(PATIENCE, "the client has the new settings", || async {
        let attempts = client.snapshot().settings.retry.attempts;
        ensure!(attempts == expected, "it makes {attempts} attempts");
        Ok(())
    });
    changed.await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn operators_change_how_a_running_program_calls_a_service() {
    let cluster = cluster(1).await.unwrap();
    let naming = naming_builder().servers(cluster.addresses());
    let naming = naming.follow_settings(true).build().unwrap();
    let orders = naming.service("orders");
    let own = orders.snapshot().settings.retry.attempts;
    let (http, address, path) = (cluster.http(), cluster.address(1), "/nacos/v1/cs/configs");
    let name = [("dataId", "orders.calls"), ("group", "DEFAULT_GROUP")];
    for attempts in [1, 2] {
        let content = format!(r#"{{"attempts": {attempts}}}"#);
        let configuration = [&name[..], &[("content", content.as_str())]].concat();
        let published = http.post(&address, path, &configuration).await;
        published.unwrap().ok().unwrap();
        has_attempts(&orders, attempts).await;
    }
    http.delete(&address, path, &name).await.unwrap().ok().unwrap();
    has_attempts(&orders, own).await;
}

/// What a client knows about an instance.
fn known(client: &ServiceClient, address: &str) -> anyhow::Result<InstanceSnapshot> {
    let mut instances = client.snapshot().instances.into_iter();
    let instance = instances.find(|one| one.address == address);
    instance.context("the instance is not in the list")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_program_that_runs_follows_the_weight_that_an_operator_gives_an_instance() {
    let cluster = cluster(1).await.unwrap();
    let (edited, _other) = (Backend::start(&cluster).await, Backend::start(&cluster).await);
    let address = format!("127.0.0.1:{}", edited.port);
    let naming = naming_builder().servers(cluster.addresses());
    let naming = naming.timeout(PATIENCE).calls(patient()).build().unwrap();
    // With both instances in the first list, none of them counts as new, which would make its share smaller.
    naming.watch("orders").await.unwrap();
    let client = naming.service("orders");
    for (weight, percent) in [("9", 90.0), ("0", 0.0)] {
        let change = [
            ("serviceName", "orders"),
            ("addresses", address.as_str()),
            ("weight", weight),
        ];
        let path = "/nacos/v3/admin/muster/instances";
        let changed = cluster.http().put(&cluster.address(1), path, &change).await;
        changed.unwrap().ok().unwrap();
        let followed = eventually(PATIENCE, "the instance has the new share of the calls", || async {
            let share = known(&client, &address)?.share;
            ensure!((share * 100.0).round() == percent, "it has {share}");
            Ok(())
        });
        followed.await.unwrap();
    }
    let orders = OrdersApiClient::with_service(client.clone());
    for _ in 0..50 {
        orders.place().await.unwrap();
    }
    assert_eq!(known(&client, &address).unwrap().counts.of(Event::Success), 0);
}

/// The nodes of a cluster as instances of a service: processes that can be paused and killed.
#[service_client(name = "nodes", path = "/health/live")]
trait NodesApi {
    #[get]
    async fn read(&self) -> Result<(), CallError>;

    /// A request that is not sent again if a node may have got it.
    #[post]
    async fn write(&self) -> Result<(), CallError>;
}

/// Registers the nodes as instances. Node 1 is also the registry.
async fn register_nodes(cluster: &Cluster) -> (Naming, Registration) {
    let naming = naming_builder().servers([cluster.address(1)]);
    let naming = naming.timeout(PATIENCE).build().unwrap();
    let places = cluster.ids().into_iter().map(|id| &cluster.node(id).place);
    let instances = places.map(|place| Instance::new(place.ip.to_string(), place.port));
    let registration = naming.register_all("nodes", instances).await.unwrap();
    (naming, registration)
}

/// Makes 20 calls one after the other. Returns the errors of those that got no answer.
async fn call_nodes(client: ServiceClient, is_idempotent: bool) -> Vec<CallError> {
    let (nodes, mut errors) = (NodesApiClient::with_service(client), Vec::new());
    for _ in 0..20 {
        let answer = match is_idempotent {
            true => nodes.read().await,
            false => nodes.write().await,
        };
        // Nodes refuse the method `POST` here. That is an answer, too.
        let is_refusal = |error: &CallError| !is_idempotent && matches!(error, CallError::Status { .. });
        errors.extend(answer.err().filter(|error| !is_refusal(error)));
    }
    errors
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_calls_in_flight_that_are_not_idempotent_fail_when_an_instance_is_killed() {
    let mut cluster = cluster(3).await.unwrap();
    let (naming, _registration) = register_nodes(&cluster).await;
    let killed = cluster.address(3);
    // While it is paused, it accepts calls and does not answer them. So the number of calls in flight is known when it is killed.
    cluster.node_mut(3).signal(Signal::Stop).unwrap();
    let mut settings = patient();
    // Each client soon calls each instance.
    settings.rule = Rule::RoundRobin;
    let (mut callers, mut clients) = (JoinSet::new(), Vec::new());
    for caller in 0..2 * CALLERS {
        let client = naming.service_with("nodes", settings.clone());
        clients.push(client.clone());
        let is_idempotent = caller < CALLERS;
        callers.spawn(async move { (is_idempotent, call_nodes(client, is_idempotent).await) });
    }
    let waiting = eventually(PATIENCE, "each caller waits for the paused instance", || async {
        for client in &clients {
            let in_flight = known(client, &killed)?.in_flight;
            ensure!(in_flight == 1, "{in_flight} calls are in flight");
        }
        Ok(())
    });
    waiting.await.unwrap();
    cluster.kill(3).await.unwrap();
    for (is_idempotent, errors) in callers.join_all().await {
        assert!(errors.len() <= usize::from(!is_idempotent), "{errors:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn idempotent_calls_are_answered_although_an_instance_hangs() {
    let mut cluster = cluster(3).await.unwrap();
    let (naming, _registration) = register_nodes(&cluster).await;
    cluster.node_mut(3).signal(Signal::Stop).unwrap();
    let mut settings = patient();
    settings.rule = Rule::RoundRobin;
    settings.hedge_after = Some(Duration::from_millis(5));
    let client = naming.service_with("nodes", settings);
    let errors = call_nodes(client.clone(), true).await;
    assert!(errors.is_empty(), "{errors:?}");
    // The instance has got calls, which were then sent to another one, too.
    assert!(client.snapshot().counts.of(Event::Retry) > 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_instance_behind_a_cut_link_gets_no_more_calls() {
    let (cluster, hosts) = cluster_on_hosts(3).await;
    let (naming, _registration) = register_nodes(&cluster).await;
    let lost = cluster.address(3);
    // No call fails because it waits for the instance.
    let mut settings = patient();
    settings.connect_timeout = Duration::from_secs(2);
    settings.rule = Rule::RoundRobin;
    (settings.ejection.time, settings.ejection.time_max) = (PATIENCE, PATIENCE);
    let client = naming.service_with("nodes", settings);
    let errors = call_nodes(client.clone(), true).await;
    assert!(errors.is_empty(), "{errors:?}");
    hosts.cut_way(3, 0).unwrap();
    let cut_at = Instant::now();
    let mut callers = JoinSet::new();
    for _ in 0..CALLERS {
        callers.spawn(call_nodes(client.clone(), true));
    }
    let ejected = eventually(PATIENCE, "the client notices that the instance is cut off", || async {
        let is_ejected = known(&client, &lost)?.ejected_for.is_some();
        ensure!(is_ejected, "it still gets calls");
        Ok(())
    });
    ejected.await.unwrap();
    eprintln!("the client has avoided the instance after {:?}", cut_at.elapsed());
    // Other instances answer the calls that have waited for this one.
    let errors = callers.join_all().await.concat();
    assert!(errors.is_empty(), "{errors:?}");
    let before = known(&client, &lost).unwrap().counts;
    let errors = call_nodes(client.clone(), true).await;
    assert!(errors.is_empty(), "{errors:?}");
    assert_eq!(known(&client, &lost).unwrap().counts, before);
}
