//! Merges what the members tell about themselves, so that the result is the same at each node that asks them.

use crate::html::comparison::Comparison;
use muster_model::MemberId;
use muster_operations::activity::Activity;
use muster_operations::ask_members::{Answers, absences};
use muster_operations::last_hour::{self, Minute};
use muster_operations::member_status::MemberStatus;

#[derive(Clone, Debug)]
pub(crate) struct NodeRow {
    pub member: MemberStatus,
    /// Not translated, because the metrics and the log have the same word. `None` if the member has not told it.
    pub standing: Option<String>,
    /// Whether the member has told that it hears no leader.
    pub lacks_leader: bool,
    pub digest: Option<u64>,
    /// Whether the clocks and the data of the other members are compared with this one.
    pub is_reference: bool,
    pub skew_ms: Option<i64>,
    pub comparison: Option<Comparison>,
}

#[derive(Clone, Debug)]
pub(crate) struct ClusterActivity {
    pub nodes: Vec<NodeRow>,
    pub absences: Vec<(MemberId, String)>,
    /// All members hold the services and instances. These are the counts of the reference.
    pub services: usize,
    pub ephemeral: usize,
    pub persistent: usize,
    /// The sum of all members.
    pub subscriptions: usize,
    /// The minutes of the last hour, the newest one last.
    pub minutes: Vec<Minute>,
    /// The members that have started within the last hour, with the number of minutes that each has counted since.
    pub short_records: Vec<(MemberId, usize)>,
}

impl ClusterActivity {
    pub(crate) fn new(members: Vec<MemberStatus>, leader: Option<MemberId>, answers: &Answers<Activity>) -> Self {
        let told = |id: MemberId| answers.get(&id)?.as_ref().ok();
        // The reference is the leader, or else the first member that has answered.
        let mut candidates = leader.into_iter().chain(answers.keys().copied());
        let reference_id = candidates.find(|id| told(*id).is_some());
        let nothing = Activity::default();
        let reference = reference_id.and_then(told).unwrap_or(&nothing);
        let all = || answers.values().flatten();
        let newest = leader
            .and_then(told)
            .or_else(|| all().max_by_key(|it| it.applied_index));
        let newest_index = newest.map_or(0, |it| it.applied_index);
        let row = |mut member: MemberStatus| {
            let (own, peer) = (told(MemberId(member.id)), reference.peers.get(&member.id));
            // By the last ping, each write since then would count as lag.
            member.lag = own.map(|own| newest_index.saturating_sub(own.applied_index));
            // Otherwise the counts are those of the last ping, and would not add up to the sums.
            if let Some(own) = own {
                member.connections = own.connections;
                member.ephemeral_instances = Some(own.ephemeral_instances as u64);
                member.subscriptions = Some(own.subscriptions as u64);
            }
            let peer = peer.filter(|_| member.alive);
            let divergence_ms = peer.and_then(|peer| peer.divergence_ms);
            NodeRow {
                standing: own.map(|own| own.standing.clone()),
                lacks_leader: own.is_some_and(|own| !own.has_leader),
                digest: own.map(|own| own.digest),
                is_reference: reference_id == Some(MemberId(member.id)),
                skew_ms: peer.map(|peer| peer.skew_ms),
                comparison: divergence_ms.map(|ms| Comparison::of(ms, reference.epoch_ms)),
                member,
            }
        };
        let records = answers.keys().filter_map(|id| Some((*id, told(*id)?.minutes.len())));
        Self {
            nodes: members.into_iter().map(row).collect(),
            absences: absences(answers),
            services: reference.services,
            ephemeral: reference.ephemeral_instances,
            persistent: reference.persistent_instances,
            subscriptions: all().map(|it| it.subscriptions).sum(),
            minutes: last_hour::of_cluster(all().flat_map(|it| &it.minutes)),
            short_records: records.filter(|(_, minutes)| *minutes < Minute::SHOWN).collect(),
        }
    }

    pub(crate) fn has_silent_member(&self) -> bool {
        !self.absences.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instances_are_those_of_the_leader_or_of_the_first_member_that_answers_and_subscriptions_add_up() {
        let told = |services, subscriptions| {
            Ok(Activity {
                services,
                subscriptions,
                ..Activity::default()
            })
        };
        let answers = [Err("down".to_owned()), told(20, 2), told(30, 3)];
        let answers: Answers<Activity> = (1..).map(MemberId).zip(answers).collect();
        for (leader, services) in [(Some(3), 30), (Some(1), 20), (None, 20)] {
            let cluster = ClusterActivity::new(Vec::new(), leader.map(MemberId), &answers);
            assert_eq!((cluster.services, cluster.subscriptions), (services, 5), "{leader:?}");
            assert_eq!(cluster.absences, [(MemberId(1), "down".to_owned())]);
        }
    }

    #[test]
    fn the_lag_is_the_distance_to_the_leader_or_else_to_the_foremost_member_whatever_the_last_pings_said() {
        let told = |applied_index| {
            Ok(Activity {
                applied_index,
                ..Activity::default()
            })
        };
        let answers: Answers<Activity> = (1..).map(MemberId).zip([told(7), told(10), told(11)]).collect();
        let pinged = |id| MemberStatus {
            id,
            lag: Some(99),
            ..MemberStatus::default()
        };
        for (leader, lags) in [(Some(2), [3, 0, 0]), (None, [4, 1, 0])] {
            let cluster = ClusterActivity::new([1, 2, 3].map(pinged).into(), leader.map(MemberId), &answers);
            let shown: Vec<_> = cluster.nodes.iter().map(|row| row.member.lag).collect();
            assert_eq!(shown, lags.map(Some), "{leader:?}");
        }
    }

    #[test]
    fn only_a_member_that_answers_with_less_than_an_hour_has_a_short_record() {
        let told = |minutes| {
            Ok(Activity {
                minutes: vec![Minute::default(); minutes],
                ..Activity::default()
            })
        };
        let answers = [told(60), told(59), told(0), Err("down".to_owned())];
        let answers: Answers<Activity> = (1..).map(MemberId).zip(answers).collect();
        let cluster = ClusterActivity::new(Vec::new(), None, &answers);
        assert_eq!(cluster.short_records, [(MemberId(2), 59), (MemberId(3), 0)]);
    }
}
