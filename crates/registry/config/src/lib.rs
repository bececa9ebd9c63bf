//! The configuration centre: contents with their history and gray versions, and the clients that listen to them.
//!
//! The versions are in the replicated key-value table of `muster_persistent`. So a write is acknowledged after a majority has it on
//! disk, and every member answers queries from its own memory (docs/adr/022-configurations.md).
//!
//! ```text
//! publish, remove, import ──> rules, limits ──> Persistent::configure ──> table ──> watch_keys ──> usage, listeners
//! query, search, history  ──> table                                                                   └──> gRPC pushes, long polls
//! ```
//! - [`Store`] is the handle. It checks all permissions, and records all changes in the audit. The APIs do neither.
//! - [`Gray`] says which clients get a version instead of the main content.
//! - [`Promotion`] merges a gray version with the main content.
//! - [`Rollback`] says which clients get which earlier version.
//! - A [`Protection`] refuses writes (`write_rule`), so that a change must be a [`Proposal`] that a second person approves (`decisions`).
//! - [`Listener`] tells one client which of its configurations have changed. It does not lead a client back to an older content.
//!
//! The member that receives a request checks the limits on the number and size of configurations against its own state. So concurrent
//! writes through several members can exceed a limit, by at most the writes that are in flight.

mod approval_error;
mod barriers;
mod cache;
mod caution;
mod change;
mod changes;
mod cipher_text;
mod clearance;
mod commit;
mod current;
mod decisions;
mod digest;
mod entry;
mod error;
mod existence;
mod gray;
mod gray_approval;
mod history;
mod homes;
mod import;
mod listener;
mod listeners;
mod metrics;
mod options;
mod plain_text;
mod privilege;
mod promotion;
mod proposal_events;
mod proposal_records;
mod proposals;
mod proposed_change;
mod proposing;
mod protections;
mod restore;
mod review;
mod rollback;
mod rules;
mod search;
mod store;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod usage;
mod write_facts;
mod write_rule;
mod writes;

#[cfg(test)]
mod tests;

pub use approval_error::ApprovalError;
pub use barriers::Barrier;
pub use caution::Caution;
pub use change::Expect;
pub use changes::Changes;
pub use current::{Current, ServedVersion};
pub use entry::{Cause, Content, Entry, known_format};
pub use error::{Error, MergeObstacle};
pub use existence::KeyEvents;
pub use gray::{BETA, Client, Gray, Labels, ROLLOUT, Rule};
pub use history::{Operation, Version};
pub use homes::{ConfigPattern, Follow};
pub use import::{Effect, Plan, Policy, Step};
pub use listener::Listener;
pub use listeners::ListenerInfo;
pub use muster_config_files::RollbackTarget;
pub use options::{NOTE_CHARS_MAX, WriteMode, WriteOptions};
pub use privilege::Privilege;
pub use promotion::Promotion;
pub use proposal_events::ProposalEvents;
pub use proposal_records::{Decision, ProposalEnd};
pub use proposals::{Proposal, ProposalState};
pub use proposed_change::ProposedChange;
pub use protections::{Protection, ProtectionPlan, RecentWriter};
pub use review::Review;
pub use rollback::{Rollback, RollbackChange};
pub use rules::check_key;
pub use search::{Page, Search, Stored};
pub use store::Store;
pub use usage::Limits;
pub use writes::Publication;
