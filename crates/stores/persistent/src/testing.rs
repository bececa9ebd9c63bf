//! The replicated state without Raft, for the tests of this crate and of the crates above.

use crate::command::{Action, Command, RequestId};
use crate::proposer::{ProposalFuture, Proposer};
use crate::store::Store;
use crate::{Config, Persistent};
use bytes::Bytes;
use muster_consensus::{Applied, Committed, Entry, FailedProposal, Level, MemberLevel, ProposeError, StateMachine};
use muster_model::{ChangeSink, Instance, ServiceKey};
use muster_runtime::HybridClock;
use muster_storage::Position;
use muster_storage::testing::FaultyDisk;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Stands in for a Raft group: commits each command at once, on this member alone.
pub struct InstantGroup {
    store: Arc<Store>,
    log: Mutex<Log>,
}

#[derive(Default)]
struct Log {
    /// Index of the last entry that was applied.
    index: u64,
    /// Outcomes of the next proposals. A proposal succeeds when none is left.
    failures: VecDeque<Failure>,
    /// Refuses every proposal and every read barrier.
    refusal: Option<ProposeError>,
    /// Committed, and not applied here yet.
    unapplied: Vec<Bytes>,
    /// Number of elections after the first one.
    elections: u64,
    is_leaderless: bool,
    was_founded: bool,
    /// The members of a cluster that is being upgraded. Without them, the cluster has the newest level.
    members: Option<Vec<MemberLevel>>,
    /// How often each of the next proposals yields to other tasks first.
    yields: VecDeque<u8>,
}

/// How a proposal fails.
pub enum Failure {
    /// The command is not committed, and the proposer learns it.
    NoLeader,
    /// The command is committed, but the proposer gets no answer.
    AnswerLost,
    /// The command is not committed, the proposer gets no answer, and another leader is elected.
    ProposalLost,
    /// As `AnswerLost`. Then this many other commands are committed, and another leader is elected.
    AnswerLostBefore(u64),
    /// The proposer gets no answer, and the command is committed only with the next proposal.
    Delayed,
}

impl InstantGroup {
    /// Opens an empty state in memory and attaches it to a new group.
    pub fn open(hybrid: HybridClock, changes: Arc<dyn ChangeSink>) -> (Persistent, Arc<Self>) {
        let config = Config {
            data_dir: PathBuf::from("/data"),
            checkpoint_every: Duration::MAX,
            sled_cache_bytes: 0,
        };
        let tables = Arc::new(FaultyDisk::new(1).mount());
        let (persistent, store) =
            Persistent::open_store(tables, &config, hybrid, changes).expect("an empty disk in memory is readable");
        let group = Self::new(store, []);
        persistent.attach_proposer(group.clone());
        (persistent, group)
    }

    pub(crate) fn new(store: Arc<Store>, failures: impl IntoIterator<Item = Failure>) -> Arc<Self> {
        let log = Log {
            failures: failures.into_iter().collect(),
            ..Log::default()
        };
        Arc::new(Self {
            store,
            log: Mutex::new(log),
        })
    }

    /// Sets the error that every further proposal and read barrier returns. `None` lets them succeed again.
    pub fn refuse_with(&self, refusal: Option<ProposeError>) {
        self.log.lock().refusal = refusal;
    }

    /// Sets what [`Persistent::has_leader`] returns.
    pub fn set_has_leader(&self, has_leader: bool) {
        self.log.lock().is_leaderless = !has_leader;
    }

    /// Makes this a cluster that is being upgraded, whose members know these levels.
    pub fn set_members(&self, members: Vec<MemberLevel>) {
        self.log.lock().members = Some(members);
    }

    /// Lets this member be a founder, also after [`InstantGroup::set_members`].
    pub fn set_founded(&self) {
        self.log.lock().was_founded = true;
    }

    /// Lets each of the next proposals yield so many times before it is committed, so that concurrent writes overtake each other.
    pub fn delay_proposals(&self, yields: impl IntoIterator<Item = u8>) {
        self.log.lock().yields = yields.into_iter().collect();
    }

    /// Commits a registration as another member would. This member applies it at the next read barrier or write.
    pub fn register_elsewhere(&self, service: &ServiceKey, instance: Instance) {
        self.commit_elsewhere(Action::Register(service.clone(), instance));
    }

    fn commit_elsewhere(&self, action: Action) {
        let mut log = self.log.lock();
        let command = Command {
            id: RequestId {
                origin: 0,
                sequence: log.index + log.unapplied.len() as u64,
            },
            stamp: self.store.hybrid().tick(),
            trace: None,
            action,
        };
        log.unapplied.push(command.encode());
    }

    /// As [`InstantGroup::register_elsewhere`], for a write to the key-value table.
    pub fn transact_elsewhere(&self, transaction: crate::Transaction) {
        self.commit_elsewhere(Action::Transact(transaction));
    }

