//! What a node that has started alone does not tell Eureka's clients (G7). They replace their copies by its lists, but keep them after 503.
//!
//! A client without a copy still gets all that the node knows, so that applications can start.

use crate::answer::Refusal;
use crate::calls::Request;
use crate::entry::Entry;
use crate::snapshot::Snapshot;

/// Refuses a list that would be empty only because this node has never heard of an instance that `is_meant`.
pub(crate) fn check_known(
    request: &Request<'_>,
    snapshot: &Snapshot,
    is_meant: impl Fn(&Entry) -> bool,
) -> Result<(), Refusal> {
    if !request.naming.membership().isolation().is_alone_since_start() {
        return Ok(());
    }
    let mut listed_or_removed = snapshot.entries().chain(snapshot.changes.iter());
    match listed_or_removed.any(|entry| is_meant(entry)) {
        true => Ok(()),
        false => Err(Refusal::NotKnownYet),
    }
}

/// Whether the copy of a client is probably newer than the lists of this node. A delta would then make the client fetch them all.
pub(crate) fn has_only_its_file(request: &Request<'_>) -> bool {
    let isolation = request.naming.membership().isolation();
    isolation.is_alone_since_start() && isolation.awaits_providers(request.context.received)
}
