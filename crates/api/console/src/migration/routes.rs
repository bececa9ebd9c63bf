//! The routes of the pages in this folder, with their permissions.

use super::handlers;
use muster_http::endpoint::{ADMIN_READ, Endpoint, handler};
use std::time::Duration;

pub(crate) static ENDPOINTS: &[Endpoint] = &[Endpoint::get("/ui/migration", ADMIN_READ, handler!(handlers::show))
    .named("ui_migration", "Shows how far the migration from Nacos or Eureka is")
    .within(Duration::from_secs(30))];
