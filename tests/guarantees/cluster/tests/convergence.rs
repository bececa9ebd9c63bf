//! Random faults, and many differences between nodes. Afterwards, all nodes list the same. Needs root and `ip netns`.
//!
//! The invariant `stores_converge` of the simulation checks that this takes at most ten seconds (G4).

use anyhow::{Context, ensure};
use muster_cluster::{Holders, cluster_on_hosts};
use muster_testkit::{Cluster, GrpcClient, Hosts, PATIENCE, Publisher, Random, Signal, Spec, V1, eventually};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// Registers and deregisters instances at random nodes. Errors do not matter.
async fn churn(nodes: Vec<V1>, seed: u64) {
    let mut random = Random::new(seed);
    loop {
        let node = &nodes[random.below(nodes.len() as u64) as usize];
        let service = format!("churn-{}", random.below(8));
        let spec = Spec {
            ephemeral: random.below(4) > 0,
            ..Spec::persistent(&service, "10.4.0.1", random.below(200) as u16 + 1)
        };
        let service = if spec.ephemeral {
            service
        } else {
            format!("p-{service}")
        };
        let spec = Spec { service, ..spec }.with_lasting_lease();
        let asked = async {
            if random.below(3) == 0 {
                node.deregister(&spec).await
            } else {
                node.register(&spec).await
            }
        };
        let _ = tokio::time::timeout(Duration::from_millis(500), asked).await;
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// A fault, or the end of one.
async fn random_fault(cluster: &mut Cluster, hosts: &Hosts, random: &mut Random) -> anyhow::Result<String> {
    let one = random.below(3) + 1;
    let other = one % 3 + 1;
    let running = cluster.running();
    Ok(match random.below(8) {
        0 => {
            hosts.cut(one as u8, other as u8)?;
            format!("{one} and {other} are cut")
        }
        1 => {
            hosts.cut_way(one as u8, other as u8)?;
            format!("{one} is cut towards {other}")
        }
        2 => {
            hosts.isolate(one as u8)?;
            format!("{one} is cut off")
        }
        3 => {
            hosts.heal()?;
            "the links are healed".to_owned()
        }
        4 | 5 if running.contains(&one) => {
            cluster.kill(one).await?;
            format!("{one} is killed")
        }
        4..=6 if !running.contains(&one) => {
            cluster.start(one)?;
            format!("{one} is started")
        }
        _ if running.contains(&one) => {
            cluster.node_mut(one).signal(Signal::Stop)?;
            tokio::time::sleep(Duration::from_millis(500 + random.below(3_500))).await;
            cluster.node_mut(one).signal(Signal::Continue)?;
            format!("{one} was paused")
        }
        _ => "nothing".to_owned(),
    })
}

/// Causes `steps` random faults, and then ends all of them.
async fn storm(cluster: &mut Cluster, hosts: &Hosts, seed: u64, steps: u32) -> anyhow::Result<()> {
    let mut random = Random::new(seed);
    let nodes: Vec<_> = cluster.ids().into_iter().map(|id| cluster.v1(id)).collect();
    let mut load = JoinSet::new();
    for writer in 0..4 {
        load.spawn(churn(nodes.clone(), seed * 100 + writer));
    }
    let mut story = Vec::new();
    for _ in 0..steps {
        story.push(random_fault(cluster, hosts, &mut random).await?);
        tokio::time::sleep(Duration::from_millis(200 + random.below(800))).await;
    }
    load.shutdown().await;
    hosts.heal()?;
    let healed = Instant::now();
    cluster.start_all().await?;
    let quiet = Instant::now();
    eprintln!("seed {seed}: {}", story.join(", "));
    cluster.converged(PATIENCE).await?;
    eprintln!(
        "seed {seed}: all are equal {:?} after the last was ready, {:?} after the healing",
        quiet.elapsed(),
        healed.elapsed()
    );
    // The lists are equal if the digests are.
    for service in (0..8).flat_map(|n| [format!("churn-{n}"), format!("p-churn-{n}")]) {
        eventually(PATIENCE, "equal lists", || async {
            let first = nodes[0].list(&service).await?;
            for node in &nodes[1..] {
                let other = node.list(&service).await?;
                ensure!(
                    first.all == other.all && first.healthy == other.healthy,
                    "{service} differs"
                );
            }
            Ok(())
        })
        .await?;
    }
    Ok(())
}

/// Runs the seeds on one cluster, with clients that send beats or hold connections all the time.
async fn storms(seeds: &[u64], steps: u32) {
    let (mut cluster, hosts) = cluster_on_hosts(3).await;
    let specs = (1..=20).map(|n| Spec::ephemeral("living", "10.1.0.1", n));
    let every = Duration::from_secs(1);
    let publisher = Publisher::start(cluster.http(), &cluster.addresses(), specs.collect(), every).await;
    let publisher = publisher.unwrap();
    let holders = Holders::start(&cluster.grpc_addresses(), "living", "10.1.0.2", 20)
        .await
        .unwrap();
    for seed in seeds {
        let played = storm(&mut cluster, &hosts, *seed, steps).await;
        if let Err(error) = played {
            cluster.print_logs();
            panic!(
                "seed {seed}: {error:?}\nrepeat: MUSTER_STORM_SEEDS={seed} cargo xtask cluster --ignored after_storms_of_many_seeds"
            );
        }
    }
    let living: BTreeSet<_> = publisher.published().chain(holders.published()).collect();
    eventually(PATIENCE, "the living instances are listed", || async {
        for node in cluster.ids() {
            let listed = cluster.v1(node).list("living").await?;
            let missing: Vec<_> = living.difference(&listed.healthy).collect();
            ensure!(missing.is_empty(), "node {node}: {missing:?}");
        }
        Ok(())
    })
    .await
    .unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_a_storm_of_cuts_kills_and_pauses_all_nodes_are_equal() {
    storms(&[7], 12).await;
}

#[allow(
    clippy::disallowed_methods,
    reason = "the seeds of one test run, not a setting of the product"
)]
fn seeds() -> Vec<u64> {
    let named = std::env::var("MUSTER_STORM_SEEDS").unwrap_or_default();
    let named: Vec<u64> = named.split(',').filter_map(|seed| seed.trim().parse().ok()).collect();
    if named.is_empty() { (2..=16).collect() } else { named }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "cluster-long: takes six minutes; MUSTER_STORM_SEEDS=2,3 names others than 2 to 16"]
async fn after_storms_of_many_seeds_all_nodes_are_equal() {
    storms(&seeds(), 14).await;
}

/// Instances of one list of a connection.
const PER_SERVICE: u16 = 500;

/// Publishes `services` lists over connections to one node, and keeps these open.
async fn publish_many(cluster: &Cluster, node: u64, services: u16) -> anyhow::Result<Vec<GrpcClient>> {
    let mut open = Vec::new();
    for number in 0..services {
        let client = GrpcClient::connect(&cluster.grpc_address(node)).await?;
        let instances: Vec<_> = (1..=PER_SERVICE).map(|port| (format!("10.{node}.0.1"), port)).collect();
        client
            .publish_batch(&format!("many-{node}-{number}"), &instances)
            .await?;
        open.push(client);
    }
    Ok(open)
}

/// Publishes `services` lists on each side of a cut, and repairs it. Then restarts a node, which must load all lists.
async fn many_differences(services: u16) -> anyhow::Result<()> {
    let (mut cluster, hosts) = cluster_on_hosts(3).await;
    cluster.leader(PATIENCE).await?;
    hosts.isolate(1)?;
    let begun = Instant::now();
    let (here, there) = tokio::join!(publish_many(&cluster, 1, services), publish_many(&cluster, 2, services));
    let (_here, _there) = (here?, there?);
    let total = 2 * u64::from(services) * u64::from(PER_SERVICE);
    eprintln!("{total} instances published in {:?}", begun.elapsed());
    let listed = |status: serde_json::Value| status["ephemeral_instances"].as_u64().context("no count");
    ensure!(listed(cluster.status(1).await?)? == total / 2, "the nodes are isolated");
    hosts.heal()?;
    let healed = Instant::now();
    cluster.converged(PATIENCE).await?;
    for node in cluster.ids() {
        let count = listed(cluster.status(node).await?)?;
        ensure!(count == total, "node {node} lists {count} of {total}");
    }
    eprintln!("{total} differences are gone {:?} after the healing", healed.elapsed());

    cluster.kill(3).await?;
    cluster.start(3)?;
    let started = Instant::now();
    cluster.ready(3).await?;
    let count = listed(cluster.status(3).await?)?;
    ensure!(count == total, "it is ready with {count} of {total}");
    eprintln!(
        "a node that starts is ready with {total} instances after {:?}",
        started.elapsed()
    );
    ensure!(
        cluster.metrics(3).await?.contains("muster_ephemeral_divergence"),
        "the metrics contain the age of the last equal digest"
    );
    cluster.converged(PATIENCE).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn twenty_thousand_differences_after_a_cut_are_gone_and_a_node_starts_with_all() {
    many_differences(20).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "optimized: needs --release"]
async fn a_hundred_thousand_differences_after_a_cut_are_gone_and_a_node_starts_with_all() {
    many_differences(120).await.unwrap();
}
