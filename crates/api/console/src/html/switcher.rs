//! The namespaces to choose from, and the search for services that most pages have at the top.

use super::Texts;
use super::number::grouped;
use maud::{Markup, html};
use muster_model::NamespaceId;

/// A namespace that can be chosen.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct NamespaceRow {
    pub id: String,
    pub name: String,
    /// The number of its services, or of its configurations on their pages.
    pub services: usize,
}

/// The options of a `select` for namespaces.
pub(crate) fn options(namespaces: &[NamespaceRow], chosen: &str) -> Markup {
    html! { @for namespace in namespaces {
        option value=(namespace.id) selected[namespace.id == chosen] { (namespace.name) " (" (grouped(namespace.services)) ")" }
    } }
}

/// The search for services at the top of a page.
#[derive(Clone, Debug)]
pub(crate) struct Finder {
    /// The namespace of the page.
    pub namespace: String,
    /// Those that can be chosen. Empty if the page itself offers them, or if there are many.
    pub namespaces: Vec<NamespaceRow>,
}

impl Finder {
    /// The script opens another namespace at once. Without it, the Enter key does.
    pub(crate) fn render(&self, texts: Texts) -> Markup {
        html! {
            form #seek .seek role="search" aria-label=(texts.search_services()) action="services" {
                @if !self.namespaces.is_empty() {
                    select name="ns" aria-label=(texts.namespace()) { (options(&self.namespaces, &self.namespace)) }
                } @else if self.namespace != NamespaceId::public().as_str() {
                    input type="hidden" name="ns" value=(self.namespace);
                }
                input type="search" name="q" placeholder=(texts.search_services()) aria-label=(texts.search_services())
                    autocomplete="off" spellcheck="false";
            }
        }
    }
}
