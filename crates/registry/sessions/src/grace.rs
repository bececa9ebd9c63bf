//! Keeps the clients of a node during a short fault, which costs them less than a move.

use muster_standing::Clients;
use std::time::Instant;

/// Delays the moving of clients by [`Clients::GRACE`].
#[derive(Default)]
pub struct Grace {
    /// Since when the standing of the node says that its clients must move.
    unready_since: Option<Instant>,
}

impl Grace {
    /// Returns what becomes of the clients now, if the standing of the node says `wanted`.
    pub fn clients(&mut self, wanted: Clients, now: Instant) -> Clients {
        if !wanted.must_move() {
            self.unready_since = None;
            return wanted;
        }
        let since = *self.unready_since.get_or_insert(now);
        if now < since + Clients::GRACE {
            Clients::Kept
        } else {
            wanted
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_runtime::Clock;
    use std::time::Duration;

    #[test]
    fn clients_must_move_only_after_three_seconds_of_one_fault() {
        let (start, mut grace) = (Clock::system().now(), Grace::default());
        for (ms, wanted, expected) in [
            (0, Clients::SentAway, Clients::Kept),
            (1_000, Clients::Invited, Clients::Invited),
            (2_000, Clients::SentAway, Clients::Kept),
            (4_999, Clients::Evicted, Clients::Kept),
            (5_000, Clients::Evicted, Clients::Evicted),
        ] {
            assert_eq!(
                grace.clients(wanted, start + Duration::from_millis(ms)),
                expected,
                "at {ms} ms"
            );
        }
    }
}
