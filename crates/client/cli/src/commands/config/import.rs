//! `muster config import` and `clone`: shows the plan of the servers, and has it written.

use super::batches::{Import, ImportPlan};
use super::command::{ImportArgs, Policy};
use super::exported_folder::file_of;
use super::planner::Planner;
use super::proposal::proposed_sentence;
use super::target::{content_of, described, end_command, key_format, show_diff};
use crate::Format;
use crate::output::{Output, note};
use anyhow::{Context, bail, ensure};
use muster_config_files::{Baseline, Bundle, Item, Namespace, Skipped};
use muster_model::{ConfigKey, Consent, NamePolicy, NamespaceId};
use muster_sdk::Client;
use muster_sdk::configs::ImportPolicy;
use muster_sdk::plans::{ImportedItem, PlanEffect, PlanStep};
use serde_json::json;
use std::collections::BTreeMap;

/// What an import knows about its source.
#[derive(Default)]
pub(super) struct Safeguards {
    /// The namespace that the user has named.
    pub(super) only_namespace: Option<NamespaceId>,
    /// For a folder, unless its user reverts.
    pub(super) keeps_changes_of_others: bool,
    pub(super) is_of_other_cluster: bool,
    pub(super) baseline: Option<Baseline>,
    /// The id of the folder, or nothing.
    pub(super) folder: String,
    /// The time of its commit in Git, or 0.
    pub(super) committed: u64,
    pub(super) preview: Option<Preview>,
    /// Advised commands name it, or they would go to the cluster of the source.
    pub(super) to_context: Option<String>,
}

/// What `--policy add-keys` has shown. Its items are made from the contents of their targets, and must replace only these.
#[derive(Default)]
pub(super) struct Preview {
    /// For the key of each item. 0 if the target did not exist.
    pub(super) revisions: BTreeMap<String, u64>,
    /// The configurations that have no item.
    pub(super) unchanged: usize,
    pub(super) skipped: usize,
    /// The differences, if the output is JSON.
    pub(super) files: serde_json::Value,
}

pub(super) async fn run(
    mut bundle: Bundle,
    safeguards: Safeguards,
    options: ImportArgs,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let limits = client.config_limits().await?;
    bundle.skip_refused_names(NamePolicy {
        is_relaxed: limits.relaxed_names,
    });
    note_source(&bundle);
    ensure!(
        !bundle.items.is_empty() || bundle.skipped.is_empty() || safeguards.preview.is_some(),
        "nothing can be imported"
    );
    let import = Import {
        unreadable: bundle.unreadable(),
        items: Vec::from_iter(
            bundle
                .items
                .into_iter()
                .map(|it| safeguards.item_of(it, limits.cluster.as_deref())),
        ),
        policy: match options.policy {
            Policy::Abort => ImportPolicy::Abort,
            Policy::Skip => ImportPolicy::Skip,
            Policy::Overwrite | Policy::AddKeys => ImportPolicy::Overwrite,
        },
        only_namespace: safeguards.only_namespace.clone(),
    };
    let mut planner = planner_of(&options, &safeguards, client);
    let namespaces = namespaces_to_create(bundle.namespaces, planner.options.propose, client).await?;
    let plan = import.plan(&mut planner).await?;
    let verdict = explain_refusals(&plan, options.policy, &safeguards).and_then(|()| planner.settle(&plan.cautions));
    let is_sent = verdict.is_ok() && !options.dry_run;
    let (mut proposal, outdated) = (None, plan.count(PlanEffect::Outdated));
    if is_sent {
        let revisions = import.items.iter().filter_map(|it| it.file.as_ref()?.exported);
        let is_whole = outdated + plan.count(PlanEffect::Skip) == 0;
        planner.options.exported = revisions.max().filter(|_| is_whole).unwrap_or(0);
        for it in &namespaces {
            let saved = client.save_namespace(it.id.as_str(), &it.name, &it.description).await;
            saved.with_context(|| format!("cannot create the namespace {}", it.id))?;
        }
        proposal = import.apply(&plan, &planner).await?;
    }
    let context_option = safeguards.to_context.as_ref().map(|name| format!(" --context {name}"));
    let outcome = Outcome {
        items: &import.items,
        namespaces: &namespaces,
        left_out: &bundle.skipped,
        preview: safeguards.preview.as_ref(),
        plan: &plan,
        context_option: context_option.as_deref().unwrap_or_default(),
        fails: verdict.is_err() || outdated > 0,
        is_written: is_sent && !planner.options.propose,
        proposal: (is_sent && planner.options.propose).then_some(proposal),
    };
    note_imported_grays(
        &plan.steps,
        planner.options.end_gray,
        outcome.is_written,
        outcome.context_option,
    );
    outcome.print(&options, client, output).await?;
    if options.dry_run && !namespaces.is_empty() {
        note_right_to_create_namespaces(client).await;
    }
    verdict?;
    ensure!(
        outdated == 0 || options.policy != Policy::Abort,
        "files that are skipped, because their configurations were deleted after the export: {outdated}; --policy skip creates them again"
    );
    ensure!(
        outdated == 0,
        "files that are skipped, because the cluster has newer changes: {outdated}; the `muster config export` that has made the \
         folder brings these changes into it (after a deletion, remove the file), and --revert replaces them. The job of an old commit \
         needs neither"
    );
    Ok(())
}

