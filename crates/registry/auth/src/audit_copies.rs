//! Copies the changes in the audit to the other members, so that they outlive the node that has taken them.
//!
//! A member sends each peer its own changes in the order of their numbers. It begins again whenever the peer has started anew, and then also
//! sends the copies that it has. So a new member gets the changes of those that have left. No request waits for any of this.
//!
//! Invariant: when a sender has nothing left to send, the peer has each change that the sender has, once, unless a bound has dropped it.

use crate::audit::{Audit, AuditEntry, AuditOrigin, List};
use crate::audit_store::Record;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The most entries in one message.
const BATCH_MAX: usize = 1_000;

/// A message with changes.
#[derive(Deserialize, Serialize)]
pub struct AuditBatch(Vec<Record>);

/// What a member has sent to one peer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AuditCursor {
    /// The run of the peer that has got it.
    run: Option<u64>,
    /// The first numbers that were not sent. Later copies are not sent, because their members send them.
    own: u64,
    copies: Option<u64>,
}

impl Default for AuditCursor {
    fn default() -> Self {
        Self {
            run: None,
            own: 0,
            copies: Some(0),
        }
    }
}

impl AuditCursor {
    /// Sends the copies again. A member that is lost may have sent a change to only some of the others.
    pub fn repeat_copies(&mut self) {
        self.copies = Some(0);
    }

    /// Returns the cursor after the batch that leads to `self` was taken by this run of the peer.
    #[must_use]
    pub fn confirmed_by(self, run: u64) -> Self {
        let kept = if self.run.is_none_or(|known| known == run) {
            self
        } else {
            Self::default()
        };
        Self { run: Some(run), ..kept }
    }
}

/// The audit of this member, and its copies of the changes at others.
#[derive(Clone)]
pub struct AuditReplica {
    pub(crate) own: Arc<Audit>,
    pub(crate) copies: Arc<Audit>,
    /// Differs after each start.
    run: u64,
}

impl AuditReplica {
    pub(crate) fn new(own: Audit, run: u64) -> Self {
        Self {
            own: Arc::new(own),
            copies: Arc::default(),
            run,
        }
    }

    /// Waits for a change that was recorded after the last call.
    pub async fn changed(&self) {
        self.own.has_new_change.notified().await;
    }

    /// Returns what follows `sent`, and the cursor after it. `member` is the id of this member.
    pub fn batch(&self, member: u64, sent: AuditCursor) -> (AuditBatch, AuditCursor) {
        let after = |entries: &[(List, AuditEntry)]| entries.last().map(|(_, entry)| entry.number + 1);
        let mut entries = self.own.changes_from(sent.own, BATCH_MAX);
        let copies = sent
            .copies
            .map(|from| self.copies.changes_from(from, BATCH_MAX))
            .unwrap_or_default();
        let next = AuditCursor {
            own: after(&entries).unwrap_or(sent.own),
            copies: after(&copies),
            ..sent
        };
        for (_, entry) in &mut entries {
            let number = entry.number;
            entry.origin = Some(AuditOrigin { member, number });
        }
        (
            AuditBatch(entries.into_iter().chain(copies).map(Record::of).collect()),
            next,
        )
    }

    /// Takes a batch of another member. Returns the run of this one.
    pub fn take(&self, member: u64, batch: AuditBatch) -> u64 {
        let mut entries: Vec<_> = batch.0.into_iter().map(Record::into_entry).collect();
        let own_key =
            |entry: &AuditEntry| Some((entry.origin.filter(|it| it.member == member)?.number, entry.first_ms));
        // Its own changes come back after each start. It lacks them only if its folder was wiped.
        if entries.iter().any(|(_, entry)| own_key(entry).is_some()) {
            let own = self.own.keys();
            entries.retain(|(_, entry)| own_key(entry).is_none_or(|key| !own.contains(&key)));
        }
        self.copies.add_copies(entries);
        self.run
    }

