//! Checks the password of a person at the LDAP directory, and finds or creates the user that stands for the person.

use crate::accounts::check_name;
use crate::auth::Auth;
use crate::ldap::{Accepted, Ldap};
use crate::login::{REFUSAL_TAKES, count};
use crate::people::{person_of, user_of};
use crate::records::{USERS, UserRecord};
use crate::{LoginError, Mode, NAME_BYTES_MAX, PASSWORD_BYTES_MAX};
use muster_ldap::{Connection, Entry, fold};
use std::net::IpAddr;
use std::pin::Pin;
use std::time::{Duration, Instant};
use tokio::time::{sleep_until, timeout_at};

/// The most names of one person that the directory is asked about.
const SPELLINGS_MAX: usize = 20;

struct Attempt<'a> {
    /// As it was typed.
    name: &'a str,
    password: &'a str,
    proof: [u8; 32],
    source: IpAddr,
    deadline: Instant,
}

enum Verdict {
    /// With the user of the person.
    Right(String),
    /// With the name that the failure counts for. All spellings of a person's name share their limits.
    Wrong(String),
}

impl From<muster_ldap::Error> for LoginError {
    fn from(error: muster_ldap::Error) -> Self {
        // Anybody can cause this line. The periodic check and `muster doctor` report the same reason.
        tracing::debug!(%error, "the LDAP directory cannot check a password");
        LoginError::DirectoryUnavailable
    }
}

impl Auth {
    /// Returns the user of the person, with the roles from groups, if the password is right. `None` if a local user of that name has
    /// just been created: its password must not go to the directory.
    pub(crate) async fn check_at_directory(
        &self,
        ldap: &Ldap,
        (name, password): (&str, &str),
        source: IpAddr,
        deadline: Instant,
    ) -> Result<Option<(String, UserRecord)>, LoginError> {
        let (inner, start) = (&self.inner, self.inner.clock.now());
        let attempt = Attempt {
            name,
            password,
            proof: self.proof(name, password),
            source,
            deadline,
        };
        if let Some(user) = self.remembered(ldap, &attempt) {
            count("known");
            return self.admit(user).map(Some);
        }
        // The remembered password answers without a limit, so the attempts to find it have one.
        if ldap.accepted(name).is_some() {
            inner
                .attempts
                .guessed(name, attempt.proof, source, inner.clock.trusted_ms());
        }
        self.limit(&fold(name), source)?;
        self.catch_up(deadline).await;
        if self.has_password(name) {
            return Ok(None);
        }
        let asked = timeout_at(deadline.into(), self.ask(ldap, &attempt)).await;
        match asked.unwrap_or(Err(LoginError::DirectoryUnavailable)) {
            Ok(Verdict::Right(user)) => self.admit(user).map(Some),
            Ok(Verdict::Wrong(account)) => {
                count("wrong");
                inner.attempts.failed(&account, source, inner.clock.trusted_ms());
                sleep_until((start + REFUSAL_TAKES).into()).await;
                Err(LoginError::Refused)
            }
            Err(error @ (LoginError::DirectoryUnavailable | LoginError::Busy)) => {
                let known = self.remembered_within(ldap, &attempt, ldap.config.offline_max);
                count(if known.is_some() { "known" } else { "busy" });
                self.admit(known.ok_or(error)?).map(Some)
            }
            Err(error) => Err(error),
        }
    }

    /// Returns the user if the directory has accepted this password so recently that it is not asked again.
    fn remembered(&self, ldap: &Ldap, attempt: &Attempt<'_>) -> Option<String> {
        // Clients that send their password with each request must not wait for a dead server each time.
        let age_max = match ldap.failures() {
            0 => ldap.config.check_every,
            _ => ldap.config.offline_max,
        };
        self.remembered_within(ldap, attempt, age_max)
    }

