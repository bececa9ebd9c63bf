//! `muster config rollback`: shows who gets what, and then has it written.

use super::command::RollbackArgs;
use super::delivery::{Outcome, finish};
use super::planner::Planner;
use super::rollback_plan::Plan;
use super::target::Target;
use crate::connection::{Connection, Rank};
use crate::names::shell_word;
use crate::output::Output;
use anyhow::{bail, ensure};
use muster_model::{Consent, ErrorKind};
use muster_sdk::Error;
use muster_sdk::plans::{Intent, VersionChange};

/// The option with which an advised command reaches the same cluster.
fn cluster_option(connection: &Connection) -> String {
    match (connection.sources.cluster.rank, connection.context()) {
        (Rank::Typed | Rank::Variable, Some(name)) => format!(" --context {}", shell_word(&name)),
        (Rank::Typed, None) => format!(" --server {}", shell_word(&connection.server.join(","))),
        _ => String::new(),
    }
}

pub(super) async fn run(
    target: &Target<'_>,
    arguments: RollbackArgs,
    connection: &Connection,
    output: &mut Output,
) -> anyhow::Result<()> {
    let Target { key, client } = target;
    let (name, cluster_option, mut waiting) = (shell_word(key), cluster_option(connection), arguments.waiting);
    let end_option = if arguments.writing.options().end_gray {
        " --end-gray"
    } else {
        ""
    };
    let by_number = format!(
        "see `muster config history {name}{cluster_option}`, and run `muster config rollback {name} VERSION{end_option}{cluster_option}`"
    );
    let mut planner = Planner {
        client,
        options: arguments.writing.options(),
        is_dry_run: arguments.dry_run,
    };
    planner
        .options
        .consents
        .extend(waiting.keep_gray.then_some(Consent::KeepGray));
    let intent = Intent::Rollback {
        key: key.to_string(),
        version: arguments.version,
        to_all: arguments.to_all,
        delete: arguments.delete,
    };
    let planned = match planner.plan(&intent).await {
        Err(error) => match error.downcast_ref() {
            Some(refusal @ Error::Refused { message, .. }) if refusal.kind() == Some(ErrorKind::VersionNeeded) => {
                bail!("nothing is changed: {message}: {by_number}")
            }
            _ => return Err(error),
        },
        Ok(planned) => planned,
    };
    let plan = Plan {
        steps: &planned.rollback,
        served: client.config(key).await?,
    };
    ensure!(
        !arguments.delete || plan.main_step().is_some_and(|step| step.to.is_none()),
        "nothing is changed: the last change has not created {key} again; `muster config delete` deletes it"
    );
    let (sentences, diff) = plan.show(target, &arguments, output)?;
    let Some(done) = planner.carry_out(&intent, &planned).await? else {
        waiting.wait = false;
        let outcome = Outcome::new(false, "dry run: nothing is published".to_owned(), diff);
        return finish(target, outcome.with_plan(sentences), waiting, output).await;
    };
    if planner.options.propose {
        let outcome = Outcome::proposed(target, done.proposal, diff).await;
        return outcome.with_plan(sentences).show(output);
    }
    let published = plan.steps.iter().find(|step| step.to.is_some());
    let sentence = match (published.and_then(|step| step.to.as_ref()), done.written) {
        (Some(to), true) => format!("published version {} of {key} again", to.version),
        (Some(to), false) => format!("{key} is equal to version {} already", to.version),
        (None, false) => format!(
            "{key} is unchanged: the last change was a rollback or the end of a gray release, and all clients get {}; for another \
             version, {by_number}",
            plan.served
                .main
                .as_ref()
                .map_or("nothing".to_owned(), |it| format!("version {}", it.version))
        ),
        (None, true) if planner.options.end_gray && !arguments.delete => format!("ended the gray releases of {key}"),
        (None, true) => format!("undid the last change of {key}"),
    };
    let mut outcome = Outcome::new(done.written, sentence, diff).with_plan(sentences);
    plan.note_smaller_share(target, &cluster_option);
    // The clients of the other gray versions never had the change that an undo takes back.
    waiting.keep_gray |= arguments.version.is_none();
    if let Some(VersionChange { gray, to: Some(to), .. }) =
        published.filter(|_| plan.steps.len() == 1 || arguments.version.is_some())
    {
        let staying = done.steps.into_iter().flat_map(|step| step.overridden_by).collect();
        outcome = outcome.about(gray.as_deref(), to.md5.clone()).overridden_by(staying);
    }
    finish(target, outcome, waiting, output).await
}
