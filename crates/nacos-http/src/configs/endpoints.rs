//! The table of the endpoints of the configuration store.

use super::parameters::{DRAFT, SEARCH, V1, V2, V3};
use super::v1::{LISTENING, WAIT_MAX};
use super::{v1, v2_v3};
use crate::v2::parameters::{PAGE, PAGE_SIZE_100};
use muster_http::api::{Api, Login};
use muster_http::endpoint::Answer::{Json, Result, Text};
use muster_http::endpoint::Handler::{NotOffered, Sync};
use muster_http::endpoint::{ADMIN_READ, ADMIN_WRITE, Endpoint, READ, WRITE, future};
use muster_http::schema::{count, object, page, see, text, truth};
use muster_http::unsupported::Unsupported;
use muster_wire::{NO_BETA, NO_ENCRYPTION, NO_TAG};
use serde_json::json;

const HISTORY: &str = "only the newest state of a configuration is kept";
const LISTENERS: &str = "who listens to a configuration is not shown";
const QUOTAS: &str = "the limits are settings of the nodes";
const METADATA: &str = "publish the configuration again to change its description or tags";
const BATCH: &str = "remove configurations one by one";
const EXPORT: &str = "configurations are not exported or imported as files";
const CLONE: &str = "to copy a configuration, publish it under the new name";
const GRAY: &str = "configurations for some clients only (gray releases) are not supported";

const OTHER_READS: &[Unsupported] = &[
    Unsupported::flag("beta", NO_BETA),
    Unsupported::flag("export", EXPORT),
    Unsupported::flag("exportV2", EXPORT),
];
// Nacos reads some of the following only in v1, or only as a header. All versions refuse all of them, because no sender of one wants to
// change the main content.
const OTHER_PUBLISHES: &[Unsupported] = &[
    Unsupported::header("betaIps", NO_BETA),
    Unsupported::parameter("betaIps", NO_BETA),
    Unsupported::parameter("tag", NO_TAG),
    Unsupported::parameter("grayName", GRAY),
    Unsupported::parameter("encryptedDataKey", NO_ENCRYPTION),
    Unsupported::flag("import", EXPORT),
    Unsupported::flag("clone", CLONE),
];
const OTHER_REMOVALS: &[Unsupported] = &[
    Unsupported::flag("beta", NO_BETA),
    Unsupported::parameter("tag", NO_TAG),
    Unsupported::parameter("grayName", GRAY),
    Unsupported::parameter("delType", BATCH),
];

pub(crate) fn apis() -> Vec<Api> {
    let api = |endpoints, dialect, tag| {
        Api::new(endpoints, dialect, Login::Nacos)
            .needs_serving()
            .documented(tag)
    };
    vec![
        api(OF_V1, muster_http::text_errors::DIALECT, "v1"),
        api(OF_V2, crate::v2::DIALECT, "v2"),
        api(OF_V3, crate::v2::DIALECT, "v3"),
    ]
}

static OF_V1: &[Endpoint] = &[
    Endpoint::get("/v1/cs/configs", READ, future!(v1::get))
        .named(
            "config_get",
            "Returns a configuration, or with search=accurate or search=blur a page of them as JSON",
        )
        .takes(&[V1])
        .answers(Text(text))
        .fails_with(&[404])
        .refuses(OTHER_READS),
    Endpoint::post("/v1/cs/configs", WRITE, future!(v1::publish))
        .named("config_publish", "Publishes a configuration")
        .takes(&[V1, DRAFT])
        .answers(Json(truth))
        .fails_with(&[409])
        .refuses(OTHER_PUBLISHES),
    Endpoint::delete("/v1/cs/configs", WRITE, future!(v1::remove))
        .named("config_remove", "Removes a configuration")
        .takes(&[V1])
        .answers(Json(truth))
        .refuses(OTHER_REMOVALS),
    Endpoint::post("/v1/cs/configs/listener", READ, future!(v1::listen))
        .named(
            "config_listen",
            "Waits until a configuration differs from the client's copy, as long as the header Long-Pulling-Timeout says",
        )
        .takes(&[&[LISTENING]])
        .answers(Text(text))
        .within(WAIT_MAX),
    Endpoint::get("/v1/cs/configs/listener", READ, NotOffered(LISTENERS))
        .named("config_disabled", "Lists who listens to a configuration"),
    Endpoint::get("/v1/cs/history", READ, NotOffered(HISTORY)).named("config_disabled", "Lists earlier states"),
];

