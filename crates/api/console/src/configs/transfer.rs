//! Imports and clones configurations. Both show their plan before they write.

use super::confirmation::{refusal, write_or_ask};
use super::keys::{KeyPage, link_to_export_keys};
use super::options::WriteParams;
use super::parts::{frame, link_in, namespaces, page, path};
use super::proposing::{Outcome, check_may_change};
use super::selection::{selected, selected_keys, selector};
use super::transfer_preview::{Batch, Preview, Source};
use super::upload::{encoding_field, read_upload};
use crate::html::bars::short_id;
use crate::html::bytes_in;
use crate::html::format::hidden_fields;
use crate::html::notice::FormError;
use crate::html::switcher::options;
use crate::request::forms::ListForm;
use crate::request::key::namespace;
use crate::request::visit::{Visit, may};
use bytes::Bytes;
use hyper::StatusCode;
use maud::{Html, html};
use muster_config::{Error, Import, Intent, Plan, Policy, Store};
use muster_config_files::{Bundle, Dialect, Item, Limits, Namespace};
use muster_http::budget::Work;
use muster_http::endpoint::ADMIN_WRITE;
use muster_http::extract::Params;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ConfigKey, HasKind, NamespaceId, NamespaceInfo, Resource};
use muster_runtime::long_work;
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;
use std::future::ready;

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
    /// The encoding of what is not UTF-8, such as GBK.
    encoding: String,
    #[serde(skip)]
    options: WriteParams,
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
    fn namespace(&self, call: &Visit) -> Result<NamespaceId, Refusal> {
        match &*self.into {
            "" => namespace(&call.form),
            into => Ok(NamespaceId::parse(into)?),
        }
    }

    fn uploaded(&self, call: &Visit, file: &[u8]) -> Result<Bundle, Failure> {
        let into = self.namespace(call)?;
        let mut bundle = read_upload(file, &self.dialect, &self.encoding).map_err(Refusal::Rule)?;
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
        let fits = Limits::UPLOAD.check(originals.len(), bytes.sum());
        fits.map_err(|error| Refusal::Rule(error.to_message()))?;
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
        let (status, refused) = refusal(&failure);
        let note = refused.note(frame(call).texts());
        Ok(self.render(call, source, &note)?.with_status(status))
    }

    async fn plan_or_write(&self, call: &Visit, source: Source<'_>, file: &[u8]) -> Result<Reply, Failure> {
        let context = &call.context;
        check_may_change(call, Resource::AnyConfig(Some(&self.namespace(call)?)))?;
        // Until it is written, because the unpacked file is in memory.
        let _turn = call.server.budget.turn_in_time(context, Work::Transfer).await?;
        let mut batch = self.batch(call, source, file)?;

        let plan = self.plan_of(call, source, &batch).await?;
        // A protected configuration that stays as it is needs no proposal.
        let written = plan.steps.iter().filter(|step| step.effect.writes());
        let outcome = long_work(|| Outcome::of(call, written.map(|step| &step.key)));
        let store = self.options.store(call, &outcome)?;
        // A proposal changes nothing yet. An emergency does only what the preview of the proposal has shown.
        if outcome.is_proposal() || self.options.proposes(&outcome) {
            batch.namespaces.clear();
        }

        let digest = long_work(|| digest(&batch, &plan, self.overwrite));
        let form = |refused: Option<FormError>| {
            let texts = frame(call).texts();
            let preview = Preview {
                batch: &batch,
                plan: &plan,
                options: &self.options,
                source,
            };
            let shown = html! {
                @if let Some(refused) = refused { (refused.note(texts)) }
                (preview.render(call, texts, &outcome, &digest))
            };
            self.render(call, source, &shown)
        };
        let write = self.write(call, &store, &batch, &plan);
        write_or_ask(self.options.confirmed(), &digest, write, |refused| {
            ready(long_work(|| form(refused)))
        })
        .await
    }

    fn intent<'b>(&self, batch: &'b Batch) -> Intent<'b> {
        let policy = if self.overwrite {
            Policy::Overwrite
        } else {
            Policy::Skip
        };
        Intent::Import(Import {
            unreadable: batch.unreadable,
            ..Import::of(&batch.items, policy)
        })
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
        let plan = planner.plan(&call.context, &self.intent(batch)).await?;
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
    async fn write(&self, call: &Visit, store: &Store, batch: &Batch, plan: &Plan) -> Result<Reply, Failure> {
        let context = &call.context;
        // A refusal must leave no new namespace.
        if plan.is_refused() {
            return Err(Error::Changed.into());
        }
        store.check_consents(&plan.cautions)?;
        for Namespace { id, name, description } in batch.namespaces.clone() {
            call.naming
                .create_namespace(context, &id, NamespaceInfo { name, description })
                .await?;
        }
        let done = store.apply(context, &self.intent(batch), &plan.versions()).await?;
        if done.is_refused() {
            return Err(Error::Changed.into());
        }
        let written: Vec<_> = done.steps.iter().filter(|step| step.effect.writes()).collect();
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
                    @if is_file { (encoding_field(texts, &self.encoding)) }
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
}

/// Changes with what a plan writes and replaces.
fn digest(batch: &Batch, plan: &Plan, overwrites: bool) -> String {
    let contents: Vec<_> = batch.items.iter().map(|(key, draft)| (key, &draft.content)).collect();
    short_id('b', &(overwrites, contents, plan.versions()))
}
