//! Clusters of three and five nodes in which one link is cut, in one direction or in both. Needs root and `ip netns`.
//!
//! Each node has a client for each kind of instance, which writes all the time. If its node refuses a write, the client sends it to
//! one other node, which must accept it. Unoptimised nodes on a busy machine may both be too slow, but each client still
//! writes during the cut.
//!
//! Living instances are never missing or unhealthy, whichever node receives their beats, although two nodes that do not see each other
//! may both consider themselves responsible for a client.

use anyhow::{Context, ensure};
use muster_cluster::{Beating, Clients, Holders, Load, Watch, Written, cluster_on_hosts};
use muster_testkit::{Cluster, Hosts, PATIENCE, Spec, always, eventually};
use std::time::Duration;
use tokio::time::Instant;

/// Longer than a node trusts a silent leader (2 s), than a silent member counts as alive (3 s), and than a write waits (5 s).
const CUT_FOR: Duration = Duration::from_millis(5_500);
/// A silent member counts as lost after this time.
const NOTICED_AFTER: Duration = Duration::from_secs(3);
/// For tests that take minutes: the nodes have as long again after they have noticed the cut.
const LONGER: Duration = Duration::from_secs(9);

/// How often a busy machine may disturb the preparation of a test.
const ROUNDS_MAX: usize = 5;

/// Shorter than two cuts, and longer than a busy node pauses.
const BEAT_TIMEOUT: Duration = Duration::from_secs(10);

/// Which packets are lost.
#[derive(Clone, Copy, Debug)]
enum Cut {
    Both(u8, u8),
    Way(u8, u8),
}

impl Cut {
    fn make(self, hosts: &Hosts) -> anyhow::Result<()> {
        match self {
            Self::Both(one, other) => hosts.cut(one, other),
            Self::Way(from, to) => hosts.cut_way(from, to),
        }
    }
}

/// Returns the cuts of each link between `count` nodes: in both directions, and in each.
fn all_cuts(count: u8) -> Vec<Cut> {
    let links = (1..=count).flat_map(|one| (one + 1..=count).map(move |other| (one, other)));
    links
        .flat_map(|(one, other)| [Cut::Both(one, other), Cut::Way(one, other), Cut::Way(other, one)])
        .collect()
}

/// Makes and repairs one cut after the other, while clients write and all lists are checked.
async fn play(cluster: &Cluster, hosts: &Hosts, cuts: &[Cut], cut_for: Duration) -> anyhow::Result<()> {
    let leases =
        |n| Spec::ephemeral("living", "10.1.0.1", n).with_lease_ms(1_000, BEAT_TIMEOUT.as_millis() as u32, 20_000);
    let specs = (1..=30).map(leases).collect();
    let beating = Beating::start(cluster.http(), &cluster.addresses(), specs, Duration::from_secs(1)).await?;
    let holders = Holders::start(&cluster.grpc_addresses(), "living", "10.1.0.2", 15).await?;
    let wanted = beating.published().chain(holders.published()).count();
    eventually(PATIENCE, "all nodes list all", || async {
        for node in cluster.ids() {
            let listed = cluster.v1(node).list("living").await?.healthy.len();
            ensure!(listed == wanted, "node {node} lists {listed}");
        }
        Ok(())
    })
    .await?;
    let beats = (&beating, BEAT_TIMEOUT);
    let watch = Watch::start(
        cluster,
        hosts.test_address().into(),
        "living",
        beats,
        holders.published(),
    )
    .await?;
    let mut total = Written::default();
    for (number, cut) in (1..).zip(cuts) {
        let leader = cluster.leader(PATIENCE).await?;
        let load = Load::now(cluster).await?;
        let written = one_cut(cluster, hosts, number, *cut, cut_for).await?;
        eprintln!(
            "{cut:?} with leader {leader}: {} writes, {} of them at the second node, {} refused by both, the slowest {:?}",
            written.acknowledged.len(),
            written.at_the_second,
            written.failed.len(),
            written.slowest
        );
        ensure!(
            written.failed.is_empty() || load.excuses(cluster),
            "{cut:?}: {} writes failed twice: {:#?}",
            written.failed.len(),
            written.failed
        );
        total.failed.extend(written.failed);
        total.at_the_second += written.at_the_second;
        total.acknowledged.extend(written.acknowledged);
        watch.verdict(&format!("{cut:?}"))?;
    }
    eprintln!(
        "{} cuts: {} writes, {} of them at the second node, {} refused by both",
        cuts.len(),
        total.acknowledged.len(),
        total.at_the_second,
        total.failed.len()
    );
    cluster.leader(PATIENCE).await?;
    cluster.converged(PATIENCE).await?;
    for node in cluster.ids() {
        for number in 1..=cuts.len() {
            let service = format!("persistent-{number}");
            let listed = cluster.v1(node).list(&service).await?.all;
            let kept = total.acknowledged.iter().filter(|(of, _)| *of == service);
            let lost: Vec<_> = kept.filter(|(_, address)| !listed.contains(address)).collect();
            ensure!(lost.is_empty(), "node {node} has lost {lost:?}");
        }
    }
    Ok(())
}

