//! Saving and restoring the replicated state, for administrators.

use crate::{Context, Error, Naming};
use muster_persistent::SavedState;

impl Naming {
    /// Returns the replicated state of this node, with users and passwords. With `newest`, first applies every write that was
    /// acknowledged before the call, which needs a leader.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Consensus`].
    pub async fn saved_state(&self, context: &Context, newest: bool) -> Result<SavedState, Error> {
        self.check_administration(context)?;
        if newest {
            self.read_barrier(context).await?;
        }
        Ok(self.persistent().saved())
    }

    /// Writes a saved state into the cluster. What has the same name is replaced. Unless `overwrite` is set, the cluster must
    /// have no service with a persistent instance or with settings.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::NotEmpty`], [`Error::Consensus`]. After the last one, the call can be repeated with
    /// `overwrite`.
    pub async fn restore_state(&self, context: &Context, saved: &SavedState, overwrite: bool) -> Result<(), Error> {
        self.check_administration(context)?;
        self.read_barrier(context).await?;
        let services = self.persistent().services().len();
        if services > 0 && !overwrite {
            return Err(Error::NotEmpty { services });
        }
        self.persistent().restore(saved, context.deadline).await?;
        self.refresh_switches();
        Ok(())
    }
}
