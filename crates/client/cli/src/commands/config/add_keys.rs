//! `--policy add-keys`: works out the new content of each target, shows it, and asks. An import then writes these contents.

use super::command::ImportArgs;
use super::environments::{Configurations, Stored, complete};
use super::import::{self, Preview, Safeguards};
use super::key_plan::{Effect, FilePlan, Planner};
use super::lists::note_ignored_grays;
use super::pairing;
use crate::Format;
use crate::names::shell_word;
use crate::output::{Output, agrees, counted, note};
use crate::progress::Progress;
use anyhow::{bail, ensure};
use muster_config_files::{Bundle, Item, Neighbours, Side};
use muster_model::NamespaceId;
use muster_sdk::Client;
use serde_json::json;
use std::collections::BTreeSet;
use std::io::{self, IsTerminal};

pub(super) async fn run(
    mut bundle: Bundle,
    mut safeguards: Safeguards,
    mut options: ImportArgs,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let is_left = |name: &str| options.keys.leave.iter().any(|it| it.covers(name));
    bundle.skipped.retain(|skipped| !is_left(&skipped.name));
    ensure!(
        !bundle.items.is_empty() || bundle.skipped.is_empty(),
        "nothing can be imported"
    );
    let mut plans = plan(std::mem::take(&mut bundle.items), &options, output.hides_values, client).await?;
    let count = |effect| plans.iter().filter(|plan| plan.effect == effect).count();
    let refused = count(Effect::Refused);
    let mut preview = Preview {
        unchanged: count(Effect::Unchanged),
        skipped: count(Effect::Skip),
        ..Preview::default()
    };
    let cautions = cautions(&plans);
    plans.retain(|plan| plan.effect != Effect::Unchanged);
    match output.format {
        Format::Table => plans.iter().try_for_each(|plan| print(plan, output))?,
        Format::Json if refused > 0 => output.json(&json!({ "written": false, "files": plans }))?,
        Format::Json => preview.files = json!(plans),
    }
    // Below the differences, so that they stand right above the question.
    cautions.into_iter().for_each(note);
    ensure!(
        refused == 0,
        "nothing is written, because of {}",
        counted(refused, "refused file")
    );

    for plan in plans {
        if let Some((item, revision)) = plan.write {
            preview.revisions.insert(plan.name, revision);
            bundle.items.push(item);
        }
    }
    // The consent is for the files, so only their namespaces are created.
    let filled: BTreeSet<_> = bundle.items.iter().map(namespace_of).collect();
    bundle.namespaces.retain(|it| filled.contains(&it.id));
    // A proposal replaces nothing, and its reviewer sees the same difference.
    let writes = !options.dry_run && !options.writing.options().propose;
    let needs_consent = writes && !options.keys.yes && !bundle.items.is_empty();
    let can_ask = output.format == Format::Table && io::stdin().is_terminal();
    if needs_consent && can_ask && !agrees(&format!("Write {}?", counted(bundle.items.len(), "configuration"))) {
        bail!("nothing is written");
    }
    let lacks_consent = needs_consent && !can_ask;
    options.dry_run |= lacks_consent;
    safeguards.preview = Some(preview);
    // The mark of a folder says that a version equals its file. After this import, they still differ.
    (safeguards.folder, safeguards.keeps_changes_of_others) = (String::new(), false);
    import::run(bundle, safeguards, options, client, output).await?;
    ensure!(!lacks_consent, "add --yes to write this");
    Ok(())
}

fn cautions(plans: &[FilePlan]) -> Vec<String> {
    let mut lines = Vec::new();
    for plan in plans {
        lines.extend(plan.cautions.iter().map(|it| format!("caution: {}: {it}", plan.name)));
    }
    lines
}

fn namespace_of(item: &Item) -> NamespaceId {
    item.key(&NamespaceId::public()).namespace
}

async fn plan(
    items: Vec<Item>,
    options: &ImportArgs,
    hides_values: bool,
    client: &Client,
) -> anyhow::Result<Vec<FilePlan>> {
    let keys: Vec<_> = items.iter().map(|item| item.key(&NamespaceId::public())).collect();
    let mut targets = Configurations::new();
    complete(&mut targets, keys.clone(), client).await?;
    let profiles = options.profiles.parse()?;
    let names = keys.iter().cloned().collect();
    let present = pairing::names_beside(&names, profiles.as_ref(), client).await;
    let neighbours = Neighbours::new(&present, profiles.as_ref());
    let beside = keys.iter().flat_map(|key| neighbours.of(key));
    complete(&mut targets, beside.map(|(_, key)| key).collect(), client).await?;
    let mut hints = pairing::hints(&names, &present, profiles.as_ref());

    let mut planner = Planner::new(options, profiles.as_ref(), &targets, &neighbours, hides_values);
    let mut progress = Progress::new("compared", items.len());
    let mut plans = Vec::new();
    for (key, item) in keys.into_iter().zip(items) {
        let target = &targets[&key];
        if let Stored::Present(main) = target {
            note_ignored_grays(Side::Target, &key, &main.grays);
        }
        let hint = hints.remove(&key);
        let mut plan = planner.plan(key, item.draft);
        plan.cautions.extend(hint);
        plans.push(plan);
        progress.advance();
    }
    if let Some((pattern, key)) = planner.missed_key() {
        let word = shell_word(key);
        bail!(
            "nothing is written, because --leave {pattern} matches no key, and {key} would be copied; use --leave {word} or --take {word}"
        );
    }
    for pattern in planner.unused_patterns() {
        let text = &pattern.text;
        if let Some(namespace) = pattern.namespace() {
            ensure!(
                targets.keys().any(|key| key.namespace.as_str() == namespace),
                "nothing is written, because {text} does not begin with a namespace of the target"
            );
        }
        // No error, because a script with --remove runs again after the key is gone.
        note(format!("no key matches {text}; the keys below a name are NAME.*"));
    }
    Ok(plans)
}

fn print(plan: &FilePlan, output: &mut Output) -> io::Result<()> {
    let effect = format!("{:?}", plan.effect).to_lowercase();
    let reason = plan.reason.as_ref().map(|it| format!(": {it}")).unwrap_or_default();
    output.line(&format!("{effect:9} {}{reason}", plan.name))?;
    // In a masked difference, a replaced password is easily overlooked.
    for (verb, keys) in [("replaces", &plan.replaced), ("removes", &plan.removed)] {
        if !keys.is_empty() {
            output.line(&format!("  {verb} {}", keys.join(", ")))?;
        }
    }
    output.text(&plan.diff)
}
