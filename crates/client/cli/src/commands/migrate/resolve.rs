//! `muster migrate diff` and `muster migrate resolve`.

use super::command::KeptSide;
use super::print;
use crate::commands::config::{MaskArgs, key_format, show_diff};
use crate::output::{Format, Output, agrees, counted, note};
use anyhow::{Context, bail, ensure};
use muster_sdk::Client;
use muster_sdk::migration::{Conflict, MigrationReport, RESOLVED_MAX, Side, Undecided};
use std::io::{self, IsTerminal};

/// Whether `given` is the name, or its first parts.
fn is_named(name: &str, given: &str) -> bool {
    let rest = name.strip_prefix(given.trim_end_matches('/'));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', ' ']))
}

/// How many differences `resolve` shows before it asks.
const SHOWN_MAX: usize = 20;

/// Returns the undecided differences and the conflicts that `names` select, or all.
fn select<'r>(
    report: &'r MigrationReport,
    names: &[String],
) -> anyhow::Result<(Vec<&'r Undecided>, Vec<&'r Conflict>)> {
    ensure!(report.status.nacos.is_some(), print::NO_LINK);
    let all = report
        .undecided
        .iter()
        .map(|it| &it.name)
        .chain(report.conflicts.iter().map(|it| &it.name));
    if let Some(given) = names
        .iter()
        .find(|given| !all.clone().any(|name| is_named(name, given)))
    {
        bail!("{given} does not wait for a decision; see `muster migrate status`");
    }
    let is_chosen = |name: &str| names.is_empty() || names.iter().any(|given| is_named(name, given));
    Ok((
        report.undecided.iter().filter(|it| is_chosen(&it.name)).collect(),
        report.conflicts.iter().filter(|it| is_chosen(&it.name)).collect(),
    ))
}

/// Accounts have nothing to show.
fn comparable<'r>(undecided: &[&'r Undecided], conflicts: &[&'r Conflict]) -> Vec<&'r str> {
    let undecided = undecided.iter().filter(|it| !it.is_account()).map(|it| &*it.name);
    undecided.chain(conflicts.iter().map(|it| &*it.name)).collect()
}

/// Prints the time and the author of both changes, and the difference. Returns the same as JSON.
async fn show(
    name: &str,
    masking: MaskArgs,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<serde_json::Value> {
    let mut sides = client.migration_difference(name).await?;
    if output.format == Format::Table {
        output.line(name)?;
        for (label, side) in [("--- muster", &sides.muster), ("+++ Nacos", &sides.nacos)] {
            let state = if side.text.is_some() { "" } else { " lacks it" };
            let time = side
                .changed_ms
                .map(|ms| format!(", last recorded change at {}Z", muster_model::utc_date_time(ms)));
            let by = if side.author.is_empty() { "" } else { " by " };
            output.line(&format!(
                "{label}{state}{}{by}{}",
                time.unwrap_or_default(),
                side.author.escape_debug()
            ))?;
        }
    }
    let [old, new] = [sides.muster.text.take(), sides.nacos.text.take()].map(Option::unwrap_or_default);
    let diff = show_diff(key_format(name, None), &old, &new, masking, output)?;
    let [muster, nacos] =
        [sides.muster, sides.nacos].map(|it| serde_json::json!({"changed_ms": it.changed_ms, "author": it.author}));
    Ok(serde_json::json!({"name": name, "muster": muster, "nacos": nacos, "diff": diff}))
}

pub(super) async fn diff(
    names: &[String],
    masking: MaskArgs,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let (report, mut all) = (client.migration_status().await?, Vec::new());
    let (undecided, conflicts) = select(&report, names)?;
    for name in comparable(&undecided, &conflicts) {
        match show(name, masking, client, output).await {
            Ok(one) => all.push(one),
            // The history may have dropped the version of an old conflict.
            Err(error) if names.is_empty() => crate::output::note(format!("cannot show {name}: {error}")),
            Err(error) => return Err(error),
        }
    }
    output.show(&all, |all, output| {
        if all.is_empty() {
            output.line("there is no difference to show")?;
        }
        Ok(())
    })
}

pub(super) async fn run(
    keep: KeptSide,
    names: &[String],
    yes: bool,
    masking: MaskArgs,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let keep = match keep {
        KeptSide::Muster => Side::Muster,
        KeptSide::Nacos => Side::Nacos,
    };
    let report = client.migration_status().await?;
    let (chosen, mut conflicts) = select(&report, names)?;
    if keep == Side::Muster && !std::mem::take(&mut conflicts).is_empty() {
        let advice = "Nacos has already won the conflicts: get a version back with `muster config rollback`, and end them with --keep nacos";
        ensure!(names.is_empty(), advice);
        note(advice);
    }
    if chosen.is_empty() && conflicts.is_empty() {
        return output.done("nothing waits for a decision");
    }
    let is_hidden = |it: &&Undecided| it.name.ends_with('/');
    ensure!(
        !chosen.iter().any(is_hidden),
        "users and roles differ, and only an administrator of muster can see and resolve that"
    );
    for name in comparable(&chosen, &conflicts).into_iter().take(SHOWN_MAX) {
        if let Err(error) = show(name, masking, client, output).await {
            note(format!("cannot show {name}: {error}"));
        }
    }
    for it in &conflicts {
        note(format!("{} will no longer be listed", it.name));
    }
    for it in &chosen {
        note(format!("{} will be {}", it.name, it.effect(keep)));
    }
    if keep == Side::Nacos && chosen.iter().any(|it| it.name.starts_with("user/") && it.in_muster) {
        note("a new password or a removal ends the logins of that user, also your own");
    }
    if !yes {
        ensure!(io::stdin().is_terminal(), "nothing is changed; add --yes to do this");
        ensure!(agrees("Continue?"), "nothing is changed");
    }
    let bar = print::progress("copying", chosen.len());
    for group in conflicts.chunks(RESOLVED_MAX) {
        client.accept_migration_conflicts(group).await?;
    }
    // Accounts come last, because they can end the login.
    for group in chosen.chunks(RESOLVED_MAX) {
        let resolved = client.resolve_migration(keep, group).await;
        resolved.context("not all are resolved; run the command again for the rest")?;
        bar.inc(group.len() as u64);
    }
    drop(bar);
    output.done(&format!(
        "resolved {}",
        counted(chosen.len() + conflicts.len(), "difference")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_selects_whole_parts_only() {
        for (given, is_chosen) in [
            ("config", true),
            ("config/public/", true),
            ("config/public/G/db", true),
            ("config/pub", false),
            ("", false),
        ] {
            assert_eq!(is_named("config/public/G/db", given), is_chosen, "{given}");
        }
        assert!(is_named("instance/public/G@@db 10.0.0.1:1", "instance/public/G@@db"));
    }
}
