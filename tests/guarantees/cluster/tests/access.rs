//! Access control on all nodes of a cluster.

use anyhow::ensure;
use muster_sdk::calls::CallError;
use muster_sdk::{Instance, Naming};
use muster_testkit::login::{act_as, log_in, token};
use muster_testkit::{Cluster, GrpcClient, Http, Listed, PATIENCE, Spec, Subscriber, V1, cluster_prepared, eventually};
use std::ops::Deref;
use std::time::Duration;
use tokio::sync::{Mutex, MutexGuard};

/// All clients of this process send the same token, so these tests run one after the other.
pub(crate) static TURN: Mutex<()> = Mutex::const_new(());

struct Enforced {
    cluster: Cluster,
    _turn: MutexGuard<'static, ()>,
}

impl Deref for Enforced {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        &self.cluster
    }
}

async fn enforced() -> Enforced {
    let turn = TURN.lock().await;
    let arguments = ["--set", "access.mode=enforced"];
    Enforced {
        cluster: cluster_prepared(3, &arguments, |_| Ok(())).await.unwrap(),
        _turn: turn,
    }
}

/// Creates a user with a role of the same name that may read the public namespace. Returns a token.
async fn reader(cluster: &Cluster, name: &str) -> String {
    user(cluster, name, "public:*:*", "r").await
}

/// Creates a user with a role of the same name that has this permission. Returns a token.
async fn user(cluster: &Cluster, name: &str, resource: &str, action: &str) -> String {
    let (http, address) = (cluster.http(), cluster.address(1));
    for (path, parameters) in [
        ("user", vec![("username", name), ("password", "secret")]),
        ("role", vec![("role", name), ("username", name)]),
        (
            "permission",
            vec![("role", name), ("resource", resource), ("action", action)],
        ),
    ] {
        let path = format!("/nacos/v3/auth/{path}");
        http.post(&address, &path, &parameters).await.unwrap().ok().unwrap();
    }
    log_in(http, &address, name, "secret").await.unwrap()
}

fn has(list: &Listed, address: &str) -> bool {
    list.all.contains(address)
}

/// Waits until every node answers the list of a service to the current user with this status.
async fn all_answer(cluster: &Cluster, status: u16) {
    eventually(PATIENCE, "every node gives the same verdict", || async {
        for node in cluster.ids() {
            let (address, list) = (cluster.address(node), [("serviceName", "shop")]);
            let answer = cluster
                .http()
                .get(&address, "/nacos/v1/ns/instance/list", &list)
                .await?;
            ensure!(answer.status == status, "node {node} answers {}", answer.status);
        }
        Ok(())
    })
    .await
    .unwrap();
}

// In the gate.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_script_with_a_login_gets_udp_pushes_of_both_kinds_from_each_node() {
    let cluster = enforced().await;
    let (admin, ann) = (token(), reader(&cluster, "ann").await);
    act_as(Some(ann.clone()));
    all_answer(&cluster, 200).await;
    for node in cluster.ids() {
        let script = V1::new(Http::new().with_agent("curl/8.5.0"), cluster.address(node));
        let ephemeral = Spec::ephemeral(&format!("orders-{node}"), "127.0.0.1", 9);
        let persistent = Spec::persistent(&format!("database-{node}"), "127.0.0.1", 9);
        for instance in [ephemeral, persistent] {
            let socket = Subscriber::bind([127, 0, 0, 1].into()).await.unwrap();
            act_as(Some(ann.clone()));
            script
                .subscribe(&instance.service, "127.0.0.1", socket.port)
                .await
                .unwrap();
            act_as(admin.clone());
            cluster
                .v1(node % 3 + 1)
                .register(&instance)
                .await
                .unwrap()
                .ok()
                .unwrap();
            while !has(&socket.next(PATIENCE).await.unwrap().list, "127.0.0.1:9") {}
        }
    }
}

