//! Checks that the OpenAPI document is consistent and complete, and that a running server behaves as described.

use super::rig::{Answer as Got, Rig, api_of, apis, endpoints};
use muster_http::endpoint::{Endpoint, Verb};
use muster_http::openapi::inputs::example;
use muster_http::openapi::{limits, operation};
use muster_http::schema::see;
use muster_model::Kind;
use muster_wire::{Parameter, ParameterPlace};
use serde_json::Value;
use std::collections::BTreeSet;

fn document() -> Value {
    muster_http::openapi::document(&apis(), "/nacos", "0.1.0")
}

/// Returns every endpoint with its path in the document.
pub(crate) fn served() -> Vec<(&'static Endpoint, &'static str)> {
    endpoints(|api| api.tag.is_some())
        .flat_map(|endpoint| endpoint.paths().map(move |path| (endpoint, path)))
        .collect()
}

/// Method, path and description of each operation.
fn operations(document: &Value) -> Vec<(String, String, Value)> {
    let paths = document["paths"].as_object().unwrap();
    paths
        .iter()
        .flat_map(|(path, item)| {
            let methods = item.as_object().unwrap().iter().filter(|(key, _)| *key != "servers");
            methods.map(|(method, operation)| (method.clone(), path.clone(), operation.clone()))
        })
        .collect()
}

/// Follows a reference in the document.
fn resolve<'d>(document: &'d Value, value: &'d Value) -> &'d Value {
    match value["$ref"].as_str() {
        None => value,
        Some(to) => {
            let pointer = to.strip_prefix('#').expect("references stay within the document");
            resolve(
                document,
                document
                    .pointer(pointer)
                    .unwrap_or_else(|| panic!("{to} leads nowhere")),
            )
        }
    }
}

fn walk(value: &Value, look: &mut impl FnMut(&Value)) {
    look(value);
    match value {
        Value::Object(members) => members.values().for_each(|member| walk(member, look)),
        Value::Array(items) => items.iter().for_each(|item| walk(item, look)),
        _ => {}
    }
}

#[test]
fn every_reference_resolves_and_every_component_is_used() {
    let document = document();
    let mut used = BTreeSet::new();
    walk(&document, &mut |value| {
        if let Some(to) = value["$ref"].as_str() {
            resolve(&document, value);
            used.insert(to.to_owned());
        }
    });
    for kind in ["schemas", "responses"] {
        for name in document["components"][kind].as_object().unwrap().keys() {
            assert!(
                used.contains(&format!("#/components/{kind}/{name}")),
                "{name} is unused"
            );
        }
    }
}

#[test]
fn every_operation_has_an_id_of_its_own_and_a_tag_that_is_explained() {
    let document = document();
    let mut ids = BTreeSet::new();
    for (method, path, operation) in operations(&document) {
        let id = operation["operationId"].as_str().unwrap();
        assert!(ids.insert(id.to_owned()), "{method} {path}: {id} is taken");
        let tag = operation["tags"][0].as_str().unwrap();
        assert!(operation::TAGS.iter().any(|(known, _)| *known == tag), "{tag}");
        assert!(
            !operation["responses"].as_object().unwrap().is_empty(),
            "{method} {path}"
        );
    }
}

#[test]
fn the_document_describes_exactly_the_served_endpoints() {
    let described: BTreeSet<(String, String)> = operations(&document())
        .into_iter()
        .map(|(method, path, _)| (method, path))
        .collect();
    let served: BTreeSet<(String, String)> = served()
        .into_iter()
        .map(|(endpoint, path)| (operation::method(endpoint.verb).to_owned(), path.to_owned()))
        .collect();
    assert_eq!(described, served);
}

/// Adds the prefix to a path, unless the endpoint is at the root.
pub(crate) fn at(endpoint: &Endpoint, path: &str) -> String {
    let path = path.replace("{key}", "public%23%23DEFAULT_GROUP@@orders");
    let path = path
        .replace("{namespaceId}", "public")
        .replace("{serviceName}", "orders");
    api_of(endpoint).full_path("/nacos", &path)
}

