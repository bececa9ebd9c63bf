//! Imports and clones configurations. Both show their plan before they write.

use super::difference::{difference, draft_of, reveal_button};
use super::keys::{KeyPage, link_to_export_keys};
use super::options::WriteParams;
use super::pairs::partner_warnings;
use super::parts::{frame, link_in, namespaces, page, path};
use super::proposing::{ConfirmButton, Outcome, check_may_change};
use super::selection::{selected, selected_keys, selector};
use crate::html::bars::short_id;
use crate::html::format::hidden_fields;
use crate::html::notice::FormError;
use crate::html::number::grouped;
use crate::html::switcher::options;
use crate::html::{Texts, bytes_in};
use crate::request::forms::ListForm;
use crate::request::key::namespace;
use crate::request::visit::{Visit, may};
use bytes::Bytes;
use hyper::StatusCode;
use maud::{Html, html};
use muster_config::{Effect, Error, Plan, Policy, Step, Store};
use muster_config_files::{Bundle, Dialect, Item, Limits, Namespace, Skipped, check_masks, read_as};
use muster_http::budget::Work;
use muster_http::endpoint::ADMIN_WRITE;
use muster_http::extract::Params;
use muster_http::failure::Failure;
use muster_http::nacos_error::sentence;
use muster_http::reply::Reply;
use muster_model::{ConfigDraft, ConfigKey, HasKind, NamespaceId, NamespaceInfo, Resource};
use muster_runtime::long_work;
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;

const ROWS_MAX: usize = 500;
/// A plan shows the differences of this many configurations, if they are not longer than this.
const DIFFERENCES_MAX: usize = 50;
const COMPARED_BYTES_MAX: usize = 50_000;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct TransferParams {
    /// The namespace to write to. The default is that of the page.
    into: String,
    /// Other names for a clone.
    group: String,
    id: String,
    overwrite: bool,
    /// The database of an SQL dump. Empty if the dump shows it.
    dialect: String,
    /// The digest of the plan that the visitor confirms.
    seen: Option<String>,
    secrets: bool,
    #[serde(skip)]
    options: WriteParams,
}

/// What is to be written.
struct Batch {
    items: Vec<(ConfigKey, ConfigDraft)>,
    /// The namespaces that get a name.
    namespaces: Vec<Namespace>,
    skipped: Vec<Skipped>,
    garbled: Vec<String>,
    with_stale_md5: usize,
}

impl From<Bundle> for Batch {
    fn from(bundle: Bundle) -> Self {
        let keyed = |item: Item| (item.key(&NamespaceId::public()), item.draft);
        Self {
            items: bundle.items.into_iter().map(keyed).collect(),
            namespaces: bundle.namespaces,
            skipped: bundle.skipped,
            garbled: bundle.garbled,
            with_stale_md5: bundle.with_stale_md5.len(),
        }
    }
}

#[derive(Clone, Copy)]
enum Source<'a> {
    File,
    Namespace,
    /// The ticked keys.
    Keys(&'a KeyPage),
}

fn refusal(error: impl HasKind) -> Refusal {
    Refusal::Rule(error.to_message())
}

pub(crate) async fn ask_import(call: Visit, Params(target): Params<TransferParams>) -> Result<Reply, Failure> {
    target.render(&call, Source::File, &html! {})
}

pub(crate) async fn import(
    call: Visit,
    Params(target): Params<TransferParams>,
    Params(options): Params<WriteParams>,
    file: Bytes,
) -> Result<Reply, Failure> {
    let target = TransferParams { options, ..target };
    target.send(&call, Source::File, &file).await
}

pub(crate) async fn ask_clone(call: Visit, Params(target): Params<TransferParams>) -> Result<Reply, Failure> {
    target.render(&call, Source::Namespace, &html! {})
}

pub(crate) async fn clone(
    call: Visit,
    Params(target): Params<TransferParams>,
    Params(options): Params<WriteParams>,
) -> Result<Reply, Failure> {
    let target = TransferParams { options, ..target };
    target.send(&call, Source::Namespace, &[]).await
}

pub(crate) async fn ask_keys(call: Visit, Params(target): Params<TransferParams>) -> Result<Reply, Failure> {
    let keys = KeyPage::read(&call, target.namespace(&call)?, &[])?;
    Ok(keys.render(&call, &target.options, &html! {}))
}

