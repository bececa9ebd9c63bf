//! The page of a trace, with its spans as a timeline.

use super::search_view::{MissingSpans, missing_spans};
use crate::html::Texts;
use crate::html::format::{age, duration, link, or_dash, time};
use crate::html::frame::Frame;
use crate::html::number::grouped;
use maud::{Html, html};
use std::collections::HashMap;

/// The width of the timeline in its own units.
const WIDTH: u64 = 1_000;
/// Deeper spans are not moved further to the right.
const DEPTH_MAX: usize = 12;
/// The colours for services in the style sheet.
const COLOURS: usize = 8;
/// The most steps of the time axis.
const STEPS_MAX: u64 = 6;

/// A span, below its parent.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct SpanRow {
    /// The number of its ancestors.
    pub depth: usize,
    pub service: String,
    pub name: String,
    /// Since the beginning of the trace.
    pub offset_us: u64,
    pub duration_us: Option<u64>,
    /// Why it has failed. The text can be empty.
    pub failure: Option<String>,
    /// Tags, and the other side of a call.
    pub details: Vec<(String, String)>,
    pub events: Vec<SpanEvent>,
}

impl SpanRow {
    pub(crate) const FAILURE_CHARS_MAX: usize = 300;
}

/// Something that has happened during a span, such as an exception.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct SpanEvent {
    /// Since the beginning of the trace.
    pub offset_us: u64,
    pub name: String,
    /// The type and the message of an exception.
    pub cause: String,
    /// Any number of lines.
    pub details: String,
}

#[derive(Clone, Debug)]
pub(crate) struct TracePage {
    pub id: String,
    pub started_ms: u64,
    pub duration_us: u64,
    pub rows: Vec<SpanRow>,
    /// Spans that are not in `rows`.
    pub left_out: usize,
    pub missing: MissingSpans,
    pub now_ms: u64,
}

impl TracePage {
    /// The spans that a page shows.
    pub(crate) const SIZE: usize = 1_000;

    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let texts = frame.texts();
        let title = self.rows.first().map_or(texts.trace().to_owned(), |first| {
            format!("{} {}", first.service, first.name).trim().to_owned()
        });
        let lines: Vec<_> = self.ticks().map(|us| format!("M{} 0v12", self.scaled(us))).collect();
        let grid = lines.concat();
        let mut services = HashMap::new();
        for row in &self.rows {
            let next = services.len();
            services.entry(&*row.service).or_insert(next % COLOURS);
        }
        frame.around(
            &title,
            &html! {
                p.path { a href="traces" { (texts.traces()) } }
                div.head {
                    h1.long { (title) }
                    a.btn href=(link("export-trace", &[("id", &self.id)])) download { (texts.download_trace()) }
                }
                p.sum {
                    b { (duration(self.duration_us)) }
                    span { (texts.spans()) " " (grouped(self.rows.len() + self.left_out)) }
                    span { (time(self.started_ms)) }
                    (age(texts, self.started_ms, self.now_ms))
                    span.dim { (self.id) }
                }
                (missing_spans(texts, &self.missing))
                div.card.first.spans {
                    div.span.dim {
                        span { (texts.operation()) }
                        span.num { (texts.shortest()) }
                        span { span.hidden { (texts.timeline()) } (self.axis()) }
                    }
                    @for row in &self.rows { (self.row(texts, row, services[&*row.service], &grid)) }
                }
                @if self.left_out > 0 { p.centre.dim { (texts.left_out(&grouped(self.left_out))) } }
            },
        )
    }

    /// The place of a time on the timeline.
    fn scaled(&self, us: u64) -> u64 {
        us.saturating_mul(WIDTH) / self.duration_us.max(1)
    }

    /// The marks of the time axis: round times from 0. The last tenth has no room for a label.
    fn ticks(&self) -> impl Iterator<Item = u64> {
        let mut steps = (0..19).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_u64.pow(power)));
        let step = steps
            .find(|step| self.duration_us / step < STEPS_MAX)
            .unwrap_or(u64::MAX);
        (0..=(self.duration_us - self.duration_us / 10) / step).map(move |number| number * step)
    }

    fn axis(&self) -> Html {
        html! {
            svg.axis {
                @for us in self.ticks() {
                    text x={ (self.scaled(us) as f64 / 10.0) "%" } y="14" text-anchor=[(us > 0).then_some("middle")] {
                        @if us == 0 { "0" } @else { (duration(us)) }
                    }
                }
            }
        }
    }

    fn row(&self, texts: Texts, row: &SpanRow, colour: usize, grid: &str) -> Html {
        // The clock of another service can be wrong, and the shortest span is a line.
        let start = self.scaled(row.offset_us).min(WIDTH - 2);
        let width = self.scaled(row.duration_us.unwrap_or(0)).clamp(2, WIDTH - start);
        html! {
            details class={ "service-" (colour) } {
                summary.span {
                    span.what {
                        svg width=(12 * row.depth.min(DEPTH_MAX)) height="1" aria-hidden="true" {}
                        b.name { (or_dash(texts, &row.service)) } " " span.name { (row.name) }
                    }
                    span.num { @match row.duration_us { Some(us) => (duration(us)), None => (texts.no_details()) } }
                    svg.time .ill[row.failure.is_some()] viewBox={ "0 0 " (WIDTH) " 12" } preserveAspectRatio="none" aria-hidden="true" {
                        path d=(grid) {}
                        rect x=(start) width=(width) height="12" {}
                    }
                    @if let Some(failure) = &row.failure {
                        span.why.ill {
                            svg width=(12 * row.depth.min(DEPTH_MAX)) height="1" aria-hidden="true" {}
                            b { (texts.failed()) } " " span.name { (failure) }
                        }
                    }
                }
                @for event in &row.events {
                    div.event {
                        p { span.dim { (duration(event.offset_us)) } " " span.pair { (event.name) } }
                        @if !event.details.is_empty() { pre tabindex="0" { (event.details) } }
                    }
                }
                dl {
                    div { dt { (texts.operation()) } dd { (row.name) } }
                    div { dt { (texts.span_start()) } dd { (duration(row.offset_us)) } }
                    @for (key, value) in &row.details { div { dt { (key) } dd { (value) } } }
                }
            }
        }
    }
}
