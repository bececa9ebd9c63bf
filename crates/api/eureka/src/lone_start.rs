//! What a node that has started alone does not tell Eureka's clients (G7). They replace their copies by its lists, but keep them after 503.
//!
//! A first fetch looks like that of a client with a copy. So all clients wait, but only until the providers have had time to come.

use crate::answer::Refusal;
use crate::calls::Request;
use crate::entry::Entry;
use crate::snapshot::Snapshot;
use std::time::Duration;

/// The usual duration of a lease, or three heartbeats. Any server would remove a provider that has not reached it for this time.
const PROVIDERS_COME_WITHIN: Duration = Duration::from_secs(90);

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

/// Refuses a list that would replace the copy of a client, while it may lack providers that are still on their way to this node.
pub(crate) fn check_complete(request: &Request<'_>) -> Result<(), Refusal> {
    let (isolation, now) = (request.naming.membership().isolation(), request.context.received);
    match isolation.is_alone_since_start() && isolation.has_opened_within(PROVIDERS_COME_WITHIN, now) {
        true => Err(Refusal::NotKnownYet),
        false => Ok(()),
    }
}
