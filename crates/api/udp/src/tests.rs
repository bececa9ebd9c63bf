use super::*;
use muster_model::{Host, Instance, InstanceKey, Kind, Principal, ServiceKey, ServiceSnapshot};
use muster_push::{Snapshots, SubscribeOutcome, SubscriptionInfo, SubscriptionKey, Target};
use muster_runtime::{Clock, Shutdown};
use parking_lot::Mutex;

const JAVA: &str = "Nacos-Java-Client:v1.4.6";

fn service() -> ServiceKey {
    ServiceKey::parse("public", "DEFAULT_GROUP", "svc").unwrap()
}

fn snapshot(revision: u64, instances: usize) -> Arc<ServiceSnapshot> {
    let instance = |n: usize| {
        let host = Host::parse(&format!("10.{}.{}.{}", n >> 16, n >> 8 & 255, n & 255)).unwrap();
        let mut instance = Instance::new(InstanceKey::new(host, 80), Kind::Ephemeral);
        // Metadata that cannot be compressed much.
        instance.metadata = [(
            "id".to_owned(),
            format!("{:016x}", (n as u64 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15)),
        )]
        .into_iter()
        .collect();
        Arc::new(instance)
    };
    Arc::new(ServiceSnapshot {
        stamp_ms: 1_700_000_000_000 + revision,
        ..ServiceSnapshot::new(service(), revision, (0..instances).map(instance))
    })
}

fn bind(allowed: &[&str]) -> UdpPush {
    UdpPush::bind(Config {
        listen: "127.0.0.1:0".parse().unwrap(),
        allowed: allowed.iter().map(|text| (*text).to_owned()).collect(),
    })
    .unwrap()
}

fn delivery(target: SocketAddr, snapshot: &Arc<ServiceSnapshot>, agent: &str) -> Delivery {
    Delivery {
        key: Arc::new(SubscriptionKey {
            service: service(),
            clusters: "".into(),
            target: Target::Udp(target),
        }),
        info: Arc::new(SubscriptionInfo {
            agent: agent.into(),
            app: "".into(),
            principal: Principal::Anonymous,
            datagram_bytes_max: muster_wire::Library::of(agent).datagram_bytes_max,
            reads_answer_first: false,
            delays_beat_after_change: false,
            fetches_gzip: false,
            takes_deltas: false,
            keeps_own_list: false,
            earliest_ms: 0,
            reported_ip: None,
            source: std::net::Ipv4Addr::LOCALHOST.into(),
        }),
        snapshot: snapshot.clone(),
        base: None,
        token: 1_700_000_000_000_001,
        route: Some(target),
    }
}

#[tokio::test]
async fn a_datagram_is_sent_from_the_fixed_address_in_the_format_of_nacos() {
    let push = bind(&[]);
    let client = tokio::net::UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let empty = snapshot(1, 0);
    let outcome = push.deliver(&delivery(client.local_addr().unwrap(), &empty, JAVA));
    let mut buffer = vec![0; 65_536];
    let (length, from) = client.recv_from(&mut buffer).await.unwrap();
    assert_eq!(outcome, SendOutcome::sent(length));
    assert_eq!(from, push.local_addr());
    let outer: serde_json::Value = serde_json::from_slice(&buffer[..length]).unwrap();
    assert_eq!(outer["type"], "dom");
    assert_eq!(outer["lastRefTime"], 1_700_000_000_000_001_u64);
    let inner: serde_json::Value = serde_json::from_str(outer["data"].as_str().unwrap()).unwrap();
    assert_eq!(inner["name"], "DEFAULT_GROUP@@svc");
    assert_eq!(inner["dom"], "DEFAULT_GROUP@@svc");
    assert_eq!(inner["cacheMillis"], 10_000);
    assert_eq!(inner["lastRefTime"], 1_700_000_000_001_u64);
    assert_eq!(inner["hosts"], serde_json::json!([]));
    assert_eq!(inner.get("groupName"), None);
}

