//! The store for tests of the crates above.

use crate::{Limits, Store};
use muster_access::Rights;
use muster_persistent::Persistent;
use muster_runtime::{Clock, Tasks};
use std::sync::Arc;

/// Starts a store with the default limits on the parts of a test bed.
pub fn store(rights: &Arc<dyn Rights>, persistent: &Persistent, clock: &Clock, tasks: &Tasks) -> Store {
    let limits = Limits::default();
    Store::start(limits, rights.clone(), persistent.clone(), clock.clone(), tasks)
}
