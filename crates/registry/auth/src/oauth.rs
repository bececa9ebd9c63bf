//! OAuth2: issues, describes and revokes the tokens of clients. `user_tokens` does the rest for tokens of users.
//!
//! An access token is signed and stored nowhere, unless its client wants it to be. Only its revocation is replicated.

use crate::access_token::{self, AccessClaims, PublicKey};
use crate::auth::{Auth, Unknown};
use crate::authorizations::{Lifetimes, Sharing};
use crate::clients::{AUDIENCE, WORDS_BYTES_MAX, is_word};
use crate::grant_types::{CLIENT_CREDENTIALS, GRANT_TYPES, PASSWORD};
use crate::password::random;
use crate::records::{AuthorizationRecord, ClientRecord, SigningKeyRecord, StoredTokenRecord};
use crate::{AuditEvent, OAuthError, Outcome, sealed};
use muster_model::{AuditAction, Bearer, Caller, Permissions, Principal, TokenScope};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::cmp::Ordering;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// What the OIDC plugin of Nacos's Java client asks for by default. OpenID Connect means an identity with it, and no right.
const OPENID: &str = "openid";

/// An OAuth2 client that has proved who it is, or a public one, which cannot.
pub struct AuthenticatedClient {
    pub(crate) id: String,
    /// The address that its request came from.
    pub(crate) source: IpAddr,
    pub(crate) record: ClientRecord,
}

/// What a client asks for when it wants a token.
#[derive(Clone, Copy, Debug)]
pub struct TokenRequest<'a> {
    /// The URL of this cluster, as the client knows it.
    pub issuer: &'a str,
    /// Scopes, separated by spaces. `None`: all scopes of the client.
    pub scope: Option<&'a str>,
    /// The servers that the token is for. Empty: all audiences of the client.
    pub audiences: &'a [&'a str],
}

/// A new access token, and the refresh token that belongs to it.
#[derive(Clone, PartialEq, Eq)]
pub struct AccessToken {
    pub token: String,
    /// How long it is still valid.
    pub ttl: Duration,
    pub scope: String,
    pub refresh_token: Option<String>,
}

/// What a refresh token or a stored access token contains. It identifies the stored record of the token.
#[derive(Serialize, Deserialize)]
pub(crate) struct TokenName {
    pub(crate) authorization: String,
    pub(crate) number: u64,
    pub(crate) family: u64,
}

impl AuthenticatedClient {
    /// Whether it has no secret. Anybody could pretend to be such a client.
    pub fn is_public(&self) -> bool {
        self.record.is_public
    }

    pub(crate) fn check_grant(&self, grant_type: &str) -> Result<(), OAuthError> {
        let allowed = self.record.allows(grant_type);
        allowed.then_some(()).ok_or(OAuthError::UnauthorizedClient)
    }
}

/// Returns the words of a scope, sorted.
pub(crate) fn sorted<'w>(words: impl Iterator<Item = &'w str>) -> Result<String, OAuthError> {
    let mut words: Vec<_> = words.filter(|word| !word.is_empty()).collect();
    words.sort_unstable();
    words.dedup();
    let text = words.join(" ");
    if text.is_empty() {
        Err(OAuthError::InvalidScope)
    } else {
        Ok(text)
    }
}

impl ClientRecord {
    /// Returns the scope of a token for which the client has asked for this one.
    pub(crate) fn scope(&self, asked: Option<&str>) -> Result<String, OAuthError> {
        let Some(asked) = asked else {
            return sorted(self.scopes.iter().map(String::as_str));
        };
        let scope = sorted(asked.split(' '))?;
        let is_allowed = scope.len() <= WORDS_BYTES_MAX && self.has_scope(&scope);
        is_allowed.then_some(scope).ok_or(OAuthError::InvalidScope)
    }

    /// Whether its tokens can have each word of `scope`.
    pub(crate) fn has_scope(&self, scope: &str) -> bool {
        let is_of_others = |word: &str| is_word(word) && TokenScope::parse(word) == TokenScope::default();
        let is_held = |word: &str| self.scopes.iter().any(|held| held == word);
        scope
            .split(' ')
            .all(|word| is_held(word) || self.any_scope && is_of_others(word))
    }