pub(crate) async fn bring_keys(
    call: Visit,
    Params(target): Params<TransferParams>,
    Params(options): Params<WriteParams>,
    file: Bytes,
) -> Result<Reply, Failure> {
    let target = TransferParams {
        options,
        overwrite: true,
        ..target
    };
    let into = target.namespace(&call)?;
    check_may_change(&call, Resource::AnyConfig(Some(&into)))?;
    let keys = {
        // The unpacked export is in memory meanwhile.
        let _turn = call.server.budget.turn_in_time(&call.context, Work::Transfer).await?;
        KeyPage::read(&call, into, &file)?
    };
    if call.form.is_true("compare") || call.form.optional("pair").is_some() {
        return Ok(keys.render(&call, &target.options, &html! {}));
    }
    let Some(reason) = keys.obstacle(frame(&call).texts()) else {
        return target.send(&call, Source::Keys(&keys), &[]).await;
    };
    let note = html! { p.note.ill role="alert" { (reason) } };
    Ok(keys
        .render(&call, &target.options, &note)
        .with_status(StatusCode::BAD_REQUEST))
}

impl TransferParams {
    fn confirmed(&self) -> Option<&str> {
        self.options.confirmed(self.seen.as_deref())
    }

    fn namespace(&self, call: &Visit) -> Result<NamespaceId, Refusal> {
        match &*self.into {
            "" => namespace(&call.form),
            into => Ok(NamespaceId::parse(into)?),
        }
    }

    fn uploaded(&self, call: &Visit, file: &[u8]) -> Result<Bundle, Failure> {
        let into = self.namespace(call)?;
        let mut bundle = read_as(file, Limits::UPLOAD, Dialect::named(&self.dialect)).map_err(refusal)?;
        if may(call, ADMIN_WRITE, Resource::Cluster) {
            let known = call.naming.list_namespaces(&call.context)?;
            bundle
                .namespaces
                .retain(|it| known.get(&it.id).is_none_or(|known| known.info.is_none()));
        } else {
            bundle.namespaces.clear();
        }
        bundle.place(&into);
        bundle.skip_refused_names(call.naming.name_policy());
        Ok(bundle)
    }

    fn cloned(&self, call: &Visit) -> Result<Bundle, Failure> {
        let (into, mut bundle) = (self.namespace(call)?, Bundle::default());
        let originals = selected(call, &namespace(&call.form)?)?;
        let bytes = originals
            .iter()
            .map(|(_, entry)| (entry.content.len() + entry.schema.len()) as u64);
        Limits::UPLOAD.check(originals.len(), bytes.sum()).map_err(refusal)?;
        for (key, entry) in originals {
            let names = [
                (self.group.trim(), key.group.as_str()),
                (self.id.trim(), key.id.as_str()),
            ];
            let [group, id] = names.map(|(typed, own)| if typed.is_empty() { own } else { typed });
            let key = ConfigKey::parse(into.as_str(), group, id).map_err(Refusal::from)?;
            bundle.push(Item::new(key, entry.draft()));
        }
        Ok(bundle)
    }

    /// Shows the plan, or writes the one that the visitor has confirmed.
    async fn send(&self, call: &Visit, source: Source<'_>, file: &[u8]) -> Result<Reply, Failure> {
        let failure = match self.plan_or_write(call, source, file).await {
            Err(failure) => failure,
            reply => return reply,
        };
        let (status, reason) = sentence(&failure);
        let note = FormError::Failed(reason).note(frame(call).texts());
        Ok(self.render(call, source, &note)?.with_status(status))
    }

    async fn plan_or_write(&self, call: &Visit, source: Source<'_>, file: &[u8]) -> Result<Reply, Failure> {
        let context = &call.context;
        check_may_change(call, Resource::AnyConfig(Some(&self.namespace(call)?)))?;
        // Until it is written, because the unpacked file is in memory.
        let _turn = call.server.budget.turn_in_time(context, Work::Transfer).await?;
        let mut batch = self.batch(call, source, file)?;

        let plan = self.plan_of(call, source, &batch).await?;
        let outcome = long_work(|| outcome_of(call, &plan));
        let store = self.options.store(call, &outcome)?;
        // A proposal changes nothing yet. An emergency does only what the preview of the proposal has shown.
        if outcome.is_proposal() || self.options.proposes(&outcome) {
            batch.namespaces.clear();
        }

        let digest = long_work(|| digest(&batch, &plan, self.overwrite));
        let exceeds_history = plan.history_bytes > store.history_room();
        let lacks_consent = exceeds_history && !self.options.exceed_history;
        if self.confirmed() != Some(&*digest) || plan.is_refused() || lacks_consent {
            let texts = frame(call).texts();
            let partners = long_work(|| self.partner_warnings(call, texts, source, &batch))?;
            let shown = html! {
                @if exceeds_history { (self.options.history_warning(texts)) }
                (partners)
                (long_work(|| self.plan(call, texts, source, &batch, &plan, &digest)))
            };
            return Ok(self.render(call, source, &shown)?.with_status(self.status_of_plan()));
        }
        self.write(call, &store, batch, &plan).await
    }

