//! The parameters of an operation, in the path, the query or a form.

use super::limits::limits;
use crate::endpoint::{BodyKind, Endpoint, Verb};
use muster_wire::{Parameter, ParameterKind, ParameterPlace};
use serde_json::{Map, Value, json};

/// Describes a parameter that can also be in the form.
const OR_IN_THE_BODY: &str = "Here or in the form. The query takes precedence. ";

/// All parameters of an operation, including those that can be in the form.
pub fn parameters(endpoint: &Endpoint) -> Vec<Value> {
    if endpoint.only_body {
        return Vec::new();
    }
    let takes_form = takes_form(endpoint);
    endpoint
        .parameters()
        .map(|parameter| {
            let in_path = parameter.place == ParameterPlace::Path;
            let mut described = json!({
                "name": parameter.name,
                "in": if in_path { "path" } else { "query" },
                "required": parameter.required && !takes_form,
                "schema": schema(endpoint, parameter),
            });
            let note = if takes_form { OR_IN_THE_BODY } else { "" };
            described["description"] = json!(format!("{note}{}", sentence(parameter.summary)));
            // Examples in the query would override those in the form.
            if !takes_form && let Some(example) = example(endpoint, parameter) {
                described["example"] = example;
            }
            described
        })
        .collect()
}

/// The form of an operation that has one.
pub fn body(endpoint: &Endpoint) -> Option<Value> {
    if let Some(schema) = endpoint.description().and_then(|typed| typed.body.as_ref()) {
        return Some(json!({ "required": true, "content": { "application/json": { "schema": schema } } }));
    }
    if matches!(
        endpoint.body,
        BodyKind::Bytes | BodyKind::LongBytes | BodyKind::Snapshot
    ) {
        let schema = json!({ "type": "string", "format": "binary" });
        return Some(json!({ "required": true, "content": { "application/octet-stream": { "schema": schema } } }));
    }
    if !takes_form(endpoint) || endpoint.parameters().next().is_none() {
        return None;
    }
    let required: Vec<&str> = endpoint
        .parameters()
        .filter(|parameter| parameter.required)
        .map(|parameter| parameter.name)
        .collect();
    let mut properties = Map::new();
    for parameter in endpoint.parameters() {
        let mut schema = schema(endpoint, parameter);
        schema["description"] = json!(sentence(parameter.summary));
        if let Some(example) = example(endpoint, parameter) {
            schema["examples"] = json!([example]);
        }
        properties.insert(parameter.name.to_owned(), schema);
    }
    let mut form = json!({ "type": "object", "required": required, "properties": properties });
    let description = match endpoint.only_body {
        true => "The query is not read.",
        false => "Each parameter can be sent in the query instead.",
    };
    let mut content = json!({ "application/x-www-form-urlencoded": { "schema": form } });
    if endpoint.body == BodyKind::FormOrFile {
        form["properties"]["file"] = json!({ "type": "string", "format": "binary" });
        content["multipart/form-data"] = json!({ "schema": form });
    }
    Some(json!({ "description": description, "required": endpoint.only_body, "content": content }))
}

fn takes_form(endpoint: &Endpoint) -> bool {
    matches!(endpoint.verb, Verb::Post | Verb::Put | Verb::Patch)
        && matches!(endpoint.body, BodyKind::Form | BodyKind::FormOrFile)
}

fn sentence(summary: &str) -> String {
    let mut letters = summary.chars();
    let first = letters.next().map(|letter| letter.to_ascii_uppercase());
    first.into_iter().chain(letters).chain(['.']).collect()
}

/// The schema of a parameter: type, default and limits.
fn schema(endpoint: &Endpoint, parameter: &Parameter) -> Value {
    let mut schema = match parameter.kind {
        ParameterKind::Text => json!({ "type": "string" }),
        ParameterKind::Integer => json!({ "type": "integer" }),
        ParameterKind::Number => json!({ "type": "number" }),
        ParameterKind::Flag => json!({ "type": "boolean" }),
        ParameterKind::Json => json!({ "type": "string", "contentMediaType": "application/json" }),
    };
    if let (Some(members), Value::Object(limits)) = (schema.as_object_mut(), limits(endpoint, parameter)) {
        members.extend(limits);
    }
    if let Some(default) = parameter.default {
        schema["default"] = typed(parameter.kind, default);
    }
    schema
}

/// Converts a default value to its JSON type.
fn typed(kind: ParameterKind, text: &str) -> Value {
    match kind {
        ParameterKind::Text | ParameterKind::Json => json!(text),
        ParameterKind::Integer | ParameterKind::Number | ParameterKind::Flag => {
            serde_json::from_str(text).unwrap_or_else(|_| json!(text))
        }
    }
}

