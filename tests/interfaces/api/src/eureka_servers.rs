//! Replication with an Eureka server during a migration.

use super::eureka::{ask, compressed, list, post, spring};
use super::rig::{BODY_BYTES_MAX, Rig};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use muster_eureka::Server;
use muster_model::Kind;
use muster_naming::testing::{key, service};
use muster_runtime::TaskKind;
use muster_testkit::PATIENCE;
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;

const JSON: &str = "Content-Type: application/json\r\n";

/// An Eureka server that lists these instances and records the replication requests that it gets.
#[derive(Default)]
struct OldServer {
    instances: Vec<Value>,
    /// The replicated actions, as `action id`.
    told: Mutex<Vec<String>>,
    /// The paths of the instances that the node has queried.
    asked: Mutex<Vec<String>>,
    /// The host whose instance sends heartbeats.
    alive: &'static str,
    /// Maximum number of instances that the node copies. `None` means no limit.
    copies_max: Option<usize>,
}

impl OldServer {
    /// Lets the node replicate with this server.
    async fn followed_by(self, rig: &Rig) -> Arc<Self> {
        let (server, listener) = (Arc::new(self), TcpListener::bind("127.0.0.1:0").await.unwrap());
        let url = format!("http://{}/eureka/", listener.local_addr().unwrap());
        let (answering, tasks, shutdown) = (server.clone(), rig.tasks.clone(), rig.shutdown.clone());
        let serving = async move {
            while let Ok((stream, _)) = listener.accept().await {
                let server = answering.clone();
                let answer = service_fn(move |request| {
                    let server = server.clone();
                    async move { Ok::<_, Infallible>(server.answer(request).await) }
                });
                let connection = http1::Builder::new().serve_connection(TokioIo::new(stream), answer);
                tasks.spawn("connection", TaskKind::Contained, async move { drop(connection.await) });
            }
        };
        rig.tasks.spawn("old server", TaskKind::Contained, async move {
            tokio::select! {
                () = shutdown.begun() => {}
                () = serving => {}
            }
        });
        let follow = Server::new(&url, Some("ann:secret"), None).unwrap();
        let follow = follow.with_copies_max(server.copies_max.unwrap_or(usize::MAX));
        rig.states().eureka.follow(vec![follow], &rig.tasks).await;
        server
    }

    async fn answer(&self, request: Request<Incoming>) -> Response<Full<Bytes>> {
        let (head, body) = request.into_parts();
        let body = body.collect().await.unwrap().to_bytes();
        // `ann:secret`
        assert_eq!(head.headers["authorization"], "Basic YW5uOnNlY3JldA==");
        let path = head.uri.path().strip_prefix("/eureka/").unwrap();
        let answer = match (head.method, path) {
            (Method::POST, "peerreplication/batch/") => self.tell(&serde_json::from_slice(&body).unwrap()),
            (Method::GET, "apps/") => {
                let app = json!({ "name": "ORDER-SVC", "instance": self.instances });
                json!({ "applications": { "versions__delta": "1", "apps__hashcode": "", "application": [app] } })
            }
            (Method::GET, path) => {
                let mut asked = self.asked.lock();
                asked.push(path.to_owned());
                let heartbeat = if path.contains(self.alive) { asked.len() } else { 0 };
                json!({ "instance": { "leaseInfo": { "lastRenewalTimestamp": heartbeat } } })
            }
            other => panic!("{other:?}"),
        };
        Response::new(Full::new(answer.to_string().into()))
    }

    fn tell(&self, batch: &Value) -> Value {
        let items = batch["replicationList"].as_array().unwrap();
        let text = |item: &Value| format!("{} {}", item["action"].as_str().unwrap(), item["id"].as_str().unwrap());
        let mut told = self.told.lock();
        told.extend(items.iter().map(text));
        if items.is_empty() {
            told.push("nothing".to_owned());
        }
        json!({ "responseList": items.iter().map(|_| json!({ "statusCode": 200 })).collect::<Vec<_>>() })
    }

    fn was_told(&self, what: &str) -> bool {
        self.told.lock().iter().any(|told| told == what)
    }
}

pub(super) async fn eventually(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let waited = tokio::time::timeout(PATIENCE, waiting).await;
    assert!(waited.is_ok(), "{what}");
}

