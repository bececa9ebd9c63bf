//! The list of services, which is the first page of the console.

use crate::html::format::{age, link, wrappable};
use crate::html::frame::{Frame, Visitor};
use crate::html::icons::{icon, tone};
use crate::html::number::grouped;
use crate::html::{Texts, bars};
use crate::request::key::{group_note, link_about, namespace_parameter, parameters_of, service_link};
use crate::request::service_list::{Cause, ServiceRow, ServicesPage, ServicesQuery};
use maud::{Html, html};
use muster_model::{ServiceOrder, ServiceState};
use std::net::{IpAddr, SocketAddr};

impl ServicesPage {
    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let texts = frame.texts();
        frame.live(
            texts.services(),
            &html! {
                (self.head(texts))
                section #list {
                    (self.filters(texts))
                    @for member in &self.silent { p.note.warn { (texts.member_silent(*member)) } }
                    @if !self.is_complete && self.silent.is_empty() { p.note.warn { (texts.subscribers_missing()) } }
                    @if is_address(&self.query.search) {
                        p.add { a href=(link("address", &[("host", &self.query.search), ("ns", &frame.namespace)])) { (texts.everything_at(&self.query.search)) } }
                    }
                    div.card {
                        @if self.rows.is_empty() { (self.nothing(frame)) } @else { (self.table(texts)) }
                    }
                }
            },
        )
    }

    fn head(&self, texts: Texts) -> Html {
        let query = &self.query;
        html! {
            div.head {
                h1 { (texts.services()) }
                a.btn href=(link("connect", &[namespace_parameter(&query.namespace)])) { (texts.connect()) }
                @if self.may_write {
                    a.btn.main href=(link("new-service", &[namespace_parameter(&query.namespace)])) data-dialog { (texts.new_service()) "…" }
                }
            }
        }
    }

    fn filters(&self, texts: Texts) -> Html {
        let (query, all) = (&self.query, self.by_state.iter().map(|(_, count)| count).sum::<usize>());
        let shown = |state: ServiceState, count: usize| count > 0 || query.state == Some(state);
        html! {
            ul.sieve aria-label=(texts.filter_by_state()) {
                li { a href=(query.with(|other| other.state = None)) aria-current=[query.state.is_none().then_some("true")] {
                    (texts.all()) " " b { (grouped(all)) }
                } }
                @for (state, count) in self.by_state.iter().filter(|(state, count)| shown(*state, *count)) {
                    li { a href=(query.with(|other| other.state = Some(*state))) title=(texts.state_means(*state))
                        aria-current=[(query.state == Some(*state)).then_some("true")]
                    {
                        span.(tone(*state)) { (icon(state.as_str(), 12)) }
                        (texts.state_of(*state)) " " b { (grouped(*count)) }
                    } }
                }
            }
        }
    }

    fn table(&self, texts: Texts) -> Html {
        let column = |sort: ServiceOrder, class: &str, label: &str| {
            let is_sorted = self.query.sort == sort;
            let direction = if sort == ServiceOrder::Name {
                "ascending"
            } else {
                "descending"
            };
            html! {
                th scope="col" class=(class) aria-sort=[is_sorted.then_some(direction)] {
                    a href=(self.query.with(|other| other.sort = sort)) title=(texts.sorted_by(label)) { (label) }
                }
            }
        };
        html! {
            table {
                thead { tr {
                    (column(ServiceOrder::State, "state", texts.state()))
                    (column(ServiceOrder::Name, "", texts.service()))
                    th.why.wide scope="col" { (texts.why()) }
                    (column(ServiceOrder::Instances, "inst", texts.serving()))
                    (column(ServiceOrder::Subscribers, "num mid", texts.subscribers()))
                    (column(ServiceOrder::Changed, "num wide", texts.changed()))
                } }
                tbody #rows { @for row in &self.rows { (row.render(texts, self.now_ms)) } }
            }
            (self.foot(texts))
        }
    }

    fn foot(&self, texts: Texts) -> Html {
        let ServicesQuery { page, size, .. } = self.query;
        let first = (page - 1) * size;
        let last = first + self.rows.len();
        html! {
            div.foot {
                span { (texts.page_of(first + 1, last, self.total)) }
                @if self.total > ServicesQuery::SIZES[0] {
                    span.sizes.mid { (texts.rows())
                        @for other in ServicesQuery::SIZES {
                            " " a href=(self.query.with(|it| it.size = other)) aria-current=[(size == other).then_some("true")] { (other) }
                        }
                    }
                }
                span.acts.mid {
                    @for format in ["csv", "json"] {
                        a.btn.small href=(self.query.address("export", format)) { (texts.export()) " " (format.to_uppercase()) }
                    }
                }
                @if self.total > size {
                    span.turn {
                        @if page > 1 { a.btn.small href=(self.query.with(|it| it.page = page - 1)) { (texts.previous()) } }
                        @if last < self.total { a.btn.small href=(self.query.with(|it| it.page = page + 1)) { (texts.next()) } }
                    }
                }
            }
        }
    }

    fn nothing(&self, frame: &Frame) -> Html {
        let (texts, query) = (frame.texts(), &self.query);
        if !query.search.is_empty() || query.state.is_some() || query.page > 1 {
            return html! {
                div.none {
                    h2 { (texts.nothing_found()) }
                    @if let Some(word) = &self.unknown_key { p.long { (texts.only_in_names(word)) } }
                    @for (namespace, count) in &self.elsewhere {
                        p { a href=(query.with(|it| it.namespace.clone_from(namespace))) {
                            (texts.found_in(namespace, &grouped(*count)))
                        } }
                    }
                    p { a.btn href=(query.with(|it| (it.search, it.state) = (String::new(), None))) { (texts.clear_search()) } }
                }
            };
        }
        let (_, namespace) = namespace_parameter(&query.namespace);
        let instance = [
            ("serviceName", "hello"),
            ("namespaceId", namespace),
            ("ip", "127.0.0.1"),
            ("port", "8080"),
        ];
        html! {
            div.none {
                h2 { (texts.nothing_registered()) }
                @if frame.visitor == Visitor::Anybody {
                    p { (texts.how_to_register()) }
                    pre { "curl -X POST '" (self.address) "/" (link("v1/ns/instance", &instance)) "'" }
                    p.dim { (texts.hello_leaves()) }
                } @else {
                    // These examples log in.
                    p { a.btn.main href=(link("connect", &[namespace_parameter(&query.namespace)])) { (texts.connect()) } }
                }
            }
        }
    }
}

