//! The endpoints of the admin API, and those for health and metrics.

use crate::failure::{DIALECT, ErrorBody};
use crate::state::AdminState;
use crate::{
    access, changes, cluster, configs, edits, events, instance, migration, node, services, snapshot, subscribers,
};
use muster_admin_model::answers::Readiness;
use muster_http::api::{Api, Login};
use muster_http::describe::schema_of;
use muster_http::endpoint::Answer::{Binary, Events, Json, Text};
use muster_http::endpoint::Described::As;
use muster_http::endpoint::Handler::Always;
use muster_http::endpoint::{ADMIN_READ, ADMIN_WRITE, AUTHENTICATED, BodyKind, Endpoint, PUBLIC, READ, WRITE, handler};
use muster_http::schema::{just, object, see, text};
use muster_http::text_errors;
use muster_link::Link;
use muster_operations::members::MEMBER_CHANGE_WAIT;
use muster_runtime::SourceShare;
use muster_wire::Parameter;
use serde_json::{Value, json};
use std::sync::Arc;

const MEMBER_ID: Parameter = Parameter::integer("id", "id of the member").required();
const CLIENT_ADDRESS: Parameter = Parameter::text("client_address", "host:port for clients").required();
const PEER_ADDRESS: Parameter = Parameter::text("peer_address", "host:port for other members").required();
const TO: Parameter = Parameter::integer("to", "id of the new leader; the most up-to-date other voter if absent");

