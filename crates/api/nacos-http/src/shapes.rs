//! The named schemas that responses refer to.

mod node;
mod v1;
mod v2_v3;

use muster_http::schema::{count, list, map, number, object, one_of, or_null, said, see, text, truth, whole};
use serde_json::{Value, json};

/// The schemas of all components.
pub(crate) fn all() -> Vec<(&'static str, Value)> {
    [
        errors(),
        parts(),
        v1::v1(),
        v2_v3::v2_v3(),
        v2_v3::clients(),
        v2_v3::configurations(),
        node::node(),
        node::accounts(),
    ]
    .concat()
}

fn errors() -> Vec<(&'static str, Value)> {
    vec![(
        "Refusal",
        said(
            object([("code", whole()), ("message", text()), ("data", or_null(text()))]),
            "A failure in v2 and v3: the detail code, its fixed text, and a description of this failure.",
        ),
    )]
}

fn host() -> Value {
    object([
        ("instanceId", text()),
        ("ip", text()),
        ("port", count()),
        ("weight", number()),
        ("healthy", truth()),
        ("enabled", truth()),
        ("ephemeral", truth()),
        ("clusterName", text()),
        ("serviceName", text()),
        ("metadata", see("Metadata")),
        ("instanceHeartBeatInterval", whole()),
        ("instanceHeartBeatTimeOut", whole()),
        ("ipDeleteTimeout", whole()),
        ("instanceIdGenerator?", text()),
        ("valid", truth()),
        ("marked", truth()),
    ])
}

fn parts() -> Vec<(&'static str, Value)> {
    vec![
        ("Metadata", map(text())),
        (
            "Checker",
            object([
                ("type", one_of(&["TCP", "HTTP", "NONE"])),
                ("path?", text()),
                ("headers?", text()),
                ("expectedResponseCode?", whole()),
            ]),
        ),
        (
            "Selector",
            object([
                ("type", one_of(&["none", "label"])),
                ("contextType", one_of(&["NONE", "CMDB"])),
                ("expression?", text()),
            ]),
        ),
        ("Host", said(host(), "An instance, as clients see it.")),
        (
            "ServiceList",
            object([
                ("name", said(text(), "GROUP@@NAME")),
                ("groupName", text()),
                ("clusters", said(text(), "as in the request")),
                (
                    "cacheMillis",
                    said(count(), "time until the next query, in milliseconds"),
                ),
                ("hosts", list(see("Host"))),
                ("lastRefTime", said(count(), "never decreases")),
                ("checksum", text()),
                ("allIPs", truth()),
                (
                    "reachProtectionThreshold",
                    said(
                        truth(),
                        "whether all instances are shown as healthy because too few are",
                    ),
                ),
                ("valid", truth()),
                ("dom", text()),
                ("useSpecifiedURL", truth()),
                ("env", text()),
                ("metadata", see("Metadata")),
            ]),
        ),
        ("States", object([("ips", said(list(text()), "ip:port_healthy"))])),
        (
            "Updated",
            object([("updated", said(list(text()), "ip:port:unknown:cluster:kind"))]),
        ),
        (
            "BeatAnswer",
            object([
                ("clientBeatInterval", said(count(), "in milliseconds")),
                (
                    "code",
                    said(
                        json!({ "type": "integer", "enum": [10_200, 20_404] }),
                        "20404: the instance is unknown and has to be registered again",
                    ),
                ),
                ("lightBeatEnabled", truth()),
            ]),
        ),
        (
            "ServiceRow",
            object([
                ("name", text()),
                ("groupName", text()),
                ("clusterCount", count()),
                ("ipCount", count()),
                ("healthyInstanceCount", count()),
                ("triggerFlag", one_of(&["true", "false"])),
            ]),
        ),
    ]
}
