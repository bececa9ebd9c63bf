//! The routes of the pages in this folder, with their permissions.

use super::handlers;
use muster_collector::READ_WITHIN;
use muster_http::endpoint::{ADMIN_READ, Endpoint, handler};

pub(crate) static ENDPOINTS: &[Endpoint] = &[
    Endpoint::get("/ui/traces", ADMIN_READ, handler!(handlers::list))
        .named("ui_traces", "Searches traces")
        .within(READ_WITHIN),
    Endpoint::get("/ui/trace", ADMIN_READ, handler!(handlers::show))
        .named("ui_trace", "Shows a trace")
        .within(READ_WITHIN),
    Endpoint::get("/ui/export-trace", ADMIN_READ, handler!(handlers::export))
        .named("ui_trace_export", "Returns a trace as a file")
        .within(READ_WITHIN),
    Endpoint::get("/ui/statistics", ADMIN_READ, handler!(handlers::statistics))
        .named("ui_statistics", "Shows rate, errors and durations of requests")
        .within(READ_WITHIN),
];
