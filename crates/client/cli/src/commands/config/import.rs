//! `muster config import` and `clone`: the servers check all configurations, and only then the first one is written.

use super::command::{ImportArgs, Policy};
use super::delivery::note_grays_at;
use super::import_plan::{Plan, Preview, Safeguards, is_refused};
use super::proposal::proposed_sentence;
use super::target::{content_of, show_diff};
use crate::Format;
use crate::output::{Output, note};
use anyhow::{Context, bail, ensure};
use muster_config_files::{Bundle, CONTENT_BYTES_MAX, Item, Namespace, Skipped, check_syntax};
use muster_model::{ConfigKey, ErrorKind, NamePolicy, NamespaceId};
use muster_sdk::configs::{GrayRelease, ImportEffect, ImportPolicy, ImportReport, ImportStep};
use muster_sdk::{Client, ConfigWriter};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

const FUTILE: &str = "nothing is overwritten, because only the cluster has changed; `muster config export` brings its changes into \
                      the folder, and --revert goes back to the files";

/// Checks the syntax of the contents that were read from `source`.
pub(super) fn check(bundle: &Bundle, source: &Path, no_check: bool) -> anyhow::Result<()> {
    let mut is_valid = true;
    for item in bundle.items.iter().filter(|_| !no_check) {
        // The plan refuses it, and the check would need many times its size.
        if item.draft.content.len() > CONTENT_BYTES_MAX {
            continue;
        }
        let format = item.draft.format.as_deref().unwrap_or_default();
        if let Err(error) = check_syntax(format, &item.draft.content) {
            note(format!("{}/{} is not valid {format}: {error}", item.group, item.id));
            is_valid = false;
        }
    }
    // People edit folders. Exports and dumps contain what applications use already.
    ensure!(
        is_valid || !source.is_dir(),
        "nothing is imported (--no-check imports it anyway)"
    );
    Ok(())
}

pub(super) async fn run(
    mut bundle: Bundle,
    safeguards: Safeguards,
    options: ImportArgs,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    if bundle.has_relaxed_names() {
        let limits = client.config_limits().await?;
        bundle.skip_refused_names(NamePolicy {
            is_relaxed: limits.relaxed_names,
        });
    }
    for path in &bundle.garbled {
        note(format!(
            "{path} seems to have lost characters, and lacks the MD5 of its row; dump again with --default-character-set=utf8mb4"
        ));
    }
    if let Some(first) = bundle.with_stale_md5.first() {
        let count = bundle.with_stale_md5.len();
        note(format!(
            "contents that lack the MD5 of their row, as after an edit with SQL: {count}, such as {first}"
        ));
    }
    for it in &bundle.skipped {
        note(format!("left out {}: {}", it.name, it.reason));
    }
    ensure!(
        !bundle.items.is_empty() || bundle.skipped.is_empty() || safeguards.preview.is_some(),
        "nothing can be imported"
    );
    let policy = match options.policy {
        Policy::Abort => ImportPolicy::Abort,
        Policy::Skip => ImportPolicy::Skip,
        Policy::Overwrite | Policy::AddKeys => ImportPolicy::Overwrite,
    };
    let mut items = bundle.items;
    if let Some(folder) = safeguards.folder.as_ref().filter(|folder| !folder.reverts) {
        folder.restore_line_endings(&mut items, client).await;
    }
    let mut writing = options.writing.options();
    let namespaces = namespaces_to_create(bundle.namespaces, writing.propose, client).await?;
    writing.exceed_history = options.exceed_history;
    let folder = safeguards.folder.as_ref();
    if let Some(folder) = folder.filter(|it| items.iter().any(|item| it.covers(&item.key(&NamespaceId::public())))) {
        writing.note = folder.marked(&writing.note);
    }
    let writer = client.config_writer(&writing);
    let mut plan = Plan::new(&items, policy, &safeguards, &writer, client).await?;
    let fits = check_history(plan.report.history_bytes, options.exceed_history, client).await;
    let ends_grays = options.writing.end_gray && !plan.report.grays.is_empty();
    let elsewhere = match &safeguards.only_namespace {
        Some(named) => replaced_outside(named, &items, &plan.report, ends_grays),
        None => BTreeSet::new(),
    };
    let is_futile = match folder {
        Some(folder) => plan.is_futile(folder, options.writing.end_gray, client).await,
        None => false,
    };
    let is_accepted = fits.is_ok() && !is_futile && elsewhere.is_empty() && !plan.report.steps.iter().any(is_refused);
    let is_sent = is_accepted && !options.dry_run;
    let is_proposed = is_sent && writing.propose;
    let is_written = is_sent && !writing.propose;
    if is_proposed {
        plan.propose(ends_grays, &writer)
            .await
            .context("cannot propose the import")?;
    }
    if is_written {
        write(&namespaces, &mut plan, ends_grays, &writer, client).await?;
    }
    if let Some(folder) = safeguards.folder.filter(|_| !options.dry_run) {
        folder.keep_receipts(&items, client).await;
    }
    let context_option = safeguards
        .to_context
        .as_ref()
        .map(|name| format!(" --context {name}"))
        .unwrap_or_default();
    note_imported_grays(&plan.report.grays, ends_grays, is_written, &context_option);
    let outcome = Outcome {
        items: &items,
        namespaces: &namespaces,
        left_out: &bundle.skipped,
        preview: safeguards.preview.as_ref(),
        report: &plan.report,
        context_option: &context_option,
        is_accepted,
        is_written,
        is_proposed,
    };
    outcome.print(&options, client, output).await?;
    if options.dry_run && !namespaces.is_empty() {
        note_right_to_create_namespaces(client).await;
    }
    ensure!(
        elsewhere.is_empty(),
        "the source would also replace configurations in other namespaces: {}; add --all-namespaces to replace them",
        Vec::from_iter(elsewhere).join(", ")
    );
    fits?;
    explain_refusals(&plan.report.steps, policy)?;
    match (is_futile, options.dry_run) {
        (false, _) => {}
        // Whoever restores from an export must not believe that it has worked.
        (true, false) => bail!(FUTILE),
        // Scripts rely on the success of this dry run.
        (true, true) => note(format!("without --dry-run, the import fails: {FUTILE}")),
    }
    Ok(())
}