impl ServiceRow {
    /// The page that tells more about the cause: the instances, or the service that somebody probably meant.
    fn cause_page(&self) -> Option<String> {
        let service = &self.key;
        let (namespace, name) = (service.namespace().as_str(), service.name().as_str());
        Some(match &self.cause {
            Cause::Nothing => return None,
            Cause::InGroup(group) => link("service", &parameters_of([namespace, group, name])),
            Cause::InNamespace(namespace) => link("services", &[("ns", namespace), ("q", name)]),
            Cause::Unhealthy(address)
            | Cause::Disabled(address)
            | Cause::Withheld(address, _)
            | Cause::Kept(address, _) => link_about("why", service, &[("address", address)]),
            Cause::UsesSite(_) | Cause::UsesSilentSite(_) | Cause::Weightless => link_about("service", service, &[]),
            Cause::SomeUnhealthy(_) => link_about("service", service, &[("q", "is:unhealthy")]),
            Cause::SomeDisabled(_) => link_about("service", service, &[("q", "is:disabled")]),
        })
    }

    /// The cause of the state, with a link to more about it.
    pub(crate) fn cause(&self, texts: Texts) -> Html {
        html! { @if let Some(page) = self.cause_page() { a href=(page) { (self.cause.text(texts)) } } }
    }

    pub(crate) fn render(&self, texts: Texts, now_ms: u64) -> Html {
        let (id, counts) = (bars::short_id('s', &self.key), self.instances);
        html! {
            tr id=(id) {
                td.state.(tone(self.state)) { (icon(self.state.as_str(), 14)) i { (texts.state_of(self.state)) } }
                th scope="row" {
                    a.name id={ "n" (id) } href=(service_link(&self.key)) { (wrappable(self.key.name().as_str())) }
                    (group_note(&self.key))
                }
                td.cause.wide { (self.cause(texts)) }
                td.inst {
                    @if counts.total == 0 { span.dim { (texts.none()) } } @else {
                        span { b { (grouped(counts.serving)) } " " span.dim { "/ " (grouped(counts.total)) } }
                        (bars::bar(counts))
                    }
                }
                td.num.mid { (grouped(self.subscribers)) }
                td.num.wide.dim { @match self.changed_ms { Some(at) => (age(texts, at, now_ms)), None => (texts.no_details()) } }
            }
        }
    }
}

/// Whether a search is for one address, with or without a port.
fn is_address(search: &str) -> bool {
    search.parse::<IpAddr>().is_ok() || search.parse::<SocketAddr>().is_ok()
}

impl Cause {
    fn text(&self, texts: Texts) -> String {
        match self {
            Cause::UsesSite(site) => texts.uses_site(site),
            Cause::UsesSilentSite(site) => texts.uses_silent_site(site),
            Cause::Nothing => String::new(),
            Cause::Weightless => texts.weightless().to_owned(),
            Cause::InGroup(group) => texts.other_group(group),
            Cause::InNamespace(namespace) => texts.other_namespace(namespace),
            Cause::Unhealthy(address) => texts.is_unhealthy(address),
            Cause::SomeUnhealthy(count) => texts.some_unhealthy(*count),
            Cause::Disabled(address) => texts.is_disabled(address),
            Cause::Withheld(address, pod) => texts.is_withheld(address, pod),
            Cause::Kept(address, pod) => texts.is_kept(address, pod),
            Cause::SomeDisabled(count) => texts.some_disabled(*count),
        }
    }
}
