//! `muster migrate plan` and `muster migrate start`.

use super::command::SourceArgs;
use super::print;
use crate::output::{self, Output, counted};
use crate::password;
use anyhow::{bail, ensure};
use muster_model::ErrorKind;
use muster_sdk::Client;
use muster_sdk::migration::{Agreement, MissingKind, NacosLink, NacosSource};
use muster_sdk::sentences;
use std::io::{self, IsTerminal};
use std::time::Duration;

const ASK_EVERY: Duration = Duration::from_millis(500);
/// The answers in a row without progress after which the command stops waiting.
const STALLED_MAX: usize = 120;
/// The differences that are no failure of the link.
const WAIT_FOR_A_PERSON: [ErrorKind; 2] = [ErrorKind::Undecided, ErrorKind::NacosCacheStale];

pub(super) fn password_of(user: &str) -> anyhow::Result<String> {
    password::read(&format!("Password of {user} at Nacos"))
}

fn source(given: SourceArgs, keep_minutes: Option<u32>) -> anyhow::Result<NacosSource> {
    let (from, prefix) = crate::address::source(&given.from, given.from_prefix, given.user.is_some())?;
    Ok(NacosSource {
        password: given.user.as_deref().map(password_of).transpose()?,
        from,
        user: given.user,
        prefix,
        keep_minutes,
    })
}

pub(super) async fn plan(given: SourceArgs, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    let plain_grpc = given.plain_grpc;
    let plan = client.migration_plan(&source(given, None)?, plain_grpc).await?;
    output.show(&plan, print::plan)?;
    ensure!(
        plan.obstacles.is_empty(),
        "the link cannot start: {}",
        plan.obstacles.join("; ")
    );
    Ok(())
}

pub(super) async fn start(
    given: SourceArgs,
    keep_minutes: Option<u32>,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let plain_grpc = given.plain_grpc;
    let (source, mut shown) = (source(given, keep_minutes)?, Vec::new());
    if io::stdin().is_terminal() {
        let plan = client.migration_plan(&source, plain_grpc).await?;
        if plan.obstacles.is_empty() && plan.changes_data() {
            shown = plan.notes;
            shown.iter().for_each(output::note);
            ensure!(output::agrees("Continue?"), "nothing is changed");
        }
    }
    let plan = client.start_migration(&source, plain_grpc).await?;
    plan.notes
        .iter()
        .filter(|note| !shown.contains(note))
        .for_each(output::note);
    let link = copied(client).await?;
    // The operator knows what the plan has named, and `status` keeps naming what waits for a person.
    let rows = link.services.iter().map(|it| (&it.name, &it.note, it.state));
    let mut rows = rows.chain(link.configs.iter().map(|it| (&it.name, &it.note, it.state)));
    let failure = rows.find_map(|(name, note, state)| {
        let subject = format!(" {name}: ");
        let note = note.as_ref()?;
        let is_known = plan.notes.iter().any(|it| it.contains(&subject))
            || WAIT_FOR_A_PERSON.iter().any(|kind| sentences::mentions(note, *kind));
        (state == Agreement::Differs && !is_known).then_some((name, note))
    });
    if let Some((name, why)) = failure.filter(|_| lacks_data(&link)) {
        bail!("the link exists and keeps trying, but has not copied {name}: {why}; see `muster migrate status`");
    }
    output.show(&link, |link, output| {
        print::differences(link, false, output)?;
        let (version, services, configs) = (&link.version, link.services.len(), link.configs.len());
        Ok(output.line(&format!(
            "linked with Nacos {version}: {}, {}",
            counted(services, "service"),
            counted(configs, "configuration")
        ))?)
    })
}

/// A configuration with a stale cache at Nacos counts as missing, but is copied.
fn lacks_data(link: &NacosLink) -> bool {
    let notes = link.configs.iter().filter_map(|it| it.note.as_ref());
    let stale = notes
        .filter(|note| sentences::mentions(note, ErrorKind::NacosCacheStale))
        .count();
    link.missing.iter().any(|it| match it.kind {
        MissingKind::Services => true,
        MissingKind::Configs => it.count > stale,
        _ => false,
    })
}

/// Waits until the link has compared everything once. It gives up only when the link makes no progress.
async fn copied(client: &Client) -> anyhow::Result<NacosLink> {
    let bar = print::progress("copying", 0);
    let mut polls_without_progress = 0;
    let mut last_error = None;
    while polls_without_progress < STALLED_MAX {
        polls_without_progress += 1;
        match client.migration_status().await.map(|report| report.status.nacos) {
            Ok(Some(link)) if has_read_all(&link) => {
                if !may_still_copy(&link) || polls_without_progress > STALLED_MAX / 4 {
                    return Ok(link);
                }
            }
            Ok(Some(link)) => {
                let read = states(&link).filter(|state| *state != Agreement::Unread).count() as u64;
                if read > bar.position() {
                    polls_without_progress = 0;
                }
                bar.set_length(states(&link).count() as u64);
                bar.set_position(read);
                last_error = link.error;
            }
            // The member that reads Nacos may not know the link yet.
            Ok(None) => {}
            Err(error) => last_error = Some(error.to_string()),
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
    let reason = last_error.map(|error| format!(": {error}")).unwrap_or_default();
    bail!("the link exists and keeps trying, but has not copied everything{reason}")
}

fn states(link: &NacosLink) -> impl Iterator<Item = Agreement> {
    let services = link.services.iter().map(|it| it.state);
    services.chain(link.configs.iter().map(|it| it.state))
}

fn has_read_all(link: &NacosLink) -> bool {
    link.error.is_none() && link.missing.iter().all(|it| it.kind != MissingKind::Unread)
}

/// For some seconds, a copy that has failed looks like one that is on its way.
fn may_still_copy(link: &NacosLink) -> bool {
    lacks_data(link) && states(link).any(|state| state == Agreement::Copying)
}
