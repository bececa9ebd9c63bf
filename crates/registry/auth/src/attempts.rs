//! Counts failed logins per user and per source address, and says who has to wait.
//!
//! The counts are in tables of a fixed size, so that an attacker cannot fill the memory. Two names can share a count; which ones is
//! random. Successful logins do not count: many services can share an address and a user. The same wrong password
//! counts once in a window, because repeating it guesses nothing.

use muster_model::Networks;
use muster_runtime::{Locality, Source};
use std::hash::{BuildHasher, Hash};
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Counts start again with each window.
const WINDOW_MS: u64 = 60_000;
/// The most failures of one source address in a window.
const PER_SOURCE_MAX: u64 = 50;
/// The number of failures for one user in a window, from all addresses, after which somebody is probably guessing the password. Each
/// address then has only `PER_SOURCE_OF_GUESSED_USER_MAX` tries.
const PER_USER_MAX: u64 = 200;
/// The most failures of one address in a window, if it logs in as such a user. It is not zero: otherwise, a few addresses could lock out
/// the user everywhere. Services that still have an old password would do the same to those with the new one.
const PER_SOURCE_OF_GUESSED_USER_MAX: u64 = 3;
/// The most failures of one address in a window, for all users together, also behind a gateway. Otherwise one client there could use
/// up the time for hashing passwords with made-up users. These failures take 15 s of a minute.
const PER_ADDRESS_MAX: u64 = 1_000;
/// A password that was right before is exempt from the other limits. That ends when an address has tried this many different wrong
/// passwords for the user in a window. A service with an old password repeats the same one, so it counts once.
const GUESSES_MAX: u64 = 10;
const COUNTS: usize = 1 << 14;
/// The lower bits of a count are the number of failures, the upper ones that of the window.
const FAILURE_BITS: u32 = 20;

/// Nobody can find out which names share a count.
#[cfg(not(test))]
type Hashes = std::hash::RandomState;
/// Always the same, so that a test does not fail by chance.
#[cfg(test)]
type Hashes = std::hash::BuildHasherDefault<std::hash::DefaultHasher>;

struct Counts {
    hashes: Hashes,
    counts: Box<[AtomicU64]>,
    max: u64,
}

impl Counts {
    fn new(max: u64) -> Self {
        Self {
            hashes: Hashes::default(),
            counts: (0..COUNTS).map(|_| AtomicU64::new(0)).collect(),
            max,
        }
    }

    fn of(&self, key: impl Hash) -> &AtomicU64 {
        &self.counts[self.hashes.hash_one(key) as usize % COUNTS]
    }

    /// Returns the failures in this window.
    fn count(&self, key: impl Hash, window: u64) -> u64 {
        let count = self.of(key).load(Ordering::Relaxed);
        count.saturating_sub(window << FAILURE_BITS)
    }

    fn is_full(&self, key: impl Hash, window: u64) -> bool {
        self.count(key, window) >= self.max
    }

    fn add(&self, key: impl Hash, window: u64) {
        let start = window << FAILURE_BITS;
        // The closure always returns a value.
        let _ = self.of(key).try_update(Ordering::Relaxed, Ordering::Relaxed, |count| {
            Some((count.max(start) + 1).min(start + self.max))
        });
    }
}

/// Hashes of the latest values, in pairs. A new one displaces the older one of its pair, so two values cannot displace each other.
struct Recent {
    hashes: Hashes,
    latest: Box<[AtomicU64]>,
}

impl Recent {
    fn new() -> Self {
        Self {
            hashes: Hashes::default(),
            latest: (0..COUNTS).map(|_| AtomicU64::new(0)).collect(),
        }
    }

    fn pair(&self, hash: u64) -> [&AtomicU64; 2] {
        let first = hash as usize % (COUNTS / 2) * 2;
        [&self.latest[first], &self.latest[first + 1]]
    }