    fn partner_warnings(&self, call: &Visit, texts: Texts, source: Source<'_>, batch: &Batch) -> Result<Html, Failure> {
        let profiles = match source {
            Source::Keys(keys) => keys.pairing.profiles.as_ref(),
            // The visitor has chosen the name of this copy.
            Source::Namespace if !self.id.trim().is_empty() => return Ok(html! {}),
            Source::Namespace | Source::File => None,
        };
        let written = batch.items.iter().map(|(key, _)| key.clone()).collect();
        partner_warnings(call, texts, &written, profiles)
    }

    /// A plan in the place of a confirmed write is a conflict.
    fn status_of_plan(&self) -> StatusCode {
        if self.confirmed().is_some() {
            StatusCode::CONFLICT
        } else {
            StatusCode::OK
        }
    }

    fn policy(&self) -> Policy {
        if self.overwrite {
            Policy::Overwrite
        } else {
            Policy::Skip
        }
    }

    fn batch(&self, call: &Visit, source: Source<'_>, file: &[u8]) -> Result<Batch, Failure> {
        let bundle = long_work(|| match source {
            Source::File => self.uploaded(call, file),
            Source::Namespace => self.cloned(call),
            Source::Keys(keys) => Ok(Bundle {
                items: keys.writes.iter().map(|(item, _)| item.clone()).collect(),
                ..Bundle::default()
            }),
        })?;
        Ok(Batch::from(bundle))
    }

    async fn plan_of(&self, call: &Visit, source: Source<'_>, batch: &Batch) -> Result<Plan, Failure> {
        // To a store that publishes, a protected item is invalid.
        let of_all_items = long_work(|| Outcome::of(call, batch.items.iter().map(|(key, _)| key)));
        let planner = self.options.store(call, &of_all_items)?;
        let plan = planner.plan(&call.context, &batch.items, self.policy()).await?;
        // The new content was made from that revision, and would undo a later one.
        if let Source::Keys(keys) = source
            && plan
                .steps
                .iter()
                .zip(&keys.writes)
                .any(|(step, (_, revision))| step.revision != *revision)
        {
            return Err(Error::Changed.into());
        }
        Ok(plan)
    }

    /// Writes or proposes `batch`, if its configurations are still as `plan` has shown them.
    async fn write(&self, call: &Visit, store: &Store, batch: Batch, plan: &Plan) -> Result<Reply, Failure> {
        let context = &call.context;
        for Namespace { id, name, description } in batch.namespaces {
            call.naming
                .create_namespace(context, &id, NamespaceInfo { name, description })
                .await?;
        }
        let shown: Vec<_> = plan.steps.iter().map(|step| Some(step.revision)).collect();
        let done = store.import_if(context, &batch.items, self.policy(), &shown).await?;
        if done.is_refused() {
            return Err(Error::Changed.into());
        }
        let written: Vec<_> = done.steps.iter().filter(|step| writes(step)).collect();
        let into = written
            .first()
            .map_or(self.namespace(call)?, |step| step.key.namespace.clone());
        let list = link_in("configs", &into, &[("written", &written.len().to_string())]);
        self.options.finish(call, store, &list).await
    }

