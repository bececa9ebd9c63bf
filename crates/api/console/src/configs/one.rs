//! The page of a configuration: its content, its history, its clients and its gray releases.

use super::difference::reveal_link;
use super::parts::{
    ConfigParams, audience, author, code, editor_script, frame, link_in, link_to, nothing, page, path, review_mark,
};
use super::proposing::may_change;
use super::protections::{self, visible_protections};
use super::selection::selector;
use super::{clients, history, proposals};
use crate::html::Texts;
use crate::html::format::{age, or_dash};
use crate::html::number::grouped;
use crate::request::visit::Visit;
use maud::{Html, html};
use muster_config::Entry;
use muster_config_files::mask;
use muster_http::extract::Params;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::ConfigKey;
use muster_operations::config_listeners::{self, Delivery};
use muster_runtime::long_work;
use schemars::JsonSchema;
use serde::Deserialize;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct Query {
    tab: String,
    secrets: bool,
}

pub(crate) async fn show(
    call: Visit,
    Params(names): Params<ConfigParams>,
    Params(query): Params<Query>,
) -> Result<Reply, Failure> {
    let (key, store, context) = (&names.key()?, &call.configs, &call.context);
    // The count needs a leader. The rest of the page does not.
    let delivery = match call.naming.raft_status().leader {
        Some(_) => config_listeners::of_config(&call.operations, &call.naming, store, context, key)
            .await
            .ok(),
        None => None,
    };
    let (entry, grays) = (store.query(context, key)?, store.grays(context, key)?);
    let (frame, may_change, now_ms) = (frame(&call), may_change(&call, key), call.server.clock.wall_ms());
    let texts = frame.texts();
    let clients = delivery.as_ref().map_or(&[][..], |delivery| &delivery.clients);
    let current = store.current(context, key)?;
    let overrides = delivery
        .iter()
        .zip(&entry)
        .flat_map(|(delivery, main)| delivery.overrides(&current, main));
    // Gray releases are meant to override the main content. Only one that is older than it keeps a change from clients.
    let is_older = |name: &str| {
        current
            .version(Some(name))
            .zip(entry.as_ref())
            .is_some_and(|(gray, main)| gray.created_ms < main.modified_ms || gray.version < main.version)
    };
    let kept = overrides
        .filter(|(gray, _)| is_older(&gray.name))
        .map(|(_, clients)| clients.len())
        .sum();
    let (tab, body) = match (&*query.tab, &entry) {
        ("clients", _) if delivery.is_none() => ("clients", nothing(texts.listeners_unknown())),
        ("clients", _) => ("clients", clients::table(texts, clients, clients::Subject::Address)),
        ("history", _) | (_, None) => {
            let versions = long_work(|| store.history(context, key))?;
            let table = history::table(texts, key, &versions, may_change, now_ms);
            ("history", table)
        }
        (_, Some(entry)) => {
            let reveal = reveal_link(texts, &link_to("config", key, &[]), query.secrets);
            ("", content(texts, entry, reveal, now_ms))
        }
    };
    let tabs = [
        ("", texts.content()),
        ("history", texts.history()),
        ("clients", texts.listeners()),
    ];
    let whole = html! {
        (editor_script())
        (path(texts, &key.namespace, Some(key)))
        (head(&call, texts, key, entry.is_some(), may_change))
        p.sum #delivery role="status" {
            (protections::badge(texts, &visible_protections(&call), key))
            @if entry.is_none() { span.badge.ill { (texts.config_is_gone()) } }
            @match &delivery { Some(delivery) => (clients::summary(texts, delivery, kept)), None => span.warn { (texts.listeners_unknown()) } }
        }
        (proposals::of_file(&call, texts, key, ""))
        div #grays { @for version in &grays { (gray(texts, key, version, delivery.as_ref(), may_change)) } }
        nav.tabs #tabs aria-label=(texts.config()) {
            @for (name, label) in tabs.into_iter().filter(|(name, _)| entry.is_some() || !name.is_empty()) {
                a href=(link_to("config", key, &[("tab", name)])) aria-current=[(name == tab).then_some("page")] {
                    (label) @if name == "clients" && delivery.is_some() { " " span.dim { (grouped(clients.len())) } }
                }
            }
        }
        section #list { (body) }
    };
    Ok(page(frame.live(key.id.as_str(), &whole)))
}

