//! The routes of the pages in this folder, with their permissions.

use super::handlers;
use muster_http::endpoint::{ADMIN_READ, ADMIN_WRITE, Endpoint, handler};

pub(crate) static ENDPOINTS: &[Endpoint] = &[
    Endpoint::get("/ui/switches", ADMIN_READ, handler!(handlers::show))
        .named("ui_switches", "Shows the switches of the cluster"),
    Endpoint::get("/ui/switch", ADMIN_WRITE, handler!(handlers::ask))
        .named("ui_switch_ask", "Shows the form for the value of a switch"),
    Endpoint::post("/ui/switch", ADMIN_WRITE, handler!(handlers::save)).named("ui_switch", "Sets a switch"),
];
