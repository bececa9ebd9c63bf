//! The queries and commands of operators. The admin API, Nacos's API and the console share this crate, which does not depend on HTTP.
//!
//! - [`subscribers`], [`subscriber_counts`], [`recent_changes`], [`change_progress`] and [`failed_checks`] collect data that is not
//!   replicated, by asking every member. [`ask_members`] sends their requests, and [`peers`] answers them.
//! - [`why`] says whether clients use an instance. [`selection`] finds the instances that an operator names.
//! - [`drains`] says when disabled instances can be stopped, and [`latest_edits`] takes an edit back.
//! - [`members`] changes the members of the cluster, and [`member_status`] and [`activity`] show them. [`verdicts`] keeps what an
//!   examination has found.
//! - [`balance`] spreads the gRPC connections evenly over the members, and [`moves`] moves clients at once when an operator asks for it.
//! - [`config_listeners`] says which clients have which version of a configuration.
//! - [`webhook`] posts the changes of instances.

pub mod activity;
pub mod ask_members;
pub mod balance;
mod cache_facts;
mod caching_callers;
pub mod change_progress;
pub mod chat;
pub mod config_listeners;
mod drain_facts;
pub mod drain_times;
pub mod drains;
mod error;
pub mod events;
pub mod failed_checks;
pub mod last_hour;
pub mod latest_edits;
pub mod lost_clients;
pub mod member_status;
pub mod members;
mod metrics;
pub mod moves;
pub mod namespaces;
mod operations;
mod peer_counts;
pub mod peers;
mod proto;
pub mod recent_changes;
pub mod selection;
pub mod shared_answers;
pub mod subscriber_counts;
pub mod subscribers;
pub mod switches;
pub mod verdicts;
pub mod webhook;
pub mod why;
mod withdrawn_list;

pub use error::Error;
pub use operations::{Dns, Operations, Parts, Polling};
