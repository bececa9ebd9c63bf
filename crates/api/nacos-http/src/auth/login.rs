//! Handles logins. The answer is the same in all versions.

use crate::auth::parameters::{PASSWORD, PERSON, USERNAME};
use crate::state::Call;
use hyper::header::{self, HeaderValue};
use muster_auth::{NO_TOKEN, Session};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::AuditAction;
use schemars::JsonSchema;
use serde::Serialize;

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Token<'a> {
    access_token: &'a str,
    global_admin: bool,
    /// In seconds.
    token_ttl: u64,
    username: &'a str,
}

pub(super) async fn login(call: &Call<'_>) -> Result<Reply, Failure> {
    let (user, password) = (USERNAME.value(&call.form)?, PASSWORD.value(&call.form)?);
    let is_person = PERSON.truth(&call.form)?.unwrap_or(false);
    let (auth, source) = (call.auth, call.peer.ip());
    // The restore would revoke an application's token, and its failures would use up its attempts.
    let awaits_restore = call.naming.conduct().awaits_restore();
    if awaits_restore && !is_person {
        call.server.check_current()?;
    }
    let login = auth.login_marked(user, password, source, call.context.deadline, call.is_plain);
    let login = login.await;
    if login.is_err() && !awaits_restore {
        // A node that is behind may not know a new user or password.
        call.server.check_current()?;
    }
    let Session {
        user,
        token,
        ttl,
        is_admin,
    } = login?;
    if is_person && token != NO_TOKEN {
        auth.record_session(&user, source, AuditAction::LogIn, "command line");
    }
    let bearer = HeaderValue::try_from(format!("Bearer {token}")).expect("a token has only letters, digits and dots");
    let body = Token {
        access_token: &token,
        global_admin: is_admin,
        token_ttl: ttl.as_secs(),
        username: &user,
    };
    Ok(Reply::json(&body)
        .not_cached()
        .with_header(header::AUTHORIZATION, bearer))
}
