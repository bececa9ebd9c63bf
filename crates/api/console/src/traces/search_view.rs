//! The page for searching traces.

use crate::html::Texts;
use crate::html::bars::short_id;
use crate::html::format::{age, duration, link, search_field, with_time};
use crate::html::frame::Frame;
use crate::html::icons::icon;
use crate::html::number::grouped;
use maud::{Html, html};
use muster_collector::Missing;
use muster_model::MemberId;
use std::collections::BTreeMap;

/// The members whose spans are not on a page.
pub(crate) type MissingSpans = BTreeMap<MemberId, Missing>;

pub(crate) fn missing_spans(texts: Texts, missing: &MissingSpans) -> Html {
    html! {
        @for (MemberId(member), reason) in missing {
            p.note.warn { @match reason {
                Missing::NoAnswer => (texts.spans_of_silent(*member)),
                Missing::TooMany => (texts.spans_of_full(*member)),
            } }
        }
    }
}

/// What the address of the page says.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct TracesQuery {
    /// Empty for all services.
    pub service: String,
    /// The name of a span of that service. Empty for all.
    pub operation: String,
    /// The id of a trace, or conditions for tags.
    pub search: String,
    pub shortest_ms: u64,
    pub minutes: u64,
}

impl TracesQuery {
    /// The durations that can be chosen. 0 for any.
    pub(crate) const SHORTEST_MS: [u64; 4] = [0, 10, 100, 1_000];
    /// The periods that can be chosen.
    pub(crate) const MINUTES: [u64; 4] = [15, 60, 360, 1_440];
    pub(crate) const MINUTES_USUAL: u64 = 60;

    /// The fields of the form `find` for service and period.
    pub(crate) fn choices(&self, texts: Texts, services: &[String]) -> Html {
        let period = |minutes: u64| match minutes {
            60.. => texts.last_hours(minutes / 60),
            _ => texts.last_minutes(minutes),
        };
        html! {
            select name="minutes" form="find" aria-label=(texts.period()) {
                @for minutes in Self::MINUTES {
                    option value=(minutes) selected[minutes == self.minutes] { (period(minutes)) }
                }
            }
            select name="service" form="find" aria-label=(texts.service()) {
                (options(texts.all_services(), services, &self.service))
            }
        }
    }

    /// The links between the search and the statistics.
    pub(crate) fn tabs(&self, texts: Texts, current: &str) -> Html {
        let minutes = self.minutes.to_string();
        html! {
            nav.tabs aria-label=(texts.traces()) {
                @for (page, name) in [("traces", texts.search()), ("statistics", texts.statistics())] {
                    a href=(link(page, &[("service", &self.service), ("minutes", &minutes)]))
                        aria-current=[(page == current).then_some("page")] { (name) }
                }
            }
        }
    }
}

