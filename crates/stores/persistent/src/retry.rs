//! What a write does when it gets no answer.
//!
//! The state remembers only the latest answers (`window`), and any number of other commands can come between two copies of a
//! command. So a command is repeated only when it is certain that no copy is in the log, and that none will ever be. A leader
//! writes a command only in the term that it was sent for. When this member has applied an entry of a later term, it has seen
//! every entry of that term. Until then it looks for the answer in its own state.

use crate::command::Command;
use crate::fate::Fate;
use crate::outcome::Response;
use crate::{Persistent, Rejection, WriteError};
use muster_consensus::{FailedProposal, ProposeError};
use std::time::{Duration, Instant};

/// Pause between two looks at the state. At 100,000 writes a second, an answer is remembered for 160 ms.
const LOOK_EVERY: Duration = Duration::from_millis(20);

impl Persistent {
    /// Proposes a command until there is an answer or the deadline has passed. The log gets it at most once.
    pub(crate) async fn propose(&self, command: &Command, deadline: Instant) -> Result<Response, WriteError> {
        let (proposer, store) = (self.proposer()?, self.store());
        let clock = store.hybrid().clock();
        let (bytes, start) = (command.encode(), clock.now());
        loop {
            let answers_before = store.answers();
            let term = match proposer.propose(bytes.clone(), deadline).await {
                Ok(committed) => return decode(&committed.response),
                Err(FailedProposal {
                    error: ProposeError::OutcomeUnknown { .. },
                    term,
                }) => term,
                Err(failed) => return Err(failed.error.into()),
            };
            loop {
                let has_time = clock.now() + 2 * LOOK_EVERY < deadline;
                if has_time {
                    tokio::time::sleep(LOOK_EVERY).await;
                }
                match store.fate(command.id, answers_before, term) {
                    Fate::Applied(response) => return Ok(response),
                    Fate::Lost if has_time => break,
                    Fate::Open if has_time => {}
                    _ => {
                        let waited = clock.now() - start;
                        return Err(ProposeError::OutcomeUnknown { waited }.into());
                    }
                }
            }
        }
    }
}

fn decode(response: &[u8]) -> Result<Response, WriteError> {
    let invalid = |error| Rejection::UnknownCommand(format!("the answer cannot be decoded: {error}")).into();
    Response::decode(response).map_err(invalid)
}
