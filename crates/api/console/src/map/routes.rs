//! The routes of the pages in this folder, with their permissions.

use super::handlers;
use muster_collector::READ_WITHIN;
use muster_http::endpoint::{Endpoint, READ, handler};

pub(crate) static ENDPOINTS: &[Endpoint] = &[Endpoint::get("/ui/map", READ, handler!(handlers::show))
    .named("ui_map", "Shows which services use each other")
    .within(READ_WITHIN)];
