//! Lets a user log in for a client.
//!
//! The page asks for the password each time, so there is no session that another page could use. The answer goes to the client through
//! the browser, but only to an address that the client has registered.

use crate::failure::{code, failed};
use crate::issuer::url;
use crate::page::{error_page, login_page};
use crate::parameters::*;
use form_urlencoded::Serializer;
use hyper::StatusCode;
use hyper::header::{self, HeaderValue};
use muster_auth::{AuthorizationRequest, LoginError, OAuthError};
use muster_http::call::Call;
use muster_http::failure::Failure;
use muster_http::reply::Reply;

/// Answers a request that the browser of a user brings: with the login page, or with an error.
pub(crate) fn ask(call: &Call<'_>) -> Result<Reply, Failure> {
    let audiences = audiences(&call.form);
    let request = request(call, &audiences)?;
    match call.auth()?.asked_scope(request) {
        Ok(scope) => Ok(login_page(&call.form, request, &scope, StatusCode::OK, "")),
        Err(error) => refuse(call, request.redirect_uri, error),
    }
}

/// Takes the decision of the user from the login page.
pub(crate) async fn decide(call: &Call<'_>) -> Result<Reply, Failure> {
    let (form, audiences) = (&call.form, audiences(&call.form));
    let request = request(call, &audiences)?;
    if DECISION.read(form)? == Some(DENY) {
        return send_back(call, request.redirect_uri, &[("error", "access_denied")]);
    }
    let user = form.verbatim(USERNAME.name).unwrap_or_default();
    let password = form.verbatim(USER_PASSWORD.name).unwrap_or_default();
    let (auth, source, deadline) = (call.auth()?, call.peer.ip(), call.context.deadline);
    match auth.approve(request, user, password, source, deadline).await {
        Ok(code) => send_back(call, request.redirect_uri, &[("code", &code)]),
        Err(OAuthError::Login(error)) => {
            let status = match error {
                LoginError::TooManyAttempts { .. } => StatusCode::TOO_MANY_REQUESTS,
                LoginError::Busy | LoginError::NoKey(_) => StatusCode::SERVICE_UNAVAILABLE,
                _ => StatusCode::FORBIDDEN,
            };
            let scope = auth.asked_scope(request).map_err(failed)?;
            Ok(login_page(form, request, &scope, status, &error.to_string()))
        }
        Err(error) => refuse(call, request.redirect_uri, error),
    }
}

/// Reads what the client asks for. An error is already the answer.
fn request<'c>(call: &'c Call<'_>, audiences: &'c [&'c str]) -> Result<AuthorizationRequest<'c>, Failure> {
    let form = &call.form;
    let (client, redirect_uri) = (ASKING_CLIENT.value(form)?, RETURN_TO.value(form)?);
    if !call.auth()?.may_redirect(client, redirect_uri) {
        return Err(Failure::Reply(Box::new(error_page(client, redirect_uri))));
    }
    let problem = match (RESPONSE_TYPE.read(form)?, CODE_CHALLENGE_METHOD.read(form)?) {
        (Some("code"), Some("S256")) => None,
        (Some("code"), _) => Some(("invalid_request", "code_challenge_method must be S256")),
        (Some(_), _) => Some(("unsupported_response_type", "response_type must be code")),
        (None, _) => Some(("invalid_request", "response_type is missing")),
    };
    if let Some((code, text)) = problem {
        let answer = send_back(call, redirect_uri, &[("error", code), ("error_description", text)])?;
        return Err(Failure::Reply(Box::new(answer)));
    }
    Ok(AuthorizationRequest {
        client,
        redirect_uri,
        scope: SCOPE.read(form)?,
        audiences,
        challenge: CODE_CHALLENGE.read(form)?.unwrap_or_default(),
    })
}

/// Sends the error to the client, if it can do something about it.
fn refuse(call: &Call<'_>, redirect_uri: &str, error: OAuthError) -> Result<Reply, Failure> {
    match code(&error) {
        Some(code) => {
            let text = error.to_string();
            send_back(call, redirect_uri, &[("error", code), ("error_description", &text)])
        }
        None => Err(failed(error)),
    }
}

/// Sends the browser to the client with this answer.
fn send_back(call: &Call<'_>, redirect_uri: &str, answer: &[(&str, &str)]) -> Result<Reply, Failure> {
    let mut query = Serializer::new(String::new());
    query.extend_pairs(answer);
    if let Some(state) = call.form.verbatim(STATE.name) {
        query.append_pair(STATE.name, state);
    }
    // RFC 9207: the client sees that the answer comes from the server that it has asked.
    query.append_pair("iss", &url(call)?);
    let separator = if redirect_uri.contains('?') { '&' } else { '?' };
    let target = format!("{redirect_uri}{separator}{}", query.finish());
    let location = HeaderValue::try_from(target).expect("a registered address and an encoded query are plain text");
    let reply = Reply::empty(StatusCode::SEE_OTHER).not_cached();
    Ok(reply.with_header(header::LOCATION, location))
}
