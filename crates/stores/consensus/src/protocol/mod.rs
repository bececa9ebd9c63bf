//! The calls of the Raft protocol between members.

pub(crate) mod network;
pub(crate) mod raft_server;
pub(crate) mod term_limit;
pub(crate) mod vote_relay;
