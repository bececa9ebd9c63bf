//! The table of all endpoints of v1: method, path, permission, handler, parameters and answer.

use crate::parameters::{
    AGGREGATION, APP, BEAT, BEAT_PORT, CHECK_PORT, CLUSTER_ASKED, ENTRY, GROUP_PATTERN, HEALTHY_ONLY, LOG_LEVEL,
    LOG_NAME, NAME_PATTERN, NAMESPACE_ASKED, NAMESPACE_DESCRIPTION, NAMESPACE_NAME, SELECTOR, SERVICE_METADATA,
    THRESHOLD, USE_INSTANCE_PORT, VALUE, WEIGHT_SENT,
};
use crate::state::{Endpoint, Nacos};
use crate::v1::failure::NAMING_DIALECT;
use crate::v1::{
    beat, catalog, cluster, console, health, instance, list as lists, metadata, namespaces, operator, service,
};
use muster_http::api::{Api, Login};
use muster_http::call::Handler::{Always, Sync};
use muster_http::call::future;
use muster_http::endpoint::Answer::{Json, RestResult, Text};
use muster_http::endpoint::ResponseDoc::Also;
use muster_http::endpoint::{ADMIN_READ, ADMIN_WRITE, Answer, PUBLIC, READ, WRITE};
use muster_http::reply::Reply;
use muster_http::schema::{
    any_of, boolean, count, derived, described, just, list, map, number, object, one_of, or_null, rest_result, text,
};
use muster_http::text_errors::DIALECT;
use muster_wire::schema::ServiceList;
use muster_wire::{Parameter, v1};
use serde_json::{Value, json};
use std::borrow::Cow;
use std::sync::Arc;

const SERVICE: &[Parameter] = &[
    Parameter::text("serviceName", "NAME, or GROUP@@NAME").required(),
    muster_wire::v2::GROUP,
    muster_wire::v2::NAMESPACE,
];
const ADDRESS: &[Parameter] = &[
    muster_wire::v2::IP,
    muster_wire::v2::PORT,
    Parameter::text("clusterName", "cluster of the instance, also as cluster").or("DEFAULT"),
];
const INSTANCE: &[Parameter] = &[
    muster_wire::v2::WEIGHT,
    Parameter::flag("enabled", "whether clients see the instance, also as enable").or("true"),
    muster_wire::v2::HEALTHY,
    muster_wire::v2::EPHEMERAL,
    muster_wire::v2::METADATA,
];
const CHANGED_INSTANCE: &[Parameter] = &[
    WEIGHT_SENT,
    Parameter::flag("enabled", "also as enable; unchanged if absent"),
    muster_wire::v2::EPHEMERAL,
    Parameter::json("metadata", "merged over the metadata of the instance"),
];
const LIST: &[Parameter] = &[
    Parameter::text("clusters", "names of clusters, separated by commas; all if absent"),
    HEALTHY_ONLY,
    Parameter::text("clientIP", "address for pushes; that of the client if absent"),
    Parameter::integer("udpPort", "UDP port for pushes; 0 means no subscription").or("0"),
    Parameter::text(
        "udpId",
        "a random name of the socket, with udpPort; opts in to notices of large lists, and to pushes through NAT",
    ),
    Parameter::integer(
        "udpMaxBytes",
        "with udpId, the largest datagram: 512 to 65507; 1200 if absent",
    ),
    Parameter::json(
        "udpNotice",
        "the data of a notice; a node that lacks its list waits up to 100 ms for it",
    ),
    APP,
];
const BATCH: &[Parameter] = &[
    muster_wire::v2::METADATA.required(),
    Parameter::text(
        "consistencyType",
        "ephemeral or persist: changes all instances of this kind",
    ),
    Parameter::json("instances", "an array of {ip,port,ephemeral}"),
];
const SETTINGS: &[Parameter] = &[THRESHOLD, SERVICE_METADATA, SELECTOR];
const CHANGED_SETTINGS: &[Parameter] = &[THRESHOLD.required(), SERVICE_METADATA, SELECTOR];
const PAGE: &[Parameter] = &[
    Parameter::integer("pageNo", "number of the page, from 1").required(),
    Parameter::integer("pageSize", "rows of a page").required(),
];
const PAGE_OR_FIRST: &[Parameter] = &[
    Parameter::integer("pageNo", "number of the page, from 1").or("1"),
    Parameter::integer("pageSize", "rows of a page").or("1000"),
];

