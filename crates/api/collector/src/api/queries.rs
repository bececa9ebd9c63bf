//! Answers questions about the stored traces.

use crate::reader::{Reader, Traces};
use crate::search::{Condition, Search, Window};
use axum::Json;
use axum::extract::State;
use hyper::StatusCode;
use hyper::header::{self, HeaderValue};
use muster_http::extract::{Caller, RawParams};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_runtime::long_work;
use muster_telemetry::TraceId;
use muster_wire::{Form, Refusal};
use serde::Serialize;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Zipkin's defaults.
const LOOKBACK_MS: u64 = 86_400_000;
const TRACES: u64 = 10;

fn json(reader: Reader<'_>, found: &impl Serialize) -> Reply {
    with_warnings(reader, long_work(|| Reply::json(found)))
}

/// Zipkin's answers have no place to say that they are incomplete, so headers do it.
fn with_warnings(reader: Reader<'_>, reply: Reply) -> Reply {
    reader.finish().into_iter().fold(reply, |reply, (member, reason)| {
        let text = format!("299 - \"spans may be missing: node {member} {reason}\"");
        reply.with_header(
            header::WARNING,
            HeaderValue::from_bytes(text.as_bytes()).expect("it is plain text"),
        )
    })
}

pub(super) async fn services(State(traces): State<Arc<Traces>>, caller: Caller) -> Result<Reply, Failure> {
    let mut reader = Reader::new(&traces, caller.source).await?;
    let found = reader.services().await?;
    Ok(json(reader, &found))
}

pub(super) async fn remote_services(
    State(traces): State<Arc<Traces>>,
    caller: Caller,
    form: RawParams,
) -> Result<Reply, Failure> {
    let (service, mut reader) = (service(&form)?, Reader::new(&traces, caller.source).await?);
    let found = reader.remote_services(&service).await?;
    Ok(json(reader, &found))
}

pub(super) async fn span_names(
    State(traces): State<Arc<Traces>>,
    caller: Caller,
    form: RawParams,
) -> Result<Reply, Failure> {
    let (service, mut reader) = (service(&form)?, Reader::new(&traces, caller.source).await?);
    let found = reader.span_names(&service).await?;
    Ok(json(reader, &found))
}

fn service(form: &Form<'_>) -> Result<String, Refusal> {
    Ok(form.required("serviceName")?.to_lowercase())
}

pub(super) async fn tag_keys(State(traces): State<Arc<Traces>>) -> Json<Vec<String>> {
    Json(traces.collector.tag_keys.clone())
}

pub(super) async fn tag_values(
    State(traces): State<Arc<Traces>>,
    caller: Caller,
    form: RawParams,
) -> Result<Reply, Failure> {
    let (key, mut reader) = (form.required("key")?, Reader::new(&traces, caller.source).await?);
    let found = reader.tag_values(key).await?;
    Ok(json(reader, &found))
}

pub(super) async fn find_traces(
    State(traces): State<Arc<Traces>>,
    caller: Caller,
    form: RawParams,
) -> Result<Reply, Failure> {
    let (search, mut reader) = (
        search(&form, traces.server.clock.wall_ms())?,
        Reader::new(&traces, caller.source).await?,
    );
    let found = reader.search(search).await?;
    Ok(json(reader, &found))
}

fn search(form: &Form<'_>, now_ms: u64) -> Result<Search, Refusal> {
    // Zipkin's console sends `all` for no name.
    let name = |name: &str| form.optional(name).map(str::to_lowercase).filter(|name| name != "all");
    let shortest = number(form, "minDuration")?.unwrap_or(0);
    let longest = number(form, "maxDuration")?.unwrap_or(u64::MAX);
    if shortest > longest {
        return Err(Refusal::Text("minDuration is greater than maxDuration".to_owned()));
    }
    let limit = number(form, "limit")?.unwrap_or(TRACES);
    let conditions = Condition::parse_all(form.optional("annotationQuery").unwrap_or_default());
    Ok(Search {
        service: name("serviceName"),
        remote_service: name("remoteServiceName"),
        span_name: name("spanName"),
        conditions: conditions.map_err(|error| Refusal::Text(error.to_string()))?,
        duration_us: shortest..=longest,
        window: window(form, now_ms)?,
        limit: usize::try_from(limit).unwrap_or(usize::MAX),
    })
}

fn window(form: &Form<'_>, now_ms: u64) -> Result<Window, Refusal> {
    Ok(Window {
        end_ms: number(form, "endTs")?.unwrap_or(now_ms),
        lookback_ms: number(form, "lookback")?.unwrap_or(LOOKBACK_MS),
    })
}

fn number(form: &Form<'_>, name: &str) -> Result<Option<u64>, Refusal> {
    let parse = |text: &str| {
        let number = text.parse::<u64>().ok().filter(|number| *number > 0);
        number.ok_or_else(|| Refusal::Text(format!("{name} must be a whole number greater than 0, not {text}")))
    };
    form.optional(name).map(parse).transpose()
}

pub(super) async fn trace(
    State(traces): State<Arc<Traces>>,
    caller: Caller,
    form: RawParams,
) -> Result<Reply, Failure> {
    let (id, mut reader) = (
        parse_id(form.required("id")?)?,
        Reader::new(&traces, caller.source).await?,
    );
    let found = reader.trace(id).await?;
    Ok(match found {
        Some(trace) => json(reader, &trace),
        None => with_warnings(reader, Reply::text(StatusCode::NOT_FOUND, format!("{id} not found"))),
    })
}

fn parse_id(text: &str) -> Result<TraceId, Refusal> {
    let parsed = text.trim().parse::<TraceId>();
    parsed.map_err(|error| Refusal::Text(error.to_string()))
}

/// Those of the wanted traces that exist. With a single id, clients have to use the other endpoint.
pub(super) async fn some_traces(
    State(traces): State<Arc<Traces>>,
    caller: Caller,
    form: RawParams,
) -> Result<Reply, Failure> {
    let ids: BTreeSet<TraceId> = form
        .required("traceIds")?
        .split(',')
        .map(parse_id)
        .collect::<Result<_, _>>()?;
    if ids.len() < 2 {
        return Err(Refusal::Text("traceIds needs at least two different ids".to_owned()).into());
    }
    let mut reader = Reader::new(&traces, caller.source).await?;
    let found = reader.traces(&Vec::from_iter(ids)).await?;
    Ok(json(reader, &found))
}

pub(super) async fn dependencies(
    State(traces): State<Arc<Traces>>,
    caller: Caller,
    form: RawParams,
) -> Result<Reply, Failure> {
    let (window, mut reader) = (
        window(&form, traces.server.clock.wall_ms())?,
        Reader::new(&traces, caller.source).await?,
    );
    let found = reader.dependencies(window).await?;
    Ok(json(reader, &found))
}
