//! Drains at one real node, on a paused clock.

use super::Drain;
use crate::{Operations, Parts, Polling};
use muster_admin_model::drains::Overrides;
use muster_model::{ConnectionId, Instance, Kind, MemberId, Principal, ServiceKey};
use muster_naming::testing::{self, Testbed, instance, key, service};
use muster_push::{Delivery, Push, SendOutcome, Sink, SubscriptionInfo, SubscriptionKey, Target};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant};

const JAVA: &str = "Nacos-Java-Client:v3.0.3";
const DRAINED: &str = "10.0.0.7:80";
const STEP: Duration = Duration::from_millis(250);

struct NoEureka;

impl Polling for NoEureka {
    fn lag_of(&self, _: &ServiceKey, _: Instant) -> Option<Duration> {
        None
    }

    fn may_cache(&self, _: Instant) -> bool {
        false
    }

    fn show_changes_of(&self, _: &ServiceKey) {}
}

/// The pushes that no client has acknowledged yet.
#[derive(Default)]
struct Unacked(Mutex<Vec<(u64, ConnectionId)>>);

impl Sink for Unacked {
    fn deliver(&self, delivery: &Delivery) -> SendOutcome {
        if let Target::Connection { id, .. } = delivery.key.target {
            self.0.lock().push((delivery.token, id));
        }
        SendOutcome::sent(0)
    }
}

struct Node {
    bed: Testbed,
    operations: Operations,
    unacked: Arc<Unacked>,
}

impl Node {
    /// Starts a node whose service has two instances with this metadata.
    async fn start(metadata: &[(&str, &str)]) -> Self {
        let (clock, unacked) = (muster_runtime::Clock::system(), Arc::new(Unacked::default()));
        let sink = unacked.clone();
        let bed = Testbed::start_with(testing::Parts {
            clock: clock.clone(),
            push: Some(Box::new(move |changes, tasks| {
                Push::start(muster_push::Config::default(), Arc::new(changes), sink, clock, tasks)
            })),
            ..testing::Parts::default()
        });
        bed.naming.push().open();
        bed.disable_expiry();
        for address in [DRAINED, "10.0.0.8:80"] {
            let provider = with_metadata(address, metadata);
            bed.naming
                .register(&bed.context(), &service("a"), provider)
                .await
                .unwrap();
        }
        let operations = Operations::new(Parts {
            clock: bed.clock.clone(),
            version: String::new(),
            transport: muster_transport::memory::Network::new().join(MemberId(1)),
            naming: bed.naming.clone(),
            configs: muster_config::testing::store(bed.naming.rights(), &bed.persistent, &bed.clock, &bed.tasks),
            polling: Arc::new(NoEureka),
            dns: None,
            balancer: None,
            caller_cache: Duration::from_secs(35),
        });
        Self {
            bed,
            operations,
            unacked,
        }
    }

