//! Replaces a password, and keeps the old one valid for a while if running clients still have it.
//!
//! A running client has the old password in its settings, and a token of it. So both stay valid, and both end together. The time when a
//! password was set identifies it, and each token contains that time.
//!
//! Invariant: a token or an open stream is accepted exactly while the password that it comes from logs in.

use crate::accounts::Accounts;
use crate::auth::Auth;
use crate::hashing::Busy;
use crate::people::is_own_hash;
use crate::records::{CLIENTS, ClientRecord, KeptPasswordRecord, PasswordRecord, USERS, UserRecord, password_key};
use crate::table::Draft;
use crate::{AccountError, password};
use muster_model::NACOS_DEFAULT_PASSWORD;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// How long old logins are kept unless the operator names a time. Enough to deploy all applications, also over a weekend.
pub const KEEP_DEFAULT: Duration = Duration::from_secs(7 * 86_400);
pub(crate) const KEEP_MAX: Duration = Duration::from_secs(30 * 86_400);
/// The most old passwords of a user. A wrong password is compared with each.
const KEPT_MAX: usize = 3;

/// What becomes of the logins of a user when its password is set.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OldLogins {
    End,
    /// Nothing ends if the user has this password already. Tools that manage Nacos send it again at each run.
    EndIfChanged,
    /// The old password and its tokens stay valid for this time.
    Keep(Duration),
}

/// A password that is about to be stored.
pub(crate) struct NewPassword {
    pub(crate) hash: String,
    /// The time to record for it.
    pub(crate) set_ms: u64,
    /// When the same password was set, if it logs in already.
    pub(crate) same_as: Option<u64>,
    pub(crate) old_logins: OldLogins,
}

impl NewPassword {
    /// A password that ends all logins.
    pub(crate) fn ending(hash: String, set_ms: u64) -> Self {
        Self {
            hash,
            set_ms,
            same_as: None,
            old_logins: OldLogins::End,
        }
    }
}

/// A password that logs in.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct ValidPassword {
    pub(crate) set_ms: u64,
    pub(crate) hash: String,
}

/// Returns when `sent` was set, if it is one of `valid`. Without any, this takes as long as with one.
pub(crate) fn find(sent: &str, valid: &[ValidPassword]) -> Option<u64> {
    if valid.is_empty() {
        password::verify(sent, None);
    }
    // Everybody knows that password. It logs in only where somebody has chosen it in this cluster.
    // bcrypt repeats a password with NUL between the copies.
    let is_default = sent.split('\0').next() == Some(NACOS_DEFAULT_PASSWORD);
    let is_inherited_default = |held: &ValidPassword| is_default && password::is_bcrypt(&held.hash);
    let is_same = |held: &&ValidPassword| password::verify(sent, Some(&held.hash)) && !is_inherited_default(held);
    let same = valid.iter().find(is_same);
    same.map(|held| held.set_ms)
}

/// Ends the tokens and the open streams of all users and OAuth2 clients. Their passwords and secrets still log in.
pub(crate) fn end_all_logins(draft: &mut Draft<'_>, now_ms: u64) {
    for (key, _) in draft.persistent.values(USERS) {
        let Some(mut user) = draft.read::<UserRecord>(&key) else {
            continue;
        };
        let first_ms = user.next_set_ms(now_ms);
        let times = user.kept.iter_mut().map(|kept| &mut kept.set_ms);
        for (set_ms, next_ms) in times.chain([&mut user.password_set_ms]).zip(first_ms..) {
            *set_ms = next_ms;
        }
        draft.put(key.to_string(), &user);
    }
    for (key, _) in draft.persistent.values(CLIENTS) {
        if let Some(client) = draft.read::<ClientRecord>(&key) {
            let epoch = now_ms.max(client.epoch + 1);
            draft.put(key.to_string(), &ClientRecord { epoch, ..client });
        }
    }
}