#[test]
fn a_datagram_larger_than_the_client_s_buffer_is_not_sent() {
    let (push, target) = (bind(&[]), "127.0.0.1:9".parse().unwrap());
    let middling = snapshot(1, 500);
    assert_eq!(
        push.deliver(&delivery(target, &middling, "Nacos-Go-Client:v1.1.4")),
        SendOutcome::TooLarge
    );
    let compressed = push.deliver(&delivery(target, &middling, JAVA));
    assert!(matches!(compressed, SendOutcome::Sent { bytes, text_bytes } if text_bytes > 5 * bytes));
    let large = snapshot(2, 20_000);
    assert_eq!(push.deliver(&delivery(target, &large, JAVA)), SendOutcome::TooLarge);
}

#[test]
fn invalid_addresses_are_unreachable_and_do_not_affect_others() {
    let push = bind(&[]);
    let snapshot = snapshot(1, 1);
    for target in [
        "0.0.0.0:5000",
        "127.0.0.1:0",
        "224.0.0.1:5000",
        "255.255.255.255:5000",
        "[::1]:5000",
        "[ff02::1]:5000",
    ] {
        let outcome = push.deliver(&delivery(target.parse().unwrap(), &snapshot, JAVA));
        assert_eq!(outcome, SendOutcome::Unreachable, "{target}");
    }
    let closed = "127.0.0.1:9".parse().unwrap();
    for _ in 0..10 {
        assert!(push.deliver(&delivery(closed, &snapshot, JAVA)).is_sent());
    }
}

#[test]
fn datagrams_are_sent_only_to_allowed_networks() {
    let push = bind(&["10.0.0.0/8"]);
    let outcome = push.deliver(&delivery("127.0.0.1:9".parse().unwrap(), &snapshot(1, 1), JAVA));
    assert_eq!(outcome, SendOutcome::Unreachable);
    let wrong = UdpPush::bind(Config {
        listen: "127.0.0.1:0".parse().unwrap(),
        allowed: vec!["10.0.0.0/99".to_owned()],
    });
    assert_eq!(wrong.err().map(|error| error.kind()), Some(ErrorKind::InvalidInput));
}

#[test]
fn a_datagram_is_encoded_once_for_all_subscribers_of_one_kind() {
    let snapshot = snapshot(1, 3);
    let to = |port: u16, agent| {
        let delivery = delivery(SocketAddr::from(([127, 0, 0, 1], port)), &snapshot, agent);
        let packet = Packet::of(&delivery.key, &delivery.info, &snapshot);
        packet.unwrap().datagram.into_bytes()
    };
    let (one, other) = (to(1, JAVA), to(2, JAVA));
    assert_eq!(one.as_ptr(), other.as_ptr());
    let bare = to(3, "Nacos-Go-Client:v1.1.4");
    assert_ne!(one, bare);
}

#[test]
fn a_subscriber_with_an_id_gets_a_notice_of_each_list_that_does_not_fit() {
    let named = "127.0.0.1:9".parse().unwrap();
    for (instances, is_notice) in [(0, false), (10, false), (100, true), (20_000, true)] {
        let delivery = delivery(named, &snapshot(1, instances), "curl/8.5.0");
        let (mut key, mut info) = ((*delivery.key).clone(), (*delivery.info).clone());
        let id = SubscriberId(1);
        (key.target, info.datagram_bytes_max) = (Target::UdpById { id, named }, 1_200);
        let packet = Packet::of(&key, &info, &delivery.snapshot).unwrap();
        assert!(packet.datagram.len() <= 1_200, "{instances}");
        match packet.outcome_when_sent() {
            SendOutcome::Announced { list_bytes, .. } => assert!(is_notice && list_bytes > 200 * instances),
            _ => assert!(!is_notice, "{instances}"),
        }
    }
}

