//! Shows which configurations are protected. Administrators set that with the command line.

use crate::html::Texts;
use crate::html::format::or_dash;
use crate::request::visit::{Visit, may};
use maud::{Markup, html};
use muster_config::{ConfigPattern, Protection};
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
pub(super) fn badge(texts: Texts, protections: &[Protection], key: &ConfigKey) -> Markup {
    let reviewers = reviewers_of(protections, &[key]);
    html! { @if !reviewers.is_empty() {
        " " span.badge.off title={ (texts.reviewers_role()) ": " (reviewers.join(", ")) } { (texts.is_protected()) }
    } }
}

pub(super) fn table(call: &Visit, texts: Texts, protections: &[Protection]) -> Markup {
    html! {
        @if call.naming.is_linked() && !protections.is_empty() { p.note.warn { (texts.nacos_passes_protections()) } }
        div.card {
            @if protections.is_empty() { div.none { h2 { (texts.no_protections()) } } } @else {
                table.fit {
                    thead { tr {
                        th scope="col" { (texts.configs()) }
                        th scope="col" { (texts.reviewers_role()) }
                        th scope="col" { (texts.exempt_roles()) }
                    } }
                    tbody { @for protection in protections { tr {
                        th scope="row" { code { (protection.pattern) } }
                        td {
                            (protection.reviewers)
                            @if call.configs.lacks_reviewers(protection) { " " span.badge.ill { (texts.lacks_reviewers()) } }
                        }
                        td { (or_dash(texts, &protection.exempt.join(", "))) }
                    } } }
                }
            }
        }
        p.first.dim { (texts.how_to_protect()) " " code { "muster config protect PATTERN --reviewers ROLE" } }
    }
}