    fn holds(&self, hash: u64) -> bool {
        self.pair(hash).iter().any(|held| held.load(Ordering::Relaxed) == hash)
    }

    fn contains(&self, value: impl Hash) -> bool {
        self.holds(self.hashes.hash_one(value))
    }

    /// Returns whether the value is new.
    fn insert(&self, value: impl Hash) -> bool {
        let hash = self.hashes.hash_one(value);
        if self.holds(hash) {
            return false;
        }
        let [newer, older] = self.pair(hash);
        let displaced = newer.swap(hash, Ordering::Relaxed);
        // Another thread may have inserted the same value just now.
        if displaced != hash {
            older.store(displaced, Ordering::Relaxed);
        }
        displaced != hash
    }
}

pub(crate) struct Attempts {
    users: Counts,
    sources: Counts,
    addresses: Counts,
    guesses: Counts,
    /// The passwords in `guesses`, each with its user, source and window.
    guessed: Recent,
    /// The same for the other counts.
    tried: Recent,
    /// Wrong passwords, each with the hashes that it was compared with.
    wrong: Recent,
    /// The addresses that many clients share.
    gateways: Networks,
}

impl Attempts {
    pub(crate) fn new(gateways: Networks) -> Self {
        Self {
            users: Counts::new(PER_USER_MAX),
            sources: Counts::new(PER_SOURCE_MAX),
            addresses: Counts::new(PER_ADDRESS_MAX),
            guesses: Counts::new(GUESSES_MAX),
            guessed: Recent::new(),
            tried: Recent::new(),
            wrong: Recent::new(),
            gateways,
        }
    }

    /// Returns what failures are counted for: a source address, or a single user behind a gateway. So a client behind a gateway
    /// can lock out only the user whose password it guesses, and only behind that gateway.
    fn of_source<'u>(&self, user: &'u str, source: IpAddr) -> (Source, Option<&'u str>) {
        // All clients of a sidecar have its address. Otherwise one of them with an old password would lock out the rest.
        let is_gateway = self.gateways.contain(source) || Locality::of(source) == Locality::Forwarded;
        (source.into(), is_gateway.then_some(user))
    }

    /// Returns how long a login has to wait, or `None` if it may be tried now.
    pub(crate) fn wait(&self, user: &str, source: IpAddr, now_ms: u64) -> Option<Duration> {
        let window = now_ms / WINDOW_MS;
        let of_source_max = match self.users.is_full(user, window) {
            true => PER_SOURCE_OF_GUESSED_USER_MAX,
            false => PER_SOURCE_MAX,
        };
        let is_full = self.sources.count(self.of_source(user, source), window) >= of_source_max
            || self.addresses.is_full(Source::from(source), window);
        is_full.then(|| rest_of_window(now_ms))
    }

    /// Returns how long a client has to wait until another signature of it is verified, or `None` if that may be now. Only signatures
    /// from the same address count, so that nobody at another address can keep the client out.
    pub(crate) fn wait_to_verify(&self, client: &str, source: IpAddr, now_ms: u64) -> Option<Duration> {
        let is_full = self.sources.is_full(of_signature(client, source), now_ms / WINDOW_MS);
        is_full.then(|| rest_of_window(now_ms))
    }

    /// Counts a failed check of an assertion: the signature is wrong, or it was used before. A refused assertion is checked again
    /// after the member has caught up, and then counts twice.
    pub(crate) fn wrong_signature(&self, client: &str, source: IpAddr, now_ms: u64) {
        self.sources.add(of_signature(client, source), now_ms / WINDOW_MS);
    }

    /// Counts a password that is not known to be right, unless the source has just sent the same one. `proof` stands for the password.
    pub(crate) fn guessed(&self, user: &str, proof: [u8; 32], source: IpAddr, now_ms: u64) {
        let (key, window) = ((user, Source::from(source)), now_ms / WINDOW_MS);
        if self.guessed.insert((&key, proof, window)) {
            self.guesses.add(key, window);
        }
    }

    /// Whether the source has tried so many passwords of this user that it must not learn which one is right.
    pub(crate) fn is_guessing(&self, user: &str, source: IpAddr, now_ms: u64) -> bool {
        self.guesses.is_full((user, Source::from(source)), now_ms / WINDOW_MS)
    }

    /// Notes a failure, and returns whether it is the first of the source with this password in this window.
    /// `proof` stands for user and password.
    pub(crate) fn note_try(&self, proof: [u8; 32], source: IpAddr, now_ms: u64) -> bool {
        self.tried.insert((proof, Source::from(source), now_ms / WINDOW_MS))
    }

    /// Counts a password that is not remembered, before it is compared. Returns whether it has counted as a failure.
    ///
    /// A guesser need not wait for the answer, because the delay already shows that the guess is not a remembered password. So if the
    /// source guesses, each new password fails at once.
    pub(crate) fn arrived(&self, user: &str, proof: [u8; 32], source: IpAddr, now_ms: u64) -> bool {
        self.guessed(user, proof, source, now_ms);
        let has_failed = self.is_guessing(user, source, now_ms) && self.note_try(proof, source, now_ms);
        if has_failed {
            self.failed(user, source, now_ms);
        }
        has_failed
    }

    /// Remembers the result of a slow comparison. Repetitions count for no limit, so they must not cost the time of a hash.
    pub(crate) fn note_wrong(&self, comparison: impl Hash) {
        self.wrong.insert(comparison);
    }

    pub(crate) fn is_known_wrong(&self, comparison: impl Hash) -> bool {
        self.wrong.contains(comparison)
    }

    pub(crate) fn failed(&self, user: &str, source: IpAddr, now_ms: u64) {
        let window = now_ms / WINDOW_MS;
        self.sources.add(self.of_source(user, source), window);
        self.addresses.add(Source::from(source), window);
        self.users.add(user, window);
    }
}

