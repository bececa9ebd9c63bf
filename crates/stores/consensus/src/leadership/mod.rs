//! Who leads now, and who leads next.

pub(crate) mod election;
pub(crate) mod successor;
pub(crate) mod tracker;
