//! Authenticates the client that sends a request.

use crate::failure::{failed, refused};
use crate::parameters::*;
use hyper::StatusCode;
use muster_auth::AuthenticatedClient;
use muster_http::call::Call;
use muster_http::failure::Failure;
use muster_http::sender::basic;
use muster_wire::Form;

/// RFC 6749, 3.2 allows them once. `resource` can be repeated (RFC 8707).
const ONCE: [&str; 14] = [
    USERNAME.name,
    USER_PASSWORD.name,
    GRANT_TYPE.name,
    SCOPE.name,
    CODE.name,
    CODE_VERIFIER.name,
    REDIRECT_URI.name,
    REFRESH.name,
    CLIENT_ID.name,
    CLIENT_SECRET.name,
    ASSERTION.name,
    ASSERTION_TYPE.name,
    TOKEN.name,
    TOKEN_TYPE_HINT.name,
];

/// The only kind of assertion of RFC 7521 that clients use.
const JWT_BEARER: &str = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";

/// Checks the id and the secret of the client, which it sends by HTTP Basic or in the form, or what it has signed.
pub(crate) async fn authenticate(call: &Call<'_>) -> Result<AuthenticatedClient, Failure> {
    let client = authenticate_or_public(call).await?;
    if client.is_public() {
        return Err(unknown("a public client may not do this"));
    }
    Ok(client)
}

/// As [`authenticate`]. A public client only sends its id.
pub(crate) async fn authenticate_or_public(call: &Call<'_>) -> Result<AuthenticatedClient, Failure> {
    let malformed = |text: &str| refused(StatusCode::BAD_REQUEST, "invalid_request", text);
    if let Some(name) = ONCE.iter().find(|name| call.form.all(name).count() > 1) {
        return Err(malformed(&format!("{name} is sent more than once")));
    }
    let (id, secret) = (CLIENT_ID.read(&call.form)?, CLIENT_SECRET.read(&call.form)?);
    let (auth, source, deadline) = (call.auth()?, call.peer.ip(), call.context.deadline);
    if let Some(assertion) = ASSERTION.read(&call.form)? {
        if secret.is_some() || basic(&call.headers).is_some() {
            return Err(malformed("the client authenticates in two ways"));
        }
        if ASSERTION_TYPE.read(&call.form)? != Some(JWT_BEARER) {
            return Err(malformed("client_assertion_type is missing or unknown"));
        }
        let authenticated = auth.authenticate_by_assertion(id, assertion, source, deadline);
        return authenticated.await.map_err(failed);
    }
    let (id, secret) = match (basic(&call.headers), id, secret) {
        (Some(_), _, Some(_)) => return Err(malformed("the secret is sent in two ways")),
        (Some((user, password)), id, None) => {
            let user = Form::decode(&user).into_owned();
            if id.is_some_and(|id| id != user) {
                return Err(unknown("client_id differs from the client that is authenticated"));
            }
            (user, Some(Form::decode(&password).into_owned()))
        }
        (None, Some(id), secret) => (id.to_owned(), secret.map(str::to_owned)),
        (None, None, _) => return Err(unknown("send the id and the secret of the client")),
    };
    let authenticated = auth.authenticate_client(&id, secret.as_deref(), source, deadline);
    authenticated.await.map_err(failed)
}

fn unknown(text: &str) -> Failure {
    refused(StatusCode::UNAUTHORIZED, "invalid_client", text)
}
