//! Plans a change, and applies it. The command line makes all its doubtful writes this way.

use super::extract::{parse_body, parse_key};
use super::options::{NewContent, Note};
use super::reads::{release_of, version_of};
use super::writes::{check_before_parsing, expect_of, gray_of, policy_of, promotion_of, rollback_target};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use bytes::Bytes;
use muster_admin_model::configs::BATCH_MAX;
use muster_admin_model::plans::{
    self, ChangePlan, ImportedItem, PlanCaution, PlanEffect, PlanRequest, PlanStep, VersionChange,
};
use muster_config::{Effect, FolderFile, Import, Intent, Plan, RollbackChange, Step, Store, WriteOptions};
use muster_http::budget::Work;
use muster_http::extract::{Caller, Params};
use muster_http::failure::Failure;
use muster_model::{ConfigKey, Consent, NamespaceId, Resource};
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

const SHAPE: &str = r#"{"intent": {"publish": {"key": "public/G/a.yml", "value": {"content": "a: 1"}}}}"#;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct PlanOptions {
    /// replace or delete more than the history keeps
    exceed_history: bool,
    /// let an import replace configurations outside its only_namespace
    all_namespaces: bool,
    /// import although the source has configurations that could not be read
    skip_unreadable: bool,
    /// promote a gray version as it is if it cannot be merged
    force: bool,
    /// the sum of history_bytes of the earlier requests of this import
    history_bytes_used: u64,
    /// the id of the exported folder that an import comes from
    folder: String,
    /// the time of that folder's commit in Git, in seconds since 1970
    committed: u64,
    /// the newest revision in that folder's `.baseline`, unless its plan skips a file
    exported: u64,
}

/// What a request does with its intent.
struct Request<'a> {
    store: &'a Store,
    caller: &'a Caller,
    /// `None` if it only plans.
    planned: Option<&'a [u64]>,
}

pub(crate) async fn change<const PROPOSES: bool, const APPLIES: bool>(
    State(admin): State<Arc<Admin>>,
    mut caller: Caller,
    Params(note): Params<Note>,
    NewContent(options): NewContent,
    Params(more): Params<PlanOptions>,
    body: Bytes,
) -> Result<Json<ChangePlan>, Failure> {
    check_before_parsing::<PROPOSES>(&admin, &caller, Resource::AnyConfig(None))?;
    let PlanRequest { intent, planned } = parse_body(&body, SHAPE)?;
    let keeps_grays = options.consents.contains(&Consent::KeepGray);
    let options = WriteOptions {
        forces_promotion: more.force,
        history_bytes_used: more.history_bytes_used,
        folder: more.folder,
        committed: more.committed,
        exported: more.exported,
        ..options
    };
    let options = options
        .accepting(Consent::ExceedHistory, more.exceed_history)
        .accepting(Consent::AllNamespaces, more.all_namespaces)
        .accepting(Consent::SkipUnreadable, more.skip_unreadable);
    let store = note.store::<PROPOSES>(&admin, &mut caller, options).await?;
    // A rollback must not wait behind an import.
    let _turn = match &intent {
        plans::Intent::Import { .. } => Some(admin.server.budget.turn_in_time(&caller, Work::Transfer).await?),
        plans::Intent::Publish { .. } | plans::Intent::Promote { .. } => {
            Some(admin.server.budget.turn_in_time(&caller, Work::Edit).await?)
        }
        plans::Intent::Rollback { .. } | plans::Intent::Delete { .. } => None,
    };
    let request = Request {
        store: &store,
        caller: &caller,
        planned: APPLIES.then_some(&planned),
    };
    let mut answer = answer_of(&store, request.carry_out(intent, keeps_grays).await?);
    answer.proposal = store.submit(&caller).await?;
    Ok(Json(answer))
}

