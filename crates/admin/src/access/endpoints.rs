//! The table of the endpoints of access control.

use super::parameters::*;
use super::{accounts, clients};
use muster_http::endpoint::Answer::Json;
use muster_http::endpoint::{ADMIN_READ, ADMIN_WRITE, Endpoint, Handler, future};
use muster_http::reply::Reply;
use muster_http::schema::{count, list, object, or_null, see, text};
use muster_wire::Parameter;
use serde_json::{Value, json};

const CLIENT: &[Parameter] = &[
    CLIENT_ID,
    ROLES,
    SCOPE,
    AUDIENCE,
    TOKEN_SECONDS,
    GRANT_TYPE_LIST,
    REDIRECT_URIS,
    OPAQUE,
    REFRESH_SECONDS,
    ROTATES_REFRESH,
    KEYS,
];

/// Sends the data of an async function as JSON.
macro_rules! bare {
    ($function:path) => {
        Handler::Async(|call| Box::pin(async move { Ok(Reply::json(&$function(call).await?)) }))
    };
}

fn ok() -> Value {
    object([("ok", json!({ "const": true }))])
}

fn client_secret() -> Value {
    object([("client_id", text()), ("client_secret", text())])
}

pub(crate) static ENDPOINTS: &[Endpoint] = &[
    Endpoint::get("/v3/admin/muster/access/events", ADMIN_READ, future!(accounts::events))
        .named(
            "admin_access_events",
            "Lists changes of accounts and refused requests on this node",
        )
        .takes(&[&[COUNT, OUTCOME]])
        .answers(Json(|| object([("events", list(see("AccessEvent")))])))
        .fails_with(&[403]),
    Endpoint::post(
        "/v3/admin/muster/access/users",
        ADMIN_WRITE,
        future!(accounts::import_users),
    )
    .named(
        "admin_access_import",
        "Creates users with the password hashes of another system",
    )
    .takes(&[&[IMPORTED_USERS]])
    .answers(Json(|| object([("created", count()), ("existing", list(text()))])))
    .fails_with(&[403]),
    Endpoint::post(
        "/v3/admin/muster/access/rotate-key",
        ADMIN_WRITE,
        future!(accounts::rotate_key),
    )
    .named(
        "admin_access_rotate_key",
        "Creates keys, which sign all logins from 10 s later and all OAuth2 tokens from 10 min later",
    )
    .takes(&[&[ENDS_OTHER_KEYS]])
    .answers(Json(ok))
    .fails_with(&[403]),
    Endpoint::get("/v3/admin/muster/access/clients", ADMIN_READ, bare!(clients::list))
        .named("admin_clients", "Lists OAuth2 clients")
        .answers(Json(|| object([("clients", list(see("OAuthClient")))])))
        .fails_with(&[403]),
    Endpoint::post("/v3/admin/muster/access/clients", ADMIN_WRITE, bare!(clients::create))
        .named(
            "admin_client_create",
            "Registers an OAuth2 client, and returns its secret",
        )
        .takes(&[CLIENT, &[PUBLIC_CLIENT]])
        .answers(Json(|| {
            object([("client_id", text()), ("client_secret", or_null(text()))])
        }))
        .fails_with(&[403]),
    Endpoint::put("/v3/admin/muster/access/clients", ADMIN_WRITE, bare!(clients::change))
        .named("admin_client_update", "Changes what is sent of an OAuth2 client")
        .takes(&[CLIENT])
        .answers(Json(ok))
        .fails_with(&[403]),
    Endpoint::delete("/v3/admin/muster/access/clients", ADMIN_WRITE, bare!(clients::delete))
        .named("admin_client_delete", "Deletes an OAuth2 client, and ends its tokens")
        .takes(&[&[CLIENT_ID]])
        .answers(Json(ok))
        .fails_with(&[403]),
    Endpoint::post(
        "/v3/admin/muster/access/client-secret",
        ADMIN_WRITE,
        bare!(clients::create_secret),
    )
    .named("admin_client_secret", "Creates a new secret for an OAuth2 client")
    .takes(&[&[CLIENT_ID, ENDS_OTHERS]])
    .answers(Json(client_secret))
    .fails_with(&[403]),
];