async fn write(
    namespaces: &[Namespace],
    plan: &mut Plan<'_>,
    ends_grays: bool,
    writer: &ConfigWriter<'_>,
    client: &Client,
) -> anyhow::Result<()> {
    for it in namespaces {
        let saved = client.save_namespace(it.id.as_str(), &it.name, &it.description).await;
        saved.with_context(|| format!("cannot create the namespace {}", it.id))?;
    }
    let steps = &plan.report.steps;
    if count(steps, ImportEffect::Create) + count(steps, ImportEffect::Update) == 0 && !ends_grays {
        return Ok(());
    }
    plan.write(writer)
        .await
        .context("the import is incomplete; run it again to continue")
}

/// What an import has done, or would do.
struct Outcome<'a> {
    items: &'a [Item],
    /// Only the new ones.
    namespaces: &'a [Namespace],
    left_out: &'a [Skipped],
    preview: Option<&'a Preview>,
    report: &'a ImportReport,
    /// The end of an advised command.
    context_option: &'a str,
    is_accepted: bool,
    is_written: bool,
    is_proposed: bool,
}

impl Outcome<'_> {
    async fn print(&self, options: &ImportArgs, client: &Client, output: &mut Output) -> anyhow::Result<()> {
        let ImportReport { steps, grays, .. } = self.report;
        let namespaces: Vec<_> = self.namespaces.iter().map(|it| it.id.as_str()).collect();
        if output.format == Format::Json {
            let left_out: Vec<_> = self
                .left_out
                .iter()
                .map(|it| json!({ "name": it.name, "reason": it.reason.text }))
                .collect();
            let mut answer = json!({
                "written": self.is_written, "namespaces": namespaces, "steps": steps, "left_out": left_out, "grays": grays,
            });
            if let Some(preview) = self.preview {
                answer["files"] = preview.files.clone();
            }
            if options.dry_run {
                answer["would_fail"] = json!(!self.is_accepted);
            }
            if self.is_proposed {
                answer["proposal"] = json!(self.report.proposal);
            }
            return output.json(&answer);
        }
        for id in namespaces {
            output.line(&format!("create    namespace {id}"))?;
        }
        print_steps(self.items, steps, options, client, output).await?;
        let summary = summary(steps, self.preview, self.is_written);
        output.line(&match self.left_out.len() {
            0 => summary,
            left_out => format!("{summary}, {left_out} left out"),
        })?;
        if self.is_proposed {
            let id = self.report.proposal.as_deref();
            output.line(&proposed_sentence(client, id, self.context_option).await)?;
        }
        Ok(())
    }
}

fn explain_refusals(steps: &[ImportStep], policy: ImportPolicy) -> anyhow::Result<()> {
    match (
        count(steps, ImportEffect::Invalid),
        count(steps, ImportEffect::Conflict),
    ) {
        (0, 0) => Ok(()),
        (0, conflicts) if policy == ImportPolicy::Overwrite => bail!(
            "configurations that have changed on both sides: {conflicts}; --dry-run shows the differences; merge them into each file, \
             publish it with `muster config set NAME FILE`, and import again (--revert publishes all files as they are)"
        ),
        (0, conflicts) => {
            bail!(
                "configurations that exist and differ: {conflicts}; choose --policy overwrite or --policy skip, or --policy add-keys for only the new keys"
            )
        }
        (1, _) => bail!("1 configuration is refused"),
        (invalid, _) => bail!("{invalid} configurations are refused"),
    }
}

/// Returns the other namespaces in which the import replaces something.
fn replaced_outside(named: &NamespaceId, items: &[Item], plan: &ImportReport, ends_grays: bool) -> BTreeSet<String> {
    let mut others = BTreeSet::new();
    for (item, step) in items.iter().zip(&plan.steps) {
        let namespace = item.key(&NamespaceId::public()).namespace;
        let ends_gray = ends_grays && plan.grays.contains_key(&step.key);
        if namespace != *named && (step.effect == ImportEffect::Update || ends_gray) {
            others.insert(namespace.to_string());
        }
    }
    others
}

