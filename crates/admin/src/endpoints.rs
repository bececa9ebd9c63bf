//! The endpoints of the admin API, and those for health and metrics.

use crate::failure::DIALECT;
use crate::state::State;
use crate::{access, changes, cluster, edits, events, instance, node, services, shapes, snapshot, subscribers};
use muster_http::api::{Api, Login};
use muster_http::endpoint::Answer::{Binary, Events, Json, Text};
use muster_http::endpoint::Described::As;
use muster_http::endpoint::Handler::{Always, Sync};
use muster_http::endpoint::{ADMIN_READ, ADMIN_WRITE, AUTHENTICATED, BodyKind, Endpoint, PUBLIC, READ, WRITE, future};
use muster_http::schema::{count, just, list, map, object, or_null, see, text, truth};
use muster_http::text_errors;
use muster_operations::members::MEMBER_CHANGE_WAIT;
use muster_runtime::SourceShare;
use muster_wire::{Parameter, v2};
use serde_json::{Value, json};
use std::sync::Arc;

const MEMBER_ID: Parameter = Parameter::integer("id", "id of the member").required();
const CLIENT_ADDRESS: Parameter = Parameter::text("client_address", "host:port for clients").required();
const PEER_ADDRESS: Parameter = Parameter::text("peer_address", "host:port for other members").required();
const TO: Parameter = Parameter::integer("to", "id of the new leader; the most up-to-date other voter if absent");

const SERVICE: Parameter = Parameter::text("serviceName", "NAME, or GROUP@@NAME").required();
const GROUP_ASKED: Parameter = Parameter::text("groupName", "group of the services; all if absent");
const PAGE: Parameter = Parameter::integer("pageNo", "number of the page, from 1").or("1");
const PAGE_SIZE: Parameter = Parameter::integer("pageSize", "rows of a page, 1000 at most").or("100");
const CONSISTENCY: Parameter = Parameter::text(
    "consistency",
    "strong: first apply every acknowledged persistent write; local: answer from memory",
)
.or("local");

/// A member that was asked, and why it did not answer.
fn asked_member() -> Value {
    object([("id", count()), ("error", or_null(text()))])
}

/// The admin API, the OpenAPI document, health and metrics.
pub fn apis(share: &SourceShare) -> Vec<Api> {
    let admin = Api::new(ADMIN, DIALECT, Login::Bearer)
        .with_state(Arc::new(State::new(share)))
        .with_schemas(shapes::all)
        .claims(&["/v3/admin/muster/"]);
    let access = Api::new(access::ENDPOINTS, DIALECT, Login::Bearer);
    let document = Api::new(DOCUMENT, DIALECT, Login::Basic).claims(&["/openapi.json"]);
    let actuator = Api::new(ACTUATOR, text_errors::DIALECT, Login::Basic);
    let node = Api::new(NODE, text_errors::DIALECT, Login::Basic)
        .at_root()
        .claims(&[""]);
    vec![
        admin.documented("muster"),
        access.documented("muster"),
        document.documented("muster"),
        actuator.documented("muster"),
        node.documented("node"),
    ]
}

