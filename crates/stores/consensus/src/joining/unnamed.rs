//! Reads the data folders of a cluster below feature level 5, which has no id.
//!
//! The entry that raises the level brings the id. Members apply it at different times, so each takes two steps:
//!
//! 1. It records the id. It now refuses nodes with another id, but still accepts those without one.
//! 2. When all members have the id, it becomes strict, and refuses those too.

use crate::cluster_id::ClusterId;
use crate::node::Node;
use crate::requests::hello::say_hello;
use crate::status::Status;
use crate::wire::Outcome;
use muster_model::MemberId;
use std::time::Duration;

/// Timeout for the answer of a leader.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);

impl Node {
    /// Returns the next state of the id, if this member can take one of the two steps.
    pub(crate) async fn next_naming_step(&self, status: &Status) -> Option<ClusterId> {
        match self.cluster_id() {
            ClusterId::Absent => self.levels.cluster_id().map(ClusterId::Spreading),
            // Only a member that has applied the id knows all members that have joined before.
            ClusterId::Spreading(id) if self.levels.cluster_id().is_some() => {
                let members = status.members.iter().map(|known| known.member.id);
                let others: Vec<_> = members.filter(|other| *other != self.local()).collect();
                let answers = say_hello(self, &others, 0).await;
                let named = answers.iter().filter(|(_, answer)| answer.cluster_id == Some(id));
                (named.count() == others.len()).then_some(ClusterId::Settled(id))
            }
            _ => None,
        }
    }

    /// Whether `voter` leads a group with this member in it. After the loss of its disk, an older release may have founded another
    /// group, which has no id either.
    pub(crate) async fn is_led_by(&self, voter: MemberId) -> bool {
        let asking = self.ask_for_membership(voter, self.clock.now() + ANSWER_WITHIN);
        matches!(asking.await, Outcome::Member(_))
    }
}
