//! Replication between sites, such as data centres (docs/adr/030-sites.md). Each site is a separate cluster, which only reads from the
//! other sites. The *home* is the site that data comes from, and a *reader* is a site that copies it.
//!
//! ```text
//! home, any node                       reader, one node                       its other nodes
//! usable instances ──> journal ──feed──> journal ──> Naming chooses the list ──> mirror
//! configurations ────────────────feed──> follower ──> Raft
//! drains <───────────────────────feed──> confirmations of its subscribers
//! ```
//!
//! - A site passes on only its own data, never its copies, so replication cannot loop.
//! - A site that does not answer is not treated as a site without data.
//! - A reading site compares its configurations with the home's, so a copy that has failed is tried again.
//! - A change that may be a loss of data is not copied until an operator confirms it.
//! - The sites to read are a `record` in the replicated state. Until a site is added, a node only waits for this record.

mod commands;
mod error;
mod home;
mod metrics;
mod network;
mod node;
mod peers;
mod protocol;
mod reader;
mod records;
mod sites;

pub use error::Error;
pub use network::{FEED_PATH, Network, Response};
pub use node::Parts;
pub use sites::Sites;
