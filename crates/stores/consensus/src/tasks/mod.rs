//! The periodic work of a member.

pub(crate) mod disk_task;
pub(crate) mod health_task;
pub(crate) mod state_check;
pub(crate) mod status_task;
pub(crate) mod votes_task;
