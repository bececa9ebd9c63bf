//! Writes the OpenAPI document from the rows that requests are routed by.

mod failures;
pub mod inputs;
pub mod limits;
pub mod operation;

use crate::api::Api;
use crate::endpoint::Endpoint;
use crate::spring;
use serde_json::{Map, Value, json};

const DESCRIPTION: &str = "A naming and configuration cluster for clients of Nacos 1.x, 2.x and 3.x. \
    Parameters of a form can also be sent in the query, which takes precedence. If a name occurs twice, the first value counts. \
    Other request bodies are not read. A blank value counts as absent. HEAD works wherever GET works. \
    An operationId is also the label of the endpoint in the metrics. \
    An unknown path is 404 and a wrong method 405; below /v1/ns both are 501. \
    Flags can also be on, off, yes, no, 1 or 0. Most endpoints of v1 read any other value as false. \
    If the node limits the requests of an address, all calls except beats and health checks can also be answered 429. \
    x-permission is the permission that a caller needs.";

/// The OpenAPI document of a server with these APIs.
pub fn document(apis: &[&Api], prefix: &str, version: &str) -> Value {
    let prefix = prefix.trim_end_matches('/');
    let (mut paths, mut responses) = (Map::new(), Map::new());
    for api in apis {
        add(&mut paths, api, &mut responses);
    }
    let (mut paths, mut schemas) = (Value::Object(paths), schemas(apis));
    crate::schema::move_definitions(&mut paths, &mut schemas);
    let tags: Vec<Value> = operation::TAGS
        .iter()
        .map(|(name, description)| json!({ "name": name, "description": description }))
        .collect();
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "muster",
            "version": version,
            "description": DESCRIPTION,
            "license": { "name": "Apache-2.0", "identifier": "Apache-2.0" },
        },
        "servers": [{ "url": if prefix.is_empty() { "/" } else { prefix } }],
        "tags": tags,
        "paths": paths,
        "components": { "schemas": schemas, "responses": responses },
    })
}

/// The named schemas: those that the APIs list, and those of the types that their handlers return.
fn schemas(apis: &[&Api]) -> Map<String, Value> {
    let listed = apis.iter().flat_map(|api| (api.schemas)()).chain([spring::schema()]);
    let mut schemas: Map<String, Value> = listed.map(|(name, schema)| (name.to_owned(), schema)).collect();
    let endpoints = apis
        .iter()
        .filter(|api| api.tag.is_some())
        .flat_map(|api| &api.endpoints);
    for (name, schema) in endpoints
        .filter_map(Endpoint::description)
        .flat_map(|typed| &typed.schemas)
    {
        let other = schemas.insert(name.clone(), schema.clone());
        debug_assert!(
            other.is_none_or(|other| other == *schema),
            "two schemas are called {name}"
        );
    }
    schemas
}

fn add(paths: &mut Map<String, Value>, api: &Api, responses: &mut Map<String, Value>) {
    let Some(tag) = api.tag else {
        return;
    };
    for endpoint in &api.endpoints {
        for path in endpoint.paths() {
            let item = paths.entry(path).or_insert_with(|| json!({}));
            item[operation::method(endpoint.verb)] = operation::operation(endpoint, path, tag, &api.dialect, responses);
            if api.is_at_root {
                item["servers"] = json!([{ "url": "/" }]);
            }
        }
    }
}
