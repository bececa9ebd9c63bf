//! The link with a Nacos cluster that this cluster replaces (docs/adr/024-link-with-nacos.md). It uses Nacos's APIs for clients and
//! operators.
//!
//! ```text
//!                    reader: one node                          other nodes
//! Nacos ── pushes ──> read the service ──> holds ──> copies ──> mirror ──> Naming::set_copies
//!       <── PUT ───── edits, persistent instances, configurations
//!       <── batches ─ publisher: two nodes <── instances of muster's clients
//! ```
//!
//! - An ephemeral instance belongs to the side that its client uses, and the other side lists a copy. Only originals are sent, so
//!   nothing goes in circles.
//! - While a client changes sides, both sides list its instances (`holds`, `moves`).
//! - Configurations and persistent instances are on both sides. The side that has changed since they were last equal wins, and
//!   Nacos if both have (`merge`).
//! - The `record` of the link is in the replicated state. Without one, a node only waits for it.

mod accounts;
mod beats;
mod configs;
mod copies;
mod edits;
mod error;
mod holds;
mod link;
mod merge;
mod metrics;
mod moves;
mod nacos;
mod node;
mod peers;
mod plan;
mod publisher;
mod queue;
mod reader;
mod reconcile;
mod record;
mod roles;
mod services;
mod status;
mod stored;

pub use error::Error;
pub use link::Link;
pub use node::Parts;