    fn render(&self, call: &Visit, source: Source<'_>, review: &Html) -> Result<Reply, Failure> {
        if let Source::Keys(keys) = source {
            return Ok(keys.render(call, &self.options, review));
        }
        check_may_change(call, Resource::Anything)?;
        let (frame, own, into) = (frame(call), namespace(&call.form)?, self.namespace(call)?);
        let (texts, keys, is_file) = (
            frame.texts(),
            selected_keys(call, &own)?,
            matches!(source, Source::File),
        );
        let search = &*call.form.parse::<ListForm>()?.q;
        let title = match &*keys {
            _ if is_file => texts.import_configs().to_owned(),
            [] => format!("{} {own} {search}", texts.clone_verb()),
            [only] => format!("{} {}", texts.clone_verb(), only.id),
            _ => format!("{} {}", texts.clone_verb(), texts.some_configs(keys.len())),
        };
        let rename = |name: &str, label: &str, value: &str| {
            html! { label { b { (label) } input name=(name) value=(value) placeholder=(texts.keeps_name()) autocomplete="off" spellcheck="false"; } }
        };
        let (action, encoding) = if is_file {
            ("import-configs", Some("multipart/form-data"))
        } else {
            ("clone-configs", None)
        };
        let content = html! {
            (path(texts, &own, None))
            div.head {
                h1.long { (title) }
                @if is_file { a.btn href=(link_to_export_keys(&own)) { (texts.keys_from_export()) "…" } }
            }
            form #transfer .card.form.whole method="post" action=(action) enctype=[encoding] data-stay {
                (hidden_fields(&[("ns", own.as_str()), ("q", search)]))
                @for key in &keys { input type="hidden" name="key" value=(selector(key)); }
                div.fields {
                    @if is_file { label { b { (texts.file()) } input type="file" name="file" required; small { (texts.file_is()) } } }
                    @if is_file { label { b { (texts.dialect()) } select name="dialect" {
                        option value="" { (texts.dialect_of_file()) }
                        @for name in Dialect::NAMES { option selected[name == self.dialect] { (name) } }
                    } } }
                    label { b { (texts.target_namespace()) }
                        select name="into" { (options(&namespaces(call, &into)?, into.as_str())) }
                        @if is_file { small { (texts.target_namespace_is()) } }
                    }
                    @if !is_file { (rename("group", texts.group(), &self.group)) }
                    @if keys.len() == 1 { (rename("id", texts.data_id(), &self.id)) }
                    label { b { (texts.if_exists()) } select name="overwrite" {
                        option value="false" { (texts.keep_it()) }
                        option value="true" selected[self.overwrite] { (texts.overwrite_it()) }
                    } }
                    (self.options.note_field(texts))
                }
                div.acts { a.btn href=(link_in("configs", &own, &[])) { (texts.cancel()) } button #check .main[bytes_in(review) == 0] { (texts.preview()) } }
                div #review tabindex="-1" { (review) }
            }
        };
        Ok(page(frame.around(&title, &content)))
    }

