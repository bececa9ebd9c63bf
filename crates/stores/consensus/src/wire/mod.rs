//! The encoding of everything that consensus sends to other members and writes to the disk.
//!
//! The messages are protobuf. The structures of openraft are never encoded, because they change with its releases. A
//! tag keeps its meaning for ever. Decoding skips unknown fields. A missing field has its default, or is an error if it
//! has none.

mod codec;
mod log;
mod raft;
mod request;

#[cfg(feature = "fuzzing")]
pub(crate) use codec::DecodeError;
pub(crate) use codec::{decode, encode};
pub(crate) use log::{
    LogIdMessage, NodeMessage, decode_entry, decode_membership, encode_entry, encode_membership, log_id, own_copy,
    position,
};
pub(crate) use raft::{
    AppendRequestMessage, AppendResponseMessage, SnapshotChunkMessage, SnapshotResponseMessage, TransferRequestMessage,
    TransferResponseMessage, VoteRequestMessage, VoteResponseMessage,
};
pub(crate) use request::{
    Admission, CheckMembership, Claim, Commands, CommittedMessage, Hello, HelloResponse, LogEnd, MemberMessage,
    MembersMessage, Operation, Outcome, Readmit, Request, Response, StateHash,
};
