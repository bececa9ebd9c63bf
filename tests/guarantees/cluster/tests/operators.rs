//! Changes that operators make to instances and services.

use anyhow::{Context, ensure};
use muster_cluster::metric;
use muster_testkit::{Cluster, GrpcClient, PATIENCE, Spec, Subscriber, cluster, eventually, login};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;
use tokio::time::Instant;

const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

async fn admin(cluster: &Cluster, node: u64, service: &str) -> anyhow::Result<Value> {
    let (address, named) = (cluster.address(node), [("serviceName", service)]);
    let answer = cluster.http().get(&address, "/nacos/v3/admin/muster/service", &named);
    answer.await?.ok()?.json()
}

async fn put(cluster: &Cluster, node: u64, path: &str, parameters: &[(&str, &str)]) -> anyhow::Result<()> {
    cluster
        .http()
        .put(&cluster.address(node), path, parameters)
        .await?
        .ok()
        .map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_protected_service_looks_healthy_on_every_wire_and_as_it_is_to_operators() {
    let cluster = cluster(3).await.unwrap();
    let service = [("serviceName", "kept")];
    let threshold = [service[0], ("protectThreshold", "0.5")];
    cluster
        .http()
        .post(&cluster.address(1), "/nacos/v1/ns/service", &threshold)
        .await
        .unwrap()
        .ok()
        .unwrap();
    let specs: Vec<_> = (81..85)
        .map(|port| Spec::persistent("kept", "10.6.0.1", port))
        .collect();
    for spec in &specs {
        cluster.v1(1).register(spec).await.unwrap().ok().unwrap();
    }
    let by_hand = [
        service[0],
        ("clusterName", "DEFAULT"),
        ("checkPort", "80"),
        ("useInstancePort4Check", "true"),
        ("healthChecker", r#"{"type":"NONE"}"#),
    ];
    put(&cluster, 2, "/nacos/v1/ns/cluster", &by_hand).await.unwrap();
    cluster.converged(PATIENCE).await.unwrap();
    let (mut ears, mut streams) = (Vec::new(), Vec::new());
    for node in cluster.ids() {
        let ear = Subscriber::bind(LOOPBACK).await.unwrap();
        cluster.v1(node).subscribe("kept", "127.0.0.1", ear.port).await.unwrap();
        ears.push(ear);
        let stream = GrpcClient::connect(&cluster.grpc_address(node)).await.unwrap();
        stream.subscribe("kept").await.unwrap();
        streams.push(stream);
    }
    let set_health = async |ports: std::ops::Range<u16>, healthy: &str| {
        for port in ports {
            let port = port.to_string();
            let one = [
                service[0],
                ("ip", "10.6.0.1"),
                ("port", port.as_str()),
                ("healthy", healthy),
            ];
            put(&cluster, 3, "/nacos/v1/ns/health/instance", &one).await.unwrap();
        }
    };
    // What each node reports by HTTP, by gRPC, to operators, and in its metrics.
    let says = async |node: u64| -> anyhow::Result<(usize, usize, Value, usize, u64)> {
        let http = cluster.v1(node).list("kept").await?.healthy.len();
        let grpc = GrpcClient::connect(&cluster.grpc_address(node))
            .await?
            .query("kept")
            .await?
            .healthy
            .len();
        let shown = admin(&cluster, node, "kept").await?;
        let instances = shown["instances"].as_array().context("instances")?;
        let healthy = instances.iter().filter(|it| it["healthy"] == true).count();
        let masked = metric(&cluster, node, "muster_naming_masked_services", &[]).await?;
        Ok((http, grpc, shown["protection"].clone(), healthy, masked))
    };
    let well = json!({"http": false, "grpc": false, "reason": null});
    let reason = "1 of 4 instances are healthy, which is not above the threshold 0.5";
    let masked = json!({"http": true, "grpc": true, "reason": reason});
    for (ports, healthy, wanted) in [
        (81..84, "false", (4, 4, masked, 1, 1)),
        (81..83, "true", (3, 3, well, 3, 0)),
    ] {
        set_health(ports, healthy).await;
        for node in cluster.ids() {
            eventually(PATIENCE, "the node reports the health", || async {
                let said = says(node).await?;
                ensure!(said == wanted, "node {node} reports {said:?}, not {wanted:?}");
                Ok(())
            })
            .await
            .unwrap();
        }
        let healthy = wanted.0;
        for ear in &ears {
            ear.until(PATIENCE, |push| push.list.healthy.len() == healthy)
                .await
                .unwrap();
        }
        for stream in &mut streams {
            let pushed = stream.until(PATIENCE, |heard| {
                muster_testkit::list_of(&heard.json).is_ok_and(|list| list.healthy.len() == healthy)
            });
            pushed.await.unwrap();
        }
    }
}

/// The properties of an instance that operators can edit.
type Shown = (f64, bool, BTreeMap<String, String>);

async fn shown(cluster: &Cluster, node: u64, service: &str, port: u16) -> anyhow::Result<Shown> {
    let service = admin(cluster, node, service).await?;
    let instances = service["instances"].as_array().context("instances")?;
    let one = instances
        .iter()
        .find(|it| it["port"] == port)
        .with_context(|| format!("{port} is not listed"))?;
    let metadata = serde_json::from_value(one["metadata"].clone())?;
    Ok((
        one["weight"].as_f64().context("weight")?,
        one["enabled"] == true,
        metadata,
    ))
}

async fn all_show(cluster: &Cluster, service: &str, port: u16, wanted: &Shown, what: &str) {
    for node in cluster.ids() {
        let looked = eventually(PATIENCE, what, || async {
            let found = shown(cluster, node, service, port).await?;
            ensure!(found == *wanted, "node {node}, {service}: {found:?}, not {wanted:?}");
            Ok(())
        });
        looked.await.unwrap();
    }
}

/// Adds the times of a long lease to the metadata, because no beats are sent in these tests.
fn leased(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    let lease = Spec::ephemeral("", "", 0).with_lease_ms(5_000, 120_000, 180_000);
    let mut metadata: BTreeMap<_, _> = serde_json::from_str(&lease.metadata).unwrap();
    metadata.extend(pairs.iter().map(|&(key, value)| (key.to_owned(), value.to_owned())));
    metadata
}

/// Edits everything that an operator can change: the weight, whether it is enabled, and the metadata, which is merged.
async fn edit(cluster: &Cluster, node: u64, service: &str, spec: &Spec) {
    let (port, ephemeral) = (spec.port.to_string(), spec.ephemeral.to_string());
    let named = [
        ("serviceName", service),
        ("ip", spec.ip.as_str()),
        ("port", port.as_str()),
        ("ephemeral", ephemeral.as_str()),
    ];
    let metadata = json!(leased(&[("by", "operator")])).to_string();
    let whole = [("weight", "7"), ("enabled", "false"), ("metadata", metadata.as_str())];
    put(cluster, node, "/nacos/v1/ns/instance", &[&named[..], &whole].concat())
        .await
        .unwrap();
    let instances =
        json!([{"ip": spec.ip, "port": spec.port, "clusterName": "DEFAULT", "ephemeral": spec.ephemeral}]).to_string();
    let batch = [
        ("serviceName", service),
        ("consistencyType", if spec.ephemeral { "ephemeral" } else { "persist" }),
        ("instances", instances.as_str()),
        ("metadata", r#"{"more":"of it"}"#),
    ];
    put(cluster, node, "/nacos/v1/ns/instance/metadata/batch", &batch)
        .await
        .unwrap();
}

/// G12, R3: an edit stays when the client repeats its registration, and ends when it registers something else or leaves. This
/// holds whichever node receives which request, and however long the instance is away.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_operators_edit_lasts_until_the_instance_registers_something_else_or_leaves() {
    let cluster = cluster(3).await.unwrap();
    let edited = |own| {
        let metadata = leased(&[("own", own), ("by", "operator"), ("more", "of it")]);
        (7.0, false, metadata)
    };
    let mut cases = Vec::new();
    for (name, ephemeral) in [("e", true), ("p", false)] {
        // Each call goes to another node than the one before. After a deregistration, beats are ignored for some seconds.
        // One client waits longer than that, and one does not wait.
        for (turn, waits_s) in [(1, 0), (2, 2), (3, 7)] {
            let spec = Spec {
                ephemeral,
                metadata: json!(leased(&[("own", "yes")])).to_string(),
                ..Spec::ephemeral(&format!("edited-{name}{turn}"), "10.6.0.2", 80 + turn as u16)
            };
            cases.push((spec, turn, Duration::from_secs(waits_s)));
        }
    }
    let plain = |own| (1.0, true, leased(&[("own", own)]));
    let register = async |node: u64, spec: &Spec| drop(cluster.v1(node).register(spec).await.unwrap().ok().unwrap());
    let other = |turn: u64, by: u64| 1 + (turn + by) % 3;
    for (spec, turn, _) in &cases {
        register(*turn, spec).await;
    }
    for (spec, _, _) in &cases {
        all_show(&cluster, &spec.service, spec.port, &plain("yes"), "registered").await;
    }
    // An edit is not changed by a beat.
    for (spec, turn, _) in &cases {
        edit(&cluster, other(*turn, 0), &spec.service, spec).await;
    }
    for (spec, turn, _) in &cases {
        all_show(&cluster, &spec.service, spec.port, &edited("yes"), "edited").await;
        if spec.ephemeral {
            cluster.v1(other(*turn, 1)).beat(spec).await.unwrap().ok().unwrap();
        }
    }
    tokio::time::sleep(Duration::from_secs(1)).await;
    for (spec, _, _) in &cases {
        all_show(
            &cluster,
            &spec.service,
            spec.port,
            &edited("yes"),
            "a beat edits nothing",
        )
        .await;
    }
    // The client repeats its registration, as after a reconnect.
    for (spec, turn, _) in &cases {
        register(other(*turn, 1), spec).await;
    }
    tokio::time::sleep(Duration::from_secs(1)).await;
    for (spec, _, _) in &cases {
        all_show(&cluster, &spec.service, spec.port, &edited("yes"), "repeated").await;
    }
    // It registers something else.
    for (spec, turn, _) in &mut cases {
        spec.metadata = json!(leased(&[("own", "other")])).to_string();
        register(other(*turn, 1), spec).await;
    }
    for (spec, turn, _) in &cases {
        all_show(&cluster, &spec.service, spec.port, &plain("other"), "something else").await;
        edit(&cluster, other(*turn, 0), &spec.service, spec).await;
    }
    // Edited, deregistered, and back after a while: nothing of the edit is left.
    for (spec, turn, _) in &cases {
        all_show(&cluster, &spec.service, spec.port, &edited("other"), "edited again").await;
        cluster
            .v1(other(*turn, 1))
            .deregister(spec)
            .await
            .unwrap()
            .ok()
            .unwrap();
    }
    let left = Instant::now();
    for (spec, turn, waits) in [&cases[..]].concat().iter().collect::<Vec<_>>() {
        tokio::time::sleep_until(left + *waits).await;
        register(other(*turn, 2), spec).await;
        all_show(&cluster, &spec.service, spec.port, &plain("other"), "back").await;
    }
    // The edit must not come back later from another node.
    cluster.converged(PATIENCE).await.unwrap();
    for (spec, _, _) in &cases {
        all_show(&cluster, &spec.service, spec.port, &plain("other"), "still").await;
    }
}

/// G12, R3: a gRPC client repeats its registration after every reconnect.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_operators_edit_survives_reconnects_and_a_restart_of_the_node_until_the_client_deregisters() {
    let mut cluster = cluster(3).await.unwrap();
    let publisher = GrpcClient::connect(&cluster.grpc_address(1)).await.unwrap();
    publisher.register("held", "10.6.0.3", 80).await.unwrap();
    let spec = Spec::ephemeral("held", "10.6.0.3", 80);
    let plain = (1.0, true, BTreeMap::new());
    let edited = (7.0, false, leased(&[("by", "operator"), ("more", "of it")]));
    all_show(&cluster, "held", 80, &plain, "registered").await;
    edit(&cluster, 2, "held", &spec).await;
    all_show(&cluster, "held", 80, &edited, "edited").await;
    // Longer than it takes until the node renews the lease of an open connection.
    tokio::time::sleep(Duration::from_secs(6)).await;
    all_show(&cluster, "held", 80, &edited, "an open connection edits nothing").await;
    publisher.register("held", "10.6.0.3", 80).await.unwrap();
    tokio::time::sleep(Duration::from_secs(1)).await;
    all_show(&cluster, "held", 80, &edited, "repeated").await;
    let ended = Instant::now();
    drop(publisher);
    let gone = eventually(PATIENCE, "it has left", || async {
        for node in cluster.ids() {
            ensure!(
                cluster.v1(node).list("held").await?.all.is_empty(),
                "node {node} lists it"
            );
        }
        Ok(())
    });
    gone.await.unwrap();
    eprintln!("it has left after {:?}", ended.elapsed());
    let again = GrpcClient::connect(&cluster.grpc_address(2)).await.unwrap();
    again.register("held", "10.6.0.3", 80).await.unwrap();
    all_show(&cluster, "held", 80, &edited, "reconnected").await;
    cluster.stop(2).await.unwrap();
    let third = GrpcClient::connect(&cluster.grpc_address(3)).await.unwrap();
    third.register("held", "10.6.0.3", 80).await.unwrap();
    cluster.restart(2).await.unwrap();
    all_show(&cluster, "held", 80, &edited, "after a restart of its node").await;
    third.deregister("held", "10.6.0.3", 80).await.unwrap();
    third.register("held", "10.6.0.3", 80).await.unwrap();
    all_show(&cluster, "held", 80, &plain, "a new registration").await;
}

/// Runs a command of an operator at the first node. Returns whether it has succeeded, and what it has printed.
pub(crate) async fn muster(cluster: &Cluster, arguments: &[&str]) -> (bool, String) {
    muster_at(&cluster.address(1), arguments).await
}

/// Runs `muster cluster` at a node, to change the members or the leader.
pub(crate) async fn change_cluster(server: &str, [change, member]: [&str; 2]) -> anyhow::Result<()> {
    let (done, said) = muster_at(server, &["cluster", change, member]).await;
    ensure!(done, "{change} {member}: {said}");
    Ok(())
}

async fn muster_at(server: &str, arguments: &[&str]) -> (bool, String) {
    let mut command = tokio::process::Command::new(muster_testkit::muster().unwrap());
    command.args(arguments).args(["--server", server]);
    let run = command.envs(login::environment()).output();
    let output = run.await.unwrap();
    let is_done = muster_testkit::exit_code(&output) == Some(0);
    let text = [output.stdout, output.stderr].concat();
    (is_done, String::from_utf8_lossy(&text).into_owned())
}

/// G13 in `docs/reference/guarantees.md`.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_instance_is_safe_to_stop_only_when_every_subscriber_on_every_node_has_acknowledged() {
    let cluster = cluster(3).await.unwrap();
    let publisher = GrpcClient::connect(&cluster.grpc_address(1)).await.unwrap();
    let both = [80, 81].map(|port| ("10.6.0.4".to_owned(), port));
    publisher.publish_batch("drained", &both).await.unwrap();
    let mut subscribers = Vec::new();
    for node in cluster.ids() {
        let subscriber = GrpcClient::connect(&cluster.grpc_address(node)).await.unwrap();
        subscriber.subscribe("drained").await.unwrap();
        subscribers.push(subscriber);
    }
    let drain = ["instance", "drain", "drained", "10.6.0.4:80", "--timeout", "8"];
    subscribers[2].set_mute(true);
    let (done, said) = muster(&cluster, &drain).await;
    assert!(!done && said.contains("at member 3 has not confirmed"), "{said}");
    assert!(!said.contains("at member 1") && !said.contains("at member 2"), "{said}");
    assert!(said.contains("waiting up to"), "{said}");
    assert_eq!(cluster.v1(2).list("drained").await.unwrap().all.len(), 1);
    subscribers[2].set_mute(false);
    // The subscribers say that they are Java, so they may be Spring applications.
    let (done, said) = muster(&cluster, &drain).await;
    assert!(!done && said.contains("may have cached the old list"), "{said}");
    let (done, said) = muster(&cluster, &[&drain[..5], &["30", "--caller-cache", "1"]].concat()).await;
    assert!(
        done && said.contains("safe to stop: 10.6.0.4:80; 3 subscribers"),
        "{said}"
    );
    let (done, _) = muster(&cluster, &["instance", "enable", "drained", "10.6.0.4:80"]).await;
    assert!(done);
    let enabled = eventually(PATIENCE, "it is listed again", || async {
        ensure!(cluster.v1(3).list("drained").await?.all.len() == 2);
        Ok(())
    });
    enabled.await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_instance_is_not_safe_to_stop_while_the_subscribers_of_a_restarted_node_are_unknown() {
    let mut cluster = cluster(3).await.unwrap();
    let publisher = GrpcClient::connect(&cluster.grpc_address(1)).await.unwrap();
    let both = [80, 81].map(|port| ("10.6.0.4".to_owned(), port));
    publisher.publish_batch("drained", &both).await.unwrap();
    cluster.kill(2).await.unwrap();
    cluster.restart(2).await.unwrap();
    let drain = ["instance", "drain", "drained", "10.6.0.4:80", "--timeout", "3"];
    let (done, said) = muster(&cluster, &drain).await;
    assert!(!done && said.contains("may not have asked again"), "{said}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_instances_of_a_host_are_drained_and_enabled_with_one_command() {
    let cluster = cluster(3).await.unwrap();
    for (service, host, port) in [
        ("one", "10.6.0.7", 80),
        ("one", "10.6.0.8", 80),
        ("two", "10.6.0.7", 81),
        ("two", "10.6.0.8", 81),
    ] {
        let spec = Spec::ephemeral(service, host, port).with_lease_ms(5_000, 600_000, 600_000);
        cluster.v1(1).register(&spec).await.unwrap().ok().unwrap();
    }
    let subscriber = GrpcClient::connect(&cluster.grpc_address(2)).await.unwrap();
    subscriber.subscribe("two").await.unwrap();
    let shown = async |count: usize| {
        let shown = eventually(PATIENCE, "all nodes list this number of instances", || async {
            for (node, service) in [(1, "one"), (2, "two"), (3, "one")] {
                let listed = cluster.v1(node).list(service).await?.all;
                ensure!(listed.len() == count, "node {node} lists {listed:?} of {service}");
            }
            Ok(())
        });
        shown.await.unwrap();
    };
    shown(2).await;
    let drain = ["instance", "drain", "--host", "10.6.0.7", "--caller-cache", "0"];
    let (done, said) = muster(&cluster, &[&drain[..], &["--dry-run"]].concat()).await;
    for service in ["one", "two"] {
        let effect = format!("{service} that would get requests: 1, before: 2");
        assert!(done && said.contains(&effect), "{said}");
    }
    shown(2).await;
    let (done, said) = muster(&cluster, &drain).await;
    let safe = "safe to stop: 10.6.0.7:80, 10.6.0.7:81; 1 subscriber has";
    assert!(done && said.contains(safe), "{said}");
    shown(1).await;
    let (done, said) = muster(&cluster, &["instance", "enable", "--host", "10.6.0.7"]).await;
    assert!(done, "{said}");
    shown(2).await;
    let (done, said) = muster(&cluster, &["instance", "drain", "two", "--all", "--caller-cache", "0"]).await;
    assert!(
        done && said.contains("nobody serves public/DEFAULT_GROUP/two"),
        "{said}"
    );
}

/// A new cluster of another size gets everything that the old one had acknowledged.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_of_one_remaining_node_is_restored_into_a_new_cluster() {
    let mut old = cluster(3).await.unwrap();
    for port in 80..90 {
        let spec = Spec::persistent("kept", "10.6.0.5", port);
        old.v1(1 + u64::from(port) % 3)
            .register(&spec)
            .await
            .unwrap()
            .ok()
            .unwrap();
    }
    old.converged(PATIENCE).await.unwrap();
    for lost in [2, 3] {
        old.kill(lost).await.unwrap();
    }
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("rescue");
    let file = file.to_str().unwrap();
    let (done, said) = muster(&old, &["snapshot", "save", file]).await;
    assert!(!done, "there is no leader: {said}");
    let (done, said) = muster(&old, &["snapshot", "save", file, "--without-leader"]).await;
    assert!(done && said.contains("may be missing"), "{said}");
    drop(old);
    let new = cluster(1).await.unwrap();
    let (done, said) = muster(&new, &["snapshot", "restore", file]).await;
    assert!(done && said.contains("10 persistent instances"), "{said}");
    if let Some((user, password)) = login::account() {
        // The users are those of the old cluster now, which ends the login.
        let token = login::log_in(new.http(), &new.address(1), user, password).await;
        login::act_as(Some(token.unwrap()));
    }
    assert_eq!(new.v1(1).list("kept").await.unwrap().all.len(), 10);
}

async fn has_no_problem(cluster: &Cluster) {
    let (done, said) = muster(cluster, &["doctor"]).await;
    assert!(done, "{said}");
    assert!(
        !said.contains("feature level"),
        "a new cluster has the newest level: {said}"
    );
}

/// An export of the new cluster is equal to that of the old one.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_a_cluster_exports_another_one_imports_and_both_are_healthy() {
    let old = cluster(1).await.unwrap();
    let namespace = [("customNamespaceId", "dev"), ("namespaceName", "Development")];
    let address = old.address(1);
    let created = old.http().post(&address, "/nacos/v1/console/namespaces", &namespace);
    created.await.unwrap().ok().unwrap();
    for service in ["one", "two"] {
        let by_hand = [
            ("serviceName", service),
            ("clusterName", "DEFAULT"),
            ("checkPort", "81"),
            ("useInstancePort4Check", "true"),
            ("healthChecker", r#"{"type":"NONE"}"#),
        ];
        let threshold = [("serviceName", service), ("protectThreshold", "0.3")];
        let created = old.http().post(&address, "/nacos/v1/ns/service", &threshold);
        created.await.unwrap().ok().unwrap();
        put(&old, 1, "/nacos/v1/ns/cluster", &by_hand).await.unwrap();
        for port in 80..100 {
            let spec = Spec::persistent(service, "10.6.0.9", port);
            old.v1(1).register(&spec).await.unwrap().ok().unwrap();
        }
    }
    let (done, exported) = muster(&old, &["export"]).await;
    assert!(done && exported.lines().count() == 1 + 1 + 2 * 21 + 1, "{exported}");
    has_no_problem(&old).await;
    drop(old);
    let new = cluster(1).await.unwrap();
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("exported");
    std::fs::write(&file, &exported).unwrap();
    let import = ["import", file.to_str().unwrap()];
    let (done, said) = muster(&new, &[&import[..], &["--dry-run"]].concat()).await;
    assert!(
        done && said.contains("instances: 40 would be added, 0 changed"),
        "{said}"
    );
    let (done, said) = muster(&new, &import).await;
    assert!(done && said.contains("40 persistent instances"), "{said}");
    assert_eq!(muster(&new, &["export"]).await.1, exported);
    let (done, said) = muster(&new, &[&import[..], &["--dry-run"]].concat()).await;
    assert!(
        done && said.contains("instances: 0 would be added, 0 changed, and 40"),
        "{said}"
    );
    has_no_problem(&new).await;
    let (interrupted, _) = exported.trim_end().rsplit_once('\n').unwrap();
    std::fs::write(&file, interrupted).unwrap();
    let (done, said) = muster(&new, &[&import[..], &["--output", "json"]].concat()).await;
    assert!(!done && !said.contains("\"ok\""), "{said}");
}
