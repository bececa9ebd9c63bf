//! Approves, rejects and withdraws proposals.

use crate::approval::proposal_records::{StoredProposal, account_of};
use crate::approval::proposals::damaged;
use crate::content::change::Change;
use crate::options::checked_note;
use crate::protection::gray_approval::{needless_revocations, revocations};
use crate::review::Clearance;
use crate::store::resource;
use crate::writing::commit::{ATTEMPTS_MAX, Attempt, Signature, author_of};
use crate::{
    ApprovalError, Current, Decision, Entry, Error, Gray, Privilege, Proposal, ProposalEnd, ProposalState, ROLLOUT,
    Review, Store,
};
use muster_access::Context;
use muster_model::{AuditAction, Resource};
use muster_persistent::{ConfigChange, KeyValues, ProposalBase, Rejection, Write, WriteError};

/// The caller who wants to end a proposal.
struct Person {
    account: String,
    roles: Vec<String>,
    may_reject_any: bool,
}

/// Whether `person` may end `proposal` in this way, given the permissions for its configurations.
///
/// The invariant: a proposal with a protected configuration is approved only by another account than its author's, which has the
/// reviewers' role of each protection. Administrators are no exception.
fn check_person(decision: Decision, proposal: &Proposal, person: &Person) -> Result<(), ApprovalError> {
    let is_author = person.account == proposal.account;
    let is_draft = proposal.reviewers.is_empty();
    let as_reviewer = match proposal.reviewers.iter().find(|role| !person.roles.contains(role)) {
        Some(role) => Err(ApprovalError::NotReviewer { role: role.clone() }),
        None => Ok(()),
    };
    match decision {
        Decision::Withdrawn if is_author => Ok(()),
        Decision::Withdrawn => Err(ApprovalError::NotAuthor),
        // Somebody must be able to clear up after an author who has left.
        Decision::Rejected if person.may_reject_any => Ok(()),
        Decision::Rejected => as_reviewer,
        Decision::Approved if is_draft => Ok(()),
        // It was made while access control was off, perhaps by this reviewer.
        Decision::Approved if proposal.account.is_empty() => Err(ApprovalError::AuthorUnknown),
        Decision::Approved if is_author => Err(ApprovalError::OwnProposal),
        Decision::Approved => as_reviewer,
    }
}

fn check_state(decision: Decision, state: &ProposalState) -> Result<(), ApprovalError> {
    match (state, decision) {
        (ProposalState::Ended(end), _) => Err(ApprovalError::Ended { decision: end.decision }),
        (ProposalState::Outdated { name }, Decision::Approved) => Err(ApprovalError::Outdated { name: name.clone() }),
        (ProposalState::Open | ProposalState::Outdated { .. }, _) => Ok(()),
    }
}

/// Turns a new main content into a rollout.
fn as_rollout<'k>(table: &KeyValues, change: Change<'k>, percent: u8) -> Result<Change<'k>, Error> {
    let name = change.stored.name.clone();
    if change.stored.gray.is_some() || change.stored.put.is_none() {
        return Err(ApprovalError::NoRollout { name }.into());
    }
    // The reviewer has not seen that rollout in the proposal, so it must not be replaced.
    if Current::read(table, change.key).version(Some(ROLLOUT)).is_some() {
        return Err(ApprovalError::RolloutRuns { name }.into());
    }
    Ok(change.of_gray(Gray::rollout(percent).record()?))
}

impl Store {
    /// Checks whether the state of a proposal and the caller's account and roles allow a decision. Records nothing in the audit, and
    /// leaves out the permission to write, which an approval and a rejection need too.
    ///
    /// # Errors
    /// The reason against it.
    pub fn check_decision(
        &self,
        context: &Context,
        proposal: &Proposal,
        decision: Decision,
    ) -> Result<(), ApprovalError> {
        let person = Person {
            account: account_of(&context.caller.principal),
            roles: self.rights().roles(&context.caller.principal),
            may_reject_any: Privilege::RejectAnyProposal.is_held(context),
        };
        check_state(decision, &proposal.state)?;
        check_person(decision, proposal, &person)
    }

    /// Publishes all changes of a proposal and ends it, in one command. With `percent`, each new content starts as a rollout.
    ///
    /// # Errors
    /// [`Error::Approval`], [`Error::Denied`] without the permission to write all its configurations, and the errors of a write.
    pub async fn approve(
        &self,
        context: &Context,
        id: &str,
        note: &str,
        percent: Option<u8>,
    ) -> Result<Proposal, Error> {
        self.decide(context, id, Decision::Approved, note, percent).await
    }

    /// Ends a proposal as a reviewer or an administrator, and publishes nothing. A gray version that it would spread loses its approval.
    ///
    /// # Errors
    /// [`Error::Approval`], and [`Error::Denied`] without the permission to write all its configurations.
    pub async fn reject(&self, context: &Context, id: &str, note: &str) -> Result<Proposal, Error> {
        self.decide(context, id, Decision::Rejected, note, None).await
    }

    /// Ends a proposal as its author.
    ///
    /// # Errors
    /// [`Error::Approval`] for anybody else.
    pub async fn withdraw(&self, context: &Context, id: &str, note: &str) -> Result<Proposal, Error> {
        self.decide(context, id, Decision::Withdrawn, note, None).await
    }

