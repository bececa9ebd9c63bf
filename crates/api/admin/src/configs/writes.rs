//! Publishing, rollback, gray releases and imports. Each handler has a second route, on which it `PROPOSES` its write.

use super::extract::{Key, parse_body, parse_key};
use super::options::{NewContent, Note, Overrule, Publishing, is_previous_release};
use super::reads::{Number, release_of};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use bytes::Bytes;
use hyper::header::HeaderMap;
use muster_admin_model::approval::ProtectionVerdict;
use muster_admin_model::configs::{
    BATCH_MAX, ConfigOutcome, ConfigPublication, ConfigValue, ImportEffect, ImportPolicy, ImportReport, ImportStep,
    PromotionPlan,
};
use muster_config::{
    Effect, Expect, Gray, Import, Intent, Policy, Promotion, Publication, ROLLOUT, RollbackTarget, Rule, Step, Store,
    WriteMode, WriteOptions,
};
use muster_http::extract::{Caller, Params};
use muster_http::failure::Failure;
use muster_model::{ConfigKey, Consent, Resource};
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

type ChangeResponse = Result<Json<ConfigOutcome>, Failure>;

async fn changed(store: &Store, caller: &Caller, changed: bool) -> ChangeResponse {
    let mut response = ConfigOutcome::default();
    response.changed = changed;
    response.proposal = store.submit(caller).await?;
    Ok(Json(response))
}

type PublishResponse = Result<Json<ConfigPublication>, Failure>;

