//! The admin API: calls for operators and tools that are specific to muster.
//!
//! Each module contains a group of routes and their handlers. `instance.rs` is a short example, and says how to add an endpoint.

mod access;
mod all_members;
mod audit_copies;
mod changes;
mod cluster;
mod configs;
mod details;
mod drains;
mod edits;
mod endpoints;
mod events;
mod extract;
mod failure;
mod instance;
mod logins;
mod migration;
mod node;
mod pods;
mod refusals;
mod relay;
mod running_clients;
mod services;
mod sites;
mod snapshot;
mod state;
mod subscribers;

pub use audit_copies::copy_audit;
pub use endpoints::apis;
pub use relay::serve_members;
pub use services::disabled_since_ms;
pub use snapshot::restore_rows;
pub use state::{Admin, OwnSettings};
