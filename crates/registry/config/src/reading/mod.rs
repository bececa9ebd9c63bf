//! Searches configurations, reads their history, and follows their changes.

pub(crate) mod changes;
pub(crate) mod existence;
pub(crate) mod history;
pub(crate) mod listener;
pub(crate) mod search;
