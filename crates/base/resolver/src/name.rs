//! What is known about one host name. The rules are pure.

use std::net::IpAddr;
use std::time::Duration;
use tokio::time::Instant;

/// A lookup that takes longer is slow. A caller that has an earlier address waits no longer.
pub const SLOW: Duration = Duration::from_secs(1);
/// The wait of a caller that can try the address that has worked at no risk, because its handshake proves the peer. It is much shorter
/// than an election timeout, so a broken connection between members costs no leader while the name servers are silent.
const BEFORE_WORKING_ADDRESS: Duration = Duration::from_millis(100);
/// The longest wait for a name without any known address. With two silent name servers of three, glibc answers after 10 s.
const FIRST_ANSWER_WITHIN: Duration = Duration::from_secs(12);
/// How long failed lookups may be a fault of DNS. The name of a server counts as deleted when it has been denied for this time.
pub const DOUBT: Duration = Duration::from_secs(10 * 60);
/// How long the outcome of a lookup describes the name servers.
const RECENT: Duration = Duration::from_secs(60);

/// What is wrong with the lookups of a name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Cause {
    #[error("the name servers answer slowly or not at all")]
    Slow,
    /// NXDOMAIN, or an answer without an address.
    #[error("the name servers know no address for the name")]
    NoSuchName,
    /// No name server has answered, or one has answered SERVFAIL. The text is the system's.
    #[error("the name servers fail ({0})")]
    Failed(String),
    /// The host was not reached at these addresses, but at the one that has worked before.
    #[error("the name servers give an address at which the host does not answer: {0:?}")]
    WrongAddress(Vec<IpAddr>),
}

pub(crate) type Answer = Result<Vec<IpAddr>, Cause>;

pub(crate) struct Name {
    /// The last answer that had addresses, in the system's order.
    pub(crate) answer: Vec<IpAddr>,
    /// The address of the last connection that has passed its handshake.
    pub(crate) working: Option<IpAddr>,
    /// Whether the name was deleted since an answer has confirmed `working`. The address can have passed to another host.
    pub(crate) needs_proof: bool,
    /// Whether a caller whose handshake proves the peer has asked for the name.
    pub(crate) has_proving_caller: bool,
    /// Whether `working` was reached after the addresses of `answer` had failed.
    is_answer_wrong: bool,
    /// The start of the running lookup.
    pub(crate) running: Option<Instant>,
    last: Option<Lookup>,
    /// The start of the first lookup that has brought no address since the last one that has.
    unanswered_since: Option<Instant>,
    /// The first denial since the last answer with addresses.
    denied_since: Option<Instant>,
    pub(crate) used: Instant,
}

/// A lookup that has ended.
struct Lookup {
    ended: Instant,
    was_slow: bool,
    failure: Option<Cause>,
}

impl Name {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            answer: Vec::new(),
            working: None,
            needs_proof: false,
            has_proving_caller: false,
            is_answer_wrong: false,
            running: None,
            last: None,
            unanswered_since: None,
            denied_since: None,
            used: now,
        }
    }

    pub(crate) fn has_address(&self) -> bool {
        !self.answer.is_empty() || self.working.is_some()
    }

    /// Starts a lookup, unless one runs or the last one is younger than `age_max`. Returns whether it did.
    pub(crate) fn begin_lookup(&mut self, age_max: Duration, now: Instant) -> bool {
        self.used = now;
        let is_fresh = self.last.as_ref().is_some_and(|last| now < last.ended + age_max);
        if is_fresh || self.running.is_some() {
            return false;
        }
        self.running = Some(now);
        self.unanswered_since.get_or_insert(now);
        true
    }

    /// The name counts as deleted when the name servers have denied it for `deleted_after`.
    pub(crate) fn end_lookup(&mut self, answer: Answer, deleted_after: Duration, now: Instant) {
        let was_slow = self.running.take().is_some_and(|began| now > began + SLOW);
        let failure = match answer {
            Ok(addresses) if addresses.is_empty() => Some(Cause::NoSuchName),
            Ok(addresses) => {
                self.is_answer_wrong &= addresses.iter().all(|address| self.answer.contains(address));
                self.answer = addresses;
                self.unanswered_since = None;
                self.denied_since = None;
                None
            }
            Err(cause) => Some(cause),
        };
        if failure == Some(Cause::NoSuchName) {
            let denied_since = *self.denied_since.get_or_insert(now);
            // The address of a deleted name can pass to another host.
            if now >= denied_since + deleted_after {
                self.answer.clear();
                self.needs_proof = true;
            }
        }
        self.last = Some(Lookup {
            ended: now,
            was_slow,
            failure,
        });
    }

    pub(crate) fn note_working(&mut self, address: IpAddr) {
        let is_fallback = self.working == Some(address) && !self.answer.contains(&address);
        self.is_answer_wrong = is_fallback && !self.answer.is_empty();
        self.needs_proof &= !self.answer.contains(&address);
        self.working = Some(address);
    }

    /// Returns the address that has worked, if a caller may still use it.
    pub(crate) fn fallback(&self, proves_peer: bool) -> Option<IpAddr> {
        self.working.filter(|_| proves_peer || !self.needs_proof)
    }

    /// Returns the address that has worked, if any caller may still use it. A restart forgets that the name was deleted, so only
    /// this address may be saved.
    pub(crate) fn address_in_use(&self) -> Option<IpAddr> {
        self.fallback(self.has_proving_caller)
    }

    pub(crate) fn unanswered_for(&self, now: Instant) -> Duration {
        self.unanswered_since.map_or(Duration::ZERO, |since| now - since)
    }

    /// Returns until when a caller waits for the running lookup. `None`: it does not wait.
    pub(crate) fn worth_waiting_until(&self, proves_peer: bool, now: Instant) -> Option<Instant> {
        let was_slow = self.recent(now).is_some_and(|last| last.was_slow);
        let patience = match (self.has_address(), was_slow) {
            (true, true) => return None,
            (true, false) if proves_peer && self.working.is_some() => BEFORE_WORKING_ADDRESS,
            (true, false) | (false, true) => SLOW,
            (false, false) => FIRST_ANSWER_WITHIN,
        };
        self.running.map(|began| began + patience)
    }

    /// Returns why the name has no address.
    pub(crate) fn failure(&self) -> Cause {
        let failure = self.last.as_ref().and_then(|last| last.failure.clone());
        failure.unwrap_or(Cause::Slow)
    }

    pub(crate) fn trouble(&self, now: Instant) -> Option<Cause> {
        let is_overdue = self.running.is_some_and(|began| now > began + SLOW);
        match self.recent(now) {
            Some(last) if last.failure.is_some() => last.failure.clone(),
            Some(_) if self.is_answer_wrong => Some(Cause::WrongAddress(self.answer.clone())),
            Some(last) if last.was_slow => Some(Cause::Slow),
            _ => is_overdue.then_some(Cause::Slow),
        }
    }

    fn recent(&self, now: Instant) -> Option<&Lookup> {
        self.last.as_ref().filter(|last| now < last.ended + RECENT)
    }
}
