//! The parts of Nacos's API that muster leaves out as a whole. They answer 501 with the reason.

use crate::state::{Endpoint, Nacos};
use crate::v2::not_offered::{LOADER, LOOKUP, MEMBERS, QUOTAS, RAFT, RESPONSIBLE};
use muster_http::api::{Api, Login};
use muster_http::call::Handler::NotOffered;
use muster_http::endpoint::ADMIN_READ;
use muster_http::text_errors;
use std::sync::Arc;

const AI: &str = "muster is no registry for AI";
const DATABASE: &str = "muster has no SQL database; use `muster snapshot` and `muster config import`";
const INTERNAL: &str = "muster cannot be a member of a cluster of Nacos; use `muster migrate`";
const LABELS: &str = "muster has no CMDB";
const LISTENERS: &str = "/v3/admin/cs/listener shows the copies of a client";
const OLD_CLIENTS: &str = "use /v1/ns/instance";
const STATE: &str = "use /health/ready, /metrics and /v3/admin/muster/cluster";

pub(crate) fn apis(state: Option<&Arc<Nacos>>) -> Vec<Api> {
    let api = |endpoints, dialect, tag| Api::new(endpoints, state, dialect, Login::Nacos).documented(tag);
    vec![
        api(V1, text_errors::DIALECT, "v1"),
        api(V2, crate::v2::DIALECT, "v2"),
        api(V3, crate::v2::DIALECT, "v3"),
    ]
}

const fn refused(path: &'static str, summary: &'static str, why: &'static str) -> Endpoint {
    Endpoint::any(path, ADMIN_READ, NotOffered(why)).named("left_out", summary)
}

static V1: &[Endpoint] = &[
    refused("/v1/ns/raft/beat", "Talks to another server of Nacos", INTERNAL).also_at(&[
        "/v1/ns/raft/datum",
        "/v1/ns/raft/datum/commit",
        "/v1/ns/raft/datum/reload",
        "/v1/ns/raft/leader",
        "/v1/ns/raft/listeners",
        "/v1/ns/raft/peer",
        "/v1/ns/raft/state",
        "/v1/ns/raft/vote",
        "/v1/ns/distro/checksum",
        "/v1/ns/distro/datum",
        "/v1/ns/distro/datums",
        "/v1/ns/service/checksum",
        "/v1/ns/service/status",
        "/v1/ns/operator/server/status",
        "/v1/ns/ops/server/status",
        "/v1/core/cluster/report",
        "/v1/cs/communication/configWatchers",
        "/v1/cs/communication/dataChange",
        "/v1/cs/communication/watcherConfigs",
    ]),
    refused(
        "/v1/ns/operator/distro/client",
        "Shows the member that is responsible for something",
        RESPONSIBLE,
    )
    .also_at(&[
        "/v1/ns/operator/distro/server",
        "/v1/ns/operator/distro/status",
        "/v1/ns/ops/distro/client",
        "/v1/ns/ops/distro/server",
        "/v1/ns/ops/distro/status",
    ]),
    refused(
        "/v1/ns/operator/cluster/state",
        "Shows the inner state of a server",
        STATE,
    )
    .also_at(&[
        "/v1/ns/ops/cluster/state",
        "/v1/ns/catalog/rt/service",
        "/v1/core/ops/idInfo",
    ]),
    refused("/v1/ns/api/allDomNames", "Serves clients before Nacos 1.0", OLD_CLIENTS)
        .also_at(&["/v1/ns/api/clientBeat", "/v1/ns/api/srvIPXT"]),
    refused("/v1/core/cluster/server/leave", "Removes members", MEMBERS),
    refused("/v1/core/cluster/switch/lookup", "Changes the member lookup", LOOKUP),
    refused("/v1/core/ops/raft", "Commands Nacos's Raft", RAFT),
    refused("/v1/cs/ops/derby", "Works on Nacos's database", DATABASE)
        .also_at(&["/v1/cs/ops/data/removal", "/v1/cs/ops/localCache"]),
    refused("/v1/cs/metrics/cluster", "Asks clients for their copies", LISTENERS).also_at(&["/v1/cs/metrics/current"]),
    refused("/v1/cs/capacity", "Shows or sets a quota", QUOTAS),
    refused("/v1/cmdb/ops/label", "Shows a label of the CMDB", LABELS),
];

static V2: &[Endpoint] = &[refused("/v2/core/loader/cluster", "Counts connections", LOADER)];

static V3: &[Endpoint] = &[
    refused("/v3/admin/cs/ops/derby", "Works on Nacos's database", DATABASE)
        .also_at(&["/v3/admin/cs/ops/derby/import"]),
    refused("/v3/admin/ai/mcp", "Manages MCP servers and agents", AI).also_at(&[
        "/v3/admin/ai/mcp/list",
        "/v3/admin/ai/a2a",
        "/v3/admin/ai/a2a/list",
        "/v3/admin/ai/a2a/version/list",
        "/v3/console/ai/mcp",
        "/v3/console/ai/mcp/list",
        "/v3/console/ai/mcp/importToolsFromMcp",
        "/v3/console/ai/mcp/import/validate",
        "/v3/console/ai/mcp/import/execute",
        "/v3/console/ai/a2a",
        "/v3/console/ai/a2a/list",
        "/v3/console/ai/a2a/version/list",
    ]),
];
