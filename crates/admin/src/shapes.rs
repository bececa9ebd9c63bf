//! The named schemas of the admin API. `Metadata` and `Checker` are those of Nacos's API.

use muster_http::schema::{count, list, number, object, one_of, or_null, said, see, text, truth, whole};
use serde_json::{Value, json};

pub(crate) fn all() -> Vec<(&'static str, Value)> {
    [own(), errors_and_access()].concat()
}

fn errors_and_access() -> Vec<(&'static str, Value)> {
    vec![
        (
            "OperatorError",
            object([
                (
                    "error",
                    one_of(&[
                        "bad_request",
                        "not_found",
                        "method_not_allowed",
                        "refused",
                        "too_large",
                        "internal",
                        "not_ready",
                        "no_leader",
                        "full",
                        "overloaded",
                        "outcome_unknown",
                        "disk_full",
                        "upgrade_needed",
                    ]),
                ),
                ("message", text()),
            ]),
        ),
        (
            "OAuthClient",
            object([
                ("client_id", text()),
                ("roles", list(text())),
                ("scope", text()),
                ("audience", text()),
                ("token_seconds", count()),
                ("grant_types", list(text())),
                ("redirect_uris", list(text())),
                ("public", truth()),
                ("opaque", truth()),
                ("refresh_seconds", count()),
                ("rotates_refresh", truth()),
                ("jwks", said(text(), "its public keys, or empty")),
            ]),
        ),
        (
            "AccessEvent",
            object([
                ("time_ms", count()),
                ("first_time_ms", count()),
                ("count", said(count(), "equal refusals are one event")),
                ("principal", text()),
                ("source", or_null(text())),
                ("action", text()),
                ("resource", text()),
                ("outcome", one_of(&["done", "refused", "observed", "failed"])),
            ]),
        ),
    ]
}

/// The admin API.
fn own() -> Vec<(&'static str, Value)> {
    let cluster_member = object([
        ("id", count()),
        ("client_address", text()),
        ("peer_address", text()),
        (
            "role",
            one_of(&["leader", "follower", "candidate", "learner", "stopped", "unknown"]),
        ),
        ("voter", truth()),
        ("alive", truth()),
        ("ready", truth()),
        ("last_seen_ms", or_null(count())),
        ("skew_ms", whole()),
        ("matched_index", or_null(count())),
        ("version", or_null(text())),
        ("reasons", list(text())),
        ("applied_index", or_null(count())),
        ("lag", or_null(count())),
        ("ping_error", or_null(text())),
    ]);
    let cluster = object([
        ("local", count()),
        ("version", text()),
        ("standalone", truth()),
        ("ready", truth()),
        ("reasons", list(text())),
        (
            "role",
            one_of(&["leader", "follower", "candidate", "learner", "stopped"]),
        ),
        ("term", count()),
        ("leader", or_null(count())),
        ("initialized", truth()),
        ("last_log_index", count()),
        ("committed_index", count()),
        ("applied_index", count()),
        ("snapshot_index", count()),
        ("quorum_silent_ms", or_null(count())),
        ("fatal", or_null(text())),
        (
            "feature_level",
            object([
                ("cluster", count()),
                ("known", count()),
                ("outdated_members", list(count())),
            ]),
        ),
        ("quorum", truth()),
        ("epoch", count()),
        ("digest", json!({ "type": "string", "pattern": "^[0-9a-f]{16}$" })),
        ("services", count()),
        ("ephemeral_instances", count()),
        ("persistent_instances", count()),
        ("responsible_instances", count()),
        ("held_instances", count()),
        ("subscriptions", count()),
        ("members", list(cluster_member)),
    ]);
    let registered = object([
        ("weight", number()),
        ("enabled", truth()),
        ("metadata", see("Metadata")),
    ]);
    let edited = said(
        object([("by", text()), ("at_ms", count()), ("registered", registered)]),
        "The last change by an operator, and what the client had registered.",
    );
    let instance = object([
        ("ip", text()),
        ("port", count()),
        ("cluster", text()),
        ("kind", one_of(&["ephemeral", "persistent"])),
        ("weight", number()),
        ("enabled", truth()),
        ("healthy", truth()),
        ("metadata", see("Metadata")),
        ("edited", or_null(edited)),
    ]);
    let service_row = object([
        ("namespace", text()),
        ("group", text()),
        ("name", text()),
        ("instances", count()),
        ("healthy", count()),
        ("enabled", count()),
        ("ephemeral", count()),
        ("persistent", count()),
        ("protected", truth()),
        ("disabled_since_ms", or_null(count())),
    ]);
    let service_cluster = object([
        ("name", text()),
        ("checker", see("Checker")),
        ("check_port", count()),
        ("use_instance_port", truth()),
        ("metadata", see("Metadata")),
    ]);
    let service = object([
        ("namespace", text()),
        ("group", text()),
        ("name", text()),
        ("revision", count()),
        ("stamp_ms", count()),
        ("protect_threshold", number()),
        (
            "protection",
            object([("http", truth()), ("grpc", truth()), ("reason", or_null(text()))]),
        ),
        ("metadata", see("Metadata")),
        ("clusters", list(service_cluster)),
        ("instances", list(see("OperatorInstance"))),
        ("subscribers", count()),
    ]);
    let last_push = object([
        ("list_ms", count()),
        ("attempts", count()),
        ("sent_after_ms", or_null(count())),
        ("acked_after_ms", or_null(count())),
    ]);
    let subscriber = object([
        ("address", text()),
        ("app", text()),
        ("agent", text()),
        ("clusters", text()),
        ("connected", truth()),
        ("acked_ms", or_null(count())),
        ("failures", count()),
        ("last_push", or_null(last_push)),
    ]);
    let subscribers = object([
        ("id", count()),
        ("error", or_null(text())),
        ("newest_ms", count()),
        ("shows", truth()),
        ("cut", truth()),
        ("waiting", count()),
        ("polled", truth()),
        ("subscribers", list(subscriber)),
    ]);
    let told = object([
        ("subscribers", count()),
        ("confirmed", count()),
        ("slowest_ms", or_null(count())),
    ]);
    let change = object([
        ("id", text()),
        ("time_ms", count()),
        ("namespace", text()),
        ("group", text()),
        ("name", text()),
        ("address", text()),
        ("event", text()),
        ("cause", text()),
        ("by", or_null(text())),
        ("source", or_null(text())),
        ("told", or_null(told)),
    ]);
    vec![
        ("InstanceChange", change),
        ("SubscribersOfMember", subscribers),
        ("Cluster", cluster),
        ("OperatorInstance", instance),
        (
            "OperatorServices",
            object([
                ("namespace", text()),
                ("total", count()),
                ("page", count()),
                ("page_size", count()),
                ("services", list(service_row)),
            ]),
        ),
        ("OperatorService", service),
        (
            "Readiness",
            object([("ready", truth()), ("has_leader", truth()), ("reasons", list(text()))]),
        ),
    ]
}
