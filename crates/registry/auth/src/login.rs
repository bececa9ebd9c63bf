//! Checks passwords and issues tokens.

use crate::accounts::is_admin;
use crate::auth::Auth;
use crate::hashing::Busy;
use crate::login_attempt::{LoginAttempt, find_generated};
use crate::password::{self, random};
use crate::people::user_of;
use crate::records::UserRecord;
use crate::token::Claims;
use crate::{AccountError, AuditEvent, LoginError, Mode, Outcome, PASSWORD_BYTES_MAX, logouts, metrics};
use muster_model::{AuditAction, Principal};
use muster_runtime::TaskKind;
use ring::hmac;
use std::borrow::Cow;
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// A refused login takes at least this long, whatever the reason is. Otherwise the time would tell whether the user exists: a hash of
/// bcrypt takes longer than one of argon2.
pub(crate) const REFUSAL_TAKES: Duration = Duration::from_millis(250);
/// How long a refused login waits for the newest state. The user may have been created on another member just now.
const CATCH_UP: Duration = Duration::from_millis(200);
/// The time for storing a new hash of an old password.
const REHASH_TIMEOUT: Duration = Duration::from_secs(10);
/// The token for a login without a known user while access control is off. Nacos uses the same text. It is never accepted.
pub const NO_TOKEN: &str = "AUTH_DISABLED";

/// A successful login.
#[derive(Clone, PartialEq, Eq)]
pub struct Session {
    /// The name in this cluster. For a person of the LDAP directory, it is not the name that was typed.
    pub user: String,
    pub token: String,
    pub ttl: Duration,
    pub is_admin: bool,
}

impl Auth {
    /// Checks a password and returns a token. Writes nothing to the replicated state, except for the very first token, and for a person of
    /// the directory who is new or has other groups.
    ///
    /// Unless access control is enforced, a wrong login succeeds with [`NO_TOKEN`], so that clients with any password can start.
    pub async fn login(
        &self,
        user: &str,
        password: &str,
        source: IpAddr,
        deadline: Instant,
    ) -> Result<Session, LoginError> {
        self.login_marked(user, password, source, deadline, false).await
    }

    /// As [`Auth::login`]. With `is_plain`, the token tells each member that its password has come without TLS.
    pub async fn login_marked(
        &self,
        user: &str,
        password: &str,
        source: IpAddr,
        deadline: Instant,
        is_plain: bool,
    ) -> Result<Session, LoginError> {
        if self.mode() == Mode::Open && !self.has_directory() && self.inner.accounts.user(user).is_none() {
            return Ok(self.without_token(user));
        }
        match self.try_login(user, password, source, deadline, is_plain).await {
            Err(error) if self.mode() == Mode::Enforced => {
                self.record_login(Some(user), source, Outcome::Refused, &error);
                Err(error)
            }
            Err(error) => {
                self.record_login(Some(user), source, Outcome::Observed, &error);
                Ok(self.without_token(user))
            }
            session => session,
        }
    }

    fn without_token(&self, user: &str) -> Session {
        Session {
            user: user.to_owned(),
            token: NO_TOKEN.to_owned(),
            ttl: self.inner.config.token_ttl,
            is_admin: false,
        }
    }

    async fn try_login(
        &self,
        user: &str,
        password: &str,
        source: IpAddr,
        deadline: Instant,
        is_plain: bool,
    ) -> Result<Session, LoginError> {
        let (user, record) = self.check_password(user, password, source, deadline).await?;
        let inner = &self.inner;
        let now_ms = inner.clock.trusted_ms();
        inner
            .keyring
            .ensure(now_ms, deadline)
            .await
            .map_err(LoginError::NoKey)?;
        let key = inner
            .keyring
            .signer(now_ms, self.reading_of_nacos())
            .ok_or(LoginError::Busy)?;
        let ttl = inner.config.token_ttl;
        Ok(Session {
            token: key.sign(&Claims {
                sub: user.to_string(),
                exp: now_ms / 1_000 + ttl.as_secs(),
                password_set_ms: Some(record.password_set_ms),
                jti: hex::encode(random::<8>()),
                plain: is_plain,
            }),
            ttl,
            is_admin: is_admin(&record.roles),
            user: user.into_owned(),
        })
    }

