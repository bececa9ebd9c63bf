//! The routes of the pages in this folder, with their permissions.

use super::{create, export, handlers};
use muster_http::endpoint::{Endpoint, READ, WRITE, handler};

pub(crate) static ENDPOINTS: &[Endpoint] = &[
    Endpoint::get("/ui/services", READ, handler!(handlers::show))
        .named("ui_services", "Shows the services of a namespace"),
    Endpoint::get("/ui/export", READ, handler!(export::show))
        .named("ui_export", "Returns the services of a namespace as a file"),
    Endpoint::get("/ui/new-service", WRITE, handler!(create::ask))
        .named("ui_service_create_ask", "Shows the form for a new service"),
    Endpoint::post("/ui/new-service", WRITE, handler!(create::create)).named("ui_service_create", "Creates a service"),
];
