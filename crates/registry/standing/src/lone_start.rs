//! What a node may do that has found no majority since its start.
//!
//! Invariant: **a node serves the data on its disk only while it cannot know better** (G16).
//!
//! The rule must not stop the last node. Two nodes with different keys cannot tell which key is right, so one refusal proves nothing
//! while the other members are silent. The rule also leaves a node alone that has had a majority since its start: if all certificates
//! expire at once, the running nodes go on.
//!
//! A node that can talk to a member hears from it whether a majority works. That makes it [behind](crate::Progress::Behind).

use muster_membership::Refusal;
use muster_model::{Member, MemberId};
use std::fmt;

/// What such a node knows.
#[derive(Clone, Debug)]
pub struct LoneStart {
    /// The operator has set `force_open`.
    pub is_forced: bool,
    /// The node was stopped while a majority went on, as in a rolling restart.
    pub has_left_majority: bool,
    /// How many members are a majority.
    pub majority: usize,
    pub refusals: Vec<(Member, Refusal)>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// The node may be the last one. It serves, and is ready.
    Serve,
    /// The others probably run. The node serves the clients that come, but is not ready.
    AwaitMajority,
    /// The node serves no client.
    Refuse(Exclusion),
}

/// How a node knows that the cluster can go on without it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Exclusion {
    /// This member is ready, and does not count the node as a member.
    Removed { told_by: MemberId },
    /// Settings or releases keep the node apart from these members, which are a majority. Each comes with the reason.
    Mismatch(Vec<(MemberId, String)>),
}

impl LoneStart {
    pub fn verdict(self) -> Verdict {
        if self.is_forced {
            return Verdict::Serve;
        }
        let mut mismatches = Vec::new();
        for (member, refusal) in self.refusals {
            match refusal {
                // One is enough: that member serves, and does not call this node, so it never gets the same answer.
                Refusal::NotAMember => return Verdict::Refuse(Exclusion::Removed { told_by: member.id }),
                Refusal::Mismatch { reason } => mismatches.push((member.id, reason)),
            }
        }
        if mismatches.len() >= self.majority {
            return Verdict::Refuse(Exclusion::Mismatch(mismatches));
        }
        if self.has_left_majority {
            return Verdict::AwaitMajority;
        }
        Verdict::Serve
    }
}

impl fmt::Display for Exclusion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Removed { told_by } => write!(
                f,
                "member {told_by} says that this node is not a member of the cluster any more, so this node does not serve the data on \
                 its disk. If it was not removed, start the other members"
            )?,
            Self::Mismatch(members) => {
                f.write_str(
                    "this node is shut out by a majority of the members, so it does not serve the data on its disk",
                )?;
                for (member, reason) in members {
                    write!(f, ". Member {member}: {reason}")?;
                }
                f.write_str(". Correct that")?;
            }
        }
        f.write_str("; only if no other member can serve, start this node once with --force-open")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mismatch() -> Refusal {
        Refusal::Mismatch { reason: "key".into() }
    }

    /// A node after a crash. Members 2, 3 and so on give these `refusals`, and the rest is silent.
    fn lone(members: usize, refusals: &[Refusal]) -> LoneStart {
        let member = |id| format!("{id}@10.0.0.{id}:8848").parse().unwrap();
        LoneStart {
            is_forced: false,
            has_left_majority: false,
            majority: members / 2 + 1,
            refusals: (2..).map(member).zip(refusals.iter().cloned()).collect(),
        }
    }

    #[test]
    fn a_node_serves_from_its_disk_unless_those_that_refuse_it_are_a_majority() {
        for (members, refusing, serves) in [
            (3, 0, true),
            (3, 1, true),
            (3, 2, false),
            (2, 1, true),
            (5, 2, true),
            (5, 3, false),
        ] {
            let verdict = lone(members, &vec![mismatch(); refusing]).verdict();
            assert_eq!(verdict == Verdict::Serve, serves, "{refusing} of {members}");
        }
    }

    #[test]
    fn one_member_that_does_not_count_the_node_is_enough() {
        let removed = Exclusion::Removed { told_by: MemberId(3) };
        assert_eq!(
            lone(5, &[mismatch(), Refusal::NotAMember]).verdict(),
            Verdict::Refuse(removed)
        );
    }

    #[test]
    fn refusals_count_before_the_last_stop_and_force_open_before_both() {
        let after_stop = |refusing, is_forced| {
            let start = LoneStart {
                is_forced,
                has_left_majority: true,
                ..lone(3, &vec![mismatch(); refusing])
            };
            start.verdict()
        };
        assert_eq!(after_stop(1, false), Verdict::AwaitMajority);
        assert!(matches!(after_stop(2, false), Verdict::Refuse(_)));
        assert_eq!(
            [after_stop(1, true), after_stop(2, true)],
            [Verdict::Serve, Verdict::Serve]
        );
    }
}
