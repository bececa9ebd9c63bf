//! What this server tells about itself: its URL, its endpoints and its public keys.

use crate::state::OAuth;
use axum::Json;
use axum::extract::State;
use hyper::HeaderMap;
use hyper::header::HOST;
use muster_http::failure::Failure;
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Serialize;
use std::sync::Arc;

/// The longest name of a host with its port. Tokens contain it.
const HOST_BYTES_MAX: usize = 260;
/// What this server signs with.
const ALGORITHM: &str = "ES256";

/// The URL of this server: the one of the settings, or the one that the client has used.
pub(crate) fn url(oauth: &OAuth, headers: &HeaderMap) -> Result<String, Failure> {
    if let Some(url) = oauth.auth.issuer() {
        return Ok(url.to_owned());
    }
    let host = headers.get(HOST).and_then(|host| host.to_str().ok());
    match host.filter(|host| host.len() <= HOST_BYTES_MAX) {
        Some(host) => Ok(format!("{}://{host}", oauth.server.scheme(headers))),
        None => Err(Refusal::Text("the header Host is missing or too long".to_owned()).into()),
    }
}

type Names = Vec<&'static str>;

/// The metadata of RFC 8414.
#[derive(Serialize, JsonSchema)]
pub(crate) struct AuthorizationServer {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
    introspection_endpoint: String,
    revocation_endpoint: String,
    userinfo_endpoint: String,
    jwks_uri: String,
    grant_types_supported: Names,
    response_types_supported: Names,
    code_challenge_methods_supported: Names,
    authorization_response_iss_parameter_supported: bool,
    scopes_supported: Names,
    /// Libraries for OpenID Connect need it.
    subject_types_supported: Names,
    /// Libraries for OpenID Connect need it, although this server issues no id tokens.
    id_token_signing_alg_values_supported: Names,
    token_endpoint_auth_methods_supported: Names,
    introspection_endpoint_auth_methods_supported: Names,
    revocation_endpoint_auth_methods_supported: Names,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    token_endpoint_auth_signing_alg_values_supported: Names,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    introspection_endpoint_auth_signing_alg_values_supported: Names,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    revocation_endpoint_auth_signing_alg_values_supported: Names,
}

pub(crate) async fn metadata(
    State(oauth): State<Arc<OAuth>>,
    headers: HeaderMap,
) -> Result<Json<AuthorizationServer>, Failure> {
    let (url, algorithms) = (url(&oauth, &headers)?, oauth.auth.assertion_algorithms());
    let mut ways_to_authenticate = vec!["client_secret_basic", "client_secret_post"];
    if !algorithms.is_empty() {
        ways_to_authenticate.push("private_key_jwt");
    }
    // A public client sends only its id.
    let or_none = [&ways_to_authenticate[..], &["none"]].concat();
    Ok(Json(AuthorizationServer {
        authorization_endpoint: format!("{url}/oauth/authorize"),
        token_endpoint: format!("{url}/oauth/token"),
        introspection_endpoint: format!("{url}/oauth/introspect"),
        revocation_endpoint: format!("{url}/oauth/revoke"),
        userinfo_endpoint: format!("{url}/oauth/userinfo"),
        jwks_uri: format!("{url}/oauth/jwks"),
        issuer: url,
        grant_types_supported: oauth.auth.grant_types(),
        response_types_supported: vec!["code"],
        code_challenge_methods_supported: vec!["S256"],
        authorization_response_iss_parameter_supported: true,
        scopes_supported: vec!["read", "write", "admin", "trust"],
        subject_types_supported: vec!["public"],
        id_token_signing_alg_values_supported: vec![ALGORITHM],
        token_endpoint_auth_methods_supported: or_none.clone(),
        introspection_endpoint_auth_methods_supported: ways_to_authenticate,
        revocation_endpoint_auth_methods_supported: or_none,
        token_endpoint_auth_signing_alg_values_supported: algorithms.to_vec(),
        introspection_endpoint_auth_signing_alg_values_supported: algorithms.to_vec(),
        revocation_endpoint_auth_signing_alg_values_supported: algorithms.to_vec(),
    }))
}

/// A JSON Web Key Set (RFC 7517).
#[derive(Serialize, JsonSchema)]
pub(crate) struct KeySet {
    keys: Vec<PublicKey>,
}

#[derive(Serialize, JsonSchema)]
struct PublicKey {
    kty: &'static str,
    crv: &'static str,
    alg: &'static str,
    #[serde(rename = "use")]
    usage: &'static str,
    kid: String,
    x: String,
    y: String,
}

pub(crate) async fn keys(State(oauth): State<Arc<OAuth>>) -> Result<Json<KeySet>, Failure> {
    let keys = oauth.auth.public_keys().into_iter().map(|key| PublicKey {
        kty: "EC",
        crv: "P-256",
        alg: ALGORITHM,
        usage: "sig",
        kid: key.id(),
        x: key.x,
        y: key.y,
    });
    Ok(Json(KeySet { keys: keys.collect() }))
}
