//! Checks whether the caller of a function has permission for the service or other resource that the function acts on.
//!
//! Each function of [`Naming`] that reads or changes something checks the key that it acts on. So the same rules apply
//! to the requests of all protocols.

use crate::revocation::current_rights;
use crate::{Context, Error, Naming, RightsChanges};
use muster_model::{Access, Action, Caller, ConnectionId, NamespaceId, Resource, ServiceKey};
use std::cell::Cell;
use std::fmt::Display;
use std::sync::Arc;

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
        self.check(context, context.access_for(Action::Read), resource)
    }

    /// Replaces the permissions in `context` by those that its caller has now. For requests that stay open.
    pub fn renew_rights(&self, context: &mut Context) {
        let principal = context.caller.principal.clone();
        context.caller = Arc::new(match self.rights().permissions(&principal) {
            Some(permissions) => Caller { principal, permissions },
            None => Caller::anonymous(),
        });
    }

    /// Transfers the subscriptions of a connection to a newer login. Call it when the client sends a request with another login
    /// than before. If the earlier one was revoked, its pushes have ended, and clients on a connection subscribe only once.
    pub fn renew_login(&self, connection: ConnectionId, caller: &Caller) {
        // Not the permissions in `caller`: they can have changed since the request came.
        let right = current_rights(self.rights());
        self.push().renew_login(connection, &caller.principal, &right);
    }

    pub fn rights_changes(&self) -> RightsChanges {
        RightsChanges::of(self.rights())
    }

    /// Checks the permission to write.
    ///
    /// # Errors
    /// [`Error::Denied`].
    pub fn check_write(&self, context: &Context, resource: Resource<'_>) -> Result<(), Error> {
        self.check(context, context.access_for(Action::Write), resource)
    }

    /// Checks the permission to change what belongs to the whole cluster.
    pub(crate) fn check_administration(&self, context: &Context) -> Result<(), Error> {
        self.check(context, Access::Admin(Action::Write), Resource::Cluster)
    }

    /// Checks the permission to see the state of the cluster.
    pub(crate) fn check_cluster_read(&self, context: &Context) -> Result<(), Error> {
        self.check(context, Access::Admin(Action::Read), Resource::Cluster)
    }

    /// Begins a change that operators can see afterwards, with who has made it. Call it after the permission was checked: the check
    /// records requests without permission.
    pub fn audit<'a>(
        &'a self,
        context: &'a Context,
        change: &'static str,
        resource: impl Display,
    ) -> AuditedChange<'a> {
        AuditedChange {
            naming: self,
            context,
            change,
            resource: resource.to_string(),
            is_done: false,
        }
    }

    /// Returns which services a list for this caller may show.
    pub fn visible<'a>(&'a self, context: &'a Context) -> Visible<'a> {
        let access = context.access_for(Action::Read);
        let is_all = match access {
            Access::Admin(_) => context.caller.allows(access, Resource::Cluster),
            _ => context.caller.permissions.is_admin(),
        };
        Visible {
            naming: self,
            context,
            access,
            is_all,
            is_recorded: Cell::new(false),
        }
    }

    fn check(&self, context: &Context, access: Access, resource: Resource<'_>) -> Result<(), Error> {
        if context.caller.allows(access, resource) {
            return Ok(());
        }
        self.refuse(context, access, resource)
    }

    #[cold]
    fn refuse(&self, context: &Context, access: Access, resource: Resource<'_>) -> Result<(), Error> {
        self.rights().record(context, access, resource);
        if self.rights().only_observes() {
            return Ok(());
        }
        Err(Error::Denied {
            principal: context.caller.principal.clone(),
            access,
            resource: resource.to_string(),
        })
    }
}

/// A change that a request makes. It is recorded when this is dropped, also if the client has cancelled the request. Otherwise a client
/// could hide its change in this way.
#[must_use = "the change is recorded when this is dropped"]
pub struct AuditedChange<'a> {
    naming: &'a Naming,
    context: &'a Context,
    change: &'static str,
    resource: String,
    is_done: bool,
}

impl AuditedChange<'_> {
    /// The change is made. Until this is called, it counts as failed.
    pub fn done(&mut self) {
        self.is_done = true;
    }
}

impl Drop for AuditedChange<'_> {
    fn drop(&mut self) {
        let rights = self.naming.rights();
        rights.record_change(self.context, self.change, &self.resource, self.is_done);
    }
}

/// What a caller may read.
pub struct Visible<'a> {
    naming: &'a Naming,
    context: &'a Context,
    access: Access,
    is_all: bool,
    is_recorded: Cell<bool>,
}

impl Visible<'_> {
    /// The filter for a list. `None` if no service is hidden.
    pub(crate) fn filter(&self) -> Option<impl Fn(&ServiceKey) -> bool> {
        (!self.is_all).then_some(|service: &ServiceKey| self.contains(service))
    }

    /// Whether the caller may read all services, so that a common answer can be used.
    pub fn is_everything(&self) -> bool {
        self.is_all
    }

    pub fn contains(&self, service: &ServiceKey) -> bool {
        self.shows(Resource::Service(service))
    }

    pub fn shows(&self, resource: Resource<'_>) -> bool {
        if self.is_all || self.context.caller.allows(self.access, resource) {
            return true;
        }
        let rights = self.naming.rights();
        if !rights.only_observes() {
            return false;
        }
        // One record per list is enough to show that the list would be shorter.
        if !self.is_recorded.replace(true) {
            rights.record(self.context, self.access, resource);
        }
        true
    }

    /// Whether the caller may read something in a namespace.
    pub fn contains_namespace(&self, namespace: &NamespaceId) -> bool {
        let resource = Resource::Namespace(namespace);
        self.is_all || self.context.caller.allows(self.access, resource) || self.naming.rights().only_observes()
    }
}
