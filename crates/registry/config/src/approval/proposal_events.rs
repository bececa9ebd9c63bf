//! Follows the beginnings and ends of proposals. There is no queue: each of them is a record in the table.

use crate::approval::proposal_records::{ENDS, StoredProposal};
use crate::{Proposal, ProposalState, Store};
use muster_persistent::{KeyValues, KeysChanged, PROPOSALS};
use std::collections::HashSet;
use std::sync::Arc;
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::RecvError;

/// A record has the time of the member that took the request. One that arrives later than this comes from a backup.
const SKEW_MS: u64 = 60_000;

/// Returns each proposal once in the state `Open`, and once with its end. It checks no permissions: see [`Store::shows_all`].
pub struct ProposalEvents {
    store: Store,
    keys: Receiver<KeysChanged>,
    since_ms: u64,
    /// The keys that the table had at the last look.
    seen: HashSet<Arc<str>>,
    found: Vec<Proposal>,
}

impl Proposal {
    /// The time of its end, or else of its beginning.
    pub fn changed_ms(&self) -> u64 {
        self.state.end().map_or(self.created_ms, |end| end.at_ms)
    }
}

impl Store {
    /// Follows the proposals. With `since_ms`, it begins with the events from that time on of the proposals that are still kept.
    pub fn watch_proposals(&self, since_ms: Option<u64>) -> ProposalEvents {
        let mut events = ProposalEvents {
            store: self.clone(),
            keys: self.persistent().watch_keys(),
            since_ms: self.clock().wall_ms().saturating_sub(SKEW_MS),
            seen: HashSet::new(),
            found: Vec::new(),
        };
        match since_ms {
            Some(since_ms) => muster_runtime::long_work(|| events.look(since_ms)),
            None => events.seen = keys_in(&self.persistent().table()),
        }
        events
    }
}

fn keys_in(table: &KeyValues) -> HashSet<Arc<str>> {
    let records = table.starting_with(PROPOSALS).chain(table.starting_with(ENDS));
    records.map(|(key, _)| Arc::clone(key)).collect()
}

fn id_in(key: &str) -> Option<&str> {
    key.strip_prefix(PROPOSALS).or(key.strip_prefix(ENDS))
}

impl ProposalEvents {
    /// Waits for the next events. Dropping the future loses none.
    pub async fn next(&mut self) -> Vec<Proposal> {
        while self.found.is_empty() {
            match self.keys.recv().await {
                Ok(KeysChanged::These(keys)) if keys.iter().all(|key| id_in(key).is_none()) => {}
                Ok(_) | Err(RecvError::Lagged(_)) => self.look(self.since_ms),
                // The store owns the sender.
                Err(RecvError::Closed) => std::future::pending().await,
            }
        }
        std::mem::take(&mut self.found)
    }

    fn look(&mut self, since_ms: u64) {
        let table = self.store.persistent().table();
        let protections = self.store.protections_in(&table);
        let keys = keys_in(&table);
        let mut new: Vec<_> = keys.difference(&self.seen).collect();
        // In the order of the log. A restore writes a beginning and its end at once.
        new.sort_by_key(|key| (table.get(key).map(|it| it.revision), key.starts_with(ENDS)));
        for key in new {
            let Some(stored) = id_in(key).and_then(|id| StoredProposal::read(&table, id)) else {
                continue;
            };
            let mut proposal = Proposal::new(&stored, &table, &protections);
            if key.starts_with(PROPOSALS) {
                proposal.state = ProposalState::Open;
            }
            if proposal.changed_ms() >= since_ms {
                self.found.push(proposal);
            }
        }
        self.seen = keys;
    }
}
