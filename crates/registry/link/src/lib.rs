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
//! - Configurations and persistent instances are on both sides. The side that has changed since they were last equal wins
//!   (`merge`). A change that may be a loss of data waits for a person (`decisions`), and so do changes of `accounts`.
//! - `status` says that Nacos is not needed only after everything was read again (`recheck`).
//! - The `record` of the link is in the replicated state. Without one, a node only waits for it.

mod accounts;
mod beats;
mod betas;
mod configs;
mod copies;
mod decisions;
mod edits;
mod error;
mod holds;
mod link;
mod lists;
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
mod recheck;
mod reconcile;
mod record;
mod restores;
mod roles;
mod selection;
mod services;
mod status;
mod stored;

pub use error::Error;
pub use link::Link;
pub use nacos::network::{Channel, Network, Requests};
pub use node::Parts;