/// An instance with a lease of some seconds.
pub(super) fn with_lease(host: &str, lease_s: u32) -> Value {
    let mut instance = spring(host, 80);
    instance["leaseInfo"]["renewalIntervalInSecs"] = 1.into();
    instance["leaseInfo"]["durationInSecs"] = lease_s.into();
    instance
}

#[tokio::test]
async fn an_eureka_server_and_the_cluster_have_the_instances_of_each_other() {
    let rig = Rig::open().await;
    rig.register("ledger", "10.0.0.2:9090", Kind::Ephemeral).await;
    post(&rig, "ORDER-SVC", &spring("10.0.0.1", 80)).await.is(204, "");
    let mut echo = with_lease("10.0.0.8", 90);
    echo["metadata"] = json!({ "registered-at": "muster" });
    let mut unusable = with_lease("10.0.0.7", 90);
    unusable["metadata"] = json!({ "long": "x".repeat(20_000) });
    let server = OldServer {
        instances: vec![unusable, echo, with_lease("10.0.0.9", 90)],
        ..OldServer::default()
    };
    let server = server.followed_by(&rig).await;
    eventually("the instance of the server is listed", async || {
        rig.listed("order-svc").await == ["10.0.0.1:80", "10.0.0.9:80"]
    })
    .await;
    let sent = ["Register 10.0.0.1:order-svc:80", "Register 10.0.0.2:ledger:9090"];
    eventually("the server has both", async || {
        sent.iter().all(|sent| server.was_told(sent))
    })
    .await;
    ask(&rig, "DELETE", "/apps/ORDER-SVC/10.0.0.1:order-svc:80", "", "")
        .await
        .is(200, "");
    eventually("the server knows that it has left", async || {
        server.was_told("Cancel 10.0.0.1:order-svc:80")
    })
    .await;
    // The client of the copied instance connects to this cluster. From now on, the cluster replicates the instance to the server.
    assert!(!server.told.lock().iter().any(|told| told.contains("10.0.0.9")));
    ask(&rig, "PUT", "/apps/ORDER-SVC/10.0.0.9:order-svc:80", "", "")
        .await
        .is(200, "");
    eventually("the server knows that the client has moved", async || {
        server.was_told("Register 10.0.0.9:order-svc:80")
    })
    .await;
    eventually("the page shows it", async || {
        let page = ask(&rig, "GET", "", "", "").await.body;
        page.contains("replicating: 0 instances received, 2 sent")
    })
    .await;
}

#[tokio::test]
async fn a_server_that_lists_too_many_instances_leaves_room_for_others() {
    let rig = Rig::open().await;
    let server = OldServer {
        instances: ["10.0.0.7", "10.0.0.8", "10.0.0.9"]
            .map(|host| with_lease(host, 90))
            .into(),
        copies_max: Some(2),
        ..OldServer::default()
    };
    server.followed_by(&rig).await;
    eventually("two of the three are copied", async || {
        let page = ask(&rig, "GET", "", "", "").await.body;
        page.contains("replicating: 2 instances received, 0 sent")
    })
    .await;
    assert_eq!(rig.listed("order-svc").await, ["10.0.0.7:80", "10.0.0.8:80"]);
}

#[tokio::test]
async fn copies_with_the_same_address_are_distinguished_by_their_host_names() {
    let rig = Rig::open().await;
    let container = |host: &str| {
        let mut instance = with_lease(host, 90);
        instance["ipAddr"] = "172.17.0.2".into();
        instance
    };
    let server = OldServer {
        instances: vec![container("node-a"), container("node-b")],
        ..OldServer::default()
    };
    server.followed_by(&rig).await;
    eventually("both are listed", async || {
        rig.listed("order-svc").await == ["172.17.0.2:80", "node-b:80"]
    })
    .await;
}

#[tokio::test]
async fn a_copy_is_listed_as_long_as_the_server_gets_heartbeats() {
    let rig = Rig::open().await;
    let server = OldServer {
        instances: vec![with_lease("10.0.0.8", 2), with_lease("10.0.0.9", 12)],
        alive: "10.0.0.9",
        ..OldServer::default()
    };
    let server = server.followed_by(&rig).await;
    eventually("the dead one has left, after the server was asked", async || {
        let was_asked = server.asked.lock().iter().any(|path| path.contains("10.0.0.8"));
        was_asked && rig.listed("order-svc").await == ["10.0.0.9:80"]
    })
    .await;
    let (context, service, key) = (rig.bed.context(), service("order-svc"), key("10.0.0.9:80"));
    let idle_ms = || rig.bed.naming.lease(&context, &service, &key).unwrap().unwrap().idle_ms;
    let mut before_ms = idle_ms();
    eventually("the lease of the other one is renewed", async || {
        let now_ms = idle_ms();
        std::mem::replace(&mut before_ms, now_ms) > now_ms
    })
    .await;
}

