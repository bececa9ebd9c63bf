//! The routes of the pages in this folder, with their permissions.

use super::handlers;
use crate::request::state::Console;
use muster_http::endpoint::{ADMIN_WRITE, Endpoint, READ};
use muster_http::routes::Routes;

pub(crate) fn routes() -> Routes<Console> {
    Routes::new()
        .route(Endpoint::get("/ui/namespaces", READ, handlers::show).named("ui_namespaces", "Shows the namespaces"))
        .route(
            Endpoint::get("/ui/namespace", ADMIN_WRITE, handlers::ask)
                .named("ui_namespace_ask", "Shows the form for a namespace"),
        )
        .route(Endpoint::post("/ui/namespace", ADMIN_WRITE, handlers::save).named(
            "ui_namespace",
            "Creates a namespace, or changes its name and description",
        ))
        .route(
            Endpoint::get("/ui/delete-namespace", ADMIN_WRITE, handlers::ask_delete).named(
                "ui_namespace_delete_ask",
                "Asks whether to delete name and description of a namespace",
            ),
        )
        .route(
            Endpoint::post("/ui/delete-namespace", ADMIN_WRITE, handlers::delete)
                .named("ui_namespace_delete", "Deletes name and description of a namespace"),
        )
}