impl Safeguards {
    fn item_of(&self, item: Item, cluster: Option<&str>) -> ImportedItem {
        let key = item.key(&NamespaceId::public()).to_string();
        ImportedItem {
            revision: self.preview.as_ref().and_then(|it| it.revisions.get(&key)).copied(),
            file: self
                .keeps_changes_of_others
                .then(|| file_of(&item, self.baseline.as_ref(), cluster)),
            value: item.draft.into(),
            key,
        }
    }
}

fn planner_of<'c>(arguments: &ImportArgs, safeguards: &Safeguards, client: &'c Client) -> Planner<'c> {
    let mut options = arguments.checks.added_to(arguments.writing.options());
    options
        .consents
        .extend(arguments.exceed_history.then_some(Consent::ExceedHistory));
    options
        .consents
        .extend(arguments.skip_unreadable.then_some(Consent::SkipUnreadable));
    options
        .consents
        .extend(arguments.keep_gray.then_some(Consent::KeepGray));
    options.folder.clone_from(&safeguards.folder);
    options.committed = safeguards.committed;
    Planner {
        client,
        options,
        is_dry_run: arguments.dry_run,
    }
}

fn note_source(bundle: &Bundle) {
    if let Some(first) = bundle.with_stale_md5.first() {
        let count = bundle.with_stale_md5.len();
        note(format!(
            "contents that lack the MD5 of their row, as after an edit with SQL: {count}, such as {first}"
        ));
    }
    for it in &bundle.skipped {
        note(format!("left out {}: {}", it.name, it.reason));
    }
}

/// What an import has done, or would do.
struct Outcome<'a> {
    items: &'a [ImportedItem],
    /// Only the new ones.
    namespaces: &'a [Namespace],
    left_out: &'a [Skipped],
    preview: Option<&'a Preview>,
    plan: &'a ImportPlan,
    /// The end of an advised command.
    context_option: &'a str,
    fails: bool,
    is_written: bool,
    /// `Some` if it is proposed, with the id unless nothing would change.
    proposal: Option<Option<String>>,
}

impl Outcome<'_> {
    async fn print(&self, options: &ImportArgs, client: &Client, output: &mut Output) -> anyhow::Result<()> {
        if output.format == Format::Json {
            return output.json(&self.document(options));
        }
        for it in self.namespaces {
            output.line(&format!("create    namespace {}", it.id))?;
        }
        for (item, step) in self.items.iter().zip(&self.plan.steps) {
            let is_in_preview = self.preview.is_some() && !step.effect.refuses();
            if step.effect != PlanEffect::Unchanged && !is_in_preview {
                print_step(item, step, options, client, output).await?;
            }
        }
        output.line(&self.summary())?;
        if let Some(id) = &self.proposal {
            output.line(&proposed_sentence(client, id.as_deref(), self.context_option).await)?;
        }
        Ok(())
    }

    fn document(&self, options: &ImportArgs) -> serde_json::Value {
        let step = |it: &PlanStep| {
            let (effect, reason) = words_of(it, options.policy);
            json!({ "key": it.key, "effect": effect, "reason": reason })
        };
        let with_grays = self.plan.steps.iter().filter(|it| !it.overridden_by.is_empty());
        let mut answer = json!({
            "written": self.is_written,
            "namespaces": Vec::from_iter(self.namespaces.iter().map(|it| it.id.as_str())),
            "steps": Vec::from_iter(self.plan.steps.iter().map(step)),
            "cautions": self.plan.cautions,
            "left_out": Vec::from_iter(self.left_out.iter().map(|it| json!({ "name": it.name, "reason": it.reason.text }))),
            "grays": BTreeMap::from_iter(with_grays.map(|it| (&it.key, &it.overridden_by))),
        });
        if let Some(preview) = self.preview {
            answer["files"] = preview.files.clone();
        }
        if options.dry_run {
            answer["would_fail"] = json!(self.fails);
        }
        if let Some(id) = &self.proposal {
            answer["proposal"] = json!(id);
        }
        answer
    }

    fn summary(&self) -> String {
        use PlanEffect::{Create, Outdated, Skip, Unchanged, Update};
        let [create, update, unchanged, skip, outdated] =
            [Create, Update, Unchanged, Skip, Outdated].map(|it| self.plan.count(it));
        let unchanged = unchanged + self.preview.map_or(0, |it| it.unchanged);
        let skip = skip + outdated + self.preview.map_or(0, |it| it.skipped);
        let counts = match self.is_written {
            true => format!("{create} created, {update} updated, {unchanged} unchanged, {skip} skipped"),
            false => format!(
                "nothing is written: {create} to create, {update} to update, {unchanged} unchanged, {skip} to skip"
            ),
        };
        match self.left_out.len() {
            0 => counts,
            left_out => format!("{counts}, {left_out} left out"),
        }
    }
}

