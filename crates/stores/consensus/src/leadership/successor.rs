//! Chooses the next leader. Every transfer of the leadership asks [`choose`], whatever its cause.

use crate::raft::CAUGHT_UP_ENTRIES;
use std::cmp::Reverse;
use std::fmt;
use std::time::Duration;

/// Why the leader hands over.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Cause {
    /// An operator asks for it, and may name the successor.
    Command(Option<u64>),
    Shutdown,
    /// The leader is about to be removed from the group.
    Removal,
    FullDisk,
    /// The leader can open no connection, so it would never reach a follower that restarts.
    NoFreeFiles,
    /// These followers have reported that they would lead better (`health/hand_over.rs`).
    Complaints(Vec<u64>),
}

/// What the leader knows about another voter.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Voter {
    pub(crate) id: u64,
    /// The age of the last heartbeat that the voter has answered. `None` if it has not answered lately.
    pub(crate) answered_ago: Option<Duration>,
    /// Its program does not know the feature level of the cluster, so it gets no entries.
    pub(crate) is_outdated: bool,
    pub(crate) is_disk_full: bool,
    /// Its last probe says that it is not slow, and reaches a majority without the leader.
    pub(crate) can_take_over: bool,
    /// The number of the leader's entries that it is not known to have.
    pub(crate) missing_entries: u64,
}

/// Why a member cannot lead.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum Obstacle {
    #[error("member {0} is not a voter")]
    NotAVoter(u64),
    #[error("member {0} does not answer")]
    Silent(u64),
    #[error("member {0} needs an upgrade")]
    Outdated(u64),
    #[error("the disk of member {0} is almost full")]
    FullDisk(u64),
    #[error("member {0} has not caught up with the leader")]
    Behind(u64),
}

/// The obstacle of each member that was considered.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct NoSuccessor(Vec<Obstacle>);

impl NoSuccessor {
    /// Whether the next answer of a member could change the choice.
    pub(crate) fn lacks_an_answer(&self) -> bool {
        let may_pass = |obstacle: &Obstacle| matches!(obstacle, Obstacle::Silent(_) | Obstacle::Behind(_));
        self.0.iter().any(may_pass)
    }
}

impl fmt::Display for NoSuccessor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return f.write_str("there is no other voter");
        }
        let obstacles: Vec<String> = self.0.iter().map(ToString::to_string).collect();
        f.write_str(&obstacles.join(", and "))
    }
}

/// Returns the best of the other `voters` that can lead.
///
/// A transfer stops the writes also if it fails. So none begins without a member that can take over.
pub(crate) fn choose(cause: &Cause, voters: &[Voter]) -> Result<u64, NoSuccessor> {
    let considered: Vec<u64> = match cause {
        Cause::Command(Some(named)) => vec![*named],
        Cause::Complaints(followers) => followers.clone(),
        Cause::Command(None) | Cause::Shutdown | Cause::Removal | Cause::FullDisk | Cause::NoFreeFiles => {
            voters.iter().map(|voter| voter.id).collect()
        }
    };
    let (mut able, mut obstacles) = (Vec::new(), Vec::new());
    for id in considered {
        match check(cause, id, voters) {
            Ok(voter) => able.push(voter),
            Err(obstacle) => obstacles.push(obstacle),
        }
    }
    let best = able.into_iter().max_by_key(|voter| Rank::of(voter, cause));
    best.map(|voter| voter.id).ok_or(NoSuccessor(obstacles))
}

/// Returns the voter `id` if it can lead.
fn check(cause: &Cause, id: u64, voters: &[Voter]) -> Result<Voter, Obstacle> {
    let voter = *voters
        .iter()
        .find(|voter| voter.id == id)
        .ok_or(Obstacle::NotAVoter(id))?;
    // A follower that complains is alive, even if the calls of this leader do not reach it.
    let is_alive = voter.answered_ago.is_some() || matches!(cause, Cause::Complaints(_));
    // If the leader goes away and all other disks are full, an election would find no better member.
    let leader_can_stay = !matches!(cause, Cause::Shutdown | Cause::Removal);
    // For every other cause, the leader is no better than an election.
    let leader_is_well = matches!(cause, Cause::Command(_));
    if !is_alive {
        Err(Obstacle::Silent(id))
    } else if voter.is_outdated {
        Err(Obstacle::Outdated(id))
    } else if voter.is_disk_full && leader_can_stay {
        Err(Obstacle::FullDisk(id))
    } else if voter.missing_entries > CAUGHT_UP_ENTRIES && leader_is_well {
        Err(Obstacle::Behind(id))
    } else {
        Ok(voter)
    }
}

