//! `muster migrate resolve`.

use super::command::KeptSide;
use super::print;
use crate::output::{Output, agrees, counted, note};
use anyhow::{Context, bail, ensure};
use muster_sdk::Client;
use muster_sdk::migration::{RESOLVED_MAX, Side, Undecided};
use std::io::{self, IsTerminal};

/// Whether `given` is the name, or its first parts.
fn is_named(name: &str, given: &str) -> bool {
    let rest = name.strip_prefix(given.trim_end_matches('/'));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', ' ']))
}

pub(super) async fn run(
    keep: KeptSide,
    names: &[String],
    yes: bool,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let keep = match keep {
        KeptSide::Muster => Side::Muster,
        KeptSide::Nacos => Side::Nacos,
    };
    let report = client.migration_report().await?;
    ensure!(report.status.nacos.is_some(), print::NO_LINK);
    let is_unused = |given: &&String| !report.undecided.iter().any(|it| is_named(&it.name, given));
    if let Some(given) = names.iter().find(is_unused) {
        bail!("{given} does not wait for a decision; see `muster migrate status`");
    }
    let is_chosen = |it: &&Undecided| names.is_empty() || names.iter().any(|given| is_named(&it.name, given));
    let chosen: Vec<_> = report.undecided.iter().filter(is_chosen).collect();
    if chosen.is_empty() {
        return output.done("nothing waits for a decision");
    }
    let is_hidden = |it: &&Undecided| it.name.ends_with('/');
    ensure!(
        !chosen.iter().any(is_hidden),
        "users and roles differ, and only an administrator of muster can see and resolve that"
    );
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
    // Accounts come last, because they can end the login.
    for group in chosen.chunks(RESOLVED_MAX) {
        let resolved = client.resolve_migration(keep, group).await;
        resolved.context("not all are resolved; run the command again for the rest")?;
        bar.inc(group.len() as u64);
    }
    drop(bar);
    output.done(&format!("resolved {}", counted(chosen.len(), "difference")))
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