async fn published(store: &Store, caller: &Caller, publication: Publication) -> PublishResponse {
    let mut response = ConfigPublication::default();
    (response.changed, response.merged) = (publication.changed, publication.is_merged);
    response.overridden_by = publication.overridden_by.iter().map(release_of).collect();
    response.md5 = publication.md5;
    response.proposal = store.submit(caller).await?;
    Ok(Json(response))
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Condition {
    /// write only if the version that is replaced has this revision; 0 if there must be none
    revision: Option<u64>,
}

pub(super) fn expect_of(revision: Option<u64>) -> Expect {
    match revision {
        None => Expect::Any,
        Some(0) => Expect::Absent,
        Some(revision) => Expect::Revision(revision),
    }
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Audience {
    /// for a gray version: beta, tag, labels or share
    rule: Option<String>,
    /// addresses, a tag, conditions such as zone=a,b&&env=test, or a percentage
    expression: Option<String>,
    /// the name of a version for labels; labels if absent
    gray_name: Option<String>,
}

impl Audience {
    fn gray(self, store: &Store, key: &ConfigKey) -> Result<Option<Gray>, Failure> {
        match (self.rule, self.expression, self.gray_name) {
            (Some(rule), Some(expression), name) => gray_of(store, key, &rule, &expression, name).map(Some),
            (None, None, None) => Ok(None),
            _ => Err(Refusal::Text("a gray version needs rule and expression".to_owned()).into()),
        }
    }
}

/// Only a version for labels takes its `name` from the caller.
pub(super) fn gray_of(
    store: &Store,
    key: &ConfigKey,
    rule: &str,
    expression: &str,
    name: Option<String>,
) -> Result<Gray, Failure> {
    Ok(match Rule::parse(rule, expression)? {
        Rule::Addresses(_) => Gray::beta(expression)?,
        Rule::Tag(tag) => Gray::tag(&tag)?,
        Rule::Share(percent) => Gray::rollout(percent),
        labels @ Rule::Labels(_) => {
            let name = name.unwrap_or_else(|| rule.to_owned());
            Gray {
                priority: store.priority_of(key, &name).unwrap_or(0),
                name,
                rule: labels,
            }
        }
    })
}

/// Keeps callers without any permission from having a large body parsed.
pub(super) fn check_before_parsing<const PROPOSES: bool>(
    admin: &Admin,
    caller: &Caller,
    resource: Resource<'_>,
) -> Result<(), Failure> {
    if PROPOSES {
        admin.naming.check_read(caller, resource)?;
    } else {
        admin.naming.check_write(caller, resource)?;
    }
    Ok(())
}

#[allow(clippy::too_many_arguments, reason = "each is an extractor")]
pub(crate) async fn publish<const PROPOSES: bool>(
    State(admin): State<Arc<Admin>>,
    mut caller: Caller,
    Key(key): Key,
    Params(condition): Params<Condition>,
    Params(audience): Params<Audience>,
    Params(note): Params<Note>,
    NewContent(options): NewContent,
    body: Bytes,
) -> PublishResponse {
    check_before_parsing::<PROPOSES>(&admin, &caller, Resource::Anything)?;
    let draft = parse_body::<ConfigValue>(&body, r#"{"content": "a: 1", "format": "yaml"}"#)?.into();
    let store = note.store::<PROPOSES>(&admin, &mut caller, options).await?;
    let (context, expect) = (&caller, expect_of(condition.revision));
    let publication = match audience.gray(&store, &key)? {
        Some(gray) => store.publish_gray(context, &key, &gray, &draft, expect).await?,
        None => store.publish(context, &key, &draft, expect).await?,
    };
    published(&store, &caller, publication).await
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Removal {
    /// delete although the history cannot keep it beside what was deleted in the last 24 hours
    exceed_history: bool,
}

pub(crate) async fn remove<const PROPOSES: bool>(
    State(admin): State<Arc<Admin>>,
    mut caller: Caller,
    Key(key): Key,
    Params(removal): Params<Removal>,
    Params(note): Params<Note>,
    headers: HeaderMap,
) -> ChangeResponse {
    // That command line has no such option.
    let may_exceed = removal.exceed_history || is_previous_release(&headers);
    let options = WriteOptions::default().accepting(Consent::ExceedHistory, may_exceed);
    let store = note.store::<PROPOSES>(&admin, &mut caller, options).await?;
    let has_existed = store.remove_if(&caller, &key, Expect::Any).await?;
    changed(&store, &caller, has_existed).await
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Hidden {
    /// publish although a gray version with a share of 100 % hides the content from all clients
    keep_gray: bool,
}

#[allow(clippy::too_many_arguments, reason = "each is an extractor")]
pub(crate) async fn rollback<const PROPOSES: bool>(
    State(admin): State<Arc<Admin>>,
    mut caller: Caller,
    Key(key): Key,
    Params(Number { version }): Params<Number>,
    Params(condition): Params<Condition>,
    Params(note): Params<Note>,
    Params(publishing): Params<Publishing>,
    Params(hidden): Params<Hidden>,
) -> PublishResponse {
    let options = publishing.options().accepting(Consent::KeepGray, hidden.keep_gray);
    let store = note.store::<PROPOSES>(&admin, &mut caller, options).await?;
    let publication = store
        .rollback(
            &caller,
            &key,
            RollbackTarget::Version(version),
            expect_of(condition.revision),
            None,
        )
        .await?;
    published(&store, &caller, publication).await
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Undo {
    /// publish this version again instead, for the clients that had it
    version: Option<u64>,
    /// make that version the main content, although only the clients of a gray version had it
    to_all: bool,
    /// write only if this is the highest number in the history
    newest: Option<u64>,
    /// delete the main content if the last change has created it; otherwise the content before its deletion comes back
    delete: bool,
    /// undo the last change of the main content, and leave the gray versions; version is ignored then
    keep_gray: bool,
}

impl Undo {
    fn target(&self) -> Result<RollbackTarget, Refusal> {
        rollback_target(self.version, self.to_all, self.delete, self.keep_gray)
    }
}

pub(super) fn rollback_target(
    version: Option<u64>,
    to_all: bool,
    delete: bool,
    is_only_main: bool,
) -> Result<RollbackTarget, Refusal> {
    match (version, to_all) {
        (_, true) if is_only_main => Err(Refusal::Text("keepGray and toAll exclude each other".to_owned())),
        _ if is_only_main => Ok(RollbackTarget::PreviousMain),
        (None, false) if delete => Ok(RollbackTarget::LastChange),
        (None, false) => Ok(RollbackTarget::LastChangeWithoutDeletion),
        (None, true) => Err(Refusal::Required("version")),
        (Some(number), false) => Ok(RollbackTarget::Version(number)),
        (Some(number), true) => Ok(RollbackTarget::VersionToAll(number)),
    }
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Promoted {
    /// ask about the promotion of this gray version, and not about an undo
    gray_name: Option<String>,
}

pub(crate) async fn verdict(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Key(key): Key,
    Params(undo): Params<Undo>,
    Params(promoted): Params<Promoted>,
) -> Result<Json<ProtectionVerdict>, Failure> {
    // It only collects, and is never submitted.
    let store = admin.configs.with_options(WriteOptions {
        mode: WriteMode::Propose,
        consents: Consent::ALL.into(),
        forces_promotion: true,
        ..WriteOptions::default()
    })?;
    store.check_write(&caller, &key)?;
    if store.needs_proposal(&caller, &key) {
        match promoted.gray_name {
            Some(name) => store.promote(&caller, &key, &name).await?,
            None => {
                let target = undo.target()?;
                store.rollback(&caller, &key, target, Expect::Any, undo.newest).await?
            }
        };
    }
    let mut verdict = ProtectionVerdict::default();
    verdict.needs_proposal = store.collected_needs_reviewer();
    Ok(Json(verdict))
}

pub(crate) async fn undo<const PROPOSES: bool>(
    State(admin): State<Arc<Admin>>,
    mut caller: Caller,
    Key(key): Key,
    Params(undo): Params<Undo>,
    Params(note): Params<Note>,
    Params(publishing): Params<Publishing>,
    headers: HeaderMap,
) -> PublishResponse {
    let keeps_gray = undo.keep_gray || is_previous_release(&headers);
    let options = publishing.options().accepting(Consent::KeepGray, keeps_gray);
    let store = note.store::<PROPOSES>(&admin, &mut caller, options).await?;
    store.check_write(&caller, &key)?;
    let target = undo.target()?;
    let publication = store.rollback(&caller, &key, target, Expect::Any, undo.newest).await?;
    published(&store, &caller, publication).await
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Share {
    /// 0 to 100
    percent: u64,
}

pub(crate) async fn set_share<const PROPOSES: bool>(
    State(admin): State<Arc<Admin>>,
    mut caller: Caller,
    Key(key): Key,
    Params(Share { percent }): Params<Share>,
    Params(note): Params<Note>,
    Params(overrule): Params<Overrule>,
    headers: HeaderMap,
) -> ChangeResponse {
    let rule = Rule::parse("share", &percent.to_string())?;
    let options = overrule.added_to(WriteOptions::default(), &headers);
    let store = note.store::<PROPOSES>(&admin, &mut caller, options).await?;
    store.set_rule(&caller, &key, ROLLOUT, rule).await?;
    changed(&store, &caller, !PROPOSES).await
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct GrayParams {
    /// the name of the gray version, such as beta or rollout
    gray_name: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Promote {
    /// if it cannot be merged, replace the main content by the gray version as it is
    force: bool,
    /// write only if the gray version has this revision
    gray_revision: Option<u64>,
    /// write only if the main content has this revision; 0 if there must be none
    main_revision: Option<u64>,
}

pub(crate) async fn promotion(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Key(key): Key,
    Params(named): Params<GrayParams>,
) -> Result<Json<PromotionPlan>, Failure> {
    let promotion = admin.configs.promotion(&caller, &key, &named.gray_name)?;
    Ok(Json(promotion_of(promotion)))
}

pub(super) fn promotion_of(promotion: Promotion) -> PromotionPlan {
    let mut plan = PromotionPlan::default();
    plan.merged = promotion.is_merged();
    plan.gray_revision = promotion.gray.revision;
    plan.main_revision = promotion.main_revision();
    plan.obstacle = promotion.obstacle.map(|obstacle| obstacle.to_string());
    plan.content = promotion.draft.content;
    plan
}

pub(crate) async fn promote<const PROPOSES: bool>(
    State(admin): State<Arc<Admin>>,
    mut caller: Caller,
    Key(key): Key,
    Params(named): Params<GrayParams>,
    Params(promote): Params<Promote>,
    Params(note): Params<Note>,
    NewContent(options): NewContent,
) -> PublishResponse {
    let options = WriteOptions {
        forces_promotion: promote.force,
        ..options
    };
    let store = note.store::<PROPOSES>(&admin, &mut caller, options).await?;
    let publication = store
        .promote_if(
            &caller,
            &key,
            &named.gray_name,
            promote.gray_revision,
            promote.main_revision,
        )
        .await?;
    published(&store, &caller, publication).await
}

pub(crate) async fn end_gray<const PROPOSES: bool>(
    State(admin): State<Arc<Admin>>,
    mut caller: Caller,
    Key(key): Key,
    Params(named): Params<GrayParams>,
    Params(note): Params<Note>,
) -> ChangeResponse {
    let store = note
        .store::<PROPOSES>(&admin, &mut caller, WriteOptions::default())
        .await?;
    let has_existed = store.end_gray(&caller, &key, &named.gray_name).await?;
    changed(&store, &caller, has_existed).await
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Importing {
    /// for configurations that exist and differ
    policy: ImportPolicy,
    /// only return the plan; an item of the real import can name its revision from the plan in the field revision
    dry_run: bool,
    /// also replace more than the history keeps
    exceed_history: bool,
    /// the sum of history_bytes of the earlier requests of this import
    history_bytes_used: Option<u64>,
}

impl Importing {
    /// The command line of the previous release sends `--exceed-history` by leaving out `historyBytesUsed`.
    fn may_exceed_history(&self, headers: &HeaderMap) -> bool {
        self.exceed_history || is_previous_release(headers) && self.history_bytes_used.is_none()
    }
}

/// A `ConfigItem` with its condition.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ImportItem {
    namespace: String,
    group: String,
    id: String,
    /// The command line of the previous release sends the second name for `--policy add-keys`.
    #[serde(alias = "replacement")]
    value: ConfigValue,
    /// From the `revisions` of a dry run.
    revision: Option<u64>,
}

pub(crate) async fn import<const PROPOSES: bool>(
    State(admin): State<Arc<Admin>>,
    mut caller: Caller,
    Params(import): Params<Importing>,
    Params(note): Params<Note>,
    NewContent(options): NewContent,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Json<ImportReport>, Failure> {
    check_before_parsing::<PROPOSES>(&admin, &caller, Resource::AnyConfig(None))?;
    let shape = r#"[{"namespace": "public", "group": "G", "id": "a.yml", "value": {"content": "a: 1"}}]"#;
    let items: Vec<ImportItem> = parse_body(&body, shape)?;
    if items.len() > BATCH_MAX {
        return Err(Refusal::Text(format!("one request imports at most {BATCH_MAX} configurations")).into());
    }
    let revisions: Vec<_> = items.iter().map(|item| item.revision).collect();
    let parse = |it: ImportItem| Ok((parse_key(&it.namespace, &it.group, &it.id)?, it.value.into()));
    let items = items.into_iter().map(parse).collect::<Result<Vec<_>, Refusal>>()?;
    let options = WriteOptions {
        history_bytes_used: import.history_bytes_used.unwrap_or(0),
        ..options
    };
    let options = options.accepting(Consent::ExceedHistory, import.may_exceed_history(&headers));
    let store = note.store::<PROPOSES>(&admin, &mut caller, options).await?;
    let intent = Intent::Import(Import {
        revisions: &revisions,
        ..Import::of(&items, policy_of(import.policy))
    });
    let mut plan = match import.dry_run {
        true => store.plan(&caller, &intent).await?,
        false => store.apply(&caller, &intent, &[]).await?,
    };
    // This report has no cautions, and its dry run must still show what would be refused.
    for (key, caution) in plan.cautions.iter().filter(|(_, caution)| !store.accepts(caution)) {
        for step in plan.steps.iter_mut().filter(|step| Some(&step.key) == key.as_ref()) {
            step.effect = Effect::Invalid(caution.refusal(None));
        }
    }
    let mut report = ImportReport::default();
    report.history_bytes = plan.history_bytes;
    report.proposal = store.submit(&caller).await?;
    for step in plan.steps {
        if !step.overridden_by.is_empty() {
            let grays = step.overridden_by.iter().map(release_of).collect();
            report.grays.insert(step.key.to_string(), grays);
        }
        report.revisions.insert(step.key.to_string(), step.revision);
        report.steps.push(step_of(step));
    }
    Ok(Json(report))
}

pub(super) fn policy_of(policy: ImportPolicy) -> Policy {
    match policy {
        ImportPolicy::Abort => Policy::Abort,
        ImportPolicy::Skip => Policy::Skip,
        ImportPolicy::Overwrite => Policy::Overwrite,
    }
}

fn step_of(step: Step) -> ImportStep {
    let (effect, reason) = match step.effect {
        Effect::Create => (ImportEffect::Create, None),
        Effect::Update | Effect::Delete => (ImportEffect::Update, None),
        Effect::Unchanged => (ImportEffect::Unchanged, None),
        Effect::Skip | Effect::Outdated(_) => (ImportEffect::Skip, None),
        Effect::Conflict => (ImportEffect::Conflict, None),
        Effect::Invalid(reason) => (ImportEffect::Invalid, Some(reason.text)),
    };
    ImportStep {
        key: step.key.to_string(),
        effect,
        reason,
    }
}
