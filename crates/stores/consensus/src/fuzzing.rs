//! Gives the fuzz targets access to the messages between members.

use crate::types::Types;
use crate::wire::{
    self, AppendRequestMessage, AppendResponseMessage, DecodeError, Request, Response, SnapshotChunkMessage,
    SnapshotResponseMessage, TransferRequestMessage, TransferResponseMessage, VoteRequestMessage, VoteResponseMessage,
};
use bytes::Bytes;
use muster_model::MemberId;
use muster_storage::{LogEntry, Position};
use muster_transport::Route;
use openraft::raft::{
    AppendEntriesRequest, AppendError, TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};

/// The number of kinds of messages.
pub const KINDS: u8 = 12;

/// Decodes a message of the given kind as a member does, and encodes it again.
///
/// # Errors
/// The message is not valid.
pub fn read_and_write(kind: u8, bytes: Bytes) -> Result<Bytes, String> {
    let written = match kind % KINDS {
        0 => append_request(bytes),
        1 => wire::decode::<AppendResponseMessage>(bytes)
            .and_then(|message| message.into_result(&heartbeat()))
            .map(|it| wire::encode(&AppendResponseMessage::from(it))),
        2 => wire::decode::<VoteRequestMessage>(bytes)
            .and_then(|message| message.into_request(heartbeat().vote))
            .map(|it| wire::encode(&VoteRequestMessage::from(&it))),
        3 => wire::decode::<VoteResponseMessage>(bytes)
            .and_then(VoteResponse::<Types>::try_from)
            .map(|it| wire::encode(&VoteResponseMessage::from(it))),
        4 => wire::decode::<TransferRequestMessage>(bytes)
            .and_then(TransferLeaderRequest::<Types>::try_from)
            .map(|it| wire::encode(&TransferRequestMessage::from(&it))),
        5 => wire::decode::<TransferResponseMessage>(bytes)
            .map(|it| TransferResponseMessage::from(TransferLeaderResponse::<Types>::from(it)))
            .map(|it| wire::encode(&it)),
        6 => wire::decode::<SnapshotChunkMessage>(bytes).map(|it| wire::encode(&it)),
        7 => wire::decode::<SnapshotResponseMessage>(bytes).map(|it| wire::encode(&it)),
        8 => wire::decode::<Request>(bytes).map(|it| wire::encode(&it)),
        9 => wire::decode::<Response>(bytes).map(|it| wire::encode(&it)),
        10 => wire::decode_membership(bytes).map(|it| wire::encode_membership(&it)),
        _ => log_entry(bytes),
    };
    written.map_err(|error| error.to_string())
}

fn append_request(bytes: Bytes) -> Result<Bytes, DecodeError> {
    let request: AppendEntriesRequest<Types> = wire::decode::<AppendRequestMessage>(bytes)?.try_into()?;
    Ok(wire::encode(&AppendRequestMessage::from(&request)))
}

/// The request that the responses answer.
fn heartbeat() -> AppendEntriesRequest<Types> {
    AppendEntriesRequest {
        vote: crate::types::vote(4, 1, true),
        prev_log_id: Some(crate::types::log_id(3, 2, 9)),
        entries: Vec::new(),
        leader_commit: None,
    }
}

/// An entry of the log: one byte of tag, then the payload.
fn log_entry(bytes: Bytes) -> Result<Bytes, DecodeError> {
    let tag = bytes.first().copied().unwrap_or(0);
    let entry = LogEntry {
        position: Position::default(),
        tag,
        payload: bytes.slice(bytes.len().min(1)..),
    };
    let again = wire::encode_entry(&wire::decode_entry(entry)?);
    Ok([&[again.tag], &*again.payload].concat().into())
}

