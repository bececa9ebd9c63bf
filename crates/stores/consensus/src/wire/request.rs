//! Requests to the leader, and the questions of a member that starts.

use crate::proto::ResultMessage;
pub(crate) use crate::proto::{
    Admission, CheckMembership, Claim, Commands, CommittedMessage, Hello, HelloResponse, LogEnd, MemberMessage,
    MembersMessage, Readmit, Request, Response, StateHash, request::Operation, result_message::Outcome,
};

impl Operation {
    pub(crate) fn asks_for_level(&self) -> bool {
        matches!(self, Operation::MoveMember(node) if node.id == 0)
    }
}

impl Response {
    pub(crate) fn new(outcomes: impl IntoIterator<Item = Outcome>) -> Self {
        let results = outcomes
            .into_iter()
            .map(|outcome| ResultMessage { outcome: Some(outcome) });
        Self {
            results: results.collect(),
        }
    }

    /// Returns `count` outcomes. If the response does not have that many, their outcome is unknown.
    pub(crate) fn into_outcomes(self, count: usize) -> Vec<Outcome> {
        if self.results.len() != count {
            return vec![Outcome::Unknown(()); count];
        }
        let outcomes = self.results.into_iter().map(|result| result.outcome);
        outcomes
            .map(|outcome| outcome.unwrap_or(Outcome::Unknown(())))
            .collect()
    }

    /// Returns the only outcome.
    pub(crate) fn into_outcome(self) -> Outcome {
        self.into_outcomes(1).pop().unwrap_or(Outcome::Unknown(()))
    }
}
