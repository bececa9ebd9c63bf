//! The context of a request: who sent it, from where, and how long they wait.

use muster_model::{Access, Action, Caller};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Instant;

/// Passed with each request.
#[derive(Clone, Debug)]
pub struct Context {
    /// Who sent the request, with its permissions. They are checked on each resource that the request acts on.
    pub caller: Arc<Caller>,
    /// The permission that the endpoint of the request states.
    pub access: Access,
    /// The address that the request came from.
    pub source: IpAddr,
    pub received: Instant,
    /// When the caller stops waiting.
    pub deadline: Instant,
}

impl Context {
    /// A request of the node itself, which may do everything.
    pub fn unrestricted(received: Instant, deadline: Instant) -> Self {
        Self {
            caller: Arc::new(Caller::unrestricted()),
            access: Access::Admin(Action::Write),
            source: Ipv4Addr::LOCALHOST.into(),
            received,
            deadline,
        }
    }

    /// The permission for an `action` in the course of this request. It is never less than the endpoint states.
    pub(crate) fn access_for(&self, action: Action) -> Access {
        match self.access {
            Access::Admin(stated) => Access::Admin(stated.max(action)),
            Access::Naming(stated) => Access::Naming(stated.max(action)),
            Access::Public | Access::Authenticated => Access::Naming(action),
        }
    }
}
