//! `muster config rollback`: shows who gets what, and then writes it.

use super::command::RollbackArgs;
use super::delivery::{Outcome, finish};
use super::protect::note_verdict;
use super::rollback_goal::{
    goal_of, is_last_change_rollback, may_follow_deleting_rollback, may_follow_repair_by_hand, only_ends_grays, row_of,
    undoes_only_main,
};
use super::rollback_plan::{Plan, Step};
use super::target::{Target, described, end_command};
use crate::connection::{Connection, Rank};
use crate::names::shell_word;
use crate::output::{Output, ask_or_warn, note};
use anyhow::{anyhow, ensure};
use muster_config_files::RollbackTarget;
use muster_sdk::configs::ConfigHistory;

/// In an incident, a second rollback is more often meant to finish the first than to undo it.
fn doubt_of_second_rollback(target: &Target<'_>, plan: &Plan, cluster_option: &str) -> String {
    let doubt = "the last change was a rollback, so this brings back what that has taken away";
    match plan.served.grays.iter().find_map(|it| it.gray.as_ref()) {
        Some(gray) => format!(
            "{doubt}; to end {} instead, run `{}{cluster_option}`",
            described(gray),
            end_command(&target.key, gray)
        ),
        None => format!("{doubt}; to go further back, name a version"),
    }
}

/// Returns why a person should look before the command undoes the last change.
fn doubt_of_undo(
    target: &Target<'_>,
    plan: &Plan,
    (history, arguments): (&ConfigHistory, &RollbackArgs),
    follows_rollback: bool,
    cluster_option: &str,
) -> Option<String> {
    if arguments.version.is_some() {
        return None;
    }
    if follows_rollback {
        return Some(doubt_of_second_rollback(target, plan, cluster_option));
    }
    if !arguments.writing.end_gray {
        return None;
    }
    let key = &target.key;
    if may_follow_deleting_rollback(history) {
        return Some(format!(
            "the last change has deleted {key}, and may have been a rollback; this brings back the deleted content"
        ));
    }
    may_follow_repair_by_hand(history).then(|| {
        format!(
            "the last change has published an earlier content of {key} again, and may have been a rollback; this brings back what that \
             has replaced"
        )
    })
}

