//! OAuth2 for users: they log in at the cluster, which sends them back to the client with a code. The client exchanges the code for
//! tokens of the user, and later the refresh token for new ones.

use crate::auth::Auth;
use crate::authorizations::{Lifetimes, SentRefresh, Sharing, UsedCode, new_code_id};
use crate::grant_types::{AUTHORIZATION_CODE, PASSWORD, REFRESH_TOKEN};
use crate::oauth::{claims_of, sorted};
use crate::records::{AuthorizationRecord, ClientRecord, UserRecord};
use crate::{
    AccessToken, AuditEvent, AuthenticatedClient, LoginError, OAuthError, Outcome, TokenRequest, redirects, sealed,
};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use muster_model::{AuditAction, Principal};
use ring::digest;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::net::IpAddr;
use std::time::Instant;

/// The length of a SHA-256.
const CHALLENGE_BYTES: usize = 32;

/// What a client asks a user for.
#[derive(Clone, Copy, Debug)]
pub struct AuthorizationRequest<'a> {
    /// The id of the client.
    pub client: &'a str,
    /// Where the user goes afterwards. Ask [`Auth::redirect_uri`] before anything is sent there.
    pub redirect_uri: &'a str,
    /// Scopes, separated by spaces. `None`: all scopes of the client.
    pub scope: Option<&'a str>,
    /// The servers that accept the tokens. Empty: all audiences of the client.
    pub audiences: &'a [&'a str],
    /// The SHA-256 of a secret that only the client has, in base64 (RFC 7636). Can be empty unless the client is public.
    pub challenge: &'a str,
}

/// What a client sends with a code.
#[derive(Clone, Copy)]
pub struct CodeExchange<'a> {
    pub code: &'a str,
    /// The secret behind [`AuthorizationRequest::challenge`]. Empty if that was empty.
    pub verifier: &'a str,
    /// If it is sent, it must be the one of the request.
    pub redirect_uri: Option<&'a str>,
    /// The URL of this cluster, as the client knows it.
    pub issuer: &'a str,
}

/// The content of an authorization code. The code is signed and not stored. Only its use is recorded.
#[derive(Serialize, Deserialize)]
struct Code {
    id: String,
    client: String,
    epoch: u64,
    user: String,
    password_set_ms: u64,
    scope: String,
    audiences: Vec<String>,
    redirect_uri: String,
    challenge: String,
    /// In seconds since the epoch.
    expires: u64,
}

impl Auth {
    /// Returns the address that users are sent to with an answer for the client. `None` if the client has not registered the one
    /// that it asks for. A client that has only one need not ask (RFC 6749, 3.1.2.3).
    pub fn redirect_uri(&self, client: &str, asked: Option<&str>) -> Option<String> {
        let client = self.inner.accounts.client(client);
        let registered = client.filter(|client| client.allows(AUTHORIZATION_CODE))?.redirect_uris;
        match (asked, registered.as_slice()) {
            (Some(uri), all) if all.iter().any(|known| redirects::matches(known, uri)) => Some(uri.to_owned()),
            (None, [only]) => Some(only.clone()),
            _ => None,
        }
    }

    /// Returns the scope that the user is asked for.
    ///
    /// # Errors
    /// [`OAuthError::InvalidScope`], [`OAuthError::InvalidTarget`] or [`OAuthError::BadChallenge`].
    pub fn asked_scope(&self, request: AuthorizationRequest<'_>) -> Result<String, OAuthError> {
        self.check(request).map(|(_, scope, _)| scope)
    }

    fn check(&self, request: AuthorizationRequest<'_>) -> Result<(ClientRecord, String, Vec<String>), OAuthError> {
        let client = self
            .inner
            .accounts
            .client(request.client)
            .ok_or(OAuthError::InvalidClient)?;
        let hash = URL_SAFE_NO_PAD.decode(request.challenge);
        // RFC 9700 demands it only of public clients. The others prove with their secret that the code is theirs.
        let is_left_out = request.challenge.is_empty() && !client.is_public;
        if !is_left_out && !hash.is_ok_and(|hash| hash.len() == CHALLENGE_BYTES) {
            return Err(OAuthError::BadChallenge);
        }
        let (scope, audiences) = (client.scope(request.scope)?, client.audiences(request.audiences)?);
        Ok((client, scope, audiences))
    }

