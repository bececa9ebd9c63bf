//! `muster changes`: lists the latest changes of instances, and can follow new ones.

use crate::Format;
use crate::clock_face::past_time;
use crate::connection::Connection;
use crate::missing::note_if_elsewhere;
use crate::names;
use crate::namespace_ids::{self, Intent};
use crate::output::{Output, Table, note, or_dash};
use crate::rows::{cause_of, name_of, who};
use crate::signals::stop_requested;
use clap::Args;
use muster_model::{GroupName, NamespaceId, ServiceKey};
use muster_runtime::Clock;
use muster_sdk::answers::{Change, Changes, Told};
use muster_sdk::{Client, Error};
use std::collections::BTreeSet;
use std::time::Duration;

/// How much later than others a member can learn of a change.
const LATE_MS: u64 = 10_000;
const RETRY_PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Args)]
pub struct ChangesArgs {
    /// The service: NAME, GROUP/NAME, GROUP@@NAME or NAMESPACE/GROUP/NAME [default: all services of the namespace, or of --group]
    service: Option<String>,
    /// The most changes
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    count: u32,
    /// Also print each new change, until you press Ctrl-C
    #[arg(long)]
    follow: bool,
}

pub(crate) async fn run(
    arguments: ChangesArgs,
    connection: &Connection,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let service = match &arguments.service {
        Some(text) => Some(names::service(text, Intent::Read, connection, client).await?),
        None => None,
    };
    match &service {
        Some(service) => note_if_elsewhere(service, connection, client).await,
        None => namespace_ids::check(&connection.namespace, Intent::Read, connection, client).await?,
    }
    let query = ChangesQuery {
        client,
        namespace: &connection.namespace,
        group: connection.group.as_ref(),
        service,
        count: arguments.count,
    };
    match arguments.follow {
        true => follow(&query, output).await,
        false => list(&query, output).await,
    }
}

/// What the command asks for.
struct ChangesQuery<'a> {
    client: &'a Client,
    namespace: &'a NamespaceId,
    group: Option<&'a GroupName>,
    service: Option<ServiceKey>,
    count: u32,
}

impl ChangesQuery<'_> {
    async fn latest(&self) -> Result<Changes, Error> {
        match &self.service {
            Some(service) => self.client.changes_of(service, self.count).await,
            None => self.client.changes(self.namespace, self.group, self.count).await,
        }
    }
}

async fn list(query: &ChangesQuery<'_>, output: &mut Output) -> anyhow::Result<()> {
    let found = query.latest().await?;
    output.show(&found, |found, output| print(found, query.count, output))
}

/// Prints the latest changes, and then each new one.
async fn follow(query: &ChangesQuery<'_>, output: &mut Output) -> anyhow::Result<()> {
    output.ends_with_reader = true;
    tokio::select! {
        ended = follow_forever(query, output) => ended,
        () = stop_requested() => Ok(()),
    }
}

