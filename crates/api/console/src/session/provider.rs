//! Signs visitors in at an identity provider.

use super::handlers::{SignInForm, cookie_with, sign_in_page, with_session};
use crate::html::notice::to_sign_in;
use crate::request::visit::{Visit, options, page};
use cookie::SameSite;
use hyper::StatusCode;
use hyper::header::{self, HeaderValue};
use muster_auth::{Callback, ConsoleClient, LoginError, ProviderError};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_http::sender::cookie;
use muster_model::HasKind;
use std::time::Duration;

/// Binds a login to the browser that has begun it.
const ATTEMPT_COOKIE: &str = "muster_attempt";
/// The time for signing in at the provider.
const ATTEMPT_KEPT: Duration = Duration::from_secs(600);
/// Enough for three requests to the provider, its keys, and a write.
pub(super) const PROVIDER_WAIT: Duration = Duration::from_secs(25);

/// Sends the browser to the provider.
pub(super) async fn begin(call: Visit) -> Result<Reply, Failure> {
    let SignInForm { issuer, to, .. } = call.form.parse()?;
    let redirect = match call.auth.begin_provider_login(&issuer, &to).await {
        Ok(redirect) => redirect,
        Err(error) => return Ok(refused(&call, &error)),
    };
    let Ok(location) = HeaderValue::from_bytes(redirect.url.as_bytes()) else {
        return Ok(refused(&call, &ProviderError::Unavailable));
    };
    // Lax, because a page of the provider sends the browser back.
    let attempt = cookie_with(
        ATTEMPT_COOKIE,
        &redirect.attempt,
        ATTEMPT_KEPT,
        SameSite::Lax,
        has_tls(redirect.client),
    );
    let reply = Reply::empty(StatusCode::SEE_OTHER).with_header(header::LOCATION, location);
    Ok(reply.with_header(header::SET_COOKIE, attempt).not_cached())
}

/// Receives the browser from the provider.
pub(super) async fn finish(call: Visit) -> Result<Reply, Failure> {
    let callback = Callback {
        attempt: cookie(&call.headers, ATTEMPT_COOKIE),
        state: call.form.verbatim("state"),
        code: call.form.verbatim("code"),
        issuer: call.form.verbatim("iss"),
        error: call.form.verbatim("error"),
    };
    let finishing = call
        .auth
        .finish_provider_login(callback, call.context.source, call.context.deadline);
    let (session, client, to) = match finishing.await {
        Ok(finished) => finished,
        Err(error) => return Ok(refused(&call, &error)),
    };
    let origin = client.console_url.splitn(4, '/').take(3).collect::<Vec<_>>().join("/");
    let no_attempt = cookie_with(ATTEMPT_COOKIE, "", Duration::ZERO, SameSite::Strict, has_tls(client));
    // After a redirect, the browser would not send the new cookie. The form to sign in checks `to`, and leads there.
    let reply = page(to_sign_in(options(&call.headers).texts, &to, false));
    Ok(
        with_session(&call.auth, reply, &session.token, session.ttl, &origin.to_lowercase())
            .with_header(header::SET_COOKIE, no_attempt),
    )
}

fn has_tls(client: &ConsoleClient) -> bool {
    client.console_url.starts_with("https:")
}

/// Shows the form again, in which local users can still sign in.
fn refused(call: &Visit, error: &ProviderError) -> Reply {
    let status = match error {
        ProviderError::Unknown => StatusCode::NOT_FOUND,
        ProviderError::Unavailable => StatusCode::BAD_GATEWAY,
        ProviderError::Login(LoginError::Busy | LoginError::NoKey(_)) => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::FORBIDDEN,
    };
    sign_in_page(call, Some(error.to_message())).with_status(status)
}
