//! Answers questions about the stored traces.

use super::state::ApiState;
use crate::{Condition, Search, Trace, Window};
use hyper::StatusCode;
use muster_http::extract::{Authorized, Json, State};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_telemetry::TraceId;
use muster_wire::{Form, Refusal};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Zipkin's defaults.
const LOOKBACK_MS: u64 = 86_400_000;
const TRACES: u64 = 10;

type Api = State<Arc<ApiState>>;

pub(super) async fn services(State(api): Api) -> Json<Vec<String>> {
    Json(api.collector.services())
}

pub(super) async fn remote_services(call: Authorized, State(api): Api) -> Result<Json<Vec<String>>, Failure> {
    Ok(Json(api.collector.remote_services(&service(&call.form)?)))
}

pub(super) async fn span_names(call: Authorized, State(api): Api) -> Result<Json<Vec<String>>, Failure> {
    Ok(Json(api.collector.span_names(&service(&call.form)?)))
}

fn service(form: &Form<'_>) -> Result<String, Refusal> {
    Ok(form.required("serviceName")?.to_lowercase())
}

pub(super) async fn tag_keys(State(api): Api) -> Json<Vec<String>> {
    Json(api.collector.tag_keys().to_vec())
}

pub(super) async fn tag_values(call: Authorized, State(api): Api) -> Result<Json<Vec<String>>, Failure> {
    let key = call.form.required("key")?;
    Ok(Json(api.collector.tag_values(key)))
}

pub(super) async fn traces(call: Authorized, State(api): Api) -> Result<Reply, Failure> {
    let search = search(&call.form, call.state.clock.wall_ms())?;
    Ok(Reply::json(&api.collector.search(&search)))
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

pub(super) async fn trace(call: Authorized, State(api): Api) -> Result<Reply, Failure> {
    let id = parse_id(call.form.required("id")?)?;
    let missing = || Failure::text(StatusCode::NOT_FOUND, format!("{id} not found"));
    Ok(Reply::json(&api.collector.trace(id).ok_or_else(missing)?))
}

fn parse_id(text: &str) -> Result<TraceId, Refusal> {
    let parsed = text.trim().parse::<TraceId>();
    parsed.map_err(|error| Refusal::Text(error.to_string()))
}

/// Those of the wanted traces that exist. With a single id, clients have to use the other endpoint.
pub(super) async fn some_traces(call: Authorized, State(api): Api) -> Result<Reply, Failure> {
    let ids = call.form.required("traceIds")?.split(',').map(parse_id);
    // By the lower half. Spans without the upper one belong to all of these ids, and would be repeated for each.
    let ids = ids.map(|id| id.map(|id| (id.low(), id)));
    let ids: BTreeMap<u64, TraceId> = ids.collect::<Result<_, _>>()?;
    if ids.len() < 2 {
        return Err(Refusal::Text("traceIds needs at least two different ids".to_owned()).into());
    }
    let found: Vec<Trace> = ids.into_values().filter_map(|id| api.collector.trace(id)).collect();
    Ok(Reply::json(&found))
}

pub(super) async fn dependencies(call: Authorized, State(api): Api) -> Result<Reply, Failure> {
    let window = window(&call.form, call.state.clock.wall_ms())?;
    let traces = api.collector.traces_in(window);
    Ok(Reply::json(&crate::dependencies(&traces)))
}
