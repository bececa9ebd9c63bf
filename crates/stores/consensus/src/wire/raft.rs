//! The messages of the Raft protocol.

use super::codec::{DecodeError, missing};
use super::log::{decode_entry, encode_entry, own_copy, position};
use crate::disk_space::Free;
use crate::proto::{AppendOutcome, ConflictHintMessage, EntryMessage};
pub(crate) use crate::proto::{
    AppendRequestMessage, AppendResponseMessage, SnapshotChunkMessage, SnapshotResponseMessage, TransferRequestMessage,
    TransferResponseMessage, VoteRequestMessage, VoteResponseMessage,
};
use crate::types::{LogId, Types, Vote};
use muster_storage::LogEntry;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, ConflictHint, TransferLeaderError, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};

impl From<&AppendEntriesRequest<Types>> for AppendRequestMessage {
    fn from(request: &AppendEntriesRequest<Types>) -> Self {
        Self {
            vote: Some((&request.vote).into()),
            previous: request.prev_log_id.as_ref().map(Into::into),
            entries: request
                .entries
                .iter()
                .map(|entry| {
                    let LogEntry { tag, payload, .. } = encode_entry(entry);
                    EntryMessage {
                        id: Some((&entry.log_id).into()),
                        tag: tag.into(),
                        payload,
                    }
                })
                .collect(),
            committed: request.leader_commit.as_ref().map(Into::into),
            cluster_level: 0,
            to_marker: 0,
        }
    }
}

impl TryFrom<AppendRequestMessage> for AppendEntriesRequest<Types> {
    type Error = DecodeError;

    fn try_from(message: AppendRequestMessage) -> Result<Self, DecodeError> {
        let entries = message.entries.into_iter().map(|entry| {
            let id: LogId = entry.id.ok_or_else(|| missing("entry id"))?.into();
            let tag = u8::try_from(entry.tag).map_err(|error| DecodeError(error.to_string()))?;
            decode_entry(LogEntry {
                position: position(&id),
                tag,
                payload: own_copy(&entry.payload),
            })
        });
        let request = Self {
            vote: message.vote.ok_or_else(|| missing("vote"))?.into(),
            prev_log_id: message.previous.map(Into::into),
            entries: entries.collect::<Result<_, _>>()?,
            leader_commit: message.committed.map(Into::into),
        };
        check_entries(&request)?;
        Ok(request)
    }
}

/// Checks what holds for every valid request. An entry with a later term would make its log win all later elections,
/// and a gap would stop the member when it writes its log.
fn check_entries(request: &AppendEntriesRequest<Types>) -> Result<(), DecodeError> {
    let mut next = request
        .prev_log_id
        .as_ref()
        .map_or(Some(0), |id| id.index.checked_add(1));
    for entry in &request.entries {
        if next != Some(entry.log_id.index) {
            return Err(DecodeError(format!(
                "entry {} does not follow the previous one",
                entry.log_id.index
            )));
        }
        next = entry.log_id.index.checked_add(1);
    }
    let ids = request.entries.iter().map(|entry| &entry.log_id);
    let ids = ids.chain(&request.prev_log_id).chain(&request.leader_commit);
    check_terms(&request.vote, ids)
}

fn check_terms<'a>(vote: &Vote, ids: impl IntoIterator<Item = &'a LogId>) -> Result<(), DecodeError> {
    if ids.into_iter().any(|id| id.leader_id.term > vote.leader_id.term) {
        return Err(DecodeError("an entry has a later term than the vote".into()));
    }
    Ok(())
}

impl From<AppendResult<Types>> for AppendResponseMessage {
    fn from(result: AppendResult<Types>) -> Self {
        let mut message = Self::default();
        match result {
            // A follower accepts all entries of a request, or none.
            Ok(_) => message.set_outcome(AppendOutcome::Success),
            Err(AppendError::Conflict { hint, .. }) => {
                message.set_outcome(AppendOutcome::Conflict);
                message.hint = hint.map(|hint| ConflictHintMessage {
                    ids: hint.log_ids.iter().map(Into::into).collect(),
                });
            }
            Err(AppendError::HigherVote(vote)) => {
                message.set_outcome(AppendOutcome::HigherVote);
                message.vote = Some((&vote).into());
            }
        }
        message
    }
}