fn head(call: &Visit, texts: Texts, key: &ConfigKey, exists: bool, may_change: bool) -> Html {
    let is_protected = !protections::reviewers_of(&visible_protections(call), &[key]).is_empty();
    let protect = link_in(
        "protect-configs",
        &key.namespace,
        &[("group", key.group.as_str()), ("id", key.id.as_str())],
    );
    let selected = |page: &str| link_in(page, &key.namespace, &[("key", &selector(key))]);
    html! {
        div.head {
            h1.long { (key.id) }
            @if exists && !is_protected { (protections::protect_link(call, texts, &protect)) }
            @if exists && crate::request::visit::may_clone(call) { a.btn href=(selected("clone-configs")) { (texts.clone_verb()) "…" } }
            @if exists && may_change { a.btn href=(selected("delete-configs")) data-dialog { (texts.delete()) "…" } }
            @if may_change { a.btn.main href=(link_to("edit-config", key, &[])) { (if exists { texts.edit() } else { texts.new_config() }) } }
        }
    }
}

fn content(texts: Texts, entry: &Entry, reveal: Option<Html>, now_ms: u64) -> Html {
    let shown = match reveal {
        Some(_) => long_work(|| mask(&entry.content)),
        None => entry.content.to_string(),
    };
    let facts = [
        (texts.write_note(), &entry.note),
        (texts.description(), &entry.description),
        (texts.application(), &entry.app),
        (texts.tags(), &entry.tags),
        (texts.format(), &entry.format),
        ("MD5", &entry.md5),
    ];
    html! {
        div.beside {
            div {
                // HTML drops the first line break.
                (code(texts, &entry.format, None, &html! { pre { "\n" (shown) } }))
                @if let Some(reveal) = reveal.filter(|_| shown != *entry.content) { p.first { span.dim { (texts.are_masked()) } " " (reveal) } }
            }
            dl.card.about {
                dt { (texts.version()) } dd { (entry.version) }
                dt { (texts.changed()) } dd { (age(texts, entry.modified_ms, now_ms)) " " span.dim { (author(entry)) } (review_mark(texts, entry)) }
                @for (label, value) in facts { dt { (label) } dd { (or_dash(texts, value)) } }
            }
        }
    }
}

/// A gray release that is running, with what can be done to it.
fn gray(texts: Texts, key: &ConfigKey, version: &Entry, delivery: Option<&Delivery>, may_change: bool) -> Html {
    let Some(gray) = &version.gray else { return html! {} };
    let all = delivery.into_iter().flat_map(|delivery| &delivery.clients);
    let own: Vec<_> = all.filter(|client| client.gray.as_ref() == Some(&gray.name)).collect();
    let current = own.iter().filter(|client| client.is_current).count();
    let act = |act: &str| link_to("config-act", key, &[("act", act), ("gray", &gray.name)]);
    html! {
        div.card.gray {
            span.long.grows {
                b { (texts.gray()) " · " (audience(texts, &gray.rule)) }
                @if !own.is_empty() { br; span.dim { (texts.clients_have(current, own.len())) } }
            }
            a.btn.small href=(link_to("config-diff", key, &[("gray", &gray.name)])) { (texts.difference()) }
            @if may_change {
                a.btn.small href=(link_to("edit-config", key, &[("gray", &gray.name)])) { (texts.edit()) }
                a.btn.small href=(act("rule")) data-dialog { (texts.change_rule()) "…" }
                a.btn.small href=(act("end")) data-dialog { (texts.end_gray()) "…" }
                a.btn.small.main href=(act("promote")) data-dialog { (texts.promote()) "…" }
            }
        }
    }
}
