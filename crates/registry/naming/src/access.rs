//! The checks of `muster_access`, with the rights and the errors of [`Naming`].

use crate::revocation::current_rights;
use crate::{Error, Naming};
use muster_access::{AuditedChange, Context, ReadFilter, RightsChanges};
use muster_model::{Access, Action, AuditAction, Caller, ConnectionId, Resource};
use std::fmt::Display;

impl Naming {
    /// Checks the permission that the endpoint of a request states. Permissions for services are not checked here, but where
    /// the service is known.
    ///
    /// # Errors
    /// [`Error::Denied`].
    pub fn check_endpoint(&self, context: &Context) -> Result<(), Error> {
        match context.access {
            Access::Public | Access::Naming(_) => Ok(()),
            access @ (Access::Authenticated | Access::Admin(_)) => self.check(context, access, Resource::Cluster),
        }
    }

    /// Checks the permission to read.
    ///
    /// # Errors
    /// [`Error::Denied`].
    pub fn check_read(&self, context: &Context, resource: Resource<'_>) -> Result<(), Error> {
        Ok(self.rights().check_read(context, resource)?)
    }

    /// Replaces the permissions in `context` by those that its caller has now. For requests that stay open.
    pub fn renew_rights(&self, context: &mut Context) {
        self.rights().renew(context);
    }

    /// Transfers the subscriptions of a connection to a newer login. Call it when the client sends a request with another login
    /// than before. If the earlier one was revoked, its pushes have ended, and clients on a connection subscribe only once.
    pub fn renew_login(&self, connection: ConnectionId, caller: &Caller) {
        // Not the permissions in `caller`: they can have changed since the request came.
        let right = current_rights(&**self.rights());
        self.push().renew_login(connection, &caller.principal, &right);
    }

    pub fn rights_changes(&self) -> RightsChanges {
        RightsChanges::of(&**self.rights())
    }

    /// Checks the permission to write.
    ///
    /// # Errors
    /// [`Error::Denied`].
    pub fn check_write(&self, context: &Context, resource: Resource<'_>) -> Result<(), Error> {
        Ok(self.rights().check_write(context, resource)?)
    }

    /// Checks the permission to change what belongs to the whole cluster.
    pub(crate) fn check_administration(&self, context: &Context) -> Result<(), Error> {
        self.check(context, Access::Admin(Action::Write), Resource::Cluster)
    }

    /// Checks the permission to see the state of the cluster.
    pub(crate) fn check_cluster_read(&self, context: &Context) -> Result<(), Error> {
        self.check(context, Access::Admin(Action::Read), Resource::Cluster)
    }

    /// Begins a change that is recorded in the audit. Call it after the permission was checked.
    pub fn audit<'a>(&'a self, context: &'a Context, change: AuditAction, resource: impl Display) -> AuditedChange<'a> {
        self.rights().audit(context, change, resource)
    }

    /// Returns which services a list for this caller may show.
    pub fn visible<'a>(&'a self, context: &'a Context) -> ReadFilter<'a> {
        self.rights().visible(context)
    }

    fn check(&self, context: &Context, access: Access, resource: Resource<'_>) -> Result<(), Error> {
        Ok(self.rights().check(context, access, resource)?)
    }
}