impl AppendResponseMessage {
    pub(crate) fn free_space(&self) -> Free {
        match (self.disk_is_critical, self.disk_is_low) {
            (true, _) => Free::Critical,
            (false, true) => Free::Low,
            (false, false) => Free::Enough,
        }
    }

    /// Returns the result of `request`. Its positions come from the request, so a follower cannot confirm more than it was sent.
    pub(crate) fn into_result(self, request: &AppendEntriesRequest<Types>) -> Result<AppendResult<Types>, DecodeError> {
        let last_sent = request.entries.last().map(|entry| entry.log_id);
        let result = match self.outcome() {
            AppendOutcome::Success => Ok(last_sent.or(request.prev_log_id)),
            AppendOutcome::Conflict => Err(AppendError::Conflict {
                log_id: request.prev_log_id.ok_or_else(|| missing("entry of the conflict"))?,
                hint: self.hint.map(conflict_hint).transpose()?,
            }),
            AppendOutcome::HigherVote => Err(AppendError::HigherVote(
                self.vote.ok_or_else(|| missing("vote"))?.into(),
            )),
            AppendOutcome::Unknown => return Err(DecodeError("unknown response to an append".into())),
        };
        Ok(result)
    }
}

fn conflict_hint(message: ConflictHintMessage) -> Result<ConflictHint<Types>, DecodeError> {
    let ids: Vec<LogId> = message.ids.into_iter().map(Into::into).collect();
    // openraft computes the index after the last one.
    if !ids.is_sorted_by_key(|id| id.index) || ids.last().is_some_and(|id| id.index == u64::MAX) {
        return Err(DecodeError("the hint of a conflict describes no log".into()));
    }
    Ok(ConflictHint::new(ids))
}

impl From<&VoteRequest<Types>> for VoteRequestMessage {
    fn from(request: &VoteRequest<Types>) -> Self {
        Self {
            vote: Some((&request.vote).into()),
            last: request.last_log_id.as_ref().map(Into::into),
            leadership_transfer: request.leadership_transfer_from.is_some(),
            is_relayed: false,
            to_marker: 0,
        }
    }
}

impl VoteRequestMessage {
    /// Returns the request for a voter whose vote is `own`.
    ///
    /// The message does not name the leader that has handed over. A successor campaigns in the term after that leader's, so a
    /// delayed request does not end the lease of a leader of another term.
    pub(crate) fn into_request(self, own: Vote) -> Result<VoteRequest<Types>, DecodeError> {
        let vote = self.vote.ok_or_else(|| missing("vote"))?.into();
        let mut request = VoteRequest::<Types>::new(vote, self.last.map(Into::into));
        check_terms(&request.vote, &request.last_log_id)?;
        let is_next_term = own.leader_id.term.checked_add(1) == Some(request.vote.leader_id.term);
        request.leadership_transfer_from = (self.leadership_transfer && is_next_term).then_some(own);
        Ok(request)
    }
}

impl From<VoteResponse<Types>> for VoteResponseMessage {
    fn from(response: VoteResponse<Types>) -> Self {
        Self {
            vote: Some((&response.vote).into()),
            granted: response.vote_granted,
            last: response.last_log_id.as_ref().map(Into::into),
        }
    }
}

impl TryFrom<VoteResponseMessage> for VoteResponse<Types> {
    type Error = DecodeError;

    fn try_from(message: VoteResponseMessage) -> Result<Self, DecodeError> {
        let vote: Vote = message.vote.ok_or_else(|| missing("vote"))?.into();
        Ok(VoteResponse::new(vote, message.last.map(Into::into), message.granted))
    }
}

