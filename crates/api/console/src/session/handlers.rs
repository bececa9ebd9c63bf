//! Signs visitors in and out, changes their passwords, and stores their options.

use super::view::{SignIn, change_password};
use crate::access::handlers::author;
use crate::html::Texts;
use crate::html::format::link;
use crate::html::frame::{Theme, Visitor};
use crate::request::failure::show_again;
use crate::request::frame::frame;
use crate::request::visit::{OPTIONS_COOKIE, Visit, page, see_other, visitor};
use cookie::{Cookie, SameSite};
use hyper::StatusCode;
use hyper::header::{self, HeaderValue};
use muster_auth::{AccountError, Auth, Credentials, LoginError, NO_TOKEN, Request, Session};
use muster_http::failure::Failure;
use muster_http::login_cookies::own_name;
use muster_http::nacos_error::sentence;
use muster_http::origins::{ORIGIN_COOKIE, SITE_COOKIE, proof};
use muster_http::reply::Reply;
use muster_http::sender::{self, SESSION_COOKIE, session_token};
use muster_model::{AuditAction, ErrorKind, ErrorMessage, HasKind};
use schemars::JsonSchema;
use serde::Deserialize;
use std::time::Duration;

/// How the audit names this console.
const CONSOLE: &str = "web console";
/// How long a browser keeps the options.
const OPTIONS_KEPT: Duration = Duration::from_secs(365 * 24 * 3_600);

/// The password is not among the fields, because they are trimmed.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct SignInForm {
    /// The page to show afterwards.
    pub(super) to: String,
    pub(super) username: String,
    /// Whether a visitor who has signed in wants to be somebody else.
    pub(super) again: Option<String>,
    /// The identity provider.
    pub(super) issuer: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct OptionsForm {
    to: String,
    language: String,
    theme: String,
    keys: bool,
}

pub(super) async fn show_sign_in(call: Visit) -> Result<Reply, Failure> {
    let SignInForm { to, again, .. } = call.form.parse()?;
    if again.is_none() && visitor(&call).name().is_some() {
        return Ok(see_other(&to));
    }
    Ok(sign_in_page(&call, None))
}

pub(super) fn sign_in_page(call: &Visit, refused: Option<ErrorMessage>) -> Reply {
    // Texts that may be absent are never refused.
    let SignInForm { to, username, .. } = call.form.parse().unwrap_or_default();
    let providers = call.auth.providers().map(|(issuer, client)| {
        // The address from the settings, because the provider sends the browser back there, and it needs its cookie.
        let page = link("sign-in-with", &[("issuer", issuer), ("to", &to)]);
        (client.name.clone(), format!("{}{page}", client.console_url))
    });
    let view = SignIn {
        providers: providers.collect(),
        to,
        user: username,
        has_users: call.auth.has_users(),
        refused,
    };
    page(view.render(&frame(call, None)))
}

/// Checks the password like the logins of Nacos's API.
pub(super) async fn sign_in(call: Visit) -> Result<Reply, Failure> {
    let SignInForm { to, username, .. } = call.form.parse()?;
    let user = &*username;
    let password = call.form.verbatim("password").unwrap_or_default();
    let auth = &call.auth;
    let login = auth
        .login(user, password, call.context.source, call.context.deadline)
        .await;
    match login {
        Ok(Session { user, token, ttl, .. }) if token != NO_TOKEN => {
            auth.record_session(&user, call.context.source, AuditAction::LogIn, CONSOLE);
            let origin = call.header(header::ORIGIN.as_str()).unwrap_or_default();
            Ok(with_session(auth, see_other(&to), &token, ttl, origin))
        }
        // While access control is off, a wrong login succeeds without a token.
        Ok(_) => Ok(refused(&call, &LoginError::Refused)),
        Err(error) => Ok(refused(&call, &error)),
    }
}

/// Sets the cookies of a login for the pages of `origin`.
pub(super) fn with_session(auth: &Auth, mut reply: Reply, token: &str, ttl: Duration, origin: &str) -> Reply {
    let has_tls = origin.starts_with("https:");
    let proof = proof(token, origin);
    for (shared_name, value) in [(SESSION_COOKIE, token), (ORIGIN_COOKIE, proof.as_str())] {
        for name in [shared_name.to_owned()].into_iter().chain(own_name(auth, shared_name)) {
            reply = reply.with_header(
                header::SET_COOKIE,
                cookie_with(&name, value, ttl, SameSite::Strict, has_tls),
            );
        }
    }
    reply
}

/// Sets the cookie by which the node knows the forms of this page, if the browser lacks it.
pub(crate) fn with_site(call: &Visit, reply: Reply) -> Reply {
    if sender::cookie(&call.headers, SITE_COOKIE).is_some() || reply.status != StatusCode::OK {
        return reply;
    }
    reply.with_header(header::SET_COOKIE, cookie(call, SITE_COOKIE, "1", OPTIONS_KEPT))
}

