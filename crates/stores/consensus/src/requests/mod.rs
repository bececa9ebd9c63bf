//! Requests to the leader or to any member, other than those of the Raft protocol.

pub(crate) mod dispatch;
mod give_up;
pub(crate) mod hello;
mod level_check;
mod membership_change;
mod transfer;
