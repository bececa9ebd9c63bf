//! The routes of the pages in this folder, with their permissions.

use super::handlers;
use muster_http::endpoint::{Endpoint, READ, handler};

pub(crate) static ENDPOINTS: &[Endpoint] = &[
    Endpoint::get("/ui/changes", READ, handler!(handlers::show))
        .named("ui_changes", "Shows the latest changes of instances"),
    Endpoint::get("/ui/change", READ, handler!(handlers::show_one)).named(
        "ui_change",
        "Shows a change, and the subscribers that have learned of it",
    ),
];
