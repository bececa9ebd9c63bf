//! The search for traces, their statistics, and the page of one trace.

mod handlers;
pub(crate) mod routes;
pub(crate) mod search_view;
mod statistics_view;
mod texts;
mod trace_view;
