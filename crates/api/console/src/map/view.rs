//! The page with the map of a namespace: which service depends on which.

use super::layout::{Arrow, BOX_HEIGHT, Place, layout};
use crate::html::Texts;
use crate::html::format::{duration, link};
use crate::html::frame::Frame;
use crate::html::icons::{icon, tone};
use crate::html::number::grouped;
use crate::request::key::parameters_of;
use crate::traces::search_view::{MissingSpans, missing_spans};
use maud::{Html, html};
use muster_model::{GroupName, NamespaceId, ServiceState};

const COLUMN_GAP: usize = 120;
/// More characters of a name do not fit into a node.
const NAME_CHARS_MAX: usize = 25;

/// What the address of the page says.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct MapQuery {
    pub namespace: String,
    pub group: String,
    /// The service in the middle. Empty for the whole namespace.
    pub name: String,
    /// How many steps the services are away from it.
    pub depth: usize,
}

impl MapQuery {
    pub(crate) const DEPTH_MAX: usize = 4;

    fn link(&self) -> String {
        let own = |text: &str, usual: &str| if text == usual { String::new() } else { text.to_owned() };
        link(
            "map",
            &[
                ("ns", &own(&self.namespace, NamespaceId::public().as_str())),
                ("group", &own(&self.group, GroupName::default_group().as_str())),
                ("name", &self.name),
                ("depth", &own(&self.depth.to_string(), "1")),
            ],
        )
    }

    fn with(&self, change: impl FnOnce(&mut Self)) -> String {
        let mut other = self.clone();
        change(&mut other);
        other.link()
    }
}

/// A service, or an application that uses services.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct MapNode {
    pub group: String,
    pub name: String,
    /// `None` if it is not registered.
    pub state: Option<ServiceState>,
}

impl MapNode {
    /// Two services can have the same name, for example if a consumer asks for it in the wrong group.
    fn label(&self) -> String {
        if self.group.is_empty() || self.group == GroupName::default_group().as_str() {
            self.name.clone()
        } else {
            format!("{} {}", self.name, self.group)
        }
    }
}

/// What connects two nodes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Relation {
    /// A subscription. Whether it is used is not known.
    Declared,
    /// A subscription without a call, although traces show other calls of the subscriber.
    Unused,
    /// A subscription with calls.
    Called,
    /// Calls without a subscription.
    Undeclared,
}

impl Relation {
    fn class(self) -> &'static str {
        match self {
            Relation::Declared => "declared",
            Relation::Unused => "unused",
            Relation::Called => "called",
            Relation::Undeclared => "undeclared",
        }
    }

    /// A short piece of its line.
    fn sample(self) -> Html {
        html! { svg.line width="36" height="8" aria-hidden="true" { path.(self.class()) d="M0 4H36" {} } }
    }
}

/// One node uses another. Both are places in [`MapPage::nodes`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct MapEdge {
    pub from: usize,
    pub to: usize,
    pub relation: Relation,
    pub calls: u64,
    pub errors: u64,
    /// 95 % of the calls took at most this time, in microseconds. `None` if it is not known.
    pub p95_us: Option<u64>,
}

#[derive(Clone, Debug)]
pub(crate) struct MapPage {
    pub query: MapQuery,
    pub nodes: Vec<MapNode>,
    pub edges: Vec<MapEdge>,
    /// Nodes that are not in `nodes`.
    pub left_out: usize,
    /// Whether calls are known from traces.
    pub is_observed: bool,
    /// Whether the subscribers of all members are known.
    pub is_complete: bool,
    /// Members that did not say who subscribes there.
    pub silent: Vec<u64>,
    pub missing: MissingSpans,
}

impl MapPage {
    /// The most nodes of a map. More cannot be read.
    pub(crate) const NODES_MAX: usize = 60;

