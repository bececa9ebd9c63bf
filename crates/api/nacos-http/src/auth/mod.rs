//! Logins, and the accounts of access control: users, roles and permissions, as Nacos's consoles and scripts manage them.
//!
//! v1 and v3 do the same, so each handler only returns its data, and the row of the endpoint says in which form it is sent.

mod endpoints;
mod login;
mod parameters;
mod permissions;
mod roles;
mod users;

pub(crate) use endpoints::apis;
