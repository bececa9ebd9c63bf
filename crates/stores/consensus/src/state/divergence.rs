//! Decides whether the state of this member differs from that of the others (G14).
//!
//! Raft keeps states equal only as long as every disk keeps what it has synced, and every member applies an entry in the same
//! way. Two checks notice when that has failed: [`contradicts`] for each message of the leader, and [`judge`] for the hashes
//! of the members.

use muster_storage::Position;
use std::collections::BTreeMap;

/// Whether one log cannot contain both entries. In a log, the leaders that wrote the entries never go back.
pub(crate) fn contradicts(a: Position, b: Position) -> bool {
    let by_index = a.index.cmp(&b.index);
    let by_leader = (a.term, a.leader).cmp(&(b.term, b.leader));
    by_leader.is_ne() && by_leader != by_index
}

/// What the hashes of the voters say about the state of one member.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Verdict {
    /// The member may serve.
    Confirmed,
    /// Too few voters have answered, and none of them has another state.
    Unknown,
    /// No state has a majority, and members with another state serve. This member keeps its data and waits. If it dropped
    /// its log, the others might not have the majority that they need to add it again.
    Disputed,
    /// A majority has another state.
    Outvoted,
}

/// Returns the hash that more than half of the `voters` have.
pub(crate) fn majority(hashes: &BTreeMap<u64, u64>, voters: usize) -> Option<u64> {
    let has_majority = |hash: &u64| hashes.values().filter(|other| *other == hash).count() * 2 > voters;
    hashes.values().copied().find(has_majority)
}

/// Compares the hash `own` with those of the voters that have answered, by id. They include this member if it votes.
///
/// If no state has a majority, that of the leader counts, or else that of the member with the lowest id.
pub(crate) fn judge(own: u64, hashes: &BTreeMap<u64, u64>, voters: usize, leader: Option<u64>) -> Verdict {
    if let Some(majority) = majority(hashes, voters) {
        return if majority == own {
            Verdict::Confirmed
        } else {
            Verdict::Outvoted
        };
    }
    if hashes.values().all(|hash| *hash == own) {
        return Verdict::Unknown;
    }
    let preferred = leader.and_then(|leader| hashes.get(&leader)).or(hashes.values().next());
    if preferred == Some(&own) {
        Verdict::Confirmed
    } else {
        Verdict::Disputed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_contradict_each_other_if_the_later_one_has_an_earlier_leader() {
        let at = |term, leader, index| Position { term, leader, index };
        let applied = at(3, 2, 10);
        for fits in [
            at(3, 2, 10),
            at(3, 2, 4),
            at(3, 2, 11),
            at(2, 3, 9),
            at(4, 1, 11),
            at(3, 3, 11),
        ] {
            assert!(!contradicts(applied, fits) && !contradicts(fits, applied), "{fits:?}");
        }
        for other in [
            at(4, 1, 10),
            at(2, 2, 10),
            at(3, 3, 10),
            at(4, 1, 9),
            at(2, 3, 11),
            at(3, 1, 11),
        ] {
            assert!(contradicts(applied, other) && contradicts(other, applied), "{other:?}");
        }
    }

    fn verdict(own: u64, hashes: &[(u64, u64)], voters: usize, leader: Option<u64>) -> Verdict {
        judge(own, &hashes.iter().copied().collect(), voters, leader)
    }

    #[test]
    fn a_majority_decides_also_against_the_leader() {
        let hashes = [(1, 7), (2, 8), (3, 8)];
        assert_eq!(verdict(7, &hashes, 3, Some(1)), Verdict::Outvoted);
        assert_eq!(verdict(8, &hashes, 3, Some(1)), Verdict::Confirmed);
        assert_eq!(verdict(8, &hashes[1..], 3, None), Verdict::Confirmed);
    }

    #[test]
    fn without_a_majority_only_members_with_one_state_serve_and_none_drops_its_data() {
        let hashes = [(1, 7), (2, 8), (3, 9)];
        let verdicts = |leader| hashes.map(|(_, own)| verdict(own, &hashes, 3, leader));
        let (serves, waits) = (Verdict::Confirmed, Verdict::Disputed);
        assert_eq!(verdicts(Some(2)), [waits, serves, waits]);
        assert_eq!(verdicts(None), [serves, waits, waits]);
        assert_eq!(verdict(7, &[(1, 7), (2, 8), (3, 8)], 5, Some(2)), waits);
    }

    #[test]
    fn members_that_do_not_answer_prove_nothing() {
        assert_eq!(verdict(7, &[(1, 7)], 3, Some(1)), Verdict::Unknown);
        assert_eq!(verdict(7, &[], 3, None), Verdict::Unknown);
    }
}
