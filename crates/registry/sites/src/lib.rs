//! Several sites: each is a cluster of its own, and only reads the others (docs/adr/030-sites.md).
//!
//! ```text
//! home, any node                       reader, one node                       its other nodes
//! usable instances ──> journal ──feed──> journal ──> Naming chooses the list ──> mirror
//! configurations ────────────────feed──> follower ──> Raft
//! drains <───────────────────────feed──> confirmations of its subscribers
//! ```
//!
//! - Only originals are passed on, so nothing goes in circles.
//! - A site that does not answer is not empty. A change that may be a loss of data waits for a person.
//! - Without a site, a node only waits for a `record`.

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