/// Revokes a right at node 1 while its user is subscribed at all nodes.
// In the gate.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_revoked_reader_gets_no_pushes_on_any_node_and_others_still_do() {
    let cluster = enforced().await;
    let admin = token();
    let (ann, bob) = (reader(&cluster, "ann").await, reader(&cluster, "bob").await);
    let (mut revoked, mut others, mut sockets) = (Vec::new(), Vec::new(), Vec::new());
    for node in cluster.ids() {
        for (reader, streams) in [(&ann, &mut revoked), (&bob, &mut others)] {
            act_as(Some(reader.clone()));
            let stream = GrpcClient::connect(&cluster.grpc_address(node)).await.unwrap();
            // This member may lag behind the one that has issued the token.
            stream.subscribe("shop").await.unwrap();
            streams.push(stream);
        }
        act_as(Some(ann.clone()));
        let socket = Subscriber::bind([127, 0, 0, 1].into()).await.unwrap();
        cluster
            .v1(node)
            .subscribe("shop", "127.0.0.1", socket.port)
            .await
            .unwrap();
        sockets.push(socket);
    }
    act_as(admin.clone());
    let publisher = GrpcClient::connect(&cluster.grpc_address(1)).await.unwrap();
    publisher.register("shop", "10.1.0.1", 80).await.unwrap();
    for stream in revoked.iter_mut().chain(&mut others) {
        stream.until_listed("shop", &["10.1.0.1:80"], PATIENCE).await.unwrap();
    }
    for socket in &sockets {
        while !has(&socket.next(PATIENCE).await.unwrap().list, "10.1.0.1:80") {}
    }

    let grant = [("role", "ann"), ("resource", "public:*:*"), ("action", "r")];
    let address = cluster.address(1);
    let deleted = cluster
        .http()
        .delete(&address, "/nacos/v3/auth/permission", &grant)
        .await;
    deleted.unwrap().ok().unwrap();
    act_as(Some(ann));
    all_answer(&cluster, 403).await;

    act_as(admin);
    let second = GrpcClient::connect(&cluster.grpc_address(2)).await.unwrap();
    second.register("shop", "10.1.0.2", 80).await.unwrap();
    for stream in &mut others {
        stream
            .until_listed("shop", &["10.1.0.1:80", "10.1.0.2:80"], PATIENCE)
            .await
            .unwrap();
    }
    // The others have it, so a push to the revoked reader would be on its way.
    for stream in &mut revoked {
        while let Some(heard) = stream.pushed_within(Duration::from_millis(300)).await {
            assert!(!format!("{heard:?}").contains("10.1.0.2"), "{heard:?}");
        }
    }
    for socket in &sockets {
        while let Ok(push) = socket.next(Duration::from_millis(300)).await {
            assert!(!has(&push.list, "10.1.0.2:80"), "{push:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_token_ends_on_all_nodes_with_the_password_the_role_or_the_user() {
    let cluster = enforced().await;
    let admin = token();
    for (name, path, change) in [
        ("ann", "user", ("newPassword", "other")),
        ("ben", "role", ("role", "ben")),
        ("cid", "user", ("username", "cid")),
    ] {
        act_as(admin.clone());
        let token = reader(&cluster, name).await;
        act_as(Some(token.clone()));
        all_answer(&cluster, 200).await;
        act_as(admin.clone());
        let (address, path) = (cluster.address(1), format!("/nacos/v3/auth/{path}"));
        let parameters = [("username", name), change];
        let changed = match change {
            ("newPassword", _) => cluster.http().put(&address, &path, &parameters).await,
            _ => cluster.http().delete(&address, &path, &parameters).await,
        };
        changed.unwrap().ok().unwrap();
        act_as(Some(token));
        all_answer(&cluster, 403).await;
    }
}

/// An OAuth2 client revokes its token at node 2 while it is subscribed at all nodes with it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_revoked_oauth2_token_ends_on_all_nodes_with_its_pushes() {
    let cluster = enforced().await;
    let (admin, http) = (token(), cluster.http());
    reader(&cluster, "shop").await;
    let settings = [("client_id", "shop"), ("roles", "shop")];
    let path = "/nacos/v3/admin/muster/access/clients";
    let created = http
        .post(&cluster.address(1), path, &settings)
        .await
        .unwrap()
        .ok()
        .unwrap();
    let secret = created.json().unwrap()["client_secret"].as_str().unwrap().to_owned();
    let client = [("client_id", "shop"), ("client_secret", secret.as_str())];
    // Each node issues tokens, also one that has not heard of the client yet.
    let mut tokens = Vec::new();
    for node in cluster.ids() {
        let form = [&client[..], &[("grant_type", "client_credentials")]].concat();
        let issued = http.post_form(&cluster.address(node), "/oauth/token", &form).await;
        let issued = issued.unwrap().ok().unwrap().json().unwrap();
        tokens.push(issued["access_token"].as_str().unwrap().to_owned());
    }
    act_as(Some(tokens[0].clone()));
    let mut streams = Vec::new();
    for node in cluster.ids() {
        let stream = GrpcClient::connect(&cluster.grpc_address(node)).await.unwrap();
        stream.subscribe("shop").await.unwrap();
        streams.push(stream);
    }
    act_as(admin.clone());
    let publisher = GrpcClient::connect(&cluster.grpc_address(1)).await.unwrap();
    publisher.register("shop", "10.1.0.1", 80).await.unwrap();
    for stream in &mut streams {
        stream.until_listed("shop", &["10.1.0.1:80"], PATIENCE).await.unwrap();
    }

    let form = [&client[..], &[("token", tokens[0].as_str())]].concat();
    let revoked = http.post_form(&cluster.address(2), "/oauth/revoke", &form).await;
    revoked.unwrap().ok().unwrap();
    act_as(Some(tokens[0].clone()));
    all_answer(&cluster, 403).await;
    act_as(Some(tokens[1].clone()));
    all_answer(&cluster, 200).await;

    act_as(admin);
    let second = GrpcClient::connect(&cluster.grpc_address(2)).await.unwrap();
    second.register("shop", "10.1.0.2", 80).await.unwrap();
    for stream in &mut streams {
        while let Some(heard) = stream.pushed_within(Duration::from_millis(300)).await {
            assert!(!format!("{heard:?}").contains("10.1.0.2"), "{heard:?}");
        }
    }
}

/// Followers forward persistent writes to the leader, which trusts them.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_forwards_only_what_its_caller_may_change() {
    let cluster = enforced().await;
    let admin = token();
    act_as(Some(user(&cluster, "ann", "public:*:naming/mine", "rw").await));
    for node in cluster.ids() {
        let register = async |service: &str| {
            let spec = Spec::persistent(service, "10.2.0.1", node as u16);
            cluster.v1(node).register(&spec).await.unwrap().status
        };
        // This member may lag behind the one that has issued the token.
        assert_eq!(register("mine").await, 200, "node {node}");
        assert_eq!(register("other").await, 403, "node {node}");
    }
    act_as(admin);
    for node in cluster.ids() {
        let listed = cluster.v1(node).list("other").await.unwrap();
        assert!(listed.all.is_empty(), "{listed:?}");
    }
}

