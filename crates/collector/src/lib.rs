//! A small collector of traces. It keeps the spans that clients send, and answers questions about them.
//!
//! Everything is in the memory of one node. When it is full, the oldest traces are deleted. [`api()`] serves it with the APIs of
//! Zipkin and OpenTelemetry.
//!
//! ```text
//! body ──> decode ──> store ──> traces ──> Search        which traces fit
//!                       │                ├> tree          the spans of a trace under their parents
//!                       └> names         └> dependencies  which service calls which
//! ```
//!
//! Clients can shorten the id of a trace to its lower 64 bits. So spans belong to one trace if these bits are equal, and the upper
//! ones are equal or absent.

mod api;
mod body;
mod collector;
mod dependencies;
mod metrics;
mod names;
mod protobuf;
mod search;
mod store;
mod trace;
mod tree;

pub use api::api;
pub use body::{Error, Sent};
pub use collector::{Collector, Config};
pub use dependencies::{Link, dependencies};
pub use search::{Condition, Search, TooManyConditions, Window};
pub use trace::{Trace, local_name, remote_name};
pub use tree::{Node, tree};
