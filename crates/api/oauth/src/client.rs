//! Extractors that authenticate the client of a request.

use crate::failure::{failed, malformed, refused};
use crate::state::OAuth;
use axum::extract::FromRequestParts;
use hyper::http::request::Parts;
use hyper::{HeaderMap, StatusCode};
use muster_auth::{Auth, AuthenticatedClient};
use muster_http::describe::{Describe, Description};
use muster_http::extract::{Caller, Params, RawParams};
use muster_http::failure::Failure;
use muster_http::sender::basic;
use muster_wire::Form;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

/// They can have only one value (RFC 6749, 3.2). Some scripts send it twice: in the query and in the form.
const SINGLE: [&str; 14] = [
    "client_assertion",
    "client_assertion_type",
    "client_id",
    "client_secret",
    "code",
    "code_verifier",
    "grant_type",
    "password",
    "redirect_uri",
    "refresh_token",
    "scope",
    "token",
    "token_type_hint",
    "username",
];

/// The only kind of assertion of RFC 7521 that clients use.
const JWT_BEARER: &str = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";

#[derive(Deserialize, JsonSchema)]
struct Credentials {
    /// Id of the client, unless it uses HTTP Basic.
    client_id: Option<String>,
    /// Secret of the client, unless it uses HTTP Basic.
    client_secret: Option<String>,
    /// What a client with keys has signed instead of sending a secret (RFC 7523).
    client_assertion: Option<String>,
    /// Must be `urn:ietf:params:oauth:client-assertion-type:jwt-bearer`, if there is an assertion.
    client_assertion_type: Option<String>,
}

/// A client that has proved who it is, or a public one, which only sends its id.
pub(crate) struct Client(pub(crate) AuthenticatedClient);

/// A client that has proved who it is.
pub(crate) struct Confidential;

impl FromRequestParts<Arc<OAuth>> for Client {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, oauth: &Arc<OAuth>) -> Result<Self, Failure> {
        let Params(sent) = Params::<Credentials>::from_request_parts(parts, oauth).await?;
        let (caller, form) = (Caller::from_request_parts(parts, oauth).await?, RawParams::of(parts));
        let differs = |name: &&&str| form.all(name).any(|value| Some(value) != form.verbatim(name));
        if let Some(name) = SINGLE.iter().find(differs) {
            return Err(malformed(&format!("{name} is sent with different values")));
        }
        let client = match &sent.client_assertion {
            Some(assertion) => by_assertion(&oauth.auth, &caller, &parts.headers, &sent, assertion).await?,
            None => by_secret(&oauth.auth, &caller, &parts.headers, &sent).await?,
        };
        Ok(Self(client))
    }
}

impl FromRequestParts<Arc<OAuth>> for Confidential {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, oauth: &Arc<OAuth>) -> Result<Self, Failure> {
        match Client::from_request_parts(parts, oauth).await? {
            Client(client) if client.is_public() => Err(unknown("a public client may not do this")),
            Client(_) => Ok(Self),
        }
    }
}

impl Describe for Client {
    fn describe(description: &mut Description) {
        Params::<Credentials>::describe(description);
    }
}

impl Describe for Confidential {
    fn describe(description: &mut Description) {
        Client::describe(description);
    }
}

async fn by_assertion(
    auth: &Auth,
    caller: &Caller,
    headers: &HeaderMap,
    sent: &Credentials,
    assertion: &str,
) -> Result<AuthenticatedClient, Failure> {
    if sent.client_secret.is_some() || basic(headers).is_some() {
        return Err(malformed("the client authenticates in two ways"));
    }
    if sent.client_assertion_type.as_deref() != Some(JWT_BEARER) {
        return Err(malformed("client_assertion_type is missing or unknown"));
    }
    let id = sent.client_id.as_deref();
    let authenticated = auth.authenticate_by_assertion(id, assertion, caller.source, caller.deadline);
    authenticated.await.map_err(failed)
}

async fn by_secret(
    auth: &Auth,
    caller: &Caller,
    headers: &HeaderMap,
    sent: &Credentials,
) -> Result<AuthenticatedClient, Failure> {
    let (id, secret) = (sent.client_id.as_deref(), sent.client_secret.as_deref());
    let basic = basic(headers);
    let decoded = basic
        .as_ref()
        .map(|(user, password)| (Form::decode(user), password, Form::decode(password)));
    let (id, readings) = match &decoded {
        Some((user, password, decoded)) => {
            if id.is_some_and(|id| id != user) {
                return Err(unknown("client_id differs from the client that is authenticated"));
            }
            // RFC 6749, 2.3.1 says that the secret is encoded as in a form. Spring's clients, curl and many others do not encode it.
            let mut readings = vec![password.as_str(), &**decoded];
            readings.dedup();
            if secret.is_some_and(|secret| !readings.contains(&secret)) {
                return Err(malformed("the request contains two different secrets"));
            }
            (&**user, readings)
        }
        None => {
            let id = id.ok_or_else(|| unknown("send the id and the secret of the client"))?;
            (id, Vec::from_iter(secret))
        }
    };
    let authenticated = auth.authenticate_by_secret(id, &readings, caller.source, caller.deadline);
    authenticated.await.map_err(failed)
}

fn unknown(text: &str) -> Failure {
    refused(StatusCode::UNAUTHORIZED, "invalid_client", text)
}
