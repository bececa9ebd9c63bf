//! The tables of `replicas.rs`: which addresses have a further connection that publishes them.

use crate::time::MonotonicMs;
use muster_model::MemberId;
use parking_lot::Mutex;
use std::collections::{BTreeSet, HashMap};

/// By key hash, so an instance has one entry at most in each table.
#[derive(Default)]
pub(super) struct Standbys {
    /// The instances that a connection to this node has lost to a newer registration.
    pub(super) own: Mutex<BTreeSet<u64>>,
    /// The other member that has last reported an instance, and until when that report counts.
    pub(super) reported: Mutex<HashMap<u64, (MemberId, MonotonicMs)>>,
}
