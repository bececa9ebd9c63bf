//! Which ephemeral instances the other members list differently than this node.

use crate::html::comparison::TRAVELLING_MS;
use crate::html::format::age;
use crate::html::frame::{Frame, Section};
use crate::html::icons::icon;
use crate::html::{Texts, bars};
use crate::request::frame::frame;
use crate::request::key::{group_note, service_link};
use crate::request::visit::{Visit, page};
use crate::service::instance_row::state_of;
use futures_util::future::join_all;
use maud::{Html, html};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{Instance, InstanceKey, MemberId, NamespaceId, ServiceKey};
use muster_naming::{Difference, Naming};
use muster_operations::ask_members::answering;
use std::collections::BTreeMap;
use std::sync::Arc;

/// An instance as this node lists it, and as those members list it that differ.
struct Comparison {
    here: Option<Arc<Instance>>,
    there: BTreeMap<MemberId, Option<Arc<Instance>>>,
    changed_ms: u64,
}

async fn ask(
    naming: &Naming,
    member: MemberId,
    answers: Result<(), String>,
) -> (MemberId, Result<Vec<Difference>, String>) {
    let differences = match answers {
        Ok(()) => naming.ephemeral().differences(member).await,
        Err(reason) => Err(reason),
    };
    (member, differences)
}

pub(super) async fn show(call: Visit) -> Result<Reply, Failure> {
    let _turn = call.server.listings.turn_to_ask(call.context.source).await?;
    let members = call.naming.membership().view();
    let requests = answering(&call.naming).into_iter();
    let requests: Vec<_> = requests.map(|(id, answers)| ask(&call.naming, id, answers)).collect();
    let (mut nodes, mut silent) = (vec![members.local], Vec::new());
    let mut all: BTreeMap<(ServiceKey, InstanceKey), Comparison> = BTreeMap::new();
    for (member, differences) in join_all(requests).await {
        let found = match differences {
            Ok(found) => found,
            Err(reason) => {
                silent.push((member.0, reason));
                continue;
            }
        };
        nodes.push(member);
        for one in found {
            let comparison = all.entry((one.service, one.key)).or_insert(Comparison {
                here: one.here,
                there: BTreeMap::new(),
                changed_ms: one.changed_ms,
            });
            comparison.there.insert(member, one.there);
            comparison.changed_ms = comparison.changed_ms.max(one.changed_ms);
        }
    }
    nodes.sort_unstable();
    let view = ComparePage {
        rows: all
            .into_iter()
            .map(|((service, key), comparison)| row(service, &key, &comparison, &nodes))
            .collect(),
        nodes: nodes.iter().map(|node| node.0).collect(),
        silent,
        now_ms: call.server.clock.wall_ms(),
    };
    Ok(page(view.render(&frame(&call, Some(Section::Nodes)))))
}

fn row(service: ServiceKey, key: &InstanceKey, comparison: &Comparison, nodes: &[MemberId]) -> DifferenceRow {
    let listed = |node: &MemberId| {
        // Members that do not differ list the instance as this node does.
        let instance = comparison.there.get(node).unwrap_or(&comparison.here);
        instance.as_ref().map(|instance| Listing {
            healthy: instance.healthy,
            enabled: instance.enabled,
        })
    };
    DifferenceRow {
        service,
        address: key.to_string(),
        listed: nodes.iter().map(listed).collect(),
        changed_ms: comparison.changed_ms,
    }
}

/// How a node lists an instance.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Listing {
    pub healthy: bool,
    pub enabled: bool,
}

/// An instance that the nodes list differently.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct DifferenceRow {
    pub service: ServiceKey,
    pub address: String,
    /// In the order of [`ComparePage::nodes`]. `None` if the node does not list it.
    pub listed: Vec<Option<Listing>>,
    pub changed_ms: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct ComparePage {
    /// The nodes that have answered.
    pub nodes: Vec<u64>,
    /// The others, and why they have not.
    pub silent: Vec<(u64, String)>,
    /// The first differences.
    pub rows: Vec<DifferenceRow>,
    pub now_ms: u64,
}

impl ComparePage {
    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let texts = frame.texts();
        frame.around(texts.compare(), &self.content(texts))
    }

    fn content(&self, texts: Texts) -> Html {
        html! {
            p.path { a href="nodes" { (texts.nodes()) } }
            div.head { h1 { (texts.compare()) } }
            p.sum.dim { (texts.compare_is()) }
            @for (node, reason) in &self.silent { p.note.warn { (texts.node()) " " (node) ": " (texts.status_of(reason)) } }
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

    fn row(&self, texts: Texts, row: &DifferenceRow) -> Html {
        let service = &row.service;
        let is_travelling = self.now_ms.saturating_sub(row.changed_ms) < TRAVELLING_MS;
        // Then the nodes differ in what is not shown here.
        let is_same_state = row.listed.windows(2).all(|pair| pair[0] == pair[1]);
        html! {
            tr id=(bars::short_id('d', &(service_link(service), &row.address))) {
                th scope="row" {
                    a.name href=(service_link(service)) { (service.name().as_str()) } (group_note(service))
                    @if *service.namespace() != NamespaceId::public() { " " small { (service.namespace()) } }
                }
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

fn cell(texts: Texts, listed: Option<Listing>) -> Html {
    let Some(Listing { healthy, enabled }) = listed else {
        return html! { span.ill { (texts.not_listed()) } };
    };
    let (tone, shape, word) = state_of(texts, Some(healthy), enabled);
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
                Some(Listing {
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
