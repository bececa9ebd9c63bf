//! The routes of the pages in this folder, with their permissions.

use super::{checks, handlers};
use muster_http::endpoint::{Endpoint, READ, WRITE, handler};

pub(crate) static ENDPOINTS: &[Endpoint] = &[
    Endpoint::get("/ui/service", READ, handler!(handlers::show)).named("ui_service", "Shows a service"),
    Endpoint::post("/ui/service", WRITE, handler!(handlers::save))
        .named("ui_service_save", "Changes the settings of a service"),
    Endpoint::get("/ui/check", WRITE, handler!(checks::ask))
        .named("ui_check_ask", "Shows the form for the health check of a cluster"),
    Endpoint::post("/ui/check", WRITE, handler!(checks::save))
        .named("ui_check", "Changes the health check of a cluster"),
    Endpoint::get("/ui/delete-service", WRITE, handler!(handlers::ask_delete))
        .named("ui_service_delete_ask", "Asks whether to delete a service"),
    Endpoint::post("/ui/delete-service", WRITE, handler!(handlers::delete))
        .named("ui_service_delete", "Deletes a service"),
];
