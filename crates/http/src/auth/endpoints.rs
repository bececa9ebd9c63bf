//! The table of the endpoints of access control.

use crate::api::{Api, Login};
use crate::auth::parameters::*;
use crate::auth::{access, clients, login, permissions, roles, users};
use crate::endpoint::Answer::{Json, RestResult, Result};
use crate::endpoint::{ADMIN_READ, ADMIN_WRITE, AUTHENTICATED, Endpoint, Handler, PUBLIC, future};
use crate::reply::Reply;
use crate::result;
use crate::schema::{count, just, list, object, or_null, page, see, text, truth};
use crate::v1::cluster::rest_result;
use crate::v2::parameters::{PAGE, PAGE_SIZE_100};
use muster_wire::Parameter;
use serde_json::{Value, json};
use std::time::Duration;

const PAGES: &[Parameter] = &[PAGE, PAGE_SIZE_100, SEARCH];
const GRANT: &[Parameter] = &[ROLE, RESOURCE, ACTION];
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

/// The time for requests that hash a password. They may have to wait for others.
pub(crate) const HASHING: Duration = Duration::from_secs(30);

/// Sends the data of an async function as v1 does: in a `RestResult`.
macro_rules! rest {
    ($function:path) => {
        Handler::Async(|call| Box::pin(async move { Ok(rest_result($function(call).await?)) }))
    };
}

/// Sends the data of an async function as JSON.
macro_rules! bare {
    ($function:path) => {
        Handler::Async(|call| Box::pin(async move { Ok(Reply::json(&$function(call).await?)) }))
    };
}

/// Sends the data of an async function as v3 does: in a `Result`.
macro_rules! wrapped {
    ($function:path) => {
        Handler::Async(|call| Box::pin(async move { Ok(result::success(&$function(call).await?)) }))
    };
}

fn ok() -> Value {
    object([("ok", json!({ "const": true }))])
}

fn client_secret() -> Value {
    object([("client_id", text()), ("client_secret", text())])
}

fn first_admin() -> Value {
    object([("username", just("nacos")), ("password", text())])
}

pub(crate) fn apis() -> Vec<Api> {
    vec![
        Api::new(OF_V1, crate::v1::DIALECT, Login::Nacos).documented("v1"),
        Api::new(OF_V3, crate::v2::DIALECT, Login::Nacos).documented("v3"),
        Api::new(OWN, crate::admin::DIALECT, Login::Bearer).documented("muster"),
    ]
}