/// The greater rank wins, and the first field that differs decides.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    answers: bool,
    has_space: bool,
    keeps_up: bool,
    /// Only for a removal. Kubernetes removes the members with the highest ids, all at once, so the lowest id stays.
    lowest_id: Option<Reverse<u64>>,
    can_take_over: bool,
    longest_log: Reverse<u64>,
    /// A member that has stopped a moment ago still counts as one that answers.
    latest_answer: Option<Reverse<Duration>>,
}

impl Rank {
    fn of(voter: &Voter, cause: &Cause) -> Self {
        Self {
            answers: voter.answered_ago.is_some(),
            has_space: !voter.is_disk_full,
            keeps_up: voter.missing_entries <= CAUGHT_UP_ENTRIES,
            lowest_id: (*cause == Cause::Removal).then_some(Reverse(voter.id)),
            can_take_over: voter.can_take_over,
            longest_log: Reverse(voter.missing_entries),
            latest_answer: voter.answered_ago.map(Reverse),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Member 2. Member 3 has a shorter log in the tests.
    const FIT: Voter = Voter {
        id: 2,
        answered_ago: Some(Duration::ZERO),
        is_outdated: false,
        is_disk_full: false,
        can_take_over: true,
        missing_entries: 0,
    };
    const SHORTER: Voter = Voter {
        id: 3,
        missing_entries: 1,
        ..FIT
    };
    const SILENT: Voter = Voter {
        answered_ago: None,
        ..FIT
    };
    const OUTDATED: Voter = Voter {
        is_outdated: true,
        ..FIT
    };
    const FULL: Voter = Voter {
        is_disk_full: true,
        ..FIT
    };
    const FAR_BEHIND: Voter = Voter {
        missing_entries: CAUGHT_UP_ENTRIES + 1,
        ..FIT
    };

    #[test]
    fn no_cause_chooses_a_member_with_an_obstacle_while_another_one_has_none() {
        let complaints = Cause::Complaints(vec![2, 3]);
        for cause in [
            Cause::Command(None),
            Cause::Shutdown,
            Cause::Removal,
            Cause::FullDisk,
            complaints,
        ] {
            assert_eq!(choose(&cause, &[FIT, SHORTER]), Ok(2), "{cause:?}");
            for unfit in [SILENT, OUTDATED, FULL, FAR_BEHIND] {
                assert_eq!(choose(&cause, &[unfit, SHORTER]), Ok(3), "{cause:?} {unfit:?}");
            }
        }
    }

    #[test]
    fn a_refusal_names_the_obstacle_of_each_member() {
        let refusal = |to, voters: &[Voter]| choose(&Cause::Command(to), voters).unwrap_err().to_string();
        assert_eq!(refusal(Some(7), &[FIT]), "member 7 is not a voter");
        assert_eq!(refusal(Some(2), &[OUTDATED, SHORTER]), "member 2 needs an upgrade");
        assert_eq!(
            refusal(Some(2), &[FAR_BEHIND]),
            "member 2 has not caught up with the leader"
        );
        assert_eq!(refusal(None, &[]), "there is no other voter");
        assert_eq!(
            refusal(None, &[FULL, Voter { id: 3, ..SILENT }]),
            "the disk of member 2 is almost full, and member 3 does not answer"
        );
    }

    #[test]
    fn the_last_resort_depends_on_the_cause() {
        for (cause, takes_full, takes_silent) in [
            (Cause::Command(None), false, false),
            (Cause::Command(Some(2)), false, false),
            (Cause::FullDisk, false, false),
            (Cause::Shutdown, true, false),
            (Cause::Removal, true, false),
            (Cause::Complaints(vec![2]), false, true),
        ] {
            assert_eq!(choose(&cause, &[FULL]).is_ok(), takes_full, "{cause:?}");
            assert_eq!(choose(&cause, &[SILENT]).is_ok(), takes_silent, "{cause:?}");
            let is_command = matches!(cause, Cause::Command(_));
            assert_eq!(choose(&cause, &[FAR_BEHIND]).is_err(), is_command, "{cause:?}");
        }
    }

    #[test]
    fn a_quick_member_with_a_recent_answer_wins_but_a_removal_takes_the_lowest_id() {
        let slow = Voter {
            can_take_over: false,
            ..FIT
        };
        let just_stopped = Voter {
            id: 3,
            answered_ago: Some(Duration::from_secs(1)),
            ..FIT
        };
        assert_eq!(choose(&Cause::Shutdown, &[slow, SHORTER]), Ok(3));
        assert_eq!(choose(&Cause::Shutdown, &[FIT, just_stopped]), Ok(2));
        assert_eq!(choose(&Cause::Removal, &[slow, SHORTER]), Ok(2));
    }
}
