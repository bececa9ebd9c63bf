//! Connections without a setup, in the order in which they may be closed to make room.

use muster_model::ConnectionId;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Time that a client has for its setup even if there is no room for others. A client needs up to five round trips, and two
/// packets may be lost. With less, many clients that connect at once would prevent each other from setting up.
const WAIT_MIN: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(crate) struct PendingSetups(Mutex<BTreeMap<ConnectionId, Instant>>);

impl PendingSetups {
    /// Adds a new connection. Ids increase, so the first entry waits longest.
    pub(crate) fn add(&self, id: ConnectionId, now: Instant) {
        self.0.lock().insert(id, now);
    }

    pub(crate) fn remove(&self, id: ConnectionId) {
        self.0.lock().remove(&id);
    }

    /// Removes and returns the longest waiting connection, if it has waited for at least [`WAIT_MIN`].
    pub(crate) fn take_longest(&self, now: Instant) -> Option<ConnectionId> {
        let mut pending = self.0.lock();
        let longest = pending.first_entry()?;
        let has_waited = now.saturating_duration_since(*longest.get()) >= WAIT_MIN;
        has_waited.then(|| longest.remove_entry().0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_runtime::Clock;

    #[test]
    fn the_longest_waiting_connection_is_taken_after_its_minimum_time() {
        let (pending, begin) = (PendingSetups::default(), Clock::manual(0).now());
        pending.add(ConnectionId(1), begin);
        pending.add(ConnectionId(2), begin);
        pending.add(ConnectionId(3), begin + Duration::from_secs(1));
        pending.remove(ConnectionId(1));
        assert_eq!(pending.take_longest(begin + WAIT_MIN / 2), None);
        assert_eq!(pending.take_longest(begin + WAIT_MIN), Some(ConnectionId(2)));
        assert_eq!(
            pending.take_longest(begin + WAIT_MIN),
            None,
            "the third connection came later"
        );
        assert_eq!(pending.take_longest(begin + 2 * WAIT_MIN), Some(ConnectionId(3)));
    }
}