/// `rolled_back` is the main version, if the last change was a rollback. That rollback can be the mistake that the user wants to undo.
fn nothing_to_end(target: &Target<'_>, rolled_back: Option<u64>, cluster_option: &str) -> String {
    let (key, name) = (&target.key, shell_word(&target.key));
    match rolled_back {
        Some(number) => format!(
            "{key} is unchanged: the last change was a rollback, and all clients get version {number}; for another version, see \
             `muster config history {name}{cluster_option}`, and run `muster config rollback {name} VERSION{cluster_option}`"
        ),
        None => format!(
            "{key} is unchanged: it has no gray release, and --end-gray undoes neither a rollback nor the end of a gray release"
        ),
    }
}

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
    mut arguments: RollbackArgs,
    connection: &Connection,
    output: &mut Output,
) -> anyhow::Result<()> {
    let Target { key, client } = target;
    let mut options = arguments.writing.options();
    options.delete = arguments.delete;
    let served = client.config(key, true).await?;
    let history = client.config_history(key).await?;
    let follows_rollback = arguments.version.is_none() && is_last_change_rollback(target).await?;
    let keeps_main = only_ends_grays(&arguments, &history, follows_rollback);
    let had_grays = !served.grays.is_empty();
    if keeps_main {
        // From the history, which the write checks. `served` can be from before a colleague's rollback.
        let mut rows = history.writes.iter().map(row_of);
        let Some(main) = rows.find(|row| row.is_current && row.gray.is_none()) else {
            ensure!(
                !had_grays,
                "{key} has no main content; `muster config end` ends its gray releases"
            );
            return Outcome::new(false, nothing_to_end(target, None, ""), String::new()).show(output);
        };
        arguments.version = Some(main.number);
    }
    let goal = goal_of(&arguments, &history).map_err(|error| anyhow!("{key} {error}"))?;
    let mut number = match goal {
        RollbackTarget::Version(number) | RollbackTarget::VersionToAll(number) => Some(number),
        _ => None,
    };
    let mut plan = Plan::new(target, served, &history, goal, options.end_gray).await?;
    // The content before the deletion is the present one, so only a deletion would undo anything.
    if arguments.version.is_none() && number.is_some() && plan.changes_nothing() {
        ensure!(
            !arguments.waiting.keep_gray && follows_rollback,
            "nothing is undone, because {key} had the same content before its deletion; `muster config rollback {} --delete` \
             deletes it again",
            shell_word(&key)
        );
        (number, options.delete) = (None, true);
        plan = Plan::new(
            target,
            plan.served,
            &history,
            RollbackTarget::LastChange,
            options.end_gray,
        )
        .await?;
    }
    // A protection allows this undo, and would refuse the bare number.
    options.keep_gray = undoes_only_main(&arguments, &history) && arguments.version.is_none() && number.is_some();
    let deletes = plan.main_step().is_some_and(|step| step.to.is_none());
    ensure!(
        deletes || !arguments.delete,
        "nothing is changed: the last change has not created {} again; `muster config delete` deletes it",
        target.key
    );
    let (sentences, diff) = plan.show(&arguments, output)?;
    let cluster_option = cluster_option(connection);
    let doubt = doubt_of_undo(target, &plan, (&history, &arguments), follows_rollback, &cluster_option);
    let mut waiting = arguments.waiting;
    let writer = client.config_writer(&options);
    if let Some(doubt) = doubt {
        match arguments.dry_run || options.propose {
            true => note(doubt),
            false => ask_or_warn(doubt)?,
        }
    }
    if arguments.dry_run {
        note_verdict(
            key,
            &options,
            writer.undo_needs_proposal(key, number, arguments.to_all).await,
        );
        if !plan.kept_by.is_empty() {
            note("with --end-gray, no client would keep what is rolled back");
        }
        waiting.wait = false;
        let outcome = Outcome::new(false, "dry run: nothing is published".to_owned(), diff);
        return finish(target, outcome.with_plan(sentences), waiting, output).await;
    }
    if options.propose {
        let proposed = writer.undo(key, number, arguments.to_all, plan.newest).await;
        let proposal = proposed.map_err(|error| target.refused(error))?.proposal;
        return Outcome::proposed(target, proposal, diff)
            .await
            .with_plan(sentences)
            .show(output);
    }
    let written = writer.undo(key, number, arguments.to_all, plan.newest).await;
    let written = written.map_err(|error| target.refused(error))?;
    let published = plan.steps.iter().find(|step| step.to.is_some());
    let sentence = match (published.and_then(|step| step.to.as_ref()), written.changed) {
        _ if keeps_main && had_grays => format!("ended the gray releases of {key}"),
        _ if keeps_main => nothing_to_end(target, number.filter(|_| follows_rollback), &cluster_option),
        (Some(to), true) => format!("published version {} of {key} again", to.version),
        (Some(to), false) => format!("{key} is equal to version {} already", to.version),
        (None, _) => format!("undid the last change of {key}"),
    };
    let mut outcome = Outcome::new(written.changed, sentence, diff).with_plan(sentences);
    plan.note_smaller_share(target, &cluster_option);
    let remainder = plan.remainder(target, &cluster_option, waiting.keep_gray);
    let is_about_one = number.is_some() || plan.steps.len() == 1 || remainder.is_some();
    outcome = outcome.leaving(remainder);
    // The clients of the other gray versions never had the change that an undo takes back.
    waiting.keep_gray |= number.is_none();
    if let Some(Step { gray, to: Some(to), .. }) = published.filter(|_| is_about_one) {
        let staying = plan
            .served
            .grays
            .iter()
            .filter(|it| gray.is_none() && !plan.changes(it));
        let staying = staying.filter_map(|it| it.gray.clone()).collect();
        outcome = outcome.about(gray.as_deref(), to.md5.clone()).overridden_by(staying);
    }
    finish(target, outcome, waiting, output).await
}
