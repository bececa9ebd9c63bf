//! Founders that start, stop, lose their folders and miss each other while they found a cluster.
//!
//! Invariant: all folders that hold a log have the same id, and a folder keeps its id. When the faults have ended, all founders belong to
//! one cluster that takes writes, unless the data of a majority was lost after its first election.

use crate::cluster::{Cluster, eventually};
use muster_model::MemberId;
use muster_storage::testing::Random;
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;
use tokio::time::sleep;

const STEPS: usize = 25;
const PAUSE_MS_MAX: u64 = 400;
/// A call and its answer still fit into one round of questions.
const DELAY_MS_MAX: u64 = 240;

struct Founding {
    cluster: Cluster,
    size: u64,
    seed: u64,
    /// The id that each folder has had beside a log.
    ids: BTreeMap<u64, u64>,
    has_elected: bool,
    has_lost_data: bool,
}

impl Founding {
    fn check(&mut self) {
        let seed = self.seed;
        for (member, node) in &self.cluster.nodes {
            let status = node.consensus.status();
            self.has_elected |= status.last_log_index > 0;
            let Some(id) = node.consensus.cluster_id().filter(|_| !status.members.is_empty()) else {
                continue;
            };
            assert_eq!(*self.ids.entry(*member).or_insert(id), id, "seed {seed}");
        }
        let first = self.ids.values().next();
        assert!(
            self.ids.values().all(|id| Some(id) == first),
            "seed {seed}: {:x?}",
            self.ids
        );
    }

    async fn pass(&mut self, ms: u64) {
        for _ in 0..ms / 20 {
            sleep(Duration::from_millis(20)).await;
            self.check();
        }
    }

    async fn start(&mut self, member: u64) {
        if !self.cluster.nodes.contains_key(&member) {
            self.cluster.start(member).await;
        }
    }

    async fn crash(&mut self, member: u64) {
        self.check();
        if self.cluster.nodes.contains_key(&member) {
            self.cluster.crash(member).await;
        }
    }

    async fn replace(&mut self, member: u64) {
        self.crash(member).await;
        self.cluster.disks.remove(&member);
        self.has_lost_data |= self.ids.remove(&member).is_some();
        self.start(member).await;
    }

    async fn step(&mut self, random: &mut Random) {
        let member = 1 + random.below(self.size);
        let other = 1 + (member + random.below(self.size - 1)) % self.size;
        let (from, to) = (MemberId(member), MemberId(other));
        let network = self.cluster.network.clone();
        match random.below(12) {
            0..=3 => self.start(member).await,
            4 => self.crash(member).await,
            5..=6 => self.replace(member).await,
            7 => network.cut(from, to),
            8 => network.close(from, to),
            9..=10 => network.delay(from, to, Duration::from_millis(random.below(DELAY_MS_MAX))),
            _ => network.heal(),
        }
        self.pass(random.below(PAUSE_MS_MAX)).await;
    }

    /// Ends all faults, and waits for one cluster.
    async fn finish(mut self) {
        self.cluster.network.heal();
        for member in 1..=self.size {
            self.start(member).await;
        }
        for _ in 0..600 {
            self.pass(100).await;
            let takes_part = |member| self.cluster.status(member).initialized && self.ids.contains_key(&member);
            if (1..=self.size).all(takes_part) {
                self.cluster.leader().await;
                return self.cluster.stop().await;
            }
        }
        let has_majority = self.ids.len() as u64 * 2 > self.size;
        let is_lost = self.has_elected && self.has_lost_data && !has_majority;
        assert!(is_lost, "seed {}: only {:?} have joined", self.seed, self.ids.keys());
        self.cluster.stop().await;
    }
}

async fn found(seeds: Range<u64>) {
    for seed in seeds {
        let size = [3, 3, 4, 5][seed as usize % 4];
        let mut random = Random::new(seed);
        let mut founding = Founding {
            cluster: Cluster::new(size),
            size,
            seed,
            ids: BTreeMap::new(),
            has_elected: false,
            has_lost_data: false,
        };
        for _ in 0..STEPS {
            if !founding.has_elected {
                founding.step(&mut random).await;
            }
        }
        founding.finish().await;
    }
}

#[tokio::test(start_paused = true)]
async fn founders_get_one_id_whatever_happens_to_them_before_the_first_election() {
    found(0..20).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: hundreds of clusters"]
async fn founders_get_one_id_with_further_seeds() {
    found(20..400).await;
}

#[tokio::test(start_paused = true)]
async fn founders_that_have_seen_different_folders_of_a_third_one_get_the_same_id() {
    let mut cluster = Cluster::new(3);
    cluster.start(1).await;
    cluster.start(3).await;
    sleep(Duration::from_secs(1)).await;
    cluster.crash(3).await;
    cluster.replace_disk(3);
    cluster.network.cut(MemberId(1), MemberId(3));
    cluster.network.cut(MemberId(3), MemberId(1));
    cluster.start(3).await;
    // Member 2 starts while member 1 waits for the answer of member 3.
    sleep(Duration::from_millis(250)).await;
    cluster.start(2).await;
    sleep(Duration::from_secs(5)).await;
    cluster.network.heal();
    eventually("one id", || async {
        let id = cluster.node(1).cluster_id()?;
        [2, 3]
            .iter()
            .all(|other| cluster.node(*other).cluster_id() == Some(id))
            .then_some(())
    })
    .await;
    cluster.propose(3, "a").await.unwrap();
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn three_of_five_founders_start_the_cluster_while_the_other_two_cannot_reach_each_other() {
    let mut cluster = Cluster::new(5);
    cluster.network.close(MemberId(4), MemberId(5));
    cluster.network.close(MemberId(5), MemberId(4));
    for member in 1..=5 {
        cluster.start(member).await;
    }
    cluster.leader().await;
    cluster.stop().await;
}

/// Founders 2 and 3 miss founder 1, so they only repeat proposals, and each asks the other one first.
#[tokio::test(start_paused = true)]
async fn founders_that_only_repeat_a_proposal_do_not_keep_an_old_one_alive() {
    let mut cluster = Cluster::new(7);
    let network = cluster.network.clone();
    let separate = |one, other| {
        network.close(MemberId(one), MemberId(other));
        network.close(MemberId(other), MemberId(one));
    };
    // Founder 1 is heard once. Nobody takes an id while it cannot confirm one.
    for other in 2..=7 {
        network.close(MemberId(other), MemberId(1));
    }
    separate(1, 2);
    separate(1, 3);
    for member in 1..=7 {
        cluster.start(member).await;
    }
    sleep(Duration::from_secs(3)).await;
    cluster.crash(1).await;
    cluster.replace_disk(1);
    cluster.start(1).await;
    sleep(Duration::from_secs(3)).await;
    network.heal();
    separate(1, 2);
    separate(1, 3);
    eventually("a leader", || async { cluster.status(4).leader }).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn three_founders_start_the_cluster_in_any_order_once_a_cut_link_is_repaired() {
    for order in [[1, 2, 3], [1, 3, 2], [2, 1, 3], [2, 3, 1], [3, 1, 2], [3, 2, 1]] {
        let mut cluster = Cluster::new(3);
        cluster.network.cut(MemberId(1), MemberId(3));
        cluster.network.cut(MemberId(3), MemberId(1));
        for member in order {
            cluster.start(member).await;
            sleep(Duration::from_secs(3)).await;
        }
        assert_eq!(cluster.status(2).leader, None, "{order:?}");
        cluster.network.heal();
        cluster.leader().await;
        cluster.stop().await;
    }
}
