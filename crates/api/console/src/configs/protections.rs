//! Shows which configurations are protected.

use crate::html::Texts;
use crate::html::format::{action_on, link, or_dash};
use crate::html::frame::Frame;
use crate::request::visit::{Visit, may};
use maud::{Html, html};
use muster_config::{ConfigPattern, Privilege, Protection};
use muster_http::endpoint::READ;
use muster_model::{ConfigKey, NamespaceId, Resource};
use std::collections::BTreeSet;

/// Empty for a visitor who may read no configuration.
pub(super) fn visible_protections(call: &Visit) -> Vec<Protection> {
    // The audit would record a refusal that the visitor has not asked for.
    if !call.configs.has_protections() || !may(call, READ, Resource::AnyConfig(None)) {
        return Vec::new();
    }
    call.configs.protections(&call.context).unwrap_or_default()
}

/// The roles that a reviewer of all these configurations needs.
pub(super) fn reviewers_of(protections: &[Protection], keys: &[&ConfigKey]) -> Vec<String> {
    let names: Vec<_> = keys.iter().map(ToString::to_string).collect();
    let covering = protections
        .iter()
        .filter(|it| names.iter().any(|name| it.pattern.matches(name)));
    let roles: BTreeSet<_> = covering.map(|it| it.reviewers.clone()).collect();
    roles.into_iter().collect()
}

pub(super) fn cover_part_of(protections: &[Protection], namespace: &NamespaceId) -> bool {
    let Some(whole) = ConfigPattern::parse(&format!("{namespace}:*:config/*")) else {
        return false;
    };
    protections.iter().any(|it| it.pattern.overlaps(&whole))
}

/// Marks a protected configuration.
pub(super) fn badge(texts: Texts, protections: &[Protection], key: &ConfigKey) -> Html {
    let reviewers = reviewers_of(protections, &[key]);
    html! { @if !reviewers.is_empty() {
        " " span.badge.off title={ (texts.reviewers_role()) ": " (reviewers.join(", ")) } { (texts.is_protected()) }
    } }
}

fn may_protect(call: &Visit) -> bool {
    Privilege::OverrideProtections.is_held(&call.context)
}

/// The link to the form at `address`, for administrators.
pub(super) fn protect_link(call: &Visit, texts: Texts, address: &str) -> Html {
    html! { @if may_protect(call) { a.btn href=(address) { (texts.protect()) "…" } } }
}

fn actions(frame: &Frame, protection: &Protection) -> Html {
    let (texts, pattern) = (frame.texts(), protection.pattern.to_string());
    let [within, group, id] = protection.pattern.parts();
    let edit = link(
        "protect-configs",
        &[
            ("ns", &frame.namespace),
            ("within", within),
            ("group", group),
            ("id", id),
            ("reviewers", &protection.reviewers),
            ("exempt", &protection.exempt.join(", ")),
        ],
    );
    let remove = link("unprotect-configs", &[("ns", &frame.namespace), ("pattern", &pattern)]);
    html! { div.acts {
        a.btn.small href=(edit) aria-label=(action_on(texts.edit(), &pattern)) { (texts.edit()) }
        a.btn.small href=(remove) data-dialog aria-label=(action_on(texts.unprotect(), &pattern)) { (texts.unprotect()) "…" }
    } }
}

pub(super) fn table(call: &Visit, frame: &Frame, protections: &[Protection]) -> Html {
    let texts = frame.texts();
    html! {
        @if call.naming.is_linked() && !protections.is_empty() { p.note.warn { (texts.nacos_passes_protections()) } }
        div.card {
            @if protections.is_empty() { div.none { h2 { (texts.no_protections()) } } } @else {
                table.fit {
                    thead { tr {
                        th scope="col" { (texts.configs()) }
                        th scope="col" { (texts.reviewers_role()) }
                        th scope="col" { (texts.exempt_roles()) }
                        @if may_protect(call) { th.acts-column scope="col" { span.hidden { (texts.actions()) } } }
                    } }
                    tbody { @for protection in protections { tr {
                        th scope="row" { code { (protection.pattern) } }
                        td {
                            (protection.reviewers)
                            @if call.configs.lacks_reviewers(protection) { " " span.badge.ill { (texts.lacks_reviewers()) } }
                        }
                        td { (or_dash(texts, &protection.exempt.join(", "))) }
                        @if may_protect(call) { td.acts-column { (actions(frame, protection)) } }
                    } } }
                }
            }
        }
        p.first.dim { (texts.protect_is()) @if !may_protect(call) { " " (texts.how_to_protect()) } }
    }
}
