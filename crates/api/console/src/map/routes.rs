//! The routes of the pages in this folder, with their permissions.

use super::handlers;
use crate::request::state::Console;
use muster_collector::READ_WITHIN;
use muster_http::endpoint::{Endpoint, READ};
use muster_http::routes::Routes;

pub(crate) fn routes() -> Routes<Console> {
    Routes::new().route(
        Endpoint::get("/ui/map", READ, handlers::show)
            .named("ui_map", "Shows which services use each other")
            .within(READ_WITHIN),
    )
}
