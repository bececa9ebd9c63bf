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

/// How often one kind of client is asked.
#[derive(Clone, Copy, Debug)]
pub struct Pace {
    /// The time from the beginning of the first round to the second round.
    pub pause_first: Duration,
    /// So many pauses have that length. Each later one is twice as long as the one before.
    pub short_pauses: u32,
    pub pause_max: Duration,
    /// A client that was not seen for this time has used another node. It is forgotten, so its pauses begin again.
    pub forgotten_after: Duration,
}

impl Pace {
    /// For clients that lose nothing by a vain search. They find a majority within 30 s, whenever one appears.
    pub const QUICK: Self = Self {
        pause_first: Duration::from_secs(4),
        // Behind a Service of Kubernetes, one of three attempts leads back to this node.
        short_pauses: 4,
        pause_max: Duration::from_secs(20),
        forgotten_after: Duration::from_secs(45),
    };

    fn pause_after(&self, round: u32) -> Duration {
        let factor = 2_u32.saturating_pow(round.saturating_sub(self.short_pauses));
        self.pause_first.saturating_mul(factor).min(self.pause_max)
    }
}

/// The latest round of a client.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Round {
    /// Counts from 1.
    pub number: u32,
    pub began: Instant,
    /// How often the client was seen in this round. The visit that begins the round is the first.
    pub visits: u32,
}

impl Round {
    fn begin(number: u32, now: Instant) -> Self {
        Self {
            number,
            began: now,
            visits: 1,
        }
    }
}

/// The rounds of all clients of one kind.
pub struct Rounds {
    pace: Pace,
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
    round: Round,
    _room: Permit,
}

impl Client {
    fn is_forgotten(&self, pace: &Pace, now: Instant) -> bool {
        now >= self.seen + pace.forgotten_after
    }

    fn visit(&mut self, pace: &Pace, now: Instant) -> Round {
        let is_pause_over = now >= self.round.began + pace.pause_after(self.round.number);
        if self.is_forgotten(pace, now) {
            self.round = Round::begin(1, now);
        } else if is_pause_over {
            self.round = Round::begin(self.round.number.saturating_add(1), now);
        } else {
            self.round.visits = self.round.visits.saturating_add(1);
        }
        self.seen = now;
        self.round
    }
}

impl Rounds {
    pub fn new(pace: Pace, share: &SourceShare) -> Self {
        Self::with_room(CLIENTS_MAX, pace, share)
    }

    fn with_room(clients_max: usize, pace: Pace, share: &SourceShare) -> Self {
        Self {
            pace,
            room: Quota::new(clients_max, share),
            hasher: RandomState::new(),
            table: Mutex::default(),
        }
    }

    /// Notes that the client at `source` with this description is here, and begins its next round if that is due. Returns `None` if
    /// there is no room to remember the client.
    pub fn visit(&self, source: IpAddr, description: impl Hash, now: Instant) -> Option<Round> {
        let key = self.hasher.hash_one((source, description));
        let mut table = self.table.lock();
        if let Some(client) = table.clients.get_mut(&key) {
            return Some(client.visit(&self.pace, now));
        }
        if table.swept.is_none_or(|swept| now >= swept + self.pace.forgotten_after) {
            table.clients.retain(|_, client| !client.is_forgotten(&self.pace, now));
            table.swept = Some(now);
        }
        let round = Round::begin(1, now);
        let client = Client {
            seen: now,
            round,
            _room: self.room.take(source, 1).ok()?,
        };
        table.clients.insert(key, client);
        Some(round)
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
        let (rounds, start) = (Rounds::new(Pace::QUICK, &SourceShare::default()), Clock::system().now());
        let begins = |second: &u64| {
            let round = rounds.visit(SOURCE, "client", start + Duration::from_secs(*second));
            round.unwrap().visits == 1
        };
        seconds.into_iter().filter(begins).collect()
    }

    #[test]
    fn a_client_that_comes_back_is_asked_after_growing_pauses() {
        assert_eq!(beginnings(0..90), [0, 4, 8, 12, 16, 24, 40, 60, 80]);
    }

    #[test]
    fn the_pauses_begin_again_for_a_client_that_has_used_another_node() {
        assert_eq!(beginnings((0..25).chain(70..80)), [0, 4, 8, 12, 16, 24, 70, 74, 78]);
    }

    #[test]
    fn a_full_table_asks_no_further_client_until_others_are_forgotten() {
        let (rounds, start) = (
            Rounds::with_room(2, Pace::QUICK, &SourceShare::default()),
            Clock::system().now(),
        );
        let visits = |client, second| {
            let now = start + Duration::from_secs(second);
            rounds.visit(SOURCE, client, now).map(|round| round.visits)
        };
        assert_eq!([visits(1, 0), visits(2, 0)], [Some(1), Some(1)]);
        assert_eq!([visits(3, 1), visits(1, 1)], [None, Some(2)]);
        assert_eq!(visits(3, 45), Some(1));
        rounds.clear();
        assert_eq!(visits(3, 46), Some(1));
    }
}
