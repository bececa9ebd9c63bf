//! Authenticates OAuth2 clients by a secret or by an assertion.
//!
//! A secret that a person has chosen has a slow hash, as a password has. It is compared on the threads for hashing, within the limits
//! for failed logins, and only once: a resource server sends its secret with each token that it checks. An address that has reached
//! the limit can only use the secrets that it has sent before. Otherwise it could guess a remembered one without a limit.

use crate::assertion::Assertion;
use crate::auth::{Auth, REMEMBERED_MAX};
use crate::hashing::Busy;
use crate::login::count;
use crate::{AuditEvent, AuthenticatedClient, LoginError, OAuthError, Outcome, PASSWORD_BYTES_MAX, jwk, password};
use muster_model::{AuditAction, Principal};
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// What can follow the URL of the cluster in the audience of an assertion. Many libraries name the endpoint that they call.
const AUDIENCE_PATHS: [&str; 6] = [
    "",
    "/",
    "/oauth/token",
    "/oauth/introspect",
    "/oauth/check_token",
    "/oauth/revoke",
];

impl Auth {
    /// The algorithms with which clients can sign assertions. None, unless the settings name the URL of this cluster: the URL that a
    /// client has used comes from its request, so another server could use its assertions here.
    pub fn assertion_algorithms(&self) -> &'static [&'static str] {
        match self.issuer() {
            Some(_) => &jwk::ALGORITHMS,
            None => &[],
        }
    }

    /// Checks what a client has signed instead of sending a secret (RFC 7523). `id` is the client that it claims to be, if it says so.
    ///
    /// # Errors
    /// [`OAuthError::InvalidAssertion`] or [`OAuthError::TooManyAttempts`].
    pub async fn authenticate_by_assertion(
        &self,
        id: Option<&str>,
        assertion: &str,
        source: IpAddr,
        deadline: Instant,
    ) -> Result<AuthenticatedClient, OAuthError> {
        let (attempts, now_ms) = (&self.inner.attempts, self.inner.clock.trusted_ms());
        let now = now_ms / 1_000;
        let issuer = self.issuer().ok_or(OAuthError::InvalidAssertion)?;
        let audiences = AUDIENCE_PATHS.map(|path| format!("{issuer}{path}"));
        let assertion = Assertion::parse(assertion, &audiences, now)
            .filter(|assertion| id.is_none_or(|id| id == assertion.client))
            .ok_or(OAuthError::InvalidAssertion)?;
        // Before the signature is verified, because that takes much longer than comparing a secret.
        refuse_if_limited(attempts.wait_to_verify(&assertion.client, source, now_ms))?;
        let check = || {
            let record = self.inner.accounts.client(&assertion.client)?;
            let is_right = assertion.is_signed_with(&record.keys) && self.inner.assertions.remember(&assertion, now);
            if !is_right {
                attempts.wrong_signature(&assertion.client, source, now_ms);
            }
            let id = assertion.client.clone();
            is_right.then_some(AuthenticatedClient { id, source, record })
        };
        self.authenticate(
            &assertion.client,
            &[],
            check,
            OAuthError::InvalidAssertion,
            source,
            deadline,
        )
        .await
    }

    /// Checks the secret of a client. A public client has none. Answers from memory, unless the secret is wrong or new.
    ///
    /// # Errors
    /// [`OAuthError::InvalidClient`], [`OAuthError::TooManyAttempts`], or [`LoginError::Busy`].
    pub async fn authenticate_client(
        &self,
        id: &str,
        secret: Option<&str>,
        source: IpAddr,
        deadline: Instant,
    ) -> Result<AuthenticatedClient, OAuthError> {
        self.authenticate_by_secret(id, secret.as_slice(), source, deadline)
            .await
    }

    /// Does the same if it is not known how the client has encoded its secret. One of the `readings` must be right.
    ///
    /// # Errors
    /// Those of [`Auth::authenticate_client`].
    pub async fn authenticate_by_secret(
        &self,
        id: &str,
        readings: &[&str],
        source: IpAddr,
        deadline: Instant,
    ) -> Result<AuthenticatedClient, OAuthError> {
        let check = || self.client_with(id, readings, source);
        self.authenticate(id, readings, check, OAuthError::InvalidClient, source, deadline)
            .await
    }

    /// Returns the client that `check` finds, or the refusal. Before its second try, `secrets` are compared with the slow hashes.
    async fn authenticate(
        &self,
        id: &str,
        secrets: &[&str],
        check: impl Fn() -> Option<AuthenticatedClient>,
        refusal: OAuthError,
        source: IpAddr,
        deadline: Instant,
    ) -> Result<AuthenticatedClient, OAuthError> {
        if let Some(client) = check() {
            count("right");
            return Ok(client);
        }
        let (inner, name) = (&self.inner, Principal::Client(id.into()).to_string());
        refuse_if_limited(inner.attempts.wait(&name, source, inner.clock.trusted_ms()))?;
        // The client may have been registered on another member just now.
        self.catch_up(deadline).await;
        let is_counted = self.learn_secret(id, secrets, source, deadline).await?;
        check().ok_or_else(|| {
            count("wrong");
            if !is_counted {
                inner.attempts.failed(&name, source, inner.clock.trusted_ms());
            }
            // The id of an unknown client is not recorded: it may be a secret in the wrong field.
            let known = inner.accounts.client(id).map(|_| Principal::Client(id.into()));
            self.record(AuditEvent {
                principal: known.unwrap_or_default(),
                source: Some(source),
                action: AuditAction::LogIn.to_string(),
                resource: refusal.to_string(),
                outcome: Outcome::Refused,
            });
            refusal
        })
    }

    /// Returns the client if it needs no secret, or if one of these is known to be right without a slow hash.
    fn client_with(&self, id: &str, secrets: &[&str], source: IpAddr) -> Option<AuthenticatedClient> {
        let record = self.inner.accounts.client(id)?;
        let fits = |secret: &str, hash: &str| match password::is_quick(hash) {
            true => password::verify(secret, Some(hash)),
            false => self.knows_secret(hash, secret, Some(source)),
        };
        let is_right = match record.is_public {
            // Many libraries send the id of a public client by HTTP Basic, with an empty secret.
            true => secrets.iter().all(|secret| secret.is_empty()),
            false => secrets
                .iter()
                .any(|secret| record.secrets.iter().any(|hash| fits(secret, hash))),
        };
        let id = id.to_owned();
        is_right.then_some(AuthenticatedClient { id, source, record })
    }

    /// Compares secrets with the slow hashes of a client, and remembers the one that is right. Returns whether it has counted a failure.
    async fn learn_secret(
        &self,
        id: &str,
        secrets: &[&str],
        source: IpAddr,
        deadline: Instant,
    ) -> Result<bool, OAuthError> {
        let inner = &self.inner;
        let hashes = inner.accounts.client(id).map_or_else(Vec::new, |record| record.secrets);
        let mut pairs = Vec::new();
        for hash in hashes.iter().rev().filter(|hash| !password::is_quick(hash)) {
            let short = secrets.iter().filter(|secret| secret.len() <= PASSWORD_BYTES_MAX);
            pairs.extend(short.map(|secret| (hash.clone(), (*secret).to_owned())));
        }
        let name = Principal::Client(id.into()).to_string();
        if pairs.is_empty() {
            return Ok(false);
        }
        if let Some(answer) = self.answer_without_hash(&name, &pairs, source) {
            return answer;
        }
        let known = {
            let (auth, name, pairs) = (self.clone(), name.clone(), pairs.clone());
            move || auth.answer_without_hash(&name, &pairs, source)
        };
        let proof = self.proof(&name, &pairs[0].1);
        let has_failed = inner.attempts.arrived(&name, proof, source, inner.clock.trusted_ms());
        let auth = self.clone();
        let compare = move || {
            let right = pairs.iter().find(|(hash, secret)| password::verify(secret, Some(hash)));
            match right {
                Some((hash, secret)) => auth.remember_secret(hash, secret, source),
                None => {
                    if !has_failed {
                        auth.inner.attempts.failed(&name, source, auth.inner.clock.trusted_ms());
                    }
                    auth.inner.hashing.count_wrong();
                }
            }
            Ok(right.is_none())
        };
        let wait = deadline.saturating_duration_since(inner.clock.now());
        inner.hashing.check(proof, wait, known, compare).await.map_err(|Busy| {
            count("busy");
            LoginError::Busy
        })?
    }

    /// Returns the result of [`Self::learn_secret`] if it needs no hash. `pairs` are hashes, each with a secret.
    fn answer_without_hash(
        &self,
        name: &str,
        pairs: &[(String, String)],
        source: IpAddr,
    ) -> Option<Result<bool, OAuthError>> {
        // Whoever has sent many guesses at once gets no more of them checked.
        if let Err(limited) = refuse_if_limited(self.inner.attempts.wait(name, source, self.inner.clock.trusted_ms())) {
            return Some(Err(limited));
        }
        // All instances of a service ask at once after a restart. The first one answers for all.
        let (hash, secret) = pairs
            .iter()
            .find(|(hash, secret)| self.knows_secret(hash, secret, None))?;
        self.remember_secret(hash, secret, source);
        Some(Ok(false))
    }

    /// Whether this secret was right for this hash when it came from `source`. `None`: from any address.
    fn knows_secret(&self, hash: &str, secret: &str, source: Option<IpAddr>) -> bool {
        self.inner.secrets.pin().contains(&(self.proof(hash, secret), source))
    }

    fn remember_secret(&self, hash: &str, secret: &str, source: IpAddr) {
        let (remembered, proof) = (self.inner.secrets.pin(), self.proof(hash, secret));
        if remembered.len() >= REMEMBERED_MAX {
            remembered.clear();
        }
        remembered.insert((proof, None));
        remembered.insert((proof, Some(source)));
    }
}

fn refuse_if_limited(wait: Option<Duration>) -> Result<(), OAuthError> {
    let Some(retry_after) = wait else { return Ok(()) };
    count("limited");
    Err(OAuthError::TooManyAttempts { retry_after })
}