    fn remembered_within(&self, ldap: &Ldap, attempt: &Attempt<'_>, age_max: Duration) -> Option<String> {
        let (inner, accepted) = (&self.inner, ldap.accepted(attempt.name)?);
        let record = inner.accounts.user(&accepted.user)?;
        let counts = accepted.proof == attempt.proof
            && inner.clock.now() < accepted.at + age_max
            && record.password_set_ms == accepted.password_set_ms
            && !inner
                .attempts
                .is_guessing(attempt.name, attempt.source, inner.clock.trusted_ms());
        counts.then_some(accepted.user)
    }

    fn limit(&self, account: &str, source: IpAddr) -> Result<(), LoginError> {
        self.must_wait(account, source).map_or(Ok(()), |retry_after| {
            count("limited");
            Err(LoginError::TooManyAttempts { retry_after })
        })
    }

    /// Lets in a person whose password is right, if the person has a role.
    fn admit(&self, user: String) -> Result<(String, UserRecord), LoginError> {
        let accounts = &self.inner.accounts;
        match accounts.active_user(&user) {
            Some(record) if !record.roles.is_empty() => Ok((user, record)),
            _ if accounts.trusts_directory() => Err(LoginError::NoRole(user)),
            _ => Err(LoginError::DirectoryUnavailable),
        }
    }

    /// Waits for a connection, and asks the directory unless another login has got the answer by then.
    async fn ask(&self, ldap: &Ldap, attempt: &Attempt<'_>) -> Result<Verdict, LoginError> {
        let Attempt { name, password, .. } = *attempt;
        let is_name = (1..=NAME_BYTES_MAX).contains(&name.len()) && !name.contains(char::is_control);
        if !is_name || !(1..=PASSWORD_BYTES_MAX).contains(&password.len()) {
            return Ok(Verdict::Wrong(fold(name)));
        }
        let failures = ldap.failures();
        let _place = ldap.waiting.try_acquire().map_err(|_| LoginError::Busy)?;
        let _turn = ldap.connections.acquire().await.map_err(|_| LoginError::Busy)?;
        if let Some(user) = self.remembered(ldap, attempt) {
            count("known");
            return Ok(Verdict::Right(user));
        }
        self.limit(&fold(name), attempt.source)?;
        if let Some(account) = ldap.refused(&attempt.proof, self.inner.clock.now()) {
            return Ok(Verdict::Wrong(account));
        }
        // Otherwise each login in the queue would wait for the timeout of a dead server. A caller that is let in anyway does not wait
        // at all, and the periodic check notices when the server is back.
        if ldap.failures() > failures || failures > 0 && self.mode() != Mode::Enforced {
            return Err(LoginError::DirectoryUnavailable);
        }
        let verdict = self.ask_now(ldap, attempt).await?;
        if let Verdict::Wrong(account) = &verdict {
            ldap.refuse(name, attempt.proof, account, self.inner.clock.now());
        }
        Ok(verdict)
    }