    async fn decide(
        &self,
        context: &Context,
        id: &str,
        decision: Decision,
        note: &str,
        percent: Option<u8>,
    ) -> Result<Proposal, Error> {
        let end = ProposalEnd {
            decision,
            by: author_of(&context.caller.principal, None),
            note: checked_note(note)?,
            at_ms: self.clock().wall_ms(),
        };
        self.check_read(context, Resource::AnyConfig(None))?;
        for _ in 0..ATTEMPTS_MAX {
            // Also for the caller's roles, which may just have been taken away through another member.
            self.persistent().read_barrier(context.deadline).await?;
            let table = self.persistent().table();
            let stored = self.find_proposal(context, &table, id)?;
            let proposal = Proposal::new(&stored, &table, &self.protections_in(&table));
            let mut audited = self.rights().audit(context, audited_as(decision), id);
            self.check_permissions(context, &proposal, decision)?;
            self.check_decision(context, &proposal, decision)?;

            let attempt = match decision {
                Decision::Approved => {
                    let clearance = clearance_of(&table, &stored, &proposal, &end);
                    self.publish_proposal(context, &table, &stored, clearance, percent)
                        .await?
                }
                Decision::Rejected | Decision::Withdrawn => self.close(context, &table, &stored, &end).await?,
            };
            if let Attempt::Written { .. } = attempt {
                audited.done();
                return Ok(Proposal {
                    state: ProposalState::Ended(end),
                    ..proposal
                });
            }
            audited.discard();
        }
        Err(Error::Changed)
    }

    fn check_permissions(&self, context: &Context, proposal: &Proposal, decision: Decision) -> Result<(), Error> {
        if decision == Decision::Withdrawn {
            return Ok(());
        }
        for key in &proposal.keys {
            self.rights().check_write(context, resource(key))?;
        }
        Ok(())
    }

    async fn publish_proposal(
        &self,
        context: &Context,
        table: &KeyValues,
        stored: &StoredProposal,
        clearance: Clearance,
        percent: Option<u8>,
    ) -> Result<Attempt, Error> {
        self.check_home(stored.names())?;
        let mut changes = Vec::new();
        for (key, proposed) in stored.changes(table).ok_or_else(|| damaged(&stored.id))? {
            let change = Change::proposed(key, proposed);
            changes.push(match percent {
                Some(percent) => as_rollout(table, change, percent)?,
                None => change,
            });
        }
        let signature = Signature {
            author: stored.record.author.clone(),
            source: stored.record.source.clone(),
        };
        self.commit(context, signature, &changes, clearance).await
    }

    async fn close(
        &self,
        context: &Context,
        table: &KeyValues,
        stored: &StoredProposal,
        end: &ProposalEnd,
    ) -> Result<Attempt, Error> {
        let mut transaction = stored.ending(end);
        if end.decision == Decision::Rejected {
            transaction.writes.extend(end_of_approvals(table, stored));
        }
        match self.persistent().transact(transaction, context.deadline).await {
            Ok(_) => Ok(Attempt::Written { changed: true }),
            Err(WriteError::Rejected(Rejection::ConditionFailed)) => Ok(Attempt::Overtaken),
            Err(error) => Err(error.into()),
        }
    }
}

/// Returns the writes that keep an author from doing alone what a reviewer rejects.
fn end_of_approvals(table: &KeyValues, rejected: &StoredProposal) -> Vec<Write> {
    let mut writes = needless_revocations(table);
    // It must be possible to reject a damaged proposal.
    let Some(changes) = rejected.changes(table) else {
        return writes;
    };
    for base in &rejected.record.bases {
        let is_spread = |gray: &Entry| changes.iter().any(|(_, change)| spreads(change, base, gray));
        writes.extend(revocations(table, &base.name, is_spread));
    }
    writes
}

/// Whether `change`, which was made from `base`, promotes `gray` or publishes its content in any other way.
fn spreads(change: &ConfigChange, base: &ProposalBase, gray: &Entry) -> bool {
    // A proposal from before the gray version is only a duplicate of the approved one.
    let was_running = base
        .versions
        .iter()
        .any(|it| gray.is_gray(&it.gray) && it.md5 == gray.md5);
    let has_its_content = change.put.as_ref().is_some_and(|put| put.md5 == gray.md5);
    let promotes_it = change.annotation.as_ref().is_some_and(|it| gray.is_gray(&it.promoted));
    change.name == base.name && was_running && (has_its_content || promotes_it)
}

/// The approval holds while the proposal is open, and while its configurations and the protections are as `table` has them.
fn clearance_of(table: &KeyValues, stored: &StoredProposal, shown: &Proposal, end: &ProposalEnd) -> Clearance {
    let mut guard = table.guard(stored.names());
    guard.transaction = Some((&stored.ending(end)).into());
    let proposal = stored.id.clone();
    let by = end.by.clone();
    // A draft must not count as approved if its configuration is protected later.
    let review = if shown.reviewers.is_empty() {
        Review::Draft { proposal, by }
    } else {
        Review::Approved { proposal, by }
    };
    Clearance {
        guard: Some(guard),
        review: Some(review),
    }
}

fn audited_as(decision: Decision) -> AuditAction {
    match decision {
        Decision::Approved => AuditAction::ApproveProposal,
        Decision::Rejected => AuditAction::RejectProposal,
        Decision::Withdrawn => AuditAction::WithdrawProposal,
    }
}
