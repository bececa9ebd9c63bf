//! The table of the endpoints of OAuth2.

use crate::failure::DIALECT;
use crate::parameters::*;
use crate::{authorize, issuer, token, tokens};
use muster_http::accounts::HASHING;
use muster_http::api::{Api, Login};
use muster_http::endpoint::Answer::Json;
use muster_http::endpoint::Described::As;
use muster_http::endpoint::Handler::Sync;
use muster_http::endpoint::{Endpoint, PUBLIC, future};
use muster_http::schema::{any_of, count, just, list, object, see, text};
use muster_wire::Parameter;
use serde_json::{Value, json};

const CLIENT: &[Parameter] = &[CLIENT_ID, CLIENT_SECRET, ASSERTION, ASSERTION_TYPE];
const OF_A_USER: &[Parameter] = &[CODE, CODE_VERIFIER, REDIRECT_URI, REFRESH, USERNAME, USER_PASSWORD];
const OF_A_TOKEN: &[Parameter] = &[TOKEN, TOKEN_TYPE_HINT];

/// The endpoints of OAuth2, and those at which clients find them.
pub fn apis() -> Vec<Api> {
    let api = |endpoints, dialect| Api::new(endpoints, dialect, Login::Basic).at_root().documented("oauth");
    vec![
        api(ENDPOINTS, DIALECT)
            .claims(&["/oauth/"])
            .with_schemas(crate::shapes::all),
        api(WELL_KNOWN, muster_http::text_errors::DIALECT),
    ]
}

static ENDPOINTS: &[Endpoint] = &[
    Endpoint::post("/oauth/token", PUBLIC, future!(token::issue))
        .named("oauth_token", "Issues an access token to a client")
        .takes(&[&[GRANT_TYPE, SCOPE, RESOURCE], OF_A_USER, CLIENT])
        .only_body()
        .within(HASHING)
        .answers(Json(issued))
        .fails_with(&[401, 429]),
    Endpoint::post("/oauth/introspect", PUBLIC, future!(tokens::introspect))
        .named("oauth_introspect", "Says whether a token is valid, and what it says")
        .takes(&[OF_A_TOKEN, CLIENT])
        .only_body()
        .answers(Json(|| {
            let inactive = object([("active", json!({ "type": "boolean", "const": false }))]);
            any_of([see("ActiveToken"), inactive])
        }))
        .fails_with(&[401, 429]),
    Endpoint::post("/oauth/check_token", PUBLIC, future!(tokens::check))
        .named("oauth_check_token", "Does the same for Spring's RemoteTokenServices")
        .takes(&[&[TOKEN], CLIENT])
        .only_body()
        .answers(Json(|| see("CheckedToken")))
        .fails_with(&[401, 429]),
    Endpoint::post("/oauth/revoke", PUBLIC, future!(tokens::revoke))
        .named("oauth_revoke", "Ends a token of the client")
        .takes(&[OF_A_TOKEN, CLIENT])
        .only_body()
        .responds(&[(
            200,
            As(|| json!({ "description": "The token is not valid, or not any more." })),
        )])
        .fails_with(&[401, 429]),
    Endpoint::get("/oauth/authorize", PUBLIC, Sync(authorize::ask))
        .named(
            "oauth_login_page",
            "Shows the page on which a user logs in for a client",
        )
        .takes(&[OF_A_LOGIN])
        .responds(&[(200, As(login_page)), (303, As(back)), (400, As(error))]),
    Endpoint::post("/oauth/authorize", PUBLIC, future!(authorize::decide))
        .named("oauth_login", "Takes the decision of the user from the login page")
        .takes(&[OF_A_LOGIN, &[USERNAME, USER_PASSWORD, DECISION]])
        .only_body()
        .within(HASHING)
        .responds(&[
            (303, As(back)),
            (400, As(error)),
            (403, As(login_page)),
            (429, As(login_page)),
        ]),
    Endpoint::get("/oauth/userinfo", PUBLIC, future!(tokens::user_info))
        .named("oauth_userinfo", "Tells whose access token was sent")
        .answers(Json(|| see("TokenHolder")))
        .fails_with(&[401]),
    Endpoint::get("/oauth/jwks", PUBLIC, Sync(issuer::keys))
        .named("oauth_keys", "Returns the public keys that verify tokens")
        .answers(Json(|| object([("keys", list(see("PublicKey")))]))),
];

static WELL_KNOWN: &[Endpoint] = &[Endpoint::get(
    "/.well-known/oauth-authorization-server",
    PUBLIC,
    Sync(issuer::metadata),
)
.named("oauth_metadata", "Tells OAuth2 clients what this server offers")
// RFC 8414, section 5: many clients look only there, also if they do not use OpenID Connect.
.also_at(&["/.well-known/openid-configuration"])
.answers(Json(|| see("AuthorizationServer")))];

fn issued() -> Value {
    object([
        ("access_token", text()),
        ("token_type", just("Bearer")),
        ("expires_in", count()),
        ("scope", text()),
        ("refresh_token?", text()),
    ])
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
