//! Handles the search for traces, their statistics, and the page of one trace.

use super::search_view::{MissingSpans, TraceRow, TracesPage, TracesQuery};
use super::statistics_view::StatisticsPage;
use super::trace_view::{SpanEvent, SpanRow, TracePage};
use crate::html::frame::Section;
use crate::request::failure::not_found;
use crate::request::forms::IdForm;
use crate::request::frame::frame;
use crate::request::visit::{Visit, own_address, page};
use hyper::header::{self, HeaderValue};
use muster_collector::{Condition, Node, Reader, Search, Trace, Window, has_failed, local_name, remote_name, tree};
use muster_http::extract::RawParams;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_telemetry::TraceId;
use muster_telemetry::zipkin::Annotation;
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// The ids of SkyWalking's agents are longer. Most keys of tags are not.
const AGENT_ID_BYTES_MIN: usize = 30;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct TracesForm {
    service: String,
    operation: String,
    q: String,
    ms: u64,
    minutes: u64,
}

async fn reader(call: &Visit) -> Result<Reader<'_>, Failure> {
    Ok(Reader::new(call.needed_traces()?, call.context.source).await?)
}

pub(super) async fn list(call: Visit) -> Result<Reply, Failure> {
    let (mut query, now_ms) = (read(&call.form)?, call.server.clock.wall_ms());
    let mut reader = reader(&call).await?;
    let services = choices(reader.services().await?, &query.service);
    let operations = match &*query.service {
        "" => Vec::new(),
        service => reader.span_names(service).await?,
    };
    // The visitor has chosen another service.
    if !operations.contains(&query.operation) {
        query.operation.clear();
    }
    let by_id = match id(&query.search) {
        Some(id) => reader.trace(id).await?,
        None => None,
    };
    let found = match by_id {
        Some(trace) => vec![trace],
        None => reader.search(wanted(&query, now_ms)?).await?,
    };
    let view = TracesPage {
        services,
        operations: choices(operations, &query.operation),
        rows: found.iter().map(row).collect(),
        since_ms: reader.since_us().map(|us| us / 1_000),
        missing: reader.finish(),
        address: own_address(&call),
        now_ms,
        query,
    };
    Ok(page(view.render(&frame(&call, Some(Section::Traces)))))
}

pub(super) async fn statistics(call: Visit) -> Result<Reply, Failure> {
    let (query, now_ms) = (read(&call.form)?, call.server.clock.wall_ms());
    let mut reader = reader(&call).await?;
    let services = choices(reader.services().await?, &query.service);
    let statistics = reader.statistics(window(&query, now_ms), given(&query.service)).await?;
    let view = StatisticsPage {
        query,
        services,
        statistics,
        missing: reader.finish(),
        now_ms,
    };
    Ok(page(view.render(&frame(&call, Some(Section::Traces)))))
}

/// The first names, and the chosen one.
fn choices(mut names: Vec<String>, chosen: &str) -> Vec<String> {
    names.truncate(TracesPage::CHOICES_MAX);
    let other = given(chosen).filter(|chosen| !names.contains(chosen));
    names.extend(other);
    names
}

