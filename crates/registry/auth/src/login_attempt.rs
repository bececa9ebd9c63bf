//! A login with a password that is not remembered: its slow comparison, and whether it counts as a failure.
//!
//! The sender can leave at any moment, and the caller is then cancelled. So a wrong password is counted when its attempt is dropped.

use crate::auth::Auth;
use crate::hashing::Busy;
use crate::people::is_shared_login;
use crate::rotation::{self, ValidPassword};
use crate::{PASSWORD_BYTES_MAX, password};
use parking_lot::Mutex;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Verdict {
    /// The password is right, or was not compared. Clients of a busy node time out with the right password.
    NotWrong,
    Wrong,
    /// The password is wrong, and finding that out has cost a slow hash.
    WrongByHash,
}

pub(crate) struct LoginAttempt {
    auth: Auth,
    user: String,
    password: String,
    source: IpAddr,
    /// The attempt has counted as a failure when it arrived.
    has_failed: bool,
    verdict: Mutex<Verdict>,
}

impl LoginAttempt {
    pub(crate) fn new(auth: &Auth, user: &str, password: &str, source: IpAddr) -> Arc<Self> {
        let (attempts, now_ms) = (&auth.inner.attempts, auth.inner.clock.trusted_ms());
        // Made-up users do not count as guessed, so that they cannot fill the counts of others.
        let is_user = auth.password_set_ms(user).is_some();
        Arc::new(Self {
            auth: auth.clone(),
            user: user.to_owned(),
            password: password.to_owned(),
            source,
            has_failed: is_user && attempts.arrived(user, auth.proof(user, password), source, now_ms),
            verdict: Mutex::new(Verdict::NotWrong),
        })
    }

    pub(crate) fn accept(&self) {
        *self.verdict.lock() = Verdict::NotWrong;
    }

    pub(crate) fn refuse(&self) {
        let mut verdict = self.verdict.lock();
        if *verdict != Verdict::WrongByHash {
            *verdict = Verdict::Wrong;
        }
    }

    /// Returns when the password was set, if it is one of `valid`. Slow hashes are compared on the threads for hashing.
    pub(crate) async fn compare(
        self: &Arc<Self>,
        valid: &[ValidPassword],
        deadline: Instant,
    ) -> Result<Option<u64>, Busy> {
        if self.password.len() > PASSWORD_BYTES_MAX || is_shared_login(&self.user, &self.password) {
            return Ok(None);
        }
        let generated = find_generated(&self.password, valid);
        let are_all_generated = !valid.is_empty() && valid.iter().all(|held| password::is_quick(&held.hash));
        if generated.is_some() || are_all_generated {
            return Ok(generated);
        }
        // Weak, so that an attempt whose sender leaves is counted at once, and not when its turn comes.
        let (asked, hashed) = (Arc::downgrade(self), Arc::downgrade(self));
        let (asked_valid, hashed_valid) = (valid.to_vec(), valid.to_vec());
        let known = move || asked.upgrade()?.compare_without_hash(&asked_valid);
        let work = move || hashed.upgrade()?.compare_by_hash(&hashed_valid);
        let inner = &self.auth.inner;
        let wait = deadline.saturating_duration_since(inner.clock.now());
        let proof = self.auth.proof(&self.user, &self.password);
        inner.hashing.check(proof, wait, known, work).await
    }

    /// Returns the result of the comparison if it needs no hash. Many clients with the same password log in at once, and the first one
    /// answers for all.
    fn compare_without_hash(&self, valid: &[ValidPassword]) -> Option<Option<u64>> {
        let (auth, user, password) = (&self.auth, &self.user, &self.password);
        if let Some(record) = auth.known_password_from(user, password, self.source) {
            return Some(Some(record.password_set_ms));
        }
        let is_wrong = auth.inner.attempts.is_known_wrong((auth.proof(user, password), valid));
        // Whoever has sent many guesses at once gets no more of them checked.
        (is_wrong || auth.must_wait(user, self.source).is_some()).then_some(None)
    }

    /// Also remembers the result, so that the work is not lost if the sender has left.
    fn compare_by_hash(&self, valid: &[ValidPassword]) -> Option<u64> {
        let (auth, user, password) = (&self.auth, &self.user, &self.password);
        let Some(set_ms) = rotation::find(password, valid) else {
            auth.inner.attempts.note_wrong((auth.proof(user, password), valid));
            *self.verdict.lock() = Verdict::WrongByHash;
            return None;
        };
        self.accept();
        auth.remember_password(user, password, set_ms);
        let current = valid.first().filter(|current| current.set_ms == set_ms);
        if let Some(imported) = current.filter(|current| password::is_bcrypt(&current.hash)) {
            auth.rehash(user, password, imported.hash.clone());
        }
        Some(set_ms)
    }
}

impl Drop for LoginAttempt {
    fn drop(&mut self) {
        let (auth, user, source) = (&self.auth, &self.user, self.source);
        let (attempts, now_ms) = (&auth.inner.attempts, auth.inner.clock.trusted_ms());
        let note_try = || attempts.note_try(auth.proof(user, &self.password), source, now_ms);
        let is_failure = match *self.verdict.lock() {
            Verdict::NotWrong => false,
            // A running client with an ended password tries it again and again. It must not lock out the others behind its proxy.
            Verdict::Wrong => note_try(),
            // Also a repetition counts. Passwords that displace each other in the table could otherwise take all threads.
            Verdict::WrongByHash => {
                auth.inner.hashing.count_wrong();
                note_try();
                true
            }
        };
        if is_failure && !self.has_failed {
            attempts.failed(user, source, now_ms);
        }
    }
}

/// Returns when a password was set, if it is one of `valid` and was generated. That takes microseconds.
pub(crate) fn find_generated(sent: &str, valid: &[ValidPassword]) -> Option<u64> {
    let is_same = |held: &&ValidPassword| password::is_quick(&held.hash) && password::verify(sent, Some(&held.hash));
    valid.iter().find(is_same).map(|held| held.set_ms)
}
