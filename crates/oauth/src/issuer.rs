//! What this server tells about itself: its URL, its endpoints and its public keys.

use hyper::header::{self, HeaderValue};
use muster_http::call::Call;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_wire::Refusal;
use serde_json::{Value, json};

/// The longest name of a host with its port. Tokens contain it.
const HOST_BYTES_MAX: usize = 260;
/// How long other servers may keep the keys and the metadata. A new key signs only after a longer time.
const KEPT: HeaderValue = HeaderValue::from_static("public, max-age=300");

/// The URL of this server: the one of the settings, or the one that the client has used.
pub(crate) fn url(call: &Call<'_>) -> Result<String, Failure> {
    if let Some(url) = call.auth()?.issuer() {
        return Ok(url.to_owned());
    }
    match call.header("host").filter(|host| host.len() <= HOST_BYTES_MAX) {
        Some(host) => Ok(format!("{}://{host}", call.scheme())),
        None => Err(Refusal::Text("the header Host is missing or too long".to_owned()).into()),
    }
}

/// The metadata of RFC 8414.
pub(crate) fn metadata(call: &Call<'_>) -> Result<Reply, Failure> {
    let (url, algorithms) = (url(call)?, call.auth()?.assertion_algorithms());
    let mut ways_to_authenticate = vec!["client_secret_basic", "client_secret_post"];
    if !algorithms.is_empty() {
        ways_to_authenticate.push("private_key_jwt");
    }
    // A public client sends only its id.
    let or_none = [&ways_to_authenticate[..], &["none"]].concat();
    let mut metadata = json!({
        "issuer": url,
        "authorization_endpoint": format!("{url}/oauth/authorize"),
        "token_endpoint": format!("{url}/oauth/token"),
        "introspection_endpoint": format!("{url}/oauth/introspect"),
        "revocation_endpoint": format!("{url}/oauth/revoke"),
        "userinfo_endpoint": format!("{url}/oauth/userinfo"),
        "jwks_uri": format!("{url}/oauth/jwks"),
        "grant_types_supported": call.auth()?.grant_types(),
        "response_types_supported": ["code"],
        "code_challenge_methods_supported": ["S256"],
        "authorization_response_iss_parameter_supported": true,
        "scopes_supported": ["read", "write", "admin", "trust"],
        "token_endpoint_auth_methods_supported": or_none,
        "introspection_endpoint_auth_methods_supported": ways_to_authenticate,
        "revocation_endpoint_auth_methods_supported": or_none,
    });
    // The RFC allows no empty lists.
    if !algorithms.is_empty() {
        for endpoint in ["token", "introspection", "revocation"] {
            metadata[format!("{endpoint}_endpoint_auth_signing_alg_values_supported")] = json!(algorithms);
        }
    }
    Ok(shared(&metadata))
}

pub(crate) fn keys(call: &Call<'_>) -> Result<Reply, Failure> {
    Ok(shared(&call.auth()?.key_set()))
}

/// An answer that everybody may read, also pages of other servers.
fn shared(body: &Value) -> Reply {
    Reply::json(body)
        .with_header(header::CACHE_CONTROL, KEPT)
        .with_header(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"))
}
