//! What the pages for configurations share: their addresses, their frame, and small pieces of HTML.

use crate::assets::EDITOR;
use crate::html::Texts;
use crate::html::format::{hidden_fields, link};
use crate::html::frame::{Frame, Section};
use crate::html::switcher::{NamespaceRow, count};
use crate::request::key::{namespace_parameter, parameters_of};
use crate::request::visit::{self, Visit};
use crate::request::{frame, namespace};
use maud::{Html, html};
use muster_config::{Cause, Entry, Operation, Review, Rule, Version};
use muster_http::endpoint::{READ, WRITE};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ConfigKey, GroupName, NamespaceId, Resource};
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;

/// A configuration, as the address of a page names it.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct ConfigParams {
    pub(super) ns: String,
    pub(super) group: String,
    pub(super) id: String,
}

impl ConfigParams {
    pub(super) fn key(&self) -> Result<ConfigKey, Refusal> {
        let usual = GroupName::default_group();
        let group = if self.group.is_empty() {
            usual.as_str()
        } else {
            &self.group
        };
        Ok(ConfigKey::parse(self.ns.trim(), group.trim(), self.id.trim())?)
    }
}

fn parameters(key: &ConfigKey) -> [(&'static str, &str); 3] {
    let [namespace, group, _] = parameters_of([key.namespace.as_str(), key.group.as_str(), ""]);
    [namespace, group, ("id", key.id.as_str())]
}

/// The address of a page about a configuration.
pub(crate) fn link_to(page: &str, key: &ConfigKey, more: &[(&str, &str)]) -> String {
    link(page, &[&parameters(key), more].concat())
}

/// The address of a page about a namespace.
pub(crate) fn link_in(page: &str, namespace: &NamespaceId, more: &[(&str, &str)]) -> String {
    let namespace = namespace_parameter(namespace.as_str());
    link(page, &[&[namespace], more].concat())
}

pub(super) fn link_to_proposal(id: &str) -> String {
    link("proposal", &[("id", id)])
}

/// Hidden fields that name a configuration.
pub(super) fn key_fields(key: &ConfigKey) -> Html {
    hidden_fields(&parameters(key))
}

pub(super) fn frame(call: &Visit) -> Frame {
    frame::frame(call, Some(Section::Configs))
}

/// The response with a page. Browsers must not keep it on disk, because it can contain secrets.
pub(super) fn page(page: Html) -> Reply {
    visit::page(page).not_cached()
}

pub(super) fn may_write(call: &Visit, key: &ConfigKey) -> bool {
    let (namespace, group, id) = (&key.namespace, key.group.as_str(), key.id.as_str());
    visit::may(call, WRITE, Resource::Config { namespace, group, id })
}

/// The namespaces to choose from, each with the number of its configurations.
pub(crate) fn namespaces(call: &Visit, chosen: &NamespaceId) -> Result<Vec<NamespaceRow>, Failure> {
    // On a form, the check asks for the permission to write, which the author of a proposal can lack.
    if !call.context.caller.allows(READ, Resource::Anything) {
        call.naming.check_read(&call.context, Resource::Anything)?;
    }
    let mut rows = namespace::namespaces(call, chosen);
    count(&mut rows, &call.configs.namespaces(&call.context));
    Ok(rows)
}

/// The links above the title, down to the namespace or to a configuration in it.
pub(super) fn path(texts: Texts, namespace: &NamespaceId, key: Option<&ConfigKey>) -> Html {
    html! {
        p.path {
            a href=(link_in("configs", namespace, &[])) { (texts.configs()) " / " (namespace) }
            @if let Some(key) = key {
                " / " a href=(link_in("configs", namespace, &[("q", &format!("group:{}", key.group))])) { (key.group) }
                " / " a href=(link_to("config", key, &[])) { (key.id) }
            }
        }
    }
}

/// The heading of one configuration on a page with several.
pub(super) fn file_heading(key: &ConfigKey) -> Html {
    html! { h2.part.long.plain { a href=(link_to("config", key, &[])) { (key.id) } " " small { (key.namespace) " / " (key.group) } } }
}

/// Who has written a version: the user, or else the address.
pub(crate) fn author(entry: &Entry) -> &str {
    if entry.author.is_empty() {
        &entry.source
    } else {
        &entry.author
    }
}

/// What a write has done.
pub(crate) fn operation_of(texts: Texts, version: &Version) -> String {
    let word = match (&version.entry.cause, version.operation) {
        (Cause::RolledBack(number), _) => return texts.rolled_back_to(*number),
        (Cause::Promoted(_), _) => texts.promoted(),
        (Cause::Published, Operation::Created) => texts.created(),
        (Cause::Published, Operation::Updated) => texts.updated(),
        (Cause::Published, Operation::Removed) if version.entry.gray.is_some() => texts.end_gray(),
        (Cause::Published, Operation::Removed) => texts.removed(),
    };
    word.to_owned()
}

/// Who has approved a version, or why it needed no approval. It follows the author.
pub(crate) fn review_mark(texts: Texts, entry: &Entry) -> Html {
    let mark = match &entry.review {
        None => return html! {},
        // The reviewer has enlarged or promoted the rollout later. The same name twice would read as an approval of one's own change.
        Some(Review::Approved { proposal, by }) if *by == entry.author => {
            html! { a href=(link_to_proposal(proposal)) { (texts.approved_earlier()) } }
        }
        Some(Review::Approved { proposal, by }) => {
            html! { a href=(link_to_proposal(proposal)) { (texts.approved_by(by)) } }
        }
        Some(Review::Draft { proposal, by }) => {
            html! { a href=(link_to_proposal(proposal)) { (texts.draft_published_by(by)) } }
        }
        Some(Review::Emergency { reason }) => html! { b.ill title=(reason) { (texts.by_emergency()) } },
        Some(Review::Exempt) => html! { (texts.by_exempt_role()) },
        Some(Review::Undo) => html! { (texts.by_undo()) },
        Some(Review::SiteCopy) => html! { (texts.by_site_copy()) },
        Some(Review::NacosCopy) => html! { span.warn { (texts.by_nacos_copy()) } },
    };
    html! { p.reason.dim { (mark) } }
}

/// The clients that a rule selects.
pub(crate) fn audience(texts: Texts, rule: &Rule) -> String {
    match rule {
        Rule::Share(_) => texts.share_of_clients(&rule.expression()),
        Rule::Tag(tag) => texts.tag_of_clients(tag),
        Rule::Addresses(_) | Rule::Labels(_) => rule.expression(),
    }
}

/// The kinds of rules, each with its name and an example.
pub(super) fn rule_kinds(texts: Texts) -> [(&'static str, &'static str, &'static str); 4] {
    [
        ("share", texts.by_share(), texts.share_is()),
        ("beta", texts.by_address(), texts.addresses_are()),
        ("tag", texts.by_tag(), texts.tag_is()),
        ("labels", texts.by_labels(), texts.labels_are()),
    ]
}

/// Gives line numbers and highlighting to the `textarea` or the `pre` in `text`. The page needs [`editor_script`].
pub(super) fn code(texts: Texts, format: &str, place: Option<String>, text: &Html) -> Html {
    html! { code-editor #code format=(format) place=[place] label=(texts.content()) phrases=(texts.editor_phrases()) { (text) } }
}

pub(super) fn editor_script() -> Html {
    html! { script #editor defer src=(EDITOR.link()) {} }
}

/// A card that says why there is no table.
pub(super) fn nothing(text: &str) -> Html {
    html! { div.card { div.none { h2 { (text) } } } }
}

/// Returns a gray version that the visitor has named.
pub(super) fn gray_named(call: &Visit, key: &ConfigKey, name: &str) -> Result<Entry, Failure> {
    let gone = || muster_config::Error::NotFound(format!("the gray release {name} was not found"));
    Ok(find_gray(call, key, name)?.ok_or_else(gone)?)
}

pub(super) fn find_gray(call: &Visit, key: &ConfigKey, name: &str) -> Result<Option<Entry>, Failure> {
    let mut grays = call.configs.grays(&call.context, key)?.into_iter();
    Ok(grays.find(|entry| entry.gray.as_ref().is_some_and(|gray| gray.name == name)))
}
