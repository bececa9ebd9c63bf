//! Saving and restoring the replicated state, for administrators.

use crate::{Context, Error, Naming};
use muster_model::AuditAction;
use muster_persistent::{ConfigWrite, RestoreError, RestorePolicy, SavedState, UnfinishedRestore};

impl Naming {
    /// Returns the replicated state of this node, with users and passwords. With `newest`, first applies every write that was
    /// acknowledged before the call, which needs a leader.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Consensus`].
    pub async fn saved_state(&self, context: &Context, newest: bool) -> Result<SavedState, Error> {
        self.check_administration(context)?;
        if newest {
            self.persistent().read_barrier(context.deadline).await?;
        }
        Ok(self.persistent().saved())
    }

    /// Returns the restores that run or were interrupted.
    ///
    /// # Errors
    /// [`Error::Denied`].
    pub fn unfinished_restores(&self, context: &Context) -> Result<Vec<UnfinishedRestore>, Error> {
        self.check_cluster_read(context)?;
        Ok(self.persistent().table().unfinished_restores())
    }

    /// Forgets the unfinished restores, and returns them.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Consensus`].
    pub async fn dismiss_restores(&self, context: &Context) -> Result<Vec<UnfinishedRestore>, Error> {
        self.check_administration(context)?;
        let mut change = self.audit(context, AuditAction::DismissRestore, "");
        let dismissed = self.persistent().dismiss_restores(context.deadline).await?;
        change.done();
        Ok(dismissed)
    }

    /// Ends the wait of a new cluster for its restore. Returns whether it has waited.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Consensus`].
    pub async fn start_empty(&self, context: &Context) -> Result<bool, Error> {
        self.check_administration(context)?;
        let mut change = self.audit(context, AuditAction::DismissRestore, "start empty");
        let has_waited = self.persistent().start_empty(context.deadline).await?;
        change.done();
        self.standing().publish();
        Ok(has_waited)
    }

    /// Writes a saved state into the cluster, as [`muster_persistent::Persistent::restore`] does.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::NotEmpty`], [`Error::Consensus`]. After the last one, the call can be repeated with another
    /// policy than [`RestorePolicy::Refuse`].
    pub async fn restore_state(
        &self,
        context: &Context,
        saved: &SavedState,
        policy: RestorePolicy,
        signature: &ConfigWrite,
    ) -> Result<(), Error> {
        self.check_administration(context)?;
        let restored = self
            .persistent()
            .restore(saved, policy, signature, context.deadline)
            .await;
        self.refresh_switches();
        restored.map_err(|error| match error {
            RestoreError::Refused(conflicts) => Error::NotEmpty(conflicts),
            RestoreError::Write(error) => error.into(),
        })
    }
}