fn namespace_done() -> Value {
    described(
        boolean(),
        "false if the id or the name is not allowed, the id is taken, or the namespace does not exist",
    )
}

const OK: Answer = Text(|| just("ok"));

/// Nacos 1 and 2 ignore a slash at the end of a path. Scripts also send a second one at its start, after an address that ends with one.
fn without_spare_slashes(path: &str) -> Cow<'_, str> {
    const OF_NACOS: [&str; 11] = [
        "/v1/cmdb/",
        "/v1/ns/",
        "/v1/cs/",
        "/v1/core/",
        "/v1/console/",
        "/v1/auth/",
        "/v2/ns/",
        "/v2/cs/",
        "/v2/core/",
        "/v2/console/",
        "/actuator/",
    ];
    let rest = path
        .strip_prefix('/')
        .filter(|rest| rest.starts_with('/'))
        .unwrap_or(path);
    let rest = rest.strip_suffix('/').unwrap_or(rest);
    match rest.len() < path.len() && OF_NACOS.iter().any(|part| path.contains(part)) {
        true => Cow::Owned(rest.to_owned()),
        false => Cow::Borrowed(path),
    }
}

pub(crate) fn apis(state: Option<&Arc<Nacos>>) -> Vec<Api> {
    let api = |endpoints, dialect| Api::new(endpoints, state, dialect, Login::Nacos).documented("v1");
    vec![
        api(NAMING, NAMING_DIALECT).needs_serving().claims(&["/v1/ns/"]),
        api(CORE, DIALECT)
            .claims(&["/v1/"])
            .rewrites(without_spare_slashes)
            .with_schemas(crate::result::schemas),
    ]
}

