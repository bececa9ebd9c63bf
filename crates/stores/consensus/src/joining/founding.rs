//! Decides what a member with an empty folder does next, from the answers of the founders. `bootstrap.rs` lists the cases, asks and acts.
//!
//! # How the founders agree on the id
//!
//! Each founder derives an id from the markers of all folders. A folder can be replaced meanwhile, so two founders can derive different
//! ids. Therefore a founder first only proposes its id, and asks the others again. It takes the id if it has proposed it during that whole
//! round, and
//!
//! - all other founders have answered with the same proposal, or
//! - one of them has taken that id already.
//!
//! Invariant: no two folders take different ids. From the start of its last round, a founder answers with its id and never with another
//! one. So the founder whose last round begins later cannot hear its own, different id from all. The same holds for "no id".

use crate::cluster_id::{ClusterId, Proposal};
use crate::wire::HelloResponse;
use std::collections::{BTreeMap, BTreeSet};

/// The answers of one round of questions, by member.
pub(crate) type Answers = [(u64, HelloResponse)];

/// What a member with an empty folder does next.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Next {
    Bootstrap,
    /// Propose an id, but take none. That lets the others found a group, whose leader then admits this member.
    OnlyPropose,
    /// A group exists. Only its leader knows whether this member belongs to it; others may have old information.
    AskLeader,
    AskFounders,
    /// The given founder has a different list of founders.
    ListsDiffer(u64),
    /// The founders belong to several clusters.
    ClustersDiffer,
}

/// What a member with an empty folder knows.
pub(crate) struct PeerAnswers {
    pub(crate) is_founder: bool,
    pub(crate) joins: bool,
    /// Whether the folder shows that a group has existed. Then this member founds none.
    pub(crate) has_met_group: bool,
    pub(crate) founders_hash: u64,
    /// Number of founders.
    pub(crate) founders: usize,
    /// The other founders that knew of no group at some time since this member started, with the markers of their folders.
    pub(crate) uninitialized: BTreeMap<u64, u64>,
}

impl PeerAnswers {
    /// Counts the founders that knew of no group, including this one.
    fn heard(&self) -> usize {
        self.uninitialized.len() + 1
    }
}

/// Decides by the last answers of the founders.
pub(crate) fn decide(known: &PeerAnswers, answers: &Answers) -> Next {
    let ids: BTreeSet<_> = answers.iter().filter_map(|(_, answer)| answer.cluster_id).collect();
    if ids.len() > 1 {
        return Next::ClustersDiffer;
    }
    let has_group = group_exists(answers);
    let next = if has_group {
        beside_group(known, answers)
    } else {
        without_group(known, answers)
    };
    if next != Next::Bootstrap || !known.has_met_group {
        return next;
    }
    // This member may have voted before, so only a leader may let it in.
    if has_group { Next::AskLeader } else { Next::OnlyPropose }
}

fn group_exists(answers: &Answers) -> bool {
    answers.iter().any(|(_, answer)| answer.has_history)
}

fn without_group(known: &PeerAnswers, answers: &Answers) -> Next {
    if !known.is_founder {
        return Next::AskFounders;
    }
    for (member, answer) in answers {
        if answer.founders_hash != known.founders_hash {
            return Next::ListsDiffer(*member);
        }
    }
    // A founder that has not reported may hold the data of a group.
    if known.heard() < known.founders {
        return Next::AskFounders;
    }
    Next::Bootstrap
}

/// Invariant: a member takes its place without the leader only if the group is younger than this process. Then it has given no vote there.
fn beside_group(known: &PeerAnswers, answers: &Answers) -> Next {
    // A founder that never reported an empty folder may have been in the group before this member lost its data. With another marker, it
    // is not the node that has reported.
    let was_empty = |member: u64, answer: &HelloResponse| known.uninitialized.get(&member) == Some(&answer.marker);
    let mut in_group = answers.iter().filter(|(_, answer)| answer.has_history);
    let is_group_new = in_group.all(|(member, answer)| was_empty(*member, answer));
    if !is_group_new || !known.is_founder {
        return Next::AskLeader;
    }
    // The list of a member that joins may be longer than that of the group, and a majority of it may be new members.
    let needed = if known.joins {
        known.founders
    } else {
        known.founders / 2 + 1
    };
    if known.heard() < needed {
        return Next::AskLeader;
    }
    Next::Bootstrap
}

/// How a new cluster is to be founded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Choice {
    WithId(u64),
    /// The folder of another founder has the first entry of a cluster without an id (`unnamed.rs`).
    WithoutId,
}

impl Choice {
    pub(crate) fn proposal(self) -> Proposal {
        match self {
            Self::WithId(id) => Proposal::Own(id),
            Self::WithoutId => Proposal::Nothing,
        }
    }

    fn is_confirmed_by(self, answer: &HelloResponse) -> bool {
        match self {
            Self::WithId(id) => answer.proposed_id == Some(id),
            Self::WithoutId => answer.proposed_id.is_none(),
        }
    }

