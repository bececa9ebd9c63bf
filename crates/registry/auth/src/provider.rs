//! The requests to an identity provider at which people sign in to the console (OpenID Connect Core, section 3.1).

use crate::ProviderError;
use crate::document;
use crate::issuers::{ConsoleClient, Issuer, is_same_server};
use bytes::Bytes;
use form_urlencoded::{Serializer, byte_serialize};
use http_body_util::Full;
use hyper::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use hyper::http::request::Builder;
use hyper::{Request, StatusCode};
use muster_model::Networks;
use muster_outbound::{Client, basic_authorization};
use muster_runtime::{Clock, Quota, SourceShare};
use serde_json::Value;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The page of the console to which the provider sends the browser back.
const CALLBACK_PAGE: &str = "sign-in-callback";
const TIMEOUT: Duration = Duration::from_secs(5);
/// How long the metadata are used, and how long a failure to read them counts. Anybody can begin a login.
const METADATA_KEPT: Duration = Duration::from_secs(300);
const FAILURE_KEPT: Duration = Duration::from_secs(2);
/// The most logins that wait for the provider.
const EXCHANGES_MAX: usize = 32;

/// What the metadata of a provider say about logins.
pub(crate) struct Endpoints {
    authorization: String,
    token: String,
    user_info: Option<String>,
    /// Whether the secret belongs into the form, and not into a header.
    posts_secret: bool,
    /// Whether the provider names itself when it sends the browser back (RFC 9207).
    pub(crate) names_itself: bool,
    client: Client,
}

impl Endpoints {
    async fn ask(&self, request: Builder, body: Bytes) -> Result<(StatusCode, Value), document::Error> {
        let request = request.header(ACCEPT, "application/json").body(Full::new(body))?;
        let url = request.uri().clone();
        let sent = document::send(&self.client, request).await;
        let (status, body) = sent.map_err(|error| format!("{url}: {error}"))?;
        // Without the body, which can contain tokens or repeat the secret.
        let answer = serde_json::from_slice(&body).map_err(|_| format!("{url}: answers {status} without JSON"))?;
        Ok((status, answer))
    }
}

/// The endpoints or the failure to read them, and until when that counts.
type CachedEndpoints = (Result<Arc<Endpoints>, ProviderError>, Instant);

pub(crate) struct Provider {
    pub(crate) issuer: Arc<Issuer>,
    pub(crate) client: ConsoleClient,
    pub(crate) exchanges: Arc<Quota>,
    /// Locked while they are read, so that all logins wait for one request.
    endpoints: tokio::sync::Mutex<Option<CachedEndpoints>>,
}

impl Provider {
    /// `None` if nobody signs in at this issuer.
    pub(crate) fn new(issuer: &Arc<Issuer>, gateways: &Networks) -> Option<Self> {
        let share = SourceShare {
            exempt: gateways.clone(),
            ..SourceShare::default()
        };
        Some(Self {
            client: issuer.config.console.clone()?,
            issuer: Arc::clone(issuer),
            exchanges: Quota::new(EXCHANGES_MAX, &share),
            endpoints: tokio::sync::Mutex::default(),
        })
    }

    pub(crate) async fn endpoints(&self, clock: &Clock) -> Result<Arc<Endpoints>, ProviderError> {
        let mut known = self.endpoints.lock().await;
        if let Some((endpoints, until)) = &*known
            && clock.now() < *until
        {
            return endpoints.clone();
        }
        let read = self.logged(self.read_endpoints()).await.map(Arc::new);
        let kept = if read.is_ok() { METADATA_KEPT } else { FAILURE_KEPT };
        *known = Some((read.clone(), clock.now() + kept));
        read
    }

    async fn read_endpoints(&self) -> Result<Endpoints, document::Error> {
        let client = document::client(self.issuer.config.authority.as_deref()).await?;
        let (metadata, own) = (self.issuer.metadata().await?.rest, self.issuer.url());
        let url = |name: &str| {
            let is_url =
                |url: &&str| url.starts_with("https://") || (url.starts_with("http://") && own.starts_with("http://"));
            let url = metadata[name].as_str().filter(is_url).map(str::to_owned);
            url.ok_or_else(|| format!("its metadata have no `{name}`, or one without TLS"))
        };
        // As for the keys, the provider cannot choose which servers a node connects to.
        let token = match self.client.token_url.clone() {
            Some(token) => token,
            None => match url("token_endpoint")? {
                token if is_same_server(&token, own) => token,
                token => {
                    return Err(format!(
                        "its tokens are on another server; if you trust it, set `token_url` to {token}"
                    )
                    .into());
                }
            },
        };
        let is_trusted = |url: &String| is_same_server(url, own) || is_same_server(url, &token);
        let methods = metadata["token_endpoint_auth_methods_supported"].as_array();
        Ok(Endpoints {
            authorization: url("authorization_endpoint")?,
            user_info: url("userinfo_endpoint").ok().filter(is_trusted),
            posts_secret: methods.is_some_and(|methods| !methods.contains(&"client_secret_basic".into())),
            names_itself: metadata["authorization_response_iss_parameter_supported"] == true,
            token,
            client,
        })
    }

