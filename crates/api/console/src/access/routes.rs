//! The routes of the pages in this folder, with their permissions.

use super::{handlers, secrets, tokens};
use muster_http::accounts::HASHING;
use muster_http::endpoint::{ADMIN_READ, ADMIN_WRITE, Endpoint, handler};

pub(crate) static ENDPOINTS: &[Endpoint] = &[
    Endpoint::get("/ui/access", ADMIN_READ, handler!(handlers::show))
        .named("ui_access", "Shows users, roles, clients and events"),
    Endpoint::get("/ui/account", ADMIN_READ, handler!(handlers::ask))
        .named("ui_account_ask", "Shows the form for a user, a role or a client"),
    Endpoint::post("/ui/account", ADMIN_WRITE, handler!(handlers::save))
        .named("ui_account", "Changes a user, a role or a client")
        .within(HASHING),
    Endpoint::get("/ui/delete-account", ADMIN_WRITE, handler!(handlers::ask_delete)).named(
        "ui_account_delete_ask",
        "Asks whether to delete a user, a role or a client",
    ),
    Endpoint::post("/ui/delete-account", ADMIN_WRITE, handler!(handlers::delete))
        .named("ui_account_delete", "Deletes a user, a role or a client"),
    Endpoint::get("/ui/client-secret", ADMIN_WRITE, handler!(secrets::ask_secret)).named(
        "ui_client_secret_ask",
        "Asks whether an OAuth2 client gets a new secret",
    ),
    Endpoint::post("/ui/client-secret", ADMIN_WRITE, handler!(secrets::make_secret))
        .named("ui_client_secret", "Makes a new secret for an OAuth2 client"),
    Endpoint::get("/ui/end-tokens", ADMIN_WRITE, handler!(tokens::ask)).named(
        "ui_tokens_end_ask",
        "Asks whether to end the tokens of an OAuth2 client",
    ),
    Endpoint::post("/ui/end-tokens", ADMIN_WRITE, handler!(tokens::end)).named(
        "ui_tokens_end",
        "Ends the tokens that an OAuth2 client has from a user or for itself",
    ),
    Endpoint::get("/ui/signing-keys", ADMIN_WRITE, handler!(secrets::ask_keys))
        .named("ui_signing_keys_ask", "Asks whether new keys sign all tokens"),
    Endpoint::post("/ui/signing-keys", ADMIN_WRITE, handler!(secrets::make_keys))
        .named("ui_signing_keys", "Lets new keys sign all tokens"),
];
