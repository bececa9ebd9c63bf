//! The web console: pages for people, below `/ui/`.
//!
//! A handler reads the parameters, calls the same functions as the admin API, and fills a view of `muster_console`, which renders it. A
//! visitor is an ordinary caller: the same permissions count.
//!
//! - [`visit`] knows the visitor, and makes responses of pages.
//! - [`session`] signs people in. The token is in a cookie that counts below `/ui/` only.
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
mod failure;
mod graph;
mod instance;
mod many;
mod map;
mod namespaces;
mod new_service;
mod nodes;
mod secrets;
mod service;
mod services;
mod session;
mod subscriptions;
mod switcher;
mod switches;
mod tokens;
mod traces;
mod undo;
mod visit;
mod welcome;

pub(crate) use endpoints::api;
pub(crate) use failure::describe;