    fn service_page(&self, node: &MapNode) -> String {
        link(
            "service",
            &parameters_of([&self.query.namespace, &node.group, &node.name]),
        )
    }

    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let texts = frame.texts();
        frame.around(
            texts.map(),
            &html! {
                (self.head(texts))
                section #list .first {
                    p.add.dim { (texts.map_is()) " " (texts.map_click()) }
                    @for member in &self.silent { p.note.warn { (texts.member_silent(*member)) } }
                    @if !self.is_complete && self.silent.is_empty() { p.note.warn { (texts.subscribers_missing()) } }
                    (missing_spans(texts, &self.missing))
                    @if self.edges.is_empty() { div.card { div.none { h2 { (texts.no_relations()) } } } } @else {
                        div.card { div.map { (self.picture(texts)) } (self.legend(texts)) }
                        @if self.left_out > 0 { p.centre.dim { (texts.left_out(&grouped(self.left_out))) } }
                        div.card.first { (self.table(texts)) }
                    }
                }
            },
        )
    }

    fn head(&self, texts: Texts) -> Html {
        let query = &self.query;
        html! {
            div.head {
                h1.long { (texts.map()) @if !query.name.is_empty() { ": " (query.name) } }
                @if !query.name.is_empty() {
                    @if query.depth < MapQuery::DEPTH_MAX {
                        a.btn href=(query.with(|it| it.depth += 1)) { (texts.farther()) }
                    }
                    @if query.depth > 1 { a.btn href=(query.with(|it| it.depth -= 1)) { (texts.nearer()) } }
                    a.btn href=(query.with(|it| it.name.clear())) { (texts.whole_namespace()) }
                }
            }
        }
    }

    fn picture(&self, texts: Texts) -> Html {
        let arrow = |edge: &MapEdge| Arrow {
            from: edge.from,
            to: edge.to,
            look: edge.relation as usize,
        };
        let placed = layout(self.nodes.len(), &self.edges.iter().map(arrow).collect::<Vec<_>>());
        let sides = sides(&self.nodes, &placed.boxes);
        let width = sides.last().map_or(0, |(_, right)| right + 2);
        html! {
            svg width=(width) height=(placed.height) role="group" aria-label=(texts.map()) {
                marker #tip viewBox="0 0 8 8" refX="8" refY="4" markerWidth="8" markerHeight="8" markerUnits="userSpaceOnUse" orient="auto" {
                    polygon points="0,0 8,4 0,8" {}
                }
                @for (edge, route) in self.edges.iter().zip(&placed.routes) {
                    path.(edge.relation.class()) d=(line(route, &sides)) marker-end="url(#tip)" data-ends={ (edge.from) " " (edge.to) } {}
                }
                @for (number, place) in placed.boxes.iter().enumerate() { (self.node(number, sides[place.column], place.y)) }
            }
        }
    }

    fn legend(&self, texts: Texts) -> Html {
        let lines = [
            (Relation::Declared, texts.declared()),
            (Relation::Unused, texts.unused()),
            (Relation::Called, texts.is_called()),
            (Relation::Undeclared, texts.is_undeclared()),
        ];
        // Only traces tell the other kinds apart.
        let lines = &lines[..if self.is_observed { lines.len() } else { 1 }];
        let states = |look: &str| {
            let states = ServiceState::ALL.into_iter().filter(|state| tone(*state) == look);
            let others = (look == "off").then(|| texts.not_registered());
            states
                .map(|state| texts.state_of(state))
                .chain(others)
                .collect::<Vec<_>>()
                .join(" / ")
        };
        html! {
            ul.legend aria-label=(texts.legend()) {
                @for (relation, words) in lines { li { (relation.sample()) (words) } }
                @for look in ["well", "warn", "ill", "off"] { li { span.box.(look) {} (states(look)) } }
            }
        }
    }

    fn node(&self, number: usize, (left, right): (usize, usize), y: f64) -> Html {
        let node = &self.nodes[number];
        let name = node.label();
        let start: String = name.chars().take(NAME_CHARS_MAX).collect();
        // The service in the middle is the first one.
        let is_centre = number == 0 && !self.query.name.is_empty();
        let target = match node.state {
            Some(_) if is_centre => self.service_page(node),
            _ => self.centred(node),
        };
        html! {
            a href=(target) data-node=(number) aria-current=[is_centre.then_some("true")] {
                title { (name) }
                rect.(node.state.map_or("off", tone)) x=(left) y=(y - BOX_HEIGHT / 2.0) width=(right - left) height=(BOX_HEIGHT) rx="6" {}
                text x=(left + 10) y=(y + 4.0) { (start) @if start.len() < name.len() { "…" } }
            }
        }
    }

    /// The map with this service in the middle.
    fn centred(&self, node: &MapNode) -> String {
        self.query.with(|it| {
            it.group.clone_from(&node.group);
            it.name.clone_from(&node.name);
            it.depth = 1;
        })
    }

    fn table(&self, texts: Texts) -> Html {
        html! {
            table {
                thead { tr {
                    th scope="col" { (texts.caller()) }
                    th scope="col" { (texts.service()) }
                    th scope="col" { (texts.relation()) }
                } }
                tbody { @for edge in &self.edges {
                    tr {
                        td { (self.name(texts, edge.from)) }
                        td { (self.name(texts, edge.to)) }
                        td {
                            span.mid { (edge.relation.sample()) } " "
                            (relation(texts, edge))
                        }
                    }
                } }
            }
        }
    }

    fn name(&self, texts: Texts, place: usize) -> Html {
        let node = &self.nodes[place];
        match node.state {
            Some(state) => html! {
                span.(tone(state)) title=(texts.state_of(state)) { (icon(state.as_str(), 12)) } " "
                a.name href=(self.service_page(node)) { (node.name) }
                @if node.group != GroupName::default_group().as_str() { " " small { (node.group) } }
            },
            None => html! { (node.name) " " small { (texts.not_registered()) } },
        }
    }
}