async fn follow_forever(query: &ChangesQuery<'_>, output: &mut Output) -> anyhow::Result<()> {
    let mut seen = PrintedChanges::default();
    for change in query.latest().await?.changes.iter().rev() {
        seen.add(change);
        print_one(change, output)?;
    }
    loop {
        let service = query.service.as_ref();
        let opened = query
            .client
            .follow_changes(query.namespace, query.group, service, seen.since_ms());
        let error = match opened.await {
            Err(error) => error,
            Ok(mut events) => loop {
                match events.next().await {
                    Ok(change) if seen.add(&change) => print_one(&change, output)?,
                    Ok(_) => {}
                    Err(error) => break error,
                }
            },
        };
        // A refused request fails again. Other errors may go away.
        if let Error::Refused { status: 400..=499, .. } | Error::ServerTooOld { .. } = error {
            return Err(error.into());
        }
        note(format_args!("{error}; trying again"));
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

fn print_one(change: &Change, output: &mut Output) -> anyhow::Result<()> {
    match output.format {
        Format::Json => output.json_line(change),
        Format::Table => {
            let mut cells = cells(change, Clock::system().wall_ms());
            // Nobody has been told yet.
            cells.pop();
            Ok(output.line(&cells.join("  "))?)
        }
    }
}

/// The changes of the last seconds that were printed already.
#[derive(Default)]
struct PrintedChanges(BTreeSet<(u64, String)>);

impl PrintedChanges {
    /// The time from which on there may be changes that were not printed yet. If there was none, all that the server remembers are
    /// new.
    fn since_ms(&self) -> u64 {
        self.0
            .last()
            .map_or(1, |(newest_ms, _)| newest_ms.saturating_sub(LATE_MS))
    }

    /// Returns whether the change is new.
    fn add(&mut self, change: &Change) -> bool {
        let is_new = change.time_ms >= self.since_ms() && self.0.insert((change.time_ms, change.id.clone()));
        let since_ms = self.since_ms();
        self.0 = self.0.split_off(&(since_ms, String::new()));
        is_new
    }
}

/// Prints the newest change last, next to the prompt.
fn print(found: &Changes, count: u32, output: &mut Output) -> anyhow::Result<()> {
    let now_ms = Clock::system().wall_ms();
    let mut table = Table::new(&["TIME", "SERVICE", "INSTANCE", "CHANGE", "WHY", "BY", "TOLD"]);
    for change in found.changes.iter().rev() {
        table.row(cells(change, now_ms));
    }
    output.table(&table)?;
    for member in &found.members {
        if let Some(error) = &member.error {
            output.line(&format!(
                "member {} does not answer: its subscribers are missing, and who has asked it for a change: {error}",
                member.id
            ))?;
        }
    }
    // Otherwise there may be more.
    if found.changes.len() < count as usize
        && let Some(since_ms) = found.known_since_ms
    {
        output.line(&format!("known since {}", past_time(since_ms, now_ms)))?;
    }
    Ok(())
}

fn cells(change: &Change, now_ms: u64) -> Vec<String> {
    vec![
        past_time(change.time_ms, now_ms),
        name_of(&change.group, &change.name),
        change.address.clone(),
        change.event.clone(),
        cause_of(change).to_owned(),
        or_dash(who(change)),
        or_dash(change.told.as_ref().map(told)),
    ]
}

fn told(told: &Told) -> String {
    let Told {
        subscribers,
        confirmed,
        slowest_ms,
    } = told;
    match slowest_ms {
        _ if *subscribers == 0 => "no subscribers".to_owned(),
        Some(ms) => format!("{confirmed} of {subscribers} in {ms} ms"),
        None => format!("{confirmed} of {subscribers}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(time_ms: u64, id: &str) -> Change {
        Change {
            id: id.to_owned(),
            time_ms,
            namespace: "public".to_owned(),
            group: "DEFAULT_GROUP".to_owned(),
            name: "orders".to_owned(),
            address: "10.0.0.7:8080".to_owned(),
            event: "left".to_owned(),
            cause: "request".to_owned(),
            by: Some("user:ann".to_owned()),
            source: Some("10.0.0.9".to_owned()),
            told: Some(Told {
                subscribers: 42,
                confirmed: 41,
                slowest_ms: Some(21),
            }),
        }
    }

    #[test]
    fn a_followed_change_is_printed_once() {
        let mut seen = PrintedChanges::default();
        assert_eq!(seen.since_ms(), 1);
        for (time_ms, id, is_new) in [
            (50_000, "a", true),
            (50_000, "b", true),
            (50_000, "a", false),
            (61_000, "c", true),
            (50_000, "b", false),
            (52_000, "d", true),
        ] {
            assert_eq!(seen.add(&change(time_ms, id)), is_new, "{time_ms} {id}");
        }
        assert_eq!((seen.since_ms(), seen.0.len()), (51_000, 2));
    }

    #[test]
    fn a_line_shows_the_event_its_cause_the_caller_and_the_confirmations() {
        let mut change = change(1_700_000_000_123, "raft-7");
        let line = |change: &Change| cells(change, 1_700_000_000_123).join("  ");
        assert_eq!(
            line(&change),
            "22:13:20.123Z  orders  10.0.0.7:8080  left  deregistered  user:ann at 10.0.0.9  41 of 42 in 21 ms"
        );
        (change.cause, change.by, change.source, change.told) = ("lease".to_owned(), None, None, None);
        assert_eq!(
            line(&change),
            "22:13:20.123Z  orders  10.0.0.7:8080  left  no beats  -  -"
        );
    }
}
