//! The store in memory, for tests of the crates above.

use crate::{Limits, Store};
use muster_naming::testing::Testbed;

/// Creates a store over the replicated state of a test bed.
pub fn store(bed: &Testbed) -> Store {
    store_with(bed, Limits::default())
}

pub(crate) fn store_with(bed: &Testbed, limits: Limits) -> Store {
    let (naming, persistent) = (bed.naming.clone(), bed.persistent.clone());
    Store::start(limits, naming, persistent, bed.clock.clone(), &bed.tasks)
}
