//! Proposals: how they are made, stored, shown and decided.

pub(crate) mod decisions;
pub(crate) mod proposal_events;
pub(crate) mod proposal_records;
pub(crate) mod proposals;
pub(crate) mod proposed_change;
pub(crate) mod proposing;
pub(crate) mod rebase;
pub(crate) mod undoing;
