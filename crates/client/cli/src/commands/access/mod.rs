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
use muster_sdk::audit::{Filter, Page, Position, parse_time};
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

#[derive(Clone, Debug, clap::Args)]
pub struct AuditArgs {
    /// The most events. The newest ones are listed
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
    count: u32,
    /// Only events of users or clients whose names have this text
    #[arg(long, value_name = "TEXT")]
    by: Option<String>,
    /// Only actions with this text, such as delete
    #[arg(long, value_name = "TEXT")]
    action: Option<String>,
    /// Only resources with this text, such as the name of a service
    #[arg(long, value_name = "TEXT")]
    resource: Option<String>,
    /// Only events with this end
    #[arg(long, value_parser = ["done", "refused", "observed", "failed"])]
    outcome: Option<String>,
    /// Only events from this time on: an age such as 2h, or a date such as 2026-01-31T08:00. The default zone is UTC
    #[arg(long, value_name = "TIME", value_parser = time_ms)]
    since: Option<u64>,
    /// Only events before this time
    #[arg(long, value_name = "TIME", value_parser = time_ms)]
    until: Option<u64>,
    /// The next page: the position that the command prints if there are older events
    #[arg(long, value_name = "POSITION")]
    before: Option<Position>,
}

fn time_ms(text: &str) -> Result<u64, &'static str> {
    parse_time(text, Clock::system().wall_ms())
}

pub(crate) async fn audit(
    search: AuditArgs,
    connection: &Connection,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let filter = Filter {
        count: search.count as usize,
        outcome: search.outcome,
        user: search.by,
        action: search.action,
        resource: search.resource,
        since: search.since,
        until: search.until,
        before: search.before,
        copies: true,
    };
    let filter = filter.checked().map_err(anyhow::Error::msg)?;
    let (answers, complete) = of_all_members(connection, client, &filter.for_members()).await?;
    let Page {
        mut events,
        next,
        unsearched,
    } = filter.page(answers);
    let too_old = |id| (id, anyhow::anyhow!("a member of 0.7.0 cannot search; upgrade it"));
    let complete = complete.and(completeness(
        "older events",
        unsearched.into_iter().map(too_old).collect(),
    ));
    events.reverse();
    if let Some(next) = next {
        crate::output::note(format_args!(
            "there are older events; for the next page, add --before {next}"
        ));
    }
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

/// Returns the events of the members that answer, and an error if others do not. Each member knows only the refusals and
/// logins that it has answered.
async fn of_all_members(
    connection: &Connection,
    client: &Client,
    filter: &Filter,
) -> anyhow::Result<(Vec<(u64, Vec<AccessEvent>)>, anyhow::Result<()>)> {
    let members = client.cluster_status().await?.members;
    let direct = async |member: &Client| member.access_events(filter).await;
    let relayed = async |cluster: &Client, id| cluster.member_events(id, filter).await;
    let (mut events, mut missing) = (Vec::new(), Vec::new());
    for (member, asked) in members
        .iter()
        .zip(ask_members(connection, &members, direct, relayed).await?)
    {
        match asked {
            Ok(found) => events.push((member.id, found)),
            Err(error) => missing.push((member.id, error)),
        }
    }
    let what = match events.is_empty() {
        true => "events",
        false => "refusals, logins and uncopied changes",
    };
    Ok((events, completeness(what, missing)))
}

fn completeness(what: &str, missing: Vec<(u64, anyhow::Error)>) -> anyhow::Result<()> {
    let ids: Vec<_> = missing.iter().map(|(id, _)| id.to_string()).collect();
    let members = if ids.len() == 1 { "member" } else { "members" };
    match missing.into_iter().next() {
        None => Ok(()),
        // Advice about the address of the command would not fit that of a member.
        Some((_, error)) if !error.downcast_ref().is_some_and(muster_sdk::Error::is_denied) => {
            anyhow::bail!("the {what} of {members} {} are missing: {error:#}", ids.join(", "))
        }
        Some((_, error)) => Err(error.context(format!("the {what} of {members} {} are missing", ids.join(", ")))),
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
    let filter = Filter {
        count: EVENTS_MAX,
        outcome: Some("observed".to_owned()),
        ..Filter::default()
    };
    let (answers, complete) = of_all_members(connection, client, &filter).await?;
    let events = answers.into_iter().flat_map(|(_, events)| events);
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
        "naming:read" | "config:read" | "admin:read" => "r",
        "naming:write" | "config:write" | "admin:write" => "w",
        "authenticated" => "a login",
        other => other,
    }
}
