//! Handles the search for traces, and the page of one trace.

use super::state::State;
use super::visit::{frame, own_address, page};
use crate::{Section, SpanRow, TracePage, TraceRow, TracesPage, TracesQuery};
use hyper::StatusCode;
use muster_collector::{Condition, Node, Search, Trace, Window, local_name, remote_name, tree};
use muster_http::code::Code;
use muster_http::extract::Authorized;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_telemetry::TraceId;
use muster_telemetry::zipkin::Span;
use muster_wire::{Form, Refusal};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

pub(super) async fn list(call: Authorized) -> Result<Reply, Failure> {
    let collector = State::of(&call).needed_collector()?;
    let (query, now_ms) = (read(&call.form), call.state.clock.wall_ms());
    let answer = || {
        let found = match id(&query.search).and_then(|id| collector.trace(id)) {
            Some(trace) => vec![trace],
            None => collector.search(&wanted(&query, now_ms)?),
        };
        let mut services = collector.services();
        services.truncate(TracesPage::SERVICES_MAX);
        if !query.service.is_empty() && !services.contains(&query.service) {
            services.push(query.service.clone());
        }
        let view = TracesPage {
            services,
            rows: found.iter().map(row).collect(),
            address: own_address(&call),
            now_ms,
            query: query.clone(),
        };
        Ok(page(view.render(&frame(&call, Some(Section::Traces)))))
    };
    call.state.listings.run(call.peer.ip(), answer).await
}

fn read(form: &Form<'_>) -> TracesQuery {
    let text = |name| form.optional(name).unwrap_or_default().to_owned();
    let choice = |name, choices: [u64; 4], usual| {
        let chosen = form.optional(name).and_then(|text| text.parse().ok());
        chosen.filter(|chosen| choices.contains(chosen)).unwrap_or(usual)
    };
    TracesQuery {
        service: text("service").to_lowercase(),
        search: text("q"),
        shortest_ms: choice("ms", TracesQuery::SHORTEST_MS, 0),
        minutes: choice("minutes", TracesQuery::MINUTES, TracesQuery::MINUTES_USUAL),
    }
}

/// The id of a trace, if the text can be one that somebody has copied.
fn id(text: &str) -> Option<TraceId> {
    let text = Some(text).filter(|text| matches!(text.len(), 16 | 32))?;
    text.parse().ok()
}

fn wanted(query: &TracesQuery, now_ms: u64) -> Result<Search, Refusal> {
    let conditions = Condition::parse_all(&query.search);
    Ok(Search {
        service: Some(query.service.clone()).filter(|service| !service.is_empty()),
        remote_service: None,
        span_name: None,
        conditions: conditions.map_err(|error| Refusal::Text(error.to_string()))?,
        duration_us: query.shortest_ms * 1_000..=u64::MAX,
        window: Window {
            end_ms: now_ms,
            lookback_ms: query.minutes * 60_000,
        },
        limit: TracesPage::SIZE,
    })
}

/// From the beginning of the first span to the end of the last, in microseconds since the Unix epoch.
fn extent(trace: &Trace) -> RangeInclusive<u64> {
    let starts = trace.iter().filter_map(|span| span.timestamp_us);
    let ends = trace
        .iter()
        .filter_map(|span| Some(span.timestamp_us?.saturating_add(span.duration_us.unwrap_or(0))));
    starts.min().unwrap_or(0)..=ends.max().unwrap_or(0)
}

fn text(text: Option<&str>) -> String {
    text.unwrap_or_default().to_owned()
}

fn has_failed(span: &Span) -> bool {
    span.tags.contains_key("error")
}

fn row(trace: &Trace) -> TraceRow {
    let first = trace.iter().filter(|span| span.parent_id.is_none());
    let first = first.min_by_key(|span| span.timestamp_us).or(trace.first());
    let services: BTreeSet<&str> = trace.iter().filter_map(|span| local_name(span)).collect();
    let extent = extent(trace);
    TraceRow {
        id: first.map_or_else(String::new, |span| span.trace_id.to_string()),
        service: text(first.and_then(|span| local_name(span))),
        name: text(first.and_then(|span| span.name.as_deref())),
        services: services
            .into_iter()
            .take(TraceRow::SERVICES_MAX)
            .map(str::to_owned)
            .collect(),
        spans: trace.len(),
        has_failed: trace.iter().any(|span| has_failed(span)),
        started_ms: extent.start() / 1_000,
        duration_us: extent.end() - extent.start(),
    }
}

pub(super) async fn show(call: Authorized) -> Result<Reply, Failure> {
    let collector = State::of(&call).needed_collector()?;
    let asked = call.form.required("id")?;
    let id: TraceId = asked
        .parse()
        .map_err(|_| Refusal::Text(format!("{asked} is not the id of a trace")))?;
    let missing = || {
        let text = format!("there is no trace {id}, or its place was needed for newer ones");
        Failure::detailed(StatusCode::NOT_FOUND, Code::ResourceNotFound, text)
    };
    let answer = || {
        let trace = collector.trace(id).ok_or_else(missing)?;
        let (extent, nodes) = (extent(&trace), tree(&trace));
        let view = TracePage {
            id: id.to_string(),
            started_ms: extent.start() / 1_000,
            duration_us: extent.end() - extent.start(),
            left_out: nodes.len().saturating_sub(TracePage::SIZE),
            rows: nodes
                .iter()
                .take(TracePage::SIZE)
                .map(|node| span(node, *extent.start()))
                .collect(),
            now_ms: call.state.clock.wall_ms(),
        };
        Ok(page(view.render(&frame(&call, Some(Section::Traces)))))
    };
    call.state.listings.run(call.peer.ip(), answer).await
}

fn span(node: &Node, started_us: u64) -> SpanRow {
    let span = &node.span;
    let kind = span
        .kind
        .map(|kind| ("kind".to_owned(), format!("{kind:?}").to_lowercase()));
    let remote = remote_name(span).map(|name| ("remote".to_owned(), name.to_owned()));
    let tags = span.tags.iter().map(|(key, value)| (key.clone(), value.clone()));
    let notes = span.annotations.iter().map(|note| {
        let after_us = note.timestamp_us.saturating_sub(started_us);
        (format!("{after_us} µs"), note.value.clone())
    });
    SpanRow {
        depth: node.depth,
        service: text(local_name(span)),
        name: text(span.name.as_deref()),
        offset_us: span.timestamp_us.map_or(0, |at_us| at_us - started_us),
        duration_us: span.duration_us,
        has_failed: has_failed(span),
        details: kind.into_iter().chain(remote).chain(tags).chain(notes).collect(),
    }
}
