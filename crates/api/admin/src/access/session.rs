//! The login of the caller: who it is, and its end.

use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use muster_admin_model::answers::{Bootstrap, Identity};
use muster_admin_model::envelopes::{DONE, Done};
use muster_auth::Mode;
use muster_http::extract::{Caller, Params};
use muster_http::failure::Failure;
use muster_model::AuditAction;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

pub(super) async fn bootstrap(State(admin): State<Arc<Admin>>) -> Result<Json<Bootstrap>, Failure> {
    let mut bootstrap = Bootstrap::default();
    bootstrap.file = admin.auth.bootstrap_file().await.map(|file| file.display().to_string());
    Ok(Json(bootstrap))
}

/// Goes by the token, also where the mode of access control lets everybody in.
pub(super) async fn identity(State(admin): State<Arc<Admin>>, caller: Caller) -> Result<Json<Identity>, Failure> {
    let sender = caller.account_request(&admin.auth).await?.caller;
    let mode = match admin.server.config.access {
        Mode::Open => "open",
        Mode::Observe => "observe",
        Mode::Enforced => "enforced",
    };
    let mut identity = Identity::default();
    identity.principal = sender.principal.with_name();
    identity.is_admin = sender.permissions.is_admin();
    identity.access_mode = mode.to_owned();
    Ok(Json(identity))
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Ended {
    /// the token of the login; send it in the body. Any other text ends nothing
    token: String,
}

/// Whoever has a token may end it.
pub(super) async fn log_out(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(Ended { token }): Params<Ended>,
) -> Result<Json<Done>, Failure> {
    if let Some(user) = admin.auth.log_out(&token, caller.deadline).await? {
        admin
            .auth
            .record_session(&user, caller.source, AuditAction::LogOut, "command line");
    }
    Ok(Json(DONE))
}