static ADMIN: &[Endpoint] = &[
    Endpoint::get("/v3/admin/muster/cluster", ADMIN_READ, Sync(cluster::status))
        .named("admin_cluster", "Shows the state of the cluster")
        .answers(Json(|| see("Cluster"))),
    Endpoint::post(
        "/v3/admin/muster/cluster/members",
        ADMIN_WRITE,
        future!(cluster::add_member),
    )
    .named("admin_member_add", "Adds a voter to the cluster")
    .takes(&[&[MEMBER_ID, CLIENT_ADDRESS, PEER_ADDRESS]])
    .answers(Json(|| object([("ok", json!({ "const": true }))])))
    .fails_with(&[409, 504])
    .within(MEMBER_CHANGE_WAIT),
    Endpoint::delete(
        "/v3/admin/muster/cluster/members",
        ADMIN_WRITE,
        future!(cluster::remove_member),
    )
    .named("admin_member_remove", "Removes a member of the cluster")
    .takes(&[&[MEMBER_ID]])
    .answers(Json(|| object([("ok", json!({ "const": true }))])))
    .fails_with(&[409, 504])
    .within(MEMBER_CHANGE_WAIT),
    Endpoint::post(
        "/v3/admin/muster/cluster/transfer-leader",
        ADMIN_WRITE,
        future!(cluster::transfer_leader),
    )
    .named("admin_transfer_leader", "Transfers the leadership to another member")
    .takes(&[&[TO]])
    .answers(Json(|| object([("leader", count())])))
    .fails_with(&[409, 504]),
    Endpoint::post(
        "/v3/admin/muster/cluster/finish-upgrade",
        ADMIN_WRITE,
        future!(cluster::finish_upgrade),
    )
    .named(
        "admin_finish_upgrade",
        "Raises the feature level, after which no member can go back",
    )
    .answers(Json(|| object([("level", count())])))
    .fails_with(&[409, 504]),
    Endpoint::get("/v3/admin/muster/services", READ, future!(services::list))
        .named("admin_services", "Lists services with counts")
        .takes(&[&[
            v2::NAMESPACE,
            GROUP_ASKED,
            PAGE,
            PAGE_SIZE,
            services::AFTER,
            CONSISTENCY,
        ]])
        .answers(Json(|| see("OperatorServices")))
        .fails_with(&[504])
        .limits("pageSize", || json!({ "minimum": 1, "maximum": 1_000 })),
    Endpoint::get("/v3/admin/muster/service", READ, future!(services::detail))
        .named("admin_service", "Shows a service with its clusters and instances")
        .takes(&[&[SERVICE, v2::GROUP, v2::NAMESPACE, CONSISTENCY]])
        .answers(Json(|| see("OperatorService")))
        .fails_with(&[404, 504]),
    Endpoint::get("/v3/admin/muster/instances", READ, future!(services::instances))
        .named("admin_instances", "Lists all instances of a service")
        .takes(&[&[SERVICE, v2::GROUP, v2::NAMESPACE, CONSISTENCY]])
        .answers(Json(|| object([("instances", list(see("OperatorInstance")))])))
        .fails_with(&[504]),
    Endpoint::put("/v3/admin/muster/instances", WRITE, future!(edits::edit))
        .named(
            "admin_instances_edit",
            "Changes instances until they leave or register something else",
        )
        .takes(&[
            &[SERVICE, v2::GROUP, v2::NAMESPACE],
            &[
                edits::ADDRESSES,
                edits::ENABLED,
                edits::WEIGHT,
                edits::METADATA,
                edits::RESET,
            ],
            &[edits::DRY_RUN],
        ])
        .answers(Json(|| {
            object([
                ("instances", list(see("OperatorInstance"))),
                ("serving", object([("before", count()), ("after", count())])),
            ])
        }))
        .fails_with(&[404, 504]),
    Endpoint::get("/v3/admin/muster/instance", READ, future!(instance::explain))
        .named("admin_instance", "Says whether clients use an instance, and why")
        .takes(&[&[SERVICE, v2::GROUP, v2::NAMESPACE, instance::ADDRESS, CONSISTENCY]])
        .answers(Json(|| {
            let lease = object([
                ("idle_ms", count()),
                ("timeout_ms", count()),
                ("delete_ms", count()),
                ("connected_to", or_null(count())),
                ("held_ms", or_null(count())),
            ]);
            let failed_check = object([("error", text()), ("member", count()), ("ago_ms", count())]);
            object([
                ("instance", see("OperatorInstance")),
                ("used", truth()),
                ("reason", text()),
                ("explanation", text()),
                ("lease", or_null(lease)),
                ("failed_check", or_null(failed_check)),
                ("members", list(asked_member())),
            ])
        }))
        .fails_with(&[404, 504]),
    Endpoint::get("/v3/admin/muster/address", READ, Sync(instance::find))
        .named("admin_address", "Lists the instances at an address, in all namespaces")
        .takes(&[&[instance::HOST]])
        .answers(Json(|| {
            let row = object([
                ("namespace", text()),
                ("group", text()),
                ("name", text()),
                ("instance", see("OperatorInstance")),
            ]);
            object([
                ("instances", list(row)),
                ("cut", truth()),
                ("members", list(asked_member())),
            ])
        }))
        .lists_many(),
    Endpoint::get("/v3/admin/muster/subscribers", READ, future!(subscribers::list))
        .named(
            "admin_subscribers",
            "Lists the subscribers of a service on all members, and what they have received",
        )
        .takes(&[
            &[SERVICE, v2::GROUP, v2::NAMESPACE],
            &[subscribers::ADDRESSES, subscribers::SINCE],
        ])
        .answers(Json(|| object([("members", list(see("SubscribersOfMember")))]))),
    Endpoint::get("/v3/admin/muster/changes", READ, future!(changes::list))
        .named("admin_changes", "Lists the latest changes of instances on all members")
        .takes(&[&[
            changes::SERVICE,
            GROUP_ASKED,
            v2::NAMESPACE,
            changes::COUNT,
            changes::SINCE,
        ]])
        .answers(Json(|| {
            object([
                ("members", list(asked_member())),
                ("known_since_ms", or_null(count())),
                ("changes", list(see("InstanceChange"))),
            ])
        }))
        .limits(changes::SINCE.name, || json!({ "format": "int64", "minimum": 0 })),
    Endpoint::get("/v3/admin/muster/events", READ, Sync(events::follow))
        .named(
            "admin_events",
            "Sends the changes of instances as server-sent events, as they happen",
        )
        .takes(&[&[changes::SERVICE, GROUP_ASKED, v2::NAMESPACE, changes::SINCE]])
        .answers(Events)
        .limits(changes::SINCE.name, || json!({ "format": "int64", "minimum": 0 })),
    Endpoint::get("/v3/admin/muster/snapshot", ADMIN_WRITE, future!(snapshot::save))
        .named(
            "admin_snapshot_save",
            "Returns a snapshot of the replicated state, with users and passwords",
        )
        .takes(&[&[CONSISTENCY]])
        .answers(Binary)
        .fails_with(&[403, 504]),
    Endpoint::post("/v3/admin/muster/snapshot", ADMIN_WRITE, future!(snapshot::restore))
        .named(
            "admin_snapshot_restore",
            "Writes the snapshot in the body into the cluster",
        )
        .takes(&[&[snapshot::OVERWRITE]])
        .reads(BodyKind::LongBytes)
        .answers(Json(|| {
            object([
                ("last_change_ms", count()),
                ("services", count()),
                ("instances", count()),
                ("switches", count()),
                ("records", map(count())),
            ])
        }))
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
