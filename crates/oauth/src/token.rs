//! Issues tokens to clients, for each grant type.

use crate::client::authenticate_or_public;
use crate::failure::{failed, refused};
use crate::issuer::url;
use crate::parameters::{
    CODE, CODE_VERIFIER, GRANT_TYPE, REDIRECT_URI, REFRESH, SCOPE, USER_PASSWORD, USERNAME, audiences,
};
use hyper::StatusCode;
use muster_auth::{AUTHORIZATION_CODE, CLIENT_CREDENTIALS, CodeExchange, PASSWORD, REFRESH_TOKEN, TokenRequest};
use muster_http::call::Call;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_wire::Refusal;
use serde_json::json;

pub(crate) async fn issue(call: &Call<'_>) -> Result<Reply, Failure> {
    let (form, auth) = (&call.form, call.auth()?);
    let grant_type = GRANT_TYPE.value(form)?;
    let deadline = match grant_type {
        PASSWORD => call.context.deadline,
        // Only the check of a password may have to wait for others.
        _ => call.context.received + call.state.config.write_timeout,
    };
    let client = authenticate_or_public(call).await?;
    let (issuer, offered) = (&url(call)?, auth.grant_types());
    let audiences = audiences(form);
    let request = || {
        Ok::<_, Refusal>(TokenRequest {
            issuer,
            scope: SCOPE.read(form)?,
            audiences: &audiences,
        })
    };
    let issued = match grant_type {
        CLIENT_CREDENTIALS => auth.issue_token(&client, request()?, deadline).await.map_err(failed)?,
        AUTHORIZATION_CODE => {
            let sent = CodeExchange {
                code: CODE.value(form)?,
                verifier: CODE_VERIFIER.value(form)?,
                redirect_uri: REDIRECT_URI.read(form)?,
                issuer,
            };
            auth.exchange_code(&client, sent, deadline).await.map_err(failed)?
        }
        REFRESH_TOKEN => {
            let (token, scope) = (REFRESH.value(form)?, SCOPE.read(form)?);
            auth.refresh_token(&client, token, scope, deadline)
                .await
                .map_err(failed)?
        }
        PASSWORD if offered.contains(&PASSWORD) => {
            let (user, password) = (USERNAME.value(form)?, USER_PASSWORD.value(form)?);
            let (request, source) = (request()?, call.peer.ip());
            auth.exchange_password(&client, request, user, password, source, deadline)
                .await
                .map_err(failed)?
        }
        _ => {
            let text = format!("the grant types are: {}", offered.join(", "));
            return Err(refused(StatusCode::BAD_REQUEST, "unsupported_grant_type", &text));
        }
    };
    let mut body = json!({
        "access_token": issued.token,
        "token_type": "Bearer",
        "expires_in": issued.ttl.as_secs(),
        "scope": issued.scope,
    });
    if let Some(refresh_token) = issued.refresh_token {
        body["refresh_token"] = refresh_token.into();
    }
    Ok(Reply::json(&body).not_cached())
}
