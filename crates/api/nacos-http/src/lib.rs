//! Nacos's HTTP API: naming, configurations and accounts, each in the versions v1, v2 and v3.
//!
//! Every endpoint is one row in an `endpoints.rs`: method, path, required permission, handler, parameters and answer. A handler reads
//! the parameters, makes one call to the domain and encodes the answer.
//!
//! The type of a response is defined beside its handler or in `muster_wire`, and derives its JSON schema. Fields are sent in the order of
//! their declaration. The macro `json!` sorts fields by name instead, including the fields of nested types.

mod auth;
mod clients;
mod configs;
mod discovery;
mod left_out;
mod loader;
mod pages;
mod parameters;
mod result;
mod state;
mod v1;
mod v2;
mod v3;

use muster_http::api::Api;
use std::sync::Arc;

pub use state::{CONFIG_POLLS_MAX, Nacos};

/// All versions of the API. `state` is `None` while the node starts.
pub fn apis(state: Option<&Arc<Nacos>>) -> Vec<Api> {
    let all = [
        v1::apis,
        v2::apis,
        v3::apis,
        auth::apis,
        configs::apis,
        discovery::apis,
        left_out::apis,
    ];
    all.into_iter().flat_map(|apis| apis(state)).collect()
}
