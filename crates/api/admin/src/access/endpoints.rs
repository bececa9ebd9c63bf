//! The table of the endpoints of access control.

use super::{accounts, clients, session};
use crate::state::Admin;
use muster_http::accounts::HASHING;
use muster_http::endpoint::{ADMIN_READ, ADMIN_WRITE, AUTHENTICATED, Endpoint, PUBLIC};
use muster_http::routes::Routes;

pub(crate) fn routes() -> Routes<Admin> {
    Routes::new()
        .route(
            Endpoint::get("/v3/admin/muster/access/bootstrap", PUBLIC, session::bootstrap)
                .named("admin_bootstrap", "Says where the token for the first administrator is")
                .for_recovery(),
        )
        .route(
            Endpoint::get("/v3/admin/muster/access/identity", AUTHENTICATED, session::identity)
                .named("admin_identity", "Says who the caller is")
                .for_recovery()
                .fails_with(&[403]),
        )
        .route(
            Endpoint::post("/v3/admin/muster/access/logout", AUTHENTICATED, session::log_out)
                .named("admin_logout", "Ends a login on all members")
                .fails_with(&[403, 504]),
        )
        .route(
            Endpoint::get("/v3/admin/muster/access/events", ADMIN_READ, accounts::events)
                .named(
                    "admin_access_events",
                    "Lists changes of accounts and refused requests on this node",
                )
                .fails_with(&[403]),
        )
        .route(
            Endpoint::post("/v3/admin/muster/access/users", ADMIN_WRITE, accounts::import_users)
                .named(
                    "admin_access_import",
                    "Creates users with the password hashes of another system",
                )
                .fails_with(&[403]),
        )
        .route(
            Endpoint::post(
                "/v3/admin/muster/access/permissions",
                ADMIN_WRITE,
                accounts::add_permissions,
            )
            .named(
                "admin_access_permissions",
                "Adds many permissions to a role, all or none",
            )
            .fails_with(&[403]),
        )
        .route(
            Endpoint::post("/v3/admin/muster/access/rotate-key", ADMIN_WRITE, accounts::rotate_key)
                .named(
                    "admin_access_rotate_key",
                    "Creates keys, which sign all logins from 10 s later and all OAuth2 tokens from 10 min later",
                )
                .fails_with(&[403]),
        )
        .route(
            Endpoint::get("/v3/admin/muster/access/clients", ADMIN_READ, clients::list)
                .named("admin_clients", "Lists OAuth2 clients")
                .fails_with(&[403]),
        )
        .route(
            Endpoint::post("/v3/admin/muster/access/clients", ADMIN_WRITE, clients::create)
                .named(
                    "admin_client_create",
                    "Registers an OAuth2 client, and returns its secret",
                )
                .within(HASHING)
                .fails_with(&[403]),
        )
        .route(
            Endpoint::put("/v3/admin/muster/access/clients", ADMIN_WRITE, clients::change)
                .named("admin_client_update", "Changes what is sent of an OAuth2 client")
                .within(HASHING)
                .fails_with(&[403]),
        )
        .route(
            Endpoint::delete("/v3/admin/muster/access/clients", ADMIN_WRITE, clients::delete)
                .named("admin_client_delete", "Deletes an OAuth2 client, and ends its tokens")
                .fails_with(&[403]),
        )
        .route(
            Endpoint::post(
                "/v3/admin/muster/access/client-secret",
                ADMIN_WRITE,
                clients::create_secret,
            )
            .named("admin_client_secret", "Creates a new secret for an OAuth2 client")
            .within(HASHING)
            .fails_with(&[403]),
        )
}
