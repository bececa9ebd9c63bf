//! Entries of the log, votes and memberships, as they are stored and sent.

use super::codec::{DecodeError, decode, encode};
pub(crate) use crate::proto::{LogIdMessage, NodeMessage, VoteMessage};
use crate::proto::{MembershipMessage, VotersMessage};
use crate::types::{self, Command, Entry, LogId, Membership, Peer, StoredMembership, Vote};
use bytes::Bytes;
use muster_model::Member;
use muster_storage::{LogEntry, Position};
use openraft::EntryPayload;
use std::collections::{BTreeMap, BTreeSet};

/// Kinds of payloads, on the disk and between members.
const TAG_BLANK: u8 = 0;
const TAG_COMMAND: u8 = 1;
const TAG_MEMBERSHIP: u8 = 2;

impl From<&LogId> for LogIdMessage {
    fn from(id: &LogId) -> Self {
        Self {
            term: id.leader_id.term,
            leader: id.leader_id.node_id,
            index: id.index,
        }
    }
}

impl From<LogIdMessage> for LogId {
    fn from(id: LogIdMessage) -> Self {
        types::log_id(id.term, id.leader, id.index)
    }
}

impl From<&Vote> for VoteMessage {
    fn from(vote: &Vote) -> Self {
        Self {
            term: vote.leader_id.term,
            leader: vote.leader_id.node_id,
            committed: vote.committed,
        }
    }
}

impl From<VoteMessage> for Vote {
    fn from(vote: VoteMessage) -> Self {
        types::vote(vote.term, vote.leader, vote.committed)
    }
}

impl From<&Member> for NodeMessage {
    fn from(member: &Member) -> Self {
        Self {
            id: member.id.0,
            client_address: member.client_address.clone(),
            peer_address: member.peer_address.clone(),
            marker: 0,
        }
    }
}

impl From<&NodeMessage> for Peer {
    fn from(node: &NodeMessage) -> Self {
        Self {
            client_address: node.client_address.clone(),
            peer_address: node.peer_address.clone(),
            marker: node.marker,
        }
    }
}

/// Converts a log id to the position that storage uses.
pub(crate) fn position(id: &LogId) -> Position {
    Position {
        term: id.leader_id.term,
        leader: id.leader_id.node_id,
        index: id.index,
    }
}

pub(crate) fn log_id(position: Position) -> LogId {
    types::log_id(position.term, position.leader, position.index)
}

fn membership_message(set_by: Option<&LogId>, membership: &Membership) -> MembershipMessage {
    MembershipMessage {
        set_by: set_by.map(Into::into),
        voters: membership
            .get_joint_config()
            .iter()
            .map(|ids| VotersMessage {
                ids: ids.iter().copied().collect(),
            })
            .collect(),
        nodes: membership
            .nodes()
            .map(|(id, peer)| NodeMessage {
                marker: peer.marker,
                ..NodeMessage::from(&peer.member(*id))
            })
            .collect(),
    }
}

impl TryFrom<MembershipMessage> for StoredMembership {
    type Error = DecodeError;

    fn try_from(message: MembershipMessage) -> Result<Self, DecodeError> {
        let voters: Vec<BTreeSet<u64>> = message
            .voters
            .into_iter()
            .map(|set| set.ids.into_iter().collect())
            .collect();
        let nodes: BTreeMap<u64, Peer> = message.nodes.iter().map(|node| (node.id, node.into())).collect();
        let membership = if voters.is_empty() && nodes.is_empty() {
            Membership::default()
        } else {
            Membership::new(voters, nodes).map_err(|error| DecodeError(error.to_string()))?
        };
        Ok(StoredMembership::new(message.set_by.map(Into::into), membership))
    }
}

pub(crate) fn encode_membership(stored: &StoredMembership) -> Bytes {
    encode(&membership_message(stored.log_id().as_ref(), stored.membership()))
}

/// Decodes a membership. Empty bytes are the empty membership.
pub(crate) fn decode_membership(bytes: Bytes) -> Result<StoredMembership, DecodeError> {
    decode::<MembershipMessage>(bytes)?.try_into()
}

/// Converts an entry of openraft to one of the log.
pub(crate) fn encode_entry(entry: &Entry) -> LogEntry {
    let (tag, payload) = match &entry.payload {
        EntryPayload::Blank => (TAG_BLANK, Bytes::new()),
        EntryPayload::Normal(Command(bytes)) => (TAG_COMMAND, bytes.clone()),
        EntryPayload::Membership(membership) => (TAG_MEMBERSHIP, encode(&membership_message(None, membership))),
    };
    LogEntry {
        position: position(&entry.log_id),
        tag,
        payload,
    }
}

/// Converts an entry of the log to one of openraft.
pub(crate) fn decode_entry(entry: LogEntry) -> Result<Entry, DecodeError> {
    let payload = match entry.tag {
        TAG_BLANK => EntryPayload::Blank,
        TAG_COMMAND => EntryPayload::Normal(Command(entry.payload)),
        TAG_MEMBERSHIP => EntryPayload::Membership(decode_membership(entry.payload)?.membership().clone()),
        other => {
            return Err(DecodeError(format!(
                "entry {} has the unknown kind {other}",
                entry.position.index
            )));
        }
    };
    Ok(Entry {
        log_id: log_id(entry.position),
        payload,
    })
}

/// Copies a payload out of the message that it arrived in.
///
/// A decoded payload is a slice of its message and keeps the whole message in memory. The cache of the log keeps
/// payloads for a long time: without the copy it used three times the memory that it counts.
pub(crate) fn own_copy(payload: &Bytes) -> Bytes {
    Bytes::copy_from_slice(payload)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_membership_opens_with_and_without_the_marker_of_its_member() {
        let of_0_6_0 = &b"\x12\x03\x0a\x01\x02\x1a\x08\x08\x02\x12\x01c\x1a\x01p"[..];
        let of_0_7_0 = &b"\x12\x03\x0a\x01\x02\x1a\x12\x08\x02\x12\x01c\x1a\x01p\xd1\x05\x09\0\0\0\0\0\0\0"[..];
        for (bytes, marker) in [(of_0_6_0, 0), (of_0_7_0, 9)] {
            let stored = decode_membership(Bytes::from_static(bytes)).unwrap();
            let peer = stored.membership().get_node(&2).unwrap();
            assert_eq!((&*peer.peer_address, peer.marker), ("p", marker));
            assert_eq!(encode_membership(&stored), bytes);
        }
    }
}
