//! The commands that widen, promote and end a gray version.

use super::command::{MaskArgs, NoteArgs, PromoteArgs, WaitArgs};
use super::delivery::{Outcome, finish};
use super::planner::Planner;
use super::target::{Target, content_of, name_of, show_diff};
use crate::Format;
use crate::output::Output;
use anyhow::{Context, bail, ensure};
use muster_config_files::md5_of;
use muster_model::Consent;
use muster_sdk::ConfigWriteOptions;
use muster_sdk::configs::ConfigVersion;
use muster_sdk::plans::Intent;
use serde_json::json;

const FORCE_ADVICE: &str = "--force replaces the main content by the gray version as it is; to keep both changes, first publish the \
     merged content as the gray version";

pub(super) async fn rollout(
    target: &Target<'_>,
    percent: u8,
    options: &ConfigWriteOptions,
    waiting: WaitArgs,
    output: &mut Output,
) -> anyhow::Result<()> {
    let writer = target.client.config_writer(options);
    let written = writer.set_rollout(&target.key, percent).await?;
    if options.propose {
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
    let mut planner = Planner {
        client,
        options: arguments.checks.added_to(arguments.writing.options()),
        is_dry_run: arguments.dry_run,
    };
    planner.options.force = arguments.force;
    planner
        .options
        .consents
        .extend(waiting.keep_gray.then_some(Consent::KeepGray));
    let intent = Intent::Promote {
        key: key.to_string(),
        gray: name.to_owned(),
    };
    let plan = planner.plan(&intent).await?;
    let promotion = plan.promotion.as_ref().context("the plan lacks the promotion")?;
    let revisions = (gray.revision, main.as_ref().map_or(0, |main| main.revision));
    ensure!(
        (promotion.gray_revision, promotion.main_revision) == revisions,
        "somebody else has just changed {key}"
    );
    let main = content_of(main.as_ref());
    if let Some(obstacle) = promotion.obstacle.as_ref().filter(|_| !arguments.force) {
        show_conflict(target, &gray, main, masking, output).await?;
        bail!("nothing is promoted, because {obstacle}; {FORCE_ADVICE}");
    }
    let diff = show_diff(
        target.key_format(Some(&gray)),
        main,
        &promotion.content,
        masking,
        output,
    )?;
    let Some(done) = planner.carry_out(&intent, &plan).await? else {
        waiting.wait = false;
        let number = gray.version;
        let sentence = format!("dry run: nothing is published; --if-version {number} promotes only this gray version");
        let outcome = Outcome::new(false, sentence, diff).with_gray_version(number);
        return finish(target, outcome, waiting, output).await;
    };
    if planner.options.propose {
        return Outcome::proposed(target, done.proposal, diff).await.show(output);
    }
    let sentence = match promotion.merged {
        true => format!("merged the gray version {name} with the newer changes of the main content of {key}"),
        false => format!("the gray version {name} is the main content of {key}"),
    };
    let staying = done.steps.into_iter().flat_map(|step| step.overridden_by);
    let outcome = Outcome::new(done.written, sentence, diff).about(None, md5_of(&promotion.content));
    let outcome = outcome.overridden_by(staying.filter(|_| !planner.options.end_gray).collect());
    finish(target, outcome, waiting, output).await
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
    let format = target.key_format(Some(gray));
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
        document[field] = show_diff(format, old, new, masking, output)?.into();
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
    let served = target.client.config(&target.key).await?;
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
