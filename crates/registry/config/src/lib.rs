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
//! - An operator's [`Intent`] has a [`Plan`]. A [`Caution`] in it stops the write until the operator accepts it.
//! - [`Gray`] says which clients get a version instead of the main content.
//! - [`Promotion`] merges a gray version with the main content.
//! - [`Rollback`] says which clients get which earlier version.
//! - A [`Protection`] refuses writes (`write_rule`), so that a change must be a [`Proposal`] that a second person approves (`decisions`).
//! - [`Listener`] tells one client which of its configurations have changed. It does not lead a client back to an older content.
//!
//! Each folder uses only those before it: `content`, `state`, `reading`, `protection`, `writing`, `approval`.
//!
//! The member that receives a request checks the limits on the number and size of configurations against its own state. So concurrent
//! writes through several members can exceed a limit, by at most the writes that are in flight.

mod approval;
mod approval_error;
mod content;
mod error;
mod homes;
mod metrics;
mod options;
mod protection;
mod reading;
mod review;
mod state;
mod store;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod writing;

#[cfg(test)]
mod tests;

pub use approval::proposal_events::ProposalEvents;
pub use approval::proposal_records::ProposalEnd;
pub use approval::proposals::{Proposal, ProposalState};
pub use approval::proposed_change::ProposedChange;
pub use approval::rebase::{LaterChange, RebasedFile};
pub use approval::undoing::{FileUndo, UndoEffect};
pub use approval_error::ApprovalError;
pub use content::caution::Caution;
pub use content::change::Expect;
pub use content::current::{Current, ServedVersion};
pub use content::entry::{Cause, Content, Entry, effective_format, known_format};
pub use content::gray::{BETA, Client, Gray, Labels, ROLLOUT, Rule};
pub use content::rules::check_key;
pub use error::{Error, MergeObstacle};
pub use homes::{ConfigPattern, Follow};
pub use options::{NOTE_CHARS_MAX, WriteMode, WriteOptions};
pub use protection::gaps::ProtectionGap;
pub use protection::privilege::Privilege;
pub use protection::protections::{Protection, ProtectionPlan, RecentWriter};
pub use reading::changes::Changes;
pub use reading::existence::KeyEvents;
pub use reading::history::{Operation, Version};
pub use reading::listener::Listener;
pub use reading::search::{Page, Search, Stored};
pub use review::{Decision, Review};
pub use state::barriers::Barrier;
pub use state::listeners::ListenerInfo;
pub use state::usage::Limits;
pub use store::Store;
pub use writing::folder_rule::FolderFile;
pub use writing::import::{Import, Policy};
pub use writing::plan::Intent;
pub use writing::promotion::Promotion;
pub use writing::rollback::{Rollback, RollbackChange};
pub use writing::rollback_rule::RollbackTarget;
pub use writing::steps::{Effect, Outdated, Plan, Step};
pub use writing::writes::Publication;
