//! Gives an election the time that slow disks and long round trips need.
//!
//! An election waits for four syncs in a row: the candidate's vote, the voters' votes, and the result on both sides. It also takes several
//! round trips until the winner has connected to the voters. openraft's election timeout is fixed. In a slow cluster it expires first, and
//! each new election would abort the one before it.
//!
//! Each election begins with a pre-vote of a majority. So a member that takes part in an election neither asks for pre-votes nor grants
//! them, for a time that grows with its own syncs and round trips. A quick majority does not wait for a slow member, and any other
//! majority contains a member that waits. Real votes are not affected, so Raft's safety does not depend on this file.

use crate::health::SyncTimer;
use muster_runtime::Clock;
use parking_lot::Mutex;
use std::time::{Duration, Instant};

/// The time that the other members get for their next step, in syncs of this member. A successor needs three: for the entries that it is
/// writing, for the last entries of the leader, and for its vote.
const SYNCS_PER_STEP: u32 = 4;
/// The same in round trips. A winner needs one for the votes, and up to three to open a connection and send its first heartbeat.
const ROUND_TRIPS_PER_STEP: u32 = 4;

#[derive(Debug, thiserror::Error)]
#[error("an election is under way")]
pub(crate) struct UnderWay;

/// The last step of an election at this member.
#[derive(Clone, Copy)]
enum Step {
    None,
    SavingVote,
    EndedAt(Instant),
}

pub(crate) struct ElectionPacer {
    clock: Clock,
    syncs: SyncTimer,
    /// The time in which a majority answers this member.
    round_trip: Mutex<Duration>,
    step: Mutex<Step>,
    /// This member has handed over, and does not campaign until one step after this time.
    abstains_until: Mutex<Option<Instant>>,
}

impl ElectionPacer {
    pub(crate) fn new(clock: Clock, syncs: SyncTimer) -> Self {
        Self {
            clock,
            syncs,
            round_trip: Mutex::default(),
            step: Mutex::new(Step::None),
            abstains_until: Mutex::default(),
        }
    }

    pub(crate) fn set_round_trip(&self, round_trip: Duration) {
        *self.round_trip.lock() = round_trip;
    }

    pub(crate) fn saving_vote(&self) {
        *self.step.lock() = Step::SavingVote;
    }

    pub(crate) fn vote_saved(&self) {
        *self.step.lock() = Step::EndedAt(self.clock.now());
    }

    /// Records that the leader has named a successor, which is about to campaign.
    pub(crate) fn transfer_begun(&self) {
        let mut step = self.step.lock();
        if !matches!(*step, Step::SavingVote) {
            *step = Step::EndedAt(self.clock.now());
        }
    }

    /// Lets the other members campaign first, for `head_start` after their disks have had their time.
    pub(crate) fn abstain(&self, head_start: Duration) {
        *self.abstains_until.lock() = Some(self.clock.now() + head_start);
    }

    /// Records that an election has a winner. If that leader fails, this member may be the only one that can follow it.
    pub(crate) fn leader_elected(&self) {
        *self.abstains_until.lock() = None;
    }

    /// The time for one step. It follows the latest sync, so one stall of the disk delays nothing once the disk is quick again.
    fn step_time(&self) -> Duration {
        self.syncs.latest() * SYNCS_PER_STEP + *self.round_trip.lock() * ROUND_TRIPS_PER_STEP
    }

    /// Whether the election in which this member takes part still has time.
    pub(crate) fn is_under_way(&self) -> bool {
        let step = *self.step.lock();
        match step {
            Step::None => false,
            Step::SavingVote => true,
            Step::EndedAt(at) => self.clock.now() < at + self.step_time(),
        }
    }

    /// Checks whether this member may answer a pre-vote.
    pub(crate) fn check_other(&self) -> Result<(), UnderWay> {
        if self.is_under_way() { Err(UnderWay) } else { Ok(()) }
    }

    /// Checks whether this member may ask for pre-votes.
    pub(crate) fn check_own(&self) -> Result<(), UnderWay> {
        let abstains = self
            .abstains_until
            .lock()
            .is_some_and(|until| self.clock.now() < until + self.step_time());
        if abstains {
            return Err(UnderWay);
        }
        self.check_other()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    const SECOND: Duration = Duration::from_secs(1);

    async fn after_vote(sync: Duration) -> ElectionPacer {
        let clock = Clock::manual(0);
        let pacer = ElectionPacer::new(clock.clone(), SyncTimer::new(clock));
        pacer.saving_vote();
        let end = pacer.syncs.timed(Box::new(drop));
        assert!(pacer.check_own().is_err() && pacer.check_other().is_err());
        advance(sync).await;
        end(Ok(()));
        pacer.vote_saved();
        pacer
    }

    #[tokio::test(start_paused = true)]
    async fn a_member_waits_for_four_of_its_syncs_after_a_vote() {
        for sync in [SECOND / 1_000, 2 * SECOND] {
            let pacer = after_vote(sync).await;
            advance(3 * sync).await;
            assert!(pacer.check_own().is_err() && pacer.check_other().is_err());
            advance(sync).await;
            assert!(pacer.check_own().is_ok() && pacer.check_other().is_ok());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_member_waits_for_four_of_its_round_trips_after_a_vote() {
        let pacer = after_vote(Duration::ZERO).await;
        pacer.set_round_trip(SECOND);
        advance(3 * SECOND).await;
        assert!(pacer.check_own().is_err() && pacer.check_other().is_err());
        advance(SECOND).await;
        assert!(pacer.check_own().is_ok() && pacer.check_other().is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn one_stall_of_the_disk_delays_no_election_after_a_quick_sync() {
        let pacer = after_vote(60 * SECOND).await;
        pacer.abstain(Duration::ZERO);
        pacer.syncs.timed(Box::new(drop))(Ok(()));
        assert!(pacer.check_own().is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn a_member_that_abstains_supports_others_and_campaigns_later() {
        let pacer = after_vote(Duration::ZERO).await;
        pacer.abstain(SECOND);
        assert!(pacer.check_own().is_err() && pacer.check_other().is_ok());
        advance(SECOND).await;
        assert!(pacer.check_own().is_ok());
        pacer.abstain(SECOND);
        pacer.leader_elected();
        assert!(pacer.check_own().is_ok());
    }
}
