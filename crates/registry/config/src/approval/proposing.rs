//! Turns the writes of a handle in [`WriteMode::Propose`](crate::WriteMode::Propose) into one proposal.

use crate::approval::proposal_records::{FORMAT, StoredProposal, account_of, base_in, creation};
use crate::content::change::Change;
use crate::content::entry::put_of;
use crate::protection::protections::Protections;
use crate::protection::write_facts::{act_of, result_of};
use crate::protection::write_rule::{Act, Verdict, judge};
use crate::writing::commit::{BATCH_BYTES_MAX, BATCH_CHANGES_MAX, author_of};
use crate::{ApprovalError, Current, Decision, Error, ProposalEnd, Store};
use muster_access::Context;
use muster_model::AuditAction;
use muster_persistent::{ConfigChange, KeyValues, ProposalBody, ProposalRecord};
use muster_runtime::long_work;
use prost::Message;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};

/// A limit on some proposals. All limits together leave most of the table to the accounts.
struct Quota {
    count: usize,
    bytes: u64,
}

const OPEN_OF_AUTHOR: Quota = Quota {
    count: 20,
    bytes: 12 << 20,
};
const OPEN: Quota = Quota {
    count: 1_000,
    bytes: 64 << 20,
};
/// A part of `OPEN`. Any reader can save drafts, and no reviewer clears them away.
const OPEN_DRAFTS: Quota = Quota {
    count: 500,
    bytes: 32 << 20,
};
const ENDED: Quota = Quota {
    count: 200,
    bytes: 16 << 20,
};

impl Quota {
    /// How many of `records` fit, from the first one on.
    fn fitting<'r>(&self, records: impl IntoIterator<Item = &'r ProposalRecord>) -> usize {
        let mut bytes = 0;
        let fits = |record: &&ProposalRecord| {
            bytes += record.encoded_len() as u64 + record.body_bytes;
            bytes <= self.bytes
        };
        records.into_iter().take(self.count).take_while(fits).count()
    }

    fn holds(&self, records: &[&ProposalRecord]) -> bool {
        self.fitting(records.iter().copied()) == records.len()
    }
}

fn check_quotas(open: &[StoredProposal], new: &ProposalRecord, protections: &Protections) -> Result<(), ApprovalError> {
    let all: Vec<_> = open.iter().map(|it| &it.record).chain([new]).collect();
    let own: Vec<_> = all.iter().copied().filter(|it| it.account == new.account).collect();
    if !OPEN_OF_AUTHOR.holds(&own) {
        let Quota { count, bytes } = OPEN_OF_AUTHOR;
        return Err(ApprovalError::TooManyOfAuthor { count, bytes });
    }
    let is_draft = |record: &ProposalRecord| !record.bases.iter().any(|base| protections.cover(&base.name));
    if is_draft(new) {
        let drafts: Vec<_> = all.iter().copied().filter(|it| is_draft(it)).collect();
        if !OPEN_DRAFTS.holds(&drafts) {
            let Quota { count, bytes } = OPEN_DRAFTS;
            return Err(ApprovalError::TooManyDrafts { count, bytes });
        }
    }
    if !OPEN.holds(&all) {
        let Quota { count, bytes } = OPEN;
        return Err(ApprovalError::TooManyProposals { count, bytes });
    }
    Ok(())
}

/// Checks the quotas, and returns the proposals that have to be withdrawn for `new`. These are its author's oldest outdated ones of the
/// same configurations: nobody can approve them, and a pipeline never clears them away.
fn make_room(
    mut open: Vec<StoredProposal>,
    new: &ProposalRecord,
    table: &KeyValues,
    protections: &Protections,
) -> Result<Vec<StoredProposal>, ApprovalError> {
    let names: BTreeSet<_> = new.bases.iter().map(|base| &*base.name).collect();
    let is_superseded = |old: &StoredProposal| {
        old.record.account == new.account
            && old.names().any(|name| names.contains(name))
            && old.outdated_by(table).is_some()
    };
    open.sort_by_key(|it| it.record.created_ms);
    let mut displaced = Vec::new();
    while let Err(refusal) = check_quotas(&open, new, protections) {
        let oldest = open.iter().position(is_superseded).ok_or(refusal)?;
        displaced.push(open.remove(oldest));
    }
    Ok(displaced)
}

/// Returns the changes in an encoded body for a comparison. A pipeline writes the number of its run into the note.
fn without_notes(body: &[u8]) -> Option<Vec<ConfigChange>> {
    let mut changes = ProposalBody::decode(body).ok()?.changes;
    for change in &mut changes {
        change.annotation.get_or_insert_default().note.clear();
    }
    Some(changes)
}

/// Returns the ended proposals that are not kept any longer.
fn expired(mut ended: Vec<StoredProposal>) -> Vec<StoredProposal> {
    ended.sort_by_key(|it| Reverse(it.end.as_ref().map(|end| end.at_ms)));
    let kept = ENDED.fitting(ended.iter().map(|it| &it.record));
    ended.split_off(kept)
}

/// Returns a change with all details of its result, so that a reviewer sees all that is published.
fn spelled_out(table: &KeyValues, change: &Change<'_>) -> ConfigChange {
    let mut stored = change.stored.clone();
    // The bases of the proposal take the place of this condition.
    stored.expect = None;
    if stored.put.is_some() {
        let gray = stored.gray.as_ref().map(|gray| &*gray.name);
        let unchanged = || Current::read(table, change.key).version(gray).cloned();
        if let Some(result) = result_of(table, change).or_else(unchanged) {
            stored.put = Some(put_of(&result.draft()));
        }
    }
    stored
}