/// Returns valid messages of this version, as seeds.
pub fn samples() -> Vec<(u8, Bytes)> {
    use crate::wire::{Commands, HelloResponse, MemberMessage, Operation, Outcome, Readmit};
    let node = wire::NodeMessage {
        id: 3,
        client_address: "10.0.0.3:8848".into(),
        peer_address: "10.0.0.3:9849".into(),
        marker: 5,
    };
    let request = |operation| {
        wire::encode(&Request {
            within_ms: 2_500,
            operation: Some(operation),
        })
    };
    let commands = vec![Bytes::from_static(b"command"); 3];
    let membership = openraft::Membership::new(
        vec![[1, 2].into(), [1, 2, 3].into()],
        std::collections::BTreeMap::from([1, 2, 3].map(|id| (id, crate::types::Peer::default()))),
    )
    .expect("a membership of its own nodes");
    let entry = |index, payload| crate::types::Entry {
        log_id: crate::types::log_id(4, 1, index),
        payload,
    };
    let append: AppendEntriesRequest<Types> = AppendEntriesRequest {
        vote: crate::types::vote(4, 1, true),
        prev_log_id: Some(crate::types::log_id(3, 2, 9)),
        entries: vec![
            entry(10, openraft::EntryPayload::Blank),
            entry(
                11,
                openraft::EntryPayload::Normal(crate::types::Command(Bytes::from_static(b"command"))),
            ),
            entry(12, openraft::EntryPayload::Membership(membership.clone())),
        ],
        leader_commit: Some(crate::types::log_id(4, 1, 10)),
    };
    let stored = crate::types::StoredMembership::new(Some(crate::types::log_id(4, 1, 12)), membership);
    let chunk = SnapshotChunkMessage {
        vote: Some((&crate::types::vote(4, 1, true)).into()),
        transfer: 77,
        offset: 4_096,
        total: 8_192,
        bytes: Bytes::from_static(b"piece"),
        to_marker: 5,
    };
    let vote = VoteRequest::<Types>::new(crate::types::vote(5, 2, false), Some(crate::types::log_id(4, 1, 12)));
    let granted = VoteResponse::<Types>::new(crate::types::vote(5, 2, false), None, true);
    vec![
        (0, wire::encode(&AppendRequestMessage::from(&append))),
        (
            1,
            wire::encode(&AppendResponseMessage::from(Err(AppendError::<Types>::HigherVote(
                crate::types::vote(6, 3, false),
            )))),
        ),
        (2, wire::encode(&VoteRequestMessage::from(&vote))),
        (3, wire::encode(&VoteResponseMessage::from(granted))),
        (6, wire::encode(&chunk)),
        (8, request(Operation::Propose(Commands { commands, term: 4 }))),
        (8, request(Operation::AddMember(node.clone()))),
        (8, request(Operation::MoveMember(node.clone()))),
        (8, request(Operation::RemoveMember(MemberMessage { id: 2 }))),
        (
            8,
            request(Operation::Readmit(Readmit {
                node: Some(node),
                again: true,
                forwarded: true,
                known_level: 3,
                process: 6,
                knows_admission: true,
            })),
        ),
        (9, wire::encode(&Response::new([Outcome::Refused("no".into())]))),
        (
            9,
            wire::encode(&Response::new([Outcome::Hello(HelloResponse {
                founders_hash: 5,
                has_history: true,
                known_level: 3,
                cluster_id: Some(6),
                ..HelloResponse::default()
            })])),
        ),
        (10, wire::encode_membership(&stored)),
    ]
}

/// Calls of `caller` that would harm a group if its members served them: a term that ends all elections, a vote that
/// skips the wait for the old leader, a group that consists of the caller alone, and a snapshot that fills the disk.
pub fn harmful_calls(caller: MemberId) -> Vec<(Route, Bytes)> {
    let append = |term, entries| -> AppendEntriesRequest<Types> {
        AppendEntriesRequest {
            vote: crate::types::vote(term, caller.0, true),
            prev_log_id: None,
            entries,
            leader_commit: None,
        }
    };
    let alone = openraft::Membership::new(
        vec![[caller.0].into()],
        std::collections::BTreeMap::from([(caller.0, crate::types::Peer::default())]),
    );
    let alone = crate::types::Entry {
        log_id: crate::types::log_id(1_000, caller.0, 1_000),
        payload: openraft::EntryPayload::Membership(alone.expect("a membership of its own node")),
    };
    let mut vote = VoteRequest::<Types>::new(crate::types::vote(1_000, caller.0, false), None);
    vote.leadership_transfer_from = Some(crate::types::vote(999, caller.0, true));
    let chunk = SnapshotChunkMessage {
        vote: Some((&crate::types::vote(1_000, caller.0, true)).into()),
        transfer: 1,
        offset: 0,
        total: 320 << 20,
        bytes: vec![0; crate::protocol::network::CHUNK_BYTES].into(),
        to_marker: 0,
    };
    vec![
        (
            Route::RaftAppend,
            wire::encode(&AppendRequestMessage::from(&append(u64::MAX, Vec::new()))),
        ),
        (
            Route::RaftAppend,
            wire::encode(&AppendRequestMessage::from(&append(1_000, vec![alone]))),
        ),
        (Route::RaftVote, wire::encode(&VoteRequestMessage::from(&vote))),
        (Route::RaftSnapshot, wire::encode(&chunk)),
    ]
}
