//! The one check of protections, which every write passes. It gathers the facts, and `write_rule` decides.

use crate::content::change::Change;
use crate::protection::gray_approval::{needless_revocations, revocations};
use crate::protection::protections::Protections;
use crate::protection::write_facts::act_of;
use crate::protection::write_rule::{Verdict, judge};
use crate::review::Clearance;
use crate::store::Origin;
use crate::{ApprovalError, Error, Privilege, Protection, Review, Store, WriteMode};
use muster_access::Context;
use muster_model::ConfigKey;
use muster_persistent::{KeyValues, Transaction};
use std::collections::BTreeSet;

impl Store {
    /// Whether this caller has to propose a new content of `key`, as far as this member knows.
    pub fn needs_proposal(&self, context: &Context, key: &ConfigKey) -> bool {
        self.any_needs_proposal(context, &[key])
    }

    /// As [`Store::needs_proposal`], and reads the protections only once.
    pub fn any_needs_proposal(&self, context: &Context, keys: &[&ConfigKey]) -> bool {
        let protections = self.protections_in(&self.persistent().table());
        keys.iter().any(|key| {
            let covering = protections.of(&key.to_string());
            !covering.is_empty() && self.privilege(context, &covering).is_none()
        })
    }

    /// Checks that the protections allow all `changes`.
    pub(crate) async fn clear(&self, context: &Context, changes: &[Change<'_>]) -> Result<Clearance, Error> {
        let known = self.clear_now(context, changes);
        if known.as_ref().is_ok_and(|clearance| clearance.review.is_none()) {
            // If this member lags, the guard fails.
            return known;
        }
        // No guard corrects a refusal, or notices that an exempt role was taken away.
        self.persistent().read_barrier(context.deadline).await?;
        self.clear_now(context, changes)
    }

    pub(crate) fn clear_now(&self, context: &Context, changes: &[Change<'_>]) -> Result<Clearance, Error> {
        let table = self.persistent().table();
        let protections = self.protections_in(&table);
        if protections.is_empty() {
            return Ok(Clearance::default());
        }
        let mut review = None;
        for change in changes {
            let needed = self.check_protections(context, &table, &protections, change)?;
            review = review_of_both(review, needed);
        }
        let mut guard = if self.holds_in_any_state(context, &protections, changes, review.as_ref()) {
            table.guard([])
        } else {
            let names = changes.iter().map(|change| &*change.stored.name);
            table.guard(names.filter(|name| protections.cover(name)))
        };
        if self.emergency(context).is_some() {
            guard.transaction = end_of_approvals(&table, changes).as_ref().map(Into::into);
        }
        Ok(Clearance {
            guard: Some(guard),
            review,
        })
    }

    /// Whether a write is allowed, and has the right mark, whatever is written to its configuration meanwhile. Then programs that write
    /// at the same time need not try again.
    fn holds_in_any_state(
        &self,
        context: &Context,
        protections: &Protections,
        changes: &[Change<'_>],
        review: Option<&Review>,
    ) -> bool {
        let [change] = changes else {
            return false;
        };
        let is_of_program = matches!(review, Some(Review::Exempt | Review::SiteCopy | Review::NacosCopy));
        is_of_program && self.privilege(context, &protections.of(&change.stored.name)).as_ref() == review
    }

    /// Checks one change, and returns the review that it gets.
    pub(crate) fn check_protections(
        &self,
        context: &Context,
        table: &KeyValues,
        protections: &Protections,
        change: &Change<'_>,
    ) -> Result<Option<Review>, Error> {
        let covering = protections.of(&change.stored.name);
        let Some(first) = covering.first() else {
            return Ok(None);
        };
        if self.mode() == WriteMode::Propose {
            return Ok(None);
        }
        match judge(act_of(table, change), self.privilege(context, &covering)) {
            Verdict::Allowed(review) => Ok(review),
            Verdict::NeedsProposal => {
                let name = change.stored.name.clone();
                let reviewers = first.reviewers.clone();
                Err(ApprovalError::Protected { name, reviewers }.into())
            }
        }
    }

    /// Returns the mark with which this caller may write anything under these protections.
    fn privilege(&self, context: &Context, covering: &[&Protection]) -> Option<Review> {
        match self.origin() {
            Origin::Site(_) => return Some(Review::SiteCopy),
            Origin::Nacos => return Some(Review::NacosCopy),
            Origin::Caller => {}
        }
        let roles = self.rights().roles(&context.caller.principal);
        if covering.iter().all(|protection| protection.exempts(&roles)) {
            return Some(Review::Exempt);
        }
        self.emergency(context)
    }

    /// Returns the mark of an emergency, if an administrator has declared one.
    pub(crate) fn emergency(&self, context: &Context) -> Option<Review> {
        if self.mode() != WriteMode::Emergency || !Privilege::OverrideProtections.is_held(context) {
            return None;
        }
        Some(Review::Emergency {
            reason: self.note().to_owned(),
        })
    }
}

/// An emergency ends the approvals of all gray versions of its configurations, also of those that it leaves as they are.
fn end_of_approvals(table: &KeyValues, changes: &[Change<'_>]) -> Option<Transaction> {
    let names: BTreeSet<_> = changes.iter().map(|change| &change.stored.name).collect();
    let mut transaction = Transaction::default();
    for name in names {
        transaction.writes.extend(revocations(table, name, |_| true));
    }
    if transaction.writes.is_empty() {
        return None;
    }
    transaction.writes.extend(needless_revocations(table));
    Some(transaction)
}

/// All versions of one write share a review. It must not hide an emergency, nor lend an approval to another content.
fn review_of_both(one: Option<Review>, other: Option<Review>) -> Option<Review> {
    let weight = |review: &Review| match review {
        Review::Approved { .. } | Review::Draft { .. } => 0,
        Review::Undo => 1,
        Review::Exempt | Review::SiteCopy | Review::NacosCopy => 2,
        Review::Emergency { .. } => 3,
    };
    one.into_iter().chain(other).max_by_key(weight)
}
