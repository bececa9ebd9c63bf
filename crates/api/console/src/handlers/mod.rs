//! The handlers of the pages, below `/ui/`.
//!
//! A handler reads the parameters, calls the same functions as the admin API, and fills a view, which renders the page. A
//! visitor is an ordinary caller: the same permissions count.
//!
//! - [`visit`] knows the visitor, and makes responses of pages.
//! - [`session`] signs people in. The token is in a cookie that counts below `/ui/` only.
//! - [`provider`] signs them in at an identity provider.
//! - [`failure`] turns failures into pages.

mod access;
mod address;
mod applications;
mod change_list;
mod changes;
mod checks;
mod chosen;
mod compare;
mod connect;
mod deliveries;
mod drain;
mod endpoints;
mod export;
pub(crate) mod failure;
mod graph;
mod instance;
mod many;
mod map;
mod migration;
mod namespaces;
mod new_service;
mod nodes;
mod provider;
mod secrets;
mod service;
mod services;
mod session;
mod state;
mod subscriptions;
pub(crate) mod switcher;
mod switches;
mod tokens;
mod traces;
mod undo;
pub(crate) mod visit;
mod welcome;

pub use endpoints::api;
pub use state::RegisteredBy;
