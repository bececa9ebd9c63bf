//! G16 for every pattern of broken links, up to symmetry.
//!
//! A member that is down is one whose links are all broken. The patterns include the three of "Omni-Paxos" (Ng and others, EuroSys
//! 2023): the leader that loses its quorum, the only possible leader whose log is too short, and the chain.

use crate::cluster::{Cluster, command, eventually};
use muster_consensus::Role;
use muster_model::MemberId;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

const WITHIN: Duration = Duration::from_secs(10);
/// A member that does not talk with the leader knows this long after the election that it is behind.
const BEHIND_WITHIN: Duration = Duration::from_secs(5);
/// The writes are tried this often, at least one second apart.
const LOOKS: u32 = 3;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Link {
    Works,
    /// All packets are lost.
    Cut,
    /// The same, but before the last write of the leader. So the follower has a shorter log than others.
    CutEarly,
    /// Calls in this direction are refused.
    Closed,
}

/// The links between the places of the members, by caller and receiver. Place 0 is that of the leader.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Pattern(Vec<Vec<Link>>);

impl Pattern {
    fn whole(voters: usize) -> Self {
        Self(vec![vec![Link::Works; voters]; voters])
    }

    /// Returns the pattern in which only the `working` links work, and the leader's last write has not reached the places `short`.
    fn only(voters: usize, working: &[(usize, usize)], short: &[usize]) -> Self {
        let state = |from: usize, to: usize| match (from.min(to), from.max(to)) {
            pair if from == to || working.contains(&pair) => Link::Works,
            (0, follower) if short.contains(&follower) => Link::CutEarly,
            _ => Link::Cut,
        };
        let row = |from| (0..voters).map(|to| state(from, to)).collect();
        Self((0..voters).map(row).collect())
    }

    fn with(mut self, one: usize, other: usize, [there, back]: [Link; 2]) -> Self {
        (self.0[one][other], self.0[other][one]) = (there, back);
        self
    }

    /// Returns all patterns in which each pair of members has one of the `states`, without those that only renumber the followers.
    fn all(voters: usize, states: &[[Link; 2]]) -> BTreeSet<Self> {
        let mut patterns = vec![Self::whole(voters)];
        for (one, other) in Self::pairs(voters) {
            let states = states.iter().filter(|state| one == 0 || state[0] != Link::CutEarly);
            let vary = |state: &[Link; 2]| -> Vec<_> {
                let patterns = patterns.iter().cloned();
                patterns.map(|pattern| pattern.with(one, other, *state)).collect()
            };
            patterns = states.flat_map(vary).collect();
        }
        // The lengths of the logs matter only if a majority needs a new leader.
        patterns.retain(|pattern| pattern.links(Link::CutEarly).next().is_none() || pattern.needs_election());
        patterns.iter().map(Self::canonical).collect()
    }

    /// Returns the smallest of the patterns that differ from this one only in the numbering of the followers.
    fn canonical(&self) -> Self {
        let mut orders = vec![vec![0]];
        for place in 1..self.0.len() {
            let insert = |order: Vec<usize>| (1..=place).map(move |at| [&order[..at], &[place], &order[at..]].concat());
            orders = orders.into_iter().flat_map(insert).collect();
        }
        orders.iter().map(|order| self.reordered(order)).min().unwrap()
    }

    fn pairs(voters: usize) -> impl Iterator<Item = (usize, usize)> {
        (0..voters).flat_map(|other| (0..other).map(move |one| (one, other)))
    }

    fn needs_election(&self) -> bool {
        !self.keeps_leader() && self.majority().is_some()
    }

    /// Whether G16 allows a member to be ready after [`WITHIN`] although its writes fail.
    fn may_elect_late(&self) -> bool {
        let is_one_way = |(from, to): &(usize, usize)| self.0[*to][*from] == Link::Works;
        self.0.len() == 5 && self.links(Link::Closed).filter(is_one_way).count() > 1
    }