/// Sends these parameters where the endpoint reads them: in the query, or in the body if it reads only that.
async fn send(rig: &Rig, endpoint: &Endpoint, path: &str, parameters: &str) -> Got {
    let (method, path) = (operation::method(endpoint.verb), at(endpoint, path));
    match endpoint.only_body {
        true => ask(rig, method, &path, parameters).await,
        false => ask(rig, method, &format!("{path}?{parameters}"), "").await,
    }
}

async fn ask(rig: &Rig, method: &str, target: &str, body: &str) -> Got {
    let length = body.len();
    // Only an administrator can manage accounts.
    let is_about_accounts = ["/auth/", "/v1/auth", "/muster/access/", "/muster/member/events"]
        .iter()
        .any(|part| target.contains(part));
    let login = match is_about_accounts {
        true => format!("Authorization: Bearer {}\r\n", rig.admin_token().await),
        false => String::new(),
    };
    let request = format!(
        "{} {target} HTTP/1.1\r\nHost: h\r\n{login}Content-Type: application/x-www-form-urlencoded\r\nContent-Length: {length}\r\n\r\n{body}",
        method.to_uppercase()
    );
    rig.raw(request.as_bytes()).await
}

fn escaped(text: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    let letter = |byte: u8| {
        if plain(byte) {
            char::from(byte).to_string()
        } else {
            format!("%{byte:02X}")
        }
    };
    text.bytes().map(letter).collect()
}

/// Returns the examples of the selected parameters, encoded as a query or form.
pub(crate) fn filled(endpoint: &Endpoint, with: impl Fn(&Parameter) -> bool) -> String {
    let is_drain = endpoint.name == "admin_drain";
    // A drain refuses a namespace or group without a service.
    let lacks_service = is_drain && endpoint.parameters().any(|it| it.name == "serviceName" && !with(it));
    let mut pairs: Vec<String> = endpoint
        .parameters()
        .filter(|parameter| parameter.place == ParameterPlace::Form && with(parameter))
        .filter(|parameter| !(lacks_service && ["namespaceId", "groupName"].contains(&parameter.name)))
        .filter_map(|parameter| {
            let example = example(endpoint, parameter).or_else(|| match parameter.name {
                "customNamespaceId" | "service" | "user" if parameter.required => Some("orders".into()),
                "name" | "from" | "pattern" if endpoint.name.starts_with("admin_site") => Some("east".into()),
                "token" if endpoint.name == "admin_logout" => Some("a.b.c".into()),
                "permissions" => Some("[]".into()),
                "side" | "keep" => Some("muster".into()),
                "differences" => Some("differs orders".into()),
                _ => None,
            })?;
            let text = example.as_str().map_or_else(|| example.to_string(), str::to_owned);
            Some(format!("{}={}", parameter.name, escaped(&text)))
        })
        .collect();
    // The other member of the rig is silent, so the drain would wait until its timeout.
    pairs.extend(is_drain.then(|| "timeout=0".to_owned()));
    pairs.join("&")
}

/// A rig with instances of both kinds, and settings, under the name of the examples.
async fn furnished() -> Rig {
    let rig = Rig::open().await;
    // It sends no beats, and must not change while a test runs.
    let lasting = "/v1/ns/instance?serviceName=orders&ip=10.0.0.1&port=8080\
        &metadata=preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000";
    rig.call("POST", lasting).await.is(200, "ok");
    rig.register("ledger", "10.0.0.1:8080", Kind::Persistent).await;
    let cluster = "/v1/ns/cluster?serviceName=orders&clusterName=DEFAULT&checkPort=80&useInstancePort4Check=true\
        &healthChecker=%7B%22type%22:%22HTTP%22,%22path%22:%22/%22%7D";
    rig.call("PUT", cluster).await.is(200, "ok");
    let config = "/v1/cs/configs?dataId=orders.yaml&group=DEFAULT_GROUP&content=port:%208080";
    for version in ["", "&betaIps=192.0.2.1", "&grayName=canary&grayRuleExp=zone%3Db"] {
        rig.call("POST", &format!("{config}{version}")).await.is(200, "true");
    }
    rig
}

