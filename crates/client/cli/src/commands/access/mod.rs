//! `muster audit` and `muster access`: list the events of access control, import accounts of Nacos, and replace keys.

mod import;

use crate::Format;
use crate::clock_face::past_time;
use crate::commands::config::DumpArgs;
use crate::connection::Connection;
use crate::members::ask_members;
use crate::output::{Output, Table, or_dash};
use clap::Subcommand;
use muster_runtime::Clock;
use muster_sdk::Client;
use muster_sdk::answers::AccessEvent;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// The most events that a member remembers.
const EVENTS_MAX: usize = 10_000;

#[derive(Clone, Debug, Subcommand)]
pub enum AccessCommand {
    /// List the requests that `access.mode = "observe"` allows and `"enforced"` will refuse
    Report,
    /// Import users, roles and permissions of Nacos, and the OAuth2 clients of Spring's table `oauth_clients`: SQL dumps, or CSV
    /// files with a header. Lists each row as taken, skipped or failed. Users that exist already keep their passwords
    Import {
        /// The dumps or CSV files, or - for standard input
        #[arg(required = true)]
        files: Vec<PathBuf>,
        #[command(flatten)]
        dump: DumpArgs,
        /// Check the files, and only show the effect
        #[arg(long)]
        dry_run: bool,
    },
    /// Sign tokens with new keys. Without --end-others, old tokens stay valid until they expire, but refresh tokens only for a week
    RotateKey {
        /// End all other keys and all tokens at once, because somebody else may have the keys. Clients that do not log in again by
        /// themselves must be restarted
        #[arg(long)]
        end_others: bool,
    },
}

pub(crate) async fn audit(
    count: usize,
    connection: &Connection,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let (mut events, complete) = of_all_members(connection, client, count, None).await?;
    events.sort_by_key(|event| event.time_ms);
    if output.format == Format::Json {
        output.json(&events)?;
        return complete;
    }
    let now_ms = Clock::system().wall_ms();
    let mut table = Table::new(&["TIME", "COUNT", "WHO", "FROM", "ACTION", "RESOURCE", "OUTCOME"]);
    for event in events {
        table.row(vec![
            past_time(event.time_ms, now_ms),
            event.count.to_string(),
            event.principal,
            or_dash(event.source),
            event.action,
            event.resource,
            event.outcome,
        ]);
    }
    output.table(&table)?;
    complete
}

pub(crate) async fn run(
    command: AccessCommand,
    connection: &Connection,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    match command {
        AccessCommand::Report => report(connection, client, output).await,
        AccessCommand::Import { files, dump, dry_run } => {
            import::run(&files, dump.hints(), dry_run, client, output).await
        }
        AccessCommand::RotateKey { end_others } => {
            client.rotate_token_key(end_others).await?;
            output.done(match end_others {
                true => {
                    "created new keys, and ended all others; everybody has to log in again, also you; \
                     enter the passwords of other sites and of a linked Nacos again"
                }
                false => "created new keys; they sign logins after 10 s, and tokens of OAuth2 clients after 10 min",
            })
        }
    }
}

/// Returns the events of the members that answer, and an error if others do not. Each member knows only the requests that it has
/// answered.
async fn of_all_members(
    connection: &Connection,
    client: &Client,
    count: usize,
    outcome: Option<&str>,
) -> anyhow::Result<(Vec<AccessEvent>, anyhow::Result<()>)> {
    let members = client.cluster_status().await?.members;
    let direct = async |member: &Client| member.access_events(count, outcome).await;
    let relayed = async |cluster: &Client, id| cluster.member_events(id, count, outcome).await;
    let (mut events, mut missing) = (Vec::new(), Vec::new());
    for (member, asked) in members
        .iter()
        .zip(ask_members(connection, &members, direct, relayed).await?)
    {
        match asked {
            Ok(found) => events.extend(found),
            Err(error) => missing.push((member.id, error)),
        }
    }
    Ok((events, completeness(missing)))
}

fn completeness(missing: Vec<(u64, anyhow::Error)>) -> anyhow::Result<()> {
    let ids: Vec<_> = missing.iter().map(|(id, _)| id.to_string()).collect();
    let members = if ids.len() == 1 { "member" } else { "members" };
    match missing.into_iter().next() {
        None => Ok(()),
        // Advice about the address of the command would not fit that of a member.
        Some((_, error)) if !error.downcast_ref().is_some_and(muster_sdk::Error::is_denied) => {
            anyhow::bail!("the events of {members} {} are missing: {error:#}", ids.join(", "))
        }
        Some((_, error)) => Err(error.context(format!("the events of {members} {} are missing", ids.join(", ")))),
    }
}

/// Requests that would be refused for the same reason.
#[derive(Default)]
struct Refusals {
    count: u64,
    last_ms: u64,
    sources: BTreeSet<String>,
}

impl Refusals {
    /// Names one of the addresses. Clients that have not logged in can only be found by them.
    fn source(&self) -> String {
        match (self.sources.first(), self.sources.len()) {
            (Some(first), 2..) => format!("{first} and {} more", self.sources.len() - 1),
            (first, _) => or_dash(first),
        }
    }
}

async fn report(connection: &Connection, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    let (events, complete) = of_all_members(connection, client, EVENTS_MAX, Some("observed")).await?;
    let mut missing = BTreeMap::<_, Refusals>::new();
    for event in events {
        let found = missing
            .entry((event.principal, event.action, event.resource))
            .or_default();
        found.count += event.count;
        found.last_ms = found.last_ms.max(event.time_ms);
        found.sources.extend(event.source);
    }
    if output.format == Format::Json {
        let rows = missing.iter().map(|((principal, action, resource), found)| {
            json!({
                "principal": principal,
                "sources": found.sources,
                "action": action,
                "resource": resource,
                "count": found.count,
                "time_ms": found.last_ms,
            })
        });
        output.json(&rows.collect::<Vec<_>>())?;
        return complete;
    }
    if missing.is_empty() {
        complete?;
        return Ok(output.line("no request would be refused")?);
    }
    let now_ms = Clock::system().wall_ms();
    let mut table = Table::new(&["WHO", "FROM", "NEEDS", "RESOURCE", "REQUESTS", "LAST"]);
    for ((principal, action, resource), found) in missing {
        table.row(vec![
            principal,
            found.source(),
            as_granted(&action).to_owned(),
            resource,
            found.count.to_string(),
            past_time(found.last_ms, now_ms),
        ]);
    }
    output.table(&table)?;
    complete
}

/// Returns what `muster permission add` calls the action of an event.
fn as_granted(action: &str) -> &str {
    match action {
        "naming:read" | "admin:read" => "r",
        "naming:write" | "admin:write" => "w",
        "authenticated" => "a login",
        other => other,
    }
}
