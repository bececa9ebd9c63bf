//! Fuzzy watches: clients watch the names of services or configurations by pattern.
//!
//! Each watching connection has a task, its session, which keeps the keys that the client knows. It receives an event
//! for every key that appears or disappears, and notifies the client. A list of keys is sent in batches, each after the ack of
//! the one before.
//!
//! A client that comes from another node can know more recent names of configurations. If they differ from those of this node, its watch
//! begins only after a read barrier.

mod registry;
mod session;
mod source;
mod state;

pub(crate) use registry::{FuzzyWatches, WatchError};
pub(crate) use source::{ConfigSource, Source};
pub(crate) use state::MATCHES_MAX;
