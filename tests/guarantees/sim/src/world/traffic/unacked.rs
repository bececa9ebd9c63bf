//! Counts the UDP pushes that a subscriber has not acknowledged. The sender cannot tell a lost push from a lost ack, so both count.

use crate::facts::Run;
use std::collections::BTreeMap;

#[derive(Default)]
pub(in crate::world) struct UnackedPushes {
    by_sender_and_client: BTreeMap<(Run, usize), InARow>,
}

#[derive(Default)]
struct InARow {
    pushes: u32,
    last_token: u64,
}

impl UnackedPushes {
    /// Returns how many pushes in a row have no ack, including one that is on its way.
    pub(in crate::world) fn in_a_row(&self, from: Run, client: usize) -> u32 {
        let row = self.by_sender_and_client.get(&(from, client));
        row.map_or(0, |row| row.pushes)
    }

    pub(super) fn sent(&mut self, from: Run, client: usize, token: u64) {
        let row = self.by_sender_and_client.entry((from, client)).or_default();
        row.pushes += 1;
        row.last_token = token;
    }

    /// The late ack of an earlier push does not end the wait for the last one.
    pub(super) fn acked(&mut self, to: Run, client: usize, token: u64) {
        if let Some(row) = self.by_sender_and_client.get_mut(&(to, client))
            && row.last_token == token
        {
            row.pushes = 0;
        }
    }
}