#[tokio::test]
async fn a_client_that_goes_back_to_an_eureka_server_is_not_cancelled_there() {
    let rig = Rig::open().await;
    post(&rig, "ORDER-SVC", &with_lease("10.0.0.9", 16)).await.is(204, "");
    let server = OldServer {
        alive: "10.0.0.9",
        ..OldServer::default()
    };
    let server = server.followed_by(&rig).await;
    eventually("the cluster knows that the client has moved", async || {
        let page = ask(&rig, "GET", "", "", "").await.body;
        page.contains("replicating: 1 instances received, 0 sent")
    })
    .await;
    assert!(!server.was_told("Cancel 10.0.0.9:order-svc:80"));
}

#[tokio::test]
async fn an_eureka_server_sends_what_its_clients_do() {
    let rig = Rig::with(|config| config.request_bytes_max = 64 << 20).await;
    rig.serve();
    let send = async |items: Value| {
        let batch = json!({ "replicationList": items }).to_string();
        ask(&rig, "POST", "/peerreplication/batch/", JSON, &batch).await
    };
    assert_eq!(send(json!([])).await.status, 501);
    OldServer::default().followed_by(&rig).await;
    let id = "10.0.0.9:order-svc:80";
    let item = |action: &str, dirty_ms: u64| json!({ "appName": "ORDER-SVC", "id": id, "lastDirtyTimestamp": dirty_ms, "status": "OUT_OF_SERVICE", "action": action });
    let mut register = item("Register", 5);
    register["instanceInfo"] = spring("10.0.0.9", 80);
    register["instanceInfo"]["lastDirtyTimestamp"] = "5".into();
    let up = format!("{id} UP ADDED");
    for (item, status, expected) in [
        (item("Heartbeat", 5), 404, vec![]),
        (register.clone(), 200, vec![up.clone()]),
        (item("Heartbeat", 5), 200, vec![up.clone()]),
        // After a 404, the server sends the registration.
        (item("Heartbeat", 6), 404, vec![up.clone()]),
        (item("Heartbeat", 4), 409, vec![up]),
        (
            item("StatusUpdate", 5),
            200,
            vec![format!("{id} OUT_OF_SERVICE MODIFIED")],
        ),
        (item("DeleteStatusOverride", 5), 200, vec![format!("{id} UP MODIFIED")]),
        (item("Cancel", 5), 200, vec![]),
        (item("Cancel", 5), 404, vec![]),
    ] {
        let answer = send(json!([item])).await.json()["responseList"].take();
        assert_eq!(answer[0]["statusCode"], status, "{item}");
        assert_eq!(answer[0]["responseEntity"].is_object(), status == 409, "{answer}");
        assert_eq!(list(&rig, "/apps").await.1, expected, "{item}");
    }
    // An instance whose client uses this cluster is not replaced.
    let mut newer = spring("10.0.0.9", 80);
    newer["metadata"] = json!({ "newer": "1" });
    post(&rig, "ORDER-SVC", &newer).await.is(204, "");
    assert_eq!(send(json!([register])).await.status, 200);
    let shown = ask(&rig, "GET", &format!("/apps/ORDER-SVC/{id}"), "", "").await.body;
    assert!(shown.contains("<newer>"), "{shown}");
    assert_eq!(
        send(json!([{ "action": "Explode" }])).await.status,
        StatusCode::BAD_REQUEST.as_u16()
    );
    let many = vec![json!({ "action": "Cancel", "appName": "A", "id": "1" }); 1_001];
    assert_eq!(send(many.into()).await.status, StatusCode::BAD_REQUEST.as_u16());
    // The largest batch that servers send. It is longer than the limit for other bodies.
    let id = "1".repeat(BODY_BYTES_MAX / 250);
    let long = vec![json!({ "action": "Cancel", "appName": "A", "id": id }); 250];
    assert_eq!(send(long.into()).await.status, 200);
}

