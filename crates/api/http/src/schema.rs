//! The JSON schemas of answers.
//!
//! [`derived`] describes an answer that has a type. The other functions describe plain values and what is around such types.

use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};

/// Holds the named schemas that a schema refers to, until [`move_definitions`] takes them out.
const DEFINITIONS: &str = "$defs";

/// The schema of `T`. The document lists it among its components, unless `T` has `#[schemars(inline)]`.
pub fn derived<T: JsonSchema>() -> Value {
    let mut settings = SchemaSettings::draft2020_12().for_serialize();
    settings.definitions_path = "/components/schemas".into();
    let mut generator = settings.into_generator();
    let mut schema = generator.subschema_for::<T>().to_value();
    schema[DEFINITIONS] = generator.take_definitions(true).into();
    schema
}

/// Refers to `schema`, which the document lists among its components.
pub fn component(name: &str, schema: Value) -> Value {
    let mut reference = see(name);
    reference[DEFINITIONS][name] = schema;
    reference
}

/// Moves the named schemas of [`derived`] and [`component`] from all parts of `value` to `components`.
pub(crate) fn move_definitions(value: &mut Value, components: &mut Map<String, Value>) {
    if let Some(Value::Object(definitions)) = value.as_object_mut().and_then(|fields| fields.remove(DEFINITIONS)) {
        for (name, mut schema) in definitions {
            move_definitions(&mut schema, components);
            let known = components.entry(&name).or_insert_with(|| schema.clone());
            debug_assert_eq!(*known, schema, "two schemas are called {name}");
        }
    }
    match value {
        Value::Object(fields) => fields.values_mut().for_each(|part| move_definitions(part, components)),
        Value::Array(items) => items.iter_mut().for_each(|part| move_definitions(part, components)),
        _ => {}
    }
}

pub fn text() -> Value {
    json!({ "type": "string" })
}

pub fn just(text: &str) -> Value {
    json!({ "type": "string", "const": text })
}

pub fn one_of(texts: &[&str]) -> Value {
    json!({ "type": "string", "enum": texts })
}

pub fn integer() -> Value {
    json!({ "type": "integer" })
}

/// An integer that is not negative.
pub fn count() -> Value {
    json!({ "type": "integer", "minimum": 0 })
}

pub fn number() -> Value {
    json!({ "type": "number" })
}

pub fn boolean() -> Value {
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
pub fn object<'n>(fields: impl AsRef<[(&'n str, Value)]>) -> Value {
    let fields = fields.as_ref();
    let required: Vec<&str> = fields
        .iter()
        .map(|(name, _)| *name)
        .filter(|name| !name.ends_with('?'))
        .collect();
    let properties: Map<String, Value> = fields
        .iter()
        .map(|(name, schema)| (name.trim_end_matches('?').to_owned(), schema.clone()))
        .collect();
    json!({ "type": "object", "required": required, "properties": properties })
}

/// Adds a description.
pub fn described(mut schema: Value, description: &str) -> Value {
    if let Some(fields) = schema.as_object_mut() {
        fields.insert("description".to_owned(), json!(description));
    }
    schema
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
