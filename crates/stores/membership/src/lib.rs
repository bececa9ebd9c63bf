//! Which members of the cluster exist, which of them are alive, and which one is responsible for an ephemeral client.
//!
//! # The list of members
//! `server` passes in the list of members: first the list from the settings, and later the list that the Raft group has stored. This node
//! counts as a member only when it is in the stored list ([`View::belongs`]). Everything else here works without a Raft leader.
//!
//! # Failure detection
//! Every member pings every other member twice a second. Member B is alive for member A when B answers A's pings
//! **and** sends pings to A, both within the last 3 s. So a link that is broken in one direction makes both ends dead
//! to each other. When only B's pings are missing, the report of a third member that still hears B (an indirect ack, as
//! in SWIM) keeps B alive for another 3 s, so that a few lost pings do not change the view.
//!
//! A member whose wall clock differs by more than 5 minutes counts as dead, too. If more members share another time than
//! that of this node, its clock is wrong ([`Membership::clock_error_ms`]).
//!
//! # What the other crates use
//! - [`Membership`] is the handle: it returns the current [`View`] and notifies of changes.
//! - [`View`] lists the members with their state and says whether this node sees a majority of them ([`View::quorum`]).
//! - [`View::responsible_for`] names the member that may end a client's lease. It is chosen by rendezvous hashing over
//!   the living members, so when a member dies, only its own clients move.
//! - [`View::epoch`] grows when a member joins, leaves, dies, falls behind or returns. Responsibilities can only move
//!   at such a moment.
//!
//! Pings also carry the sender's hybrid time, so that writes are ordered correctly between nodes whose wall clocks
//! differ, and a [`Report`] for operators.

mod config;
mod failure_detector;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod handle;
mod isolation;
mod metrics;
mod ping;
mod pinger;
mod proto;
mod report;
#[cfg(test)]
mod tests;
mod view;

pub use config::Config;
pub use handle::Membership;
pub use isolation::{Isolation, REGISTERED_AGAIN_AFTER};
pub use report::{BackupReport, ConnectionsReport, MemberInfo, Refusal, Report, Reporter, StorageReport};
pub use view::{Contact, MemberView, Responsibility, View};
