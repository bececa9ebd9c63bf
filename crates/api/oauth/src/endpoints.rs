//! The table of the endpoints of OAuth2.

use crate::audiences::RESOURCE;
use crate::failure::{DIALECT, ErrorBody};
use crate::state::OAuth;
use crate::{authorize, issuer, token, tokens};
use axum::middleware::map_response;
use axum::response::{IntoResponse, Response};
use hyper::header::{self, HeaderValue};
use muster_http::accounts::HASHING;
use muster_http::api::{Api, Login};
use muster_http::describe::schema_of;
use muster_http::endpoint::ResponseDoc::As;
use muster_http::endpoint::{BodyKind, Endpoint, PUBLIC};
use muster_http::extract::outcome;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_http::routes::Routes;
use muster_http::schema::{see, text};
use muster_wire::Parameter;
use serde_json::{Value, json};
use std::sync::Arc;

/// How long other servers may keep the keys and the metadata. A new key signs only after a longer time.
const KEPT: HeaderValue = HeaderValue::from_static("public, max-age=300");

/// RFC 7009 and RFC 7662 let clients send it. The token itself shows its type.
const TOKEN_TYPE_HINT: Parameter = Parameter::text("token_type_hint", "not needed");

/// The endpoints of OAuth2, and those at which clients find them.
pub fn apis(state: Option<&Arc<OAuth>>) -> Vec<Api> {
    let api = |routes: Routes<OAuth>, dialect| {
        Api::new(routes, state, dialect, Login::Basic)
            .at_root()
            .documented("oauth")
    };
    vec![
        api(token_routes().layer(|_| map_response(not_cached)), DIALECT)
            .claims(&["/oauth/"])
            .with_schemas(|| vec![("OAuthError", schema_of::<ErrorBody<'_>>())]),
        api(login_routes(), DIALECT),
        api(key_routes().layer(|_| map_response(shared)), DIALECT),
        api(
            metadata_routes().layer(|_| map_response(shared)),
            muster_http::text_errors::DIALECT,
        ),
    ]
}

async fn not_cached(response: Response) -> Result<Reply, Failure> {
    Ok(outcome(response).await?.not_cached())
}

/// Lets everybody read an answer, also pages of other servers.
async fn shared(response: Response) -> impl IntoResponse {
    let everybody = HeaderValue::from_static("*");
    (
        [
            (header::CACHE_CONTROL, KEPT),
            (header::ACCESS_CONTROL_ALLOW_ORIGIN, everybody),
        ],
        response,
    )
}

/// Spring also reads a multipart form, so these endpoints do.
fn token_routes() -> Routes<OAuth> {
    Routes::new()
        .route(
            Endpoint::post("/oauth/token", PUBLIC, token::issue)
                .named("oauth_token", "Issues an access token to a client")
                .takes(&[&[RESOURCE]])
                .reads(BodyKind::FormOrFile)
                .within(HASHING)
                .fails_with(&[401, 429]),
        )
        .route(
            Endpoint::post("/oauth/introspect", PUBLIC, tokens::introspect)
                .named("oauth_introspect", "Says whether a token is valid, and what it says")
                .takes(&[&[TOKEN_TYPE_HINT]])
                .reads(BodyKind::FormOrFile)
                .within(HASHING)
                .fails_with(&[401, 429]),
        )
        .route(
            Endpoint::post("/oauth/check_token", PUBLIC, tokens::check)
                .named("oauth_check_token", "Does the same for Spring's RemoteTokenServices")
                .reads(BodyKind::FormOrFile)
                .within(HASHING)
                .fails_with(&[401, 429]),
        )
        // Spring Security OAuth answers it before version 2.5.
        .route(
            Endpoint::get("/oauth/check_token", PUBLIC, tokens::check)
                .named("oauth_check_token_get", "Does the same with the token in the query")
                .within(HASHING)
                .fails_with(&[401, 429]),
        )
        .route(
            Endpoint::post("/oauth/revoke", PUBLIC, tokens::revoke)
                .named("oauth_revoke", "Ends a token of the client")
                .takes(&[&[TOKEN_TYPE_HINT]])
                .reads(BodyKind::FormOrFile)
                .within(HASHING)
                .responds(&[(
                    200,
                    As(|| json!({ "description": "The token is not valid, or not any more." })),
                )])
                .fails_with(&[401, 429]),
        )
        .route(
            Endpoint::get("/oauth/userinfo", PUBLIC, tokens::user_info)
                .named("oauth_userinfo", "Tells whose access token was sent")
                .fails_with(&[401]),
        )
        .route(
            Endpoint::post("/oauth/userinfo", PUBLIC, tokens::user_info)
                .named("oauth_userinfo_post", "Does the same for a form")
                .fails_with(&[401]),
        )
}

fn login_routes() -> Routes<OAuth> {
    Routes::new()
        .route(
            Endpoint::get("/oauth/authorize", PUBLIC, authorize::ask)
                .named(
                    "oauth_login_page",
                    "Shows the page on which a user logs in for a client",
                )
                .takes(&[&[RESOURCE]])
                .responds(&[(200, As(login_page)), (303, As(back)), (400, As(error))]),
        )
        .route(
            Endpoint::post("/oauth/authorize", PUBLIC, authorize::decide)
                .named("oauth_login", "Takes the decision of the user from the login page")
                .takes(&[&[RESOURCE]])
                .only_body()
                .within(HASHING)
                .responds(&[
                    (303, As(back)),
                    (400, As(error)),
                    (403, As(login_page)),
                    (429, As(login_page)),
                ]),
        )
}

fn key_routes() -> Routes<OAuth> {
    Routes::new().route(
        Endpoint::get("/oauth/jwks", PUBLIC, issuer::keys)
            .named("oauth_keys", "Returns the public keys that verify tokens"),
    )
}

fn metadata_routes() -> Routes<OAuth> {
    Routes::new().route(
        Endpoint::get("/.well-known/oauth-authorization-server", PUBLIC, issuer::metadata)
            .named("oauth_metadata", "Tells OAuth2 clients what this server offers")
            // RFC 8414, section 5: many clients look only there, also if they do not use OpenID Connect.
            .also_at(&["/.well-known/openid-configuration"]),
    )
}

fn html(description: &str) -> Value {
    json!({ "description": description, "content": { "text/html": { "schema": text() } } })
}

fn login_page() -> Value {
    html("The login page.")
}

fn error() -> Value {
    let mut response = html("The client is unknown, or has not registered the address.");
    response["content"]["application/json"] = json!({ "schema": see("OAuthError") });
    response
}

fn back() -> Value {
    json!({ "description": "To the client, with a code or an error." })
}
