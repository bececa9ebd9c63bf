//! Two sites of three nodes, 80 ms apart. The simulation's world `sites` has more faults.
#![allow(clippy::print_stdout, reason = "times are printed, not asserted")]

use crate::connections::lists;
use crate::operators::muster;
use anyhow::ensure;
use muster_cluster::metric;
use muster_testkit::{
    BadLink, Cluster, GrpcClient, Hosts, LinkFault, PATIENCE, Subscriber, always, cluster_at, eventually, login,
};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const FAR: LinkFault = LinkFault::Delay(Duration::from_millis(80));
const CONFIGS: &str = "/nacos/v1/cs/configs";
const PATTERN: &str = "public:*:config/*";

struct Sites {
    east: Cluster,
    west: Cluster,
    links: Vec<BadLink>,
    hosts: Hosts,
}

impl Sites {
    async fn start() -> Self {
        assert!(
            login::account().is_none(),
            "the clients of a test can log in to one cluster only"
        );
        let hosts = Hosts::new(6).unwrap();
        let places = hosts.places();
        let (east, west) = tokio::try_join!(
            cluster_at(places[..3].to_vec(), &[]),
            cluster_at(places[3..].to_vec(), &[])
        )
        .unwrap();
        let mut sites = Self {
            east,
            west,
            links: Vec::new(),
            hosts,
        };
        sites.connect(FAR);
        sites
    }

    fn connect(&mut self, fault: LinkFault) {
        self.links.clear();
        for east in 1..=3 {
            self.links
                .extend((4..=6).map(|west| BadLink::new(&self.hosts, east, west, fault).unwrap()));
        }
    }
}

async fn add(reader: &Cluster, name: &str, home: &Cluster) {
    says(
        reader,
        &format!("site add {name} --from {}", home.addresses().join(",")),
        true,
        "reading the site",
    )
    .await;
}

async fn says(cluster: &Cluster, command: &str, succeeds: bool, text: &str) {
    let (is_done, said) = muster(cluster, &command.split(' ').collect::<Vec<_>>()).await;
    assert!(is_done == succeeds && said.contains(text), "{command}: {said}");
}

async fn publish(cluster: &Cluster, content: &str) -> String {
    cluster
        .http()
        .post(
            &cluster.address(1),
            CONFIGS,
            &[("dataId", "a"), ("group", "G"), ("content", content)],
        )
        .await
        .unwrap()
        .body
}

async fn soon_serves(cluster: &Cluster, content: &str) {
    let served = eventually(PATIENCE, content, || async {
        let answer = cluster
            .http()
            .get(&cluster.address(2), CONFIGS, &[("dataId", "a"), ("group", "G")])
            .await?;
        ensure!(answer.body == content, "{answer:?}");
        Ok(())
    });
    served.await.unwrap();
}

