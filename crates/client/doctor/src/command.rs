//! The command: it collects the facts, lets the rules judge them, and prints the verdict.

use crate::data_survey;
use crate::facts::{Facts, FailureKind, Survey};
use crate::finding::Verdict;
use crate::rules::{Goal, is_unsettled, judge};
use crate::survey::Surveyor;
use crate::timing::Time;
use anyhow::bail;
use muster_admin_model::details::Obstacle;
use muster_cli::{Connection, Format, Stdout};
use muster_resolver::Resolver;
use muster_runtime::Clock;
use std::io::Write;

/// Examines the cluster of `connection`. Returns within 10 s of the beginning of `time`.
///
/// # Errors
/// An option or the login is wrong.
pub async fn examine(connection: &Connection, goal: &Goal, time: Time) -> anyhow::Result<Verdict> {
    let time = time.with_room_for_two_looks();
    let mut surveyor = Surveyor::begin(connection, time).await?;
    let first = surveyor.look(time.end_of_look(&Survey::default())).await;
    // Every command explains such a mistake in the same way.
    if is_mistake_of_caller(&first) {
        time.run(connection.client()?.cluster_status()).await.transpose()?;
    }

    let routes = surveyor.routes.clone();
    let settling = async {
        let mut survey = first.clone();
        while (surveyor.follow_members(&survey) || is_unsettled(&survey, goal)) && time.next_look().await {
            survey = surveyor.look(time.end_of_look(&survey)).await;
        }
        survey
    };
    let (survey, mut data) = tokio::join!(settling, data_survey::collect(connection, &first, &routes, goal, time));
    // A fault that has ended since may have disturbed these questions, or have left no member to ask.
    let was_disturbed = !data.unexamined.is_empty() || first.ready_members() != survey.ready_members();
    if was_disturbed && time.has_a_second_left() {
        data = data_survey::collect(connection, &survey, &surveyor.routes, goal, time).await;
    }

    let now_ms = Clock::system().wall_ms();
    let mut verdict = judge(&Facts { now_ms, survey, data }, goal);
    if let Some(trouble) = Resolver::shared().troubles().iter().find(|it| it.address.is_some()) {
        let note = format!("on the machine of this command, {}", trouble.cause);
        verdict.notes.push(note);
    }
    Ok(verdict)
}

/// Whether no address leads to a node, because of a wrong login, port, path or authority, or because none runs on this machine.
fn is_mistake_of_caller(survey: &Survey) -> bool {
    survey
        .addresses
        .iter()
        .all(|given| match given.told.as_ref().map_err(|failure| failure.kind) {
            Err(FailureKind::Denied | FailureKind::Unexpected | FailureKind::Unreported) => true,
            Err(FailureKind::Silent(Obstacle::Refused)) => given.address.starts_with("127.0.0.1:"),
            _ => false,
        })
}

/// Prints a line for each problem, and then the notes.
///
/// # Errors
/// There are problems.
pub fn print(verdict: &Verdict, format: Format) -> anyhow::Result<()> {
    let Verdict { problems, notes } = verdict;
    let mut output = Stdout;
    if format == Format::Json {
        writeln!(output, "{}", serde_json::to_string_pretty(problems)?)?;
    } else {
        let listed = problems.iter().map(|problem| format!("- {problem}"));
        let all_clear = problems.is_empty().then(|| "no problem found".to_owned());
        for line in listed.chain(all_clear).chain(notes.iter().cloned()) {
            writeln!(output, "{line}")?;
        }
    }
    match problems.len() {
        0 => Ok(()),
        1 => bail!("1 problem found"),
        count => bail!("{count} problems found"),
    }
}