impl Store {
    /// Keeps changes for [`Store::submit`], except those of configurations that would stay as they are.
    pub(crate) fn collect(&self, changes: &[Change<'_>]) -> Result<(), Error> {
        let table = self.persistent().table();
        if !changes.iter().all(|change| table.allows(&change.stored)) {
            return Err(Error::Changed);
        }
        let Some(pending) = self.pending() else {
            return Err(Error::Internal("this handle does not propose".to_owned()));
        };
        let mut pending = pending.lock();

        let mut changed_names = BTreeSet::new();
        for change in changes {
            let act = act_of(&table, change);
            if act != Act::Nothing {
                changed_names.insert(&change.stored.name);
            }
            if judge(act, None) == Verdict::NeedsProposal {
                pending.needs_reviewer = true;
            }
        }

        // All changes of such a configuration stay: one that does nothing now can restore what the change before it removes.
        for change in changes.iter().filter(|it| changed_names.contains(&it.stored.name)) {
            if let Some(replaced) = table.get(&change.stored.key()) {
                pending.replaced_bytes += replaced.value.len();
            }
            pending.changes.push(spelled_out(&table, change));
        }
        for name in changed_names {
            pending.bases.push(base_in(&table, name));
        }
        Ok(())
    }

    /// Whether a protection would demand a proposal for what this handle has collected. It does not for a way back, such as an undo.
    pub fn collected_needs_reviewer(&self) -> bool {
        self.pending().is_some_and(|pending| pending.lock().needs_reviewer)
    }

    /// The plan of a dry run with this handle, for writes that have no [`Intent`](crate::Intent). It has only the cautions.
    pub fn collected_plan(&self) -> crate::Plan {
        crate::Plan {
            cautions: self.pending().map(|it| it.lock().cautions.clone()).unwrap_or_default(),
            ..crate::Plan::default()
        }
    }

    /// Stores what this handle was asked to write as one proposal, and returns its id. Returns `None` if that would change nothing, or if
    /// the handle does not propose. If the author has the same changes open already, with any note, it returns that proposal.
    ///
    /// # Errors
    /// [`Error::Approval`] names a limit. [`Error::Consensus`].
    pub async fn submit(&self, context: &Context) -> Result<Option<String>, Error> {
        let pending = self
            .pending()
            .map(|it| std::mem::take(&mut *it.lock()))
            .unwrap_or_default();
        if pending.changes.is_empty() {
            return Ok(None);
        }
        let count = pending.changes.len();
        let body = ProposalBody {
            changes: pending.changes,
        }
        .encode_to_vec();
        // Other writes wait while the one command of the approval is applied, and one answer shows the old and the new contents.
        let bytes = body.len().max(pending.replaced_bytes);
        if pending.bases.len() > 1 && (count > BATCH_CHANGES_MAX || bytes > BATCH_BYTES_MAX) {
            return Err(ApprovalError::TooLarge {
                count: BATCH_CHANGES_MAX,
                bytes: BATCH_BYTES_MAX,
            }
            .into());
        }
        let record = ProposalRecord {
            format: FORMAT,
            account: account_of(&context.caller.principal),
            author: author_of(&context.caller.principal, None),
            source: context.source.to_string(),
            note: self.note().to_owned(),
            created_ms: self.clock().wall_ms(),
            bases: pending.bases,
            body_bytes: body.len() as u64,
        };
        self.store_proposal(context, &record, &body).await.map(Some)
    }

    async fn store_proposal(&self, context: &Context, record: &ProposalRecord, body: &[u8]) -> Result<String, Error> {
        // One at a time, so that concurrent requests exceed a quota by at most one proposal for each member.
        let _turn = self.proposal_turn().acquire().await;
        self.persistent().request_barrier(context.deadline).await?;
        let table = self.persistent().table();
        let all = long_work(|| StoredProposal::all(&table));
        let (open, ended): (Vec<_>, Vec<_>) = all.into_iter().partition(|it| it.end.is_none());

        let is_repeated = |it: &&StoredProposal| {
            let has_same_origin = it.record.account == record.account && it.record.bases == record.bases;
            has_same_origin && without_notes(&it.body(&table)) == without_notes(body)
        };
        if let Some(same) = open.iter().find(is_repeated) {
            return Ok(same.id.clone());
        }
        let displaced = long_work(|| make_room(open, record, &table, &self.protections_in(&table)))?;

        let id = format!("{:010x}", RandomState::new().hash_one(record.created_ms) >> 24);
        let mut transaction = creation(&id, record, body);
        for old in expired(ended) {
            transaction.writes.extend(old.removal(&table));
        }
        let withdrawal = ProposalEnd {
            decision: Decision::Withdrawn,
            by: record.author.clone(),
            note: format!("outdated, and replaced by proposal {id}"),
            at_ms: record.created_ms,
        };
        for old in displaced {
            let ending = old.ending(&withdrawal);
            transaction.conditions.extend(ending.conditions);
            transaction.writes.extend(ending.writes);
        }
        let mut audited = self.rights().audit(context, AuditAction::ProposeChange, &id);
        self.persistent().transact(transaction, context.deadline).await?;
        audited.done();
        Ok(id)
    }
}
