//! Users, roles, OAuth2 clients, their tokens and secrets, and the events of access control.

mod actions;
mod events;
pub(crate) mod handlers;
mod logins;
mod logins_view;
mod permissions;
pub(crate) mod routes;
mod secrets;
mod texts;
mod tokens;
mod tokens_view;
mod view;
