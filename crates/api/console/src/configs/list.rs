//! The list of the configurations of a namespace, and of those that were deleted.

use super::listening::ip_in;
use super::parts::{audience, author, frame, link_in, link_to, link_to_proposal, nothing, page};
use super::proposals;
use super::proposing::may_change;
use super::protections::{self, visible_protections};
use super::selection::{ConfigSearch, selector};
use crate::html::Texts;
use crate::html::bars::short_id;
use crate::html::format::{action_on, age, hidden_fields, wrappable};
use crate::html::number::grouped;
use crate::request::namespace::listed_namespace;
use crate::request::visit::{Visit, may, may_clone};
use maud::{Html, html};
use muster_config::{Entry, Page, Proposal, ProposalState, Protection};
use muster_config_files::mask;
use muster_http::endpoint::WRITE;
use muster_http::extract::Params;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ConfigKey, NamespaceId, Resource};
use schemars::JsonSchema;
use serde::Deserialize;

const PAGE_ROWS: usize = 100;
/// The value of `sort` that puts the newest first.
const BY_TIME: &str = "changed";
/// Longer contents get no excerpt, because all of a content must be masked for it.
const EXCERPTED_BYTES_MAX: usize = 100_000;
const EXCERPT_CHARS: usize = 160;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct Query {
    q: String,
    /// From 1.
    page: usize,
    deleted: bool,
    sort: String,
    /// How many configurations the visitor has just imported.
    written: Option<usize>,
}

struct List<'a> {
    call: &'a Visit,
    texts: Texts,
    namespace: NamespaceId,
    query: Query,
    wanted: ConfigSearch,
    offset: usize,
    protections: Vec<Protection>,
    proposals: Vec<Proposal>,
}

pub(crate) async fn show(call: Visit, Params(query): Params<Query>) -> Result<Reply, Failure> {
    let namespace = listed_namespace(&call)?;
    let frame = frame(&call).counted(&call.configs.namespaces(&call.context));
    let list = List {
        call: &call,
        protections: visible_protections(&call),
        proposals: call
            .configs
            .undecided_proposals_of(&call.context, |key| key.namespace == namespace),
        texts: frame.texts(),
        wanted: ConfigSearch::parse(&namespace, &query.q),
        offset: query.page.saturating_sub(1).saturating_mul(PAGE_ROWS),
        namespace,
        query,
    };
    Ok(page(frame.live(list.texts.configs(), &list.render()?)))
}