/// Checks the plan of a whole import. The store checks each request, and would refuse only the one that exceeds the history.
pub(crate) async fn check_history(bytes: u64, may_exceed: bool, client: &Client) -> anyhow::Result<()> {
    ensure!(
        may_exceed || bytes <= client.config_limits().await?.history_room,
        ErrorKind::HistoryExceeded.with(format!(
            "this would replace {bytes} bytes, more than the history keeps (config_store.history_bytes_max); \
         export them first, and add --exceed-history"
        ))
    );
    Ok(())
}

/// Says for each gray version that it is ended, or that its clients do not get the import.
pub(crate) fn note_imported_grays(
    grays: &BTreeMap<String, Vec<GrayRelease>>,
    ends_them: bool,
    is_written: bool,
    context_option: &str,
) {
    let verb = if is_written { "ended" } else { "would end" };
    for (name, grays) in grays {
        match (ends_them, ConfigKey::from_name(name)) {
            (false, Some(key)) => note_grays_at(&key, grays, context_option),
            _ => grays
                .iter()
                .for_each(|gray| note(format!("{verb} the gray version {} of {name}", gray.name))),
        }
    }
}

/// A proposal changes nothing before its approval, and has only configurations.
async fn namespaces_to_create(
    named: Vec<Namespace>,
    proposes: bool,
    client: &Client,
) -> anyhow::Result<Vec<Namespace>> {
    let missing = lacking(named, client).await?;
    if !proposes {
        return Ok(missing);
    }
    for it in missing {
        note(format!(
            "the proposal leaves out the name and the description of the namespace {}",
            it.id
        ));
    }
    Ok(Vec::new())
}

/// The plan of the servers covers only configurations, and a user cannot list their own permissions.
async fn note_right_to_create_namespaces(client: &Client) {
    if has_limited_rights(client).await {
        note(
            "without --dry-run, the import fails unless you may create namespaces, which needs the permission 'cluster' w",
        );
    }
}

async fn has_limited_rights(client: &Client) -> bool {
    let identity = client.identity().await;
    identity.is_ok_and(|it| it.access_mode == "enforced" && !it.is_admin)
}

/// Returns the namespaces that the import has to create.
async fn lacking(mut namespaces: Vec<Namespace>, client: &Client) -> anyhow::Result<Vec<Namespace>> {
    if !namespaces.is_empty() {
        let rows = client.namespaces().await?;
        namespaces.retain(|it| {
            !rows
                .iter()
                .any(|row| row.id == it.id.as_str() && row.description.is_some())
        });
    }
    // An export also lists the namespaces that are only in use. A pipeline must be able to import it without the right to create them.
    if !namespaces.is_empty() && has_limited_rights(client).await {
        let in_use = client.namespace_summaries().await.unwrap_or_default();
        namespaces.retain(|it| {
            let is_shown_alike = in_use.iter().any(|row| row.id == it.id.as_str() && row.name == it.name);
            !is_shown_alike || !it.description.is_empty()
        });
    }
    Ok(namespaces)
}

/// Prints what is not unchanged. A dry run also shows the differences.
async fn print_steps(
    items: &[Item],
    steps: &[ImportStep],
    options: &ImportArgs,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    for (item, step) in items
        .iter()
        .zip(steps)
        .filter(|(_, it)| it.effect != ImportEffect::Unchanged)
    {
        let is_in_preview = options.policy == Policy::AddKeys && !is_refused(step);
        if is_in_preview {
            continue;
        }
        let effect = format!("{:?}", step.effect).to_lowercase();
        let reason = step.reason.as_ref().map(|it| format!(": {it}")).unwrap_or_default();
        output.line(&format!("{effect:9} {}{reason}", step.key))?;
        if options.dry_run && matches!(step.effect, ImportEffect::Update | ImportEffect::Conflict) {
            let key = item.key(&NamespaceId::public());
            let present = client.config(&key, false).await?.main;
            show_diff(
                content_of(present.as_ref()),
                &item.draft.content,
                options.masking,
                output,
            )?;
        }
    }
    Ok(())
}

fn summary(steps: &[ImportStep], preview: Option<&Preview>, is_written: bool) -> String {
    use ImportEffect::{Create, Skip, Unchanged, Update};
    let [create, update, unchanged, skip] = [Create, Update, Unchanged, Skip].map(|effect| count(steps, effect));
    let unchanged = unchanged + preview.map_or(0, |it| it.unchanged);
    let skip = skip + preview.map_or(0, |it| it.skipped);
    match is_written {
        true => format!("{create} created, {update} updated, {unchanged} unchanged, {skip} skipped"),
        false => {
            format!("nothing is written: {create} to create, {update} to update, {unchanged} unchanged, {skip} to skip")
        }
    }
}

fn count(steps: &[ImportStep], effect: ImportEffect) -> usize {
    steps.iter().filter(|step| step.effect == effect).count()
}