    fn subscribe(&self, connection: u64, host: u8, agent: &str) {
        let peer = ([10, 1, 0, host], 1_000 + connection as u16).into();
        let key = SubscriptionKey {
            service: service("a"),
            clusters: "".into(),
            target: Target::Connection {
                id: ConnectionId(connection),
                peer,
            },
        };
        let info = SubscriptionInfo {
            agent: agent.into(),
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
        self.bed.naming.subscribe(&self.bed.context(), key, info).unwrap();
    }

    fn acknowledge(&self) {
        for (token, connection) in std::mem::take(&mut *self.unacked.0.lock()) {
            self.bed.naming.push().acked_by(token, connection);
        }
    }

    /// Withdraws the instance, and returns the whole seconds until it is safe to stop, at most 100. `each_second` gets the time since then.
    async fn drain(&self, acks_from_second: u64, each_second: impl Fn(u64)) -> u64 {
        for _ in 0..8 {
            tokio::time::sleep(STEP).await;
            self.acknowledge();
        }
        self.bed.ephemeral.deregister(&service("a"), &key(DRAINED));
        let drain = Drain {
            service: service("a"),
            addresses: vec![key(DRAINED)],
            caller_cache: None,
        };
        for step in 0..400 {
            let second = step / 4;
            if step % 4 == 0 {
                each_second(second);
            }
            let verdict = drain.verdict(&self.operations, None, Overrides::default()).await;
            if verdict.unwrap().safe_to_stop {
                return second;
            }
            tokio::time::sleep(STEP).await;
            if second >= acks_from_second {
                self.acknowledge();
            }
        }
        100
    }
}

fn with_metadata(address: &str, pairs: &[(&str, &str)]) -> Instance {
    Instance {
        metadata: pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect(),
        ..instance(address, Kind::Ephemeral)
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_caller_in_java_delays_a_drain_and_its_cache_counts_from_its_confirmation() {
    for (agent, acks_from_second, seconds) in [(JAVA, 0, 36), (JAVA, 2, 38), ("Nacos-Go-Client:v2.3.2", 0, 0)] {
        let node = Node::start(&[]).await;
        node.subscribe(1, 1, agent);
        assert_eq!(node.drain(acks_from_second, |_| {}).await, seconds, "{agent}");
    }
}

#[tokio::test(start_paused = true)]
async fn neither_further_changes_nor_callers_that_start_prolong_a_drain() {
    let node = Node::start(&[]).await;
    node.subscribe(1, 1, JAVA);
    let deployment = |second: u64| {
        if second % 5 == 2 {
            let provider = instance(&format!("10.0.1.{second}:80"), Kind::Ephemeral);
            node.bed.ephemeral.register(&service("a"), provider).unwrap();
            node.subscribe(second, second as u8, JAVA);
        }
    };
    assert_eq!(node.drain(0, deployment).await, 36);
}

#[tokio::test(start_paused = true)]
async fn the_cache_of_a_caller_that_has_lost_its_connection_counts_from_its_return_also_after_a_long_outage() {
    for (left_seconds_before, returns_at_second, seconds) in
        [(0, 3, 46), (0, 20, 56), (60, 3, 46), (60, 20, 56), (130, 200, 0)]
    {
        let node = Node::start(&[]).await;
        node.subscribe(1, 1, JAVA);
        node.bed.naming.push().end(ConnectionId(1));
        tokio::time::sleep(Duration::from_secs(left_seconds_before)).await;
        let reconnect = |second: u64| {
            if second == returns_at_second {
                node.subscribe(2, 1, JAVA);
            }
        };
        let taken = node.drain(0, reconnect).await;
        assert!(
            (seconds..=seconds + 1).contains(&taken),
            "{left_seconds_before} {returns_at_second}: {taken}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn jobs_that_start_on_the_host_of_a_departed_caller_do_not_block_a_drain_for_ever() {
    let node = Node::start(&[]).await;
    node.subscribe(1, 1, JAVA);
    node.bed.naming.push().end(ConnectionId(1));
    let job = |second: u64| {
        if second % 20 == 2 {
            node.subscribe(second, 1, JAVA);
        }
    };
    assert!((78..=79).contains(&node.drain(0, job).await));
}

#[tokio::test(start_paused = true)]
async fn a_caller_of_a_dubbo_application_has_a_cache_only_if_it_registers_as_spring_cloud() {
    for (source, seconds) in [("SPRING_CLOUD", 36), ("other", 5)] {
        let node = Node::start(&[("dubbo.metadata.storage-type", "local")]).await;
        let caller = with_metadata("10.1.0.1:80", &[("preserved.register.source", source)]);
        let naming = &node.bed.naming;
        naming
            .publish(&node.bed.context(), ConnectionId(1), &service("caller"), vec![caller])
            .unwrap();
        node.subscribe(1, 1, JAVA);
        assert_eq!(node.drain(0, |_| {}).await, seconds, "{source}");
    }
}