    /// Returns the audiences of a token for which the client has asked for these.
    pub(crate) fn audiences(&self, asked: &[&str]) -> Result<Vec<String>, OAuthError> {
        let held = &self.audiences;
        if !asked.iter().all(|asked| held.iter().any(|held| held == asked)) {
            return Err(OAuthError::InvalidTarget);
        }
        let is_asked = |held: &&String| asked.is_empty() || asked.contains(&held.as_str());
        Ok(held.iter().filter(is_asked).cloned().collect())
    }
}

impl Auth {
    /// The grant types that this cluster offers.
    pub fn grant_types(&self) -> Vec<&'static str> {
        let offered = |name: &&str| *name != PASSWORD || self.inner.config.password_grant;
        GRANT_TYPES.into_iter().filter(offered).collect()
    }

    /// The URL of this cluster for OAuth2 clients, if one is set.
    pub fn issuer(&self) -> Option<&str> {
        self.inner.config.issuer.as_deref()
    }

    /// Issues a token for a client itself. Writes nothing to the replicated state, unless the tokens of the client are stored.
    pub async fn issue_token(
        &self,
        client: &AuthenticatedClient,
        request: TokenRequest<'_>,
        deadline: Instant,
    ) -> Result<AccessToken, OAuthError> {
        client.check_grant(CLIENT_CREDENTIALS)?;
        let record = &client.record;
        let limits = |asked: &&str| *asked != OPENID || record.scopes.iter().any(|held| held == OPENID);
        let wanted = AuthorizationRecord {
            client: client.id.clone(),
            issuer: request.issuer.to_owned(),
            audiences: record.audiences(request.audiences)?,
            scope: record.scope(request.scope.filter(limits))?,
            epoch: record.epoch,
            began_ms: self.inner.clock.trusted_ms(),
            ..AuthorizationRecord::default()
        };
        if !record.is_opaque {
            let scope = wanted.scope.clone();
            return self.tokens_of(client, "", &wanted, scope);
        }
        self.inner.seal_keys.ensure(wanted.began_ms, deadline).await?;
        let (id, lives) = (
            wanted.new_id(Sharing::ByScope),
            Lifetimes {
                access: Some(record.token_seconds),
                refresh: None,
            },
        );
        let authorized = self
            .inner
            .accounts
            .authorize(&id, &wanted, lives, None, deadline)
            .await?;
        let authorized = authorized.ok_or(OAuthError::InvalidGrant)?;
        self.tokens_of(client, &id, &authorized, wanted.scope)
    }

    /// Returns the tokens of an authorization. An access token that is not stored gets this scope, and is signed.
    pub(crate) fn tokens_of(
        &self,
        client: &AuthenticatedClient,
        id: &str,
        held: &AuthorizationRecord,
        scope: String,
    ) -> Result<AccessToken, OAuthError> {
        let now_ms = self.inner.clock.trusted_ms();
        let now = now_ms / 1_000;
        let seal = |kind: &sealed::Kind, token: &StoredTokenRecord| {
            let name = TokenName {
                authorization: id.to_owned(),
                number: token.number,
                family: token.family,
            };
            self.seal_key().map(|key| sealed::seal(&key, kind, &name))
        };
        let refresh_token = held.refresh.as_ref().and_then(|token| seal(&sealed::REFRESH, token));
        if let Some(access) = &held.access {
            return Ok(AccessToken {
                token: seal(&sealed::ACCESS, access).ok_or(OAuthError::NoKey)?,
                ttl: Duration::from_secs(access.expires.saturating_sub(now)),
                scope: access.scope.clone(),
                refresh_token,
            });
        }
        let ttl = client.record.token_seconds;
        let claims = AccessClaims {
            iat: now,
            exp: now + ttl,
            jti: hex::encode(random::<16>()),
            ..claims_of(id, held, scope)
        };
        // The key was created before the first client.
        let key = self.inner.oauth_keys.signer(now_ms);
        let token = key.and_then(|key| access_token::sign(&key, self.inner.config.jwt_type, &claims));
        Ok(AccessToken {
            token: token.ok_or(OAuthError::NoKey)?,
            ttl: Duration::from_secs(ttl),
            scope: claims.scope,
            refresh_token,
        })
    }

    /// Returns the key for new codes and tokens. `None` if there is no key yet.
    pub(crate) fn seal_key(&self) -> Option<SigningKeyRecord> {
        self.inner.seal_keys.signer(self.inner.clock.trusted_ms())
    }

    /// Returns what a code or token of this kind says, if this cluster has signed it. It can have expired.
    pub(crate) fn open<C: DeserializeOwned>(&self, kind: &sealed::Kind, text: &str) -> Option<C> {
        sealed::open(&self.inner.seal_keys, kind, text, self.inner.clock.trusted_ms())
    }

    /// Returns what a refresh token stands for. It can have expired.
    pub(crate) fn open_refresh(&self, token: &str) -> Option<TokenName> {
        self.open(&sealed::REFRESH, token)
    }

    /// Returns what a token of OAuth2 says. It can have expired.
    fn claims(&self, token: &str) -> Result<AccessClaims, Unknown> {
        if !token.starts_with(sealed::ACCESS.start) {
            let verified = access_token::verify(&self.inner.oauth_keys, token, self.inner.clock.trusted_ms());
            return verified.ok_or(Unknown::Refused);
        }
        let Some(name) = self.open::<TokenName>(&sealed::ACCESS, token) else {
            // This member may not have the first key yet.
            return Err(self.seal_key().map_or(Unknown::Newer, |_| Unknown::Refused));
        };
        let id = &name.authorization;
        let held = self.inner.accounts.authorization(id).ok_or(Unknown::Newer)?;
        let mut stored = [&held.access, &held.replaced].into_iter().flatten();
        match stored.find(|access| access.number == name.number) {
            Some(access) => Ok(AccessClaims {
                iat: access.issued,
                exp: access.expires,
                jti: format!("{id}.{}", access.number),
                ..claims_of(id, &held, access.scope.clone())
            }),
            None if name.number > held.tokens => Err(Unknown::Newer),
            None => Err(Unknown::Refused),
        }
    }

    /// Returns what a token of OAuth2 says, if it was not revoked.
    fn claims_if_held(&self, token: &str) -> Result<AccessClaims, Unknown> {
        let claims = self.claims(token)?;
        self.rights_of(&bearer(&claims))?;
        Ok(claims)
    }

    /// Returns what a token of OAuth2 says, if it is valid now.
    pub async fn active_token(&self, token: &str, deadline: Instant) -> Option<AccessClaims> {
        let mut claims = self.claims_if_held(token);
        if matches!(claims, Err(Unknown::Newer)) {
            self.catch_up(deadline).await;
            claims = self.claims_if_held(token);
        }
        let is_alive = |claims: &AccessClaims| claims.ends() * 1_000 >= self.inner.clock.trusted_ms();
        claims.ok().filter(is_alive)
    }

    /// Returns the roles of the user that a token was issued for, or else the roles and authorities of the client.
    pub fn authorities_of_token(&self, claims: &AccessClaims) -> Vec<String> {
        let accounts = &self.inner.accounts;
        let of_client = |client: ClientRecord| {
            let mut names = client.roles;
            names.retain(|role| !client.authorities.contains(role));
            [names, client.authorities].concat()
        };
        let names = match claims.user() {
            Some(user) => accounts.active_user(user).map(|record| record.roles),
            None => accounts.client(&claims.client_id).map(of_client),
        };
        names.unwrap_or_default()
    }

    /// Whether neither the client nor its request has named the servers that a token is for. The token then names only this cluster.
    pub fn has_default_audience(&self, claims: &AccessClaims) -> bool {
        let client = || self.inner.accounts.client(&claims.client_id);
        claims.aud == [AUDIENCE] && client().is_some_and(|client| client.audiences == claims.aud)
    }

    /// Ends a token of the client on all members, with all tokens that come from the same login of a user. Does nothing if the token is
    /// unknown or has ended.
    ///
    /// # Errors
    /// [`OAuthError::ForeignToken`], [`OAuthError::Account`].
    pub async fn revoke_token(
        &self,
        client: &AuthenticatedClient,
        token: &str,
        source: IpAddr,
        deadline: Instant,
    ) -> Result<(), OAuthError> {
        let (accounts, now) = (&self.inner.accounts, self.inner.clock.trusted_ms() / 1_000);
        // Another member may have issued the token just now.
        self.catch_up(deadline).await;
        let (owner, revoked_by, expires) = if let Some(TokenName { authorization: id, .. }) = self.open_refresh(token) {
            match accounts.authorization(&id) {
                Some(held) => (held.client.clone(), held.name(&id), now),
                None => return Ok(()),
            }
        } else {
            match self.claims(token) {
                Ok(claims) if claims.ends() >= now => {
                    let ends = claims.ends();
                    (claims.client_id, claims.authorization.unwrap_or(claims.jti), ends)
                }
                _ => return Ok(()),
            }
        };
        if owner != client.id {
            return Err(OAuthError::ForeignToken);
        }
        if accounts.is_revoked(&owner, &revoked_by) {
            return Ok(());
        }
        let id = revoked_by.split('.').next().unwrap_or_default();
        let is_held = accounts
            .authorization(id)
            .is_some_and(|held| held.name(id) == revoked_by);
        let revoked = match is_held {
            true => accounts.end_authorization(id, now, deadline).await,
            false => accounts.revoke_token(&owner, &revoked_by, expires, now, deadline).await,
        };
        self.record(AuditEvent {
            principal: Principal::Client(owner.into()),
            source: Some(source),
            action: AuditAction::RevokeToken.to_string(),
            resource: revoked_by,
            outcome: if revoked.is_ok() {
                Outcome::Done
            } else {
                Outcome::Failed
            },
        });
        Ok(revoked?)
    }

    /// Returns the keys with which other servers verify tokens.
    pub fn public_keys(&self) -> Vec<PublicKey> {
        access_token::public_keys(&self.inner.oauth_keys, self.inner.clock.trusted_ms())
    }

    /// Returns the bearer of a token, and when the token expires, in seconds since the epoch.
    pub(crate) fn bearer_of(&self, token: &str) -> Result<(Arc<Caller>, u64), Unknown> {
        let claims = self.claims(token)?;
        if !claims.aud.iter().any(|audience| audience == AUDIENCE) {
            return Err(Unknown::Refused);
        }
        let bearer = bearer(&claims);
        let permissions = self.rights_of(&bearer)?;
        let principal = Principal::Bearer(Arc::new(bearer));
        Ok((Arc::new(Caller { principal, permissions }), claims.ends()))
    }

    /// Returns the permissions of a token: those of its user, or else of its client, as far as the scope allows them.
    pub(crate) fn rights_of(&self, bearer: &Bearer) -> Result<Arc<Permissions>, Unknown> {
        let client = self.inner.accounts.client(&bearer.client).ok_or(Unknown::Newer)?;
        let is_revoked = self.inner.accounts.is_revoked(&bearer.client, &bearer.token_id);
        if bearer.epoch < client.epoch || is_revoked {
            return Err(Unknown::Refused);
        }
        if bearer.epoch > client.epoch || !client.has_scope(&bearer.scope) {
            return Err(Unknown::Newer);
        }
        let roles = match &bearer.subject {
            Principal::User(name) => {
                let user = self.inner.accounts.active_user(name).ok_or(Unknown::Newer)?;
                match user.password_set_ms.cmp(&bearer.password_set_ms) {
                    _ if self.inner.accounts.accepts(&user, bearer.password_set_ms) => user.roles,
                    Ordering::Less => return Err(Unknown::Newer),
                    Ordering::Greater | Ordering::Equal => return Err(Unknown::Refused),
                }
            }
            _ => client.roles,
        };
        let scope = TokenScope::parse(&bearer.scope);
        Ok(Arc::new(self.permissions_of(&roles).within(scope)))
    }
}

/// What all access tokens of an authorization say.
pub(crate) fn claims_of(id: &str, held: &AuthorizationRecord, scope: String) -> AccessClaims {
    let of_user = !held.user.is_empty();
    AccessClaims {
        iss: held.issuer.clone(),
        sub: if of_user { &held.user } else { &held.client }.clone(),
        client_id: held.client.clone(),
        aud: held.audiences.clone(),
        scope,
        iat: 0,
        exp: 0,
        jti: String::new(),
        epoch: held.epoch,
        password_set_ms: of_user.then_some(held.password_set_ms),
        authorization: (!id.is_empty()).then(|| held.name(id)),
    }
}

pub(crate) fn bearer(claims: &AccessClaims) -> Bearer {
    let subject = claims.sub.as_str().into();
    Bearer {
        subject: match claims.user() {
            Some(_) => Principal::User(subject),
            None => Principal::Client(subject),
        },
        client: claims.client_id.as_str().into(),
        scope: claims.scope.as_str().into(),
        token_id: claims.authorization.as_deref().unwrap_or(&claims.jti).into(),
        epoch: claims.epoch,
        password_set_ms: claims.password_set_ms.unwrap_or(0),
    }
}
