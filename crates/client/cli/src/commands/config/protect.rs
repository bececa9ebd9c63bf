//! `muster config protect`, `unprotect` and `protections`.

use super::command::ProtectArgs;
use crate::Format;
use crate::clock_face::past_time;
use crate::connection::Connection;
use crate::namespace_ids::{self, Intent};
use crate::output::{Output, Table, agrees, counted, note, or_dash};
use anyhow::{anyhow, ensure};
use muster_model::{ErrorKind, NamespaceId};
use muster_runtime::Clock;
use muster_sdk::approval::{ConfigProtection, ProtectionPlan};
use muster_sdk::{Client, Error};
use std::io::{self, IsTerminal};

const LINKED: &str = "a Nacos is linked, and changes there arrive without a review until `muster migrate finish`";

/// Also accepts the form in which the other commands name configurations. The server explains any other text.
fn pattern_of(text: &str) -> String {
    match text.split('/').collect::<Vec<_>>()[..] {
        [namespace, group, id] => format!("{namespace}:{group}:config/{id}"),
        _ => text.to_owned(),
    }
}

fn exempt_of(protection: &ConfigProtection) -> String {
    or_dash(Some(protection.exempt.join(",")).filter(|roles| !roles.is_empty()))
}

/// The server's general advice names the permission for `cluster`, which is not enough here.
fn explained(error: Error) -> anyhow::Error {
    match error.kind() {
        Some(ErrorKind::NoPermission) => anyhow!("only an administrator may change protections"),
        _ => error.into(),
    }
}

pub(super) async fn protect(
    arguments: &ProtectArgs,
    connection: &Connection,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let ProtectArgs { reviewers, exempt, .. } = arguments;
    let pattern = pattern_of(&arguments.pattern);
    // A pattern with the name of a namespace in place of its id would protect nothing.
    if let Some((namespace, _)) = pattern.split_once(':')
        && let Ok(namespace) = NamespaceId::parse(namespace)
    {
        namespace_ids::check(&namespace, Intent::Create(arguments.place), connection, client).await?;
    }
    let plan = client
        .protect(&pattern, reviewers, exempt, true)
        .await
        .map_err(explained)?;
    if exempt.contains(reviewers) {
        note(format!(
            "the role {reviewers} is exempt too, so each reviewer can publish without a second person"
        ));
    }
    show_plan(&pattern, &plan, output)?;
    let sentence = if arguments.dry_run {
        "dry run: nothing is protected".to_owned()
    } else {
        let asks = !arguments.yes && io::stdin().is_terminal();
        ensure!(!asks || agrees("Protect?"), "nothing is protected");
        client.protect(&pattern, reviewers, exempt, false).await?;
        format!("protected {pattern}: changes need the approval of the role {reviewers}")
    };
    output.show(&plan, |_, output| Ok(output.line(&sentence)?))
}

fn show_plan(pattern: &str, plan: &ProtectionPlan, output: &mut Output) -> anyhow::Result<()> {
    if plan.is_linked {
        note(LINKED);
    }
    for gap in &plan.gaps {
        note(gap);
    }
    if let Some(old) = &plan.replaces {
        note(format!(
            "this replaces the protection of {pattern} (reviewers: {}, exempt: {})",
            old.reviewers,
            exempt_of(old)
        ));
    }
    if output.format != Format::Table {
        return Ok(());
    }
    output.line(&format!("{pattern} matches {}", counted(plan.configs, "configuration")))?;
    if plan.writers.is_empty() {
        return Ok(output.line("the history shows no writer in the last 30 days")?);
    }
    output.line("the writers of the last 30 days; a program among them needs a role in --exempt:")?;
    let mut table = Table::new(&["WRITER", "WRITES", "LAST", "FROM", "CONFIGURATION"]);
    for writer in &plan.writers {
        table.row(vec![
            or_dash(Some(&writer.author).filter(|author| !author.is_empty())),
            writer.writes.to_string(),
            past_time(writer.last_ms, Clock::system().wall_ms()),
            writer.last_source.clone(),
            writer.last_key.clone(),
        ]);
    }
    output.table(&table)
}

pub(super) async fn unprotect(pattern: &str, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    let pattern = pattern_of(pattern);
    client.unprotect(&pattern).await.map_err(explained)?;
    output.done(&format!("removed the protection of {pattern}"))
}

pub(super) async fn list(client: &Client, output: &mut Output) -> anyhow::Result<()> {
    let list = client.protections().await?;
    if list.is_linked && !list.protections.is_empty() {
        note(LINKED);
    }
    for it in list.protections.iter().filter(|it| it.lacks_reviewers) {
        note(format!(
            "nobody can approve changes of {}, because nobody has the role {}",
            it.pattern, it.reviewers
        ));
    }
    output.show(&list, |list, output| {
        let mut table = Table::new(&["PATTERN", "REVIEWERS", "EXEMPT"]);
        for it in &list.protections {
            table.row(vec![it.pattern.clone(), it.reviewers.clone(), exempt_of(it)]);
        }
        output.table(&table)
    })
}
