//! Describes and revokes tokens.

use crate::client::{Client, Confidential};
use crate::failure::{failed, no_token, refused};
use crate::state::OAuth;
use axum::Json;
use axum::extract::State;
use bytes::Bytes;
use hyper::{HeaderMap, StatusCode};
use muster_auth::AccessClaims;
use muster_http::extract::{Caller, Params};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_http::sender::bearer;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Token {
    /// An access token, or a refresh token that is to be revoked.
    token: String,
}

#[derive(Serialize, JsonSchema)]
#[serde(untagged)]
pub(crate) enum Introspection {
    Active(Box<ActiveToken>),
    Inactive {
        #[schemars(extend("const" = false))]
        active: bool,
    },
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct ActiveToken {
    active: bool,
    token_type: &'static str,
    iss: String,
    sub: String,
    client_id: String,
    aud: Vec<String>,
    /// Separated by spaces.
    scope: String,
    /// The user who has logged in.
    #[serde(skip_serializing_if = "Option::is_none")]
    username: Option<String>,
    /// When it was issued, in seconds since the epoch.
    iat: u64,
    /// When it expires, in seconds since the epoch.
    exp: u64,
    /// Its id.
    jti: String,
}

/// Returns the claims of a valid token. Whoever asks for them shows that a running client has the token.
async fn claims_in_use(oauth: &OAuth, caller: &Caller, token: &str) -> Option<AccessClaims> {
    let claims = oauth.auth.active_token(token, caller.deadline).await?;
    oauth.auth.note_token_use(&claims, caller.source);
    Some(claims)
}

/// Answers as RFC 7662 says.
pub(crate) async fn introspect(
    State(oauth): State<Arc<OAuth>>,
    caller: Caller,
    _: Confidential,
    Params(Token { token }): Params<Token>,
) -> Result<Json<Introspection>, Failure> {
    let Some(claims) = claims_in_use(&oauth, &caller, &token).await else {
        return Ok(Json(Introspection::Inactive { active: false }));
    };
    Ok(Json(Introspection::Active(Box::new(ActiveToken {
        active: true,
        token_type: "Bearer",
        username: claims.user().map(str::to_owned),
        iss: claims.iss,
        sub: claims.sub,
        client_id: claims.client_id,
        aud: claims.aud,
        scope: claims.scope,
        iat: claims.iat,
        exp: claims.exp,
        jti: claims.jti,
    }))))
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct CheckedToken {
    active: bool,
    client_id: String,
    /// The user who has logged in.
    #[serde(skip_serializing_if = "Option::is_none")]
    user_name: Option<String>,
    /// The roles of the user, or else the roles and authorities of the client.
    authorities: Vec<String>,
    /// The servers that it is for. Absent if the client has no other audience than `muster`; every server then accepts it.
    #[serde(skip_serializing_if = "Option::is_none")]
    aud: Option<Vec<String>>,
    scope: Vec<String>,
    /// When it expires, in seconds since the epoch.
    exp: u64,
    /// Its id.
    jti: String,
}

/// Answers as `CheckTokenEndpoint` of Spring Security OAuth: the scope is a list, and a token that is not valid is an error.
pub(crate) async fn check(
    State(oauth): State<Arc<OAuth>>,
    caller: Caller,
    _: Confidential,
    Params(Token { token }): Params<Token>,
) -> Result<Json<CheckedToken>, Failure> {
    let auth = &oauth.auth;
    let Some(claims) = claims_in_use(&oauth, &caller, &token).await else {
        let text = "Token was not recognised";
        return Err(refused(StatusCode::BAD_REQUEST, "invalid_token", text));
    };
    Ok(Json(CheckedToken {
        active: true,
        user_name: claims.user().map(str::to_owned),
        authorities: auth.authorities_of_token(&claims),
        aud: (!auth.has_default_audience(&claims)).then_some(claims.aud),
        client_id: claims.client_id,
        scope: claims.scope.split(' ').map(str::to_owned).collect(),
        exp: claims.exp,
        jti: claims.jti,
    }))
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct OwnToken {
    /// The access token, unless it is in the header `Authorization`.
    access_token: Option<String>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct TokenHolder {
    /// The user who has logged in, or else the client.
    sub: String,
    /// The same, where Spring looks for it.
    name: String,
    client_id: String,
    /// Separated by spaces.
    scope: String,
    /// The roles of the user, or else the roles and authorities of the client.
    authorities: Vec<String>,
}

/// Tells a client or another server whose access token it has.
pub(crate) async fn user_info(
    State(oauth): State<Arc<OAuth>>,
    caller: Caller,
    headers: HeaderMap,
    Params(sent): Params<OwnToken>,
) -> Result<Json<TokenHolder>, Failure> {
    let auth = &oauth.auth;
    let token = bearer(&headers).or(sent.access_token.as_deref());
    let claims = claims_in_use(&oauth, &caller, token.ok_or_else(no_token)?);
    let claims = claims.await.ok_or_else(no_token)?;
    Ok(Json(TokenHolder {
        authorities: auth.authorities_of_token(&claims),
        name: claims.sub.clone(),
        sub: claims.sub,
        client_id: claims.client_id,
        scope: claims.scope,
    }))
}

/// Answers as RFC 7009 says: it is no error if the token is unknown.
pub(crate) async fn revoke(
    State(oauth): State<Arc<OAuth>>,
    caller: Caller,
    Client(client): Client,
    Params(Token { token }): Params<Token>,
) -> Result<Reply, Failure> {
    let (auth, source, deadline) = (&oauth.auth, caller.source, caller.deadline);
    let revoked = auth.revoke_token(&client, &token, source, deadline);
    revoked.await.map_err(failed)?;
    // The body is empty, but simple-oauth2 refuses every answer of another type.
    Ok(Reply::of_type("application/json", Bytes::new()))
}
