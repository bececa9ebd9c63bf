//! Schemas about the node, the cluster and its accounts.

use muster_http::schema::{count, just, list, object, one_of, or_null, said, see, text, truth};
use serde_json::{Value, json};

pub(crate) fn node() -> Vec<(&'static str, Value)> {
    let mut switches = object([
        ("name", text()),
        ("defaultPushCacheMillis", count()),
        ("clientBeatInterval", count()),
        ("defaultCacheMillis", count()),
        ("healthCheckEnabled", truth()),
        ("pushEnabled", truth()),
        ("checkTimes", count()),
        ("lightBeatEnabled", truth()),
        ("overriddenServerStatus", or_null(text())),
        ("defaultInstanceEphemeral", truth()),
        ("removalHoldPercent", count()),
    ]);
    switches["additionalProperties"] = json!(true);
    let mode = one_of(&["standalone", "cluster"]);
    vec![
        (
            "Switches",
            said(switches, "Other switches have no effect and show Nacos's defaults."),
        ),
        (
            "Checkers",
            object([
                ("TCP", see("Checker")),
                ("HTTP", see("Checker")),
                ("NONE", see("Checker")),
            ]),
        ),
        (
            "Member",
            object([
                ("ip", text()),
                ("port", count()),
                ("state", one_of(&["STARTING", "UP", "DOWN"])),
                ("extendInfo", object([("version", text()), ("id", count())])),
                ("address", text()),
                ("failAccessCnt", count()),
            ]),
        ),
        (
            "Namespace",
            object([
                ("namespace", text()),
                ("namespaceShowName", text()),
                ("namespaceDesc", or_null(text())),
                ("quota", count()),
                ("configCount", count()),
                ("type", json!({ "type": "integer", "enum": [0, 2] })),
                ("serviceCount", count()),
            ]),
        ),
        (
            "State",
            object([
                ("standalone_mode", mode.clone()),
                ("startup_mode", mode),
                ("function_mode", just("naming")),
                ("version", text()),
                ("server_port", text()),
                ("auth_enabled", one_of(&["true", "false"])),
                ("login_page_enabled", just("false")),
            ]),
        ),
    ]
}

pub(crate) fn accounts() -> Vec<(&'static str, Value)> {
    vec![
        (
            "Token",
            object([
                ("accessToken", text()),
                ("tokenTtl", said(count(), "in seconds")),
                ("globalAdmin", truth()),
                ("username", text()),
            ]),
        ),
        (
            "User",
            object([
                ("username", text()),
                ("password", said(text(), "always empty")),
                ("roles", list(text())),
            ]),
        ),
        ("Role", object([("role", text()), ("username", text())])),
        (
            "Permission",
            object([("role", text()), ("resource", text()), ("action", text())]),
        ),
    ]
}
