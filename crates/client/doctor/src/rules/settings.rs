//! Compares the settings that must agree between the nodes.

use crate::finding::{Findings, Stage, members};
use crate::report::NodeReport;
use std::collections::BTreeMap;

/// The settings with which a client fares differently at each node, and what the difference does.
const MUST_AGREE: &[(&[&str], &str)] = &[
    (&["access.mode"], "a request that one node refuses passes at another"),
    (
        &["sources.proxies"],
        "a node refuses the gRPC connections of a proxy that it does not list, and takes all its clients for one",
    ),
    (
        &["http.prefix", "grpc.port_offset", "tls.http", "tls.grpc"],
        "a client can connect only to some nodes",
    ),
    (
        &[
            "access.issuer",
            "access.issuers",
            "access.password_grant",
            "access.token_secret_file",
            "access.unsafe_token_secret_file",
            "ldap.base_dn",
            "ldap.filter",
            "ldap.roles",
            "ldap.user_attribute",
        ],
        "a login works only at some nodes, or has other rights there",
    ),
    (
        &[
            "http.allowed_origins",
            "naming.metadata_chars_max",
            "config_store.content_bytes_max",
            "config_store.entries_max",
            "config_store.bytes_max",
            "config_store.namespace_entries_max",
            "config_store.namespace_bytes_max",
            "config_store.history_bytes_max",
        ],
        "the outcome of a request depends on the node that gets it",
    ),
    (
        &["naming.probe_timeout_ms", "naming.probe_networks"],
        "the health of an instance depends on the node that checks it",
    ),
    (&["drains.caller_cache_ms"], "a drain ends too early at some nodes"),
    (&["eureka.peers"], "only some nodes exchange instances with Eureka"),
    (
        &[
            "webhook.url_file",
            "webhook.key_file",
            "webhook.format",
            "webhook.kinds",
            "webhook.services",
            "webhook.events",
        ],
        "what the webhook gets depends on the node that sends it",
    ),
];

/// The settings that can differ on purpose, as between zones. A difference gets a note.
const SHOULD_AGREE: &[&str] = &[
    "sources.exempt",
    "sources.share_percent",
    "sources.requests_per_second_max",
    "egress.allowed",
    "udp.allowed",
    "access.token_seconds",
    "ldap.url",
    "ldap.bind_dn",
    "ldap.bind_password_file",
    "backup.key_file",
    "nacos_api.put_replaces_metadata",
    "dns.domain",
    "dns.role",
    "raft.heartbeat_ms",
    "raft.election_min_ms",
    "raft.election_max_ms",
    "membership.ping_every_ms",
    "membership.dead_after_ms",
    "console.name",
    "console.colour",
];

/// The settings that other rules read.
const READ: &[&str] = &[
    "cluster_name",
    "listen",
    "peer.proof",
    "peer.plaintext_too",
    "naming.relaxed_names",
];

/// The settings that a node reports. `grpc.port_offset` and `peer.proof` follow from others.
pub fn reported_settings() -> impl Iterator<Item = &'static str> {
    let compared = MUST_AGREE.iter().flat_map(|(keys, _)| *keys);
    compared.chain(SHOULD_AGREE).chain(READ).copied()
}

pub(super) fn judge(reports: &[&NodeReport], found: &mut Findings) {
    if let Some(difference) = difference(reports, "cluster_name") {
        let problem = format!(
            "{difference}, so the members refuse each other's calls: {}",
            advice(reports, "cluster_name")
        );
        found.add(Stage::Identity, problem);
    }
    for (keys, effect) in MUST_AGREE {
        for key in *keys {
            let problem = match difference(reports, key) {
                Some(difference) => Some(format!("{difference}, so {effect}: {}", advice(reports, key))),
                None => other_secret(reports, key).map(|it| {
                    format!("{it}, so {effect}: give all nodes the same file, and restart those that get another one")
                }),
            };
            found.extend(Stage::Settings, problem);
        }
    }
    for key in SHOULD_AGREE {
        found.note(difference(reports, key).or_else(|| other_secret(reports, key)));
    }
    for told in reports {
        awaited_restart(told, found);
    }
    if reports.len() > 1 {
        found.note(uncompared_settings(reports));
        found.note(uncompared_secrets(reports));
    }
}

