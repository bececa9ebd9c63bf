//! The table of the endpoints of access control.

use crate::auth::parameters::*;
use crate::auth::{login, permissions, roles, users};
use crate::pages::page;
use crate::parameters::{PAGE, PAGE_SIZE_100};
use crate::result;
use crate::state::{Endpoint, Nacos};
use crate::v1::cluster::rest_result;
use muster_http::accounts::HASHING;
use muster_http::api::{Api, Login};
use muster_http::call::{Handler, future};
use muster_http::endpoint::Answer::{Json, RestResult, Result};
use muster_http::endpoint::{ADMIN_READ, ADMIN_WRITE, AUTHENTICATED, PUBLIC};
use muster_http::reply::Reply;
use muster_http::schema::{boolean, derived, just, list, object, text};
use muster_wire::Parameter;
use serde_json::Value;
use std::sync::Arc;

const PAGES: &[Parameter] = &[PAGE, PAGE_SIZE_100, SEARCH];
const GRANT: &[Parameter] = &[ROLE, RESOURCE, ACTION];
/// Sends the data of an async function as v1 does: in a `RestResult`.
macro_rules! rest {
    ($function:path) => {
        Handler::Async(|call| Box::pin(async move { Ok(rest_result($function(&call).await?)) }))
    };
}

/// Sends the data of an async function as JSON.
macro_rules! bare {
    ($function:path) => {
        Handler::Async(|call| Box::pin(async move { Ok(Reply::json(&$function(&call).await?)) }))
    };
}

/// Sends the data of an async function as v3 does: in a `Result`.
macro_rules! wrapped {
    ($function:path) => {
        Handler::Async(|call| Box::pin(async move { Ok(result::success(&$function(&call).await?)) }))
    };
}

fn first_admin() -> Value {
    object([("username", just("nacos")), ("password", text())])
}

pub(crate) fn apis(state: Option<&Arc<Nacos>>) -> Vec<Api> {
    vec![
        Api::new(OF_V1, state, muster_http::text_errors::DIALECT, Login::Nacos).documented("v1"),
        Api::new(OF_V3, state, crate::v2::DIALECT, Login::Nacos).documented("v3"),
    ]
}

static OF_V1: &[Endpoint] = &[
    Endpoint::post("/v1/auth/users/login", PUBLIC, future!(login::login))
        .named("v1_login", "Checks a password and returns a token")
        .for_recovery()
        .while_behind()
        .also_at(&["/v1/auth/login"])
        .takes(&[&[USERNAME, PASSWORD]])
        .answers(Json(derived::<login::Token>))
        .fails_with(&[403, 429])
        .within(HASHING),
    Endpoint::post("/v1/auth/users/admin", PUBLIC, bare!(users::create_first_admin))
        .named("v1_first_admin", "Creates the first administrator")
        .for_recovery()
        .also_at(&["/v1/auth/admin"])
        .takes(&[&[FIRST_PASSWORD, BOOTSTRAP_TOKEN]])
        .answers(Json(first_admin))
        .fails_with(&[403, 409])
        .within(HASHING),
    Endpoint::post("/v1/auth/users", ADMIN_WRITE, rest!(users::create))
        .named("v1_user_create", "Creates a user")
        .also_at(&["/v1/auth"])
        .takes(&[&[USERNAME, PASSWORD]])
        .answers(RestResult(text))
        .fails_with(&[403])
        .within(HASHING),
    Endpoint::put("/v1/auth/users", AUTHENTICATED, rest!(users::set_password))
        .named("v1_user_update", "Sets the password of a user")
        .also_at(&["/v1/auth"])
        .takes(&[&[USERNAME, NEW_PASSWORD, END_LOGINS]])
        .answers(RestResult(text))
        .fails_with(&[403])
        .within(HASHING),
    Endpoint::put(
        "/v1/auth/users/password",
        AUTHENTICATED,
        rest!(users::change_own_password),
    )
    .named("v1_user_password", "Changes the password of the sender")
    .also_at(&["/v1/auth/password"])
    .takes(&[&[OLD_PASSWORD, NEW_PASSWORD]])
    .answers(RestResult(text))
    .fails_with(&[403, 429])
    .within(HASHING),
    Endpoint::delete("/v1/auth/users", ADMIN_WRITE, rest!(users::delete))
        .named("v1_user_delete", "Deletes a user")
        .also_at(&["/v1/auth"])
        .takes(&[&[USERNAME]])
        .answers(RestResult(text))
        .fails_with(&[403]),
    Endpoint::get("/v1/auth/users", ADMIN_READ, bare!(users::list))
        .named("v1_user_list", "Lists users")
        .also_at(&["/v1/auth"])
        .takes(&[&[USERNAME_ASKED], PAGES])
        .answers(Json(|| page(derived::<users::User>())))
        .fails_with(&[403]),
    Endpoint::get("/v1/auth/users/search", ADMIN_READ, bare!(users::search))
        .named("v1_user_search", "Lists the names of users that contain a text")
        .also_at(&["/v1/auth/search"])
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
        .answers(Json(|| page(derived::<roles::Role>())))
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
        .answers(Json(|| page(derived::<permissions::Permission>())))
        .fails_with(&[403]),
];

static OF_V3: &[Endpoint] = &[
    Endpoint::post("/v3/auth/user/login", PUBLIC, future!(login::login))
        .named("v3_login", "Checks a password and returns a token")
        .for_recovery()
        .while_behind()
        .takes(&[&[USERNAME, PASSWORD, PERSON]])
        .answers(Json(derived::<login::Token>))
        .fails_with(&[403, 429])
        .within(HASHING),
    Endpoint::post("/v3/auth/user/admin", PUBLIC, wrapped!(users::create_first_admin))
        .named("v3_first_admin", "Creates the first administrator")
        .for_recovery()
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
        .takes(&[&[USERNAME, NEW_PASSWORD, END_LOGINS]])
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
        .answers(Result(|| page(derived::<users::User>())))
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
        .answers(Result(|| page(derived::<roles::Role>())))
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
        .answers(Result(boolean))
        .fails_with(&[403]),
    Endpoint::get("/v3/auth/permission/list", ADMIN_READ, wrapped!(permissions::list))
        .named("v3_permission_list", "Lists the permissions of roles")
        .takes(&[&[ROLE_ASKED], PAGES])
        .answers(Result(|| page(derived::<permissions::Permission>())))
        .fails_with(&[403]),
];