/// Such a node knows no users until the other nodes have sent them.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_with_an_emptied_disk_lets_nobody_in_without_a_login() {
    let mut enforced = enforced().await;
    let (admin, cluster) = (token(), &mut enforced.cluster);
    cluster.kill(3).await.unwrap();
    cluster.empty(3).unwrap();
    cluster.start(3).unwrap();
    let (http, address) = (cluster.http(), cluster.address(3));
    let instance = [("serviceName", "shop"), ("ip", "10.1.0.1"), ("port", "80")];
    eventually(PATIENCE, "the node knows its users again", || async {
        act_as(None);
        for (path, parameters) in [
            ("/nacos/v1/ns/instance", &instance[..]),
            ("/nacos/v3/auth/user/admin", &[("password", "of a stranger")]),
        ] {
            let answer = http.post(&address, path, parameters).await?;
            assert_ne!(answer.status, 200, "{path}: {}", answer.body);
        }
        act_as(admin.clone());
        let list = http.get(&address, "/nacos/v1/ns/instance/list", &instance[..1]);
        list.await?.ok()
    })
    .await
    .unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_of_the_library_logs_in_with_a_password_or_as_an_oauth2_client() {
    let cluster = enforced().await;
    user(&cluster, "shop", "public:*:*", "rw").await;
    let path = "/nacos/v3/admin/muster/access/clients";
    let settings = [("client_id", "shop"), ("roles", "shop")];
    let created = cluster.http().post(&cluster.address(1), path, &settings).await;
    let created = created.unwrap().ok().unwrap().json().unwrap();
    let secret = created["client_secret"].as_str().unwrap();
    let builder = || Naming::builder().servers(cluster.addresses());
    let clients = [
        builder().password("shop", "secret"),
        builder().client_credentials("shop", secret),
    ];
    for client in clients {
        let naming = client.build().unwrap();
        let registered = eventually(PATIENCE, "the node knows the new role", || async {
            Ok(naming.register("shop", Instance::local(1)).await?)
        });
        let registration = registered.await.unwrap();
        assert_eq!(naming.query("shop").await.unwrap()[0].port, 1);
        registration.deregister().await.unwrap();
    }
    for stranger in [builder(), builder().password("shop", "wrong")] {
        let naming = stranger.build().unwrap();
        let refused = naming.query("shop").await.unwrap_err();
        assert!(refused.is_denied(), "{refused}");
        let failed = naming.service("shop").get("/").await.unwrap_err();
        assert!(
            matches!(&failed, CallError::NoList { reason, .. } if reason.contains("answered 40")),
            "{failed}"
        );
    }
}
