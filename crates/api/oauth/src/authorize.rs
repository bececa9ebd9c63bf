//! Lets a user log in for a client.
//!
//! The page asks for the password each time, so there is no session that another page could use. The answer goes to the client through
//! the browser, but only to an address that the client has registered.

use crate::audiences::audiences;
use crate::failure::{self, code, failed};
use crate::issuer::url;
use crate::page::{DENY, error_page, login_page};
use crate::state::OAuth;
use axum::extract::State;
use form_urlencoded::Serializer;
use hyper::header::{self, HeaderValue};
use hyper::{HeaderMap, StatusCode};
use muster_auth::{AuthorizationRequest, LoginError, OAuthError};
use muster_http::extract::{Caller, Params, RawParams};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

const UNKNOWN_TARGET: &str = "there is no such client, or it has not registered this redirect_uri";

/// What a client asks a user for.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct AuthorizeParams {
    /// Id of the client.
    client_id: String,
    /// Where the user goes afterwards: an address that the client has registered. Can be absent if it has only one.
    redirect_uri: Option<String>,
    /// Must be `code`.
    response_type: Option<String>,
    /// What the token is limited to, separated by spaces; all scopes of the client if absent.
    scope: Option<String>,
    /// Any text, which is sent back to the client.
    #[schemars(length(min = 1))]
    state: Option<String>,
    /// The SHA-256 of a secret that only the client has, in base64 (RFC 7636). A public client must send it.
    code_challenge: Option<String>,
    /// Must be `S256`, if there is a challenge.
    code_challenge_method: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Decision {
    /// Name of the user.
    #[serde(default)]
    username: String,
    /// Password of the user.
    #[serde(default)]
    password: String,
    /// `deny`, or anything else to allow it.
    #[serde(default)]
    decision: String,
}

/// Answers a request that the browser of a user brings: with the login page, or with an error.
pub(crate) async fn ask(
    State(oauth): State<Arc<OAuth>>,
    form: RawParams,
    headers: HeaderMap,
    Params(params): Params<AuthorizeParams>,
) -> Result<Reply, Failure> {
    let (login, audiences) = (Login::begin(&oauth, &headers, &params)?, audiences(&form));
    let request = login.request(&audiences);
    match oauth.auth.asked_scope(request) {
        Ok(scope) => Ok(login_page(&form, request, &scope, StatusCode::OK, "")),
        Err(error) => login.refuse(error),
    }
}

/// Takes the decision of the user from the login page.
pub(crate) async fn decide(
    State(oauth): State<Arc<OAuth>>,
    caller: Caller,
    form: RawParams,
    headers: HeaderMap,
    Params(params): Params<AuthorizeParams>,
    Params(sent): Params<Decision>,
) -> Result<Reply, Failure> {
    let (login, audiences) = (Login::begin(&oauth, &headers, &params)?, audiences(&form));
    if sent.decision == DENY {
        return login.send_back(&[("error", "access_denied")]);
    }
    let (auth, request) = (&oauth.auth, login.request(&audiences));
    let (source, deadline) = (caller.source, caller.deadline);
    let approved = auth.approve(request, &sent.username, &sent.password, source, deadline);
    match approved.await {
        Ok(code) => login.send_back(&[("code", &code)]),
        Err(OAuthError::Login(error)) => {
            let status = match error {
                LoginError::TooManyAttempts { .. } => StatusCode::TOO_MANY_REQUESTS,
                LoginError::Busy | LoginError::DirectoryUnavailable | LoginError::NoKey(_) => {
                    StatusCode::SERVICE_UNAVAILABLE
                }
                _ => StatusCode::FORBIDDEN,
            };
            let scope = auth.asked_scope(request).map_err(failed)?;
            Ok(login_page(&form, request, &scope, status, &error.to_string()))
        }
        Err(error) => login.refuse(error),
    }
}

/// A request whose answer goes to an address that the client has registered.
struct Login<'a> {
    oauth: &'a OAuth,
    headers: &'a HeaderMap,
    params: &'a AuthorizeParams,
    redirect_uri: String,
}

impl<'a> Login<'a> {
    /// Checks what the client asks for. An error is already the answer.
    fn begin(oauth: &'a OAuth, headers: &'a HeaderMap, params: &'a AuthorizeParams) -> Result<Self, Failure> {
        let (client, named) = (&params.client_id, params.redirect_uri.as_deref());
        let Some(redirect_uri) = oauth.auth.redirect_uri(client, named) else {
            let accepted = headers.get(header::ACCEPT).and_then(|kinds| kinds.to_str().ok());
            let reply = match accepted.is_some_and(|kinds| kinds.contains("text/html")) {
                true => error_page(client, named),
                false => failure::error(StatusCode::BAD_REQUEST, "invalid_request", UNKNOWN_TARGET),
            };
            return Err(Failure::Reply(Box::new(reply)));
        };
        let login = Self {
            oauth,
            headers,
            params,
            redirect_uri,
        };
        let is_plain = params.code_challenge.is_some() && params.code_challenge_method.as_deref() != Some("S256");
        let (code, text) = match params.response_type.as_deref() {
            Some("code") if is_plain => ("invalid_request", "code_challenge_method must be S256"),
            Some("code") => return Ok(login),
            Some(_) => ("unsupported_response_type", "response_type must be code"),
            None => ("invalid_request", "response_type is missing"),
        };
        let answer = login.send_back(&[("error", code), ("error_description", text)])?;
        Err(Failure::Reply(Box::new(answer)))
    }

    fn request<'r>(&'r self, audiences: &'r [&'r str]) -> AuthorizationRequest<'r> {
        AuthorizationRequest {
            client: &self.params.client_id,
            redirect_uri: &self.redirect_uri,
            scope: self.params.scope.as_deref(),
            audiences,
            challenge: self.params.code_challenge.as_deref().unwrap_or_default(),
        }
    }

    /// Sends the error to the client, if it can do something about it.
    fn refuse(&self, error: OAuthError) -> Result<Reply, Failure> {
        match code(&error) {
            Some(code) => self.send_back(&[("error", code), ("error_description", &error.to_string())]),
            None => Err(failed(error)),
        }
    }

    /// Sends the browser to the client with this answer.
    fn send_back(&self, answer: &[(&str, &str)]) -> Result<Reply, Failure> {
        let mut query = Serializer::new(String::new());
        query.extend_pairs(answer);
        if let Some(state) = &self.params.state {
            query.append_pair("state", state);
        }
        // RFC 9207: the client sees that the answer comes from the server that it has asked.
        query.append_pair("iss", &url(self.oauth, self.headers)?);
        let separator = if self.redirect_uri.contains('?') { '&' } else { '?' };
        let target = format!("{}{separator}{}", self.redirect_uri, query.finish());
        let location = HeaderValue::from_bytes(target.as_bytes())
            .expect("a registered address and an encoded query are plain text");
        let reply = Reply::empty(StatusCode::SEE_OTHER).not_cached();
        Ok(reply.with_header(header::LOCATION, location))
    }
}
