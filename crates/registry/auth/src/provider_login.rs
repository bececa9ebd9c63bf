//! Signs people in to the console at an identity provider: the authorization code flow with PKCE.
//!
//! No member stores anything about an attempt. The browser keeps a random secret in a cookie, and the state, the nonce and the code
//! verifier are hashes of it. So only this browser can finish the attempt, and it can do so at any member.

use crate::auth::Auth;
use crate::issuers::{ConsoleClient, may_have_new_key, seconds};
use crate::jwt::Parts;
use crate::password::{random, sha256};
use crate::provider::{Provider, refusal};
use crate::{AuditEvent, LoginError, Outcome, ProviderError, Session};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use muster_model::{AuditAction, Principal};
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::net::IpAddr;
use std::time::Instant;

/// A longer address of a page is not kept, because browsers drop cookies of more than 4 KiB.
const PAGE_BYTES_MAX: usize = 1_024;

/// Where a browser goes to sign in.
pub struct ProviderRedirect<'a> {
    pub url: String,
    /// The browser keeps this in a cookie until it comes back.
    pub attempt: String,
    pub client: &'a ConsoleClient,
}

/// The parameters with which a provider sends the browser back, and the cookie of the attempt.
#[derive(Clone, Copy)]
pub struct Callback<'a> {
    pub attempt: Option<&'a str>,
    pub state: Option<&'a str>,
    pub code: Option<&'a str>,
    pub issuer: Option<&'a str>,
    pub error: Option<&'a str>,
}

/// A login that a browser has begun.
#[derive(Serialize, Deserialize)]
struct Attempt {
    issuer: String,
    secret: String,
    /// The page to show afterwards.
    page: String,
}

impl Attempt {
    fn parse(text: &str) -> Option<Self> {
        serde_json::from_slice(&URL_SAFE_NO_PAD.decode(text).ok()?).ok()
    }

    /// Returns a value that reveals neither the secret nor the values for other purposes.
    fn value(&self, purpose: &str) -> String {
        sha256(&format!("{purpose} {} {}", self.issuer, self.secret))
    }
}

impl Auth {
    /// The issuers at which people can sign in to the console, each with its URL.
    pub fn providers(&self) -> impl Iterator<Item = (&str, &ConsoleClient)> {
        let providers = self.inner.providers.iter();
        providers.map(|provider| (provider.issuer.url(), &provider.client))
    }

