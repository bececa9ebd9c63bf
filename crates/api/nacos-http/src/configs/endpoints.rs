//! The table of the endpoints of the configuration centre.

use super::listeners::{ADDRESS, LISTENING, WAIT_MAX};
use super::parameters::{self as names, DESCRIPTION, DRAFT, IDS, NAMESPACE, SEARCH, TENANT};
use super::transfer::POLICY;
use super::version::Version::{V1, V2, V3};
use super::{contents, gray, history, listeners, search, selectors, transfer};
use crate::pages::page;
use crate::parameters::{PAGE, PAGE_SIZE_100};
use crate::state::{Endpoint, Nacos};
use crate::v2::not_offered::QUOTAS;
use muster_config::BETA;
use muster_config_files::ZipFormat;
use muster_http::api::{Api, Login};
use muster_http::call::Handler::{Async, NotOffered, Sync};
use muster_http::call::future;
use muster_http::endpoint::Answer::{Binary, Json, RestResult, Result, Text};
use muster_http::endpoint::{ADMIN_READ, ADMIN_WRITE, BodyKind, READ, WRITE};
use muster_http::schema::{
    any_of, boolean, component, count, derived, integer, list, map, object, one_of, or_null, text,
};
use muster_wire::Parameter;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

/// The longest content with three characters for each byte, and its details. It also limits an uploaded zip file.
const BODY_BYTES_MAX: usize = 7 << 20;
/// The time for many writes.
const TRANSFER_WAIT: Duration = Duration::from_secs(60);

const PAGED: &[Parameter] = &[PAGE, PAGE_SIZE_100];

pub(crate) fn apis(state: Option<&Arc<Nacos>>) -> Vec<Api> {
    let api = |endpoints, dialect, tag| {
        Api::new(endpoints, state, dialect, Login::Nacos)
            .needs_serving()
            .documented(tag)
    };
    vec![
        api(OF_V1, muster_http::text_errors::DIALECT, "v1"),
        api(OF_V2, crate::v2::DIALECT, "v2"),
        api(OF_V3, crate::v2::DIALECT, "v3"),
    ]
}

/// Makes a handler from an `async fn(&Call, argument)`.
macro_rules! with {
    ($function:path, $($argument:expr),+) => {
        Async(|call| Box::pin(async move { $function(&call, $($argument),+).await }))
    };
}

/// An object whose fields are texts, besides `others`. The names are separated by spaces.
fn texts_and<'n>(names: &'n str, others: impl IntoIterator<Item = (&'n str, Value)>) -> Value {
    let texts = names.split(' ').map(|name| (name, text()));
    object(texts.chain(others).collect::<Vec<_>>())
}

/// A configuration with these texts. Versions and endpoints differ in their fields, so no type describes it.
fn config(texts: &str) -> Value {
    let times = ["createTime", "modifyTime", "lastModified?"];
    texts_and(texts, times.map(|name| (name, count())))
}

/// A configuration in v1 and v2.
fn config_row() -> Value {
    config(
        "id dataId group tenant md5 type appName desc configTags content? encryptedDataKey? createUser? createIp? use? effect? schema?",
    )
}

const V3_TEXTS: &str = "id namespaceId groupName dataId md5 type appName desc configTags";

fn v3_row() -> Value {
    component("ConfigRow", config(V3_TEXTS))
}

fn v3_detail() -> Value {
    let more = "content use effect schema encryptedDataKey createUser createIp grayName? grayRule?";
    component("ConfigDetail", config(&format!("{V3_TEXTS} {more}")))
}

/// A row of the history in any version.
fn history_row() -> Value {
    texts_and(
        "id dataId group? tenant? groupName? namespaceId? appName srcIp srcUser publishType grayName extInfo type? createdTime? \
         lastModifiedTime? content? md5? encryptedDataKey? originalContent? originalMd5? updatedContent? updatedMd5? \
         changeMessage?",
        [
            ("opType", one_of(&["I", "U", "D"])),
            ("lastId?", integer()),
            ("createTime?", count()),
            ("modifyTime?", count()),
        ],
    )
}