impl From<&TransferLeaderRequest<Types>> for TransferRequestMessage {
    fn from(request: &TransferLeaderRequest<Types>) -> Self {
        Self {
            from: Some(request.from_leader().into()),
            to: *request.to_node_id(),
            last: request.last_log_id().map(Into::into),
        }
    }
}

impl TryFrom<TransferRequestMessage> for TransferLeaderRequest<Types> {
    type Error = DecodeError;

    fn try_from(message: TransferRequestMessage) -> Result<Self, DecodeError> {
        let from = message.from.ok_or_else(|| missing("vote"))?.into();
        Ok(Self::new(from, message.to, message.last.map(Into::into)))
    }
}

impl From<TransferLeaderResponse<Types>> for TransferResponseMessage {
    fn from(response: TransferLeaderResponse<Types>) -> Self {
        match response {
            Ok(()) => Self::default(),
            Err(TransferLeaderError::VoteChanged { expected, actual }) => Self {
                expected_vote: Some((&expected).into()),
                actual_vote: Some((&actual).into()),
                ..Self::default()
            },
            Err(TransferLeaderError::LogNotFlushed { expected, actual }) => Self {
                log_not_flushed: true,
                expected_log: expected.as_ref().map(Into::into),
                actual_log: actual.as_ref().map(Into::into),
                ..Self::default()
            },
        }
    }
}

