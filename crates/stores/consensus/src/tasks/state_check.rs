//! Compares the hash of the state with those of the other members, before this member serves and regularly afterwards.

use crate::metrics;
use crate::node::Node;
use crate::state::divergence::{Verdict, judge, majority};
use crate::wire::{Operation, Outcome, StateHash};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

const CHECK_EVERY: Duration = Duration::from_secs(2);
/// How long another member may take to apply the entry, and to answer.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);

pub(crate) async fn run(node: Arc<Node>) {
    let checking = async {
        loop {
            node.clock.tick(CHECK_EVERY).await;
            node.check_state().await;
            node.guard.count_kept().await;
        }
    };
    tokio::select! {
        () = checking => {}
        () = node.ending.begun() => {}
    }
}

impl Node {
    /// Asks the voters for their hashes at the last entry that this member has applied, and acts on the verdict.
    pub(crate) async fn check_state(&self) {
        let (status, local) = (self.current_status(), self.local());
        let index = self.guard.applied().map_or(0, |applied| applied.index);
        let Some(hash) = self.guard.hash_at(index).filter(|_| status.initialized) else {
            return;
        };
        let voters = status.members.iter().filter(|known| known.voter);
        let voters: Vec<_> = voters.map(|known| known.member.id).collect();
        let deadline = self.clock.now() + ANSWER_WITHIN;
        let ask = |voter| async move {
            let question = Operation::CompareState(StateHash { index, hash });
            match voter == local {
                true => (voter, Outcome::StateHash(hash)),
                false => (voter, self.ask_member(voter, question, deadline).await),
            }
        };
        let mut answers: FuturesUnordered<_> = voters.iter().copied().map(ask).collect();
        let mut hashes = BTreeMap::new();
        while let Some((voter, outcome)) = answers.next().await {
            match outcome {
                Outcome::StateHash(theirs) => drop(hashes.insert(voter.0, theirs)),
                Outcome::LogEndsAt(last) if self.is_led_by(voter).await => {
                    let evidence = format!(
                        "the log of the leader ends at entry {last}, but this member has applied entry {index}"
                    );
                    return self.guard.diverge(&evidence);
                }
                _ => {}
            }
            // A member that is down must not delay the start.
            if majority(&hashes, voters.len()) == Some(hash) {
                break;
            }
        }
        let verdict = judge(hash, &hashes, voters.len(), status.leader.map(|leader| leader.0));
        self.follow(verdict, index, &hashes);
    }

    fn follow(&self, verdict: Verdict, index: u64, hashes: &BTreeMap<u64, u64>) {
        let outcome = match verdict {
            Verdict::Confirmed => {
                self.dispute.allow_purge(index);
                if self.dispute.is_open.swap(false, Ordering::AcqRel) {
                    tracing::info!(
                        index,
                        "the other members confirm the data of this member; it serves again"
                    );
                }
                "confirmed"
            }
            Verdict::Unknown => "unknown",
            Verdict::Disputed => {
                if !self.dispute.is_open.swap(true, Ordering::AcqRel) {
                    tracing::error!(
                        index,
                        ?hashes,
                        "members hold different data, and no majority agrees; this member does not serve until one does"
                    );
                }
                "different"
            }
            Verdict::Outvoted => {
                let evidence = format!("a majority has another state at index {index}");
                return self.guard.diverge(&evidence);
            }
        };
        metrics::STATE_CHECKS.with_label_values(&[outcome]).inc();
    }

    /// Answers [`Operation::CompareState`] with the hash of this member, or with the index at which the log of the leader ends.
    pub(crate) async fn compare_state(&self, theirs: StateHash, deadline: Instant) -> Outcome {
        if let Some(last) = self.log_ends_before(theirs.index, deadline).await {
            return Outcome::LogEndsAt(last);
        }
        let has_applied = self.wait_applied(theirs.index, deadline).await;
        let Some(hash) = self.guard.hash_at(theirs.index).filter(|_| has_applied) else {
            return Outcome::NotDone(());
        };
        if hash != theirs.hash {
            // The caller may reload. If it applied the same entries again, it could arrive at the same wrong state: for
            // example if an old binary has skipped one of them here. So it must get a snapshot.
            self.dispute.differs_at.fetch_max(theirs.index, Ordering::AcqRel);
        }
        Outcome::StateHash(hash)
    }

    /// Returns the last index of the log if it is below `index` although this member leads and has committed in its term.
    ///
    /// A member whose disk has gone back in time can lead in the same term twice. Its new entries then have the positions of
    /// lost ones, so they contradict nothing.
    async fn log_ends_before(&self, index: u64, deadline: Instant) -> Option<u64> {
        let last = || {
            self.log
                .state()
                .last
                .map(|last| last.index)
                .filter(|last| *last < index)
        };
        last()?;
        let Outcome::Index(committed) = self.read_index(deadline).await else {
            return None;
        };
        self.wait_applied(committed, deadline).await.then(last)?
    }
}