/// The result of an endpoint that also reports failures with the status 200.
fn with_any_code(data: Value) -> Value {
    object([("code", count()), ("message", text()), ("data", or_null(data))])
}

fn v1_listeners() -> Value {
    object([("collectStatus", count()), ("lisentersGroupkeyStatus", map(text()))])
}

fn v3_listeners() -> Value {
    object([
        ("queryType", one_of(&["config", "ip"])),
        ("listenersStatus", map(text())),
    ])
}

fn counts() -> Value {
    let names = || list(object([("dataId", text()), ("group", text())]));
    object([
        ("succCount", count()),
        ("reason?", text()),
        ("skipCount?", count()),
        ("skipData?", names()),
        ("failData?", names()),
        ("unrecognizedCount?", count()),
        (
            "unrecognizedData?",
            list(object([("itemName", text()), ("reason", text())])),
        ),
    ])
}

static OF_V1: &[Endpoint] = &[
    Endpoint::get("/v1/cs/configs", READ, future!(selectors::v1_get))
        .named(
            "config_get",
            "Returns a configuration. The parameters search, show=all, beta=true, export=true and exportV2=true select other answers",
        )
        .shortcut()
        .takes(&[names::V1])
        .answers(Text(text))
        .fails_with(&[404]),
    Endpoint::post("/v1/cs/configs", WRITE, with!(selectors::post, V1))
        .named(
            "config_publish",
            "Publishes a configuration, with the header betaIps or a tag for some clients. import=true and clone=true publish several",
        )
        .takes(&[names::V1, DRAFT])
        .reads(BodyKind::FormOrFile)
        .body_up_to(BODY_BYTES_MAX)
        .answers(Json(boolean))
        .fails_with(&[409]),
    Endpoint::delete("/v1/cs/configs", WRITE, with!(selectors::delete, V1))
        .named(
            "config_remove",
            "Removes a configuration, with beta=true or a tag only that version, and with delType=ids several",
        )
        .takes(&[names::V1])
        .answers(Json(boolean)),
    Endpoint::get("/v1/cs/configs/catalog", READ, Sync(contents::v1_catalog))
        .named("config_catalog", "Shows the details of a configuration")
        .takes(&[names::V1])
        .answers(RestResult(|| or_null(config_row()))),
    Endpoint::post("/v1/cs/configs/listener", READ, future!(listeners::listen))
        .named(
            "config_listen",
            "Waits until a configuration differs from the client's copy, as long as the header Long-Pulling-Timeout says",
        )
        .takes(&[&[LISTENING]])
        .held_for(|headers| listeners::wait(headers).unwrap_or_default())
        .answers(Text(text))
        .within(WAIT_MAX),
    Endpoint::get("/v1/cs/configs/listener", READ, with!(listeners::of_config, V1))
        .named("config_listeners", "Lists who listens to a configuration")
        .takes(&[names::V1])
        .answers(Json(v1_listeners)),
    Endpoint::get("/v1/cs/listener", READ, with!(listeners::of_address, V1))
        .named("config_listened", "Lists what a client listens to")
        .takes(&[&[ADDRESS, TENANT]])
        .answers(Json(v1_listeners)),
    Endpoint::get("/v1/cs/history", READ, Sync(selectors::v1_history))
        .named("config_history", "Lists the history, or shows the row nid")
        .takes(&[names::V1, &[NID_OR_LIST], PAGED])
        .answers(Json(|| any_of([page(history_row()), or_null(history_row())]))),
    Endpoint::get("/v1/cs/history/previous", READ, Sync(|call| history::previous(call, V1)))
        .named("config_history_previous", "Shows the newest row of the history")
        .takes(&[names::V1, &[history::ID]])
        .answers(Json(|| or_null(history_row()))),
    Endpoint::get("/v1/cs/history/configs", READ, with!(search::of_namespace, V1))
        .named("config_names", "Lists the configurations of a namespace")
        .takes(&[&[TENANT]])
        .answers(Json(|| list(config_row()))),
];