static OF_V1: &[Endpoint] = &[
    Endpoint::post("/v1/auth/users/login", PUBLIC, future!(login::login))
        .named("v1_login", "Checks a password and returns a token")
        .also_at(&["/v1/auth/login"])
        .takes(&[&[USERNAME, PASSWORD]])
        .answers(Json(|| see("Token")))
        .fails_with(&[403, 429])
        .within(HASHING),
    Endpoint::post("/v1/auth/users/admin", PUBLIC, bare!(users::create_first_admin))
        .named("v1_first_admin", "Creates the first administrator")
        .takes(&[&[FIRST_PASSWORD, BOOTSTRAP_TOKEN]])
        .answers(Json(first_admin))
        .fails_with(&[403, 409])
        .within(HASHING),
    Endpoint::post("/v1/auth/users", ADMIN_WRITE, rest!(users::create))
        .named("v1_user_create", "Creates a user")
        .takes(&[&[USERNAME, PASSWORD]])
        .answers(RestResult(text))
        .fails_with(&[403])
        .within(HASHING),
    Endpoint::put("/v1/auth/users", AUTHENTICATED, rest!(users::set_password))
        .named("v1_user_update", "Sets the password of a user")
        .takes(&[&[USERNAME, NEW_PASSWORD]])
        .answers(RestResult(text))
        .fails_with(&[403])
        .within(HASHING),
    Endpoint::put(
        "/v1/auth/users/password",
        AUTHENTICATED,
        rest!(users::change_own_password),
    )
    .named("v1_user_password", "Changes the password of the sender")
    .takes(&[&[OLD_PASSWORD, NEW_PASSWORD]])
    .answers(RestResult(text))
    .fails_with(&[403, 429])
    .within(HASHING),
    Endpoint::delete("/v1/auth/users", ADMIN_WRITE, rest!(users::delete))
        .named("v1_user_delete", "Deletes a user")
        .takes(&[&[USERNAME]])
        .answers(RestResult(text))
        .fails_with(&[403]),
    Endpoint::get("/v1/auth/users", ADMIN_READ, bare!(users::list))
        .named("v1_user_list", "Lists users")
        .takes(&[&[USERNAME_ASKED], PAGES])
        .answers(Json(|| page(see("User"))))
        .fails_with(&[403]),
    Endpoint::get("/v1/auth/users/search", ADMIN_READ, bare!(users::search))
        .named("v1_user_search", "Lists the names of users that contain a text")
        .takes(&[&[NAME_FRAGMENT]])
        .answers(Json(|| list(text())))
        .fails_with(&[403]),
    Endpoint::post("/v1/auth/roles", ADMIN_WRITE, rest!(roles::add))
        .named("v1_role_add", "Gives a role to a user")
        .takes(&[&[ROLE, USERNAME]])
        .answers(RestResult(text))
        .fails_with(&[403]),
    Endpoint::delete("/v1/auth/roles", ADMIN_WRITE, rest!(roles::remove))
        .named("v1_role_remove", "Takes a role from a user, or from all users")
        .takes(&[&[ROLE, USERNAME_ASKED]])
        .answers(RestResult(text))
        .fails_with(&[403]),
    Endpoint::get("/v1/auth/roles", ADMIN_READ, bare!(roles::list))
        .named("v1_role_list", "Lists the roles of users")
        .takes(&[&[ROLE_ASKED, USERNAME_ASKED], PAGES])
        .answers(Json(|| page(see("Role"))))
        .fails_with(&[403]),
    Endpoint::get("/v1/auth/roles/search", ADMIN_READ, bare!(roles::search))
        .named("v1_role_search", "Lists the names of roles that contain a text")
        .takes(&[&[ROLE]])
        .answers(Json(|| list(text())))
        .fails_with(&[403]),
    Endpoint::post("/v1/auth/permissions", ADMIN_WRITE, rest!(permissions::add))
        .named("v1_permission_add", "Adds a permission to a role")
        .takes(&[GRANT])
        .answers(RestResult(text))
        .fails_with(&[403]),
    Endpoint::delete("/v1/auth/permissions", ADMIN_WRITE, rest!(permissions::remove))
        .named("v1_permission_remove", "Removes a permission from a role")
        .takes(&[GRANT])
        .answers(RestResult(text))
        .fails_with(&[403]),
    Endpoint::get("/v1/auth/permissions", ADMIN_READ, bare!(permissions::list))
        .named("v1_permission_list", "Lists the permissions of roles")
        .takes(&[&[ROLE_ASKED], PAGES])
        .answers(Json(|| page(see("Permission"))))
        .fails_with(&[403]),
];

