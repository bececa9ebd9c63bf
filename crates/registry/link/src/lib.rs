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
//! - An ephemeral instance belongs to the side (Nacos or muster) that its client is connected to. The other side lists a copy. Copies are
//!   never sent back, so replication cannot loop.
//! - While a client changes sides, both sides list its instances (`holds`, `moves`).
//! - Both sides store configurations and persistent instances. If they differ, the side that has changed since they were last equal wins
//!   (`merge`). A change that may be a loss of data is not copied until an operator decides (`decisions`). The same holds for changes of
//!   `accounts`.
//! - The link finds the members of Nacos itself (`nacos::members`), and also serves the clients of those that are cut off (`stranded`).
//! - Before `status` reports that Nacos can be switched off, the link reads all data of Nacos again (`recheck`).
//! - The settings of the link are a `record` in the replicated state. Until this record exists, the link does nothing.

mod accounts;
mod admission;
mod beats;
mod betas;
mod blank;
mod cache;
mod configs;
mod conflicts;
mod copies;
mod decisions;
mod edits;
mod error;
mod holds;
mod link;
mod listeners;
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
mod resolution;
mod restores;
mod roles;
mod selection;
mod services;
mod status;
mod stored;
mod stranded;

pub use error::{Error, FetchError};
pub use link::Link;
pub use nacos::network::{Channel, Network, Requests};
pub use node::{ClientTls, Parts};
pub use record::GrpcTls;