    fn reordered(&self, order: &[usize]) -> Self {
        let row = |from: &usize| order.iter().map(|to| self.0[*from][*to]).collect();
        Self(order.iter().map(row).collect())
    }

    fn links(&self, state: Link) -> impl Iterator<Item = (usize, usize)> {
        let pairs = (0..self.0.len()).flat_map(|from| (0..self.0.len()).map(move |to| (from, to)));
        pairs.filter(move |(from, to)| self.0[*from][*to] == state)
    }

    /// Returns `place`, and the places with which its link works in both directions.
    fn neighbours(&self, place: usize) -> BTreeSet<usize> {
        let talks = |other: &usize| [self.0[place][*other], self.0[*other][place]] == [Link::Works; 2];
        (0..self.0.len()).filter(talks).collect()
    }

    /// Whether the leader talks with a majority.
    fn keeps_leader(&self) -> bool {
        self.neighbours(0).len() * 2 > self.0.len()
    }

    /// Returns the majority that working links connect, also through other members.
    fn majority(&self) -> Option<BTreeSet<usize>> {
        let voters = self.0.len();
        let grow = |places: BTreeSet<usize>, _| places.iter().flat_map(|place| self.neighbours(*place)).collect();
        let mut groups = (0..voters).map(|place| (0..voters).fold(BTreeSet::from([place]), grow));
        groups.find(|group| group.len() * 2 > voters)
    }

    /// Breaks the links of a new cluster, and checks it.
    async fn check(&self) -> Result<(), String> {
        let voters = self.0.len() as u64;
        let cluster = Cluster::started(voters).await;
        let leader = cluster.leader().await;
        let ids: Vec<_> = (0..voters).map(|place| (leader - 1 + place) % voters + 1).collect();
        // Until all members have probed each other.
        tokio::time::sleep(Duration::from_secs(1)).await;
        let ends = |(from, to): (usize, usize)| (MemberId(ids[from]), MemberId(ids[to]));
        let links = |state| self.links(state).map(ends);
        links(Link::CutEarly).for_each(|(from, to)| cluster.network.cut(from, to));
        let mut acknowledged = Vec::from_iter(write(&cluster, leader, "last", Duration::from_millis(10)).await);
        links(Link::Cut).for_each(|(from, to)| cluster.network.cut(from, to));
        links(Link::Closed).for_each(|(from, to)| cluster.network.close(from, to));
        let elected_at = watch_elections(&cluster, &ids).await;
        let result = self.check_writes(&cluster, &ids, elected_at, &mut acknowledged).await;

        cluster.network.heal();
        let has_all = |id: &u64| {
            let commands = cluster.nodes[id].journal.commands();
            acknowledged.iter().all(|text| commands.contains(&command(text)))
        };
        eventually(&format!("all have the acknowledged writes: {self}"), || async {
            ids.iter().all(has_all).then_some(())
        })
        .await;
        cluster.stop().await;
        result
    }

    async fn check_writes(
        &self,
        cluster: &Cluster,
        ids: &[u64],
        elected_at: Instant,
        acknowledged: &mut Vec<String>,
    ) -> Result<(), String> {
        let is_ready = |place: &usize| !cluster.status(ids[*place]).health.is_behind;
        let Some(majority) = self.majority() else {
            let has_ready = (0..ids.len()).any(|place| is_ready(&place));
            return has_ready.then_some(()).ok_or("no member is ready".into());
        };
        let mut leaders = BTreeSet::new();
        if self.keeps_leader() {
            leaders.insert(Some(MemberId(ids[0])));
        }
        let all_know_at = match self.may_elect_late() {
            true => elected_at + BEHIND_WITHIN,
            false => Instant::now(),
        };
        for look in 0..LOOKS {
            let mut ready: Vec<_> = majority.iter().copied().filter(is_ready).collect();
            if Instant::now() < all_know_at {
                let served = self.neighbours(newest_leader(cluster, ids).ok_or("no member leads")?);
                ready.retain(|place| served.contains(place));
            }
            if ready.is_empty() {
                return Err("no member of the majority is ready".into());
            }
            for place in ready {
                let written = write(cluster, ids[place], &format!("{look} {place}"), Duration::from_secs(1)).await;
                acknowledged.push(written.ok_or(format!("place {place} is ready, but write {look} fails"))?);
                leaders.insert(cluster.status(ids[place]).leader);
            }
            tokio::time::sleep_until(all_know_at.max(Instant::now() + Duration::from_secs(1))).await;
        }
        (leaders.len() == 1).then_some(()).ok_or("the leader changes".into())
    }
}

