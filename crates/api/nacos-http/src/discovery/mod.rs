//! Lists for programs that know nothing else of the API: the targets for Prometheus, and the members for clients with an address server.

mod prometheus;

use crate::state::{Call, Endpoint, Nacos};
use muster_http::api::{Api, Login};
use muster_http::call::Handler::Sync;
use muster_http::endpoint::Answer::{Json, Text};
use muster_http::endpoint::{PUBLIC, READ};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_http::schema::{derived, described, list, text};
use muster_http::text_errors::DIALECT;
use muster_wire::Parameter;
use serde_json::Value;
use std::sync::Arc;

const NAMESPACE: Parameter = Parameter::text("namespaceId", "id of the namespace")
    .required()
    .in_path();
const SERVICE: Parameter = Parameter::text("serviceName", "bare name of the service")
    .required()
    .in_path();

pub(crate) fn apis(state: Option<&Arc<Nacos>>) -> Vec<Api> {
    vec![
        Api::new(ENDPOINTS, state, DIALECT, Login::Basic)
            .needs_serving()
            .documented("v1"),
    ]
}

static ENDPOINTS: &[Endpoint] = &[
    // Public, because clients need a server before they can log in.
    Endpoint::get("/serverlist", PUBLIC, Sync(server_list))
        .named(
            "server_list",
            "Lists the members for clients that use an address server",
        )
        .answers(Text(|| described(text(), "one line host:port for each member"))),
    Endpoint::get("/prometheus", READ, Sync(prometheus::all))
        .named("prometheus", "Lists all instances as targets for Prometheus")
        .expensive()
        .answers(Json(targets)),
    Endpoint::get(
        "/prometheus/namespaceId/{namespaceId}",
        READ,
        Sync(prometheus::of_namespace),
    )
    .named("prometheus_namespace", "Lists the targets in a namespace")
    .expensive()
    .takes(&[&[NAMESPACE]])
    .answers(Json(targets)),
    Endpoint::get(
        "/prometheus/namespaceId/{namespaceId}/service/{serviceName}",
        READ,
        Sync(prometheus::of_service),
    )
    .named("prometheus_service", "Lists the targets of a service, in all groups")
    .expensive()
    .takes(&[&[NAMESPACE, SERVICE]])
    .answers(Json(targets)),
];

fn targets() -> Value {
    list(derived::<prometheus::Group>())
}

/// Also lists members that do not answer. Clients keep the list for 30 s, and try the next server by themselves.
fn server_list(call: &Call<'_>) -> Result<Reply, Failure> {
    let view = call.naming.membership().view();
    let lines = view
        .members
        .iter()
        .map(|seen| seen.member.client_address.clone() + "\n");
    Ok(Reply::plain(lines.collect::<String>()))
}