#[tokio::test]
async fn changes_are_applied_in_order_and_a_wrong_one_fails_alone() {
    let rig = Rig::open().await;
    OldServer::default().followed_by(&rig).await;
    let item = |action: &str| json!({ "appName": "ORDER-SVC", "id": "10.0.0.9:order-svc:80", "action": action });
    let register = |instance: Value| {
        let mut register = item("Register");
        register["instanceInfo"] = instance;
        register
    };
    let mut nameless = spring("10.0.0.9", 80);
    nameless["hostName"] = Value::Null;
    let items = [
        item("Cancel"),
        register(spring("10.0.0.9", 80)),
        register(nameless),
        // Without a status.
        item("StatusUpdate"),
        item("Cancel"),
        register(spring("10.0.0.9", 80)),
    ];
    let batch = json!({ "replicationList": items }).to_string();
    let answer = ask(&rig, "POST", "/peerreplication/batch/", JSON, &batch).await.json();
    let statuses = answer["responseList"].as_array().unwrap().iter();
    let statuses: Vec<_> = statuses.map(|one| one["statusCode"].as_u64().unwrap()).collect();
    assert_eq!(statuses, [404, 200, 400, 400, 200, 200]);
    assert_eq!(list(&rig, "/apps").await.0, "UP_1_");
}

#[tokio::test]
async fn a_batch_with_very_many_values_is_refused() {
    let rig = Rig::with(|config| config.request_bytes_max = 64 << 20).await;
    rig.serve();
    OldServer::default().followed_by(&rig).await;
    for (zeros, status) in [(99_000, 200), (100_000, 400)] {
        let instance = json!({ "zeros": vec![0; zeros] });
        let register = json!({ "appName": "ORDER-SVC", "id": "a", "instanceInfo": instance, "action": "Register" });
        let batch = json!({ "replicationList": [register] }).to_string();
        let answer = ask(&rig, "POST", "/peerreplication/batch/", JSON, &batch).await;
        assert_eq!(answer.status, status, "{zeros}");
    }
    // Short, but each object takes much memory.
    let nested = (0..40).fold(json!(0), |inner, _| json!({ "": inner }));
    let register = json!({ "appName": "A", "id": "a", "instanceInfo": vec![nested; 2_400], "action": "Register" });
    let batch = json!({ "replicationList": [register] }).to_string();
    assert_eq!(
        ask(&rig, "POST", "/peerreplication/batch/", JSON, &batch).await.status,
        503
    );
}

#[tokio::test]
async fn a_batch_can_be_compressed() {
    let rig = Rig::open().await;
    OldServer::default().followed_by(&rig).await;
    let path = "/peerreplication/batch/";
    let cancel = json!({ "appName": "ORDER-SVC", "id": "unknown", "action": "Cancel" });
    let batch = json!({ "replicationList": [cancel] }).to_string();
    let answer = r#"{"responseList":[{"statusCode":404}]}"#;
    rig.raw(&compressed(path, &batch)).await.is(200, answer);
    // The limit holds for what the body contains.
    let long = " ".repeat(10 * BODY_BYTES_MAX);
    assert_eq!(rig.raw(&compressed(path, &long)).await.status, 400);
}

/// Containers on several hosts may all have one address.
#[tokio::test]
async fn instances_with_the_same_address_in_one_batch_are_distinguished_by_their_host_names() {
    let rig = Rig::open().await;
    OldServer::default().followed_by(&rig).await;
    let items = ["node-a", "node-b"].map(|host| {
        let mut container = spring(host, 80);
        container["ipAddr"] = "172.17.0.2".into();
        json!({ "appName": "ORDER-SVC", "id": container["instanceId"], "instanceInfo": container, "action": "Register" })
    });
    let batch = json!({ "replicationList": items }).to_string();
    let answer = ask(&rig, "POST", "/peerreplication/batch/", JSON, &batch).await;
    assert_eq!(answer.status, 200);
    assert_eq!(rig.listed("order-svc").await, ["172.17.0.2:80", "node-b:80"]);
}