fn options(all: &str, names: &[String], chosen: &str) -> Html {
    html! {
        option value="" { (all) }
        @for name in names { option value=(name) selected[name == chosen] { (name) } }
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct TraceRow {
    pub id: String,
    /// The service and the name of the first span.
    pub service: String,
    pub name: String,
    /// The first [`TraceRow::SERVICES_MAX`] services that take part.
    pub services: Vec<String>,
    pub spans: usize,
    pub has_failed: bool,
    pub started_ms: u64,
    pub duration_us: u64,
}

impl TraceRow {
    /// More do not fit into a line.
    pub(crate) const SERVICES_MAX: usize = 20;
}

#[derive(Clone, Debug)]
pub(crate) struct TracesPage {
    pub query: TracesQuery,
    /// The services that have sent spans.
    pub services: Vec<String>,
    /// The names of the spans of the chosen service.
    pub operations: Vec<String>,
    pub rows: Vec<TraceRow>,
    /// How far back the stored traces go.
    pub since_ms: Option<u64>,
    pub missing: MissingSpans,
    /// The address of this node, with `http://` or `https://`.
    pub address: String,
    pub now_ms: u64,
}

impl TracesPage {
    /// The traces that a page shows.
    pub(crate) const SIZE: usize = 100;
    /// The services or operations that can be chosen. Further ones can only be in the address of the page.
    pub(crate) const CHOICES_MAX: usize = 1_000;

    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let texts = frame.texts();
        frame.live(
            texts.traces(),
            &html! {
                (self.head(texts))
                (self.query.tabs(texts, "traces"))
                section #list {
                    (missing_spans(texts, &self.missing))
                    div.card {
                        @if !self.rows.is_empty() { (self.table(texts)) }
                        @else if self.services.is_empty() {
                            div.none {
                                h2 { (texts.no_traces()) }
                                p { (texts.how_to_send_traces()) }
                                pre { (self.address) }
                            }
                        } @else { div.none { h2 { (texts.nothing_found()) } } }
                    }
                    @if self.rows.len() >= Self::SIZE {
                        p.centre { (texts.only_newest_traces(Self::SIZE)) " " a.btn.small href=(self.slower_ones()) { (texts.slower_traces()) } }
                    }
                    p.first.dim {
                        @if let Some(since_ms) = self.since_ms { (with_time(texts.traces_since(), since_ms)) " " }
                        (texts.traces_are_kept())
                    }
                }
            },
        )
    }

    /// The address of the same search for traces that are slower than half of those on this page.
    fn slower_ones(&self) -> String {
        let mut durations_us: Vec<_> = self.rows.iter().map(|row| row.duration_us).collect();
        durations_us.sort_unstable();
        let (query, ms) = (&self.query, durations_us[durations_us.len() / 2] / 1_000 + 1);
        let (minutes, ms) = (query.minutes.to_string(), ms.to_string());
        let search = [
            ("service", &query.service),
            ("operation", &query.operation),
            ("q", &query.search),
            ("minutes", &minutes),
            ("ms", &ms),
        ];
        link("traces", &search.map(|(name, value)| (name, value.as_str())))
    }

    fn head(&self, texts: Texts) -> Html {
        let query = &self.query;
        let shortest_ms =
            std::collections::BTreeSet::from_iter(TracesQuery::SHORTEST_MS.into_iter().chain([query.shortest_ms]));
        html! {
            div.head {
                h1 { (texts.traces()) }
                (query.choices(texts, &self.services))
                select name="operation" form="find" aria-label=(texts.operation()) disabled[query.service.is_empty()] {
                    (options(texts.all_operations(), &self.operations, &query.operation))
                }
                select name="ms" form="find" aria-label=(texts.shortest()) {
                    @for ms in shortest_ms {
                        option value=(ms) selected[ms == query.shortest_ms] {
                            @if ms == 0 { (texts.any_duration()) } @else { (texts.at_least(&duration(ms * 1_000))) }
                        }
                    }
                }
                form #find .find role="search" action="traces" {
                    (search_field(&query.search, texts.search_traces_hint(), texts.search_traces()))
                    button { (texts.search()) }
                }
            }
        }
    }

    fn table(&self, texts: Texts) -> Html {
        html! {
            table {
                thead { tr {
                    th.state scope="col" { (texts.state()) }
                    th scope="col" { (texts.trace()) }
                    th.why.wide scope="col" { (texts.services()) }
                    th.num.mid scope="col" { (texts.spans()) }
                    th.num scope="col" { (texts.shortest()) }
                    th.num.wide scope="col" { (texts.time()) }
                } }
                tbody #rows { @for row in &self.rows { (self.row(texts, row)) } }
            }
        }
    }

    fn row(&self, texts: Texts, row: &TraceRow) -> Html {
        let (tone, shape, word) = match row.has_failed {
            true => ("ill", "down", texts.failed()),
            false => ("well", "healthy", texts.succeeded()),
        };
        let id = short_id('t', &row.id);
        html! {
            tr id=(id) {
                td.state.(tone) { (icon(shape, 14)) i { (word) } }
                th scope="row" { a.name id={ "n" (id) } href=(link("trace", &[("id", &row.id)])) { (row.service) " " (row.name) } }
                td.cause.wide { (row.services.join(", ")) }
                td.num.mid { (grouped(row.spans)) }
                td.num { (duration(row.duration_us)) }
                td.num.wide.dim { (age(texts, row.started_ms, self.now_ms)) }
            }
        }
    }
}
