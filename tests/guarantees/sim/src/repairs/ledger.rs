//! What was acknowledged and committed, and the invariants about it.

use super::fleet::{Fleet, Machine};
use crate::hosts::{Host, Server};
use anyhow::{Result, ensure};
use futures_util::future::join_all;
use muster_persistent::Transaction;
use muster_storage::Position;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;
use std::time::Duration;
use tokio::time::sleep;

const LOOK_EVERY: Duration = Duration::from_millis(100);
const WRITE_EVERY: Duration = Duration::from_millis(500);
/// A process has this many looks to store a commit index that it has heard of.
const LOOKS_TO_STORE: usize = 25;

/// What the ledger has seen of one process.
struct Seen {
    process: Rc<Server>,
    /// Its states up to this index are compared.
    compared: u64,
    /// Its commit index at the last looks.
    commits: VecDeque<u64>,
}

#[derive(Default)]
pub(super) struct Ledger {
    /// The id of the first cluster. Machines that are all empty found another one, which this ledger ignores.
    cluster: Cell<Option<u64>>,
    /// The hash of the state at each index, and the host that first had it.
    hashes: RefCell<BTreeMap<u64, (u64, Host)>>,
    /// Some of the committed entries, by index.
    positions: RefCell<BTreeMap<u64, Position>>,
    acknowledged: RefCell<Vec<String>>,
    /// A disk has gone back to an old copy, which is beyond G1.
    pub(super) has_restored: Cell<bool>,
    /// The cluster has committed two different entries at one index, with an excuse.
    pub(super) has_forked: Cell<bool>,
    /// A process has told the operator that writes are lost.
    is_loss_reported: Cell<bool>,
    pub(super) has_given_up: Cell<bool>,
}

impl Ledger {
    pub(super) fn summary(&self) -> String {
        let fork = if self.has_forked.get() { ", forked" } else { "" };
        format!("{} acknowledged writes{fork}", self.acknowledged.borrow().len())
    }

    pub(super) fn belongs(&self, process: &Server) -> bool {
        let id = process.core.consensus.cluster_id();
        self.cluster.set(self.cluster.get().or(id));
        id.is_some() && id == self.cluster.get()
    }

    /// Writes at every process, also at those that are not ready.
    pub(super) async fn write(&self, fleet: &Fleet) -> Result<()> {
        for round in 0.. {
            let write = async |(machine, process): (Rc<Machine>, Rc<Server>)| {
                let key = format!("{round}/{}", machine.host);
                let put = Transaction::put_if(key.clone(), None, vec![0; 64].into());
                let written = process.core.persistent.transact(put, fleet.clock.now() + WRITE_EVERY);
                if written.await.is_ok() && self.belongs(&process) {
                    self.acknowledged.borrow_mut().push(key);
                }
            };
            tokio::join!(join_all(fleet.running().into_iter().map(write)), sleep(WRITE_EVERY));
        }
        Ok(())
    }

    /// The index of the last entry that a process has applied.
    pub(super) fn last_index(&self) -> u64 {
        self.positions.borrow().last_key_value().map_or(0, |(index, _)| *index)
    }

    /// The writes that were acknowledged so far.
    pub(super) fn acknowledged(&self) -> Vec<String> {
        self.acknowledged.borrow().clone()
    }

    /// Compares what the processes have applied, until an invariant is broken.
    pub(super) async fn watch(&self, fleet: &Fleet) -> Result<()> {
        let mut seen: BTreeMap<Host, Seen> = BTreeMap::new();
        loop {
            sleep(LOOK_EVERY).await;
            for (machine, process) in fleet.running().into_iter().filter(|(_, it)| self.belongs(it)) {
                seen.retain(|host, seen| *host != machine.host || Rc::ptr_eq(&seen.process, &process));
                let seen = seen.entry(machine.host).or_insert_with(|| Seen {
                    process,
                    compared: 0,
                    commits: VecDeque::new(),
                });
                self.note_status(&machine, seen)?;
                if !self.has_forked.get()
                    && let Some(index) = self.first_difference(machine.host, seen)
                {
                    self.judge_fork(fleet, &machine, &seen.process, index)?;
                    self.has_forked.set(true);
                }
            }
        }
    }