/// The effect of a step, and its reason.
fn words_of(step: &PlanStep, policy: Policy) -> (&'static str, Option<&str>) {
    match step.effect {
        PlanEffect::Create => ("create", None),
        PlanEffect::Update | PlanEffect::Delete => ("update", None),
        PlanEffect::Unchanged => ("unchanged", None),
        PlanEffect::Skip | PlanEffect::Outdated => ("skip", step.reason.as_deref()),
        PlanEffect::Conflict if policy == Policy::Overwrite => (
            "conflict",
            Some("the file differs, and the cluster has a version that is not from this folder and login"),
        ),
        PlanEffect::Conflict => ("conflict", None),
        PlanEffect::Invalid => ("invalid", step.reason.as_deref()),
    }
}

/// A dry run also shows the difference.
async fn print_step(
    item: &ImportedItem,
    step: &PlanStep,
    options: &ImportArgs,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let (effect, reason) = words_of(step, options.policy);
    let reason = reason.map(|it| format!(": {it}")).unwrap_or_default();
    output.line(&format!("{effect:9} {}{reason}", step.key))?;
    let is_compared = options.dry_run && matches!(step.effect, PlanEffect::Update | PlanEffect::Conflict);
    if let Some(key) = ConfigKey::from_name(&step.key).filter(|_| is_compared) {
        let (present, format) = (
            client.config(&key).await?.main,
            key_format(&step.key, item.value.format.as_deref()),
        );
        show_diff(
            format,
            content_of(present.as_ref()),
            &item.value.content,
            options.masking,
            output,
        )?;
    }
    Ok(())
}

fn explain_refusals(plan: &ImportPlan, policy: Policy, safeguards: &Safeguards) -> anyhow::Result<()> {
    match (
        plan.count(PlanEffect::Invalid),
        plan.count(PlanEffect::Conflict),
        policy,
    ) {
        (0, 0, _) => Ok(()),
        (0, _, Policy::AddKeys) => bail!("nothing is written; somebody else has changed a target since the preview"),
        (0, conflicts, Policy::Overwrite) if safeguards.is_of_other_cluster => bail!(
            "the folder is an export of another cluster, and would replace configurations of this one: {conflicts}; if this cluster \
             has replaced that one, export again; otherwise --policy add-keys brings only the new keys, and --revert replaces the contents"
        ),
        (0, conflicts, Policy::Overwrite) => bail!(
            "configurations that others have changed: {conflicts}; commit your edits, repeat the `muster config export` that \
             has made the folder with --overwrite, merge both, and import again; --revert replaces their changes"
        ),
        (0, conflicts, Policy::Abort | Policy::Skip) => bail!(
            "configurations that exist and differ: {conflicts}; choose --policy overwrite or --policy skip, or --policy add-keys for only the new keys"
        ),
        (1, ..) => bail!("1 configuration is refused"),
        (invalid, ..) => bail!("{invalid} configurations are refused"),
    }
}

/// Says for each gray version that it is ended, or that its clients do not get a change. `--end-gray` is no advice here, because it also
/// ends the gray versions of the unchanged configurations.
pub(crate) fn note_imported_grays(steps: &[PlanStep], ends_them: bool, is_written: bool, context_option: &str) {
    let verb = if is_written { "ended" } else { "would end" };
    for step in steps.iter().filter(|step| ends_them || step.effect.writes()) {
        for gray in &step.overridden_by {
            note(match ConfigKey::from_name(&step.key).filter(|_| !ends_them) {
                Some(key) => format!(
                    "the clients of the gray version {} do not get {key}; `{}{context_option}` ends it",
                    described(gray),
                    end_command(&key, gray)
                ),
                None => format!("{verb} the gray version {} of {}", gray.name, step.key),
            });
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
