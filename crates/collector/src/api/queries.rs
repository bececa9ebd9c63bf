//! Answers questions about the stored traces.

use super::state::collector;
use crate::{Condition, Search, Trace, Window};
use hyper::StatusCode;
use muster_http::call::Call;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_telemetry::TraceId;
use muster_wire::{Form, Refusal};
use std::collections::BTreeMap;

/// Zipkin's defaults.
const LOOKBACK_MS: u64 = 86_400_000;
const TRACES: u64 = 10;

pub(super) fn services(call: &Call<'_>) -> Result<Reply, Failure> {
    Ok(Reply::json(&collector(call).services()))
}

pub(super) fn remote_services(call: &Call<'_>) -> Result<Reply, Failure> {
    Ok(Reply::json(&collector(call).remote_services(&service(call)?)))
}

pub(super) fn span_names(call: &Call<'_>) -> Result<Reply, Failure> {
    Ok(Reply::json(&collector(call).span_names(&service(call)?)))
}

fn service(call: &Call<'_>) -> Result<String, Refusal> {
    Ok(call.form.required("serviceName")?.to_lowercase())
}

pub(super) fn tag_keys(call: &Call<'_>) -> Result<Reply, Failure> {
    Ok(Reply::json(&collector(call).tag_keys()))
}

pub(super) fn tag_values(call: &Call<'_>) -> Result<Reply, Failure> {
    let key = call.form.required("key")?;
    Ok(Reply::json(&collector(call).tag_values(key)))
}

pub(super) fn traces(call: &Call<'_>) -> Result<Reply, Failure> {
    let search = search(&call.form, call.state.clock.wall_ms())?;
    Ok(Reply::json(&collector(call).search(&search)))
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

pub(super) fn trace(call: &Call<'_>) -> Result<Reply, Failure> {
    let id = parse_id(call.form.required("id")?)?;
    let missing = || Failure::text(StatusCode::NOT_FOUND, format!("{id} not found"));
    Ok(Reply::json(&collector(call).trace(id).ok_or_else(missing)?))
}

fn parse_id(text: &str) -> Result<TraceId, Refusal> {
    let parsed = text.trim().parse::<TraceId>();
    parsed.map_err(|error| Refusal::Text(error.to_string()))
}

/// Those of the wanted traces that exist. With a single id, clients have to use the other endpoint.
pub(super) fn some_traces(call: &Call<'_>) -> Result<Reply, Failure> {
    let ids = call.form.required("traceIds")?.split(',').map(parse_id);
    // By the lower half. Spans without the upper one belong to all of these ids, and would be repeated for each.
    let ids = ids.map(|id| id.map(|id| (id.low(), id)));
    let ids: BTreeMap<u64, TraceId> = ids.collect::<Result<_, _>>()?;
    if ids.len() < 2 {
        return Err(Refusal::Text("traceIds needs at least two different ids".to_owned()).into());
    }
    let collector = collector(call);
    let found: Vec<Trace> = ids.into_values().filter_map(|id| collector.trace(id)).collect();
    Ok(Reply::json(&found))
}

pub(super) fn dependencies(call: &Call<'_>) -> Result<Reply, Failure> {
    let window = window(&call.form, call.state.clock.wall_ms())?;
    let traces = collector(call).traces_in(window);
    Ok(Reply::json(&crate::dependencies(&traces)))
}
