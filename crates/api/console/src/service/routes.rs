//! The routes of the pages in this folder, with their permissions.

use super::{checks, handlers};
use crate::request::state::Console;
use muster_http::endpoint::{Endpoint, READ, WRITE};
use muster_http::routes::Routes;

pub(crate) fn routes() -> Routes<Console> {
    Routes::new()
        .route(Endpoint::get("/ui/service", READ, handlers::show).named("ui_service", "Shows a service"))
        .route(
            Endpoint::post("/ui/service", WRITE, handlers::save)
                .named("ui_service_save", "Changes the settings of a service"),
        )
        .route(
            Endpoint::get("/ui/check", WRITE, checks::ask)
                .named("ui_check_ask", "Shows the form for the health check of a cluster"),
        )
        .route(
            Endpoint::post("/ui/check", WRITE, checks::save).named("ui_check", "Changes the health check of a cluster"),
        )
        .route(
            Endpoint::get("/ui/delete-service", WRITE, handlers::ask_delete)
                .named("ui_service_delete_ask", "Asks whether to delete a service"),
        )
        .route(
            Endpoint::post("/ui/delete-service", WRITE, handlers::delete)
                .named("ui_service_delete", "Deletes a service"),
        )
}