static OF_V2: &[Endpoint] = &[
    Endpoint::get("/v2/cs/config", READ, Sync(v2_v3::v2_get))
        .named("v2_config_get", "Returns a configuration")
        .takes(&[V2])
        .answers(Result(text))
        .fails_with(&[404]),
    Endpoint::post("/v2/cs/config", WRITE, future!(v2_v3::v2_publish))
        .named("v2_config_publish", "Publishes a configuration")
        .takes(&[V2, DRAFT])
        .answers(Result(truth))
        .fails_with(&[409])
        .refuses(OTHER_PUBLISHES),
    Endpoint::delete("/v2/cs/config", WRITE, future!(v2_v3::v2_remove))
        .named("v2_config_remove", "Removes a configuration")
        .takes(&[V2])
        .answers(Result(truth))
        .refuses(OTHER_REMOVALS),
    Endpoint::get("/v2/cs/history/list", READ, NotOffered(HISTORY)).named("config_disabled", "Lists earlier states"),
];

static OF_V3: &[Endpoint] = &[
    Endpoint::get("/v3/client/cs/config", READ, Sync(v2_v3::client_get))
        .named("v3_client_config", "Returns a configuration")
        .takes(&[V3])
        .answers(Result(|| {
            object([
                ("resultCode", count()),
                ("errorCode", count()),
                ("content", text()),
                ("contentType", text()),
                ("md5", text()),
                ("lastModified", count()),
                ("beta", truth()),
                ("success", truth()),
            ])
        }))
        .fails_with(&[404]),
    Endpoint::get("/v3/admin/cs/config", READ, Sync(v2_v3::admin_get))
        .named("v3_config_get", "Shows a configuration")
        .takes(&[V3])
        .answers(Result(|| see("ConfigDetail")))
        .fails_with(&[404]),
    Endpoint::post("/v3/admin/cs/config", WRITE, future!(v2_v3::v3_publish))
        .named("v3_config_publish", "Publishes a configuration")
        .takes(&[V3, DRAFT])
        .answers(Result(truth))
        .fails_with(&[409])
        .refuses(OTHER_PUBLISHES),
    Endpoint::delete("/v3/admin/cs/config", WRITE, future!(v2_v3::v3_remove))
        .named("v3_config_remove", "Removes a configuration")
        .takes(&[V3])
        .answers(Result(truth))
        .refuses(OTHER_REMOVALS),
    Endpoint::get("/v3/admin/cs/config/list", READ, future!(v2_v3::admin_list))
        .named("v3_config_list", "Lists configurations")
        .takes(&[SEARCH, &[PAGE, PAGE_SIZE_100]])
        .answers(Result(|| page(see("ConfigRow"))))
        .limits("groupName", || json!({})),
    Endpoint::put("/v3/admin/cs/config/metadata", WRITE, NotOffered(METADATA))
        .named("config_disabled", "Changes description and tags"),
    Endpoint::delete("/v3/admin/cs/config/batch", WRITE, NotOffered(BATCH))
        .named("config_disabled", "Removes several configurations"),
    Endpoint::get("/v3/admin/cs/config/beta", READ, NotOffered(NO_BETA))
        .named("config_disabled", "Shows a beta configuration"),
    Endpoint::delete("/v3/admin/cs/config/beta", WRITE, NotOffered(NO_BETA))
        .named("config_disabled", "Ends a beta configuration"),
    Endpoint::post("/v3/admin/cs/config/import", WRITE, NotOffered(EXPORT))
        .named("config_disabled", "Imports configurations"),
    Endpoint::get("/v3/admin/cs/config/export", READ, NotOffered(EXPORT))
        .named("config_disabled", "Exports configurations"),
    Endpoint::post("/v3/admin/cs/config/clone", WRITE, NotOffered(EXPORT))
        .named("config_disabled", "Copies configurations"),
    Endpoint::get("/v3/admin/cs/config/listener", READ, NotOffered(LISTENERS))
        .named("config_disabled", "Lists who listens to a configuration"),
    Endpoint::get("/v3/admin/cs/listener", READ, NotOffered(LISTENERS))
        .named("config_disabled", "Lists what a client listens to"),
    Endpoint::get("/v3/admin/cs/history/list", READ, NotOffered(HISTORY))
        .named("config_disabled", "Lists earlier states"),
    Endpoint::get("/v3/admin/cs/history", READ, NotOffered(HISTORY)).named("config_disabled", "Shows an earlier state"),
    Endpoint::get("/v3/admin/cs/capacity", ADMIN_READ, NotOffered(QUOTAS)).named("config_disabled", "Shows a quota"),
    Endpoint::post("/v3/admin/cs/capacity", ADMIN_WRITE, NotOffered(QUOTAS)).named("config_disabled", "Sets a quota"),
];
