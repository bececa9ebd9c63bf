//! When a node that is cut off asks a client to try another node.
//!
//! A node without a majority cannot know whether the other members run, but its clients can find out. So the node asks them to try,
//! and serves those that come back. It asks in *rounds*, with a growing pause for each client:
//!
//! ```text
//! a client is seen ──► round ──pause──► round ──longer pause──► round ── …
//!        ▲                                                          │
//!        └──────────── the client has stayed away ◄─────────────────┘
//! ```
//!
//! Clients have no identity across connections, so the caller describes a client by what it sends each time. Clients with one
//! description share their rounds.
//!
//! The time is an argument.

use muster_runtime::{Permit, Quota, SourceShare};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::hash::{BuildHasher, Hash, RandomState};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Limit on the clients that are remembered. Further ones are served and not asked, because their return would not be recognized.
const CLIENTS_MAX: usize = 200_000;

/// A client that was not seen for this time has used another node. It is forgotten, so its pauses begin again.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(45);

const PAUSE_FIRST: Duration = Duration::from_secs(4);

/// So short that a client finds a majority within 30 s, whenever one appears.
const PAUSE_MAX: Duration = Duration::from_secs(20);

/// Returns the pause after so many rounds.
fn pause(rounds: u32) -> Duration {
    let factor = 2_u32.saturating_pow(rounds.saturating_sub(1));
    PAUSE_FIRST.saturating_mul(factor).min(PAUSE_MAX)
}

/// Where a client stands in its rounds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Turn {
    /// A round begins now.
    Begins,
    /// The last round has begun at this time.
    Since(Instant),
    /// There is no room to remember the client.
    Never,
}

/// The rounds of the clients of one listener.
pub struct Rounds {
    room: Arc<Quota>,
    hasher: RandomState,
    table: Mutex<Table>,
}

#[derive(Default)]
struct Table {
    /// By the hash of the description.
    clients: HashMap<u64, Client>,
    swept: Option<Instant>,
}

struct Client {
    seen: Instant,
    last_round: Instant,
    rounds: u32,
    _room: Permit,
}

impl Client {
    fn is_forgotten(&self, now: Instant) -> bool {
        now >= self.seen + FORGOTTEN_AFTER
    }

    fn turn(&mut self, now: Instant) -> Turn {
        let was_away = self.is_forgotten(now);
        let is_pause_over = now >= self.last_round + pause(self.rounds);
        self.seen = now;
        if !was_away && !is_pause_over {
            return Turn::Since(self.last_round);
        }
        self.rounds = if was_away { 1 } else { self.rounds.saturating_add(1) };
        self.last_round = now;
        Turn::Begins
    }
}

impl Rounds {
    pub fn new(share: &SourceShare) -> Self {
        Self::with_room(CLIENTS_MAX, share)
    }

    fn with_room(clients_max: usize, share: &SourceShare) -> Self {
        Self {
            room: Quota::new(clients_max, share),
            hasher: RandomState::new(),
            table: Mutex::default(),
        }
    }

    /// Notes that the client at `source` with this description is here, and begins its next round if that is due.
    pub fn turn(&self, source: IpAddr, description: impl Hash, now: Instant) -> Turn {
        let key = self.hasher.hash_one((source, description));
        let mut table = self.table.lock();
        if let Some(client) = table.clients.get_mut(&key) {
            return client.turn(now);
        }
        if table.swept.is_none_or(|swept| now >= swept + FORGOTTEN_AFTER) {
            table.clients.retain(|_, client| !client.is_forgotten(now));
            table.swept = Some(now);
        }
        let Ok(room) = self.room.take(source, 1) else {
            return Turn::Never;
        };
        let client = Client {
            seen: now,
            last_round: now,
            rounds: 1,
            _room: room,
        };
        table.clients.insert(key, client);
        Turn::Begins
    }

    /// Forgets all clients, because the node has a majority.
    pub fn clear(&self) {
        *self.table.lock() = Table::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_runtime::Clock;

    const SOURCE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

    /// Returns the seconds at which rounds begin for a client that is seen at `seconds`.
    fn beginnings(seconds: impl IntoIterator<Item = u64>) -> Vec<u64> {
        let (rounds, start) = (Rounds::new(&SourceShare::default()), Clock::system().now());
        let begins = |second: &u64| {
            let turn = rounds.turn(SOURCE, "client", start + Duration::from_secs(*second));
            turn == Turn::Begins
        };
        seconds.into_iter().filter(begins).collect()
    }

    #[test]
    fn a_client_that_comes_back_is_asked_after_growing_pauses() {
        assert_eq!(beginnings(0..70), [0, 4, 12, 28, 48, 68]);
    }

    #[test]
    fn the_pauses_begin_again_for_a_client_that_has_used_another_node() {
        assert_eq!(beginnings((0..15).chain(60..75)), [0, 4, 12, 60, 64, 72]);
    }

    #[test]
    fn a_full_table_asks_no_further_client_until_others_are_forgotten() {
        let (rounds, start) = (Rounds::with_room(2, &SourceShare::default()), Clock::system().now());
        let turn = |client, second| {
            let now = start + Duration::from_secs(second);
            rounds.turn(SOURCE, client, now)
        };
        assert_eq!([turn(1, 0), turn(2, 0)], [Turn::Begins, Turn::Begins]);
        assert_eq!([turn(3, 1), turn(1, 1)], [Turn::Never, Turn::Since(start)]);
        assert_eq!(turn(3, 45), Turn::Begins);
        rounds.clear();
        assert_eq!(turn(3, 46), Turn::Begins);
    }
}
