//! The routes of the pages in this folder, with their permissions.

use super::handlers;
use crate::request::state::Console;
use muster_collector::READ_WITHIN;
use muster_http::endpoint::{ADMIN_READ, Endpoint};
use muster_http::routes::Routes;

pub(crate) fn routes() -> Routes<Console> {
    Routes::new()
        .route(
            Endpoint::get("/ui/traces", ADMIN_READ, handlers::list)
                .named("ui_traces", "Searches traces")
                .within(READ_WITHIN),
        )
        .route(
            Endpoint::get("/ui/trace", ADMIN_READ, handlers::show)
                .named("ui_trace", "Shows a trace")
                .within(READ_WITHIN),
        )
        .route(
            Endpoint::get("/ui/export-trace", ADMIN_READ, handlers::export)
                .named("ui_trace_export", "Returns a trace as a file")
                .within(READ_WITHIN),
        )
        .route(
            Endpoint::get("/ui/statistics", ADMIN_READ, handlers::statistics)
                .named("ui_statistics", "Shows rate, errors and durations of requests")
                .within(READ_WITHIN),
        )
}
