//! `muster instance drain`: hides instances from clients, and waits until the servers say that they are safe to stop.
//!
//! Only the servers judge. The command disables the instances itself, and not by `PUT drain`: that call cannot select a host or a whole
//! service, and does not say how many instances still serve.

use super::edit::{set_enabled, unfinished};
use super::selection::{ServiceSelection, Targets, select};
use crate::Format;
use crate::connection::Connection;
use crate::output::{Output, note};
use crate::rows::key_of;
use anyhow::{Context, bail, ensure};
use muster_sdk::drains::{Blocker, Kind, Overrides, Reason, Verdict};
use muster_sdk::{Client, Drain};
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// The most lines about blockers in the result, and while the command waits.
const LINES_MAX: usize = 20;
const PROGRESS_LINES_MAX: usize = 5;
/// Blockers that stay the same are shown again after this number of verdicts. Each takes a second.
const REPEAT_AFTER: usize = 5;

pub(crate) async fn run(
    targets: Targets,
    patience: Duration,
    overrides: Overrides,
    caller_cache: Option<Duration>,
    connection: &Connection,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let mut selected = select(&targets, connection, client).await?;
    let mut drains = Vec::new();
    for place in 0..selected.len() {
        let drain = disable(&mut selected[place], client, output).await;
        drains.extend(drain.with_context(|| unfinished(selected[place..].iter().map(|it| &it.service)))?);
    }
    if let Some(cache) = caller_cache {
        drains = drains.into_iter().map(|it| it.with_caller_cache(cache)).collect();
    }
    let verdict = wait(&drains, overrides, client, Instant::now() + patience).await?;
    let addresses: BTreeSet<_> = selected
        .iter()
        .flat_map(|it| &it.addresses)
        .map(ToString::to_string)
        .collect();
    report(&verdict, &Vec::from_iter(addresses).join(", "), output)
}

/// Returns `None` if the service has no instances.
async fn disable(
    selected: &mut ServiceSelection,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<Option<Drain>> {
    let ServiceSelection { service, addresses } = selected;
    let change = set_enabled(false);
    if addresses.is_empty() {
        let all = client.edit_instances(service, &[], &change, true).await?;
        *addresses = all.instances.iter().map(key_of).collect::<Result<_, _>>()?;
    }
    if addresses.is_empty() {
        let is_empty = client.instances(service).await?.is_empty();
        ensure!(
            is_empty,
            "{service} has only instances of other sites: drain them there"
        );
        return Ok(None);
    }
    let drain = client.prepare_drain(service, addresses).await?;
    let serving = client.edit_instances(service, addresses, &change, false).await?.serving;
    if output.format == Format::Table {
        let (after, before) = (serving.after, serving.before);
        output.line(&format!(
            "instances of {service} that get requests: {after}, before: {before}"
        ))?;
    }
    if serving.after == 0 {
        note(format_args!(
            "nobody serves {service} any more. Nacos's clients for Go, Python and Rust ignore an empty list, and still use the old one"
        ));
    }
    Ok(Some(drain))
}

/// Returns the verdict as soon as it is "safe", or else at `give_up`.
async fn wait(drains: &[Drain], overrides: Overrides, client: &Client, give_up: Instant) -> anyhow::Result<Verdict> {
    let mut shown = Vec::new();
    let mut repeat_at = 0;
    for round in 0.. {
        let verdict = verdict_of_all(drains, overrides, round > 0).await?;
        let left = give_up.saturating_duration_since(Instant::now());
        if verdict.safe_to_stop || left.is_zero() {
            return Ok(verdict);
        }
        let reasons: Vec<_> = verdict.blockers.iter().map(|it| it.message.clone()).collect();
        match round {
            // The drain goes on at another member if this one fails.
            1 => client.learn_members().await,
            2.. if reasons != shown || round >= repeat_at => {
                note(format_args!("waiting up to {} s, because", left.as_secs()));
                lines(&verdict.blockers, PROGRESS_LINES_MAX).for_each(|line| note(format_args!("  {line}")));
                shown = reasons;
                repeat_at = round + REPEAT_AFTER;
            }
            _ => {}
        }
    }
    unreachable!("the time ends before the rounds")
}

/// Only the first service that is not safe is waited for, so that the waits of many services do not add up.
async fn verdict_of_all(drains: &[Drain], overrides: Overrides, may_wait: bool) -> anyhow::Result<Verdict> {
    let mut verdicts: Vec<Verdict> = Vec::new();
    for drain in drains {
        let waits = may_wait && verdicts.iter().all(|it| it.safe_to_stop);
        verdicts.push(drain.verdict(overrides, waits).await?);
    }
    Ok(Verdict::of_all(verdicts))
}

fn lines(blockers: &[Blocker], lines_max: usize) -> impl Iterator<Item = String> {
    let advised = blockers.iter().take(lines_max).map(|it| format!("{it}{}", advice(it)));
    let more = (blockers.len() > lines_max).then(|| format!("and {} more", blockers.len() - lines_max));
    advised.chain(more)
}

fn advice(blocker: &Blocker) -> &'static str {
    match (blocker.kind, blocker.reason, blocker.ends_in_ms) {
        (Kind::Member, Reason::Silent, None) => "; start it, or add --ignore-members if it is down",
        (Kind::Member, Reason::StillListed, _) => "; if it was enabled or has registered again, repeat the command",
        (Kind::Site, Reason::NotConfirmed, _) => "",
        (Kind::Site, _, None) => "; add --ignore-sites if it is lost",
        _ => "",
    }
}

fn report(verdict: &Verdict, addresses: &str, output: &mut Output) -> anyhow::Result<()> {
    if !verdict.safe_to_stop {
        lines(&verdict.blockers, LINES_MAX).for_each(note);
        bail!(
            "not safe to stop yet: {addresses}. Run the command again to wait longer, or `instance enable` to undo it"
        );
    }
    let (confirmed, unconfirmed) = (verdict.confirmed, &verdict.unconfirmed);
    if output.format == Format::Json {
        let name = |it: &Blocker| match it.kind {
            Kind::Site => format!("site {}", it.name),
            Kind::Member => format!("member {}", it.name),
            _ => it.name.clone(),
        };
        let left: BTreeSet<_> = unconfirmed
            .iter()
            .filter(|it| it.kind != Kind::Nacos)
            .map(name)
            .collect();
        return output.json(
            &json!({ "safe_to_stop": true, "subscribers": confirmed, "left": left, "unconfirmed": unconfirmed }),
        );
    }
    for blocker in unconfirmed.iter().take(LINES_MAX) {
        output.line(&format!(
            "no longer waited for, and may still use the instance: {blocker}"
        ))?;
    }
    if unconfirmed.len() > LINES_MAX {
        output.line(&format!(
            "and {} more, which --output json names",
            unconfirmed.len() - LINES_MAX
        ))?;
    }
    let subscribers_have = if confirmed == 1 {
        "subscriber has"
    } else {
        "subscribers have"
    };
    Ok(output.line(&format!(
        "safe to stop: {addresses}; {confirmed} {subscribers_have} confirmed the new list"
    ))?)
}
