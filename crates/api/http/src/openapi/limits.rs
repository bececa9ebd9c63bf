//! Describes the limits for the values of parameters.

use crate::endpoint::Endpoint;
use crate::schema::cluster_names;
use muster_model::Weight;
use muster_naming::Switches;
use muster_wire::{Parameter, ParameterKind};
use serde_json::{Value, json};

/// The longest `GROUP@@NAME`.
const GROUPED_CHARS_MAX: u32 = 128 + 2 + 512;
const GROUPED_PATTERN: &str = "^[0-9A-Za-z_:.-]+@@[^@\\s]\\S*$";

/// The part of a parameter's schema that limits its values.
pub fn limits(endpoint: &Endpoint, parameter: &Parameter) -> Value {
    if let Some((name, schema)) = endpoint.limit
        && name == parameter.name
    {
        return schema();
    }
    if let Some(limits) = of_field(endpoint, parameter.name) {
        return limits;
    }
    match parameter.name {
        "serviceName" => service_name(endpoint, parameter),
        "after" => json!({ "maxLength": GROUPED_CHARS_MAX, "pattern": GROUPED_PATTERN }),
        "key" => json!({ "pattern": "^([0-9A-Za-z_-]+##)?[0-9A-Za-z_:.-]+@@[^@\\s]\\S*$" }),
        "dataId" if parameter.required => json!({ "maxLength": 256, "pattern": "^[^\\s/]+$" }),
        "groupName" | "group" => json!({ "maxLength": 128, "pattern": "^[0-9A-Za-z_:.-]+$" }),
        "namespaceId" | "tenant" => json!({ "maxLength": 64, "pattern": "^[0-9A-Za-z_-]+$" }),
        "clusters" => cluster_names(),
        "clusterName" | "cluster" => json!({ "maxLength": 64, "pattern": "^[0-9A-Za-z-]+$" }),
        "ip" if parameter.required => json!({ "minLength": 1, "maxLength": 128, "pattern": "^[^#\\s]+$" }),
        "port" | "udpPort" | "checkPort" => json!({ "minimum": 0, "maximum": 65_535 }),
        "udpId" => json!({ "maxLength": 128 }),
        "udpMaxBytes" => json!({ "minimum": 512, "maximum": muster_wire::DATAGRAM_BYTES_MAX }),
        "weight" => json!({ "minimum": 0, "maximum": Weight::MAX }),
        "protectThreshold" => json!({ "minimum": 0, "maximum": 1 }),
        "pageNo" => json!({ "minimum": 1, "maximum": i32::MAX }),
        "pageSize" => json!({ "minimum": 1, "maximum": i32::MAX }),
        "id" | "to" => json!({ "format": "int64", "minimum": 1 }),
        "consistencyType" => json!({ "enum": ["ephemeral", "persist"] }),
        "state" => json!({ "enum": ["STARTING", "UP", "SUSPICIOUS", "DOWN", "ISOLATION"] }),
        "search" => json!({ "enum": ["accurate", "blur"] }),
        "count" => json!({ "minimum": 0, "maximum": i32::MAX }),
        "refresh_seconds" => json!({ "minimum": 1, "maximum": 31_536_000 }),
        "token_seconds" => json!({ "minimum": 1, "maximum": 86_400 }),
        "action" => json!({ "enum": ["r", "w", "rw"] }),
        "entry" => json!({ "enum": Switches::WITH_EFFECT }),
        "client_address" | "peer_address" => json!({ "pattern": "^[^#\\s]+:[0-9]+$" }),
        _ if parameter.required && matches!(parameter.kind, ParameterKind::Text | ParameterKind::Json) => {
            json!({ "minLength": 1 })
        }
        _ => json!({}),
    }
}

/// The limits that the type of a handler's parameter has, if any.
fn of_field(endpoint: &Endpoint, name: &str) -> Option<Value> {
    const KEYWORDS: [&str; 6] = ["enum", "minimum", "maximum", "minLength", "maxLength", "pattern"];
    let mut fields = endpoint.description()?.fields.iter();
    let (_, schema) = fields.find(|(parameter, _)| parameter.name == name)?;
    let mut limits = schema.as_object()?.clone();
    limits.retain(|keyword, _| KEYWORDS.contains(&keyword.as_str()));
    // A form has no null.
    if let Some(Value::Array(choices)) = limits.get_mut("enum") {
        choices.retain(|choice| !choice.is_null());
    }
    (!limits.is_empty()).then(|| limits.into())
}

fn service_name(endpoint: &Endpoint, parameter: &Parameter) -> Value {
    if parameter.summary.contains("as GROUP@@NAME") {
        json!({ "maxLength": GROUPED_CHARS_MAX, "pattern": GROUPED_PATTERN })
    } else if parameter.summary.contains("GROUP@@NAME") {
        json!({
            "maxLength": GROUPED_CHARS_MAX,
            "pattern": "^[^@\\s]\\S*$",
            "anyOf": [{ "maxLength": 512 }, { "pattern": "^[0-9A-Za-z_:.-]+@@[^@\\s]" }],
        })
    } else {
        debug_assert!(
            !endpoint.path.starts_with("/v1/"),
            "names of v1 say that they may be grouped"
        );
        json!({ "maxLength": 512, "pattern": "^[^@\\s]\\S*$" })
    }
}
