//! Logins, and the accounts of access control: users, roles and permissions, as Nacos's consoles and scripts manage them, and OAuth2
//! clients.
//!
//! v1 and v3 do the same, so each handler only returns its data, and the row of the endpoint says in which form it is sent. The failures
//! have the form of the path.

mod access;
mod caller;
mod clients;
mod endpoints;
mod failure;
mod login;
mod parameters;
mod permissions;
mod roles;
mod users;

pub(crate) use caller::admin_only;
pub(crate) use endpoints::{HASHING, apis};