    fn note_status(&self, machine: &Machine, seen: &mut Seen) -> Result<()> {
        let status = seen.process.core.consensus.status();
        let has_lost_writes = status.health.faults.iter().any(|fault| fault.cause() == "lost_writes");
        if has_lost_writes || status.diverged_states > 0 || status.disputed {
            ensure!(
                self.has_restored.get(),
                "host {} reports a loss: {status:?}",
                machine.host
            );
            self.is_loss_reported.set(true);
        }
        if status.fatal.is_some() {
            return Ok(());
        }
        let lists_itself = status.members.iter().any(|it| it.member.id.0 == machine.id);
        let knows_removal = status.initialized && !lists_itself;
        let removal_index = if knows_removal { machine.removal_index.get() } else { 0 };
        seen.commits.push_back(status.committed_index.max(removal_index));
        if seen.commits.len() > LOOKS_TO_STORE {
            let stored = seen.commits.pop_front().unwrap_or_default();
            machine.known_index.set(machine.known_index.get().max(stored));
        }
        Ok(())
    }

    /// Records what a process has applied. Returns the lowest index at which another one is known to have applied something else.
    fn first_difference(&self, host: Host, seen: &mut Seen) -> Option<u64> {
        let state = &seen.process.core.machine;
        let applied = state.applied()?.position;
        let mut hashes = self.hashes.borrow_mut();
        let mut differs_at = |index: &u64| {
            let hash = state.hash_at(*index);
            hash.is_some_and(|hash| hashes.entry(*index).or_insert((hash, host)).0 != hash)
        };
        let by_hash = (seen.compared + 1..=applied.index).find(&mut differs_at);
        seen.compared = applied.index;
        // Entries that do not change the state differ only in their leader.
        let first = *self.positions.borrow_mut().entry(applied.index).or_insert(applied);
        by_hash.or((first != applied && applied.index > 0).then_some(applied.index))
    }

    /// Checks the excuse for a second entry at `index`, which `process` has applied.
    fn judge_fork(&self, fleet: &Fleet, machine: &Machine, process: &Server, index: u64) -> Result<()> {
        let first = self.hashes.borrow().get(&index).map(|(_, host)| *host);
        let fork = format!(
            "two leaders have committed different entries at index {index}, on hosts {first:?} and {}",
            machine.host
        );
        tracing::info!(fork);
        ensure!(self.has_restored.get(), "{fork}");
        let members = process.core.consensus.status().members;
        let voters: BTreeSet<u64> = members.iter().filter(|it| it.voter).map(|it| it.member.id.0).collect();
        let unaware = fleet.all().into_iter().filter(|it| it.known_index.get() < index);
        let unaware: BTreeSet<u64> = unaware.map(|it| it.id).filter(|id| voters.contains(id)).collect();
        ensure!(
            unaware.len() * 2 > voters.len() || self.has_given_up.get(),
            "{fork}, although of the voters {voters:?} only {unaware:?} knew nothing of the first one"
        );
        Ok(())
    }

    /// Checks that the last `leader` has the `acknowledged` writes. `held` are those that its members had before they met it.
    pub(super) fn check_writes(&self, leader: &Server, acknowledged: &[String], held: &BTreeSet<String>) -> Result<()> {
        for key in acknowledged {
            if leader.core.persistent.value(key).is_some() {
                continue;
            }
            ensure!(self.has_restored.get(), "the acknowledged write {key} is lost");
            ensure!(
                self.is_loss_reported.get() || !held.contains(key),
                "a member had the acknowledged write {key}, and has lost it in silence"
            );
        }
        Ok(())
    }
}
