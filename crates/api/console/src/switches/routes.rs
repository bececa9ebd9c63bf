//! The routes of the pages in this folder, with their permissions.

use super::handlers;
use crate::request::state::Console;
use muster_http::endpoint::{ADMIN_READ, ADMIN_WRITE, Endpoint};
use muster_http::routes::Routes;

pub(crate) fn routes() -> Routes<Console> {
    Routes::new()
        .route(
            Endpoint::get("/ui/switches", ADMIN_READ, handlers::show)
                .named("ui_switches", "Shows the switches of the cluster"),
        )
        .route(
            Endpoint::get("/ui/switch", ADMIN_WRITE, handlers::ask)
                .named("ui_switch_ask", "Shows the form for the value of a switch"),
        )
        .route(Endpoint::post("/ui/switch", ADMIN_WRITE, handlers::save).named("ui_switch", "Sets a switch"))
}