    /// Boxed, so that the LDAP client is not compiled again in each crate that has a login (ADR 037).
    fn ask_now<'a>(
        &'a self,
        ldap: &'a Ldap,
        attempt: &'a Attempt<'_>,
    ) -> Pin<Box<dyn Future<Output = Result<Verdict, LoginError>> + Send + 'a>> {
        Box::pin(self.search_and_bind(ldap, attempt))
    }

    async fn search_and_bind(&self, ldap: &Ldap, attempt: &Attempt<'_>) -> Result<Verdict, LoginError> {
        let inner = &self.inner;
        let at = inner.clock.now();
        let mut connection = ldap.connect().await?;
        let Some(entry) = connection.find(attempt.name).await? else {
            return Ok(Verdict::Wrong(fold(attempt.name)));
        };
        let account = fold(entry.names.first().unwrap_or(&entry.dn));
        // The failure ends further searches for this spelling.
        self.limit(&account, attempt.source).inspect_err(|_| {
            inner
                .attempts
                .failed(&fold(attempt.name), attempt.source, inner.clock.trusted_ms());
        })?;
        if !self.may_log_in(&mut connection, &entry, attempt).await? {
            return Ok(Verdict::Wrong(account));
        }

        let users = self.users_of(&mut connection, &entry, attempt.name).await?;
        let (user, others) = match self.directory_users(&users) {
            Ok(users) => users,
            Err(reason) => {
                tracing::warn!(dn = entry.dn, reason, "a person of the LDAP directory cannot log in");
                return Ok(Verdict::Wrong(account));
            }
        };
        let groups = connection.groups_of(&entry, person_of(user).unwrap_or(user)).await?;
        drop(connection);
        let roles = ldap.roles_of(&groups);
        let entered = self.enter_person(user, others, (entry.id(), roles), attempt.source, attempt.deadline);
        let Some(password_set_ms) = entered.await.map_err(LoginError::NoKey)? else {
            return Ok(Verdict::Wrong(account));
        };
        count("right");
        let accepted = Accepted {
            proof: attempt.proof,
            user: user.clone(),
            password_set_ms,
            at,
        };
        ldap.accept(attempt.name, accepted);
        Ok(Verdict::Right(user.clone()))
    }

    /// Whether the password is right, and the entry is not locked.
    async fn may_log_in(
        &self,
        connection: &mut Connection<'_>,
        entry: &Entry,
        attempt: &Attempt<'_>,
    ) -> Result<bool, LoginError> {
        let clock = &self.inner.clock;
        if !connection.verify(entry, attempt.password).await? {
            return Ok(false);
        }
        if !entry.is_locked(clock.trusted_ms()) {
            return Ok(true);
        }
        // A server may accept the bind although the entry is marked as locked. Ask again: the bind removes a lock that has run out.
        let newest = connection.find(attempt.name).await?;
        Ok(newest.is_some_and(|newest| !newest.is_locked(clock.trusted_ms())))
    }

    /// Returns the user as whom a person logs in, and the person's other users. The error says why there is none.
    fn directory_users<'u>(&self, users: &'u [String]) -> Result<(&'u String, &'u [String]), &'static str> {
        // Otherwise whoever names entries in the directory could take over a local account.
        if users.iter().any(|user| self.has_password(user)) {
            return Err("the user of this person has a password of its own");
        }
        users
            .split_first()
            .ok_or("the entry shows no value of ldap.user_attribute that names only this person")
    }

    /// Returns the users that stand for this person, beginning with the one that the person logs in as. That one may not exist yet.
    ///
    /// Nacos names its user as the person has typed the name, so there can be several. The order does not depend on `typed`.
    async fn users_of(
        &self,
        connection: &mut Connection<'_>,
        entry: &Entry,
        typed: &str,
    ) -> Result<Vec<String>, LoginError> {
        let (accounts, start) = (&self.inner.accounts, format!("{USERS}{}", user_of("")));
        let folded: Vec<_> = entry.names.iter().map(|name| fold(name)).collect();
        let mut names: Vec<String> = Vec::new();
        for (key, _) in accounts.persistent.values(&start) {
            let name = &key[start.len()..];
            names.extend(folded.contains(&fold(name)).then(|| name.to_owned()));
        }
        names.sort_by_cached_key(|name| {
            let record = accounts.user(&user_of(name)).unwrap_or_default();
            (
                record.directory.is_none(),
                record.roles.is_empty(),
                !entry.names.contains(name),
            )
        });
        let existing = names.len();
        names.extend(entry.names.iter().cloned());
        let mut users = Vec::new();
        for (index, name) in names.into_iter().enumerate().take(SPELLINGS_MAX) {
            if index >= existing && !users.is_empty() {
                break;
            }
            // Another person may have the same name in another case, or as a further name.
            let is_own = name == typed || connection.find(&name).await?.is_some_and(|found| found.dn == entry.dn);
            let user = user_of(&name);
            if is_own && check_name("user", &user).is_ok() {
                users.push(user);
            }
        }
        Ok(users)
    }
}