static OF_V3: &[Endpoint] = &[
    Endpoint::post("/v3/auth/user/login", PUBLIC, future!(login::login))
        .named("v3_login", "Checks a password and returns a token")
        .takes(&[&[USERNAME, PASSWORD, PERSON]])
        .answers(Json(|| see("Token")))
        .fails_with(&[403, 429])
        .within(HASHING),
    Endpoint::post("/v3/auth/user/admin", PUBLIC, wrapped!(users::create_first_admin))
        .named("v3_first_admin", "Creates the first administrator")
        .takes(&[&[FIRST_PASSWORD, BOOTSTRAP_TOKEN]])
        .answers(Result(first_admin))
        .fails_with(&[403, 409])
        .within(HASHING),
    Endpoint::post("/v3/auth/user", ADMIN_WRITE, wrapped!(users::create))
        .named("v3_user_create", "Creates a user")
        .takes(&[&[USERNAME, PASSWORD]])
        .answers(Result(text))
        .fails_with(&[403])
        .within(HASHING),
    Endpoint::put("/v3/auth/user", AUTHENTICATED, wrapped!(users::set_password))
        .named("v3_user_update", "Sets the password of a user")
        .takes(&[&[USERNAME, NEW_PASSWORD]])
        .answers(Result(text))
        .fails_with(&[403])
        .within(HASHING),
    Endpoint::delete("/v3/auth/user", ADMIN_WRITE, wrapped!(users::delete))
        .named("v3_user_delete", "Deletes a user")
        .takes(&[&[USERNAME]])
        .answers(Result(text))
        .fails_with(&[403]),
    Endpoint::get("/v3/auth/user/list", ADMIN_READ, wrapped!(users::list))
        .named("v3_user_list", "Lists users")
        .takes(&[&[USERNAME_ASKED], PAGES])
        .answers(Result(|| page(see("User"))))
        .fails_with(&[403]),
    Endpoint::get("/v3/auth/user/search", ADMIN_READ, wrapped!(users::search))
        .named("v3_user_search", "Lists the names of users that contain a text")
        .takes(&[&[NAME_FRAGMENT]])
        .answers(Result(|| list(text())))
        .fails_with(&[403]),
    Endpoint::post("/v3/auth/role", ADMIN_WRITE, wrapped!(roles::add))
        .named("v3_role_add", "Gives a role to a user")
        .takes(&[&[ROLE, USERNAME]])
        .answers(Result(text))
        .fails_with(&[403]),
    Endpoint::delete("/v3/auth/role", ADMIN_WRITE, wrapped!(roles::remove))
        .named("v3_role_remove", "Takes a role from a user, or from all users")
        .takes(&[&[ROLE, USERNAME_ASKED]])
        .answers(Result(text))
        .fails_with(&[403]),
    Endpoint::get("/v3/auth/role/list", ADMIN_READ, wrapped!(roles::list))
        .named("v3_role_list", "Lists the roles of users")
        .takes(&[&[ROLE_ASKED, USERNAME_ASKED], PAGES])
        .answers(Result(|| page(see("Role"))))
        .fails_with(&[403]),
    Endpoint::get("/v3/auth/role/search", ADMIN_READ, wrapped!(roles::search))
        .named("v3_role_search", "Lists the names of roles that contain a text")
        .takes(&[&[ROLE]])
        .answers(Result(|| list(text())))
        .fails_with(&[403]),
    Endpoint::post("/v3/auth/permission", ADMIN_WRITE, wrapped!(permissions::add))
        .named("v3_permission_add", "Adds a permission to a role")
        .takes(&[GRANT])
        .answers(Result(text))
        .fails_with(&[403]),
    Endpoint::delete("/v3/auth/permission", ADMIN_WRITE, wrapped!(permissions::remove))
        .named("v3_permission_remove", "Removes a permission from a role")
        .takes(&[GRANT])
        .answers(Result(text))
        .fails_with(&[403]),
    Endpoint::get("/v3/auth/permission", ADMIN_READ, wrapped!(permissions::exists))
        .named("v3_permission_exists", "Answers whether a role has a permission")
        .takes(&[GRANT])
        .answers(Result(truth))
        .fails_with(&[403]),
    Endpoint::get("/v3/auth/permission/list", ADMIN_READ, wrapped!(permissions::list))
        .named("v3_permission_list", "Lists the permissions of roles")
        .takes(&[&[ROLE_ASKED], PAGES])
        .answers(Result(|| page(see("Permission"))))
        .fails_with(&[403]),
];

static OWN: &[Endpoint] = &[
    Endpoint::get("/v3/admin/muster/access/events", ADMIN_READ, future!(access::events))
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
        future!(access::import_users),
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
        future!(access::rotate_key),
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
