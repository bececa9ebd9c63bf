//! Rotates the password of a user, and lists the running clients that still have an old one.

use crate::relay::{Query, ask_others};
use crate::running_clients::KnownClients;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use muster_admin_model::envelopes::{DONE, Done};
use muster_admin_model::logins::Logins;
use muster_auth::{AccountError, KEEP_DEFAULT, OldLogins};
use muster_http::accounts::HASHING;
use muster_http::endpoint::{AUTHENTICATED, Endpoint};
use muster_http::extract::{Caller, Params};
use muster_http::failure::Failure;
use muster_http::routes::Routes;
use muster_model::AuditAction;
use muster_operations::ask_members::asked;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;

pub(crate) fn routes() -> Routes<Admin> {
    Routes::new()
        .route(
            Endpoint::get("/v3/admin/muster/access/logins", AUTHENTICATED, list)
                .named("admin_logins", "Lists running clients with the state of their logins")
                .fails_with(&[403]),
        )
        .route(
            Endpoint::post("/v3/admin/muster/access/rotate-password", AUTHENTICATED, rotate)
                .named(
                    "admin_rotate_password",
                    "Sets the password of a user, and keeps the old one and its logins for a while",
                )
                .within(HASHING)
                .fails_with(&[403, 409]),
        )
        .route(
            Endpoint::post("/v3/admin/muster/access/end-old-logins", AUTHENTICATED, end_old)
                .named(
                    "admin_end_old_logins",
                    "Ends the old passwords of a user, and their logins",
                )
                .fails_with(&[403]),
        )
}

#[derive(Deserialize, JsonSchema)]
struct Filter {
    /// name of the user; if absent, the clients of all users whose logins are old or have ended
    username: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
struct Rotation {
    /// name of the user
    username: String,
    /// the new password; send it in the body
    password: String,
    /// how long the old password and its logins stay valid, at most 30 days; 7 days if absent
    keep_seconds: Option<u32>,
}

#[derive(Deserialize, JsonSchema)]
struct User {
    /// name of the user
    username: String,
}

/// Users see their own clients, because they may change their own password.
async fn list(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(Filter { username }): Params<Filter>,
) -> Result<Json<Logins>, Failure> {
    let request = caller.account_request(&admin.auth).await?;
    let user = username.as_deref();
    if user.is_none_or(|user| admin.auth.check_owner(&request, user).is_err()) {
        admin.auth.check_admin(&request, AuditAction::ListUsers)?;
    }
    if let Some(user) = user.filter(|user| !admin.auth.has_user(user)) {
        return Err(AccountError::UserNotFound(user.to_owned()).into());
    }
    Ok(Json(admin.logins(user).await))
}

async fn rotate(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(rotation): Params<Rotation>,
) -> Result<Json<Done>, Failure> {
    let (auth, user) = (&admin.auth, &rotation.username);
    let request = caller.account_request(auth).await?;
    let time = rotation.keep_seconds.map(|seconds| Duration::from_secs(seconds.into()));
    let old_logins = OldLogins::Keep(time.unwrap_or(KEEP_DEFAULT));
    auth.change_password(&request, user, &rotation.password, old_logins)
        .await?;
    Ok(Json(DONE))
}

async fn end_old(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(User { username }): Params<User>,
) -> Result<Json<Done>, Failure> {
    let request = caller.account_request(&admin.auth).await?;
    admin.auth.end_old_logins(&request, &username).await?;
    Ok(Json(DONE))
}

impl Admin {
    /// Asks all members for the running clients of a user. Without a user, for those of all users whose logins are not current. The
    /// caller has checked the permission.
    pub async fn logins(&self, user: Option<&str>) -> Logins {
        let query = &Query::Logins(user.map(str::to_owned));
        let answers = ask_others::<KnownClients>(self, query).await;
        let mut known = KnownClients::of_this_member(self, user);
        let members = asked(&answers);
        answers
            .into_values()
            .flatten()
            .for_each(|of_member| known.add(of_member));
        let mut all = known.into_logins();
        all.members = members;
        all.old_until_ms = user.and_then(|user| self.auth.old_logins_end_ms(user));
        all
    }
}
