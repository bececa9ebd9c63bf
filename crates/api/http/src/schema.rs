//! Functions that build the JSON schemas of answers.

use serde_json::{Map, Value, json};

pub fn text() -> Value {
    json!({ "type": "string" })
}

pub fn just(text: &str) -> Value {
    json!({ "type": "string", "const": text })
}

pub fn one_of(texts: &[&str]) -> Value {
    json!({ "type": "string", "enum": texts })
}

pub fn whole() -> Value {
    json!({ "type": "integer" })
}

/// An integer that is not negative.
pub fn count() -> Value {
    json!({ "type": "integer", "minimum": 0 })
}

pub fn number() -> Value {
    json!({ "type": "number" })
}

pub fn truth() -> Value {
    json!({ "type": "boolean" })
}

pub fn null() -> Value {
    json!({ "type": "null" })
}

pub fn list(items: Value) -> Value {
    json!({ "type": "array", "items": items })
}

/// An object with any keys.
pub fn map(values: Value) -> Value {
    json!({ "type": "object", "additionalProperties": values })
}

pub fn any_of<const N: usize>(schemas: [Value; N]) -> Value {
    json!({ "anyOf": schemas.to_vec() })
}

pub fn or_null(schema: Value) -> Value {
    any_of([schema, null()])
}

/// Refers to a named schema.
pub fn see(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

/// Refers to a named response.
pub fn see_response(name: &str) -> Value {
    json!({ "$ref": format!("#/components/responses/{name}") })
}

/// An object with these fields. A field whose name ends with `?` is optional. Later versions can add fields.
pub fn object<'n>(members: impl AsRef<[(&'n str, Value)]>) -> Value {
    let members = members.as_ref();
    let required: Vec<&str> = members
        .iter()
        .map(|(name, _)| *name)
        .filter(|name| !name.ends_with('?'))
        .collect();
    let properties: Map<String, Value> = members
        .iter()
        .map(|(name, schema)| (name.trim_end_matches('?').to_owned(), schema.clone()))
        .collect();
    json!({ "type": "object", "required": required, "properties": properties })
}

/// Adds a description.
pub fn said(mut schema: Value, description: &str) -> Value {
    if let Some(members) = schema.as_object_mut() {
        members.insert("description".to_owned(), json!(description));
    }
    schema
}

/// A page of a list in v3.
pub fn page(items: Value) -> Value {
    object([
        ("totalCount", count()),
        ("pageNumber", count()),
        ("pagesAvailable", count()),
        ("pageItems", list(items)),
    ])
}

/// The services in v1's catalog: rows with a count, or an array of services with their instances.
pub fn v1_catalog() -> Value {
    any_of([
        object([("serviceList", list(see("ServiceRow"))), ("count", count())]),
        list(see("V1ServiceWithHosts")),
    ])
}

/// v1's answers about namespaces: a list, one namespace, or whether one exists.
pub fn v1_namespaces(rows: Value) -> Value {
    any_of([rows, see("Namespace"), truth()])
}

/// v1's `{"code":200,"message":null,"data":…}`.
pub fn rest_result(data: Value) -> Value {
    object([
        ("code", json!({ "type": "integer", "const": 200 })),
        ("message", null()),
        ("data", data),
    ])
}

/// `{"code":…,"message":…,"data":…}` of v2 and v3. `code` is 0 except for failures with status 200.
pub fn result(data: Value) -> Value {
    object([("code", count()), ("message", text()), ("data", data)])
}

/// Names of clusters, separated by commas.
pub fn cluster_names() -> Value {
    json!({ "pattern": "^[0-9A-Za-z,_-]+$" })
}