/// What wrong signatures are counted for.
fn of_signature(client: &str, source: IpAddr) -> impl Hash {
    ("signature", client, Source::from(source))
}

fn rest_of_window(now_ms: u64) -> Duration {
    Duration::from_millis(WINDOW_MS - now_ms % WINDOW_MS)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: u64 = 1_000 * WINDOW_MS + 20_000;

    fn source(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    fn fail(attempts: &Attempts, user: &str, from: &str, times: u64) {
        (0..times).for_each(|_| attempts.failed(user, source(from), NOW_MS));
    }

    #[test]
    fn many_users_who_repeat_their_passwords_behind_one_proxy_do_not_fail() {
        let (attempts, proxy) = (Attempts::new(Networks::default()), source("10.0.0.1"));
        for _ in 0..20 {
            for user in 0..1_000_u16 {
                let mut proof = [0; 32];
                proof[..2].copy_from_slice(&user.to_le_bytes());
                attempts.arrived(&user.to_string(), proof, proxy, NOW_MS);
            }
        }
        assert_eq!(attempts.wait("1", proxy, NOW_MS), None);
    }

    #[test]
    fn an_address_with_many_failures_waits_and_others_do_not() {
        let attempts = Attempts::new(Networks::default());
        fail(&attempts, "ann", "10.0.0.1", PER_SOURCE_MAX - 1);
        assert_eq!(attempts.wait("ann", source("10.0.0.1"), NOW_MS), None);
        fail(&attempts, "ann", "10.0.0.1", 1);
        let wait = attempts.wait("ben", source("10.0.0.1"), NOW_MS);
        assert_eq!(wait, Some(Duration::from_secs(40)));
        assert_eq!(attempts.wait("ann", source("10.0.0.2"), NOW_MS), None);
        assert_eq!(attempts.wait("ann", source("10.0.0.1"), NOW_MS + 40_000), None);
    }

    #[test]
    fn behind_a_gateway_each_user_has_a_limit_and_does_not_wait_for_others() {
        let gateways = Networks::parse(&["10.0.0.0/24".to_owned()]).unwrap();
        let attempts = Attempts::new(gateways);
        fail(&attempts, "ann", "10.0.0.1", PER_SOURCE_MAX);
        assert!(attempts.wait("ann", source("10.0.0.1"), NOW_MS).is_some());
        assert_eq!(attempts.wait("ben", source("10.0.0.1"), NOW_MS), None);
        assert_eq!(attempts.wait("ann", source("10.0.1.1"), NOW_MS), None);
    }

    #[test]
    fn a_client_behind_a_sidecar_locks_out_only_its_own_user() {
        let attempts = Attempts::new(Networks::default());
        fail(&attempts, "ann", "127.0.0.6", PER_SOURCE_MAX);
        assert!(attempts.wait("ann", source("127.0.0.6"), NOW_MS).is_some());
        assert_eq!(attempts.wait("ben", source("127.0.0.6"), NOW_MS), None);
    }

    #[test]
    fn a_client_behind_a_gateway_cannot_try_an_unlimited_number_of_users() {
        let gateways = Networks::parse(&["10.0.0.0/24".to_owned()]).unwrap();
        let attempts = Attempts::new(gateways);
        for number in 0..PER_ADDRESS_MAX {
            assert_eq!(attempts.wait("ann", source("10.0.0.1"), NOW_MS), None);
            fail(&attempts, &format!("user-{number}"), "10.0.0.1", 1);
        }
        assert!(attempts.wait("ann", source("10.0.0.1"), NOW_MS).is_some());
    }

    #[test]
    fn wrong_signatures_limit_only_their_client_at_their_address() {
        let attempts = Attempts::new(Networks::default());
        (0..PER_SOURCE_MAX).for_each(|_| attempts.wrong_signature("shop", source("10.0.0.1"), NOW_MS));
        let waits = |client, from| attempts.wait_to_verify(client, source(from), NOW_MS).is_some();
        assert!(waits("shop", "10.0.0.1"));
        assert!(!waits("portal", "10.0.0.1") && !waits("shop", "10.0.0.2"));
    }

    #[test]
    fn if_many_addresses_guess_the_password_of_a_user_each_has_few_tries_and_the_user_is_not_locked_out() {
        let attempts = Attempts::new(Networks::default());
        for last in 0..PER_USER_MAX {
            fail(&attempts, "ann", &format!("10.0.0.{last}"), 1);
        }
        let own = "10.0.1.1";
        for _ in 0..PER_SOURCE_OF_GUESSED_USER_MAX {
            assert_eq!(attempts.wait("ann", source(own), NOW_MS), None);
            fail(&attempts, "ann", own, 1);
        }
        assert!(attempts.wait("ann", source(own), NOW_MS).is_some());
        assert_eq!(attempts.wait("ben", source(own), NOW_MS), None);
    }

    #[test]
    fn all_addresses_of_an_ipv6_network_count_as_one() {
        let attempts = Attempts::new(Networks::default());
        for last in 0..PER_SOURCE_MAX {
            fail(&attempts, "ann", &format!("2001:db8:0:1::{last:x}"), 1);
        }
        assert!(attempts.wait("ann", source("2001:db8:0:1:ffff::1"), NOW_MS).is_some());
        assert_eq!(attempts.wait("ann", source("2001:db8:0:2::1"), NOW_MS), None);
    }

    #[test]
    fn an_old_count_does_not_overflow() {
        let attempts = Attempts::new(Networks::default());
        fail(&attempts, "ann", "10.0.0.1", 3 * PER_SOURCE_MAX);
        let later_ms = NOW_MS + WINDOW_MS;
        assert_eq!(attempts.wait("ann", source("10.0.0.1"), later_ms), None);
        attempts.failed("ann", source("10.0.0.1"), later_ms);
        assert_eq!(attempts.wait("ann", source("10.0.0.1"), later_ms), None);
    }
}