    fn plan(&self, call: &Visit, texts: Texts, source: Source<'_>, batch: &Batch, plan: &Plan, digest: &str) -> Html {
        let reveal = reveal_button(texts, self.secrets);
        let is_by_key = matches!(source, Source::Keys(..));
        let mut rows: Vec<_> = plan
            .steps
            .iter()
            .zip(&batch.items)
            .map(|(step, (_, draft))| (look(texts, &step.effect), step, draft))
            .collect();
        rows.sort_by_key(|((rank, ..), ..)| *rank);
        let has_difference = |place: usize, step: &Step, draft: &ConfigDraft| {
            let bytes = step.before.as_ref().map_or(0, |before| before.content.len()) + draft.content.len();
            place < DIFFERENCES_MAX && bytes <= COMPARED_BYTES_MAX && step.effect != Effect::Unchanged
        };
        let names: Vec<_> = batch.namespaces.iter().map(|namespace| &*namespace.name).collect();
        let grays = plan
            .steps
            .iter()
            .flat_map(|step| step.overridden_by.iter().map(|gray| (&step.key, gray)));
        let grays: Vec<_> = grays.collect();
        let outcome = outcome_of(call, plan);
        let verb = match source {
            Source::File => texts.import(),
            Source::Namespace => texts.clone_verb(),
            Source::Keys(..) => texts.publish(),
        };
        let button = ConfirmButton {
            verb,
            digest,
            is_risky: false,
            has_focus: false,
        };
        let left_out = rows.len().saturating_sub(ROWS_MAX) + batch.skipped.len().saturating_sub(ROWS_MAX);
        html! {
            @if self.confirmed().is_some() { p.note.warn role="alert" { (texts.review_again()) } }
            h2.part { (texts.preview()) }
            @if !is_by_key { p.sum.add {
                @for same in rows.chunk_by(|one, other| one.0 == other.0) { span.(same[0].0.1) { (same[0].0.2) " " b { (grouped(same.len())) } } }
                @if !batch.skipped.is_empty() { span.warn { (texts.not_read()) " " b { (grouped(batch.skipped.len())) } } }
            } }
            @if !names.is_empty() { p.add { (texts.new_namespaces(&names.join(", "))) } }
            @for path in batch.garbled.iter().take(ROWS_MAX) { p.note.warn { (texts.garbled(path)) } }
            @if batch.with_stale_md5 > 0 { p.add { (texts.with_stale_md5(batch.with_stale_md5)) } }
            ul.facts.plan {
                @for skipped in batch.skipped.iter().take(ROWS_MAX) {
                    li { span.warn { (texts.not_read()) } div.long { b { (skipped.name) } " " (texts.reason_of(&skipped.reason)) } }
                }
                @for (place, ((_, tone, word), step, draft)) in rows.iter().enumerate().take(ROWS_MAX) { li {
                    // "Overwritten" would say that the target loses its own values.
                    @if !is_by_key { span.(tone) { (word) } }
                    @let name = html! { b { (step.key.id) } " " small { (step.key.namespace) " / " (step.key.group) } };
                    @if let Effect::Invalid(reason) = &step.effect { div.long { (name) " " (texts.reason_of(reason)) } }
                    @else if is_by_key { div.long { (name) (difference(texts, &draft_of(step.before.as_ref()), draft, reveal.as_ref())) } }
                    @else if has_difference(place, step, draft) {
                        details.more.long { summary { (name) } (difference(texts, &draft_of(step.before.as_ref()), draft, reveal.as_ref())) }
                    } @else { div.long { (name) } }
                } }
            }
            @if left_out > 0 { p.centre.dim { (texts.left_out(&grouped(left_out))) } }
            (mask_warnings(texts, batch, plan))
            (self.options.gray_warning(texts, &grays))
            (self.options.cipher_warning(texts, plan.steps.iter().any(|step| step.replaces_cipher_text)))
            (outcome.notice(texts))
            div.acts.first.wraps {
                (call.label_or_address().in_confirmation(texts))
                @if plan.is_refused() { p.ill role="alert" { (texts.some_invalid()) } }
                @else if !plan.steps.iter().any(writes) && grays.is_empty() { p.dim { (texts.nothing_to_write()) } }
                @else {
                    @if matches!(source, Source::File) { small.no-script { (texts.file_again()) } }
                    (outcome.draft_button(texts, digest))
                    (outcome.buttons(call, texts, &button))
                }
            }
        }
    }
}

/// Names the contents with a mask in place of a secret. They are not refused, because a cluster can really store these stars.
fn mask_warnings(texts: Texts, batch: &Batch, plan: &Plan) -> Html {
    let written = plan.steps.iter().zip(&batch.items).filter(|(step, _)| writes(step));
    let masked = written.filter_map(|(step, (key, draft))| {
        let old = step.before.as_ref().map_or("", |before| before.content.as_str());
        Some((key.to_string(), check_masks(old, &draft.content).err()?))
    });
    html! {
        @for (name, mask) in masked.take(ROWS_MAX) { p.note.warn.long role="alert" { b { (name) } " " (texts.pasted_mask(mask.line)) } }
    }
}

/// A protected configuration that stays as it is needs no proposal.
fn outcome_of(call: &Visit, plan: &Plan) -> Outcome {
    let written = plan.steps.iter().filter(|step| writes(step));
    Outcome::of(call, written.map(|step| &step.key))
}

fn writes(step: &Step) -> bool {
    matches!(step.effect, Effect::Create | Effect::Update)
}

/// The rank of an effect in a plan, its colour and its name.
fn look(texts: Texts, effect: &Effect) -> (u8, &'static str, &'static str) {
    match effect {
        Effect::Invalid(_) | Effect::Conflict => (0, "ill", texts.is_invalid()),
        Effect::Update => (1, "warn", texts.will_update()),
        Effect::Skip => (2, "off", texts.will_keep()),
        Effect::Create => (3, "well", texts.will_create()),
        Effect::Unchanged => (4, "off", texts.will_stay()),
    }
}

/// Changes with what a plan writes and replaces.
fn digest(batch: &Batch, plan: &Plan, overwrites: bool) -> String {
    let steps = plan.steps.iter().zip(&batch.items);
    let steps = steps.map(|(step, (key, draft))| {
        let grays = step.overridden_by.iter();
        let grays: Vec<_> = grays.map(|gray| (&gray.name, gray.rule.expression())).collect();
        (
            key,
            &draft.content,
            step.before.as_ref().map(|before| before.revision),
            grays,
        )
    });
    short_id('b', &(overwrites, steps.collect::<Vec<_>>()))
}
