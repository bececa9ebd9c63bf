//! The routes of the pages in this folder, with their permissions.

use super::{handlers, logins, secrets, tokens};
use crate::request::state::Console;
use muster_http::accounts::HASHING;
use muster_http::endpoint::{ADMIN_READ, ADMIN_WRITE, Endpoint};
use muster_http::routes::Routes;

pub(crate) fn routes() -> Routes<Console> {
    Routes::new()
        .route(
            Endpoint::get("/ui/access", ADMIN_READ, handlers::show)
                .named("ui_access", "Shows users, roles, clients and events"),
        )
        .route(
            Endpoint::get("/ui/account", ADMIN_READ, handlers::ask)
                .named("ui_account_ask", "Shows the form for a user, a role or a client"),
        )
        .route(
            Endpoint::post("/ui/account", ADMIN_WRITE, handlers::save)
                .named("ui_account", "Changes a user, a role or a client")
                .within(HASHING),
        )
        .route(
            Endpoint::get("/ui/delete-account", ADMIN_WRITE, handlers::ask_delete).named(
                "ui_account_delete_ask",
                "Asks whether to delete a user, a role or a client",
            ),
        )
        .route(
            Endpoint::post("/ui/delete-account", ADMIN_WRITE, handlers::delete)
                .named("ui_account_delete", "Deletes a user, a role or a client"),
        )
        .route(
            Endpoint::get("/ui/end-old-logins", ADMIN_WRITE, logins::ask)
                .named("ui_old_logins_end_ask", "Asks whether to end the old logins of a user"),
        )
        .route(Endpoint::post("/ui/end-old-logins", ADMIN_WRITE, logins::end).named(
            "ui_old_logins_end",
            "Ends the old passwords of a user, and their logins",
        ))
        .route(
            Endpoint::get("/ui/client-secret", ADMIN_WRITE, secrets::ask_secret).named(
                "ui_client_secret_ask",
                "Asks whether an OAuth2 client gets a new secret",
            ),
        )
        .route(
            Endpoint::post("/ui/client-secret", ADMIN_WRITE, secrets::make_secret)
                .named("ui_client_secret", "Makes a new secret for an OAuth2 client"),
        )
        .route(Endpoint::get("/ui/end-tokens", ADMIN_WRITE, tokens::ask).named(
            "ui_tokens_end_ask",
            "Asks whether to end the tokens of an OAuth2 client",
        ))
        .route(Endpoint::post("/ui/end-tokens", ADMIN_WRITE, tokens::end).named(
            "ui_tokens_end",
            "Ends the tokens that an OAuth2 client has from a user or for itself",
        ))
        .route(
            Endpoint::get("/ui/signing-keys", ADMIN_WRITE, secrets::ask_keys)
                .named("ui_signing_keys_ask", "Asks whether new keys sign all tokens"),
        )
        .route(
            Endpoint::post("/ui/signing-keys", ADMIN_WRITE, secrets::make_keys)
                .named("ui_signing_keys", "Lets new keys sign all tokens"),
        )
}
