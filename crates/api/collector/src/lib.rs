//! A small trace collector. It stores the spans that clients send, and answers queries about them.
//!
//! Each node keeps the spans that it receives in a memory buffer of limited size, with a copy on its disk. When the buffer is full, the
//! oldest traces are deleted. The spans of one trace can be on several nodes, so a [`Reader`] queries all members and joins the results
//! (ADR 025).
//!
//! ```text
//! api, grpc ──> formats ──> store ──> answers ──> Reader ──> Search        which traces fit
//!                             │     (each member)        ├─> tree          the spans of a trace under their parents
//!                             └> journal                 ├─> dependencies  which service calls which
//!                                                        └─> statistics    rate, errors and durations
//! ```
//!
//! One `worker` thread with a low priority does all this work, so that a flood of spans does not delay the registry.
//!
//! Some clients shorten a trace id to its lower 64 bits. So two spans belong to the same trace if the lower 64 bits of their trace ids are
//! equal, and the upper 64 bits are equal or absent.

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
