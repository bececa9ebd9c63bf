//! The page with the instances that the nodes list differently.

use crate::address::{group, namespace};
use crate::format::age;
use crate::icons::icon;
use crate::page::{Frame, TRAVELLING_MS};
use crate::service::state_of;
use crate::target::page_of;
use crate::{Texts, bars};
use maud::{Markup, html};
use muster_model::ServiceKey;

/// How a node lists an instance.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Listed {
    pub healthy: bool,
    pub enabled: bool,
}

/// An instance that the nodes list differently.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DifferenceRow {
    pub service: ServiceKey,
    pub address: String,
    /// In the order of [`ComparePage::nodes`]. `None` if the node does not list it.
    pub listed: Vec<Option<Listed>>,
    pub changed_ms: u64,
}

#[derive(Clone, Debug)]
pub struct ComparePage {
    /// The nodes that have answered.
    pub nodes: Vec<u64>,
    /// The others, and why they have not.
    pub silent: Vec<(u64, String)>,
    /// The first differences.
    pub rows: Vec<DifferenceRow>,
    pub now_ms: u64,
}

impl ComparePage {
    pub fn render(&self, frame: &Frame) -> Markup {
        let texts = frame.texts();
        frame.around(texts.compare(), &self.content(texts))
    }

    fn content(&self, texts: Texts) -> Markup {
        html! {
            p.path { a href="nodes" { (texts.nodes()) } }
            div.head { h1 { (texts.compare()) } }
            p.sum.dim { (texts.compare_is()) }
            @for (node, reason) in &self.silent { p.note.warn { (texts.node()) " " (node) ": " (texts.reason_of(reason)) } }
            @if self.nodes.len() > 1 { div.card.first {
                @if self.rows.is_empty() { div.none { h2 { (texts.lists_are_equal(self.nodes.len())) } } } @else {
                    table.fit {
                        thead { tr {
                            th scope="col" { (texts.service()) }
                            th scope="col" { (texts.address()) }
                            @for node in &self.nodes { th scope="col" { (texts.node()) " " (node) } }
                            th.mid scope="col" { (texts.changed()) }
                        } }
                        tbody #rows { @for row in &self.rows { (self.row(texts, row)) } }
                    }
                }
            } }
        }
    }

    fn row(&self, texts: Texts, row: &DifferenceRow) -> Markup {
        let service = &row.service;
        let is_travelling = self.now_ms.saturating_sub(row.changed_ms) < TRAVELLING_MS;
        // Then the nodes differ in what is not shown here.
        let is_same_state = row.listed.windows(2).all(|pair| pair[0] == pair[1]);
        html! {
            tr id=(bars::short_id('d', &(page_of(service), &row.address))) {
                th scope="row" { a.name href=(page_of(service)) { (service.name().as_str()) } (group(service)) (namespace(service)) }
                td.address { (row.address) @if is_same_state { " " small { (texts.other_data()) } } }
                @for listed in &row.listed { td { (cell(texts, *listed)) } }
                td.mid {
                    (age(texts, row.changed_ms, self.now_ms))
                    @if is_travelling { " " small { (texts.travelling()) } }
                }
            }
        }
    }
}

fn cell(texts: Texts, listed: Option<Listed>) -> Markup {
    let Some(Listed { healthy, enabled }) = listed else {
        return html! { span.ill { (texts.not_listed()) } };
    };
    let (tone, shape, word) = state_of(texts, healthy, enabled);
    html! { span.(tone) { (icon(shape, 12)) " " (word) } }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_difference_shows_what_each_node_lists_and_a_young_one_is_still_on_its_way() {
        let row = |name: &str, changed_ms| DifferenceRow {
            service: ServiceKey::parse("public", "DEFAULT_GROUP", name).unwrap(),
            address: "10.0.0.1:80".to_owned(),
            listed: vec![
                Some(Listed {
                    healthy: true,
                    enabled: true,
                }),
                None,
            ],
            changed_ms,
        };
        let page = |rows| ComparePage {
            nodes: vec![1, 2],
            silent: Vec::new(),
            rows,
            now_ms: 60_000,
        };
        let old = page(vec![row("orders", 0)]).content(Texts::English).into_string();
        assert!(
            old.contains("service?name=orders") && old.contains("not listed"),
            "{old}"
        );
        assert!(!old.contains("still on its way"), "{old}");
        let young = page(vec![row("orders", 59_000)]).content(Texts::English).into_string();
        assert!(young.contains("still on its way"), "{young}");
        let equal = page(Vec::new()).content(Texts::English).into_string();
        assert!(equal.contains("2 nodes list the same instances"), "{equal}");
    }
}
