//! The clients that have not moved to TLS: those that a node still serves, and those that it refuses.

use super::refusals::Refusals;
use crate::metrics::TLS_REFUSED;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::sync::LazyLock;
use std::time::Duration;
use tokio::time::Instant;

/// A client counts as running for this time after its last attempt. The slowest ones, such as Prometheus, ask every minute.
pub const RUNS_FOR: Duration = Duration::from_secs(90);
/// A program tries again and again. A person with a wrong address does not.
const ATTEMPTS_MIN: u64 = 3;
const REFUSED_MAX: usize = 1_000;

/// A running client that would be refused if the node accepted only TLS.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct PlainClient {
    pub user: Option<String>,
    pub address: IpAddr,
    /// Whether its requests use TLS, and its login has not.
    pub is_only_login: bool,
    /// A service that it registers.
    pub service: Option<String>,
}

/// Why a client is refused.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Refusal {
    Plaintext,
    /// It speaks TLS, but one side does not accept the other.
    Handshake,
}

struct Refused {
    /// The number of attempts, and the time of the last one.
    attempts: HashMap<(IpAddr, Refusal), (u64, Instant)>,
    logged: Refusals,
}

static REFUSED: LazyLock<Mutex<Refused>> = LazyLock::new(|| {
    Mutex::new(Refused {
        attempts: HashMap::new(),
        logged: Refusals::new(Instant::now()),
    })
});

impl Refused {
    fn forget_stopped(&mut self, now: Instant) {
        self.attempts.retain(|_, (_, last)| now <= *last + RUNS_FOR);
    }
}

#[derive(Debug, thiserror::Error)]
#[error("it uses no TLS")]
pub(super) struct NoTls;

/// Counts a client that is refused because it uses no TLS.
pub fn note_plaintext(address: IpAddr) {
    TLS_REFUSED.with_label_values(&["plaintext"]).inc();
    note(address, Refusal::Plaintext, &NoTls);
}

/// Remembers a refused client, and logs it once an hour.
pub(super) fn note(address: IpAddr, refusal: Refusal, reason: &dyn std::fmt::Display) {
    let (mut refused, now) = (REFUSED.lock(), Instant::now());
    if refused.attempts.len() >= REFUSED_MAX {
        refused.forget_stopped(now);
    }
    let attempts = refused.attempts.get(&(address, refusal)).map(|(attempts, _)| *attempts);
    if attempts.is_some() || refused.attempts.len() < REFUSED_MAX {
        refused
            .attempts
            .insert((address, refusal), (attempts.unwrap_or(0) + 1, now));
    }
    let kind = match refusal {
        Refusal::Plaintext => ErrorKind::Unsupported,
        Refusal::Handshake => ErrorKind::InvalidData,
    };
    if refused.logged.add(address, kind, now) {
        tracing::warn!(%address, %reason, "a client is refused");
    }
}

/// Returns the running clients that this process refuses.
pub fn refused_clients() -> Vec<(IpAddr, Refusal)> {
    let mut refused = REFUSED.lock();
    refused.forget_stopped(Instant::now());
    let repeating = refused
        .attempts
        .iter()
        .filter(|(_, (attempts, _))| *attempts >= ATTEMPTS_MIN);
    repeating.map(|(client, _)| *client).collect()
}