/// Checks that the operation describes the status, the content type and the schema of the answer.
#[track_caller]
fn conforms(document: &Value, operation: &Value, answer: &Got) {
    let id = &operation["operationId"];
    let status = answer.status.to_string();
    let named = operation["responses"].get(&status);
    let response = resolve(document, named.unwrap_or_else(|| panic!("{id}: {answer:?}")));
    let Some(content) = response["content"].as_object() else {
        assert!(answer.body.is_empty(), "{id}: {answer:?}");
        return;
    };
    let kind = answer.header("content-type").unwrap_or_default();
    let bare = kind.split(';').next().unwrap_or_default();
    let media = content.get(bare).unwrap_or_else(|| panic!("{id} answers {kind}"));
    let value = if bare == "application/json" {
        answer.json()
    } else {
        Value::String(answer.body.clone())
    };
    if let Err(problem) = fits(document, &media["schema"], &value) {
        panic!("{id}: {problem} in {}", answer.body);
    }
}

/// Checks a value against a schema. Members that the schema does not list are errors. Supports only the keywords that the
/// document uses.
fn fits(document: &Value, schema: &Value, value: &Value) -> Result<(), String> {
    let schema = resolve(document, schema);
    if let Some(choices) = schema["anyOf"].as_array() {
        let problems: Vec<String> = choices
            .iter()
            .filter_map(|choice| fits(document, choice, value).err())
            .collect();
        let none = problems.len() == choices.len();
        return if none { Err(problems.join("; or ")) } else { Ok(()) };
    }
    if let Some(kinds) = schema["type"].as_array() {
        let mut one = schema.clone();
        let choices = kinds.iter().map(|kind| {
            one["type"] = kind.clone();
            one.clone()
        });
        return fits(
            document,
            &serde_json::json!({ "anyOf": choices.collect::<Vec<_>>() }),
            value,
        );
    }
    let right_type = match schema["type"].as_str() {
        None => true,
        Some("object") => value.is_object(),
        Some("array") => value.is_array(),
        Some("string") => value.is_string(),
        Some("integer") => value.is_i64() || value.is_u64(),
        Some("number") => value.is_number(),
        Some("boolean") => value.is_boolean(),
        Some("null") => value.is_null(),
        Some(other) => return Err(format!("a schema of type {other}")),
    };
    if !right_type {
        return Err(format!("{value} is not of type {}", schema["type"]));
    }
    if schema.get("const").is_some_and(|only| only != value) {
        return Err(format!("{value} is not {}", schema["const"]));
    }
    if schema["enum"].as_array().is_some_and(|all| !all.contains(value)) {
        return Err(format!("{value} is none of {}", schema["enum"]));
    }
    if let (Some(least), Some(number)) = (schema["minimum"].as_f64(), value.as_f64())
        && number < least
    {
        return Err(format!("{value} is below {least}"));
    }
    for item in value.as_array().into_iter().flatten() {
        fits(document, &schema["items"], item)?;
    }
    for required in schema["required"].as_array().into_iter().flatten() {
        if value.get(required.as_str().unwrap_or_default()).is_none() {
            return Err(format!("{required} is missing"));
        }
    }
    for (name, member) in value.as_object().into_iter().flatten() {
        match (schema["properties"].get(name), &schema["additionalProperties"]) {
            (Some(listed), _) => fits(document, listed, member).map_err(|problem| format!("{name}: {problem}"))?,
            (None, Value::Null) if schema["properties"].is_object() => return Err(format!("{name} is not listed")),
            (None, Value::Null | Value::Bool(true)) => {}
            (None, more) => fits(document, more, member).map_err(|problem| format!("{name}: {problem}"))?,
        }
    }
    Ok(())
}

#[test]
fn unknown_missing_and_mistyped_members_are_errors() {
    let document = document();
    let fits = |value: Value| fits(&document, &see("Readiness"), &value).is_ok();
    assert!(fits(
        serde_json::json!({ "ready": true, "has_leader": true, "reasons": ["x"] })
    ));
    for wrong in [
        serde_json::json!({ "ready": true, "has_leader": true }),
        serde_json::json!({ "ready": true, "has_leader": true, "reasons": [], "more": 1 }),
        serde_json::json!({ "ready": 1, "has_leader": true, "reasons": [] }),
        serde_json::json!({ "ready": true, "has_leader": true, "reasons": [1] }),
    ] {
        assert!(!fits(wrong.clone()), "{wrong}");
    }
}