    fn taken(self) -> ClusterId {
        match self {
            Self::WithId(id) => ClusterId::Settled(id),
            Self::WithoutId => ClusterId::Absent,
        }
    }
}

/// What a founder does about the id after a round.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Agreement {
    /// Answer with this proposal from now on, and ask again.
    Propose(Proposal),
    Wait,
    Take(ClusterId),
}

/// Returns the id of a cluster whose founders are those of `known`, and this member with its `marker`.
pub(crate) fn derive_id(known: &PeerAnswers, marker: u64) -> u64 {
    known.uninitialized.values().fold(marker, |id, marker| id ^ marker)
}

/// Returns the choice of a founder that has taken one already, or else the `derived` one.
pub(crate) fn choose(answers: &Answers, derived: u64) -> Choice {
    match cluster_of(answers) {
        ClusterId::Spreading(id) | ClusterId::Settled(id) => Choice::WithId(id),
        ClusterId::Absent => Choice::WithoutId,
        ClusterId::Unknown | ClusterId::Proposed(_) | ClusterId::Repeated(_) => Choice::WithId(derived),
    }
}

/// Decides for a founder that may bootstrap. It was in the state `own` during the round, and has now `derived` this id.
pub(crate) fn agree(known: &PeerAnswers, answers: &Answers, own: ClusterId, derived: u64) -> Agreement {
    let choice = choose(answers, derived);
    let has_proposed = own.proposing(choice.proposal()) == own;
    // The only founder has nobody to tell.
    if !has_proposed && known.founders > 1 {
        return Agreement::Propose(choice.proposal());
    }
    let taken = cluster_of(answers);
    if taken != ClusterId::Unknown {
        return Agreement::Take(taken);
    }
    // Only answers of this round count. A founder that is silent now may have taken another id.
    let agreeing = answers.iter().filter(|(_, answer)| choice.is_confirmed_by(answer));
    if agreeing.count() + 1 < known.founders {
        return Agreement::Wait;
    }
    Agreement::Take(choice.taken())
}

/// Returns the proposal of a founder that has not heard all others. It repeats that of another one, so that a cut link does not stop them.
///
/// A repeated proposal is not repeated again. Otherwise two founders could keep an id alive that nobody derives any more.
pub(crate) fn repeat_proposal(answers: &Answers) -> Proposal {
    for (_, answer) in answers {
        if let ClusterId::Proposed(id) = ClusterId::of_answer(answer) {
            return Proposal::Repeated(id);
        }
    }
    Proposal::Nothing
}