fn given(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

fn window(query: &TracesQuery, now_ms: u64) -> Window {
    Window {
        end_ms: now_ms,
        lookback_ms: query.minutes * 60_000,
    }
}

fn read(form: &RawParams) -> Result<TracesQuery, Refusal> {
    let form: TracesForm = form.parse()?;
    let choice = |chosen, choices: [u64; 4], usual| if choices.contains(&chosen) { chosen } else { usual };
    Ok(TracesQuery {
        service: form.service.to_lowercase(),
        operation: form.operation.to_lowercase(),
        search: form.q,
        shortest_ms: form.ms.min(u32::MAX.into()),
        minutes: choice(form.minutes, TracesQuery::MINUTES, TracesQuery::MINUTES_USUAL),
    })
}

/// The id of a trace, if the text can be one that somebody has copied.
fn id(text: &str) -> Option<TraceId> {
    let own = text.parse().ok().filter(|_| matches!(text.len(), 16 | 32));
    let is_of_agent = text.len() >= AGENT_ID_BYTES_MIN && !text.contains([' ', '=']);
    own.or_else(|| is_of_agent.then(|| TraceId::from_skywalking(text)))
}

fn wanted(query: &TracesQuery, now_ms: u64) -> Result<Search, Refusal> {
    let conditions = Condition::parse_all(&query.search);
    Ok(Search {
        service: given(&query.service),
        remote_service: None,
        span_name: given(&query.operation),
        conditions: conditions.map_err(|error| Refusal::Text(error.to_string()))?,
        duration_us: query.shortest_ms * 1_000..=u64::MAX,
        window: window(query, now_ms),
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

/// Returns the trace that the parameter `id` names.
async fn named_trace(call: &Visit) -> Result<(TraceId, Trace, MissingSpans), Failure> {
    let mut reader = reader(call).await?;
    let IdForm { id: text } = call.form.parse()?;
    let id: TraceId = text
        .parse()
        .map_err(|_| Refusal::Text(format!("{text} is not the id of a trace")))?;
    let (found, missing) = (reader.trace(id).await?, reader.finish());
    let Some(trace) = found else {
        let text = match missing.first_key_value() {
            Some((member, reason)) => format!("the trace {id} was not found, but node {member} {reason}"),
            None => format!("there is no trace {id}, or its place was needed for newer ones"),
        };
        return Err(not_found(text));
    };
    Ok((id, trace, missing))
}

pub(super) async fn show(call: Visit) -> Result<Reply, Failure> {
    let (id, trace, missing) = named_trace(&call).await?;
    let answer = || {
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
            missing,
            now_ms: call.server.clock.wall_ms(),
        };
        Ok(page(view.render(&frame(&call, Some(Section::Traces)))))
    };
    call.server.listings.run(call.context.source, answer).await
}

/// The spans in Zipkin's format, version 2.
pub(super) async fn export(call: Visit) -> Result<Reply, Failure> {
    let (id, trace, missing) = named_trace(&call).await?;
    let part = if missing.is_empty() { "" } else { "-incomplete" };
    let file = HeaderValue::from_bytes(format!("attachment; filename=\"trace-{id}{part}.json\"").as_bytes());
    let file = file.expect("an id has only digits");
    let answer = || {
        Ok(Reply::json(&trace)
            .with_header(header::CONTENT_DISPOSITION, file)
            .not_cached())
    };
    call.server.listings.run(call.context.source, answer).await
}

/// Splits an annotation into name and details if it has the form `"NAME":{"KEY":VALUE}`.
fn event(note: &Annotation, started_us: u64) -> SpanEvent {
    let parsed = serde_json::from_str::<BTreeMap<String, Map<String, Value>>>(&format!("{{{}}}", note.value));
    let parsed = parsed
        .ok()
        .filter(|all| all.len() == 1)
        .and_then(|mut all| all.pop_first());
    let (name, details) = parsed.unwrap_or_else(|| (note.value.clone(), Map::new()));
    let text = |keys: [&str; 2]| keys.iter().find_map(|key| details.get(*key)?.as_str());
    // In the words of OpenTelemetry, and of SkyWalking.
    let cause = [["exception.type", "error.kind"], ["exception.message", "message"]].map(text);
    let cause = cause.into_iter().flatten().collect::<Vec<_>>().join(": ");
    let line = |(key, value): (String, Value)| match value {
        Value::String(text) => format!("{key}: {text}"),
        other => format!("{key}: {other}"),
    };
    SpanEvent {
        offset_us: note.timestamp_us.saturating_sub(started_us),
        name,
        cause,
        details: details.into_iter().map(line).collect::<Vec<_>>().join("\n"),
    }
}

fn span(node: &Node, started_us: u64) -> SpanRow {
    let span = &node.span;
    let kind = span
        .kind
        .map(|kind| ("kind".to_owned(), format!("{kind:?}").to_lowercase()));
    let remote = remote_name(span).map(|name| ("remote".to_owned(), name.to_owned()));
    let tags = span.tags.iter().map(|(key, value)| (key.clone(), value.clone()));
    let events: Vec<_> = span.annotations.iter().map(|note| event(note, started_us)).collect();
    let failure = span.tags.get("error").map(|tag| {
        let thrown = events.iter().map(|event| &event.cause).rfind(|cause| !cause.is_empty());
        let text = thrown.unwrap_or(tag).lines().next().filter(|text| *text != "true");
        text.unwrap_or_default()
            .chars()
            .take(SpanRow::FAILURE_CHARS_MAX)
            .collect()
    });
    SpanRow {
        depth: node.depth,
        service: text(local_name(span)),
        name: text(span.name.as_deref()),
        offset_us: span.timestamp_us.map_or(0, |at_us| at_us - started_us),
        duration_us: span.duration_us,
        failure,
        details: kind.into_iter().chain(remote).chain(tags).collect(),
        events,
    }
}
