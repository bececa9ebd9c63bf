//! Describes and revokes tokens.

use crate::client::{authenticate, authenticate_or_public};
use crate::failure::{failed, no_token, refused};
use crate::parameters::TOKEN;
use hyper::StatusCode;
use muster_auth::AccessClaims;
use muster_http::call::Call;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_http::sender::bearer;
use serde_json::{Value, json};

/// Answers as RFC 7662 says.
pub(crate) async fn introspect(call: &Call<'_>) -> Result<Reply, Failure> {
    let token = TOKEN.value(&call.form)?;
    authenticate(call).await?;
    let body = match call.auth()?.active_token(token, call.context.deadline).await {
        Some(claims) => with_user(
            &claims,
            "username",
            json!({
                "active": true,
                "token_type": "Bearer",
                "iss": claims.iss,
                "sub": claims.sub,
                "client_id": claims.client_id,
                "aud": claims.aud,
                "scope": claims.scope,
                "iat": claims.iat,
                "exp": claims.exp,
                "jti": claims.jti,
            }),
        ),
        None => json!({ "active": false }),
    };
    Ok(Reply::json(&body).not_cached())
}

/// Answers as `CheckTokenEndpoint` of Spring Security OAuth: the scope is a list, and a token that is not valid is an error.
pub(crate) async fn check(call: &Call<'_>) -> Result<Reply, Failure> {
    let token = TOKEN.value(&call.form)?;
    authenticate(call).await?;
    let auth = call.auth()?;
    let Some(claims) = auth.active_token(token, call.context.deadline).await else {
        let text = "Token was not recognised";
        return Err(refused(StatusCode::BAD_REQUEST, "invalid_token", text));
    };
    let body = json!({
        "active": true,
        "client_id": claims.client_id,
        "authorities": auth.roles_of_token(&claims),
        "aud": claims.aud,
        "scope": claims.scope.split(' ').collect::<Vec<_>>(),
        "exp": claims.exp,
        "jti": claims.jti,
    });
    Ok(Reply::json(&with_user(&claims, "user_name", body)).not_cached())
}

/// Adds the name of the user, if there is one.
fn with_user(claims: &AccessClaims, member: &str, mut body: Value) -> Value {
    if let Some(user) = claims.user() {
        body[member] = user.into();
    }
    body
}

/// Tells a client or another server whose access token it has. Spring looks for `name` and `authorities`.
pub(crate) async fn user_info(call: &Call<'_>) -> Result<Reply, Failure> {
    let auth = call.auth()?;
    let claims = match bearer(&call.headers) {
        Some(token) => auth.active_token(token, call.context.deadline).await,
        None => None,
    };
    let Some(claims) = claims else {
        return Err(no_token());
    };
    let body = json!({
        "sub": claims.sub,
        "name": claims.sub,
        "client_id": claims.client_id,
        "scope": claims.scope,
        "authorities": auth.roles_of_token(&claims),
    });
    Ok(Reply::json(&body).not_cached())
}

/// Answers as RFC 7009 says: it is no error if the token is unknown.
pub(crate) async fn revoke(call: &Call<'_>) -> Result<Reply, Failure> {
    let token = TOKEN.value(&call.form)?;
    let client = authenticate_or_public(call).await?;
    let revoked = call
        .auth()?
        .revoke_token(&client, token, call.peer.ip(), call.context.deadline);
    revoked.await.map_err(failed)?;
    Ok(Reply::empty(StatusCode::OK).not_cached())
}
