//! The routes of the pages in this folder, with their permissions.

use super::handlers;
use muster_http::endpoint::{ADMIN_WRITE, Endpoint, READ, handler};

pub(crate) static ENDPOINTS: &[Endpoint] = &[
    Endpoint::get("/ui/namespaces", READ, handler!(handlers::show)).named("ui_namespaces", "Shows the namespaces"),
    Endpoint::get("/ui/namespace", ADMIN_WRITE, handler!(handlers::ask))
        .named("ui_namespace_ask", "Shows the form for a namespace"),
    Endpoint::post("/ui/namespace", ADMIN_WRITE, handler!(handlers::save)).named(
        "ui_namespace",
        "Creates a namespace, or changes its name and description",
    ),
    Endpoint::get("/ui/delete-namespace", ADMIN_WRITE, handler!(handlers::ask_delete)).named(
        "ui_namespace_delete_ask",
        "Asks whether to delete name and description of a namespace",
    ),
    Endpoint::post("/ui/delete-namespace", ADMIN_WRITE, handler!(handlers::delete))
        .named("ui_namespace_delete", "Deletes name and description of a namespace"),
];
