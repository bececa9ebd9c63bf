//! Publishing, rollback, gray releases and imports. Each handler has a second route, on which it `PROPOSES` its write.

use super::extract::{Key, parse_body, parse_key};
use super::reads::{Number, release_of};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use bytes::Bytes;
use hyper::header::{HeaderMap, USER_AGENT};
use muster_admin_model::approval::ProtectionVerdict;
use muster_admin_model::configs::{
    BATCH_MAX, ConfigOutcome, ConfigPublication, ConfigValue, ImportEffect, ImportPolicy, ImportReport, ImportStep,
    PromotionPlan,
};
use muster_config::{
    Effect, Expect, Gray, Policy, Publication, ROLLOUT, RollbackTarget, Rule, Step, Store, WriteMode, WriteOptions,
};
use muster_http::extract::{Caller, Params};
use muster_http::failure::Failure;
use muster_model::{ConfigKey, Release, Resource};
use muster_wire::Refusal;
use muster_wire::releases::release_of_sdk;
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

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct Note {
    /// one line for the history, 256 characters at most
    note: String,
    /// write in spite of protections; needs an administrator and a note
    emergency: bool,
}

impl Note {
    async fn store<const PROPOSES: bool>(
        self,
        admin: &Admin,
        caller: &mut Caller,
        options: impl Into<WriteOptions>,
    ) -> Result<Store, Failure> {
        let Self { note, emergency } = self;
        let mode = match (PROPOSES, emergency) {
            (false, false) => WriteMode::Publish,
            (false, true) => WriteMode::Emergency,
            (true, false) => WriteMode::Propose,
            (true, true) => return Err(Refusal::Text("a proposal cannot be an emergency".to_owned()).into()),
        };
        // The store refuses all but administrators.
        if emergency && admin.configs.has_protections() {
            caller.identify_sender(&admin.auth).await?;
        }
        Ok(admin.configs.with_options(WriteOptions {
            mode,
            note,
            ..options.into()
        })?)
    }
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Consent {
    /// also end the gray versions whose clients would not get it
    end_gray: bool,
    /// allow plain text to replace a cipher text
    plain_text: bool,
}

impl From<Consent> for WriteOptions {
    fn from(consent: Consent) -> Self {
        Self {
            ends_grays: consent.end_gray,
            allows_plain_text: consent.plain_text,
            ..Self::default()
        }
    }
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Condition {
    /// write only if the version that is replaced has this revision; 0 if there must be none
    revision: Option<u64>,
}

impl From<Condition> for Expect {
    fn from(condition: Condition) -> Self {
        match condition.revision {
            None => Expect::Any,
            Some(0) => Expect::Absent,
            Some(revision) => Expect::Revision(revision),
        }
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
        let (rule, expression) = match (self.rule, self.expression, &self.gray_name) {
            (Some(rule), Some(expression), _) => (rule, expression),
            (None, None, None) => return Ok(None),
            _ => return Err(Refusal::Text("a gray version needs rule and expression".to_owned()).into()),
        };
        Ok(Some(match Rule::parse(&rule, &expression)? {
            Rule::Addresses(_) => Gray::beta(&expression)?,
            Rule::Tag(tag) => Gray::tag(&tag)?,
            Rule::Share(percent) => Gray::rollout(percent),
            labels @ Rule::Labels(_) => {
                let name = self.gray_name.unwrap_or(rule);
                let priority = store.priority_of(key, &name).unwrap_or(0);
                Gray {
                    name,
                    priority,
                    rule: labels,
                }
            }
        }))
    }
}

/// Keeps callers without any permission from having a large body parsed.
fn check_before_parsing<const PROPOSES: bool>(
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
    Params(consent): Params<Consent>,
    body: Bytes,
) -> PublishResponse {
    check_before_parsing::<PROPOSES>(&admin, &caller, Resource::Anything)?;
    let draft = parse_body::<ConfigValue>(&body, r#"{"content": "a: 1", "format": "yaml"}"#)?.into();
    let store = note.store::<PROPOSES>(&admin, &mut caller, consent).await?;
    let (context, expect) = (&caller, condition.into());
    let publication = match audience.gray(&store, &key)? {
        Some(gray) => store.publish_gray(context, &key, &gray, &draft, expect).await?,
        None => store.publish(context, &key, &draft, expect).await?,
    };
    published(&store, &caller, publication).await
}

pub(crate) async fn remove<const PROPOSES: bool>(
    State(admin): State<Arc<Admin>>,
    mut caller: Caller,
    Key(key): Key,
    Params(note): Params<Note>,
) -> ChangeResponse {
    let store = note.store::<PROPOSES>(&admin, &mut caller, Consent::default()).await?;
    let has_existed = store.remove_if(&caller, &key, Expect::Any).await?;
    changed(&store, &caller, has_existed).await
}

pub(crate) async fn rollback<const PROPOSES: bool>(
    State(admin): State<Arc<Admin>>,
    mut caller: Caller,
    Key(key): Key,
    Params(Number { version }): Params<Number>,
    Params(condition): Params<Condition>,
    Params(note): Params<Note>,
    Params(consent): Params<Consent>,
) -> PublishResponse {
    let store = note.store::<PROPOSES>(&admin, &mut caller, consent).await?;
    let publication = store
        .rollback(&caller, &key, RollbackTarget::Version(version), condition.into(), None)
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
        if self.keep_gray && self.to_all {
            return Err(Refusal::Text("keepGray and toAll exclude each other".to_owned()));
        }
        if self.keep_gray {
            return Ok(RollbackTarget::PreviousMain);
        }
        match (self.version, self.to_all) {
            (None, false) if self.delete => Ok(RollbackTarget::LastChange),
            (None, false) => Ok(RollbackTarget::LastChangeWithoutDeletion),
            (None, true) => Err(Refusal::Required("version")),
            (Some(number), false) => Ok(RollbackTarget::Version(number)),
            (Some(number), true) => Ok(RollbackTarget::VersionToAll(number)),
        }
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
        allows_plain_text: true,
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
    Params(consent): Params<Consent>,
) -> PublishResponse {
    let store = note.store::<PROPOSES>(&admin, &mut caller, consent).await?;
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
) -> ChangeResponse {
    let rule = Rule::parse("share", &percent.to_string())?;
    let store = note.store::<PROPOSES>(&admin, &mut caller, Consent::default()).await?;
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
    let mut plan = PromotionPlan::default();
    plan.merged = promotion.is_merged();
    plan.gray_revision = promotion.gray.revision;
    plan.main_revision = promotion.main_revision();
    plan.obstacle = promotion.obstacle.map(|obstacle| obstacle.to_string());
    plan.content = promotion.draft.content;
    Ok(Json(plan))
}

pub(crate) async fn promote<const PROPOSES: bool>(
    State(admin): State<Arc<Admin>>,
    mut caller: Caller,
    Key(key): Key,
    Params(named): Params<GrayParams>,
    Params(promote): Params<Promote>,
    Params(note): Params<Note>,
    Params(consent): Params<Consent>,
) -> PublishResponse {
    let options = WriteOptions {
        forces_promotion: promote.force,
        ..consent.into()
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
    let store = note.store::<PROPOSES>(&admin, &mut caller, Consent::default()).await?;
    let has_existed = store.end_gray(&caller, &key, &named.gray_name).await?;
    changed(&store, &caller, has_existed).await
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Import {
    /// for configurations that exist and differ
    policy: ImportPolicy,
    /// only return the plan; an item of the real import can name its revision from the plan in the field revision
    dry_run: bool,
    /// also replace more than the history keeps
    exceed_history: bool,
    /// the sum of history_bytes of the earlier requests of this import
    history_bytes_used: Option<u64>,
}

impl Import {
    /// The command line of the previous release sends `--exceed-history` by leaving out `historyBytesUsed`.
    fn may_exceed_history(&self, headers: &HeaderMap) -> bool {
        let agent = headers.get(USER_AGENT).and_then(|agent| agent.to_str().ok());
        let is_previous_release = agent.and_then(release_of_sdk) == Some(Release::PREVIOUS);
        self.exceed_history || is_previous_release && self.history_bytes_used.is_none()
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
    Params(import): Params<Import>,
    Params(note): Params<Note>,
    Params(consent): Params<Consent>,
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
    let policy = match import.policy {
        ImportPolicy::Abort => Policy::Abort,
        ImportPolicy::Skip => Policy::Skip,
        ImportPolicy::Overwrite => Policy::Overwrite,
    };
    let options = WriteOptions {
        exceeds_history: import.may_exceed_history(&headers),
        history_bytes_used: import.history_bytes_used.unwrap_or(0),
        ..consent.into()
    };
    let store = note.store::<PROPOSES>(&admin, &mut caller, options).await?;
    let plan = match import.dry_run {
        true => store.plan(&caller, &items, policy).await?,
        false => store.import_if(&caller, &items, policy, &revisions).await?,
    };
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

fn step_of(step: Step) -> ImportStep {
    let (effect, reason) = match step.effect {
        Effect::Create => (ImportEffect::Create, None),
        Effect::Update => (ImportEffect::Update, None),
        Effect::Unchanged => (ImportEffect::Unchanged, None),
        Effect::Skip => (ImportEffect::Skip, None),
        Effect::Conflict => (ImportEffect::Conflict, None),
        Effect::Invalid(reason) => (ImportEffect::Invalid, Some(reason.text)),
    };
    ImportStep {
        key: step.key.to_string(),
        effect,
        reason,
    }
}