impl std::fmt::Display for Pattern {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} voters", self.0.len())?;
        for state in [Link::Cut, Link::CutEarly, Link::Closed] {
            let links = self
                .links(state)
                .filter(|(from, to)| from < to || state == Link::Closed);
            write!(f, ", {state:?} {:?}", links.collect::<Vec<_>>())?;
        }
        Ok(())
    }
}

/// Waits for [`WITHIN`]. Returns when the newest term has begun, or the start of the wait if the term is older.
async fn watch_elections(cluster: &Cluster, ids: &[u64]) -> Instant {
    let newest_term = || ids.iter().map(|id| cluster.status(*id).term).max();
    let end = Instant::now() + WITHIN;
    let (mut term, mut elected_at) = (newest_term(), Instant::now());
    while Instant::now() < end {
        tokio::time::sleep(WITHIN / 100).await;
        if newest_term() > term {
            (term, elected_at) = (newest_term(), Instant::now());
        }
    }
    elected_at
}

/// Returns the place of the leader with the highest term. A former leader that hears of no successor still has its role.
fn newest_leader(cluster: &Cluster, ids: &[u64]) -> Option<usize> {
    let leaders = (0..ids.len()).filter(|place| cluster.status(ids[*place]).role == Role::Leader);
    leaders.max_by_key(|place| cluster.status(ids[*place]).term)
}

/// Returns `text` if the write is acknowledged.
async fn write(cluster: &Cluster, id: u64, text: &str, within: Duration) -> Option<String> {
    let written = cluster.node(id).propose(command(text), cluster.clock.now() + within);
    written.await.ok().map(|_| text.to_owned())
}

async fn check_all(patterns: impl IntoIterator<Item = Pattern>, count: usize) {
    let (mut checked, mut failures) = (0, Vec::new());
    for pattern in patterns {
        checked += 1;
        if let Err(failure) = pattern.check().await {
            failures.push(format!("{pattern}: {failure}"));
        }
    }
    assert!(
        failures.is_empty(),
        "{} of {checked}:\n{}",
        failures.len(),
        failures.join("\n")
    );
    assert_eq!(checked, count);
}

const CUTS: [[Link; 2]; 3] = [[Link::Works; 2], [Link::Cut; 2], [Link::CutEarly; 2]];
const CLOSED_PORTS: [[Link; 2]; 4] = [
    [Link::Works; 2],
    [Link::Works, Link::Closed],
    [Link::Closed, Link::Works],
    [Link::Closed; 2],
];