#[test]
fn a_notice_is_charged_as_the_compressed_list_if_the_subscriber_fetches_that() {
    let named = "127.0.0.1:9".parse().unwrap();
    let delivery = delivery(named, &snapshot(1, 3_000), "curl/8.5.0");
    let [plain, compressed] = [false, true].map(|fetches_gzip| {
        let (mut key, mut info) = ((*delivery.key).clone(), (*delivery.info).clone());
        let id = SubscriberId(1);
        key.target = Target::UdpById { id, named };
        (info.datagram_bytes_max, info.fetches_gzip) = (1_200, fetches_gzip);
        match Packet::of(&key, &info, &delivery.snapshot).unwrap().outcome_when_sent() {
            SendOutcome::Announced { list_bytes, .. } => list_bytes,
            other => panic!("{other:?}"),
        }
    });
    assert!((plain / 50..plain / 4).contains(&compressed), "{compressed} of {plain}");
}

/// Lists set by the test.
struct Lists(Mutex<Arc<ServiceSnapshot>>);

impl Snapshots for Lists {
    fn newest(&self, _: &ServiceKey) -> Arc<ServiceSnapshot> {
        self.0.lock().clone()
    }
}

#[tokio::test]
async fn a_change_is_pushed_over_real_sockets_and_acks_in_every_format_end_the_delivery() {
    let udp = bind(&[]);
    let lists = Arc::new(Lists(Mutex::new(snapshot(1, 1))));
    let shutdown = Shutdown::new();
    let tasks = Tasks::new(shutdown.clone());
    let push = Push::start(
        muster_push::Config::default(),
        lists.clone(),
        Arc::new(udp.clone()),
        Clock::system(),
        &tasks,
    );
    udp.receive_acks(push.clone(), &tasks);
    push.open();

    let client = tokio::net::UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let key = SubscriptionKey {
        service: service(),
        clusters: "".into(),
        target: Target::Udp(client.local_addr().unwrap()),
    };
    let info = SubscriptionInfo {
        agent: JAVA.into(),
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
    assert_eq!(push.subscribe(key, info, &snapshot(1, 1)), SubscribeOutcome::Pushed);

    let mut buffer = vec![0; 65_536];
    let java = |token: u64| format!(r#"{{"type": "push-ack", "lastRefTime":"{token}", "data":""}}"#);
    let node = |token: u64| format!(r#"{{"type":"push-ack","lastRefTime":{token},"data":""}}"#);
    let (length, from) = client.recv_from(&mut buffer).await.unwrap();
    assert!(length < 64, "the probe is smaller than the poll");
    let probe: serde_json::Value = serde_json::from_slice(&buffer[..length]).unwrap();
    assert_eq!(probe["type"], "probe");
    client
        .send_to(java(probe["lastRefTime"].as_u64().unwrap()).as_bytes(), from)
        .await
        .unwrap();
    tokio::time::sleep(muster_push::Config::default().answer_wait).await;
    for (nth, ack) in [java as fn(u64) -> String, node, java, node].into_iter().enumerate() {
        *lists.0.lock() = snapshot(2 + nth as u64, 0);
        push.changed(&service());
        let (length, from) = client.recv_from(&mut buffer).await.unwrap();
        assert_eq!(from, udp.local_addr());
        let outer: serde_json::Value = serde_json::from_slice(&buffer[..length]).unwrap();
        for garbage in [&b"{"[..], &[0xff; 1_400], b"{\"lastRefTime\":5}"] {
            client.send_to(garbage, from).await.unwrap();
        }
        client
            .send_to(ack(outer["lastRefTime"].as_u64().unwrap()).as_bytes(), from)
            .await
            .unwrap();
        // The next change is sent only after the ack of this one.
        while push.counts().acked <= nth as u64 {
            tokio::task::yield_now().await;
        }
    }
    assert_eq!(push.counts().deliveries, 4);
    shutdown.begin();
    assert!(tasks.ended_within(Duration::from_secs(5)).await);
}