async fn client(cluster: &Cluster) -> GrpcClient {
    GrpcClient::connect(&cluster.grpc_address(3)).await.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn subscribers_fail_over_to_another_site_and_an_operator_takes_over_during_a_cut_and_goes_back() {
    let mut sites = Sites::start().await;
    let (east, west, far) = (&mut sites.east, &mut sites.west, ["127.0.0.1:1"]);
    let (there, here, mut subscriber) = (client(east).await, client(west).await, client(west).await);
    there.register("a", "127.0.0.1", 1).await.unwrap();
    here.register("a", "127.0.0.1", 2).await.unwrap();
    tokio::join!(add(west, "east", east), add(east, "west", west));
    publish(east, "one").await;
    says(west, &format!("site follow east {PATTERN}"), true, "1 added").await;
    assert!(publish(west, "local").await.contains("the site east"));
    says(west, "config set a --content local --dry-run", false, "the site east").await;
    says(
        west,
        "config set new.properties --content a=1 -n test --new-namespace",
        true,
        "published",
    )
    .await;
    says(
        west,
        "config clone -n test --to-namespace public --policy add-keys --yes",
        false,
        "the site east",
    )
    .await;
    says(
        east,
        "config set b --content new --wait",
        true,
        "the site west are not counted",
    )
    .await;

    let udp = Subscriber::bind(sites.hosts.test_address().into()).await.unwrap();
    west.v1(3).subscribe("a", &udp.ip.to_string(), udp.port).await.unwrap();
    assert!(subscriber.subscribe("a").await.unwrap().all.iter().eq(["127.0.0.1:2"]));
    let begun = Instant::now();
    here.deregister("a", "127.0.0.1", 2).await.unwrap();
    subscriber.until_listed("a", &far, PATIENCE).await.unwrap();
    println!("failover: {:?}", begun.elapsed());
    assert!(
        udp.until(PATIENCE, |push| !push.list.all.contains("127.0.0.1:2"))
            .await
            .unwrap()
            .list
            .all
            .iter()
            .eq(far)
    );
    eventually(PATIENCE, "all fail over", || lists(west, &[1, 2, 3], "a", &far))
        .await
        .unwrap();
    says(west, "instance why a 127.0.0.1:1", true, "failed over with 0 usable").await;
    says(west, "instance disable a 127.0.0.1:1", false, "the site east").await;
    says(west, "instance drain a --all", false, "drain them there").await;
    says(west, "site status", true, "a has failed over to east").await;
    assert!(
        west.http()
            .get(&west.address(2), "/nacos/ui/sites", &[])
            .await
            .unwrap()
            .body
            .contains("failed over")
    );

    west.kill(1).await.unwrap();
    east.kill(1).await.unwrap();
    always(Duration::from_secs(5), "the copy stays", || {
        lists(west, &[2, 3], "a", &far)
    })
    .await
    .unwrap();
    west.restart(1).await.unwrap();
    lists(west, &[1], "a", &far).await.unwrap();
    east.restart(1).await.unwrap();

    subscriber.set_mute(true);
    says(
        east,
        "instance drain a 127.0.0.1:1 --timeout 2",
        false,
        "the site west has not confirmed",
    )
    .await;

    sites.connect(LinkFault::Loss(100));
    let (east, west) = (&sites.east, &mut sites.west);
    assert_eq!(publish(east, "lost").await, "true");
    west.kill_all().await.unwrap();
    west.start_all().await.unwrap();
    soon_serves(west, "one").await;
    says(west, "doctor", false, "site east").await;
    says(east, "instance drain a --all --timeout 20", false, "add --ignore-sites").await;
    says(east, "doctor", false, "the site west has stopped reading").await;
    says(east, "site readers", true, "silent").await;
    says(
        east,
        "instance drain a --all --ignore-sites",
        true,
        "the site west has not confirmed",
    )
    .await;
    says(west, "site unfollow east", true, "writable").await;
    assert_eq!(publish(west, "two").await, "true");

    sites.connect(FAR);
    says(
        &sites.east,
        &format!("site follow west {PATTERN} --show-secrets"),
        false,
        "-lost",
    )
    .await;
    soon_serves(&sites.east, "lost").await;
    says(
        &sites.east,
        &format!("site follow west {PATTERN} --yes"),
        true,
        "1 replaced",
    )
    .await;
    let begun = Instant::now();
    publish(&sites.west, "three").await;
    soon_serves(&sites.east, "three").await;
    println!("a configuration: {:?}", begun.elapsed());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "optimized: a measurement, which needs --release"]
async fn an_idle_link_and_a_change_take_few_bytes_also_with_100_000_instances() {
    let (few, many) = (bytes_of_a_change(100).await, bytes_of_a_change(10_000).await);
    assert!(many < few * 3 / 2, "a change grows with the number of services");
}

/// Links this many services of ten instances, and prints the costs.
async fn bytes_of_a_change(services: usize) -> usize {
    let sites = Sites::start().await;
    let (east, west) = (&sites.east, &sites.west);
    let (ten, mut publishers): (Vec<_>, Vec<_>) = (
        (1..=10).map(|port| ("127.0.0.1".to_owned(), port)).collect(),
        Vec::new(),
    );
    for hundreds in 0..services / 100 {
        publishers.push(client(east).await);
        for number in 0..100 {
            publishers[hundreds]
                .publish_batch(&format!("s{hundreds}-{number}"), &ten)
                .await
                .unwrap();
        }
    }
    east.converged(PATIENCE).await.unwrap();
    let begun = Instant::now();
    add(west, "east", east).await;
    let copied = eventually(PATIENCE, "all nodes have the copies", || async {
        for id in west.ids() {
            ensure!(metric(west, id, "muster_site_copies", &[]).await? == services as u64 * 10);
        }
        Ok(())
    });
    copied.await.unwrap();
    println!("{services} services are linked: {:?}", begun.elapsed());
    publish(east, "one").await;
    says(west, &format!("site follow east {PATTERN}"), true, "1 added").await;

    let bytes = || sites.links.iter().map(BadLink::bytes).sum::<usize>();
    let before = bytes();
    sleep(Duration::from_secs(24)).await;
    let idle = (bytes() - before) / 24;
    let mut subscriber = client(west).await;
    subscriber.subscribe("changing").await.unwrap();
    let (before, mut slowest) = (bytes(), Duration::ZERO);
    for port in 1..=20 {
        let begun = Instant::now();
        publishers[0].register("changing", "127.0.0.1", port).await.unwrap();
        subscriber
            .until_listed("changing", &[&format!("127.0.0.1:{port}")], PATIENCE)
            .await
            .unwrap();
        slowest = slowest.max(begun.elapsed());
    }
    let change = (bytes() - before) / 20;
    println!("idle: {idle} bytes/s; a change: {change} bytes, at most {slowest:?}");
    assert!(idle < 1_000 && change < 3_000);
    change
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "tools: needs tests/compat/install.sh"]
async fn real_clients_never_get_an_empty_list_during_a_failover() {
    let sites = Sites::start().await;
    let mut script = tokio::process::Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../compat/sites/run.py"));
    script.arg(muster_testkit::muster().unwrap()).args([
        "--east",
        &sites.east.addresses().join(","),
        "--west",
        &sites.west.addresses().join(","),
    ]);
    assert!(script.status().await.unwrap().success());
}