impl Accounts {
    /// Returns the old passwords of a user that are still valid.
    pub(crate) fn kept<'u>(&self, user: &'u UserRecord) -> impl Iterator<Item = &'u KeptPasswordRecord> {
        let valid = user.kept.iter().filter(|kept| self.clock.trusted_ms() < kept.until_ms);
        valid.inspect(|kept| {
            self.next_end_ms.fetch_min(kept.until_ms, Ordering::Relaxed);
        })
    }

    /// Whether the logins with the password that was set at `set_ms` are valid.
    pub(crate) fn accepts(&self, user: &UserRecord, set_ms: u64) -> bool {
        user.password_set_ms == set_ms || self.kept(user).any(|kept| kept.set_ms == set_ms)
    }

    /// Returns the user with the `password_set_ms` of a login, if that login is valid. Its tokens get this value.
    pub(crate) fn for_login(&self, user: UserRecord, password_set_ms: u64) -> Option<UserRecord> {
        self.accepts(&user, password_set_ms).then_some(UserRecord {
            password_set_ms,
            ..user
        })
    }

    /// Returns the passwords that log in as a user, the current one first.
    pub(crate) fn valid_passwords(&self, name: &str) -> Vec<ValidPassword> {
        // The user is read before the hash, so that an old hash never gets the time of a newer password.
        let (Some(user), Some(hash)) = (self.user(name), self.password_hash(name)) else {
            return Vec::new();
        };
        let kept = self.kept(&user).map(|kept| (kept.set_ms, kept.hash.clone()));
        let all = std::iter::once((user.password_set_ms, hash)).chain(kept);
        all.map(|(set_ms, hash)| ValidPassword { set_ms, hash }).collect()
    }

    /// Drafts the new hash, and changes `user` to fit it. The caller writes `user`.
    pub(crate) fn replace_password(
        &self,
        draft: &mut Draft<'_>,
        name: &str,
        user: &mut UserRecord,
        new: &NewPassword,
    ) -> Result<(), AccountError> {
        if new.same_as == Some(user.password_set_ms) {
            return Ok(());
        }
        let mut next = UserRecord::new(user.next_set_ms(new.set_ms), user.roles.clone());
        // A person of the directory has no password to keep.
        let old = draft.read::<PasswordRecord>(&password_key(name));
        if let (OldLogins::Keep(time), Some(old)) = (new.old_logins, old.filter(|old| is_own_hash(name, &old.hash))) {
            for kept in self.kept(user) {
                match new.same_as == Some(kept.set_ms) {
                    // The operator goes back to this password, so its logins need not end.
                    true => next.password_set_ms = kept.set_ms,
                    false => next.kept.push(kept.clone()),
                }
            }
            if next.kept.len() >= KEPT_MAX {
                return Err(AccountError::TooManyKept(KEPT_MAX));
            }
            next.kept.push(KeptPasswordRecord {
                set_ms: user.password_set_ms,
                hash: old.hash,
                until_ms: new.set_ms + time.as_millis() as u64,
            });
        }
        draft.put(password_key(name), &PasswordRecord { hash: new.hash.clone() });
        *user = next;
        Ok(())
    }
}

impl Auth {
    /// Hashes a new password of a user, and finds out whether it logs in already.
    pub(crate) async fn new_password(
        &self,
        name: &str,
        password: &str,
        old_logins: OldLogins,
        deadline: Instant,
    ) -> Result<NewPassword, AccountError> {
        if let OldLogins::Keep(time) = old_logins
            && (time.is_zero() || time > KEEP_MAX)
        {
            return Err(AccountError::BadKeepTime);
        }
        let (inner, hash) = (&self.inner, self.hash_for(name, password, deadline).await?);
        if old_logins == OldLogins::End {
            return Ok(NewPassword::ending(hash, inner.clock.trusted_ms()));
        }
        // A member that lags would take the present password for a new one, and end its logins.
        inner.accounts.persistent.request_barrier(deadline).await?;
        let (sent, valid) = (password.to_owned(), inner.accounts.valid_passwords(name));
        let wait = deadline.saturating_duration_since(inner.clock.now());
        let same_as = inner.hashing.run(wait, move || find(&sent, &valid)).await;
        Ok(NewPassword {
            hash,
            set_ms: inner.clock.trusted_ms(),
            same_as: same_as.map_err(|Busy| AccountError::Busy)?,
            old_logins,
        })
    }

    /// Returns when the last old password of a user ends, in milliseconds since the epoch. `None` if none is kept.
    pub fn old_logins_end_ms(&self, name: &str) -> Option<u64> {
        let accounts = &self.inner.accounts;
        let user = accounts.user(name)?;
        accounts.kept(&user).map(|kept| kept.until_ms).max()
    }

    /// Has all tokens and open streams checked again if the time of an old password is over.
    pub(crate) fn notice_ended_passwords(&self) {
        let next_end_ms = &self.inner.accounts.next_end_ms;
        if next_end_ms.load(Ordering::Relaxed) <= self.inner.clock.trusted_ms() {
            // First, because the checks note the later ends again.
            next_end_ms.store(u64::MAX, Ordering::Relaxed);
            self.inner.changes.send_modify(|count| *count += 1);
        }
    }
}
