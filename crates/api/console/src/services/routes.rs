//! The routes of the pages in this folder, with their permissions.

use super::{create, export, handlers};
use crate::request::state::Console;
use muster_http::endpoint::{Endpoint, READ, WRITE};
use muster_http::routes::Routes;

pub(crate) fn routes() -> Routes<Console> {
    Routes::new()
        .route(
            Endpoint::get("/ui/services", READ, handlers::show)
                .named("ui_services", "Shows the services of a namespace"),
        )
        .route(
            Endpoint::get("/ui/export", READ, export::show)
                .named("ui_export", "Returns the services of a namespace as a file"),
        )
        .route(
            Endpoint::get("/ui/new-service", WRITE, create::ask)
                .named("ui_service_create_ask", "Shows the form for a new service"),
        )
        .route(Endpoint::post("/ui/new-service", WRITE, create::create).named("ui_service_create", "Creates a service"))
}
