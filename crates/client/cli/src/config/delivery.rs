//! Which clients have their version of a configuration.

use super::command::WaitArgs;
use super::target::Target;
use crate::Format;
use crate::output::{Output, Table, note, or_dash, yes_or_no};
use anyhow::{bail, ensure};
use muster_sdk::configs::{BATCH_MAX, ConfigDelivery};
use serde::Serialize;
use serde_json::json;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const ASK_EVERY: Duration = Duration::from_millis(100);
/// The most outdated clients that are named after a wait.
const NAMED_MAX: usize = 20;

/// The result of a write.
#[derive(Serialize)]
pub(super) struct Outcome {
    changed: bool,
    #[serde(skip)]
    sentence: String,
    diff: String,
    /// Only after a wait.
    delivery: Option<ConfigDelivery>,
}

impl Outcome {
    pub(super) fn new(changed: bool, sentence: String, diff: String) -> Self {
        Self {
            changed,
            sentence,
            diff,
            delivery: None,
        }
    }
}

/// Reports a write, and waits for the clients if the user has asked for that.
pub(super) async fn finish(
    target: &Target<'_>,
    mut outcome: Outcome,
    waiting: WaitArgs,
    output: &mut Output,
) -> anyhow::Result<()> {
    if output.format == Format::Table {
        output.line(&outcome.sentence)?;
    }
    let give_up = Instant::now() + Duration::from_secs(waiting.timeout.into());
    while waiting.wait && outcome.delivery.is_none() {
        let is_last = Instant::now() >= give_up;
        match target.client.config_delivery(&target.key, NAMED_MAX).await {
            Ok(delivery) if is_last || is_complete(&delivery) => outcome.delivery = Some(delivery),
            Err(error) if is_last || error.is_denied() => bail!("it is written, but its clients are unknown: {error}"),
            _ => sleep(ASK_EVERY).await,
        }
    }
    output.show(&outcome, |outcome, output| match &outcome.delivery {
        Some(delivery) => Ok(output.line(&summary(delivery))?),
        None => Ok(()),
    })?;
    let Some(delivery) = outcome.delivery.filter(|it| !is_complete(it)) else {
        return Ok(());
    };
    for client in delivery.clients.iter().filter(|it| !it.is_current) {
        note(format!(
            "outdated: {} {} ({}) on member {}",
            client.address, client.app, client.agent, client.member
        ));
    }
    note_unreachable(&delivery);
    bail!(
        "it is written, but not confirmed by all clients after {} s",
        waiting.timeout
    )
}

fn is_complete(delivery: &ConfigDelivery) -> bool {
    delivery.current == delivery.total && delivery.unreachable.is_empty()
}

fn summary(delivery: &ConfigDelivery) -> String {
    match delivery.total {
        0 => "no client listens to it".to_owned(),
        total => format!("{} of {total} clients have their version", delivery.current),
    }
}

fn note_unreachable(delivery: &ConfigDelivery) {
    for (member, reason) in &delivery.unreachable {
        note(format!("the clients of member {member} are unknown: {reason}"));
    }
}

pub(super) async fn status(target: &Target<'_>, output: &mut Output) -> anyhow::Result<()> {
    let served = target.client.config(&target.key, false).await?;
    let delivery = target.client.config_delivery(&target.key, BATCH_MAX).await?;
    let mut versions: Vec<_> = served.grays.into_iter().chain(served.main).collect();
    ensure!(!versions.is_empty() || delivery.total > 0, target.missing());
    versions.iter_mut().for_each(|version| version.value.content.clear());
    if output.format == Format::Json {
        return output.json(&json!({ "versions": versions, "delivery": delivery }));
    }
    let mut table = Table::new(&["VERSION", "NAME", "FOR"]);
    for version in versions {
        let (name, audience) = match version.gray {
            Some(gray) if gray.rule == "share" => (gray.name, format!("{} %", gray.expression)),
            Some(gray) => (gray.name, gray.expression),
            None => ("main".to_owned(), "all other clients".to_owned()),
        };
        table.row(vec![version.version.to_string(), name, audience]);
    }
    output.table(&table)?;
    output.line("")?;
    output.line(&summary(&delivery))?;
    note_unreachable(&delivery);
    if delivery.total == 0 {
        return Ok(());
    }
    let mut table = Table::new(&["ADDRESS", "APP", "AGENT", "MEMBER", "GRAY", "HAS IT"]);
    for it in delivery.clients {
        let (member, has_it) = (it.member.to_string(), yes_or_no(it.is_current));
        table.row(vec![it.address, it.app, it.agent, member, or_dash(it.gray), has_it]);
    }
    output.table(&table)
}