    /// Begins a login at the provider with this URL. [`Auth::finish_provider_login`] returns `page` again.
    ///
    /// # Errors
    /// [`ProviderError::Unknown`], [`ProviderError::Unavailable`].
    pub async fn begin_provider_login(&self, issuer: &str, page: &str) -> Result<ProviderRedirect<'_>, ProviderError> {
        let provider = self.provider(issuer).ok_or(ProviderError::Unknown)?;
        let endpoints = provider.endpoints(&self.inner.clock).await?;
        let attempt = Attempt {
            issuer: issuer.to_owned(),
            secret: hex::encode(random::<32>()),
            page: if page.len() <= PAGE_BYTES_MAX { page } else { "" }.to_owned(),
        };
        let challenge = URL_SAFE_NO_PAD.encode(digest(&SHA256, attempt.value("verifier").as_bytes()));
        Ok(ProviderRedirect {
            url: provider.login_url(&endpoints, &attempt.value("state"), &attempt.value("nonce"), &challenge),
            attempt: URL_SAFE_NO_PAD.encode(serde_json::to_vec(&attempt).expect("only texts")),
            client: &provider.client,
        })
    }

    /// Finishes a login. Also returns the client, and the page that it was begun for. That comes from the browser and is not checked.
    ///
    /// # Errors
    /// [`ProviderError`]. It is recorded.
    pub async fn finish_provider_login(
        &self,
        callback: Callback<'_>,
        source: IpAddr,
        deadline: Instant,
    ) -> Result<(Session, &ConsoleClient, String), ProviderError> {
        let finishing = async {
            let is_meant = |attempt: &Attempt| callback.state == Some(attempt.value("state").as_str());
            let attempt = callback.attempt.and_then(Attempt::parse).filter(is_meant);
            let attempt = attempt.ok_or(ProviderError::NotBegun)?;
            let provider = self.provider(&attempt.issuer).ok_or(ProviderError::Unknown)?;
            let claims = self.claims_of(provider, &attempt, callback, source, deadline).await?;
            let session = self.begin_session(provider, &claims, source, deadline).await?;
            Ok((session, &provider.client, attempt.page))
        };
        finishing.await.inspect_err(|error: &ProviderError| {
            // That refusal is recorded with the person.
            if *error == ProviderError::NoRole {
                return;
            }
            self.record(AuditEvent {
                principal: Principal::Anonymous,
                source: Some(source),
                action: AuditAction::LogIn.to_string(),
                resource: error.to_string(),
                outcome: Outcome::Refused,
            });
        })
    }

    /// Returns what the provider says about the person. Providers differ in where they name the groups: in the ID token, which comes
    /// first, in an access token for this cluster or its console, or at their endpoint for it.
    async fn claims_of(
        &self,
        provider: &Provider,
        attempt: &Attempt,
        callback: Callback<'_>,
        source: IpAddr,
        deadline: Instant,
    ) -> Result<Vec<Value>, ProviderError> {
        let _permit = provider.exchanges.take(source, 1).map_err(|_| LoginError::Busy)?;
        let (issuer, endpoints) = (&provider.issuer, provider.endpoints(&self.inner.clock).await?);
        // Otherwise one provider could get the code of another.
        if callback
            .issuer
            .map_or(endpoints.names_itself, |named| named != issuer.url())
        {
            return Err(ProviderError::NotBegun);
        }
        let (None, Some(code)) = (callback.error, callback.code) else {
            return Err(refusal(callback.error.unwrap_or_default()));
        };
        let tokens = provider.exchange(&endpoints, code, &attempt.value("verifier")).await?;
        let id_token = tokens["id_token"].as_str().unwrap_or_default();
        let identity = self
            .identity(provider, id_token, &attempt.value("nonce"), deadline)
            .await;
        let identity = identity.map_err(ProviderError::Token)?;
        let mut more = Vec::new();
        if let Some(token) = tokens["access_token"].as_str() {
            let verified = Parts::split(token).and_then(|token| {
                let claims: Value = token.claims()?;
                let (now, client) = (self.inner.clock.trusted_ms() / 1_000, &provider.client.id);
                // Keycloak names the client only as the party that the token was issued to.
                let mut own = claims.clone();
                own.as_object_mut()?.insert("aud".to_owned(), claims["azp"].clone());
                let is_valid = issuer.check(&token, &claims, now).is_ok()
                    || issuer
                        .check_for(std::slice::from_ref(client), &token, &own, now)
                        .is_ok();
                (is_valid && claims["iss"] == issuer.url()).then_some(claims)
            });
            more.extend(verified);
            more.extend(provider.user_info(&endpoints, token).await);
        }
        more.retain(|claims| claims["sub"] == identity["sub"]);
        more.insert(0, identity);
        Ok(more)
    }

    /// Verifies an ID token, and returns its claims.
    async fn identity(
        &self,
        provider: &Provider,
        token: &str,
        nonce: &str,
        deadline: Instant,
    ) -> Result<Value, String> {
        let (issuer, client, clock) = (&provider.issuer, &provider.client.id, &self.inner.clock);
        let parsed = Parts::split(token).and_then(|token| Some((token.claims::<Value>()?, token)));
        let (claims, token) = parsed.ok_or("there is none, or it is encrypted")?;
        let now = clock.trusted_ms() / 1_000;
        let check = || issuer.check_for(std::slice::from_ref(client), &token, &claims, now);
        if check().is_err_and(|fault| may_have_new_key(&fault)) {
            issuer.read_again(clock.now(), deadline).await;
        }
        check().map_err(|fault| fault.to_string())?;
        let checks = [
            ("iss", claims["iss"] == issuer.url()),
            ("sub", claims["sub"].is_string()),
            ("azp", claims.get("azp").is_none_or(|party| party == client.as_str())),
            ("nonce", claims["nonce"] == nonce),
            ("exp", seconds(&claims["exp"]).is_some_and(|expires| expires >= now)),
        ];
        match checks.into_iter().find(|(_, is_right)| !is_right) {
            Some((claim, _)) => Err(format!("its claim `{claim}` is wrong")),
            None => Ok(claims),
        }
    }
}
