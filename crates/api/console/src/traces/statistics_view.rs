//! The page with the rate, the errors and the durations of requests, as the stored traces show them.

use super::search_view::{MissingSpans, TracesQuery, missing_spans};
use crate::html::Texts;
use crate::html::format::{duration, link, or_dash, with_time};
use crate::html::frame::Frame;
use crate::html::number::grouped;
use maud::{Html, html};
use muster_collector::{Figures, Statistics};

#[derive(Clone, Debug)]
pub(crate) struct StatisticsPage {
    /// With a service, the rows are its endpoints.
    pub query: TracesQuery,
    /// The services that have sent spans.
    pub services: Vec<String>,
    pub statistics: Statistics,
    pub missing: MissingSpans,
    pub now_ms: u64,
}

impl StatisticsPage {
    /// The rows that a page shows.
    const SIZE: usize = 500;

    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let (texts, rows) = (frame.texts(), &self.statistics.rows);
        frame.around(
            texts.statistics(),
            &html! {
                div.head {
                    h1 { (texts.traces()) }
                    (self.query.choices(texts, &self.services))
                    form #find action="statistics" { button.no-script { (texts.search()) } }
                }
                (self.query.tabs(texts, "statistics"))
                section #list {
                    (missing_spans(texts, &self.missing))
                    div.card {
                        @if rows.is_empty() { div.none { h2 { (texts.nothing_found()) } } } @else { (self.table(texts)) }
                    }
                    @if rows.len() > Self::SIZE { p.centre.dim { (texts.left_out(&grouped(rows.len() - Self::SIZE))) } }
                    p.first.dim {
                        @if !rows.is_empty() { (with_time(texts.counted_since(), self.since_ms())) " " }
                        (texts.traces_are_kept())
                    }
                }
            },
        )
    }

    fn since_ms(&self) -> u64 {
        self.statistics.since_us.map_or(self.now_ms, |us| us / 1_000)
    }

    fn table(&self, texts: Texts) -> Html {
        html! {
            table {
                thead { tr {
                    th scope="col" { @if self.query.service.is_empty() { (texts.service()) } @else { (texts.endpoint()) } }
                    th.num.wide scope="col" { (texts.requests()) }
                    th.num scope="col" { (texts.per_minute()) }
                    th.num scope="col" { (texts.errors()) }
                    th.num.mid scope="col" { "p50" }
                    th.num scope="col" { "p95" }
                    th.num.mid scope="col" { "p99" }
                } }
                tbody { @for row in self.statistics.rows.iter().take(Self::SIZE) { (self.row(texts, row)) } }
            }
        }
    }

    fn row(&self, texts: Texts, row: &Figures) -> Html {
        let minutes = self.query.minutes.to_string();
        let (page, service, operation) = match &*self.query.service {
            "" => ("statistics", &*row.name, ""),
            service => ("traces", service, &*row.name),
        };
        let to = |page, search| {
            link(
                page,
                &[
                    ("service", service),
                    ("operation", operation),
                    ("q", search),
                    ("minutes", &minutes),
                ],
            )
        };
        // A rate from the first seconds says little.
        let counted_minutes = (self.now_ms.saturating_sub(self.since_ms()) as f64 / 60_000.0).max(1.0);
        let [p50, p95, p99] = row
            .percentiles_us
            .map(|us| or_dash(texts, &us.map(duration).unwrap_or_default()));
        html! {
            tr {
                th scope="row" { a.name href=(to(page, "")) { (or_dash(texts, &row.name)) } }
                td.num.wide { (grouped(row.requests)) }
                td.num { (format!("{:.2}", row.requests as f64 / counted_minutes)) }
                td.num {
                    @if row.errors == 0 { span.dim { "0 %" } } @else {
                        a.ill href=(to("traces", "error")) { (share(row.errors, row.requests)) }
                    }
                }
                td.num.mid { (p50) }
                td.num { (p95) }
                td.num.mid { (p99) }
            }
        }
    }
}

/// A percentage that shows also a single failure.
fn share(some: usize, all: usize) -> String {
    match 100.0 * some as f64 / all as f64 {
        ..0.1 => "< 0.1 %".to_owned(),
        percent => format!("{percent:.1} %"),
    }
}
