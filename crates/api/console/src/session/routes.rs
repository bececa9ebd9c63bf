//! The routes of the pages in this folder, with their permissions.

use super::{handlers, provider};
use muster_http::accounts::HASHING;
use muster_http::endpoint::{AUTHENTICATED, Endpoint, PUBLIC, handler};

pub(crate) static ENDPOINTS: &[Endpoint] = &[
    Endpoint::get("/ui/sign-in", PUBLIC, handler!(handlers::show_sign_in))
        .named("ui_sign_in_page", "Shows the form to sign in")
        .while_behind(),
    Endpoint::post("/ui/sign-in", PUBLIC, handler!(handlers::sign_in))
        .named("ui_sign_in", "Signs a person in")
        .while_behind()
        .within(HASHING),
    Endpoint::get("/ui/sign-in-with", PUBLIC, handler!(provider::begin))
        .named("ui_sign_in_with", "Sends a person to an identity provider")
        .while_behind()
        .within(provider::PROVIDER_WAIT),
    Endpoint::get("/ui/sign-in-callback", PUBLIC, handler!(provider::finish))
        .named(
            "ui_sign_in_callback",
            "Signs a person in who comes from an identity provider",
        )
        .while_behind()
        .within(provider::PROVIDER_WAIT),
    Endpoint::post("/ui/sign-out", PUBLIC, handler!(handlers::sign_out))
        .named("ui_sign_out", "Signs a person out")
        .while_behind(),
    Endpoint::get("/ui/password", AUTHENTICATED, handler!(handlers::ask_password))
        .named("ui_password_ask", "Shows the form for a new password of the visitor"),
    Endpoint::post("/ui/password", AUTHENTICATED, handler!(handlers::save_password))
        .named("ui_password", "Changes the password of the visitor")
        .within(HASHING),
    Endpoint::post("/ui/options", PUBLIC, handler!(handlers::set_options))
        .named("ui_options", "Keeps language and theme")
        .while_behind(),
];
