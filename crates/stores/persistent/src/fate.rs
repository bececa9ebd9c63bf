//! What a state shows about a command whose proposer has got no answer. `retry` acts on it.

use crate::command::RequestId;
use crate::outcome::Response;
use crate::window::{CAPACITY, Window};

/// What has become of a command.
#[derive(PartialEq, Eq, Debug)]
pub(crate) enum Fate {
    Applied(Response),
    /// It is not in the log, and never will be.
    Lost,
    /// It may still be applied.
    Open,
    /// If it was applied, its answer may be forgotten.
    Unknown,
}

/// Returns the fate of command `id` in a state whose last entry has `applied_term`. The state had `answers_before` answers before
/// the command was sent. `term` is [`muster_consensus::FailedProposal::term`].
pub(crate) fn fate(window: &Window, applied_term: u64, id: RequestId, answers_before: u64, term: Option<u64>) -> Fate {
    match window.find(id) {
        Some((index, outcome)) => Fate::Applied(Response::Done { index, outcome }),
        None if window.next().saturating_sub(answers_before) > CAPACITY => Fate::Unknown,
        None if term.is_some_and(|term| applied_term > term) => Fate::Lost,
        None => Fate::Open,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first two releases write a command that arrives late in whatever term they lead.
    #[test]
    fn a_command_is_lost_only_after_the_term_that_its_leader_has_promised() {
        let in_term = |applied, promised| fate(&Window::default(), applied, RequestId::default(), 0, promised);
        assert_eq!(in_term(5, Some(5)), Fate::Open);
        assert_eq!(in_term(6, Some(5)), Fate::Lost);
        assert_eq!(in_term(6, None), Fate::Open);
    }
}