impl List<'_> {
    fn is_by_time(&self) -> bool {
        self.query.deleted || self.query.sort == BY_TIME
    }

    fn find(&self) -> Result<Page, Failure> {
        if !self.is_by_time() {
            return self.wanted.find(self.call, self.offset, PAGE_ROWS);
        }
        let mut all = if self.query.deleted {
            let removed = self.call.configs.removed(&self.call.context, &self.namespace)?;
            let found = removed
                .into_iter()
                .filter(|(key, version)| self.wanted.finds_deleted(key, &version.entry));
            found.map(|(key, version)| (key, version.entry)).collect()
        } else {
            self.wanted.find(self.call, 0, usize::MAX)?.entries
        };
        all.sort_by_key(|(_, entry)| std::cmp::Reverse(entry.modified_ms));
        Ok(Page {
            total: all.len(),
            entries: all.into_iter().skip(self.offset).take(PAGE_ROWS).collect(),
        })
    }

    fn link(&self, deleted: bool, page: usize) -> String {
        let page = if page > 1 { page.to_string() } else { String::new() };
        let deleted = if deleted { "true" } else { "" };
        link_in(
            "configs",
            &self.namespace,
            &[
                ("q", &self.query.q),
                ("deleted", deleted),
                ("sort", &self.query.sort),
                ("page", &page),
            ],
        )
    }

    fn render(&self) -> Result<Html, Failure> {
        let (texts, query, found) = (self.texts, &self.query, self.find()?);
        let may_write = may(self.call, WRITE, Resource::Namespace(&self.namespace));
        let may_change = may_write || protections::cover_part_of(&self.protections, &self.namespace);
        let to = |page: &str| link_in(page, &self.namespace, &[]);
        let is_empty = found.total == 0 && query.q.is_empty() && !query.deleted;
        Ok(html! {
            div.head {
                h1 { (texts.configs()) }
                (proposals::counted_link(self.call, texts, &to("proposals")))
                (protections::protect_link(self.call, texts, &to("protect-configs")))
                @if may_change {
                    a.btn href=(to("import-configs")) { (texts.import()) }
                    a.btn.main href=(to("edit-config")) { (texts.new_config()) }
                }
            }
            (self.toolbar(found.total))
            section #list {
                @if let Some(ip) = ip_in(&query.q) {
                    p.add { a href=(link_in("listening", &self.namespace, &[("q", &query.q)])) { (texts.listening_of(&ip.to_string())) } }
                }
                @if let Some(count) = query.written { p.note.well role="status" { (texts.configs_written(count)) } }
                @if is_empty { div.card { div.none { h2 { (texts.no_configs()) } p.dim { (texts.no_configs_is()) } } } }
                @else if found.entries.is_empty() { (nothing(texts.nothing_found())) }
                @else { div.card { (self.table(&found)) (self.foot(&found)) } }
                form #chosen .many.card action="export-configs" data-reload {
                    (hidden_fields(&[("ns", self.namespace.as_str())]))
                    (texts.chosen_configs())
                    button.small { (texts.export()) }
                    @if may_clone(self.call) { button.small formaction="clone-configs" { (texts.clone_verb()) "…" } }
                    @if may_change { button.small formaction="delete-configs" { (texts.delete()) "…" } }
                }
            }
        })
    }

    /// The filters, and what can be done with all `total` results.
    fn toolbar(&self, total: usize) -> Html {
        let (texts, query) = (self.texts, &self.query);
        let of_results = |page: &str| link_in(page, &self.namespace, &[("q", &query.q)]);
        html! { div.toolbar {
            ul.sieve {
                @for (deleted, label) in [(false, texts.present()), (true, texts.deleted())] {
                    li { a href=(self.link(deleted, 1)) aria-current=[(deleted == query.deleted).then_some("true")] {
                        (label) @if deleted == query.deleted { " " b { (grouped(total)) } }
                    } }
                }
            }
            @if total > 0 && !query.deleted { div.acts.wraps {
                span.dim { @if query.q.is_empty() { (texts.all_configs(total)) } @else { (texts.found_configs(total)) } }
                a.btn.small href=(of_results("export-configs")) { (texts.export()) }
                @if may_clone(self.call) { a.btn.small href=(of_results("clone-configs")) { (texts.clone_verb()) "…" } }
            } }
            div.acts.wraps {
                a.btn.small href=(link_in("compare-configs", &self.namespace, &[])) { (texts.compare_namespaces()) }
                a.btn.small href=(link_in("listening", &self.namespace, &[])) { (texts.listening()) }
            }
        } }
    }

    /// The head of a column, which sorts the list. Deleted configurations are always sorted by time.
    fn column(&self, sort: &str, label: &str) -> Html {
        let is_sorted = (sort == BY_TIME) == self.is_by_time();
        let direction = if sort == BY_TIME { "descending" } else { "ascending" };
        let target = link_in("configs", &self.namespace, &[("q", &self.query.q), ("sort", sort)]);
        html! { th scope="col" aria-sort=[is_sorted.then_some(direction)] {
            @if self.query.deleted { (label) } @else { a href=(target) title=(self.texts.sorted_by(label)) { (label) } }
        } }
    }

    fn table(&self, found: &Page) -> Html {
        let texts = self.texts;
        html! {
            table.fit {
                thead { tr {
                    th.tick scope="col" {
                        span.hidden { (texts.chosen_configs()) }
                        @if !self.query.deleted { input #all .pick type="checkbox" aria-label=(texts.choose_all()); }
                    }
                    (self.column("", texts.data_id()))
                    th.mid scope="col" { (texts.group()) }
                    th.wide scope="col" { (texts.format()) }
                    th.wide scope="col" { (texts.application()) }
                    (self.column(BY_TIME, texts.changed()))
                    th.acts-column scope="col" { span.hidden { (texts.actions()) } }
                } }
                tbody #rows { @for (key, entry) in &found.entries { (self.row(key, entry)) } }
            }
        }
    }

    fn row(&self, key: &ConfigKey, entry: &Entry) -> Html {
        let (texts, is_deleted) = (self.texts, self.query.deleted);
        let grays = self.call.configs.grays(&self.call.context, key);
        let is_waiting = |it: &&Proposal| it.state == ProposalState::Open && it.keys.contains(key);
        let restore = || {
            link_to(
                "config-act",
                key,
                &[("act", "rollback"), ("version", &entry.version.to_string())],
            )
        };
        html! {
            tr id=(short_id('c', key)) {
                td.tick { @if !is_deleted {
                    input.pick type="checkbox" form="chosen" name="key" value=(selector(key)) aria-label=(texts.choose(key.id.as_str()));
                } }
                th scope="row" {
                    a.name href=(link_to("config", key, &[])) { (wrappable(key.id.as_str())) } " " small { (entry.description) }
                    (protections::badge(texts, &self.protections, key))
                    @for gray in grays.iter().flatten().filter_map(|entry| entry.gray.as_ref()) {
                        " " span.badge.warn title=(audience(texts, &gray.rule)) { (texts.gray()) }
                    }
                    @if let Some(proposal) = self.proposals.iter().find(is_waiting) {
                        " " a.badge href=(link_to_proposal(&proposal.id)) aria-label=(action_on(texts.proposal(), key)) { (texts.proposal()) }
                    }
                    div.slim.dim { (key.group) }
                    @if let Some((number, line)) = self.excerpt(&entry.content) { div { code { span.dim { (number) " " } (line) } } }
                }
                td.mid { (key.group) }
                td.wide.term.dim { @if !is_deleted { (entry.format) } }
                td.wide { (entry.app) }
                td.term { (age(texts, entry.modified_ms, self.call.server.clock.wall_ms())) " " small.mid { (author(entry)) } }
                td.acts-column { @if may_change(self.call, key) { div.acts {
                    @if is_deleted { a.btn.small href=(restore()) data-dialog
                        aria-label=(action_on(texts.restore(), key)) { (texts.restore()) "…" } }
                    @else { a.btn.small href=(link_to("edit-config", key, &[]))
                        aria-label=(action_on(texts.edit(), key)) { (texts.edit()) } }
                } } }
            }
        }
    }

    /// The first line with the searched text, masked, and its number.
    fn excerpt(&self, content: &str) -> Option<(usize, String)> {
        if self.wanted.text.is_empty() || content.len() > EXCERPTED_BYTES_MAX {
            return None;
        }
        let place = content.lines().position(|line| self.wanted.is_in(line))?;
        let line = mask(content)
            .lines()
            .nth(place)?
            .trim()
            .chars()
            .take(EXCERPT_CHARS)
            .collect();
        Some((place + 1, line))
    }

    fn foot(&self, found: &Page) -> Html {
        let (texts, query, page) = (self.texts, &self.query, self.query.page.max(1));
        let last = self.offset + found.entries.len();
        html! {
            div.foot {
                span { (texts.page_of(self.offset + 1, last, found.total)) }
                @if found.total > PAGE_ROWS { span.turn {
                    @if page > 1 { a.btn.small href=(self.link(query.deleted, page - 1)) { (texts.previous()) } }
                    @if last < found.total { a.btn.small href=(self.link(query.deleted, page + 1)) { (texts.next()) } }
                } }
            }
        }
    }
}