/// Returns the members by their values of a setting.
fn values<'a>(reports: &[&'a NodeReport], key: &str) -> BTreeMap<&'a str, Vec<u64>> {
    let mut values = BTreeMap::<_, Vec<_>>::new();
    for told in reports {
        if let Some(value) = told.setting(key) {
            values.entry(value).or_default().push(told.id());
        }
    }
    values
}

/// Names the rarest value first.
fn difference(reports: &[&NodeReport], key: &str) -> Option<String> {
    let mut values = Vec::from_iter(values(reports, key));
    if values.len() < 2 {
        return None;
    }
    values.sort_by_key(|(_, ids)| ids.len());
    let each = values
        .into_iter()
        .map(|(value, ids)| format!("{value} at {}", members(ids)));
    let name = match key {
        "grpc.port_offset" => "the distance from the port of listen to that of grpc.listen",
        key => key,
    };
    Some(format!("{name} is {}", each.collect::<Vec<_>>().join(", but ")))
}

fn advice(reports: &[&NodeReport], key: &str) -> String {
    let lacking = reports
        .iter()
        .filter(|told| told.setting(key).is_some_and(|value| value != "enforced"));
    match key {
        // The value of most nodes can be the one that lets everybody in.
        "access.mode" if values(reports, key).contains_key("enforced") => format!(
            "when all clients log in, set it to enforced at {}, and restart one node at a time",
            members(lacking.map(|told| told.id()))
        ),
        "tls.http" | "tls.grpc" => {
            "use the same section [tls] on all nodes, and restart the changed nodes one at a time".to_owned()
        }
        _ => "use the same on all nodes, and restart the changed nodes one at a time".to_owned(),
    }
}

/// Names the member whose file differs from those of the most other members.
fn other_secret(reports: &[&NodeReport], key: &str) -> Option<String> {
    let differing = |told: &&NodeReport| {
        let comparisons = told.details.iter().flat_map(|details| &details.secrets);
        let different = comparisons.filter(|it| it.different.iter().any(|known| known == key));
        (told.id(), different.map(|it| it.member).collect::<Vec<_>>())
    };
    let (id, others) = reports.iter().map(differing).max_by_key(|(_, others)| others.len())?;
    (!others.is_empty()).then(|| {
        format!(
            "the file {key} has another content at member {id} than at {}",
            members(others)
        )
    })
}

/// Says that a node does not run with the settings in its file.
fn awaited_restart(told: &NodeReport, found: &mut Findings) {
    let id = told.id();
    let changed = told.raised("muster_settings_awaiting_restart");
    let changed: Vec<_> = changed.filter_map(|labels| labels.strip_prefix("setting=\"")).collect();
    let is_alone = told.members().len() == 1 && told.status.standalone;
    if is_alone && changed.contains(&"members") {
        found.add(
            Stage::Identity,
            "this node is a cluster of its own, because it was started before its settings file got the setting members, as with the \
             packaged settings: restart it. If it then ends or stays alone, its log says how to go on",
        );
    } else if changed == ["members"] {
        found.note([format!(
            "the setting members has changed in the file of member {id}: that needs a restart only if a member has got another address"
        )]);
    } else if !changed.is_empty() {
        found.note([format!(
            "the settings file of member {id} has changes that need a restart: {}",
            changed.join(", ")
        )]);
    } else if is_alone && told.setting("listen") == Some("loopback") {
        let note = "this node is a cluster of its own, and only its machine can connect to it, as with the default and the packaged \
                    settings: `muster cluster init` writes the settings of a cluster";
        found.note([note.to_owned()]);
    }
}

fn uncompared_settings(reports: &[&NodeReport]) -> Vec<String> {
    let sentence = |told: &&NodeReport| {
        format!(
            "the settings of member {} are not compared: it has sent no full report",
            told.id()
        )
    };
    let silent = reports.iter().filter(|told| told.details.is_none());
    silent.map(sentence).collect()
}

fn uncompared_secrets(reports: &[&NodeReport]) -> Option<String> {
    let has_secret = |told: &&NodeReport| reported_settings().any(|key| told.setting(key) == Some("set"));
    let is_skipped = reports.iter().any(has_secret) && reports.iter().any(|told| told.accepts_plain_members());
    is_skipped.then(|| "the files with secrets are not compared, because the members talk without TLS".to_owned())
}
