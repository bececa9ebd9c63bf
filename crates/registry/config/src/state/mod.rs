//! What the store of one node keeps in memory, beside the replicated table.

pub(crate) mod barriers;
pub(crate) mod cache;
pub(crate) mod listeners;
pub(crate) mod usage;
