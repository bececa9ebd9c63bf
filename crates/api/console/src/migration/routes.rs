//! The routes of the pages in this folder, with their permissions.

use super::handlers;
use crate::request::state::Console;
use muster_http::endpoint::{ADMIN_READ, Endpoint};
use muster_http::routes::Routes;
use std::time::Duration;

pub(crate) fn routes() -> Routes<Console> {
    Routes::new().route(
        Endpoint::get("/ui/migration", ADMIN_READ, handlers::show)
            .named("ui_migration", "Shows how far the migration from Nacos or Eureka is")
            .within(Duration::from_secs(30)),
    )
}
