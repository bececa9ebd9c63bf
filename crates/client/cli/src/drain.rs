//! `muster instance drain`: hides instances from clients, and waits until every subscriber knows.

use crate::Format;
use crate::connection::Connection;
use crate::edit::{set_enabled, unfinished};
use crate::output::{Output, note};
use crate::rows::key_of;
use crate::targets::{ServiceSelection, Targets, select};
use anyhow::{Context, bail, ensure};
use muster_model::{InstanceKey, ServiceKey};
use muster_sdk::answers::MemberSubscribers;
use muster_sdk::{Client, Confirmations};
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// "Safe to stop" comes at most 100 ms after the last ack. This leaves some time for the answers.
const COUNT_EVERY: Duration = Duration::from_millis(75);
/// The list of all subscribers is asked for only when none is missing any more, and this often: some may have left.
const LIST_EVERY: Duration = Duration::from_secs(1);
/// After this time the command says for whom it waits.
const EXPLAIN_AFTER: Duration = Duration::from_secs(3);
/// The most lines about subscribers that have not confirmed.
const LINES_MAX: usize = 20;

/// The instances of one service that are drained.
struct ServiceDrain {
    selected: ServiceSelection,
    progress: Confirmations,
}

pub(crate) async fn run(
    targets: Targets,
    patience: Duration,
    ignores_sites: bool,
    connection: &Connection,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let mut all = Vec::new();
    for selected in select(&targets, connection, client).await? {
        let mut progress = Confirmations::default();
        progress.begin(&client.subscribers(&selected.service, &selected.addresses).await?);
        all.push(ServiceDrain { selected, progress });
    }
    let services: Vec<ServiceKey> = all.iter().map(|drained| drained.selected.service.clone()).collect();
    for (place, drained) in all.iter_mut().enumerate() {
        let disabled = drained.disable(client, output).await;
        disabled.with_context(|| unfinished(services[place..].iter()))?;
    }
    if output.format == Format::Table && all.iter().any(|drained| drained.progress.polling) {
        output.line("waiting up to 32 s until Eureka clients, or those of a node that has just started or left, have asked again")?;
    }
    let give_up = Instant::now() + patience;
    let mut missing = Vec::new();
    for drained in &mut all {
        missing.extend(drained.wait(client, give_up).await?);
        let sites = drained.progress.unconfirmed_sites().filter(|_| !ignores_sites);
        missing
            .extend(sites.map(|site| format!("the site {site} has not confirmed; try again after a pause of a minute, or add --ignore-sites if it is lost")));
    }
    report(&all, &missing, output)
}

fn report(all: &[ServiceDrain], missing: &[String], output: &mut Output) -> anyhow::Result<()> {
    let addresses = all.iter().flat_map(|drained| &drained.selected.addresses);
    let addresses: BTreeSet<String> = addresses.map(InstanceKey::to_string).collect();
    let addresses = addresses.into_iter().collect::<Vec<_>>().join(", ");
    if !missing.is_empty() {
        for line in missing.iter().take(LINES_MAX) {
            note(line);
        }
        bail!(
            "not safe to stop yet: {addresses}. Run the command again to wait longer, or `instance enable` to undo it"
        );
    }
    let confirmed: usize = all.iter().map(|drained| drained.progress.confirmed).sum();
    let left: BTreeSet<&String> = all.iter().flat_map(|drained| &drained.progress.left).collect();
    match output.format {
        Format::Json => output.json(&json!({
            "safe_to_stop": true,
            "subscribers": confirmed,
            "left": left,
        })),
        Format::Table => {
            for address in left.iter().take(LINES_MAX) {
                output.line(&match muster_sdk::sites::site_of(address) {
                    Some(site) => format!("the site {site} has not confirmed: its clients may still use the instance"),
                    None => format!(
                        "subscriber {address} has left without confirming: if it still runs, it may use its old list"
                    ),
                })?;
            }
            if left.len() > LINES_MAX {
                output.line(&format!(
                    "and {} more, which --output json names",
                    left.len() - LINES_MAX
                ))?;
            }
            Ok(output.line(&format!(
                "safe to stop: {addresses}; {confirmed} subscribers have confirmed the new list"
            ))?)
        }
    }
}

impl ServiceDrain {
    /// Disables the instances. With several services, this can be long after the first look at the subscribers, and long before the
    /// next one. So it looks before and after the change: a subscriber that leaves in the meantime may have an old list.
    async fn disable(&mut self, client: &Client, output: &mut Output) -> anyhow::Result<()> {
        let ServiceSelection { service, addresses } = &mut self.selected;
        self.progress.begin(&client.subscribers(service, addresses).await?);
        let edited = client
            .edit_instances(service, addresses, &set_enabled(false), false)
            .await?;
        *addresses = edited.instances.iter().map(key_of).collect::<Result<_, _>>()?;
        ensure!(
            !addresses.is_empty() || client.instances(service).await?.is_empty(),
            "{service} has only instances of other sites: drain them there"
        );
        let members = client.subscribers(service, addresses).await?;
        self.progress.look(&members, Instant::now());
        if output.format == Format::Table {
            output.line(&format!(
                "instances of {service} that get requests: {}, before: {}",
                edited.serving.after, edited.serving.before
            ))?;
        }
        if edited.serving.after == 0 {
            note(format_args!(
                "nobody serves {service} any more. Nacos's clients for Go, Python and Rust ignore an empty list, and still use the old one"
            ));
        }
        Ok(())
    }

    /// Waits until all subscribers have confirmed a list without the instances. Returns what is missing at `give_up`.
    async fn wait(&mut self, client: &Client, give_up: Instant) -> anyhow::Result<Vec<String>> {
        let ServiceSelection { service, addresses } = &self.selected;
        let mut explain_at = Some(Instant::now() + EXPLAIN_AFTER);
        loop {
            let members = client.subscribers(service, addresses).await?;
            let now = Instant::now();
            let missing = self.progress.look(&members, now);
            if missing.is_empty() || now >= give_up {
                return Ok(missing);
            }
            if explain_at
                .take_if(|time| *time <= now && self.progress.are_missing)
                .is_some()
            {
                note(format_args!(
                    "waiting up to {} s, because {}",
                    (give_up - now).as_secs(),
                    missing[0]
                ));
            }
            self.count_until(client, give_up.min(now + LIST_EVERY)).await?;
        }
    }

    /// Asks only how many subscribers are missing, until there are none any more, or until `end`.
    async fn count_until(&self, client: &Client, end: Instant) -> anyhow::Result<()> {
        let ServiceSelection { service, addresses } = &self.selected;
        let mut were_missing = self.progress.are_missing;
        loop {
            tokio::time::sleep(COUNT_EVERY).await;
            let gone_ms = &self.progress.gone_ms;
            if gone_ms.is_empty() || Instant::now() >= end {
                return Ok(());
            }
            let members = client.waiting_subscribers(service, addresses, gone_ms).await?;
            let are_missing = members.iter().any(is_awaited);
            if were_missing && !are_missing {
                return Ok(());
            }
            were_missing = are_missing;
        }
    }
}

fn is_awaited(member: &MemberSubscribers) -> bool {
    member.error.is_some() || member.shows || member.waiting > 0
}
