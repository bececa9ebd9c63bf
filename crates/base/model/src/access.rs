//! The permission that a request needs.

use std::fmt;

/// What a caller does with a resource.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Action {
    Read,
    /// Create, change or delete.
    Write,
}

/// The permission that a request needs. Every HTTP endpoint and every gRPC request type states it.
///
/// It names the kind of resource. The request itself names the resource, for example the service.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Access {
    /// No permission. The request neither returns nor changes anything that needs protection, such as a health check.
    Public,
    /// Any valid login. The request returns something about the node that strangers need not know, such as its version.
    Authenticated,
    /// Permission for the action on the namespace, group and service that the request names. Lists are reduced to what the caller
    /// may read.
    Naming(Action),
    /// Permission for the action on the cluster itself: members, switches, clients, users.
    Admin(Action),
}

impl fmt::Display for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Access::Public => "public",
            Access::Authenticated => "authenticated",
            Access::Naming(Action::Read) => "naming:read",
            Access::Naming(Action::Write) => "naming:write",
            Access::Admin(Action::Read) => "admin:read",
            Access::Admin(Action::Write) => "admin:write",
        })
    }
}