impl Request<'_> {
    async fn carry_out(&self, intent: plans::Intent, keeps_grays: bool) -> Result<Plan, Failure> {
        match intent {
            plans::Intent::Publish {
                key,
                value,
                gray,
                revision,
            } => {
                let key = &key_of(&key)?;
                let gray = gray.map(|it| gray_of(self.store, key, &it.rule, &it.expression, Some(it.name)));
                let gray = gray.transpose()?;
                let intent = Intent::Publish {
                    key,
                    draft: &(*value).into(),
                    gray: gray.as_ref(),
                    expect: expect_of(revision),
                };
                self.run(&intent, 1).await
            }
            plans::Intent::Import {
                items,
                policy,
                only_namespace,
                unreadable,
            } => {
                let only_namespace = only_namespace.as_deref().map(NamespaceId::parse).transpose();
                let only_namespace = only_namespace.map_err(Refusal::from)?;
                let (revisions, files) = (Vec::from_iter(items.iter().map(|it| it.revision)), files_of(&items)?);
                let parse = |it: ImportedItem| Ok((key_of(&it.key)?, it.value.into()));
                let items = items.into_iter().map(parse).collect::<Result<Vec<_>, Refusal>>()?;
                let import = Import {
                    revisions: &revisions,
                    files: &files,
                    only_namespace: only_namespace.as_ref(),
                    unreadable,
                    ..Import::of(&items, policy_of(policy))
                };
                self.run(&Intent::Import(import), items.len()).await
            }
            plans::Intent::Rollback {
                key,
                version,
                to_all,
                delete,
            } => {
                let target = rollback_target(version, to_all, delete, keeps_grays && version.is_none())?;
                self.run(&Intent::Rollback(&key_of(&key)?, target), 1).await
            }
            plans::Intent::Promote { key, gray } => self.run(&Intent::Promote(&key_of(&key)?, &gray), 1).await,
            plans::Intent::Delete { keys } => {
                let keys = keys.iter().map(|it| key_of(it)).collect::<Result<Vec<_>, _>>()?;
                self.run(&Intent::Delete(&keys), keys.len()).await
            }
        }
    }

    /// `count` is the number of configurations in the intent.
    async fn run(&self, intent: &Intent<'_>, count: usize) -> Result<Plan, Failure> {
        if count > BATCH_MAX {
            return Err(Refusal::Text(format!("one request changes at most {BATCH_MAX} configurations")).into());
        }
        match self.planned {
            None => Ok(self.store.plan(self.caller, intent).await?),
            Some(planned) if planned.is_empty() || planned.len() == count => {
                Ok(self.store.apply(self.caller, intent, planned).await?)
            }
            Some(_) => Err(Refusal::Text("planned needs one number for each step of the plan".to_owned()).into()),
        }
    }
}

fn key_of(name: &str) -> Result<ConfigKey, Refusal> {
    match name.splitn(3, '/').collect::<Vec<_>>()[..] {
        [namespace, group, id] => parse_key(namespace, group, id),
        _ => Err(Refusal::Text("a key is NAMESPACE/GROUP/ID".to_owned())),
    }
}

fn files_of(items: &[ImportedItem]) -> Result<Vec<FolderFile>, Refusal> {
    let files = items.iter().filter_map(|item| item.file).map(|file| FolderFile {
        exported: file.exported,
        is_edited: file.is_edited,
    });
    let files: Vec<_> = files.collect();
    match files.is_empty() || files.len() == items.len() {
        true => Ok(files),
        false => Err(Refusal::Text("all items need the field file, or none".to_owned())),
    }
}

fn answer_of(store: &Store, plan: Plan) -> ChangePlan {
    let mut answer = ChangePlan::default();
    for (key, caution) in plan.cautions.iter().filter(|(_, caution)| !store.accepts(caution)) {
        answer.cautions.extend(caution.consent().map(|consent| PlanCaution {
            key: key.as_ref().map(ConfigKey::to_string),
            text: caution.to_string(),
            parameter: consent.parameter().to_owned(),
        }));
    }
    if let (Some(rollback), [step]) = (&plan.rollback, &*plan.steps) {
        answer.rollback = rollback.steps.iter().map(|it| change_of(&step.key, it)).collect();
    }
    answer.promotion = plan.promotion.map(promotion_of);
    (answer.history_bytes, answer.written) = (plan.history_bytes, plan.is_written);
    answer.steps = plan.steps.into_iter().map(step_of).collect();
    answer
}

fn change_of(key: &ConfigKey, change: &RollbackChange) -> VersionChange {
    let named = change.to.as_ref().or(change.from.as_ref()).filter(|_| change.is_gray);
    VersionChange {
        gray: named.and_then(|it| Some(it.gray.as_ref()?.name.clone())),
        from: change.from.as_ref().map(|it| version_of(key, it, true)),
        to: change.to.as_ref().map(|it| version_of(key, it, true)),
    }
}

fn step_of(step: Step) -> PlanStep {
    let (effect, reason) = match step.effect {
        Effect::Create => (PlanEffect::Create, None),
        Effect::Update => (PlanEffect::Update, None),
        Effect::Delete => (PlanEffect::Delete, None),
        Effect::Unchanged => (PlanEffect::Unchanged, None),
        Effect::Skip => (PlanEffect::Skip, None),
        Effect::Outdated(reason) => (PlanEffect::Outdated, Some(reason.to_string())),
        Effect::Conflict => (PlanEffect::Conflict, None),
        Effect::Invalid(reason) => (PlanEffect::Invalid, Some(reason.text)),
    };
    PlanStep {
        key: step.key.to_string(),
        effect,
        reason,
        revision: step.revision,
        newest: step.newest,
        overridden_by: step.overridden_by.iter().map(release_of).collect(),
    }
}