#[tokio::test]
async fn every_get_answers_as_described() {
    let (rig, document) = (furnished().await, document());
    let rollout = "/v1/cs/configs?dataId=orders.yaml&group=DEFAULT_GROUP&content=a&grayName=rollout&grayRuleExp=a%3Db";
    rig.call("POST", rollout).await.is(200, "true");
    let mut well = 0;
    for (endpoint, path) in served() {
        // This endpoint shows the digest of the real store, which these tests do not use.
        if !matches!(endpoint.verb, Verb::Get | Verb::Any) || endpoint.name == "admin_cluster" {
            continue;
        }
        let operation = &document["paths"][path]["get"];
        for query in [
            filled(endpoint, |_| true),
            filled(endpoint, |parameter| parameter.required),
            String::new(),
        ] {
            let answer = ask(&rig, "get", &format!("{}?{query}", at(endpoint, path)), "").await;
            conforms(&document, operation, &answer);
            well += usize::from(answer.status == 200);
        }
        // These endpoints need an OAuth2 client, its token, an administrator, a proposal, a link with Nacos, or a gRPC server.
        let needs_more = [
            "oauth_login_page",
            "oauth_userinfo",
            "oauth_check_token_get",
            "admin_snapshot_save",
            "admin_proposal",
            "admin_migration_clients",
            "admin_migration_difference",
            "v2_balance",
            "v2_keep_connections",
            "v2_move_connection",
        ]
        .contains(&endpoint.name);
        if endpoint.is_offered() && !needs_more {
            let query = filled(endpoint, |parameter| parameter.required);
            let answer = ask(&rig, "get", &format!("{}?{query}", at(endpoint, path)), "").await;
            assert_eq!(answer.status, 200, "{path}?{query}: {}", answer.body);
        }
    }
    assert!(well > 150, "{well}");
}

#[tokio::test]
async fn every_write_answers_as_described() {
    let document = document();
    for (endpoint, path) in served() {
        if matches!(endpoint.verb, Verb::Get | Verb::Any) {
            continue;
        }
        // Each request needs the instances of the examples, and may remove them.
        let rig = furnished().await;
        let method = operation::method(endpoint.verb);
        let operation = &document["paths"][path][method];
        let examples = filled(endpoint, |_| true);
        let in_query = send(&rig, endpoint, path, &examples).await;
        conforms(&document, operation, &in_query);
        if method != "delete" {
            let rig = furnished().await;
            let in_body = ask(&rig, method, &at(endpoint, path), &examples).await;
            assert_eq!(in_body.status, in_query.status, "{path}: {}", in_body.body);
            conforms(&document, operation, &in_body);
        }
    }
}

#[tokio::test]
async fn only_a_missing_required_parameter_is_an_error() {
    let (rig, document) = (furnished().await, document());
    let mut seen = 0;
    for (endpoint, path) in served() {
        let method = operation::method(endpoint.verb);
        let operation = &document["paths"][path][method];
        for absent in endpoint.parameters().filter(|p| p.place == ParameterPlace::Form) {
            let rest = filled(endpoint, |parameter| parameter.name != absent.name);
            let answer = send(&rig, endpoint, path, &rest).await;
            conforms(&document, operation, &answer);
            // An undo after an undo needs a version, which depends on the history and not on the request.
            let is_refused = answer.status == 400 && !answer.body.contains("version_needed");
            let missed = is_refused && answer.body.contains(absent.name);
            assert_eq!(
                missed, absent.required,
                "{method} {path} without {}: {}",
                absent.name, answer.body
            );
            seen += usize::from(absent.required);
        }
    }
    assert!(seen > 100, "{seen}");
}

#[tokio::test]
async fn a_default_value_has_the_same_effect_as_no_value() {
    let rig = furnished().await;
    for (endpoint, path) in served() {
        // These answers contain counters or times, so no two are equal.
        let moving = matches!(endpoint.name, "push_state" | "metrics" | "admin_instance");
        if !matches!(endpoint.verb, Verb::Get | Verb::Any) || moving {
            continue;
        }
        let required = filled(endpoint, |parameter| parameter.required);
        let target = format!("{}?{required}", at(endpoint, path));
        let without = ask(&rig, "get", &target, "").await;
        for parameter in endpoint.parameters() {
            let Some(default) = parameter.default else { continue };
            let with = ask(&rig, "get", &format!("{target}&{}={default}", parameter.name), "").await;
            assert_eq!(
                (with.status, &with.body),
                (without.status, &without.body),
                "{path} {}",
                parameter.name
            );
        }
    }
}