const NID_OR_LIST: Parameter = Parameter::text("nid", "id of a row of the history");

static OF_V2: &[Endpoint] = &[
    Endpoint::get("/v2/cs/config", READ, Sync(contents::v2_get))
        .named("v2_config_get", "Returns a configuration")
        .takes(&[names::V2])
        .answers(Result(text))
        .fails_with(&[404]),
    Endpoint::post("/v2/cs/config", WRITE, with!(selectors::post, V2))
        .named("v2_config_publish", "Publishes a configuration")
        .takes(&[names::V2, DRAFT])
        .body_up_to(BODY_BYTES_MAX)
        .answers(Result(boolean))
        .fails_with(&[409]),
    Endpoint::delete("/v2/cs/config", WRITE, with!(selectors::delete, V2))
        .named("v2_config_remove", "Removes a configuration")
        .takes(&[names::V2])
        .answers(Result(boolean)),
    Endpoint::get("/v2/cs/config/searchDetail", READ, with!(search::page, V2))
        .named("v2_config_search", "Lists configurations with their contents")
        .takes(&[SEARCH, PAGED])
        .answers(Json(|| page(config_row())))
        .limits("groupName", || json!({})),
    Endpoint::get("/v2/cs/history/list", READ, Sync(|call| history::list(call, V2)))
        .named("v2_config_history_list", "Lists the history")
        .takes(&[names::V2, PAGED])
        .answers(Result(|| page(history_row()))),
    Endpoint::get("/v2/cs/history", READ, Sync(|call| history::one(call, V2)))
        .named("v2_config_history", "Shows a row of the history")
        .takes(&[names::V2, &[history::NID]])
        .answers(Result(history_row))
        .fails_with(&[404]),
    Endpoint::get("/v2/cs/history/detail", READ, Sync(|call| history::detail(call, V2)))
        .named(
            "v2_config_history_detail",
            "Shows the contents before and after a write",
        )
        .takes(&[names::V2, &[history::NID]])
        .answers(Result(history_row))
        .fails_with(&[404]),
    Endpoint::get(
        "/v2/cs/history/previous",
        READ,
        Sync(|call| history::previous(call, V2)),
    )
    .named("v2_config_history_previous", "Shows the newest row of the history")
    .takes(&[names::V2, &[history::ID]])
    .answers(Result(history_row))
    .fails_with(&[404]),
    Endpoint::get("/v2/cs/history/configs", READ, with!(search::of_namespace, V2))
        .named("v2_config_names", "Lists the configurations of a namespace")
        .takes(&[&[NAMESPACE]])
        .answers(Result(|| list(config_row()))),
];

