//! The routes of the pages in this folder, with their permissions.

use super::{handlers, provider};
use crate::request::state::Console;
use muster_http::accounts::HASHING;
use muster_http::endpoint::{AUTHENTICATED, Endpoint, PUBLIC};
use muster_http::routes::Routes;

pub(crate) fn routes() -> Routes<Console> {
    Routes::new()
        .route(
            Endpoint::get("/ui/sign-in", PUBLIC, handlers::show_sign_in)
                .named("ui_sign_in_page", "Shows the form to sign in")
                .while_behind(),
        )
        .route(
            Endpoint::post("/ui/sign-in", PUBLIC, handlers::sign_in)
                .named("ui_sign_in", "Signs a person in")
                .while_behind()
                .within(HASHING),
        )
        .route(
            Endpoint::get("/ui/sign-in-with", PUBLIC, provider::begin)
                .named("ui_sign_in_with", "Sends a person to an identity provider")
                .while_behind()
                .within(provider::PROVIDER_WAIT),
        )
        .route(
            Endpoint::get("/ui/sign-in-callback", PUBLIC, provider::finish)
                .named(
                    "ui_sign_in_callback",
                    "Signs a person in who comes from an identity provider",
                )
                .while_behind()
                .within(provider::PROVIDER_WAIT),
        )
        .route(
            Endpoint::post("/ui/sign-out", PUBLIC, handlers::sign_out)
                .named("ui_sign_out", "Signs a person out")
                .while_behind(),
        )
        .route(
            Endpoint::get("/ui/password", AUTHENTICATED, handlers::ask_password)
                .named("ui_password_ask", "Shows the form for a new password of the visitor"),
        )
        .route(
            Endpoint::post("/ui/password", AUTHENTICATED, handlers::save_password)
                .named("ui_password", "Changes the password of the visitor")
                .within(HASHING),
        )
        .route(
            Endpoint::post("/ui/options", PUBLIC, handlers::set_options)
                .named("ui_options", "Keeps language and theme")
                .while_behind(),
        )
}