fn relation(texts: Texts, edge: &MapEdge) -> Html {
    let calls = grouped(edge.calls as usize);
    html! {
        @match edge.relation {
            Relation::Declared => (texts.declared()),
            Relation::Unused => (texts.unused()),
            Relation::Called => (texts.called(&calls)),
            Relation::Undeclared => span.warn { (texts.called_unsubscribed(&calls)) },
        }
        @if edge.errors > 0 { ", " span.ill { (texts.calls_failed(&grouped(edge.errors as usize))) } }
        @if let Some(p95_us) = edge.p95_us { ", " (texts.mostly_within(&duration(p95_us))) }
    }
}

/// The left and the right side of each column. It is as wide as its longest name.
fn sides(nodes: &[MapNode], places: &[Place]) -> Vec<(usize, usize)> {
    let mut widths = vec![0; places.iter().map(|place| place.column + 1).max().unwrap_or(0)];
    for (node, place) in nodes.iter().zip(places) {
        let label = node.label();
        let letters = label.chars().take(NAME_CHARS_MAX + 1);
        let width: usize = letters
            .map(|letter| {
                if letter.is_ascii() && !letter.is_uppercase() {
                    8
                } else {
                    12
                }
            })
            .sum();
        widths[place.column] = widths[place.column].max(width + 24);
    }
    let mut next = 2;
    let side = |width: usize| {
        let left = next;
        next += width + COLUMN_GAP;
        (left, left + width)
    };
    widths.into_iter().map(side).collect()
}

/// The line of a route: straight through the columns, and curved between them.
fn line(route: &[Place], sides: &[(usize, usize)]) -> String {
    let is_back = route[0].column > route[1].column;
    // Where the line enters a column, and where it leaves it.
    let ends = |place: &Place| {
        let (left, right) = sides[place.column];
        if is_back { (right, left) } else { (left, right) }
    };
    // Lines to the left meet a box lower than the others, so that they do not seem to continue them.
    let y = |step: usize| {
        let is_box = step == 0 || step == route.len() - 1;
        route[step].y + if is_back && is_box { 8.0 } else { 0.0 }
    };
    let curve = |step: usize| {
        let (from, to) = (ends(&route[step - 1]).1, ends(&route[step]).0);
        let middle = from.midpoint(to);
        format!("H{from}C{middle} {} {middle} {1} {to} {1}", y(step - 1), y(step))
    };
    let last = route.len() - 1;
    let bends = (1..=last).filter(|step| *step == last || y(*step) != y(step - 1));
    format!(
        "M{} {}{}",
        ends(&route[0]).1,
        y(0),
        bends.map(curve).collect::<String>()
    )
}