/// Returns the cluster that the answering members belong to. `Unknown` if none of them belongs to one.
pub(crate) fn cluster_of(answers: &Answers) -> ClusterId {
    let mut found = ClusterId::Unknown;
    for (_, answer) in answers {
        match ClusterId::of_answer(answer) {
            named @ (ClusterId::Spreading(_) | ClusterId::Settled(_)) => return named,
            // Another member may have applied the id already.
            ClusterId::Absent => found = ClusterId::Absent,
            ClusterId::Unknown | ClusterId::Proposed(_) | ClusterId::Repeated(_) => {}
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn says(member: u64, has_history: bool) -> (u64, HelloResponse) {
        let answer = HelloResponse {
            founders_hash: 9,
            has_history,
            ..HelloResponse::default()
        };
        (member, answer)
    }

    /// Returns what founder 1 knows. `uninitialized` are the members that have reported that they know of no group.
    fn known(founders: usize, uninitialized: &[u64]) -> PeerAnswers {
        PeerAnswers {
            is_founder: true,
            joins: false,
            has_met_group: false,
            founders_hash: 9,
            founders,
            uninitialized: uninitialized.iter().map(|id| (*id, 0)).collect(),
        }
    }

    #[test]
    fn a_founder_that_has_heard_all_others_bootstraps() {
        assert_eq!(decide(&known(1, &[]), &[]), Next::Bootstrap);
        assert_eq!(decide(&known(3, &[2, 3]), &[]), Next::Bootstrap);
    }

    #[test]
    fn a_founder_that_misses_another_one_does_not_bootstrap() {
        assert_eq!(decide(&known(3, &[]), &[]), Next::AskFounders);
        assert_eq!(decide(&known(3, &[2]), &[says(2, false)]), Next::AskFounders);
        assert_eq!(decide(&known(5, &[2, 3, 4]), &[]), Next::AskFounders);
    }

    #[test]
    fn an_empty_member_never_bootstraps_a_second_group() {
        let answers = [says(2, false), says(3, true)];
        // Member 2 is new. Member 3 and this one, before it lost its disk, were the group.
        assert_eq!(decide(&known(3, &[2]), &answers), Next::AskLeader);
        assert_eq!(decide(&known(5, &[2]), &answers), Next::AskLeader);
        let newcomer = PeerAnswers {
            is_founder: false,
            ..known(3, &[2, 3])
        };
        assert_eq!(decide(&newcomer, &answers), Next::AskLeader);
    }

    #[test]
    fn a_late_founder_joins_the_new_group() {
        let answers = [says(2, true), says(3, true)];
        assert_eq!(decide(&known(3, &[2, 3]), &answers), Next::Bootstrap);
        assert_eq!(decide(&known(3, &[2]), &answers), Next::AskLeader);
        // Member 3 has never answered, and is not needed: members 1 and 2 are a majority.
        assert_eq!(decide(&known(3, &[2]), &[says(2, true)]), Next::Bootstrap);
        assert_eq!(decide(&known(5, &[2]), &[says(2, true)]), Next::AskLeader);
    }

    /// A cluster grows from three to nine members, and all new ones have the list of nine. Member 4 has joined already, and this
    /// member does not reach the first three.
    #[test]
    fn a_member_that_joins_does_not_bootstrap_with_a_majority_of_new_members() {
        let joining = |uninitialized: &[u64]| PeerAnswers {
            joins: true,
            ..known(9, uninitialized)
        };
        let answers = [says(4, true), says(6, false)];
        assert_eq!(decide(&joining(&[4, 6, 7, 8, 9]), &answers), Next::AskLeader);
        // In a new cluster, every founder answers, so the member can bootstrap.
        assert_eq!(decide(&joining(&[2, 3, 4, 5, 6, 7, 8, 9]), &answers), Next::Bootstrap);
    }

    #[test]
    fn a_member_that_is_not_a_founder_never_bootstraps() {
        let newcomer = PeerAnswers {
            is_founder: false,
            ..known(3, &[1, 2, 3])
        };
        let answers = [says(1, false), says(2, false), says(3, false)];
        assert_eq!(decide(&newcomer, &answers), Next::AskFounders);
    }

    /// Node 3 of a new cluster has called, but its address in the list leads to member 3 of another cluster.
    #[test]
    fn a_founder_does_not_bootstrap_with_a_namesake_of_another_founder() {
        let mut namesake = says(3, true);
        namesake.1.marker = 1;
        assert_eq!(decide(&known(3, &[2, 3]), &[namesake]), Next::AskLeader);
    }

    #[test]
    fn a_member_joins_none_of_two_clusters() {
        let mut answers = [says(2, true), says(3, true)];
        (answers[0].1.cluster_id, answers[1].1.cluster_id) = (Some(1), Some(2));
        assert_eq!(decide(&known(3, &[]), &answers), Next::ClustersDiffer);
    }

    #[test]
    fn founders_with_another_list_are_detected() {
        let mut other = says(2, false);
        other.1.founders_hash = 8;
        assert_eq!(decide(&known(3, &[]), &[other]), Next::ListsDiffer(2));
    }

    #[test]
    fn a_member_that_has_met_a_group_asks_the_leader_of_a_new_one() {
        let rejoining = PeerAnswers {
            has_met_group: true,
            ..known(3, &[2, 3])
        };
        assert_eq!(decide(&rejoining, &[says(2, true), says(3, true)]), Next::AskLeader);
        assert_eq!(decide(&rejoining, &[says(2, false), says(3, false)]), Next::OnlyPropose);
    }

    #[test]
    fn a_founder_takes_only_an_id_that_it_has_proposed_and_the_others_confirm() {
        use Agreement::{Propose, Take, Wait};
        use ClusterId::{Absent, Proposed, Repeated, Settled, Unknown};
        use Proposal::{Nothing, Own};
        let answer = |state: ClusterId| HelloResponse {
            cluster_id: state.id(),
            is_strict: state.is_settled(),
            proposed_id: state.proposal(),
            is_empty: matches!(state, Unknown | Proposed(_) | Repeated(_)),
            ..HelloResponse::default()
        };
        for (own, derived, others, expected) in [
            (Unknown, 7, &[Proposed(7), Proposed(7)][..], Propose(Own(7))),
            (Repeated(7), 7, &[Proposed(7), Proposed(7)], Propose(Own(7))),
            (Proposed(7), 7, &[Proposed(7), Repeated(7)], Take(Settled(7))),
            (Proposed(7), 7, &[Proposed(7), Proposed(8)], Wait),
            (Proposed(7), 7, &[Proposed(7), Unknown], Wait),
            (Proposed(7), 7, &[Proposed(7)], Wait),
            (Proposed(7), 8, &[Proposed(7), Proposed(7)], Propose(Own(8))),
            (Proposed(7), 7, &[Settled(8)], Propose(Own(8))),
            (Proposed(8), 7, &[Settled(8)], Take(Settled(8))),
            (Proposed(7), 7, &[Absent, Unknown], Propose(Nothing)),
            (Unknown, 7, &[Absent, Unknown], Take(Absent)),
        ] {
            let answers: Vec<_> = (2..).zip(others.iter().copied().map(answer)).collect();
            let decided = agree(&known(3, &[2, 3]), &answers, own, derived);
            assert_eq!(decided, expected, "{own:?} {derived:?} {others:?}");
        }
    }
}
