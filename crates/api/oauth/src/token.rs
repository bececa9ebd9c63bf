//! Issues tokens to clients, for each grant type.

use crate::audiences::audiences;
use crate::client::Client;
use crate::failure::{failed, malformed, refused};
use crate::issuer::url;
use crate::state::OAuth;
use axum::Json;
use axum::extract::State;
use hyper::{HeaderMap, StatusCode};
use muster_auth::{AUTHORIZATION_CODE, CLIENT_CREDENTIALS, CodeExchange, PASSWORD, REFRESH_TOKEN, TokenRequest};
use muster_http::extract::{Caller, Params, RawParams};
use muster_http::failure::Failure;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Grant {
    /// `client_credentials`, `authorization_code`, `refresh_token`, or `password` if it is allowed.
    grant_type: String,
    /// What the token is limited to, separated by spaces; all scopes of the client if absent.
    scope: Option<String>,
    /// The code that the user has brought.
    code: Option<String>,
    /// The secret whose SHA-256 was sent as `code_challenge`.
    code_verifier: Option<String>,
    /// The address that the code was sent to.
    redirect_uri: Option<String>,
    /// The refresh token of the user.
    refresh_token: Option<String>,
    /// Name of the user.
    username: Option<String>,
    /// Password of the user.
    password: Option<String>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct IssuedToken {
    access_token: String,
    #[schemars(extend("const" = "Bearer"))]
    token_type: &'static str,
    /// How long it is still valid, in seconds.
    expires_in: u64,
    /// Separated by spaces.
    scope: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    refresh_token: Option<String>,
}

pub(crate) async fn issue(
    State(oauth): State<Arc<OAuth>>,
    caller: Caller,
    form: RawParams,
    headers: HeaderMap,
    Client(client): Client,
    Params(grant): Params<Grant>,
) -> Result<Json<IssuedToken>, Failure> {
    let auth = &oauth.auth;
    // The time of the endpoint is for secrets and passwords, which may have to wait for others.
    let deadline = oauth.server.clock.now() + oauth.server.config.write_timeout;
    let deadline = deadline.min(caller.deadline);
    let (issuer, audiences, offered) = (&url(&oauth, &headers)?, audiences(&form), auth.grant_types());
    let request = TokenRequest {
        issuer,
        scope: grant.scope.as_deref(),
        audiences: &audiences,
    };
    let issued = match grant.grant_type.as_str() {
        CLIENT_CREDENTIALS => auth.issue_token(&client, request, deadline).await,
        AUTHORIZATION_CODE => {
            let sent = CodeExchange {
                code: needed("code", grant.code.as_deref())?,
                verifier: grant.code_verifier.as_deref().unwrap_or_default(),
                redirect_uri: grant.redirect_uri.as_deref(),
                issuer,
            };
            auth.exchange_code(&client, sent, deadline).await
        }
        REFRESH_TOKEN => {
            let token = needed("refresh_token", grant.refresh_token.as_deref())?;
            auth.refresh_token(&client, token, request.scope, deadline).await
        }
        PASSWORD if offered.contains(&PASSWORD) => {
            let user = needed("username", grant.username.as_deref())?;
            let password = needed("password", grant.password.as_deref())?;
            auth.exchange_password(&client, request, user, password, caller.source, caller.deadline)
                .await
        }
        _ => {
            let text = format!("the grant types are: {}", offered.join(", "));
            return Err(refused(StatusCode::BAD_REQUEST, "unsupported_grant_type", &text));
        }
    };
    let issued = issued.map_err(failed)?;
    Ok(Json(IssuedToken {
        access_token: issued.token,
        token_type: "Bearer",
        expires_in: issued.ttl.as_secs(),
        scope: issued.scope,
        refresh_token: issued.refresh_token,
    }))
}

/// Returns a parameter that the grant type needs.
fn needed<'v>(name: &str, value: Option<&'v str>) -> Result<&'v str, Failure> {
    value.ok_or_else(|| malformed(&format!("{name} is missing")))
}
