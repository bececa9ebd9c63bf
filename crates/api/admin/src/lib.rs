//! The admin API: calls for operators and tools that are specific to muster.

mod access;
mod changes;
mod cluster;
mod configs;
mod edits;
mod endpoints;
mod events;
mod extract;
mod failure;
mod instance;
mod migration;
mod node;
mod services;
mod snapshot;
mod state;
mod subscribers;

pub use endpoints::apis;
