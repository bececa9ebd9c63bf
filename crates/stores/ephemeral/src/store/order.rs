//! The order of two states of one key: the incoming state of another member, and the current state of this node.
//!
//! Invariant: members that have seen the same writes keep the same state, in whatever order the writes arrived. So a node never
//! replaces a state by one with a lower [`Rank`](super::record::Rank). If the lower state must win, the node writes it again with a new
//! version, and sends that write to all members.
//!
//! The first row that applies decides:
//!
//! | the incoming state has | [`Order`] | this node |
//! | --- | --- | --- |
//! | a higher rank | `HigherRank` | stores it, unless it [refutes](super::refutation) it |
//! | a newer life, so it [supersedes](InstanceState::supersedes) the current state | `NewerLife` | writes it again, unless it refutes it |
//! | a newer version | `LateRelease` | keeps the current state, and sends that to the other members |
//! | none of these | `Stale` | keeps the current state |

use super::record::InstanceState;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Order {
    HigherRank,
    /// For example a deregistration, when the current state is a later edit by a member that had not seen the deregistration.
    NewerLife,
    /// The release of an older registration. Only a release can rank below its own version.
    LateRelease,
    Stale,
}

impl Order {
    pub(super) fn of(incoming: &InstanceState, current: &InstanceState) -> Self {
        if incoming.rank() > current.rank() {
            Self::HigherRank
        } else if incoming.supersedes(current) {
            Self::NewerLife
        } else if incoming.version > current.version {
            Self::LateRelease
        } else {
            Self::Stale
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::states::{deregistration, edit, expiry, registration, release};

    #[test]
    fn states_are_ordered_by_rank_and_then_by_life() {
        for (incoming, current, expected) in [
            (registration(1), registration(1), Order::Stale),
            (registration(1), deregistration(2), Order::Stale),
            (registration(2), registration(1), Order::HigherRank),
            (release(3, 2), registration(2), Order::HigherRank),
            (registration(2), release(3, 1), Order::HigherRank),
            (release(3, 1), registration(2), Order::LateRelease),
            (deregistration(2), edit(3, 1), Order::NewerLife),
            (registration(2), edit(3, 1), Order::NewerLife),
            (registration(2), expiry(3, 1), Order::Stale),
        ] {
            assert_eq!(Order::of(&incoming, &current), expected, "{incoming:?} {current:?}");
        }
    }
}
