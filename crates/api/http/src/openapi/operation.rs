//! One operation of the document: an endpoint at one of its paths.

use super::{failures, inputs};
use crate::dialect::Dialect;
use crate::endpoint::{Answer, Endpoint, HandlerKind, Verb};
use crate::schema::{rest_result, result};
use serde_json::{Map, Value, json};

/// The groups of operations, with a description.
pub const TAGS: [(&str, &str); 6] = [
    (
        "v1",
        "Nacos 1.x. Answers are text or JSON, failures a status with a text.",
    ),
    ("v2", "Nacos 2.x. Answers and failures are {code, message, data}."),
    ("v3", "Nacos 3.x. Answers and failures are {code, message, data}."),
    ("muster", "The admin API of muster, for operators and tools."),
    ("oauth", "OAuth2 for services, at the root of the server."),
    ("node", "Health and metrics, at the root of the server."),
];

/// The method of an operation. An endpoint for all methods is described once, as `get`.
pub fn method(verb: Verb) -> &'static str {
    match verb {
        Verb::Any | Verb::Get => "get",
        Verb::Post => "post",
        Verb::Put => "put",
        Verb::Patch => "patch",
        Verb::Delete => "delete",
    }
}

/// The name of the endpoint. If several operations share it, method and path.
fn id(endpoint: &Endpoint, path: &str) -> String {
    if path == endpoint.path && endpoint.is_offered() {
        return endpoint.name.to_owned();
    }
    let place: String = path
        .chars()
        .map(|letter| if letter.is_ascii_alphanumeric() { letter } else { '_' })
        .collect();
    format!("{}{place}", method(endpoint.verb))
}

/// Describes an endpoint at `path`, which is one of its paths.
pub fn operation(
    endpoint: &Endpoint,
    path: &str,
    tag: &str,
    dialect: &Dialect,
    components: &mut Map<String, Value>,
) -> Value {
    let mut members = Map::new();
    let mut put = |name: &str, value: Value| members.insert(name.to_owned(), value);
    put("tags", json!([tag]));
    put("operationId", json!(id(endpoint, path)));
    put("summary", json!(endpoint.summary));
    put("x-permission", json!(endpoint.access.to_string()));
    if let HandlerKind::NotOffered(why) = endpoint.handler {
        put("description", json!(format!("Not offered: {why}.")));
        put("x-not-offered", json!(true));
    }
    if endpoint.verb == Verb::Any {
        put("description", json!("All methods do the same."));
        put("x-any-method", json!(true));
    }
    let parameters = inputs::parameters(endpoint);
    if !parameters.is_empty() {
        put("parameters", json!(parameters));
    }
    if let Some(body) = inputs::body(endpoint) {
        put("requestBody", body);
    }
    put("responses", responses(endpoint, dialect, components));
    Value::Object(members)
}

fn responses(endpoint: &Endpoint, dialect: &Dialect, components: &mut Map<String, Value>) -> Value {
    let mut responses = Map::new();
    let typed = endpoint.description().and_then(|typed| typed.answer.clone());
    let typed = typed.map(|schema| ("application/json", schema));
    if let Some((kind, schema)) = success(endpoint.answer).or(typed) {
        let well = json!({ "description": "Done.", "content": { kind: { "schema": schema } } });
        responses.insert("200".to_owned(), well);
    }
    for (status, response) in failures::responses(endpoint, dialect, components) {
        responses.insert(status.to_string(), response);
    }
    Value::Object(responses)
}

/// Content type and schema of a successful response.
fn success(answer: Answer) -> Option<(&'static str, Value)> {
    match answer {
        Answer::None => None,
        Answer::Text(schema) => Some(("text/plain", schema())),
        Answer::Json(schema) => Some(("application/json", schema())),
        Answer::Binary => Some((
            "application/octet-stream",
            json!({ "type": "string", "format": "binary" }),
        )),
        Answer::Events => Some(("text/event-stream", json!({ "type": "string" }))),
        Answer::RestResult(schema) => Some(("application/json", rest_result(schema()))),
        Answer::Result(schema) => Some(("application/json", result(schema()))),
    }
}