static NAMING: &[Endpoint] = &[
    Endpoint::put("/v1/ns/instance/beat", WRITE, Sync(beat::beat))
        .named("instance_beat", "Renews the lease of an instance")
        .while_behind()
        .shortcut()
        .unlimited()
        .takes(&[
            SERVICE,
            &[
                BEAT,
                Parameter::text("ip", "address of the instance, if beat is absent; 20404 without both"),
                BEAT_PORT,
            ],
        ])
        .answers(Json(derived::<v1::BeatAnswer>))
        .responds(&[(500, Also("for a beat that is not JSON"))]),
    Endpoint::get("/v1/ns/instance/list", READ, future!(lists::list))
        .named(
            "instance_list",
            "Lists the instances of a service, and subscribes to it",
        )
        .shortcut()
        .takes(&[SERVICE, LIST])
        .answers(Json(derived::<ServiceList>)),
    Endpoint::post("/v1/ns/instance", WRITE, future!(instance::register))
        .named("instance_register", "Registers an instance")
        .shortcut()
        .takes(&[SERVICE, ADDRESS, INSTANCE])
        .answers(OK),
    Endpoint::delete("/v1/ns/instance", WRITE, future!(instance::deregister))
        .named("instance_deregister", "Deregisters an instance")
        .takes(&[SERVICE, ADDRESS, INSTANCE])
        .answers(OK),
    Endpoint::put("/v1/ns/instance", WRITE, future!(instance::update))
        .named(
            "instance_update",
            "Changes the fields of an instance that are sent, and merges metadata",
        )
        .takes(&[SERVICE, ADDRESS, CHANGED_INSTANCE])
        .answers(OK),
    Endpoint::patch("/v1/ns/instance", WRITE, future!(instance::patch))
        .named("instance_patch", "Changes the fields of an instance that are sent")
        .takes(&[
            SERVICE,
            ADDRESS,
            &[
                WEIGHT_SENT,
                Parameter::flag("enabled", "unchanged if absent"),
                Parameter::flag("healthy", "unchanged if absent"),
                Parameter::json("metadata", "replaces all metadata; unchanged if absent"),
            ],
        ])
        .answers(OK),
    Endpoint::get("/v1/ns/instance", READ, Sync(instance::detail))
        .named("instance_detail", "Shows an instance")
        .takes(&[SERVICE, &[muster_wire::v2::IP, muster_wire::v2::PORT, CLUSTER_ASKED]])
        .answers(Json(derived::<v1::InstanceDetail>))
        .fails_with(&[404]),
    Endpoint::any("/v1/ns/instance/statuses", READ, Sync(instance::statuses))
        .named("instance_statuses", "Lists the health of a service's instances")
        .takes(&[&[Parameter::text("key", "NAMESPACE##GROUP@@NAME, or GROUP@@NAME").required()]])
        .answers(Json(derived::<instance::States>))
        .fails_with(&[404]),
    Endpoint::put("/v1/ns/instance/metadata/batch", WRITE, future!(metadata::update))
        .named("metadata_update", "Adds metadata to instances")
        .takes(&[SERVICE, BATCH])
        .answers(Json(derived::<metadata::Updated>)),
    Endpoint::delete("/v1/ns/instance/metadata/batch", WRITE, future!(metadata::delete))
        .named("metadata_delete", "Removes metadata of instances")
        .takes(&[SERVICE, BATCH])
        .answers(Json(derived::<metadata::Updated>)),
    Endpoint::post("/v1/ns/service", WRITE, future!(service::create))
        .named("service_create", "Creates a service")
        .takes(&[SERVICE, SETTINGS])
        .answers(OK),
    Endpoint::put("/v1/ns/service", WRITE, future!(service::update))
        .named("service_update", "Changes the settings of a service")
        .takes(&[SERVICE, CHANGED_SETTINGS])
        .answers(OK),
    Endpoint::get("/v1/ns/service", READ, Sync(service::detail))
        .named("service_detail", "Shows a service")
        .takes(&[SERVICE])
        .answers(Json(derived::<v1::ServiceDetail>))
        .fails_with(&[404]),
    Endpoint::delete("/v1/ns/service", WRITE, future!(service::delete))
        .named("service_delete", "Deletes a service without instances")
        .takes(&[SERVICE])
        .answers(OK),
    Endpoint::get("/v1/ns/service/list", READ, Sync(service::list))
        .expensive()
        .named("service_list", "Lists the services of a group")
        .takes(&[
            PAGE,
            &[
                muster_wire::v2::GROUP,
                muster_wire::v2::NAMESPACE,
                Parameter::json(
                    "selector",
                    "type label, with an expression such as SERVICE.metadata.k = 'v' or INSTANCE.metadata.k = 'v'",
                ),
            ],
        ])
        .answers(Json(|| object([("count", count()), ("doms", list(text()))])))
        .limits(
            "groupName",
            || json!({ "maxLength": 128, "pattern": "^([0-9A-Za-z_:.-]+|[*])$" }),
        ),
    Endpoint::any("/v1/ns/service/names", READ, Sync(service::names))
        .expensive()
        .named("service_names", "Lists all names of services")
        .takes(&[&[
            Parameter::text("namespaceId", "all if absent"),
            Parameter::text("expr", "regular expression that a part of the name matches"),
        ]])
        .answers(Json(|| {
            let by_namespace = || described(map(list(text())), "by namespace");
            object([
                ("services", by_namespace()),
                ("META-INF/services", by_namespace()),
                ("count", count()),
            ])
        })),
    Endpoint::get("/v1/ns/service/subscribers", READ, future!(service::subscribers))
        .named("service_subscribers", "Lists who subscribes to a service")
        .takes(&[SERVICE, PAGE_OR_FIRST, &[AGGREGATION]])
        .answers(Json(|| {
            object([
                ("count", count()),
                ("subscribers", list(derived::<service::Subscriber>())),
            ])
        })),
    Endpoint::get("/v1/ns/service/selector/types", PUBLIC, Sync(service::selector_types))
        .named("selector_types", "Lists the supported selectors")
        .answers(RestResult(|| list(one_of(&service::SELECTOR_TYPES)))),
    Endpoint::get("/v1/ns/catalog/services", READ, Sync(catalog::services))
        .expensive()
        .named("catalog_services", "Lists services for a console")
        .takes(&[&[
            muster_wire::v2::NAMESPACE,
            Parameter::integer("pageNo", "number of the page, from 1").or("1"),
            Parameter::integer("pageSize", "rows of a page").or("20"),
            NAME_PATTERN,
            GROUP_PATTERN,
            Parameter::text("instance", "only services with an instance at this ip or ip:port"),
            Parameter::flag("hasIpCount", "only services with instances").or("false"),
            Parameter::flag("withInstances", "include the instances").or("false"),
        ]])
        .answers(Json(|| {
            let rows = object([("serviceList", list(derived::<v1::CatalogRow>())), ("count", count())]);
            any_of([rows, list(derived::<catalog::ServiceWithHosts>())])
        })),
    Endpoint::get("/v1/ns/catalog/service", READ, Sync(catalog::service))
        .named("catalog_service", "Shows a service for a console")
        .takes(&[SERVICE])
        .answers(Json(derived::<v1::CatalogService>))
        .fails_with(&[404]),
    Endpoint::any("/v1/ns/catalog/instances", READ, Sync(catalog::instances))
        .expensive()
        .named("catalog_instances", "Lists the instances of a cluster")
        .takes(&[
            SERVICE,
            &[Parameter::text("clusterName", "name of the cluster").required()],
            PAGE,
        ])
        .answers(Json(|| {
            object([("list", list(derived::<v1::CatalogHost>())), ("count", count())])
        }))
        .fails_with(&[404]),
    Endpoint::get("/v1/ns/operator/metrics", PUBLIC, Sync(operator::metrics))
        .reads_login()
        .named(
            "operator_metrics",
            "Shows the status of the node, and with a login its counters",
        )
        .unlimited()
        .also_at(&["/v1/ns/ops/metrics"])
        .takes(&[&[Parameter::flag("onlyStatus", "without the counters").or("false")]])
        .answers(Json(derived::<operator::V1Metrics>)),
    Endpoint::get("/v1/ns/operator/switches", ADMIN_READ, Sync(operator::switches))
        .named("switches", "Shows the switches")
        .also_at(&["/v1/ns/ops/switches"])
        .answers(Json(operator::switches_schema))
        .while_closed(),
    Endpoint::put(
        "/v1/ns/operator/switches",
        ADMIN_WRITE,
        future!(operator::update_switch),
    )
    .named("switch_update", "Sets a switch on every node")
    .also_at(&["/v1/ns/ops/switches"])
    .takes(&[&[ENTRY, VALUE]])
    .refuses(operator::LOCAL_SWITCH)
    .answers(OK)
    .while_closed(),
    Endpoint::put(
        "/v1/ns/operator/log",
        ADMIN_WRITE,
        Sync(|call| operator::set_log_level(call, Reply::ok())),
    )
    .named("log_level", "Sets a log level of this node")
    .also_at(&["/v1/ns/ops/log", "/v1/core/ops/log", "/v1/cs/ops/log"])
    .takes(&[&[LOG_NAME, LOG_LEVEL]])
    .answers(OK),
    Endpoint::get("/v1/ns/operator/servers", ADMIN_READ, Sync(operator::servers))
        .named("operator_servers", "Lists the members")
        .also_at(&["/v1/ns/ops/servers"])
        .takes(&[&[Parameter::flag("healthy", "only living members").or("false")]])
        .answers(Json(|| object([("servers", list(derived::<cluster::Member>()))]))),
    Endpoint::any("/v1/ns/operator/push/state", ADMIN_READ, Sync(operator::push_state))
        .named("push_state", "Counts pushes")
        .also_at(&["/v1/ns/ops/push/state"])
        .refuses(operator::PUSH_RESET)
        .answers(Json(|| {
            object([
                ("succeed", count()),
                ("total", count()),
                ("ratio", number()),
                ("reset", boolean()),
            ])
        }))
        .fails_with(&[400]),
    Endpoint::any("/v1/ns/health/server", PUBLIC, Sync(health::server))
        .named("health_server", "Checks that the node answers")
        .unlimited()
        .answers(Json(|| object([("msg", text())]))),
    Endpoint::put("/v1/ns/health", WRITE, future!(health::update))
        .named(
            "health_update",
            "Sets the health of a persistent instance without health checks",
        )
        .also_at(&["/v1/ns/health/instance"])
        .takes(&[
            SERVICE,
            ADDRESS,
            &[Parameter::flag("healthy", "the new health, also as valid").required()],
        ])
        .answers(OK),
    Endpoint::get("/v1/ns/health/checkers", PUBLIC, Sync(health::checkers))
        .named("health_checkers", "Lists the supported health checks")
        .answers(Json(derived::<health::Checkers>)),
    Endpoint::put("/v1/ns/cluster", WRITE, future!(health::update_cluster))
        .named("cluster_update", "Sets the health check of a cluster")
        .takes(&[
            SERVICE,
            &[
                Parameter::text("clusterName", "name of the cluster").required(),
                CHECK_PORT,
                USE_INSTANCE_PORT,
                Parameter::json("healthChecker", "TCP, HTTP or NONE").required(),
                SERVICE_METADATA,
            ],
        ])
        .answers(OK),
];

