//! Compares two versions of a configuration.

use super::difference::{difference, draft_of, reveal_link};
use super::parts::{ConfigParams, author, frame, gray_named, link_to, page, path};
use super::proposing::may_change;
use crate::html::format::{action_on, time};
use crate::request::visit::Visit;
use maud::html;
use muster_config::{Entry, Operation};
use muster_http::extract::Params;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::ConfigKey;
use muster_runtime::long_work;
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;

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
    /// The Data ID there, if it is another one.
    with_id: Option<String>,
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
            let id = query.with_id.as_deref().unwrap_or(key.id.as_str());
            other = ConfigKey::parse(with, key.group.as_str(), id).map_err(Refusal::from)?;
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
                    @if query.with.is_some() { b { (key.namespace) " / " (key.id) " · " } }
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
