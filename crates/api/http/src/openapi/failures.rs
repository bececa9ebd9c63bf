//! Describes how each endpoint fails.

use crate::dialect::{Dialect, FailureBody};
use crate::endpoint::{Endpoint, HandlerKind, ResponseDoc, Verb};
use crate::schema::{see, see_response};
use serde_json::{Map, Value, json};

/// The responses other than success, by status. Those that several endpoints share are added to `components`.
pub(super) fn responses(
    endpoint: &Endpoint,
    dialect: &Dialect,
    components: &mut Map<String, Value>,
) -> Vec<(u16, Value)> {
    let mut usual = |status: u16| {
        let body = body(status, dialect);
        let name = format!("{}{status}", body.name);
        let reference = see_response(&name);
        components.entry(name).or_insert_with(|| response(status, body));
        reference
    };
    if let HandlerKind::NotOffered(why) = endpoint.handler {
        let mut refused = response(501, dialect.refusal);
        refused["description"] = json!(format!("Not offered: {why}."));
        return vec![(501, refused), (413, usual(413))];
    }
    let mut responses: Vec<(u16, Value)> = endpoint
        .responses
        .iter()
        .map(|(status, described)| (*status, special(*status, *described, dialect)))
        .collect();
    if !endpoint.unsupported.is_empty() {
        let selectors: Vec<String> = endpoint.unsupported.iter().map(ToString::to_string).collect();
        let mut refused = response(501, dialect.refusal);
        refused["description"] = json!(format!("Not offered with {}.", selectors.join(", ")));
        responses.push((501, refused));
    }
    for status in statuses(endpoint) {
        if responses.iter().all(|(known, _)| *known != status) {
            responses.push((status, usual(status)));
        }
    }
    responses
}

fn special(status: u16, described: ResponseDoc, dialect: &Dialect) -> Value {
    match described {
        ResponseDoc::As(response) => response(),
        ResponseDoc::Also(when) => {
            let body = body(status, dialect);
            let mut response = response(status, body);
            response["description"] = json!(format!("{} As in Nacos, also {when}.", description(status, body)));
            response
        }
    }
}

/// The statuses that follow from what an endpoint is, and those that its row adds.
fn statuses(endpoint: &Endpoint) -> Vec<u16> {
    let mut statuses = vec![413, 500];
    if endpoint.parameters().next().is_some() {
        statuses.push(400);
    }
    if endpoint.verb != Verb::Get {
        statuses.push(408);
    }
    if !matches!(endpoint.handler, HandlerKind::Always) {
        statuses.push(503);
    }
    statuses.extend(endpoint.failures);
    statuses
}

/// 408 and 413 are answered before a handler is called.
fn body(status: u16, dialect: &Dialect) -> FailureBody {
    match status {
        408 | 413 => dialect.rejection,
        _ => dialect.refusal,
    }
}

fn response(status: u16, body: FailureBody) -> Value {
    let (kind, schema) = match body.schema {
        None => ("text/plain", json!({ "type": "string" })),
        Some(name) => ("application/json", see(name)),
    };
    json!({ "description": description(status, body), "content": { kind: { "schema": schema } } })
}

fn description(status: u16, body: FailureBody) -> &'static str {
    let of_admin_api = body.name == "Operator";
    match status {
        400 => "A parameter is missing or wrong, or the request is not possible now.",
        401 => "The client is unknown, or its secret is wrong.",
        403 => "The sender may not do this, or its password or token is wrong.",
        404 => "Not found.",
        408 => "The body took too long to arrive.",
        409 if !of_admin_api => "There is already an administrator.",
        409 => "The cluster cannot be changed in this way now.",
        413 => "The body is longer than the configured limit.",
        429 => "Too many passwords or secrets were wrong. Try again after a minute.",
        501 => "Not offered.",
        503 if of_admin_api => "The node is not ready, has no leader, or is overloaded. Nothing was changed.",
        503 => "The node does not serve now, or is overloaded. Try another one.",
        504 => "The outcome is unknown. Repeating the request is harmless.",
        _ if of_admin_api => "An internal error. The log has details.",
        _ => "No leader, an unknown outcome, or an internal error.",
    }
}