/// An example value. The examples of all operations fit together: one registers an instance that another shows.
pub fn example(endpoint: &Endpoint, parameter: &Parameter) -> Option<Value> {
    let own = endpoint.path.starts_with("/v3/admin/muster/");
    let text = match parameter.name {
        "serviceName" if parameter.summary.contains("as GROUP@@NAME") => "DEFAULT_GROUP@@orders",
        "serviceName" | "serviceNameParam" => "orders",
        "key" => "public##DEFAULT_GROUP@@orders",
        "groupName" if own || parameter.required => "DEFAULT_GROUP",
        "group" => "DEFAULT_GROUP",
        "dataId" if parameter.required => "orders.yaml",
        "pattern" if endpoint.path.ends_with("/protections") => "prod:*:config/*",
        "reviewers" => "leads",
        "proposal" => "3f9c01b27a",
        "content" => "port: 8080",
        // The ids of that configuration and of the first row of its history.
        "id" | "ids" if parameter.required && endpoint.path.contains("/cs/") => "4213584291656547",
        "nid" => "4213581960708097",
        "grayName" if !own => "canary",
        "grayRuleExp" => "zone=a",
        "Listening-Configs" => "orders.yaml\u{2}DEFAULT_GROUP\u{2}\u{1}",
        "namespaceId" if endpoint.path.contains("/namespace") && endpoint.verb != Verb::Get => "dev",
        "namespaceId" if parameter.default.is_none() => "public",
        "namespace" => "dev",
        "namespaceName" | "namespaceShowName" => "Development",
        "ip" | "clientIP" | "instance" => "10.0.0.1",
        "clusterName" if parameter.default.is_none() => "DEFAULT",
        "beat" => r#"{"ip":"10.0.0.1","port":8080,"cluster":"DEFAULT","weight":1,"metadata":{"zone":"a"}}"#,
        "metadata" => r#"{"zone":"a"}"#,
        "instances" => r#"[{"ip":"10.0.0.1","port":8080,"ephemeral":true}]"#,
        "selector" => r#"{"type":"none"}"#,
        "healthChecker" => r#"{"type":"TCP"}"#,
        "clientId" => "10.0.0.1:8080#true",
        "clients" => "1700000000000_10.0.0.1_50000",
        "consistencyType" => "ephemeral",
        "address" | "addresses" => "10.0.0.1:8080",
        "after" => "DEFAULT_GROUP@@ledger",
        "host" => "10.0.0.1",
        "since" => "1700000000000",
        "entry" => "healthCheckTimes",
        "logName" => "muster",
        "logLevel" => "info",
        "value" => "3",
        "state" => "UP",
        "client_address" => "10.0.0.4:8848",
        "peer_address" => "10.0.0.4:9849",
        "username" => "nacos",
        "password" | "newPassword" | "oldPassword" => "secret",
        "role" | "roles" => "dev",
        "client_id" => "shop",
        "client_secret" => "secret",
        "grant_type" => "client_credentials",
        "scope" => "read write",
        "response_type" => "code",
        "code_challenge" => "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM",
        "code_challenge_method" => "S256",
        "code_verifier" => "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk",
        "redirect_uri" | "redirect_uris" => "https://shop.example/callback",
        "grant_types" => "authorization_code refresh_token",
        "token" => "eyJhbGciOiJFUzI1NiJ9.e30.AA",
        "audience" => "muster",
        "resource" if endpoint.path.starts_with("/oauth/") => "muster",
        "resource" => "public:*:*",
        "action" => "rw",
        "users" => {
            r#"[{"username":"ann","password_hash":"$2a$10$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu","roles":["dev"]}]"#
        }
        "port" | "checkPort" => return Some(json!(8080)),
        "token_seconds" | "refresh_seconds" => return Some(json!(3_600)),
        "id" | "to" => return Some(json!(4)),
        "pageNo" => return Some(json!(1)),
        "version" if own => return Some(json!(1)),
        "percent" => return Some(json!(10)),
        "grayName" if own => "rollout",
        "pageSize" => return Some(json!(20)),
        "weight" => return Some(json!(1.0)),
        "protectThreshold" => return Some(json!(0.5)),
        "healthy" | "enabled" | "ends_others" | "opaque" | "rotates_refresh" | "useInstancePort4Check" => {
            return Some(json!(true));
        }
        _ => return None,
    };
    Some(json!(text))
}
