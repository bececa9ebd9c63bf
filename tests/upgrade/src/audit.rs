//! The audit that a release keeps in `audit.segments` of its data folder.

use crate::api::Api;
use crate::content;
use anyhow::ensure;
use serde_json::Value;
use std::fs;
use std::path::Path;
use std::time::Duration;

/// The events that the release has listed, one on each line.
pub const AUDIT: &str = "audit.jsonl";
/// A node saves its audit about a second after a change, and does not tell when.
const SAVED_AFTER: Duration = Duration::from_secs(4);

async fn events(api: &Api) -> anyhow::Result<Vec<Value>> {
    let mut answer = api.ok("GET /nacos/v3/admin/muster/access/events?count=1000").await?;
    Ok(serde_json::from_value(answer["events"].take())?)
}

/// Records the events of a node, among them a refusal. The node can be killed afterwards.
pub(crate) async fn record(api: &Api, fixture: &Path) -> anyhow::Result<()> {
    api.send("POST /nacos/v1/auth/login?username=log&password=wrong")
        .await?;
    let lines: Vec<_> = events(api).await?.iter().map(Value::to_string).collect();
    fs::write(fixture.join(AUDIT), lines.join("\n") + "\n")?;
    tokio::time::sleep(SAVED_AFTER).await;
    Ok(())
}

/// Checks that a node with the data folder of `fixture` lists each recorded event.
///
/// # Errors
/// Names the first event that is missing.
pub async fn check(api: &Api, fixture: &Path) -> anyhow::Result<()> {
    let listed = events(api).await?;
    for line in fs::read_to_string(fixture.join(AUDIT))?.lines() {
        let mut recorded: Value = serde_json::from_str(line)?;
        // A repetition of the event changes these fields.
        content::remove(&mut recorded, &["count", "time_ms"]);
        let is_same = |event: &Value| {
            let mut differences = Vec::new();
            content::compare("", &recorded, event, &mut differences);
            differences.is_empty()
        };
        ensure!(listed.iter().any(is_same), "the audit has lost {line}");
    }
    Ok(())
}