#[tokio::test]
async fn an_eureka_server_does_not_replace_the_instance_of_a_nacos_client() {
    let rig = Rig::open().await;
    rig.register("order-svc", "10.0.0.9:80", Kind::Ephemeral).await;
    OldServer::default().followed_by(&rig).await;
    let mut same = spring("10.0.0.9", 80);
    same["instanceId"] = "other-id".into();
    let register = json!({ "appName": "ORDER-SVC", "id": "other-id", "instanceInfo": same, "action": "Register" });
    let batch = json!({ "replicationList": [register] }).to_string();
    let answer = ask(&rig, "POST", "/peerreplication/batch/", JSON, &batch).await.json();
    assert_eq!(answer, json!({ "responseList": [{ "statusCode": 200 }] }));
    assert_eq!(list(&rig, "/apps").await.1, ["10.0.0.9:order-svc:80 UP ADDED"]);
}

#[tokio::test]
async fn a_node_of_muster_at_the_address_of_a_server_is_not_replicated_with() {
    let rig = Rig::open().await;
    post(&rig, "ORDER-SVC", &spring("10.0.0.1", 80)).await.is(204, "");
    let itself = Server::new(&format!("http://{}/eureka/", rig.address), None, None).unwrap();
    rig.states().eureka.follow(vec![itself], &rig.tasks).await;
    eventually("the page says so", async || {
        let page = ask(&rig, "GET", "", "", "").await.body;
        page.contains("replaced by muster; remove it from eureka.peers")
    })
    .await;
}

/// Its address may lead to muster by now. The list is copied only every 30 s, which is too rare to notice that.
#[tokio::test]
async fn a_server_also_gets_batches_while_nothing_changes() {
    let rig = Rig::open().await;
    let server = OldServer::default().followed_by(&rig).await;
    eventually("a second batch without a change", async || {
        server.told.lock().iter().filter(|told| *told == "nothing").count() > 1
    })
    .await;
}

#[tokio::test]
async fn a_node_tells_other_nodes_that_it_is_no_eureka_server() {
    let rig = Rig::open().await;
    post(&rig, "ORDER-SVC", &spring("10.0.0.1", 80)).await.is(204, "");
    // Otherwise, they could take what this node lists for newer heartbeats of a client that is gone.
    for (method, path) in [
        ("GET", "/apps/"),
        ("GET", "/apps/ORDER-SVC/10.0.0.1:order-svc:80"),
        ("POST", "/peerreplication/batch/"),
    ] {
        let sender = "DiscoveryIdentity-Name: muster\r\n";
        ask(&rig, method, path, sender, "").await.is(421, "");
    }
}

#[tokio::test]
async fn an_eureka_server_needs_the_permissions_of_its_clients() {
    let rig = Rig::enforced().await;
    OldServer::default().followed_by(&rig).await;
    let token = rig.token_of("ann", &[("public:*:naming/order-svc", "w")]).await;
    let (mut own, mut other) = (spring("10.0.0.1", 80), spring("10.0.0.1", 81));
    own["lastDirtyTimestamp"] = "5".into();
    (other["app"], other["vipAddress"]) = ("LEDGER".into(), "ledger".into());
    let items = [own, other].map(|instance| {
        json!({ "appName": instance["app"], "id": instance["instanceId"], "instanceInfo": instance, "action": "Register" })
    });
    let batch = json!({ "replicationList": items }).to_string();
    let path = "/peerreplication/batch/";
    assert_eq!(ask(&rig, "POST", path, JSON, &batch).await.status, 401);
    let headers = format!("{JSON}{}", super::access::bearer(&token));
    let answer = ask(&rig, "POST", path, &headers, &batch).await.json();
    assert_eq!(
        answer,
        json!({ "responseList": [{ "statusCode": 200 }, { "statusCode": 401 }] })
    );
    // The answers do not tell whether the first instance exists, and not what the newer registration of the second one contains.
    let heartbeats = [("LEDGER", "unknown"), ("ORDER-SVC", "10.0.0.1:order-svc:80")]
        .map(|(app, id)| json!({ "appName": app, "id": id, "lastDirtyTimestamp": 4, "action": "Heartbeat" }));
    let batch = json!({ "replicationList": heartbeats }).to_string();
    let answer = ask(&rig, "POST", path, &headers, &batch).await.json();
    assert_eq!(
        answer,
        json!({ "responseList": [{ "statusCode": 401 }, { "statusCode": 409 }] })
    );
}