/// The admin API, the OpenAPI document, health and metrics.
pub fn apis(share: &SourceShare, link: Arc<Link>) -> Vec<Api> {
    let admin = Api::new(ADMIN, DIALECT, Login::Bearer)
        .with_state(Arc::new(AdminState::new(share)))
        .with_schemas(|| {
            vec![
                ("OperatorError", schema_of::<ErrorBody<'_>>()),
                ("Readiness", schema_of::<Readiness>()),
            ]
        })
        .claims(&["/v3/admin/muster/"]);
    let access = Api::new(access::ENDPOINTS, DIALECT, Login::Bearer);
    let document = Api::new(DOCUMENT, DIALECT, Login::Basic).claims(&["/openapi.json"]);
    let actuator = Api::new(ACTUATOR, text_errors::DIALECT, Login::Basic);
    let node = Api::new(NODE, text_errors::DIALECT, Login::Basic)
        .at_root()
        .claims(&[""])
        .fallback(node::replaced_paths);
    vec![
        admin.documented("muster"),
        access.documented("muster"),
        Api::new(configs::ENDPOINTS, DIALECT, Login::Bearer).documented("muster"),
        Api::new(migration::ENDPOINTS, DIALECT, Login::Bearer)
            .with_state(link)
            .documented("muster"),
        document.documented("muster"),
        actuator.documented("muster"),
        node.documented("node"),
    ]
}

static ADMIN: &[Endpoint] = &[
    Endpoint::get("/v3/admin/muster/cluster", ADMIN_READ, handler!(cluster::status))
        .named("admin_cluster", "Shows the state of the cluster")
        .while_behind(),
    Endpoint::post(
        "/v3/admin/muster/cluster/members",
        ADMIN_WRITE,
        handler!(cluster::add_member),
    )
    .named("admin_member_add", "Adds a voter to the cluster")
    .takes(&[&[MEMBER_ID, CLIENT_ADDRESS, PEER_ADDRESS]])
    .fails_with(&[409, 504])
    .within(MEMBER_CHANGE_WAIT),
    Endpoint::delete(
        "/v3/admin/muster/cluster/members",
        ADMIN_WRITE,
        handler!(cluster::remove_member),
    )
    .named("admin_member_remove", "Removes a member of the cluster")
    .takes(&[&[MEMBER_ID]])
    .fails_with(&[409, 504])
    .within(MEMBER_CHANGE_WAIT),
    Endpoint::post(
        "/v3/admin/muster/cluster/transfer-leader",
        ADMIN_WRITE,
        handler!(cluster::transfer_leader),
    )
    .named("admin_transfer_leader", "Transfers the leadership to another member")
    .takes(&[&[TO]])
    .fails_with(&[409, 504]),
    Endpoint::post(
        "/v3/admin/muster/cluster/finish-upgrade",
        ADMIN_WRITE,
        handler!(cluster::finish_upgrade),
    )
    .named(
        "admin_finish_upgrade",
        "Raises the feature level, after which no member can go back",
    )
    .fails_with(&[409, 504]),
    Endpoint::post(
        "/v3/admin/muster/cluster/try-write",
        ADMIN_READ,
        handler!(cluster::try_write),
    )
    .named("admin_try_write", "Tries a persistent write that changes nothing")
    .while_behind()
    .fails_with(&[504]),
    Endpoint::get("/v3/admin/muster/services", READ, handler!(services::list))
        .named("admin_services", "Lists services with counts")
        .fails_with(&[504]),
    Endpoint::get("/v3/admin/muster/service", READ, handler!(services::detail))
        .named("admin_service", "Shows a service with its clusters and instances")
        .fails_with(&[404, 504]),
    Endpoint::get("/v3/admin/muster/instances", READ, handler!(services::instances))
        .named("admin_instances", "Lists all instances of a service")
        .fails_with(&[504]),
    Endpoint::put("/v3/admin/muster/instances", WRITE, handler!(edits::edit))
        .named(
            "admin_instances_edit",
            "Changes instances until they leave or register something else",
        )
        .fails_with(&[404, 504]),
    Endpoint::get("/v3/admin/muster/instance", READ, handler!(instance::explain))
        .named("admin_instance", "Says whether clients use an instance, and why")
        .fails_with(&[404, 504]),
    Endpoint::get("/v3/admin/muster/address", READ, handler!(instance::find))
        .named("admin_address", "Lists the instances at an address, in all namespaces")
        .lists_many(),
    Endpoint::get("/v3/admin/muster/subscribers", READ, handler!(subscribers::list)).named(
        "admin_subscribers",
        "Lists the subscribers of a service on all members, and what they have received",
    ),
    Endpoint::get("/v3/admin/muster/changes", READ, handler!(changes::list))
        .named("admin_changes", "Lists the latest changes of instances on all members"),
    Endpoint::get("/v3/admin/muster/events", READ, handler!(events::follow))
        .named(
            "admin_events",
            "Sends the changes of instances as server-sent events, as they happen",
        )
        .answers(Events),
    Endpoint::get("/v3/admin/muster/snapshot", ADMIN_WRITE, handler!(snapshot::save))
        .named(
            "admin_snapshot_save",
            "Returns a snapshot of the replicated state, with users and passwords",
        )
        .answers(Binary)
        .fails_with(&[403, 504]),
    Endpoint::post("/v3/admin/muster/snapshot", ADMIN_WRITE, handler!(snapshot::restore))
        .named(
            "admin_snapshot_restore",
            "Writes the snapshot in the body into the cluster",
        )
        .reads(BodyKind::LongBytes)
        .fails_with(&[403, 409, 504])
        .within(snapshot::RESTORE_WAIT),
];

static DOCUMENT: &[Endpoint] = &[Endpoint::get("/openapi.json", AUTHENTICATED, Always(node::document))
    .named("openapi", "Returns this document")
    .answers(Json(
        || json!({ "type": "object", "required": ["openapi", "info", "paths"] }),
    ))
    .responds(&[(
        304,
        As(|| json!({ "description": "The client has the current document." })),
    )])];

/// The paths of Spring Boot, on which probes and Prometheus jobs for Nacos rely.
static ACTUATOR: &[Endpoint] = &[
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
static NODE: &[Endpoint] = &[
    Endpoint::get("/health/live", PUBLIC, Always(node::live))
        .named("health_live", "Checks that the process answers")
        .answers(Json(|| object([("status", just("UP"))]))),
    Endpoint::get("/health/ready", PUBLIC, Always(node::ready))
        .named("health_ready", "Checks that the node is ready")
        .answers(Json(|| see("Readiness")))
        .responds(&[(503, As(not_ready))]),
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

fn not_ready() -> Value {
    json!({
        "description": "The node is not ready, for these reasons.",
        "content": { "application/json": { "schema": see("Readiness") } },
    })
}