    /// Ends the login with this token on all members, and returns its user. Does nothing if it has ended, or if the token is not from a
    /// login.
    ///
    /// # Errors
    /// [`AccountError`]. The token stays valid then.
    pub async fn log_out(&self, token: &str, deadline: Instant) -> Result<Option<String>, AccountError> {
        let (inner, now_ms) = (&self.inner, self.inner.clock.trusted_ms());
        let (accounts, now) = (&inner.accounts, now_ms / 1_000);
        let Some(Claims { sub: user, exp, .. }) = inner.keyring.verify(token, now_ms) else {
            return Ok(None);
        };
        let token_id = logouts::token_id(&user, token);
        if exp < now || accounts.is_logged_out(&token_id) {
            return Ok(None);
        }
        accounts.log_out(&token_id, exp, now, deadline).await?;
        Ok(Some(user))
    }

    /// Returns the user with its name if the password is right. The directory is asked only if no local user has that name.
    pub(crate) async fn check_password<'u>(
        &self,
        user: &'u str,
        password: &str,
        source: IpAddr,
        deadline: Instant,
    ) -> Result<(Cow<'u, str>, UserRecord), LoginError> {
        if let Some(ldap) = &self.inner.ldap
            && !self.has_password(user)
            // Boxed, because it is large.
            && let Some((user, record)) = Box::pin(self.check_at_directory(ldap, (user, password), source, deadline)).await?
        {
            return Ok((user.into(), record));
        }
        let record = self.check_own_password(user, password, source, deadline).await?;
        Ok((user.into(), record))
    }

    async fn check_own_password(
        &self,
        user: &str,
        password: &str,
        source: IpAddr,
        deadline: Instant,
    ) -> Result<UserRecord, LoginError> {
        if let Some(record) = self.known_password_from(user, password, source) {
            count("known");
            return Ok(record);
        }
        let inner = &self.inner;
        let start = inner.clock.now();
        if let Some(retry_after) = self.must_wait(user, source)
            && !self.has_generated(user, password)
        {
            count("limited");
            self.count_guess(user, password, source);
            return Err(LoginError::TooManyAttempts { retry_after });
        }
        let mut valid = inner.accounts.valid_passwords(user);
        let attempt = LoginAttempt::new(self, user, password, source);
        let busy = |Busy| {
            count("busy");
            LoginError::Busy
        };
        let mut set_ms = attempt.compare(&valid, deadline).await.map_err(busy)?;
        // A new password can have been set while the old one was compared, which takes seconds if many wait.
        if set_ms.is_none() || self.password_set_ms(user) != valid.first().map(|current| current.set_ms) {
            let until = deadline.min(inner.clock.now() + CATCH_UP);
            // Without a leader the state stays as it is.
            let _ = inner.accounts.persistent.read_barrier(until).await;
            let newest = inner.accounts.valid_passwords(user);
            if newest != valid {
                valid = newest;
                set_ms = attempt.compare(&valid, deadline).await.map_err(busy)?;
            }
        }
        let Some(record) = set_ms.and_then(|set_ms| self.user_with_password(user, set_ms)) else {
            count("wrong");
            attempt.refuse();
            // Counted before the pause, in which further guesses can arrive.
            drop(attempt);
            tokio::time::sleep_until((start + REFUSAL_TAKES).into()).await;
            return Err(LoginError::Refused);
        };
        count("right");
        attempt.accept();
        self.remember_password(user, password, record.password_set_ms);
        Ok(record)
    }

    /// Returns the user if the password that was set at `set_ms` still logs in.
    fn user_with_password(&self, user: &str, set_ms: u64) -> Option<UserRecord> {
        self.inner.accounts.for_login(self.inner.accounts.user(user)?, set_ms)
    }

    pub(crate) fn password_set_ms(&self, user: &str) -> Option<u64> {
        self.inner.accounts.user(user).map(|record| record.password_set_ms)
    }

    /// Whether this is the password of the user, and was generated. Nobody guesses such a password, so the failures of others do not
    /// keep out who has it.
    fn has_generated(&self, user: &str, password: &str) -> bool {
        password.len() <= PASSWORD_BYTES_MAX
            && find_generated(password, &self.inner.accounts.valid_passwords(user)).is_some()
    }

    pub(crate) fn must_wait(&self, user: &str, source: IpAddr) -> Option<Duration> {
        self.inner.attempts.wait(user, source, self.inner.clock.trusted_ms())
    }

    /// Made-up users do not count, so that they cannot fill the counts of others.
    fn count_guess(&self, user: &str, password: &str, source: IpAddr) {
        if self.password_set_ms(user).is_some() {
            let now_ms = self.inner.clock.trusted_ms();
            self.inner
                .attempts
                .guessed(user, self.proof(user, password), source, now_ms);
        }
    }

    /// Hashes a new password on the threads for hashing.
    pub(crate) async fn hash(&self, password: &str, deadline: Instant) -> Result<String, AccountError> {
        password::check(password)?;
        let wait = deadline.saturating_duration_since(self.inner.clock.now());
        let password = password.to_owned();
        let hashed = self.inner.hashing.run(wait, move || password::hash(&password));
        hashed.await.map_err(|Busy| AccountError::Busy)
    }

    /// Replaces the hash of an imported password.
    pub(crate) fn rehash(&self, user: &str, password: &str, old: String) {
        let (auth, user, password) = (self.clone(), user.to_owned(), password.to_owned());
        self.inner.tasks.spawn("rehash", TaskKind::Contained, async move {
            let deadline = auth.inner.clock.now() + REHASH_TIMEOUT;
            let rehashed = match auth.hash(&password, deadline).await {
                Ok(new) => auth.inner.accounts.rehash(&user, &old, new, deadline).await,
                Err(error) => Err(error),
            };
            if let Err(error) = rehashed {
                tracing::info!(user, %error, "an imported password keeps its old hash until the next login");
            }
        });
    }

    /// Returns the user if this password was right before and still logs in.
    fn known_password(&self, user: &str, password: &str) -> Option<UserRecord> {
        let set_ms = *self.inner.passwords.pin().get(&self.proof(user, password))?;
        self.user_with_password(user, set_ms)
    }

    /// As [`Self::known_password`], but not for a source that guesses and has to wait: the answer would be a test without a limit.
    pub(crate) fn known_password_from(&self, user: &str, password: &str, source: IpAddr) -> Option<UserRecord> {
        let is_guessing = self
            .inner
            .attempts
            .is_guessing(user, source, self.inner.clock.trusted_ms());
        self.known_password(user, password)
            .filter(|_| !is_guessing || self.must_wait(user, source).is_none())
    }

    pub(crate) fn remember_password(&self, user: &str, password: &str, set_ms: u64) {
        let passwords = self.inner.passwords.pin();
        if passwords.len() >= crate::auth::REMEMBERED_MAX {
            passwords.clear();
        }
        passwords.insert(self.proof(user, password), set_ms);
    }

    /// The memory holds no password, but an HMAC with a key that exists only in this process.
    pub(crate) fn proof(&self, user: &str, password: &str) -> [u8; 32] {
        let mut context = hmac::Context::with_key(&self.inner.password_key);
        context.update(&user.len().to_le_bytes());
        context.update(user.as_bytes());
        context.update(password.as_bytes());
        context
            .sign()
            .as_ref()
            .try_into()
            .expect("an HMAC with SHA-256 has 32 bytes")
    }

    /// Records a login that fails or would fail. The name of an unknown user is not recorded: it may be a password in the wrong field.
    pub(crate) fn record_login(&self, user: Option<&str>, source: IpAddr, outcome: Outcome, error: &LoginError) {
        let names = match error {
            LoginError::NoRole(user) => vec![user.clone()],
            _ => user.iter().flat_map(|&user| [user.to_owned(), user_of(user)]).collect(),
        };
        let known = names.into_iter().find(|user| self.inner.accounts.user(user).is_some());
        let reason = match error {
            // Without the time to wait, so that all refusals are one event.
            LoginError::TooManyAttempts { .. } => "too many failed logins".to_owned(),
            _ => error.to_string(),
        };
        self.record(AuditEvent {
            principal: known.map_or(Principal::Anonymous, |user| Principal::User(user.into())),
            source: Some(source),
            action: AuditAction::LogIn.to_string(),
            resource: reason,
            outcome,
        });
    }
}

pub(crate) fn count(result: &str) {
    metrics::LOGINS.with_label_values(&[result]).inc();
}
