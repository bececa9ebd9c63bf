//! The commands about the versions of one configuration.

use super::command::{MaskArgs, Sides};
use super::target::{Target, content_of, name_of, read_content, show_diff};
use crate::Format;
use crate::clock_face::{past_time, time_of_day};
use crate::connection::Connection;
use crate::namespace_ids::{self, Intent};
use crate::output::{Output, Table, note, or_dash};
use anyhow::{Context, ensure};
use muster_runtime::Clock;
use muster_sdk::Error;
use muster_sdk::configs::{ConfigHistory, ConfigOperation, ConfigWrite};
use serde_json::json;
use std::time::Duration;

const WATCH_EVERY: Duration = Duration::from_millis(500);

pub(super) async fn get(target: &Target<'_>, number: Option<u64>, output: &mut Output) -> anyhow::Result<()> {
    output.ends_with_reader = true;
    output.show(&target.version(number).await?, |version, output| {
        Ok(output.text(&version.value.content)?)
    })
}

pub(super) async fn history(target: &Target<'_>, output: &mut Output) -> anyhow::Result<()> {
    let history = target.client.config_history(&target.key).await?;
    ensure!(!history.writes.is_empty(), target.missing());
    if history.has_dropped_versions {
        note("the history has dropped older versions to make room (config_store.history_bytes_max)");
    }
    output.show(&history, |history, output| {
        let mut table = Table::new(&["VERSION", "TIME", "CHANGE", "GRAY", "AUTHOR", "TYPE", "BYTES", "NOTE"]);
        for write in &history.writes {
            let it = &write.written;
            let current = if write.is_current { " (current)" } else { "" };
            table.row(vec![
                format!("{}{current}", it.version),
                past_time(it.modified_ms, Clock::system().wall_ms()),
                change_of(write),
                or_dash(it.gray.as_ref().map(|gray| &gray.name)),
                author_of(write),
                or_dash(it.value.format.as_ref()),
                it.bytes.to_string(),
                write.note.clone(),
            ]);
        }
        output.table(&table)
    })
}

/// The author, and why the write was allowed in spite of a protection.
fn author_of(it: &ConfigWrite) -> String {
    let author = or_dash(Some(&it.written.author).filter(|author| !author.is_empty()));
    let Some(review) = &it.review else {
        return author;
    };
    let by = or_dash(review.by.as_ref().filter(|by| !by.is_empty()));
    // The note of a restored version is not that of the emergency.
    let own_reason = review.reason.as_ref().filter(|reason| **reason != it.note);
    let mark = match (&*review.kind, own_reason) {
        ("approved", _) => format!("approved by {by}"),
        ("draft", _) => format!("published by {by}"),
        ("site_copy", _) => "copied from its home site".to_owned(),
        ("nacos_copy", _) => "copied from Nacos, unreviewed".to_owned(),
        (kind, Some(reason)) => format!("{kind}: {reason}"),
        (kind, None) => kind.to_owned(),
    };
    format!("{author} ({mark})")
}

fn change_of(it: &ConfigWrite) -> String {
    match (&it.promoted, it.rolled_back_to) {
        (Some(name), _) => format!("promoted {name}"),
        (_, Some(number)) => format!("rolled back to {number}"),
        _ => format!("{:?}", it.operation).to_lowercase(),
    }
}

/// Returns the number of the main content that the write `number`, or the last write, has replaced or removed.
fn version_before(history: &ConfigHistory, number: Option<u64>) -> Option<u64> {
    let main = history.writes.iter().filter(|write| write.written.gray.is_none());
    let limit = number.or_else(|| Some(main.clone().next()?.written.version))?;
    let mut earlier = main.filter(|write| write.written.version < limit && write.operation != ConfigOperation::Removed);
    Some(earlier.next()?.written.version)
}

