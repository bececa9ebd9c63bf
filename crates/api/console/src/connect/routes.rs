//! The routes of the pages in this folder, with their permissions.

use super::handlers;
use muster_http::endpoint::{Endpoint, READ, handler};

pub(crate) static ENDPOINTS: &[Endpoint] = &[Endpoint::get("/ui/connect", READ, handler!(handlers::show))
    .named("ui_connect", "Shows how to connect an application")];
