//! The table of the endpoints of OAuth2.

use crate::audiences::RESOURCE;
use crate::failure::{DIALECT, ErrorBody};
use crate::{authorize, issuer, token, tokens};
use hyper::header::{self, HeaderValue};
use muster_http::accounts::HASHING;
use muster_http::api::{Api, Login};
use muster_http::describe::schema_of;
use muster_http::endpoint::Described::As;
use muster_http::endpoint::{BodyKind, Endpoint, PUBLIC, handler};
use muster_http::reply::Reply;
use muster_http::schema::{see, text};
use muster_wire::Parameter;
use serde_json::{Value, json};

/// How long other servers may keep the keys and the metadata. A new key signs only after a longer time.
const KEPT: HeaderValue = HeaderValue::from_static("public, max-age=300");

/// RFC 7009 and RFC 7662 let clients send it. The token itself shows its type.
const TOKEN_TYPE_HINT: Parameter = Parameter::text("token_type_hint", "not needed");

/// The endpoints of OAuth2, and those at which clients find them.
pub fn apis() -> Vec<Api> {
    let api = |endpoints, dialect| Api::new(endpoints, dialect, Login::Basic).at_root().documented("oauth");
    vec![
        api(ENDPOINTS, DIALECT)
            .claims(&["/oauth/"])
            .with_schemas(|| vec![("OAuthError", schema_of::<ErrorBody<'_>>())])
            .finishes(|_, handled| handled.map(Reply::not_cached)),
        api(LOGIN, DIALECT),
        api(KEYS, DIALECT).finishes(|_, handled| handled.map(shared)),
        api(WELL_KNOWN, muster_http::text_errors::DIALECT).finishes(|_, handled| handled.map(shared)),
    ]
}

/// Lets everybody read an answer, also pages of other servers.
fn shared(reply: Reply) -> Reply {
    reply
        .with_header(header::CACHE_CONTROL, KEPT)
        .with_header(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"))
}

/// Spring also reads a multipart form, so these endpoints do.
static ENDPOINTS: &[Endpoint] = &[
    Endpoint::post("/oauth/token", PUBLIC, handler!(token::issue))
        .named("oauth_token", "Issues an access token to a client")
        .takes(&[&[RESOURCE]])
        .reads(BodyKind::FormOrFile)
        .within(HASHING)
        .fails_with(&[401, 429]),
    Endpoint::post("/oauth/introspect", PUBLIC, handler!(tokens::introspect))
        .named("oauth_introspect", "Says whether a token is valid, and what it says")
        .takes(&[&[TOKEN_TYPE_HINT]])
        .reads(BodyKind::FormOrFile)
        .within(HASHING)
        .fails_with(&[401, 429]),
    Endpoint::post("/oauth/check_token", PUBLIC, handler!(tokens::check))
        .named("oauth_check_token", "Does the same for Spring's RemoteTokenServices")
        .reads(BodyKind::FormOrFile)
        .within(HASHING)
        .fails_with(&[401, 429]),
    // Spring Security OAuth answers it before version 2.5.
    Endpoint::get("/oauth/check_token", PUBLIC, handler!(tokens::check))
        .named("oauth_check_token_get", "Does the same with the token in the query")
        .within(HASHING)
        .fails_with(&[401, 429]),
    Endpoint::post("/oauth/revoke", PUBLIC, handler!(tokens::revoke))
        .named("oauth_revoke", "Ends a token of the client")
        .takes(&[&[TOKEN_TYPE_HINT]])
        .reads(BodyKind::FormOrFile)
        .within(HASHING)
        .responds(&[(
            200,
            As(|| json!({ "description": "The token is not valid, or not any more." })),
        )])
        .fails_with(&[401, 429]),
    Endpoint::get("/oauth/userinfo", PUBLIC, handler!(tokens::user_info))
        .named("oauth_userinfo", "Tells whose access token was sent")
        .fails_with(&[401]),
    Endpoint::post("/oauth/userinfo", PUBLIC, handler!(tokens::user_info))
        .named("oauth_userinfo_post", "Does the same for a form")
        .fails_with(&[401]),
];

static LOGIN: &[Endpoint] = &[
    Endpoint::get("/oauth/authorize", PUBLIC, handler!(authorize::ask))
        .named(
            "oauth_login_page",
            "Shows the page on which a user logs in for a client",
        )
        .takes(&[&[RESOURCE]])
        .responds(&[(200, As(login_page)), (303, As(back)), (400, As(error))]),
    Endpoint::post("/oauth/authorize", PUBLIC, handler!(authorize::decide))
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
];

static KEYS: &[Endpoint] = &[Endpoint::get("/oauth/jwks", PUBLIC, handler!(issuer::keys))
    .named("oauth_keys", "Returns the public keys that verify tokens")];

static WELL_KNOWN: &[Endpoint] = &[Endpoint::get(
    "/.well-known/oauth-authorization-server",
    PUBLIC,
    handler!(issuer::metadata),
)
.named("oauth_metadata", "Tells OAuth2 clients what this server offers")
// RFC 8414, section 5: many clients look only there, also if they do not use OpenID Connect.
.also_at(&["/.well-known/openid-configuration"])];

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
