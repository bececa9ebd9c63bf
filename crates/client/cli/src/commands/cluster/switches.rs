//! `muster cluster switch` without a name: lists the switches that have an effect.

use crate::output::{Output, Table};
use muster_sdk::Client;
use serde_json::{Value, json};

/// The name that sets a switch, and its effect.
const SWITCHES: [(&str, &str); 12] = [
    (
        "balanceConnections",
        "members with too many gRPC clients ask some to move",
    ),
    ("check", "health checks run, and instances without beats are removed"),
    (
        "clientBeatInterval",
        "milliseconds between the beats of clients that set no interval",
    ),
    (
        "defaultCacheMillis",
        "milliseconds between the polls of clients without pushes",
    ),
    (
        "defaultInstanceEphemeral",
        "an instance is ephemeral unless its client says otherwise",
    ),
    (
        "healthCheckTimes",
        "equal results in a row that change the health of an instance",
    ),
    ("lightBeatEnabled", "clients may send beats without the instance"),
    (
        "overriddenServerStatus",
        "the status of all nodes; with another one than UP, they refuse clients",
    ),
    (
        "pushCacheMillis",
        "milliseconds between the polls of clients with pushes",
    ),
    ("pushEnabled", "subscribers get pushes"),
    (
        "removalHoldPercent",
        "removals are held if this share of the instances is silent at once; 0 never holds them",
    ),
    (
        "sites",
        "which sites a service uses unless it has a rule: failover, all or local",
    ),
];

/// Nacos shows some switches with another name than the one that sets them.
fn shown_as(entry: &str) -> &str {
    match entry {
        "check" => "healthCheckEnabled",
        "healthCheckTimes" => "checkTimes",
        "pushCacheMillis" => "defaultPushCacheMillis",
        same => same,
    }
}

pub(crate) async fn list(client: &Client, output: &mut Output) -> anyhow::Result<()> {
    let values = client.switches().await?;
    let (mut table, mut rows) = (Table::new(&["SWITCH", "VALUE", "EFFECT"]), Vec::new());
    for (entry, effect) in SWITCHES {
        // A node of the previous release can lack a new switch.
        let Some(value) = values.get(shown_as(entry)) else {
            continue;
        };
        let shown = match value {
            Value::Null => "-".to_owned(),
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        table.row(vec![entry.to_owned(), shown, effect.to_owned()]);
        rows.push(json!({ "name": entry, "value": value, "effect": effect }));
    }
    output.show(&rows, |_, output| output.table(&table))
}
