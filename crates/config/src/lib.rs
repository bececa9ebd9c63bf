//! A small configuration store, enough for the metadata and mappings of Dubbo and for small settings.
//!
//! The entries are in the replicated key-value table of `muster_persistent`, under the prefix `config/`. So a write is
//! acknowledged after a majority has it on disk, and every member answers queries from its own memory.
//!
//! ```text
//! publish, remove ──> rules, limits ──> Persistent::transact ──> table ──> watch_keys ──> usage, listeners
//! query, search   ──> table                                                                  └──> gRPC pushes, long polls
//! ```
//! - [`Store`] is the handle.
//! - [`Listener`] tells one client which of its configurations have changed.
//!
//! The limits on number and size are checked by the member that receives a request, against its own state. Members that
//! write at the same moment can exceed a limit by the writes that are on their way.

mod entry;
mod error;
mod listener;
mod listeners;
mod metrics;
mod proto;
mod rules;
mod search;
mod store;
#[doc(hidden)]
pub mod testing;
mod usage;

#[cfg(test)]
mod tests;

pub use entry::Entry;
pub use error::Error;
pub use listener::Listener;
pub use search::{Page, Search};
pub use store::Store;
pub use usage::Limits;