#[tokio::test]
async fn values_above_their_limit_are_refused() {
    let rig = furnished().await;
    let (mut seen, mut taken) = (0, Vec::new());
    for (endpoint, path) in served() {
        for parameter in endpoint.parameters().filter(|p| p.place == ParameterPlace::Form) {
            let limits = limits::limits(endpoint, parameter);
            let beyond = match (&limits["maximum"], &limits["maxLength"], parameter.name) {
                (Value::Number(most), _, "port" | "checkPort" | "udpPort" | "weight" | "protectThreshold") => {
                    (most.as_u64().unwrap() + 1).to_string()
                }
                // The document has the limit of plain ids. Stored ones can be relaxed.
                (_, Value::Number(_), "namespaceId" | "tenant") => "x".repeat(129),
                (_, Value::Number(most), _) => "x".repeat(most.as_u64().unwrap() as usize + 1),
                _ => continue,
            };
            // These values are only compared with existing names and are not stored, so they have no limit.
            let only_matched = path.contains("/client/service/")
                || path.contains("namespace")
                || (parameter.name == "clusterName"
                    && matches!(
                        endpoint.name,
                        "instance_detail" | "catalog_instances" | "v2_instance_beat"
                    ));
            // As in Nacos, a threshold may be too high, and a value that the request does not use may be wrong.
            let is_tolerated = match parameter.name {
                "protectThreshold" => true,
                "checkPort" => path.starts_with("/v1/"),
                "clusterName" | "weight" => operation::method(endpoint.verb) == "delete",
                _ => false,
            };
            if only_matched || is_tolerated || !endpoint.is_offered() {
                continue;
            }
            // `beat` contains the instance, so the server would not read the other parameters of the instance.
            let rest = filled(endpoint, |other| other.name != parameter.name && other.name != "beat");
            let rest = rest.trim_end_matches(&format!("&{}=0", parameter.name));
            let method = operation::method(endpoint.verb);
            let answer = send(&rig, endpoint, path, &format!("{rest}&{}={beyond}", parameter.name)).await;
            if answer.status != 400 {
                taken.push(format!(
                    "{method} {path} {}: {} {}",
                    parameter.name, answer.status, answer.body
                ));
            }
            seen += 1;
        }
    }
    assert!(taken.is_empty(), "{}", taken.join("\n"));
    assert!(seen > 100, "{seen}");
}

#[tokio::test]
async fn the_document_is_served_by_a_starting_node_and_has_an_etag() {
    let rig = Rig::closed().await;
    let first = rig.call("GET", "/openapi.json").await;
    assert_eq!(first.status, 200);
    assert_eq!(first.json(), document());
    let tag = first.header("etag").unwrap().to_owned();
    let request = format!("GET /nacos/openapi.json HTTP/1.1\r\nHost: h\r\nIf-None-Match: {tag}\r\n\r\n");
    rig.raw(request.as_bytes()).await.is(304, "");
    let wrong = rig.call("POST", "/openapi.json").await;
    assert_eq!(wrong.status, 405);
    assert_eq!(rig.get_root("/openapi.json").await.status, 404);
}

#[tokio::test]
async fn the_server_url_is_the_prefix_and_health_checks_are_at_the_root() {
    for (prefix, url) in [("/nacos", "/nacos"), ("/a/b/", "/a/b"), ("", "/"), ("/", "/")] {
        let document = muster_http::openapi::document(&apis(), prefix, "1.2.3");
        assert_eq!(document["servers"][0]["url"], url);
        assert_eq!(document["info"]["version"], "1.2.3");
        assert_eq!(document["paths"]["/health/live"]["servers"][0]["url"], "/");
    }
    let rig = Rig::with(|config| config.prefix = "/".to_owned()).await;
    assert_eq!(rig.get_root("/openapi.json").await.status, 200);
}
