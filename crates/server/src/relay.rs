//! Lets the console ask all members, through the relay of the admin API.

use futures_util::future::BoxFuture;
use muster_admin::Admin;
use muster_admin_model::audit::Filter;
use muster_admin_model::envelopes::AccessEvents;
use muster_admin_model::logins::Logins;
use muster_console::Members;
use muster_model::ServiceKey;
use muster_operations::activity::Activity;
use muster_operations::ask_members::Answers;
use muster_operations::latest_edits::LatestEdit;
use std::sync::Arc;

pub(crate) struct Relay(pub(crate) Arc<Admin>);

impl Members for Relay {
    fn logins<'a>(&'a self, user: &'a str) -> BoxFuture<'a, Logins> {
        Box::pin(self.0.logins(Some(user)))
    }

    fn events(&self, filter: Filter) -> BoxFuture<'_, Answers<AccessEvents>> {
        Box::pin(self.0.events_of_members(filter))
    }

    fn activity(&self) -> BoxFuture<'_, Answers<Activity>> {
        Box::pin(self.0.activity_of_members())
    }

    fn latest_edit<'a>(&'a self, by: &'a str, service: &'a ServiceKey) -> BoxFuture<'a, Answers<Option<LatestEdit>>> {
        Box::pin(self.0.edits_of_members(by, service))
    }
}