fn refused(call: &Visit, error: &LoginError) -> Reply {
    sign_in_page(call, Some(error.to_message())).with_status(StatusCode::FORBIDDEN)
}

/// Ends the login on all members, because somebody may have copied the cookie.
pub(super) async fn sign_out(call: Visit) -> Result<Reply, Failure> {
    let ended = match session_token(&call.headers) {
        Some(token) => end_login(&call.auth, &call, token).await,
        None => Ok(None),
    };
    let reply = match ended {
        Ok(user) => {
            if let Some(user) = user {
                call.auth
                    .record_session(&user, call.context.source, AuditAction::LogOut, CONSOLE);
            }
            see_other("services")
        }
        Err(error) => {
            let (status, reason) = sentence(&error.into());
            let reason = reason.kind.with(format!(
                "this browser is signed out, but the login stays valid until it expires: {reason}"
            ));
            sign_in_page(&call, Some(reason)).with_status(status)
        }
    };
    Ok(without_session(&call, reply))
}

/// Returns the local user whose login has ended.
async fn end_login(auth: &Auth, call: &Visit, token: &str) -> Result<Option<String>, AccountError> {
    auth.end_provider_session(token, call.context.source, call.context.deadline)
        .await?;
    auth.log_out(token, call.context.deadline).await
}

/// Shows the form for a new password to everybody who has signed in.
pub(super) async fn ask_password(call: Visit) -> Result<Reply, Failure> {
    match visitor(&call) {
        Visitor::User(_) => Ok(page(change_password(&frame(&call, None), None))),
        Visitor::Anybody | Visitor::SignedOut | Visitor::External(_) => Err(signed_out()),
    }
}

fn signed_out() -> Failure {
    Failure::Denied(ErrorKind::LoginRequired.with("sign in first"))
}

/// Changes the password of the visitor. All logins with the old one end, also this one.
pub(super) async fn save_password(call: Visit) -> Result<Reply, Failure> {
    match set_password(&call).await {
        Ok(()) => Ok(without_session(&call, see_other("sign-in"))),
        Err(failure) => show_again(failure, |refused| {
            Ok(page(change_password(&frame(&call, None), Some(&refused))))
        }),
    }
}

async fn set_password(call: &Visit) -> Result<(), Failure> {
    let (visitor, auth) = (author(call).await?, &call.auth);
    let user = visitor.caller.principal.user().ok_or_else(signed_out)?;
    let typed = |name| call.form.verbatim(name).unwrap_or_default();
    // Somebody else may use this browser.
    let old = Credentials::Password {
        user,
        password: typed("old"),
    };
    // This login decides, and not the session: a password that a rotation has kept logs in, but sets no new one.
    let with_password = Request {
        caller: auth.identify(old, visitor.source, visitor.deadline).await?,
        ..visitor.clone()
    };
    Ok(auth.set_password(&with_password, user, typed("new")).await?)
}

pub(super) async fn set_options(call: Visit) -> Result<Reply, Failure> {
    let form: OptionsForm = call.form.parse()?;
    let language = Texts::of_code(&form.language).unwrap_or_default();
    let theme = Theme::parse(&form.theme).unwrap_or_default();
    let keys = if form.keys { "on" } else { "off" };
    let value = format!("{}.{}.{keys}", language.code(), theme.as_str());
    Ok(see_other(&form.to).with_header(header::SET_COOKIE, cookie(&call, OPTIONS_COOKIE, &value, OPTIONS_KEPT)))
}

/// Removes the cookie of a login.
fn without_session(call: &Visit, reply: Reply) -> Reply {
    let own = [SESSION_COOKIE, ORIGIN_COOKIE].map(|name| own_name(&call.auth, name));
    let names = [SESSION_COOKIE]
        .into_iter()
        .chain(own.iter().flatten().map(String::as_str));
    let cookies = names.map(|name| cookie(call, name, "", Duration::ZERO));
    cookies.fold(reply, |reply, cookie| reply.with_header(header::SET_COOKIE, cookie))
}

/// A cookie that no script can read, and that browsers send only with requests that the console itself starts.
fn cookie(call: &Visit, name: &str, value: &str, kept: Duration) -> HeaderValue {
    // The origin tells whether the browser uses TLS, also if a proxy ends it.
    let origin = call.header(header::ORIGIN.as_str()).unwrap_or_default();
    cookie_with(name, value, kept, SameSite::Strict, origin.starts_with("https:"))
}

/// It has no path, so it counts for the folder of the console wherever a proxy shows that.
pub(super) fn cookie_with(name: &str, value: &str, kept: Duration, same_site: SameSite, has_tls: bool) -> HeaderValue {
    let cookie = Cookie::build((name, value))
        .max_age(kept.try_into().unwrap_or_default())
        .http_only(true)
        .same_site(same_site)
        .secure(has_tls);
    HeaderValue::from_bytes(cookie.to_string().as_bytes()).unwrap_or(HeaderValue::from_static("invalid="))
}
