//! Compares two versions of a configuration, and two namespaces.

use super::difference::{difference, draft_of, reveal_link};
use super::keys::{KeyCounter, link_to_keys};
use super::parts::{ConfigParams, author, frame, gray_named, link_in, link_to, namespaces, nothing, page, path};
use super::proposing::may_change;
use super::selection::selector;
use crate::html::format::{action_on, hidden_fields, time};
use crate::html::number::grouped;
use crate::html::switcher::options;
use crate::request::key::namespace;
use crate::request::visit::Visit;
use maud::html;
use muster_config::{Entry, Operation, Search};
use muster_config_files::KeyFormat;
use muster_http::extract::Params;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ConfigKey, NamespaceId};
use muster_runtime::long_work;
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;

const ROWS_MAX: usize = 500;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct Query {
    /// The number of the older version. The default is the one that `to` has replaced.
    from: Option<u64>,
    to: Option<u64>,
    /// The gray version to compare with the main one.
    gray: Option<String>,
    /// The other namespace.
    with: Option<String>,
    secrets: bool,
}

pub(crate) async fn versions(
    call: Visit,
    Params(names): Params<ConfigParams>,
    Params(query): Params<Query>,
) -> Result<Reply, Failure> {
    let (key, store, context) = (&names.key()?, &call.configs, &call.context);
    let frame = frame(&call);
    let texts = frame.texts();
    let stored = |number: u64| {
        let version = long_work(|| store.version(context, key, number))?;
        let entry = (version.operation != Operation::Removed).then_some(version.entry);
        Ok::<_, Failure>((version.before, entry))
    };
    let (main, grays) = (store.query(context, key)?, store.grays(context, key)?);
    let mut other = key.clone();
    let (old, new) = match (query.from, query.to, &query.gray, &query.with) {
        (Some(from), Some(to), ..) => (stored(from)?.1, stored(to)?.1),
        (None, Some(to), ..) => stored(to)?,
        (_, None, Some(name), _) => (main.clone(), Some(gray_named(&call, key, name)?)),
        (_, None, None, Some(with)) => {
            other.namespace = NamespaceId::parse(with).map_err(Refusal::from)?;
            (main.clone(), store.query(context, &other)?)
        }
        (_, None, None, None) => return Err(Refusal::Required("to").into()),
    };
    let side = |class: &str, sign: &str, key: &ConfigKey, entry: Option<&Entry>| {
        let is_current = |entry: &Entry| main.iter().chain(&grays).any(|it| it.version == entry.version);
        let may_return = |entry: &&Entry| query.to.is_some() && !is_current(entry) && may_change(&call, key);
        html! {
            div.card.gray {
                b.sign.(class) { (sign) }
                span.long.grows {
                    @if query.with.is_some() { b { (key.namespace) " · " } }
                    @if let Some(entry) = entry {
                        b { (texts.version_number(entry.version)) } @if entry.gray.is_some() { " " (texts.gray()) }
                        br; small { (time(entry.modified_ms)) " " (author(entry)) }
                    } @else { (texts.none()) }
                }
                @if let Some(entry) = entry.filter(may_return) {
                    a.btn.small href=(link_to("config-act", key, &[("act", "rollback"), ("version", &entry.version.to_string())])) data-dialog
                        aria-label=(action_on(texts.roll_back(), texts.version_number(entry.version))) {
                        (texts.roll_back()) "…"
                    }
                }
            }
        }
    };
    let reveal = reveal_link(texts, &frame.here, query.secrets);
    let content = html! {
        (path(texts, &key.namespace, Some(key)))
        div.head { h1.long { (texts.difference()) } }
        div.sides { (side("minus", "−", key, old.as_ref())) (side("plus", "+", &other, new.as_ref())) }
        (difference(texts, &draft_of(old.as_ref()), &draft_of(new.as_ref()), reveal.as_ref()))
    };
    Ok(page(frame.around(key.id.as_str(), &content)))
}