    /// Index of the last entry that this member has applied.
    pub fn applied_index(&self) -> u64 {
        self.log.lock().index
    }

    /// Applies what is committed; returns the answer to the last command, if there was one.
    fn catch_up(&self, log: &mut Log) -> Option<Bytes> {
        let entries: Vec<_> = (log.index + 1..)
            .zip(log.unapplied.drain(..))
            .map(|(index, command)| Entry { index, command })
            .collect();
        log.index = entries.last()?.index;
        self.apply(log, entries).pop()
    }

    fn apply(&self, log: &Log, entries: Vec<Entry>) -> Vec<Bytes> {
        let mut applied = at(log.index);
        applied.position.term += log.elections;
        self.store.apply(entries, applied).expect("the state is in memory")
    }

    fn elect(&self, log: &mut Log) {
        self.catch_up(log);
        log.elections += 1;
        self.apply(log, Vec::new());
    }

    fn filler(&self, sequence: u64) -> Bytes {
        let command = Command {
            id: RequestId { origin: 2, sequence },
            stamp: self.store.hybrid().tick(),
            trace: None,
            action: Action::SetSwitch("filler".to_owned(), None),
        };
        command.encode()
    }

    fn commit(&self, log: &mut Log, command: Bytes) -> Committed {
        log.unapplied.push(command);
        let response = self.catch_up(log).expect("every command has an answer");
        Committed {
            index: log.index,
            response,
        }
    }

    fn answer(&self, command: Bytes) -> Result<Committed, FailedProposal> {
        let waited = Duration::from_millis(1);
        let mut log = self.log.lock();
        let term = Some(1 + log.elections);
        let outcome = match (log.refusal.clone(), log.failures.pop_front()) {
            (Some(refusal), _) => Err(refusal),
            (None, None) => Ok(self.commit(&mut log, command)),
            (None, Some(Failure::NoLeader)) => Err(ProposeError::NoLeader { waited }),
            (None, Some(Failure::ProposalLost)) => {
                self.elect(&mut log);
                Err(ProposeError::OutcomeUnknown { waited })
            }
            (None, Some(Failure::AnswerLostBefore(others))) => {
                log.unapplied.push(command);
                log.unapplied.extend((0..others).map(|sequence| self.filler(sequence)));
                self.elect(&mut log);
                Err(ProposeError::OutcomeUnknown { waited })
            }
            (None, Some(Failure::Delayed)) => {
                log.unapplied.push(command);
                Err(ProposeError::OutcomeUnknown { waited })
            }
            (None, Some(Failure::AnswerLost)) => {
                self.commit(&mut log, command);
                Err(ProposeError::OutcomeUnknown { waited })
            }
        };
        outcome.map_err(|error| FailedProposal { error, term })
    }
}

impl Proposer for InstantGroup {
    fn has_leader(&self) -> bool {
        !self.log.lock().is_leaderless
    }

    fn propose(&self, command: Bytes, _deadline: Instant) -> ProposalFuture<'_, Committed, FailedProposal> {
        let yields = self.log.lock().yields.pop_front();
        match yields {
            None => Box::pin(std::future::ready(self.answer(command))),
            Some(yields) => Box::pin(async move {
                for _ in 0..yields {
                    tokio::task::yield_now().await;
                }
                self.answer(command)
            }),
        }
    }

    fn member_levels(&self, _deadline: Instant) -> ProposalFuture<'_, Vec<MemberLevel>> {
        let mut log = self.log.lock();
        self.catch_up(&mut log);
        Box::pin(std::future::ready(Ok(log.members.clone().unwrap_or_default())))
    }

    fn founding_level(&self) -> Option<Level> {
        let was_founded = self.log.lock().was_founded;
        (was_founded || self.assumes_newest_level()).then_some(Level::NEWEST)
    }

    fn assumes_newest_level(&self) -> bool {
        self.log.lock().members.is_none()
    }

    fn read_barrier(&self, _deadline: Instant) -> ProposalFuture<'_, u64> {
        let mut log = self.log.lock();
        let outcome = match log.refusal.clone() {
            Some(refusal) => Err(refusal),
            None => {
                self.catch_up(&mut log);
                Ok(log.index)
            }
        };
        Box::pin(std::future::ready(outcome))
    }
}

/// A position in the log with a note, as consensus passes it with a batch.
pub(crate) fn at(index: u64) -> Applied {
    Applied {
        position: Position {
            term: 1,
            leader: 1,
            index,
        },
        note: Bytes::from(format!("members at {index}")),
    }
}

/// Returns a state that has only one switch, with this value.
pub fn saved_with_switch(value: &str) -> crate::SavedState {
    let mut state = crate::state::ReplicatedState::default();
    Arc::make_mut(&mut state.switches).insert("switch".to_owned(), value.to_owned());
    crate::SavedState::of(state)
}
