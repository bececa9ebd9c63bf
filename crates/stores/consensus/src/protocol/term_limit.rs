//! Refuses terms that are too far ahead of the term of this member.
//!
//! A member adopts every higher term that it receives. Without a limit, one message with term 2^64-1 would end all
//! elections for ever, because no candidate could use a higher term.

use muster_storage::RaftLog;
use std::sync::Arc;

/// Largest difference between a received term and the own one. A term needs an election that a majority supports. With
/// one election per second, a member would have to be down for 194 days to fall behind by this much.
const TERM_LEAD_MAX: u64 = 1 << 24;

#[derive(Clone)]
pub(crate) struct TermLimit {
    log: Arc<RaftLog>,
}

#[derive(Debug, thiserror::Error)]
#[error("term {term} is too far ahead of this member, which is in term {local}")]
pub(crate) struct TermTooHigh {
    term: u64,
    local: u64,
}

impl TermLimit {
    pub(crate) fn new(log: Arc<RaftLog>) -> Self {
        Self { log }
    }

    /// # Errors
    /// The term is too far ahead.
    pub(crate) fn check(&self, term: u64) -> Result<(), TermTooHigh> {
        let local = self.log.state().vote.map_or(0, |vote| vote.term);
        if term > local.saturating_add(TERM_LEAD_MAX) {
            return Err(TermTooHigh { term, local });
        }
        Ok(())
    }
}