pub(crate) async fn of_namespaces(call: Visit, Params(query): Params<Query>) -> Result<Reply, Failure> {
    let (own, frame) = (namespace(&call.form)?, frame(&call));
    let (texts, all) = (frame.texts(), namespaces(&call, &own)?);
    let first_other = all.iter().map(|row| &*row.id).find(|id| *id != own.as_str());
    let other = query.with.as_deref().or(first_other).unwrap_or(own.as_str());
    let other = NamespaceId::parse(other).map_err(Refusal::from)?;
    // What each of both has under a name.
    let mut pairs: BTreeMap<ConfigKey, [Option<Entry>; 2]> = BTreeMap::new();
    for (side, namespace) in [&own, &other].into_iter().enumerate() {
        for (key, entry) in call
            .configs
            .search(&call.context, &Search::all(namespace.clone()), 0, usize::MAX)?
            .entries
        {
            let namespace = own.clone();
            pairs.entry(ConfigKey { namespace, ..key }).or_default()[side] = Some(entry);
        }
    }
    let total = pairs.len();
    pairs.retain(|_, pair| match pair {
        [Some(here), Some(there)] => here.md5 != there.md5 || here.format != there.format,
        _ => true,
    });
    let counter = KeyCounter::new(call.server.clock.clone());
    let row = |key: &ConfigKey, [here, there]: &[Option<Entry>; 2]| {
        let (from, to) = if here.is_some() { (&own, &other) } else { (&other, &own) };
        // A search leaves out what the visitor may not read, which must not count as absent.
        let counterpart = ConfigKey {
            namespace: to.clone(),
            ..key.clone()
        };
        if call.configs.query(&call.context, &counterpart).is_err() {
            return html! { tr {
                th scope="row" { span.name { (key.id) } " " small { (key.group) } }
                td { span.warn { (texts.unreadable_in(to.as_str())) } }
                td.acts-column {}
            } };
        }
        let declared = there.iter().chain(here).map(|it| &*it.format);
        let has_keys = KeyFormat::of(key, declared.clone()).is_some() || KeyFormat::is_undeclared(key, declared);
        let state = match (here, there) {
            (Some(here), Some(there)) => counter.summary(texts, key, [here, there], &other),
            _ => html! { (texts.only_in(from.as_str())) },
        };
        html! { tr {
            th scope="row" { a.name href=(link_to("config-diff", key, &[("with", other.as_str())])) { (key.id) } " " small { (key.group) } }
            td { (state) }
            td.acts-column { div.acts {
                @if has_keys { a.btn.small href=(link_to_keys(key, from, to)) aria-label=(action_on(texts.config_keys(), key)) { (texts.config_keys()) "…" } }
                a.btn.small.mid href=(link_in("clone-configs", from, &[("key", &selector(key)), ("into", to.as_str())]))
                    aria-label=(action_on(texts.clone_verb(), key)) { (texts.clone_verb()) "…" }
            } }
        } }
    };
    let content = html! {
        (path(texts, &own, None))
        div.head {
            h1.long { (texts.compare_verb()) " " (own) }
            form #find action="compare-configs" {
                (hidden_fields(&[("ns", own.as_str())]))
                label { span.dim { (texts.compared_with()) } " " select name="with" { (options(&all, other.as_str())) } }
                " " button.no-script { (texts.view()) }
            }
        }
        section #list .first {
            @if own == other { (nothing(texts.choose_namespace())) }
            @else if pairs.is_empty() { (nothing(texts.no_difference())) }
            @else { div.card { table.fit {
                thead { tr {
                    th scope="col" { (texts.data_id()) }
                    th scope="col" { (texts.difference()) }
                    th.acts-column scope="col" { span.hidden { (texts.actions()) } }
                } }
                tbody { @for (key, pair) in pairs.iter().take(ROWS_MAX) { (row(key, pair)) } }
            } } }
            @if pairs.len() > ROWS_MAX { p.centre.dim { (texts.left_out(&grouped(pairs.len() - ROWS_MAX))) } }
            @if own != other { p.centre.dim { (texts.are_equal(total - pairs.len())) } }
        }
    };
    Ok(page(frame.around(texts.compare_namespaces(), &content)))
}
