//! The endpoints of the admin API, and those for health and metrics.

use crate::failure::{DIALECT, ErrorBody};
use crate::state::Admin;
use crate::{
    access, changes, cluster, configs, drains, edits, events, instance, logins, migration, node, pods, refusals, relay,
    services, sites, snapshot, subscribers,
};
use muster_admin_model::answers::Readiness;
use muster_http::api::{Api, Login};
use muster_http::call::Handler::{self, Always};
use muster_http::describe::schema_of;
use muster_http::endpoint::Answer::{Json, Text};
use muster_http::endpoint::ResponseDoc::As;
use muster_http::endpoint::{AUTHENTICATED, Endpoint, PUBLIC};
use muster_http::routes::Routes;
use muster_http::schema::{just, object, see, text};
use muster_http::text_errors;
use serde_json::{Value, json};
use std::sync::Arc;

/// The admin API, the OpenAPI document, health and metrics. `state` is `None` while the node starts.
pub fn apis(state: Option<&Arc<Admin>>) -> Vec<Api> {
    let routes = Routes::new()
        .merge(cluster::routes())
        .merge(relay::routes())
        .merge(services::routes())
        .merge(edits::routes())
        .merge(instance::routes())
        .merge(pods::routes())
        .merge(refusals::routes())
        .merge(subscribers::routes())
        .merge(changes::routes())
        .merge(events::routes())
        .merge(snapshot::routes())
        .merge(access::routes())
        .merge(logins::routes())
        .merge(configs::routes())
        .merge(migration::routes())
        .merge(sites::routes());
    let admin = Api::new(routes, state, DIALECT, Login::Bearer)
        .with_schemas(|| {
            vec![
                ("OperatorError", schema_of::<ErrorBody<'_>>()),
                ("Readiness", schema_of::<Readiness>()),
            ]
        })
        .claims(&["/v3/admin/muster/"]);
    let document = Api::new(DOCUMENT, state, DIALECT, Login::Basic).claims(&["/openapi.json"]);
    let actuator = Api::new(ACTUATOR, state, text_errors::DIALECT, Login::Basic);
    let node = Api::new(NODE, state, text_errors::DIALECT, Login::Basic)
        .at_root()
        .claims(&[""])
        .fallback(node::replaced_paths);
    vec![
        admin.documented("muster"),
        Api::new(
            sites::feed_route().merge(drains::routes()),
            state,
            DIALECT,
            Login::Basic,
        )
        .documented("muster"),
        document.documented("muster"),
        actuator.documented("muster"),
        node.documented("node"),
    ]
}

static DOCUMENT: &[Endpoint<Handler<Admin>>] = &[Endpoint::get("/openapi.json", AUTHENTICATED, Always(node::document))
    .named("openapi", "Returns this document")
    .answers(Json(
        || json!({ "type": "object", "required": ["openapi", "info", "paths"] }),
    ))
    .responds(&[(
        304,
        As(|| json!({ "description": "The client has the current document." })),
    )])];

/// The paths of Spring Boot, on which probes and Prometheus jobs for Nacos rely.
static ACTUATOR: &[Endpoint<Handler<Admin>>] = &[
    Endpoint::get("/actuator/health", PUBLIC, Always(node::actuator_health))
        .named("actuator_health", "Checks that the node is ready")
        .also_at(&["/actuator/health/readiness"])
        .answers(Json(|| object([("status", just("UP"))])))
        .responds(&[(503, As(out_of_service))]),
    Endpoint::get("/actuator/health/liveness", PUBLIC, Always(node::live))
        .named("actuator_liveness", "Checks that the process answers")
        .answers(Json(|| object([("status", just("UP"))]))),
    Endpoint::get("/actuator/prometheus", AUTHENTICATED, Always(node::metrics))
        .named("actuator_prometheus", "Returns the metrics in Prometheus's text format")
        .answers(Text(text)),
];

/// Health and metrics, which stand at the root of the server.
static NODE: &[Endpoint<Handler<Admin>>] = &[
    Endpoint::get("/health/live", PUBLIC, Always(node::live))
        .named("health_live", "Checks that the process answers")
        .answers(Json(|| object([("status", just("UP"))]))),
    Endpoint::get("/health/ready", PUBLIC, Always(node::ready))
        .named("health_ready", "Checks that the node is ready")
        .answers(Json(|| see("Readiness")))
        .responds(&[(503, As(not_ready))]),
    Endpoint::get("/health/majority", PUBLIC, Always(node::majority))
        .named(
            "health_majority",
            "Checks that the node is ready and reaches a majority of the members",
        )
        .answers(Json(|| object([("status", just("UP"))])))
        .responds(&[(503, As(without_majority))]),
    Endpoint::get("/metrics", AUTHENTICATED, Always(node::metrics))
        .named("metrics", "Returns the metrics in Prometheus's text format")
        .answers(Text(text)),
];

fn out_of_service() -> Value {
    let schema = object([("status", just("OUT_OF_SERVICE"))]);
    json!({
        "description": "The node is not ready.",
        "content": { "application/json": { "schema": schema } },
    })
}

fn without_majority() -> Value {
    let mut response = out_of_service();
    response["description"] = "The node is not ready, or reaches no majority.".into();
    response
}

fn not_ready() -> Value {
    json!({
        "description": "The node is not ready, for these reasons.",
        "content": { "application/json": { "schema": see("Readiness") } },
    })
}
