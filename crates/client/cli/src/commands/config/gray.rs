//! The commands that widen, promote and end a gray version.

use super::command::{MaskArgs, NoteArgs, PromoteArgs, WaitArgs};
use super::delivery::{Outcome, finish};
use super::protect::note_verdict;
use super::target::{Target, content_of, name_of, show_diff};
use crate::Format;
use crate::output::Output;
use anyhow::{bail, ensure};
use muster_model::ErrorKind;
use muster_sdk::Error;
use muster_sdk::configs::ConfigVersion;
use serde_json::json;

const FORCE_ADVICE: &str = "--force replaces the main content by the gray version as it is";

pub(super) async fn rollout(
    target: &Target<'_>,
    percent: u8,
    note: &NoteArgs,
    waiting: WaitArgs,
    output: &mut Output,
) -> anyhow::Result<()> {
    let writer = target.client.config_writer(&note.options());
    let written = writer.set_rollout(&target.key, percent).await?;
    if note.options().propose {
        return Outcome::proposed(target, written.proposal, String::new())
            .await
            .show(output);
    }
    let sentence = format!("{percent} % of the clients of {} get the rollout", target.key);
    let outcome = Outcome::new(true, sentence, String::new()).about(Some("rollout"), String::new());
    finish(target, outcome, waiting, output).await
}

pub(super) async fn promote(
    target: &Target<'_>,
    name: Option<String>,
    arguments: &PromoteArgs,
    mut waiting: WaitArgs,
    output: &mut Output,
) -> anyhow::Result<()> {
    let Target { key, client } = target;
    let (gray, main) = choose(target, name).await?;
    let (name, masking) = (name_of(&gray), arguments.masking);
    if let Some(expected) = arguments.if_version.filter(|expected| *expected != gray.version) {
        bail!(
            "the gray version {name} of {key} has version {}, not {expected}",
            gray.version
        );
    }
    let mut options = arguments.writing.options();
    if arguments.dry_run {
        waiting.wait = false;
        let outcome = preview(target, &gray, main.as_ref(), arguments, output).await?;
        let verdict = client.config_writer(&options).promotion_needs_proposal(key, name).await;
        note_verdict(key, &options, verdict);
        return finish(target, outcome, waiting, output).await;
    }
    options.force = arguments.force;
    let main_revision = main.as_ref().map_or(0, |main| main.revision);
    let promoted = match client
        .config_writer(&options)
        .promote(key, name, gray.revision, main_revision)
        .await
    {
        Err(ref error @ Error::Refused { ref message, .. })
            if error.kind().is_some_and(ErrorKind::is_merge_obstacle) =>
        {
            show_conflict(target, &gray, content_of(main.as_ref()), masking, output).await?;
            bail!("{message}; {FORCE_ADVICE}");
        }
        promoted => promoted.map_err(|error| target.refused(error))?,
    };
    if options.propose {
        let merged = client.promotion_plan(key, name).await?.content;
        let diff = show_diff(content_of(main.as_ref()), &merged, masking, output)?;
        return Outcome::proposed(target, promoted.proposal, diff).await.show(output);
    }
    let now = client.config(key, true).await?.main;
    let diff = show_diff(content_of(main.as_ref()), content_of(now.as_ref()), masking, output)?;
    let sentence = match promoted.merged {
        true => format!("merged the gray version {name} with the newer changes of the main content of {key}"),
        false => format!("the gray version {name} is the main content of {key}"),
    };
    finish(target, Outcome::of(promoted, None, sentence, diff), waiting, output).await
}

/// Shows what a promotion would publish. Fails if the merge would.
async fn preview(
    target: &Target<'_>,
    gray: &ConfigVersion,
    main: Option<&ConfigVersion>,
    arguments: &PromoteArgs,
    output: &mut Output,
) -> anyhow::Result<Outcome> {
    let plan = target.client.promotion_plan(&target.key, name_of(gray)).await?;
    let is_current = plan.gray_revision == gray.revision && plan.main_revision == main.map_or(0, |main| main.revision);
    ensure!(is_current, "somebody else has just changed {}", target.key);
    if let Some(obstacle) = plan.obstacle.filter(|_| !arguments.force) {
        show_conflict(target, gray, content_of(main), arguments.masking, output).await?;
        bail!("nothing would be promoted, because {obstacle}; {FORCE_ADVICE}");
    }
    let diff = show_diff(content_of(main), &plan.content, arguments.masking, output)?;
    let sentence = format!(
        "dry run: nothing is published; --if-version {} promotes only this gray version",
        gray.version
    );
    Ok(Outcome::new(false, sentence, diff).with_gray_version(gray.version))
}

/// Shows what each side has changed, if the history has their base, and what `--force` would do.
async fn show_conflict(
    target: &Target<'_>,
    gray: &ConfigVersion,
    main: &str,
    masking: MaskArgs,
    output: &mut Output,
) -> anyhow::Result<()> {
    let writes = target.client.config_history(&target.key).await?.writes;
    let write = writes.iter().find(|it| it.written.version == gray.version);
    let base = match write.and_then(|it| it.base) {
        Some(number) => Some(target.version(Some(number)).await?),
        None => None,
    };
    let (gray, mut parts, mut document) = (&*gray.value.content, Vec::new(), json!({ "changed": false }));
    if let Some(ConfigVersion { version, value, .. }) = &base {
        parts.push((
            "main_diff",
            format!("the main content since version {version}:"),
            &*value.content,
            main,
        ));
        parts.push((
            "gray_diff",
            format!("the gray version since version {version}:"),
            &*value.content,
            gray,
        ));
    }
    parts.push(("force_diff", "what --force would change:".to_owned(), main, gray));
    for (field, title, old, new) in parts {
        if output.format == Format::Table {
            output.line(&title)?;
        }
        document[field] = show_diff(old, new, masking, output)?.into();
    }
    output.show(&document, |_, _| Ok(()))
}

pub(super) async fn end(
    target: &Target<'_>,
    name: Option<String>,
    note: &NoteArgs,
    waiting: WaitArgs,
    output: &mut Output,
) -> anyhow::Result<()> {
    let (gray, _) = choose(target, name).await?;
    let (name, writer) = (name_of(&gray), target.client.config_writer(&note.options()));
    let written = writer.end_gray(&target.key, name).await?;
    if note.options().propose {
        return Outcome::proposed(target, written.proposal, String::new())
            .await
            .show(output);
    }
    let sentence = format!("ended the gray version {name} of {}", target.key);
    finish(
        target,
        Outcome::new(written.changed, sentence, String::new()),
        waiting,
        output,
    )
    .await
}

/// Returns the gray version that the user means, and the main content.
async fn choose(target: &Target<'_>, name: Option<String>) -> anyhow::Result<(ConfigVersion, Option<ConfigVersion>)> {
    let served = target.client.config(&target.key, true).await?;
    let names: Vec<_> = served.grays.iter().map(name_of).collect();
    let place = match &name {
        Some(name) => names.iter().position(|it| it == name),
        None => (names.len() == 1).then_some(0),
    };
    match place {
        Some(place) => Ok((served.grays[place].clone(), served.main)),
        None if names.is_empty() => bail!("{} has no gray version", target.key),
        None => bail!("name one of the gray versions of {}: {}", target.key, names.join(", ")),
    }
}