    /// Returns the newest `count` copies that `wanted` accepts, newest first.
    pub fn copies(&self, count: usize, wanted: impl Fn(&AuditEntry) -> bool) -> Vec<AuditEntry> {
        self.copies.newest(count, wanted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AuditEvent, Outcome};
    use muster_model::Principal;
    use proptest::prelude::*;
    use std::collections::{BTreeMap, BTreeSet};

    struct Cluster {
        members: Vec<AuditReplica>,
        cursors: BTreeMap<(usize, usize), AuditCursor>,
    }

    impl Cluster {
        fn record(&self, at: usize, now_ms: u64, outcome: Outcome) {
            let event = AuditEvent {
                principal: Principal::Anonymous,
                source: None,
                action: String::new(),
                resource: now_ms.to_string(),
                outcome,
            };
            self.members[at].own.record(List::Writes, event, now_ms);
        }

        fn send(&mut self, from: usize, to: usize, is_answered: bool) {
            let sent = self.cursors.entry((from, to)).or_default();
            let (batch, next) = self.members[from].batch(from as u64, *sent);
            let run = self.members[to].take(to as u64, batch);
            if is_answered {
                *sent = next.confirmed_by(run);
            }
        }

        fn settle(&mut self) {
            for (from, to) in [(0, 1), (0, 2), (1, 0), (1, 2), (2, 0), (2, 1)].repeat(20) {
                self.send(from, to, true);
            }
        }

        fn times_at(&self, at: usize) -> Vec<u64> {
            let AuditReplica { own, copies, .. } = &self.members[at];
            let all = [own, copies].map(|audit| audit.changes_from(0, usize::MAX)).concat();
            let mut times: Vec<_> = all.iter().map(|(_, entry)| entry.first_ms).collect();
            times.sort_unstable();
            times
        }
    }

    fn cluster() -> Cluster {
        Cluster {
            members: (0..3).map(|_| AuditReplica::new(Audit::default(), 0)).collect(),
            cursors: BTreeMap::new(),
        }
    }

    proptest! {
        #[test]
        fn each_member_gets_each_change_once_whatever_is_lost_restarted_or_wiped(
            steps in prop::collection::vec((0..7, 0..3_usize, 1..3_usize), 0..60),
        ) {
            let (mut cluster, mut made) = (cluster(), BTreeSet::new());
            for ((step, at, distance), now_ms) in steps.into_iter().zip(1..) {
                match step {
                    0 | 1 => {
                        cluster.record(at, now_ms, Outcome::Done);
                        made.insert(now_ms);
                    }
                    2 => cluster.record(at, now_ms, Outcome::Refused),
                    3 | 4 => cluster.send(at, (at + distance) % 3, step == 3),
                    5 => cluster.members[at].run = now_ms,
                    _ => {
                        cluster.settle();
                        cluster.members[at] = AuditReplica::new(Audit::default(), now_ms);
                    }
                }
                cluster.cursors.retain(|(from, _), _| step < 5 || *from != at);
            }
            cluster.settle();
            for at in 0..3 {
                prop_assert_eq!(cluster.times_at(at), Vec::from_iter(made.clone()));
            }
        }
    }

    #[test]
    fn a_change_that_has_reached_one_member_reaches_the_other_after_its_own_member_is_lost() {
        let mut cluster = cluster();
        cluster.settle();
        cluster.record(0, 1, Outcome::Done);
        cluster.send(0, 1, true);
        cluster.cursors.values_mut().for_each(AuditCursor::repeat_copies);
        cluster.send(1, 2, true);
        assert_eq!(cluster.times_at(2), [1]);
    }

    #[test]
    fn a_full_list_of_copies_keeps_the_newest_ones_although_old_ones_come_again() {
        let mut cluster = cluster();
        (0..16_000).for_each(|now_ms| cluster.record(now_ms as usize % 2, now_ms, Outcome::Done));
        for _ in 0..2 {
            cluster.cursors.clear();
            [0, 1]
                .repeat(9)
                .into_iter()
                .for_each(|from| cluster.send(from, 2, true));
            assert_eq!(cluster.times_at(2), Vec::from_iter(6_000..16_000));
        }
    }
}
