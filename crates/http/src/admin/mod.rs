//! The admin API: calls for operators and tools that are specific to muster.

mod changes;
mod cluster;
pub(crate) mod edits;
mod endpoints;
mod events;
mod failure;
pub(crate) mod instance;
mod node;
mod services;
mod snapshot;
mod subscribers;
mod webhook;

pub(crate) use cluster::{MEMBER_CHANGE_WAIT, add_member, remove_member, transfer_leader};
pub(crate) use endpoints::apis;
pub(crate) use failure::DIALECT;
pub(crate) use instance::{basis, why};
pub use webhook::{Webhook, WebhookError};