    /// Returns the user if the password is right. Records a refusal, whatever the mode of access control is.
    async fn check_user<'u>(
        &self,
        user: &'u str,
        password: &str,
        source: IpAddr,
        deadline: Instant,
    ) -> Result<(Cow<'u, str>, UserRecord), LoginError> {
        let checked = self.check_password(user, password, source, deadline).await;
        checked.inspect_err(|error| self.record_login(Some(user), source, Outcome::Refused, error))
    }

    /// Checks the password of a user who allows the client what it asks for. Returns the code for the client.
    ///
    /// # Errors
    /// Those of [`Auth::asked_scope`], and [`OAuthError::Login`].
    pub async fn approve(
        &self,
        request: AuthorizationRequest<'_>,
        user: &str,
        password: &str,
        source: IpAddr,
        deadline: Instant,
    ) -> Result<String, OAuthError> {
        let (client, scope, audiences) = self.check(request)?;
        let (user, held) = self.check_user(user, password, source, deadline).await?;
        let now_ms = self.inner.clock.trusted_ms();
        self.inner.seal_keys.ensure(now_ms, deadline).await?;
        let code = Code {
            id: new_code_id(&user),
            client: request.client.to_owned(),
            epoch: client.epoch,
            user: user.to_string(),
            password_set_ms: held.password_set_ms,
            scope,
            audiences,
            redirect_uri: request.redirect_uri.to_owned(),
            challenge: request.challenge.to_owned(),
            expires: now_ms / 1_000 + sealed::CODE_SECONDS,
        };
        self.record(AuditEvent {
            principal: Principal::User(user.into()),
            source: Some(source),
            action: AuditAction::AllowClient.to_string(),
            resource: format!("{} the scope '{}'", code.client, code.scope),
            outcome: Outcome::Done,
        });
        let key = self.seal_key().ok_or(OAuthError::NoKey)?;
        Ok(sealed::seal(&key, &sealed::CODE, &code))
    }

    /// Returns tokens of the user who has allowed it. If the code was used before, somebody has copied it, and the tokens of the first
    /// use end.
    pub async fn exchange_code(
        &self,
        client: &AuthenticatedClient,
        sent: CodeExchange<'_>,
        deadline: Instant,
    ) -> Result<AccessToken, OAuthError> {
        client.check_grant(AUTHORIZATION_CODE)?;
        let now_ms = self.inner.clock.trusted_ms();
        let code: Code = self.open(&sealed::CODE, sent.code).ok_or(OAuthError::InvalidGrant)?;
        // A verifier does not fit a code without a challenge. Otherwise somebody could remove the challenge from a request.
        let challenge = match sent.verifier {
            "" => String::new(),
            verifier => URL_SAFE_NO_PAD.encode(digest::digest(&digest::SHA256, verifier.as_bytes())),
        };
        let is_for_client = code.client == client.id
            && code.epoch == client.record.epoch
            && code.challenge == challenge
            && sent.redirect_uri.is_none_or(|uri| uri == code.redirect_uri);
        if !is_for_client || code.expires < now_ms / 1_000 {
            return Err(OAuthError::InvalidGrant);
        }
        let wanted = AuthorizationRecord {
            client: code.client,
            user: code.user,
            issuer: sent.issuer.to_owned(),
            audiences: code.audiences,
            scope: code.scope,
            epoch: code.epoch,
            password_set_ms: code.password_set_ms,
            began_ms: now_ms,
            ..AuthorizationRecord::default()
        };
        let used = UsedCode {
            id: &code.id,
            expires: code.expires,
        };
        self.authorize(client, wanted, Some(used), deadline).await
    }

    /// Returns tokens of a user for the password. New applications use a code instead, so that they never see passwords.
    pub async fn exchange_password(
        &self,
        client: &AuthenticatedClient,
        request: TokenRequest<'_>,
        user: &str,
        password: &str,
        source: IpAddr,
        deadline: Instant,
    ) -> Result<AccessToken, OAuthError> {
        client.check_grant(PASSWORD)?;
        let record = &client.record;
        let (scope, audiences) = (record.scope(request.scope)?, record.audiences(request.audiences)?);
        let (user, held) = self.check_user(user, password, source, deadline).await?;
        let began_ms = self.inner.clock.trusted_ms();
        self.inner.seal_keys.ensure(began_ms, deadline).await?;
        let wanted = AuthorizationRecord {
            client: client.id.clone(),
            user: user.into_owned(),
            issuer: request.issuer.to_owned(),
            audiences,
            scope,
            epoch: record.epoch,
            password_set_ms: held.password_set_ms,
            began_ms,
            ..AuthorizationRecord::default()
        };
        self.authorize(client, wanted, None, deadline).await
    }

    async fn authorize(
        &self,
        client: &AuthenticatedClient,
        wanted: AuthorizationRecord,
        code: Option<UsedCode<'_>>,
        deadline: Instant,
    ) -> Result<AccessToken, OAuthError> {
        let record = &client.record;
        let lives = Lifetimes {
            access: record.is_opaque.then_some(record.token_seconds),
            refresh: record.allows(REFRESH_TOKEN).then_some(record.refresh_seconds),
        };
        // Two logins cannot share a refresh token that can be used once: the second use would look like that of a copy.
        let is_shared = record.is_opaque && !record.rotates();
        let sharing = match (is_shared, self.old_logins_end_ms(&wanted.user)) {
            (false, _) => Sharing::Never,
            (true, None) => Sharing::ByScope,
            (true, Some(_)) => Sharing::ByScopeAndPassword,
        };
        let (accounts, id) = (&self.inner.accounts, wanted.new_id(sharing));
        let authorized = accounts.authorize(&id, &wanted, lives, code, deadline).await?;
        let authorized = authorized.ok_or_else(|| self.refuse_copy(client, &wanted.user))?;
        self.tokens_of(client, &id, &authorized, wanted.scope)
    }

    /// Records that somebody has used a copy of a code or refresh token, which has ended the login of the user. Returns the refusal.
    fn refuse_copy(&self, client: &AuthenticatedClient, user: &str) -> OAuthError {
        self.record(AuditEvent {
            principal: Principal::Client(client.id.as_str().into()),
            source: Some(client.source),
            action: AuditAction::UseCopiedToken.to_string(),
            resource: format!("login of {user}"),
            outcome: Outcome::Refused,
        });
        OAuthError::InvalidGrant
    }

    /// Returns new tokens for a refresh token. `scope` can be narrower than before.
    pub async fn refresh_token(
        &self,
        client: &AuthenticatedClient,
        token: &str,
        scope: Option<&str>,
        deadline: Instant,
    ) -> Result<AccessToken, OAuthError> {
        client.check_grant(REFRESH_TOKEN)?;
        let name = self.open_refresh(token).ok_or(OAuthError::InvalidGrant)?;
        let sent = SentRefresh {
            authorization: &name.authorization,
            number: name.number,
            family: name.family,
        };
        let scope = scope.map(|scope| sorted(scope.split(' '))).transpose()?;
        let now = self.inner.clock.trusted_ms() / 1_000;
        let refreshed =
            self.inner
                .accounts
                .refresh(sent, (&client.id, &client.record), scope.as_deref(), now, deadline);
        let (authorized, scope) = refreshed.await?;
        let scope = scope.ok_or_else(|| self.refuse_copy(client, &authorized.user))?;
        let claims = claims_of(&name.authorization, &authorized, scope.clone());
        self.note_token_use(&claims, client.source);
        self.tokens_of(client, &name.authorization, &authorized, scope)
    }
}
