//! The replicated state: persistent instances, services, cluster settings, switches, and a key-value table for the records of
//! other crates.
//!
//! ```text
//! Persistent ──propose──> consensus ──commit──> Store::apply ──publish──> readers, ChangeSink
//!                                                    │ changed keys, every `checkpoint_every`
//!                                                    └─────────> sled (muster_storage::Table)
//! ```
//! - [`Persistent`] is the handle. It encodes each write as a command (`command`) and proposes it to the Raft group. The command describes
//!   the change, not the whole list, and has an id. It is proposed again only when the first proposal is certainly lost (`retry`).
//! - A command is proposed only when the cluster has its feature level (`level`, `upgrade`). `old_logs` has the rules of old levels.
//! - Every member applies the committed commands in the same order (`store`, `rules`). The result depends on nothing else, so
//!   all members hold the same bytes.
//! - The state is in memory. Readers take an immutable [`PersistentService`] and never wait for a writer.
//! - sled holds a checkpoint of the state. On a restart the state is loaded from it, and the newer entries of the log are
//!   applied again. A damaged checkpoint is moved aside, and the state comes from the Raft snapshot and the log
//!   (docs/adr/003-sled-state.md).

mod checkpoint;
mod command;
mod config_guard;
mod config_writes;
mod configs;
mod conflicts;
mod dirty;
mod errors;
mod fate;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod handle;
mod history_index;
mod instances;
mod key_values;
mod level;
mod metrics;
mod old_logs;
mod outcome;
mod proposer;
mod proto;
mod record;
mod recovery;
mod restore;
mod retry;
mod rules;
mod saved;
mod saved_approvals;
mod saved_configs;
mod saved_diff;
mod service;
mod snapshot;
mod state;
mod state_hash;
mod store;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod unfinished;
mod upgrade;
mod window;

#[cfg(test)]
mod tests;

pub use config_guard::{PROPOSALS, PROTECTIONS, REVOCATIONS};
pub use configs::{GRAYS_MAX, StoredConfig, config_name};
pub use conflicts::Conflicts;
pub use errors::{Lagged, Rejection, WriteError};
pub use handle::{Config, Persistent};
pub use instances::Instances;
pub use key_values::{Condition, IMPORTS, KEY_BYTES_MAX, KeyValue, KeyValues, Transaction, VALUE_BYTES_MAX, Write};
pub use level::CLUSTER_ID_KEY;
pub use proto::{
    ConfigAnnotation, ConfigBase, ConfigChange, ConfigGuard, ConfigPut, ConfigRecord, ConfigReview, ConfigWrite,
    GrayRecord, ImportRecord, ProposalBase, ProposalBody, ProposalEndRecord, ProposalRecord, ProtectionRecord,
    VersionMark, config_change::Expect as ConfigExpect,
};
pub use restore::{RestoreError, RestorePolicy};
pub use saved::{SavedState, Summary};
pub use saved_diff::Difference;
pub use service::PersistentService;
pub use store::KeysChanged;
pub use unfinished::UnfinishedRestore;
