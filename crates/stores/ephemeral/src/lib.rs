//! The store for ephemeral instances. It is kept in memory and replicated to every member.
//!
//! Any member accepts any registration and any beat, without asking another one and without a leader. This page
//! explains how the members still agree, and how instances disappear when their clients do.
//!
//! # Leases
//! An ephemeral instance is listed as long as it has a lease. There are two kinds:
//! - **Beats.** A client with the HTTP API sends a beat every 5 s. After 15 s without one its instance is marked
//!   unhealthy, after 30 s it is removed. The next beat makes an unhealthy instance healthy again.
//! - **A connection.** An instance that is published over gRPC is listed while the connection is open, and removed when
//!   it closes. If the node that has the connection dies, the other members remove the instance after 30 s.
//!
//! ```text
//!            register, edit              beat
//!   (none) ────────────────▶ healthy ◀──────── unhealthy
//!                              │  └──── 15 s ─────▲ │
//!                   deregister │                    │ 30 s
//!                              ▼                    ▼
//!                        deregistered            expired
//! ```
//!
//! A removed instance leaves a tombstone for 10 minutes. Without it, a member that has not heard of the removal would
//! bring the instance back.
//!
//! # Replication
//! Every write has a version: a hybrid timestamp and the id of the member that made it. Of two writes to the same
//! instance every member keeps the newer one, so the order in which writes arrive does not matter. (There is one
//! exception, for connections that have ended: see `Rank` in `store/record.rs`.)
//!
//! Only a registration or a deregistration begins a new *life* of an instance. Edits, unhealthy marks and ended leases name the life
//! that they continue. If it has ended at another member, they are refuted: they neither bring an instance back nor undo a newer
//! registration.
//!
//! A write is sent to all members within milliseconds. Beats do not change the instance. Each member reports once a
//! second which instances have sent beats to it. For the instances of its open connections it sends only digests.
//!
//! # Anti-entropy
//! Messages get lost and members are cut off. So every two seconds each member compares its store with every other one,
//! first by a single hash, then by the hashes of 4,096 parts, and exchanges the records that differ. Ten seconds after
//! the last fault all members list the same instances.
//!
//! # Failure detection
//! An instance must not be removed because its beats go to another member. So only one member may end a lease: the
//! *responsible* one, which `muster-membership` chooses among the living members. It ends a lease only while it sees a
//! majority, and only after the other living members have answered that they know of no later beat. For members that do
//! not answer, it waits 3.5 s. When responsibility moves, every lease gets its full time again.
//!
//! If a member receives a removal although it has seen a later beat, it refutes the removal with a newer write.
//!
//! If many instances fall silent together, they are marked unhealthy, but their removal is held for up to five minutes:
//! see `brake`.
//!
//! # Start
//! A node that starts loads the store of another member and serves no clients before that. If all members start at the
//! same time, each reads its snapshot file.
//!
//! # Where things are
//! [`Ephemeral`] is the handle. Below it are three folders, and each uses only the ones after it:
//! - `expiry` ends leases.
//! - `replication` keeps the members equal.
//! - `store` is the map of this node with all rules for writes. It is synchronous and gets the time as an argument.
//!
//! The times on this page are the defaults. `timing` derives those that depend on settings.
//!
//! # Guarantees
//! Nothing alive is removed (G5), nothing that dies with its node stays longer than 35 s (G6), and members list the same 10 s
//! after the last fault (G4). Other crates handle permissions, the lists that clients get, and persistent instances.

mod brake;
mod config;
mod connections;
mod error;
mod expiry;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod handle;
mod metrics;
mod proto;
mod replication;
mod store;
mod suspicion;
#[cfg(test)]
mod tests;
mod time;
mod timing;

pub use config::{Config, Rules};
pub use connections::Ending;
pub use error::Error;
pub use handle::{Counts, Ephemeral, LeaseStatus};
pub use replication::differences::Difference;
pub use replication::node::Loading;
pub use store::local_writes::Beat;
pub use suspicion::Suspicion;
pub use timing::{SILENT_CONNECTION_ENDS_WITHIN, TimingLimits};
