//! What Nacos's API for accounts lacks: OAuth2 clients, signing keys, imports of users, and the events of access control.

mod accounts;
mod clients;
mod endpoints;
mod session;

pub(crate) use accounts::own_events;
pub(crate) use endpoints::routes;
