//! Tests of the SDK that need none of its optional features.

mod fail_over;
mod languages;
mod macro_errors;
mod silent_servers;
mod typed;