/// Members, namespaces and the state of the node.
static CORE: &[Endpoint] = &[
    Endpoint::get("/v1/core/cluster/self", ADMIN_READ, Sync(cluster::local))
        .named("core_self", "Shows this member")
        .answers(RestResult(|| {
            described(
                or_null(derived::<cluster::Member>()),
                "null until the cluster has accepted this node",
            )
        })),
    Endpoint::get("/v1/core/cluster/nodes", ADMIN_READ, Sync(cluster::nodes))
        .named("core_nodes", "Lists the members")
        .takes(&[&[Parameter::text("keyword", "only addresses that begin with this text")]])
        .answers(RestResult(|| list(derived::<cluster::Member>()))),
    Endpoint::get("/v1/core/cluster/simple/nodes", ADMIN_READ, Sync(cluster::simple_nodes))
        .named("core_simple_nodes", "Lists the members' addresses")
        .answers(RestResult(|| list(text()))),
    Endpoint::get("/v1/core/cluster/health", PUBLIC, Sync(cluster::health))
        .named("core_health", "Shows whether this node is up")
        .unlimited()
        .answers(RestResult(|| one_of(&["UP", "STARTING"]))),
    Endpoint::get("/v1/console/server/state", PUBLIC, Always(console::state))
        .named("console_state", "Shows version and mode of the node")
        .answers(Json(derived::<console::State>)),
    Endpoint::get(
        "/v1/console/server/announcement",
        PUBLIC,
        Always(|_, _| cluster::rest_result("")),
    )
    .named(
        "console_announcement",
        "Shows the notes for Nacos's console: there are none",
    )
    .also_at(&["/v1/console/server/guide"])
    .answers(RestResult(|| just(""))),
    Endpoint::get("/v1/cs/health", PUBLIC, Always(console::config_health))
        .named("config_health", "Shows whether the node is ready")
        .answers(Text(|| one_of(&["UP", "DOWN"]))),
    Endpoint::get("/v1/console/health/liveness", PUBLIC, Always(console::liveness))
        .named("console_liveness", "Checks that the process runs")
        .answers(Text(|| just("OK"))),
    Endpoint::get("/v1/console/health/readiness", PUBLIC, Always(console::readiness))
        .named("console_readiness", "Checks that the node is ready")
        .answers(Text(|| just("OK"))),
    Endpoint::get("/v1/console/namespaces", READ, Sync(namespaces::list))
        .expensive()
        .named("console_namespaces", "Lists the namespaces")
        .takes(&[&[
            Parameter::text("show", "all: shows only the namespace of namespaceId"),
            Parameter::text("namespaceId", "with show=all"),
            Parameter::flag("checkNamespaceIdExist", "answers whether customNamespaceId exists").or("false"),
            Parameter::text("customNamespaceId", "with checkNamespaceIdExist"),
        ]])
        .answers(Json(|| {
            let row = derived::<namespaces::NamespaceRow>();
            any_of([rest_result(list(row.clone())), row, boolean()])
        })),
    Endpoint::post("/v1/console/namespaces", ADMIN_WRITE, future!(namespaces::create))
        .named("console_namespace_create", "Creates a namespace")
        .takes(&[&[
            Parameter::text("customNamespaceId", "id of the namespace; random if absent"),
            NAMESPACE_NAME,
            NAMESPACE_DESCRIPTION,
        ]])
        .answers(Json(namespace_done)),
    Endpoint::put("/v1/console/namespaces", ADMIN_WRITE, future!(namespaces::update))
        .named(
            "console_namespace_update",
            "Changes name and description of a namespace",
        )
        .takes(&[&[
            Parameter::text("namespace", "id of the namespace").required(),
            Parameter::text("namespaceShowName", "name that consoles show").required(),
            NAMESPACE_DESCRIPTION,
        ]])
        .answers(Json(namespace_done)),
    Endpoint::delete("/v1/console/namespaces", ADMIN_WRITE, future!(namespaces::delete))
        .named(
            "console_namespace_delete",
            "Deletes name and description of a namespace; its services stay",
        )
        .takes(&[&[NAMESPACE_ASKED]])
        .answers(Json(namespace_done)),
];
