//! A small collector of traces. It keeps the spans that clients send, and answers questions about them.
//!
//! Each node keeps what it has received in a limited memory, and a copy on its disk. When the memory is full, the oldest traces are
//! deleted. A trace can have parts on several nodes, so a [`Reader`] asks all members and joins their parts (ADR 025).
//!
//! ```text
//! api, grpc ──> formats ──> store ──> answers ──> Reader ──> Search        which traces fit
//!                             │     (each member)        ├─> tree          the spans of a trace under their parents
//!                             └> journal                 ├─> dependencies  which service calls which
//!                                                        └─> statistics    rate, errors and durations
//! ```
//!
//! One `worker` thread with a low priority does all this work, so that no number of spans delays the registry.
//!
//! Clients can shorten the id of a trace to its lower 64 bits. So spans belong to one trace if these bits are equal, and the upper
//! ones are equal or absent.

mod answers;
mod api;
mod collector;
mod dependencies;
mod formats;
mod grpc;
mod journal;
mod metrics;
mod names;
mod packed;
mod proto;
mod reader;
mod search;
mod statistics;
mod store;
mod trace;
mod tree;
mod worker;

pub use api::apis;
pub use collector::{Collector, Config, join};
pub use dependencies::Link;
pub use formats::{BODY_BYTES_MAX, Batch, Compression, Error, Format, SpanPayload};
pub use grpc::{GrpcConfig, GrpcPort};
pub use journal::JournalConfig;
pub use reader::{Missing, READ_WITHIN, Reader, Traces};
pub use search::{Condition, Search, TooManyConditions, Window};
pub use statistics::{Figures, Statistics};
pub use trace::{Trace, has_failed, local_name, remote_name};
pub use tree::{Node, tree};
pub use worker::Busy;
