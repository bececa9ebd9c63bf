//! Fuzzy watches: clients watch the names of services or configurations by pattern.
//!
//! Each watching connection has a task, its session, which keeps the keys that the client knows. It receives an event
//! for every key that appears or disappears, and sends one message at a time, each after the ack of the one before.

mod registry;
mod session;
mod source;
mod state;

pub(crate) use registry::{FuzzyWatches, WatchError};
pub(crate) use source::Source;
pub(crate) use state::MATCHES_MAX;