impl From<TransferResponseMessage> for TransferLeaderResponse<Types> {
    fn from(message: TransferResponseMessage) -> Self {
        match (message.expected_vote, message.actual_vote) {
            (Some(expected), Some(actual)) => Err(TransferLeaderError::VoteChanged {
                expected: expected.into(),
                actual: actual.into(),
            }),
            _ if message.log_not_flushed => Err(TransferLeaderError::LogNotFlushed {
                expected: message.expected_log.map(Into::into),
                actual: message.actual_log.map(Into::into),
            }),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::codec::{decode, encode};
    use super::*;
    use crate::types::{self, Command, Entry, Membership, Peer};
    use bytes::Bytes;
    use openraft::EntryPayload;
    use std::collections::{BTreeMap, BTreeSet};

    #[test]
    fn an_encoded_append_decodes_to_the_same_request() {
        let nodes = [(1, Peer::default()), (2, Peer::default())];
        let membership = Membership::new(vec![BTreeSet::from([1])], BTreeMap::from(nodes)).unwrap();
        let payloads = [
            EntryPayload::Blank,
            EntryPayload::Normal(Command(Bytes::from_static(b"command"))),
            EntryPayload::Membership(membership),
        ];
        let entries = payloads.into_iter().zip(5..).map(|(payload, index)| Entry {
            log_id: types::log_id(3, 1, index),
            payload,
        });
        let request = AppendEntriesRequest::<Types> {
            vote: types::vote(3, 1, true),
            prev_log_id: Some(types::log_id(2, 2, 4)),
            entries: entries.collect(),
            leader_commit: Some(types::log_id(2, 2, 4)),
        };
        let bytes = encode(&AppendRequestMessage::from(&request));
        let back: AppendEntriesRequest<Types> = decode::<AppendRequestMessage>(bytes).unwrap().try_into().unwrap();
        assert_eq!(format!("{back:?}"), format!("{request:?}"));
    }

    #[test]
    fn decoded_entries_do_not_keep_their_message_in_memory() {
        let entry = Entry {
            log_id: types::log_id(3, 1, 0),
            payload: EntryPayload::Normal(Command(Bytes::from_static(b"command"))),
        };
        let request = AppendEntriesRequest::<Types> {
            vote: types::vote(3, 1, true),
            prev_log_id: None,
            entries: vec![entry],
            leader_commit: None,
        };
        let body = encode(&AppendRequestMessage::from(&request));
        let decoded = decode::<AppendRequestMessage>(body.clone()).unwrap();
        let kept: AppendEntriesRequest<Types> = decoded.try_into().unwrap();
        assert!(body.is_unique(), "the entries keep the whole message in memory");
        assert_eq!(kept.entries.len(), 1);
    }

    fn heartbeat(previous: Option<LogId>) -> AppendEntriesRequest<Types> {
        AppendEntriesRequest {
            vote: types::vote(3, 1, true),
            prev_log_id: previous,
            entries: Vec::new(),
            leader_commit: None,
        }
    }

    fn conflict(hinted: Option<&[u64]>) -> AppendResult<Types> {
        let ids = hinted.map(|indexes| indexes.iter().map(|index| types::log_id(1, 2, *index)).collect());
        Err(AppendError::Conflict {
            log_id: types::log_id(1, 2, 9),
            hint: ids.map(ConflictHint::new),
        })
    }

    #[test]
    fn every_append_response_decodes_to_the_same_response() {
        let request = heartbeat(Some(types::log_id(1, 2, 9)));
        for answer in [
            Ok(request.prev_log_id),
            conflict(None),
            conflict(Some(&[])),
            conflict(Some(&[3, 5])),
            Err(AppendError::HigherVote(types::vote(9, 2, false))),
        ] {
            let bytes = encode(&AppendResponseMessage::from(answer.clone()));
            let back = decode::<AppendResponseMessage>(bytes).unwrap().into_result(&request);
            assert_eq!(back.unwrap(), answer);
        }
    }

    #[test]
    fn a_conflict_that_no_log_can_have_is_refused() {
        let is_refused = |answer, previous| {
            AppendResponseMessage::from(answer)
                .into_result(&heartbeat(previous))
                .is_err()
        };
        let previous = Some(types::log_id(1, 2, 9));
        assert!(is_refused(conflict(None), None));
        assert!(is_refused(conflict(Some(&[5, 3])), previous));
        assert!(is_refused(conflict(Some(&[u64::MAX])), previous));
    }

    #[test]
    fn a_transfer_ends_only_the_lease_of_the_leader_of_the_previous_term() {
        let ends_lease = |leadership_transfer, own_term| {
            let message = VoteRequestMessage {
                vote: Some((&types::vote(5, 2, false)).into()),
                leadership_transfer,
                ..VoteRequestMessage::default()
            };
            let own = types::vote(own_term, 1, true);
            message.into_request(own).unwrap().leadership_transfer_from == Some(own)
        };
        assert!(ends_lease(true, 4));
        assert!(!ends_lease(true, 5));
        assert!(!ends_lease(false, 4));
    }

    #[test]
    fn appends_with_a_gap_or_a_later_term_are_refused() {
        let request = |ids: [(u64, u64); 2]| {
            let entries = ids.map(|(term, index)| Entry {
                log_id: types::log_id(term, 1, index),
                payload: EntryPayload::Blank,
            });
            let request = AppendEntriesRequest::<Types> {
                vote: types::vote(3, 1, true),
                prev_log_id: Some(types::log_id(2, 2, 4)),
                entries: entries.into(),
                leader_commit: None,
            };
            AppendEntriesRequest::try_from(AppendRequestMessage::from(&request))
        };
        assert!(request([(3, 5), (3, 6)]).is_ok());
        assert!(request([(3, 5), (3, 7)]).is_err());
        assert!(request([(3, 6), (3, 7)]).is_err());
        assert!(request([(3, 5), (4, 6)]).is_err());
    }

    #[test]
    fn a_message_without_a_vote_is_refused() {
        assert!(AppendEntriesRequest::try_from(AppendRequestMessage::default()).is_err());
        assert!(AppendResponseMessage::default().into_result(&heartbeat(None)).is_err());
        assert!(
            VoteRequestMessage::default()
                .into_request(types::vote(1, 1, true))
                .is_err()
        );
        assert!(VoteResponse::try_from(VoteResponseMessage::default()).is_err());
    }
}