static OF_V3: &[Endpoint] = &[
    Endpoint::get("/v3/client/cs/config", READ, Sync(contents::v3_client_get))
        .named(
            "v3_client_config",
            "Returns a configuration, or the code 20004 if there is none",
        )
        .takes(&[names::V3])
        .answers(Json(|| with_any_code(derived::<contents::ClientConfig>()))),
    Endpoint::get("/v3/admin/cs/config", READ, Sync(contents::v3_detail))
        .named("v3_config_get", "Shows a configuration")
        .takes(&[names::V3])
        .answers(Result(v3_detail))
        .fails_with(&[404]),
    Endpoint::post("/v3/admin/cs/config", WRITE, with!(selectors::post, V3))
        .also_at(&["/v3/console/cs/config"])
        .named("v3_config_publish", "Publishes a configuration")
        .takes(&[names::V3, DRAFT])
        .body_up_to(BODY_BYTES_MAX)
        .answers(Result(boolean))
        .fails_with(&[409]),
    Endpoint::delete("/v3/admin/cs/config", WRITE, with!(selectors::delete, V3))
        .also_at(&["/v3/console/cs/config"])
        .named("v3_config_remove", "Removes a configuration")
        .takes(&[names::V3])
        .answers(Result(boolean)),
    Endpoint::get("/v3/admin/cs/config/list", READ, with!(search::page, V3))
        .also_at(&["/v3/console/cs/config/list", "/v3/console/cs/config/searchDetail"])
        .named("v3_config_list", "Lists configurations")
        .takes(&[SEARCH, PAGED])
        .answers(Result(|| page(v3_row())))
        .limits("groupName", || json!({})),
    Endpoint::put("/v3/admin/cs/config/metadata", WRITE, future!(contents::describe))
        .named("v3_config_metadata", "Changes description and tags")
        .takes(&[
            names::V3,
            &[DESCRIPTION, Parameter::text("configTags", "tags, separated by commas")],
        ])
        .answers(Result(boolean))
        .fails_with(&[404, 409]),
    Endpoint::delete("/v3/admin/cs/config/batch", WRITE, with!(contents::remove_several, V3))
        .also_at(&["/v3/console/cs/config/batchDelete"])
        .named("v3_config_remove_several", "Removes several configurations")
        .takes(&[&[IDS.required()]])
        .answers(Result(boolean))
        .within(TRANSFER_WAIT),
    Endpoint::get(
        "/v3/admin/cs/config/beta",
        READ,
        Sync(|call| gray::show(call, V3, BETA)),
    )
    .named("v3_config_beta", "Shows a beta release")
    .takes(&[names::V3])
    .answers(Result(v3_detail))
    .fails_with(&[404]),
    Endpoint::delete("/v3/admin/cs/config/beta", WRITE, with!(gray::end, V3, BETA))
        .also_at(&["/v3/console/cs/config/beta"])
        .named("v3_config_beta_end", "Ends a beta release")
        .takes(&[names::V3])
        .answers(Result(boolean)),
    Endpoint::post("/v3/admin/cs/config/gray", WRITE, future!(gray::publish_named))
        .named(
            "v3_config_gray_publish",
            "Publishes a version for the clients that match a rule",
        )
        .takes(&[names::V3, DRAFT, gray::RULE])
        .body_up_to(BODY_BYTES_MAX)
        .answers(Result(boolean))
        .fails_with(&[409]),
    Endpoint::get("/v3/admin/cs/config/gray", READ, Sync(gray::show_named))
        .named("v3_config_gray", "Shows a gray version")
        .takes(&[names::V3, &[gray::NAME]])
        .answers(Result(v3_detail))
        .fails_with(&[404]),
    Endpoint::delete("/v3/admin/cs/config/gray", WRITE, future!(gray::end_named))
        .named("v3_config_gray_end", "Ends a gray version")
        .takes(&[names::V3, &[gray::NAME]])
        .answers(Result(boolean)),
    Endpoint::post("/v3/admin/cs/config/import", WRITE, with!(transfer::import, V3))
        .also_at(&["/v3/console/cs/config/import"])
        .named("v3_config_import", "Imports the zip file in the multipart field file")
        .takes(&[&[NAMESPACE, POLICY]])
        .reads(BodyKind::FormOrFile)
        .body_up_to(BODY_BYTES_MAX)
        .answers(Json(|| with_any_code(counts())))
        .fails_with(&[409])
        .within(TRANSFER_WAIT),
    Endpoint::get(
        "/v3/admin/cs/config/export",
        READ,
        with!(transfer::export, ZipFormat::New),
    )
    .also_at(&["/v3/console/cs/config/export2"])
    .named("v3_config_export", "Exports configurations as a zip file")
    .takes(&[SEARCH, &[IDS]])
    .answers(Binary)
    .limits("groupName", || json!({}))
    .within(TRANSFER_WAIT),
    Endpoint::post("/v3/admin/cs/config/clone", WRITE, with!(transfer::clone, V3))
        .also_at(&["/v3/console/cs/config/clone"])
        .named(
            "v3_config_clone",
            "Copies the configurations of a JSON list with configId, targetDataId and targetGroupName",
        )
        .takes(&[&[NAMESPACE, POLICY]])
        .reads(BodyKind::Bytes)
        .answers(Json(|| with_any_code(counts())))
        .fails_with(&[409])
        .within(TRANSFER_WAIT),
    Endpoint::get("/v3/admin/cs/config/listener", READ, with!(listeners::of_config, V3))
        .also_at(&["/v3/console/cs/config/listener"])
        .named("v3_config_listeners", "Lists who listens to a configuration")
        .takes(&[names::V3])
        .answers(Result(v3_listeners)),
    Endpoint::get("/v3/admin/cs/listener", READ, with!(listeners::of_address, V3))
        .also_at(&["/v3/console/cs/config/listener/ip"])
        .named("v3_config_listened", "Lists what a client listens to")
        .takes(&[&[ADDRESS, NAMESPACE]])
        .answers(Result(v3_listeners)),
    Endpoint::get("/v3/admin/cs/history/list", READ, Sync(|call| history::list(call, V3)))
        .also_at(&["/v3/console/cs/history/list"])
        .named("v3_config_history_list", "Lists the history")
        .takes(&[names::V3, PAGED])
        .answers(Result(|| page(history_row()))),
    Endpoint::get("/v3/admin/cs/history", READ, Sync(|call| history::one(call, V3)))
        .also_at(&["/v3/console/cs/history"])
        .named("v3_config_history", "Shows a row of the history")
        .takes(&[names::V3, &[history::NID]])
        .answers(Result(history_row))
        .fails_with(&[404]),
    Endpoint::get(
        "/v3/admin/cs/history/previous",
        READ,
        Sync(|call| history::previous(call, V3)),
    )
    .also_at(&["/v3/console/cs/history/previous"])
    .named("v3_config_history_previous", "Shows the newest row of the history")
    .takes(&[names::V3, &[history::ID]])
    .answers(Result(history_row))
    .fails_with(&[404]),
    Endpoint::get("/v3/admin/cs/history/configs", READ, with!(search::of_namespace, V3))
        .also_at(&["/v3/console/cs/history/configs"])
        .named("v3_config_names", "Lists the configurations of a namespace")
        .takes(&[&[NAMESPACE]])
        .answers(Result(|| list(v3_row()))),
    Endpoint::get(
        "/v3/console/cs/config",
        READ,
        Sync(|call| contents::null_if_missing(contents::v3_detail(call))),
    )
    .named("v3_console_config_get", "Shows a configuration, or null")
    .takes(&[names::V3])
    .answers(Result(|| or_null(v3_detail()))),
    Endpoint::get(
        "/v3/console/cs/config/beta",
        READ,
        Sync(|call| contents::null_if_missing(gray::show(call, V3, BETA))),
    )
    .named("v3_console_config_beta", "Shows a beta release, or null")
    .takes(&[names::V3])
    .answers(Result(|| or_null(v3_detail()))),
    Endpoint::get("/v3/admin/cs/metrics/cluster", READ, future!(listeners::copies))
        .also_at(&["/v3/admin/cs/metrics/ip"])
        .named("v3_config_copies", "Shows the MD5 of each copy at an address")
        .takes(&[&[ADDRESS], names::V3])
        .answers(Result(|| {
            object([
                ("complete", boolean()),
                ("copies", list(texts_and("clientVersion md5", []))),
            ])
        })),
    Endpoint::post("/v3/admin/cs/ops/localCache", ADMIN_WRITE, future!(contents::catch_up))
        .named("v3_config_catch_up", "Waits until this node has all writes")
        .answers(Result(text)),
    Endpoint::get("/v3/admin/cs/capacity", ADMIN_READ, NotOffered(QUOTAS)).named("config_disabled", "Shows a quota"),
    Endpoint::post("/v3/admin/cs/capacity", ADMIN_WRITE, NotOffered(QUOTAS)).named("config_disabled", "Sets a quota"),
];
