//! Tests with several nodes on the in-memory network, in paused time.

pub(crate) mod cluster;
mod connections;
mod convergence;
mod edit_races;
mod extensions;
mod faults;
mod garbage;
mod leases;
mod long_partitions;
mod mass_silence;
mod merge;
mod random_edits;
mod random_faults;
mod renewals;
mod saved_changes;
mod sizes;
mod start;
pub(crate) mod states;
mod tombstones;
mod traces;