/// Returns the numbers of the versions that the clients of the last change had before it, and have now.
fn last_change(history: &ConfigHistory) -> Option<[Option<u64>; 2]> {
    let newest = history.writes.first()?;
    let of_main = || history.writes.iter().filter(|it| it.written.gray.is_none());
    // A promotion and a deletion also end gray versions, in the same write.
    let last = of_main()
        .next()
        .filter(|it| it.written.revision == newest.written.revision)
        .unwrap_or(newest);
    let number = |it: &ConfigWrite| (it.operation != ConfigOperation::Removed).then_some(it.written.version);
    let is_earlier =
        |it: &&ConfigWrite| it.written.version < last.written.version && name_of(&it.written) == name_of(&last.written);
    let main = of_main()
        .find(|it| it.is_current && last.written.gray.is_some())
        .and_then(number);
    let replaced = history.writes.iter().find(is_earlier).and_then(number);
    Some([replaced.or(main), number(last).or(main)])
}

pub(super) async fn diff(
    target: &Target<'_>,
    sides: Sides,
    masking: MaskArgs,
    connection: &Connection,
    output: &mut Output,
) -> anyhow::Result<()> {
    let content = async |target: &Target<'_>, number| anyhow::Ok(target.version(number).await?.value.content);
    let (old, new) = match (sides.file, sides.to_namespace, sides.from) {
        (Some(file), _, from) => (content(target, from).await?, read_content(&file, sides.encoding)?),
        (_, Some(namespace), from) => {
            let (mut key, client) = (target.key.clone(), target.client);
            key.namespace = namespace_ids::resolve(&namespace, Intent::Read, connection, client).await?;
            (
                content(target, from).await?,
                content(&Target { key, client }, None).await?,
            )
        }
        (.., from) => {
            let history = target.client.config_history(&target.key).await?;
            let [old, new] = match (from, sides.to) {
                (None, None) => last_change(&history).with_context(|| target.missing())?,
                (from, to) => {
                    let current = history
                        .writes
                        .iter()
                        .find(|it| it.is_current && it.written.gray.is_none());
                    let to = to.or(current.map(|it| it.written.version));
                    [
                        from.or(version_before(&history, to)),
                        Some(to.with_context(|| target.missing())?),
                    ]
                }
            };
            let numbered = async |number: Option<u64>| match number {
                Some(_) => content(target, number).await,
                None => Ok(String::new()),
            };
            (numbered(old).await?, numbered(new).await?)
        }
    };
    let diff = show_diff(None, &old, &new, masking, output)?;
    output.show(&json!({ "differs": old != new, "diff": diff }), |_, _| Ok(()))
}

/// Asks repeatedly, because a listener would count as a client of the configuration.
pub(super) async fn watch(target: &Target<'_>, masking: MaskArgs, output: &mut Output) -> anyhow::Result<()> {
    output.ends_with_reader = true;
    let (mut shown, mut is_reachable) = (None, true);
    loop {
        match target.client.config(&target.key).await {
            Ok(served) if shown.as_ref() != Some(&served.main) => {
                let old = shown.flatten();
                let (version, time) = (served.main.as_ref().map(|it| it.version), Clock::system().wall_ms());
                if output.format == Format::Table {
                    let state = version.map_or("does not exist".to_owned(), |it| format!("has version {it}"));
                    output.line(&format!("{} {} {state}", time_of_day(time), target.key))?;
                }
                let diff = show_diff(
                    None,
                    content_of(old.as_ref()),
                    content_of(served.main.as_ref()),
                    masking,
                    output,
                )?;
                if output.format == Format::Json {
                    output.json_line(&json!({ "at_ms": time, "version": version, "diff": diff }))?;
                }
                (shown, is_reachable) = (Some(served.main), true);
            }
            Ok(_) => is_reachable = true,
            Err(error @ (Error::Unreachable { .. } | Error::Refused { status: 500.., .. })) if shown.is_some() => {
                if std::mem::take(&mut is_reachable) {
                    note(format!("{error}; trying again"));
                }
            }
            Err(error) => return Err(error.into()),
        }
        tokio::time::sleep(WATCH_EVERY).await;
    }
}