/// Waits until all nodes are ready, and none is about to notice that it was behind.
async fn all_stay_ready(cluster: &Cluster) -> anyhow::Result<()> {
    let are_ready = || async {
        for node in cluster.ids() {
            let address = cluster.address(node);
            cluster.http().get(&address, "/health/ready", &[]).await?.ok()?;
        }
        Ok(())
    };
    eventually(PATIENCE, "all nodes are ready", || {
        always(Duration::from_secs(1), "they stay ready", are_ready)
    })
    .await
}

/// Writes while the link is cut, until the last write is answered.
async fn one_cut(cluster: &Cluster, hosts: &Hosts, number: u8, cut: Cut, cut_for: Duration) -> anyhow::Result<Written> {
    let clients = Clients::start(cluster, number);
    tokio::time::sleep(Duration::from_millis(200)).await;
    cut.make(hosts)?;
    let noticed = Instant::now() + NOTICED_AFTER;
    tokio::time::sleep(cut_for).await;
    eventually(PATIENCE, "each client writes during the cut", || async {
        clients.have_written_since(noticed)
    })
    .await?;
    let written = clients.stop().await?;
    hosts.heal()?;
    all_stay_ready(cluster).await?;
    Ok(written)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_write_fails_twice_and_nobody_is_marked_with_one_link_of_three_cut() {
    let (cluster, hosts) = cluster_on_hosts(3).await;
    let leader = cluster.leader(PATIENCE).await.unwrap() as u8;
    let (one, other) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    let cuts = [Cut::Way(one, leader), Cut::Both(one, other)];
    play(&cluster, &hosts, &cuts, CUT_FOR).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_write_fails_twice_and_nobody_is_marked_with_one_link_of_five_cut() {
    let (cluster, hosts) = cluster_on_hosts(5).await;
    let leader = cluster.leader(PATIENCE).await.unwrap() as u8;
    play(&cluster, &hosts, &[Cut::Way(leader, leader % 5 + 1)], CUT_FOR)
        .await
        .unwrap();
}

/// Nine cuts.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "cluster-long: takes two minutes"]
async fn no_write_fails_twice_with_any_link_of_three_cut_either_way() {
    let (cluster, hosts) = cluster_on_hosts(3).await;
    play(&cluster, &hosts, &all_cuts(3), LONGER).await.unwrap();
}

/// Thirty cuts.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "optimized: five unoptimised nodes with thousands of instances need more than two cores"]
async fn no_write_fails_twice_with_any_link_of_five_cut_either_way() {
    let (cluster, hosts) = cluster_on_hosts(5).await;
    play(&cluster, &hosts, &all_cuts(5), LONGER).await.unwrap();
}

/// A leader that is cut off does not notice it for two seconds. Meanwhile it must not acknowledge a write, and no node may list
/// it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_acknowledges_nothing_from_the_moment_it_is_cut_off() {
    let (cluster, hosts) = cluster_on_hosts(3).await;
    let before = Spec::persistent("p", "10.2.0.1", 1);
    let mut rounds = 1;
    let (old, cut) = loop {
        let old = cluster.leader(PATIENCE).await.unwrap();
        cluster.v1(old).register(&before).await.unwrap().ok().unwrap();
        hosts.isolate(old as u8).unwrap();
        let cut = Instant::now();
        if cluster.status(old).await.unwrap()["leader"].as_u64() == Some(old) {
            break (old, cut);
        }
        // This checks a leader that has not noticed the cut yet. If the check is too late, it proves nothing.
        assert!(rounds < ROUNDS_MAX, "no leader was asked in time");
        rounds += 1;
        hosts.heal().unwrap();
    };
    let v1 = cluster.v1(old);
    let writes: Vec<_> = (2..=21).map(|port| Spec::persistent("p", "10.2.0.1", port)).collect();
    let mut asked = tokio::task::JoinSet::new();
    for (number, spec) in writes.into_iter().enumerate() {
        let v1 = v1.clone();
        asked.spawn(async move {
            tokio::time::sleep(Duration::from_millis(100) * number as u32).await;
            let answer = v1.register(&spec).await.unwrap();
            (spec, cut.elapsed(), answer)
        });
    }
    let mut said = std::collections::BTreeMap::new();
    while let Some(answered) = asked.join_next().await {
        let (spec, after, answer) = answered.unwrap();
        assert_ne!(
            answer.status,
            200,
            "{} was acknowledged {after:?} after the cut",
            spec.address()
        );
        let words = answer.body.split(':').take(2).collect::<Vec<_>>().join(":");
        *said.entry(format!("{}: {words}", answer.status)).or_insert(0) += 1;
    }
    eprintln!("answers of the first two seconds: {said:#?}");
    let others: Vec<_> = cluster.ids().into_iter().filter(|id| *id != old).collect();
    cluster.leader_among(&others, PATIENCE).await.unwrap();
    let elsewhere = Spec::persistent("p", "10.2.0.1", 99);
    cluster.v1(others[0]).register(&elsewhere).await.unwrap().ok().unwrap();
    hosts.heal().unwrap();
    cluster.leader(PATIENCE).await.unwrap();
    cluster.converged(PATIENCE).await.unwrap();
    for node in cluster.ids() {
        // The old leader was cut off for over 5 s, so it can count as behind, and refuse clients for some seconds (G16).
        let v1 = cluster.v1(node);
        let listed = eventually(PATIENCE, "a list", || v1.list("p")).await.unwrap().all;
        let expected = [before.address(), elsewhere.address()].into();
        assert_eq!(
            listed, expected,
            "node {node}: nobody had heard of the others, and their callers have been answered long ago"
        );
    }
}

/// The ports of the persistent instances of the service `kept`.
fn ports(from: u16, to: u16) -> impl Iterator<Item = Spec> {
    (from..=to).map(|port| Spec::persistent("kept", "10.2.0.1", port))
}

/// Kills a follower after ten writes, and makes ten more. Returns the leader and this follower.
async fn one_misses_writes(cluster: &mut Cluster) -> anyhow::Result<(u64, u64)> {
    let leader = cluster.leader(PATIENCE).await?;
    let late = cluster.ids().into_iter().find(|id| *id != leader);
    let late = late.context("a follower")?;
    for spec in ports(1, 10) {
        cluster.v1(late).register(&spec).await?.ok()?;
    }
    cluster.converged(PATIENCE).await?;
    cluster.kill(late).await?;
    for spec in ports(11, 20) {
        cluster.v1(leader).register(&spec).await?.ok()?;
    }
    Ok((leader, late))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_starts_cut_off_from_a_working_leader_never_serves_its_old_lists() {
    let (mut cluster, hosts) = cluster_on_hosts(3).await;
    let (leader, late) = one_misses_writes(&mut cluster).await.unwrap();
    hosts.cut(late as u8, leader as u8).unwrap();
    cluster.start(late).unwrap();
    // Longer than a node waits for a leader. If the third node has begun to lead, the list is complete.
    let never_old = always(Duration::from_secs(13), "it lists all or refuses", || async {
        if let Ok(listed) = cluster.v1(late).list("kept").await {
            ensure!(listed.all.len() == 20, "it lists {}", listed.all.len());
        }
        Ok(())
    });
    never_old.await.unwrap();
    hosts.heal().unwrap();
    cluster.ready(late).await.unwrap();
    assert_eq!(cluster.v1(late).list("kept").await.unwrap().all.len(), 20);
}
