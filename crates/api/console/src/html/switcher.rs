//! The choice of the namespace and the search, which every page has at the top.

use super::Texts;
use super::format::hidden_fields;
use super::number::grouped;
use super::section::Section;
use maud::{Html, html};
use muster_model::NamespaceId;
use std::collections::BTreeMap;

/// A namespace that can be chosen.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct NamespaceRow {
    pub id: String,
    pub name: String,
    /// The number of its services or configurations, on the pages that list them.
    pub count: Option<usize>,
}

pub(crate) fn count(namespaces: &mut [NamespaceRow], counts: &BTreeMap<NamespaceId, usize>) {
    for row in namespaces {
        let found = NamespaceId::parse(&row.id).ok().and_then(|id| counts.get(&id).copied());
        row.count = Some(found.unwrap_or(0));
    }
}

/// The options of a `select` for namespaces.
pub(crate) fn options(namespaces: &[NamespaceRow], chosen: &str) -> Html {
    html! { @for namespace in namespaces {
        option value=(namespace.id) selected[namespace.id == chosen] {
            (namespace.name) @if let Some(count) = namespace.count { " (" (grouped(count)) ")" }
        }
    } }
}

/// The bar below the navigation.
#[derive(Clone, Debug)]
pub(crate) struct Finder {
    /// The page that shows another namespace.
    pub list: &'static str,
    pub searched: Section,
    /// The namespace of the page.
    pub namespace: String,
    pub namespaces: Vec<NamespaceRow>,
    /// Whether it links to the page of the namespaces.
    pub has_link: bool,
    /// What the list on this page is searched for, and its other parameters. Empty on other pages.
    pub search: String,
    pub filters: Vec<(&'static str, String)>,
}

impl Finder {
    pub(crate) fn render(&self, texts: Texts) -> Html {
        let (label, hint) = match self.searched {
            Section::Configs => (texts.search_configs(), texts.search_configs_hint()),
            Section::Changes => (texts.search_changes(), texts.search_changes_hint()),
            _ => (texts.search_services(), texts.search_hint()),
        };
        let filters: Vec<_> = self
            .filters
            .iter()
            .map(|(name, value)| (*name, value.as_str()))
            .collect();
        let is_public = self.namespace == NamespaceId::public().as_str();
        html! {
            div #finder .finder {
                form #scope action=(self.list) {
                    label.dim for="ns" { (texts.namespace()) }
                    select #ns name="ns" autocomplete="off" { (options(&self.namespaces, &self.namespace)) }
                    (hidden_fields(&[("q", &self.search)])) (hidden_fields(&filters))
                    button.no-script { (texts.view()) }
                    @if self.has_link { a href="namespaces" { (texts.manage()) } }
                }
                form #seek role="search" aria-label=(label) action=(self.searched.page()) {
                    input #sought type="search" name="q" value=(self.search) placeholder={ (label) " · " (hint) } aria-label=(label)
                        autocomplete="off" spellcheck="false";
                    (hidden_fields(&[("ns", if is_public { "" } else { &self.namespace })])) (hidden_fields(&filters))
                    button #go { (texts.search()) }
                }
            }
        }
    }
}
