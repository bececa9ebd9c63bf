//! Replicates commands to all members of a cluster, with Raft (openraft).
//!
//! There is one Raft group. The crates above propose commands and implement [`StateMachine`]. This crate does not
//! interpret the commands: it knows nothing about services or instances.
//!
//! # How a write is processed
//!
//! ```text
//! any member                   leader                       all members
//! Consensus::propose
//!   └> Batcher ── forward ──>  openraft ── append ──>  RaftLog: write, sync, confirm
//!                              majority confirmed ──>  Applier ──> StateMachine::apply
//! ```
//!
//! 1. Any member accepts [`Consensus::propose`]. Its batcher collects the commands that arrive at the same time. If
//!    this member leads, it writes them to its log. Otherwise it forwards them to the leader, once.
//! 2. The leader sends the entries to the other members. Each member syncs them to its disk and confirms.
//! 3. When a majority has synced an entry, it is committed. Every member applies the committed entries in the same
//!    order.
//! 4. The caller gets the response of the state machine when both the leader and the called member have applied the
//!    command.
//!
//! A command is retried only if it was certainly not carried out: no leader was known, the called member did not lead,
//! or it could not be reached. In all other cases the caller gets [`ProposeError::OutcomeUnknown`].
//!
//! # What is on the disk
//!
//! `muster-storage` writes the files below [`Config::data_dir`]:
//!
//! - `log/`: the entries, and the vote of this member in the current term. Both are synced before they count.
//! - `snapshots/`: the newest snapshot of the state. The log before it is purged.
//! - `identity`: the ids of the member and of the cluster that the folder belongs to.
//!
//! After a restart the member loads the state machine's own checkpoint or the snapshot, and applies the rest of the
//! log.
//!
//! A member that has lost its disk or the end of its log, or that only lags, restricts its votes until it has caught up. `votes.rs` has all
//! rules about votes, and their invariant.
//!
//! # Members with different binaries
//!
//! The state machine has a [`Level`], and each member reports the highest one that it knows. The crate above raises the
//! level after [`Consensus::member_levels`]. From then on, this crate refuses members whose binary does not know the level
//! (`level_guard.rs`).
//!
//! # How a cluster starts
//!
//! All first members get the same list, [`Config::founders`]. A member with an empty folder asks the others whether
//! they know of a group. When all founders have said no, they initialize the group and elect a leader. If a group
//! exists, the member does not take part at once, because it may have lost its disk together with the votes that it has
//! given. It asks the leader to remove it and to add it again. See `bootstrap.rs` for the cases. A member whose log is
//! damaged sets it aside and does the same (`files.rs`).
//!
//! The founders choose a random id for the cluster, which the transport checks on every call (`cluster_id.rs`). An older cluster
//! gets its id with a feature level (`unnamed.rs`). No process takes the place of a member that still answers (`claim.rs`).
//!
//! # Partial failures
//!
//! Members probe each other (`health`). A leader that the others cannot use hands over, and a member that a majority has left
//! behind says so in [`Status::health`]. A candidate that reaches too few voters asks them through others (`vote_relay.rs`). A link
//! that works in one direction only counts as cut if it would keep a majority from electing a leader.
//!
//! Every transfer of the leadership gets its successor from `leadership/successor.rs`. Slow disks stretch an election instead of
//! aborting it (`leadership/election.rs`).
//!
//! # When states differ
//!
//! Members compare a hash of their states (`state_check.rs`), and check each message of the leader against what they have
//! applied. A member that has diverged stops, keeps its state in `diverged/`, and joins as if its log were damaged
//! (`state_guard.rs`).

#![expect(
    clippy::result_large_err,
    reason = "the error of a request is its answer, a generated message"
)]

mod batcher;
mod cluster_id;
mod config;
mod disk_io;
mod disk_space;
mod error;
mod fatal;
mod fault;
mod files;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod handle;
mod hash_history;
mod health;
mod joining;
mod leadership;
mod level;
mod level_guard;
mod log_store;
pub mod metrics;
mod node;
mod proto;
mod protocol;
mod raft;
mod requests;
mod start;
mod start_mode;
mod state;
mod state_machine;
mod status;
#[cfg(test)]
mod suite;
mod tasks;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod timing;
mod types;
mod votes;
mod wire;

pub use config::{Config, StartError};
pub use disk_space::RESERVE_SHARE;
pub use error::{FailedProposal, MemberChangeError, ProposeError};
pub use fault::{Fault, Health, LinkFault};
pub use files::{Files, Findings};
pub use handle::{Committed, Consensus};
pub use hash_history::HashHistory;
pub use level::{Level, LevelStatus, MemberLevel};
pub use muster_storage::Sync;
pub use state_machine::{Applied, Entry, Frozen, StateMachine};
pub use status::{RaftMember, Role, Status};
pub use timing::Timing;