    fn redirect_uri(&self) -> String {
        format!("{}{CALLBACK_PAGE}", self.client.console_url)
    }

    /// The URL at which a person signs in.
    pub(crate) fn login_url(&self, endpoints: &Endpoints, state: &str, nonce: &str, challenge: &str) -> String {
        let query = form([
            ("response_type", "code"),
            ("client_id", &self.client.id),
            ("redirect_uri", &self.redirect_uri()),
            ("scope", &self.client.scopes.join(" ")),
            ("state", state),
            ("nonce", nonce),
            ("code_challenge", challenge),
            ("code_challenge_method", "S256"),
        ]);
        let separator = if endpoints.authorization.contains('?') {
            '&'
        } else {
            '?'
        };
        format!("{}{separator}{query}", endpoints.authorization)
    }

    /// Exchanges a code, and returns the answer with the tokens.
    pub(crate) async fn exchange(
        &self,
        endpoints: &Endpoints,
        code: &str,
        verifier: &str,
    ) -> Result<Value, ProviderError> {
        let (client, redirect_uri) = (&self.client, self.redirect_uri());
        let mut fields = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("code_verifier", verifier),
            ("redirect_uri", redirect_uri.as_str()),
        ];
        let mut request = Request::post(&endpoints.token).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        match &client.secret {
            None => fields.push(("client_id", &client.id)),
            Some(secret) if endpoints.posts_secret => {
                fields.extend([("client_id", client.id.as_str()), ("client_secret", secret)]);
            }
            Some(secret) => {
                // RFC 6749, section 2.3.1.
                let [id, secret] = [&client.id, secret].map(|text| byte_serialize(text.as_bytes()).collect::<String>());
                request = request.header(AUTHORIZATION, basic_authorization(&format!("{id}:{secret}")));
            }
        }
        match self.logged(endpoints.ask(request, form(fields).into())).await? {
            (StatusCode::OK, tokens) => Ok(tokens),
            (_, error) => Err(refusal(error["error"].as_str().unwrap_or_default())),
        }
    }

    /// Returns the claims of the user from the provider. `None` if it tells none.
    pub(crate) async fn user_info(&self, endpoints: &Endpoints, access_token: &str) -> Option<Value> {
        let request =
            Request::get(endpoints.user_info.as_ref()?).header(AUTHORIZATION, format!("Bearer {access_token}"));
        let (status, claims) = self.logged(endpoints.ask(request, Bytes::new())).await.ok()?;
        (status == StatusCode::OK).then_some(claims)
    }

    /// Limits the time of a request. Why it has failed is only for operators.
    async fn logged<T>(&self, request: impl Future<Output = Result<T, document::Error>>) -> Result<T, ProviderError> {
        let answer = tokio::time::timeout(TIMEOUT, request).await;
        let answer = answer.unwrap_or_else(|_| Err(format!("no answer within {TIMEOUT:?}").into()));
        answer.map_err(|error| {
            tracing::warn!(issuer = self.issuer.url(), %error, "a request to an identity provider has failed");
            ProviderError::Unavailable
        })
    }
}

fn form<'a>(fields: impl IntoIterator<Item = (&'a str, &'a str)>) -> String {
    Serializer::new(String::new()).extend_pairs(fields).finish()
}

/// Shows only the codes of the standards. Another text could repeat the secret, or come from a link of an attacker.
pub(crate) fn refusal(code: &str) -> ProviderError {
    const CODES: &str = "access_denied consent_required interaction_required invalid_client invalid_grant invalid_request invalid_scope \
        login_required server_error temporarily_unavailable unauthorized_client unsupported_grant_type unsupported_response_type";
    let known = CODES.split(' ').find(|known| *known == code);
    ProviderError::Refused(known.unwrap_or("unknown error").to_owned())
}