#[tokio::test(start_paused = true)]
async fn three_voters_write_with_any_cut_links_that_leave_a_majority_connected() {
    check_all(Pattern::all(3, &CUTS), 8).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: dozens of clusters"]
async fn four_voters_write_with_any_cut_links_that_leave_a_majority_connected() {
    check_all(Pattern::all(4, &CUTS), 38).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: hundreds of clusters"]
async fn five_voters_write_with_any_cut_links_that_leave_a_majority_connected() {
    check_all(Pattern::all(5, &CUTS), 244).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: dozens of clusters"]
async fn three_voters_write_with_any_closed_ports_that_leave_a_majority_connected() {
    check_all(Pattern::all(3, &CLOSED_PORTS), 36).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: hundreds of clusters"]
async fn four_voters_elect_a_leader_with_any_closed_ports_that_leave_a_majority_connected() {
    let mut patterns = Pattern::all(4, &CLOSED_PORTS);
    patterns.retain(Pattern::needs_election);
    check_all(patterns, 184).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: hundreds of clusters"]
async fn five_voters_elect_a_leader_in_time_with_any_closed_ports_and_at_most_one_one_way_link() {
    let mut patterns = Pattern::all(5, &[[Link::Works; 2], [Link::Closed; 2]]);
    for two_way in patterns.clone() {
        for (from, to) in two_way.links(Link::Closed) {
            let one_way = two_way.clone().with(from, to, [Link::Works, Link::Closed]);
            patterns.insert(one_way.canonical());
        }
    }
    patterns.retain(Pattern::needs_election);
    assert!(!patterns.iter().any(Pattern::may_elect_late));
    check_all(patterns, 210).await;
}

/// Five voters have a million patterns of closed ports, so this tries a fixed sample.
#[tokio::test(start_paused = true)]
#[ignore = "slow: dozens of clusters"]
async fn five_voters_elect_a_leader_with_closed_ports_that_leave_a_majority_connected() {
    let pattern = |number: u64| {
        // Two bits of a multiplicative hash for each link.
        let bits = number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 44;
        let links = Pattern::pairs(5).enumerate();
        links.fold(Pattern::whole(5), |pattern, (link, (one, other))| {
            pattern.with(one, other, CLOSED_PORTS[(bits >> (2 * link)) as usize % 4])
        })
    };
    check_all((0..).map(pattern).filter(Pattern::needs_election).take(80), 80).await;
}

/// The follower cannot write through the leader, and is the only way to a majority for the member in the middle.
#[tokio::test(start_paused = true)]
async fn a_leader_that_a_follower_hears_but_cannot_call_does_not_block_the_majority() {
    let one_way = Pattern::only(4, &[(1, 2), (2, 3)], &[]).with(0, 1, [Link::Works, Link::Closed]);
    check_all([one_way], 1).await;
}

/// The follower hears the leader, and so refuses the candidates of the majority that it belongs to.
#[tokio::test(start_paused = true)]
async fn a_leader_that_reaches_only_one_follower_does_not_block_the_majority() {
    check_all([Pattern::only(5, &[(0, 1), (1, 2), (1, 3), (2, 3)], &[])], 1).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_talks_with_a_majority_gets_the_entries_that_it_needs_to_lead() {
    check_all([Pattern::only(5, &[(1, 2), (2, 3), (3, 4)], &[2, 3])], 1).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_hears_only_one_that_is_behind_is_behind_too() {
    check_all([Pattern::only(5, &[(0, 1), (0, 2), (2, 3), (3, 4)], &[])], 1).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_talks_with_a_majority_gets_even_a_snapshot_from_one_that_does_not() {
    let mut cluster = Cluster::new(4);
    cluster.configure = |config| config.snapshot_every_entries = 4;
    cluster.start_all(4).await;
    let leader = cluster.leader().await;
    let [one, hub, other] = [0, 1, 2].map(|place| (leader + place) % 4 + 1);
    cluster.network.cut(MemberId(leader), MemberId(hub));
    for number in 0..12 {
        cluster.propose(leader, &number.to_string()).await.unwrap();
    }
    let is_purged = |id| cluster.status(id).purged_index > cluster.status(hub).last_log_index;
    eventually("purged logs", || async {
        (is_purged(one) && is_purged(other)).then_some(())
    })
    .await;
    cluster.crash(leader).await;
    cluster.network.cut(MemberId(one), MemberId(other));
    tokio::time::sleep(WITHIN).await;
    for id in [one, hub, other] {
        assert!(
            write(&cluster, id, "after", Duration::from_secs(1)).await.is_some(),
            "{id}"
        );
    }
    assert!(cluster.nodes[&hub].journal.restored() > 0);
    cluster.stop().await;
}
