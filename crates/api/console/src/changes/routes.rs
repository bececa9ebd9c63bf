//! The routes of the pages in this folder, with their permissions.

use super::{handlers, timeline};
use crate::request::state::Console;
use muster_http::endpoint::{Endpoint, READ};
use muster_http::routes::Routes;

pub(crate) fn routes() -> Routes<Console> {
    Routes::new()
        .route(
            Endpoint::get("/ui/changes", READ, timeline::show)
                .named("ui_changes", "Shows the latest changes of instances and configurations"),
        )
        .route(Endpoint::get("/ui/change", READ, handlers::show_one).named(
            "ui_change",
            "Shows a change, and the subscribers that have learned of it",
        ))
}
