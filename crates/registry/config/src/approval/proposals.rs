//! Lists and shows proposals. A caller sees one only with the permission to read all its configurations.

use crate::approval::proposal_records::{ProposalEnd, StoredProposal};
use crate::protection::protections::Protections;
use crate::{ApprovalError, Caution, Decision, Error, ProposedChange, Store};
use muster_access::Context;
use muster_model::{ConfigKey, Resource};
use muster_persistent::{ConfigChange, KeyValues};
use muster_runtime::long_work;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// A proposal without contents.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Proposal {
    pub id: String,
    /// Empty without a login.
    pub author: String,
    /// The author's address.
    pub source: String,
    pub note: String,
    pub created_ms: u64,
    pub keys: Vec<ConfigKey>,
    /// The roles that a reviewer needs now, all of them. Without any, the proposal is a draft that each writer may publish.
    pub reviewers: Vec<String>,
    pub state: ProposalState,
    pub(crate) account: String,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ProposalState {
    Open,
    /// The configuration with this name has changed. The proposal can still be read, rejected and withdrawn.
    Outdated {
        name: String,
    },
    Ended(ProposalEnd),
}

impl ProposalState {
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Outdated { .. } => "outdated",
            Self::Ended(end) => end.decision.as_str(),
        }
    }

    pub fn end(&self) -> Option<&ProposalEnd> {
        match self {
            Self::Ended(end) => Some(end),
            Self::Open | Self::Outdated { .. } => None,
        }
    }
}

impl Proposal {
    pub(crate) fn new(stored: &StoredProposal, table: &KeyValues, protections: &Protections) -> Self {
        let covering = stored.names().flat_map(|name| protections.of(name));
        let reviewers: BTreeSet<_> = covering.map(|protection| &protection.reviewers).collect();
        let state = match &stored.end {
            Some(end) => ProposalState::Ended(end.clone()),
            None => match stored.outdated_by(table) {
                Some(name) => ProposalState::Outdated { name: name.to_owned() },
                None => ProposalState::Open,
            },
        };
        Self {
            id: stored.id.clone(),
            author: stored.record.author.clone(),
            source: stored.record.source.clone(),
            note: stored.record.note.clone(),
            created_ms: stored.record.created_ms,
            keys: stored.keys.clone(),
            reviewers: reviewers.into_iter().cloned().collect(),
            state,
            account: stored.record.account.clone(),
        }
    }
}

/// The name of a configuration, and the MD5 of a content.
type ContentId = (String, String);

fn content_id(change: &ConfigChange) -> Option<ContentId> {
    Some((change.name.clone(), change.put.as_ref()?.md5.clone()))
}

pub(crate) fn damaged(id: &str) -> Error {
    Error::Internal(format!("a part of proposal {id} is missing"))
}

impl Store {
    /// Returns the proposals that have not ended, and the last ones that have, newest first.
    ///
    /// # Errors
    /// [`Error::Denied`] if the caller may read no configuration.
    pub fn proposals(&self, context: &Context) -> Result<Vec<Proposal>, Error> {
        self.check_read(context, Resource::AnyConfig(None))?;
        let table = self.persistent().table();
        let protections = self.protections_in(&table);
        Ok(long_work(|| {
            let mut all = StoredProposal::all(&table);
            all.retain(|it| self.shows_all(context, &it.keys));
            all.sort_by_key(|it| Reverse(it.record.created_ms));
            all.iter().map(|it| Proposal::new(it, &table, &protections)).collect()
        }))
    }

    /// Counts the open and outdated proposals that the caller sees, without reading their configurations. Returns `None` if the caller
    /// sees no ended one either.
    pub fn undecided_proposals(&self, context: &Context) -> Option<usize> {
        let mut all = long_work(|| StoredProposal::all(&self.persistent().table()));
        all.retain(|it| self.shows_all(context, &it.keys));
        (!all.is_empty()).then(|| all.iter().filter(|it| it.end.is_none()).count())
    }

    /// Returns the open and outdated proposals that the caller sees and that change a `wanted` configuration, newest first.
    pub fn undecided_proposals_of(&self, context: &Context, wanted: impl Fn(&ConfigKey) -> bool) -> Vec<Proposal> {
        let table = self.persistent().table();
        let protections = self.protections_in(&table);
        long_work(|| {
            let mut all = StoredProposal::all(&table);
            all.retain(|it| it.end.is_none() && it.keys.iter().any(&wanted) && self.shows_all(context, &it.keys));
            all.sort_by_key(|it| Reverse(it.record.created_ms));
            all.iter().map(|it| Proposal::new(it, &table, &protections)).collect()
        })
    }

    /// Returns a proposal with its contents, which are not masked.
    ///
    /// # Errors
    /// [`ApprovalError::NoProposal`], also if the caller may not read it.
    pub fn proposal(&self, context: &Context, id: &str) -> Result<(Proposal, Vec<ProposedChange>), Error> {
        let table = self.persistent().table();
        let stored = self.find_proposal(context, &table, id)?;
        let changes = stored.changes(&table).ok_or_else(|| damaged(id))?;
        let mut shown = long_work(|| ProposedChange::all(&table, &stored.record.bases, &changes));
        if stored.end.is_none() {
            let mut rejected = long_work(|| self.rejected_contents(context, &table, &stored));
            for (shown, (_, change)) in shown.iter_mut().zip(&changes) {
                shown
                    .cautions
                    .extend(content_id(change).and_then(|id| rejected.remove(&id)));
            }
        }
        Ok((Proposal::new(&stored, &table, &self.protections_in(&table)), shown))
    }

    /// Returns the newest rejection of each content, from the proposals that the caller sees and that share a configuration with `open`.
    fn rejected_contents(
        &self,
        context: &Context,
        table: &KeyValues,
        open: &StoredProposal,
    ) -> BTreeMap<ContentId, Caution> {
        let names: BTreeSet<_> = open.names().collect();
        let mut all = StoredProposal::all(table);
        all.retain(|it| it.names().any(|name| names.contains(name)) && self.shows_all(context, &it.keys));
        all.sort_by_key(|it| it.record.created_ms);
        let mut rejected = BTreeMap::new();
        for other in &all {
            let Some(end) = other.end.as_ref().filter(|end| end.decision == Decision::Rejected) else {
                continue;
            };
            let caution = Caution::RejectedBefore {
                proposal: other.id.clone(),
                by: end.by.clone(),
            };
            let changes = other.changes(table).into_iter().flatten();
            rejected.extend(changes.filter_map(|(_, change)| Some((content_id(&change)?, caution.clone()))));
        }
        rejected
    }

    /// Whether lists for this caller show all these configurations.
    pub fn shows_all(&self, context: &Context, keys: &[ConfigKey]) -> bool {
        keys.iter().all(|key| self.shows(context, key))
    }

    pub(crate) fn find_proposal(
        &self,
        context: &Context,
        table: &KeyValues,
        id: &str,
    ) -> Result<StoredProposal, Error> {
        self.check_read(context, Resource::AnyConfig(None))?;
        match StoredProposal::read(table, id) {
            Some(stored) if self.shows_all(context, &stored.keys) => Ok(stored),
            _ => Err(ApprovalError::NoProposal.into()),
        }
    }
}
