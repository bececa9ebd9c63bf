//! Applies entries to the state machine, and notices a state that has diverged.

pub(crate) mod applied_index;
pub(crate) mod applier;
pub(crate) mod divergence;
pub(crate) mod state_guard;
