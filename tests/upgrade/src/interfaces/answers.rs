//! The routes of a running node, and the fields of its answers.

use super::{Interfaces, metrics, requests};
use crate::api::{Api, NO_CHECKS};
use crate::fixtures::COLLECTOR;
use crate::program::Program;
use crate::standalone::Standalone;
use anyhow::Context;
use muster_testkit::{Answer, GrpcClient, PATIENCE, Subscriber, eventually};
use serde_json::Value;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::path::Path;

/// The order of the requests to one path: POST can create again what DELETE has removed.
pub(super) const METHODS: [&str; 5] = ["GET", "PUT", "PATCH", "DELETE", "POST"];

/// Starts a node, and returns the interfaces of the kinds `route`, `answer`, `request` (other routes), `grpc`, `output` and `metric`.
/// It sends the requests that `released` has recorded, or else one for each operation in the OpenAPI document of the node.
///
/// # Errors
/// Fails if the node does not start or does not answer.
pub async fn of_node(program: &Program, source: &Path, released: Option<&Interfaces>) -> anyhow::Result<Interfaces> {
    let standalone = Standalone::empty(program, &[COLLECTOR]).await?;
    let api = prepare(&standalone).await?;
    let subscriber = Subscriber::bind(Ipv4Addr::LOCALHOST.into()).await?;
    let subscribe = format!(
        "GET /nacos/v1/ns/instance/list?serviceName=orders&clientIP=127.0.0.1&udpPort={}",
        subscriber.port
    );

    let mut all = Interfaces::default();
    let mut sent = add_routes(&mut all, &api.ok("GET /nacos/openapi.json").await?)?;
    if let Some(released) = released {
        sent = released.names("answer").map(str::to_owned).collect();
    }
    add_answers(&mut all, &api, &subscribe, sent).await?;
    set_up(&api, &subscribe, |_| true).await?;
    // After a request of an Eureka client, `instance drain` would wait 32 s for its next one.
    for line in requests::COMMANDS {
        let arguments: Vec<&str> = line.split(' ').chain(["--output", "json"]).collect();
        // The output of a command that fails counts as gone, and the error tells why.
        let asked = program.ask(&api, &arguments);
        if let Ok(output) = asked.inspect_err(|error| eprintln!("{error:#}")) {
            let values = serde_json::Deserializer::from_str(&output).into_iter();
            all.add(
                format!("output muster {line}"),
                values.map_while(Result::ok).flat_map(|value| fields(&value)),
            );
        }
    }
    set_up(&api, &subscribe, |_| true).await?;
    for request in requests::UNDOCUMENTED {
        let name: Vec<&str> = request.split(' ').take(2).collect();
        if let Some(parts) = parts_of(&api.send(request).await?) {
            all.add(format!("request {}", name.join(" ")), parts);
        }
    }
    add_oauth(&mut all, &api).await?;
    add_grpc(&mut all, &standalone.node.grpc_address()).await?;
    let page = std::fs::read_to_string(source.join("docs/reference/metrics.md"))?;
    let served = standalone.api().send("GET /metrics").await?.ok()?;
    metrics::add(&mut all, &served.body, &page)?;
    Ok(all)
}

/// Creates the administrator, and the service `ledger` with a persistent instance.
pub(super) async fn prepare(standalone: &Standalone) -> anyhow::Result<Api> {
    let api = standalone.api().first_admin().await?;
    eventually(PATIENCE, "a service", || {
        api.ok("POST /nacos/v1/ns/service?serviceName=ledger")
    })
    .await?;
    api.ok(&format!("PUT /nacos/v1/ns/cluster?serviceName=ledger&{NO_CHECKS}"))
        .await?;
    api.ok("POST /nacos/v1/ns/instance?serviceName=ledger&ip=127.0.0.1&port=9&ephemeral=false")
        .await?;
    Ok(api)
}

async fn set_up(api: &Api, subscribe: &str, is_needed: impl Fn(&str) -> bool) -> anyhow::Result<()> {
    requests::set_up(api, is_needed).await?;
    api.ok(subscribe).await.map(drop)
}

/// Adds each operation of an OpenAPI document with its parameters. Returns a request for each, as `METHOD /path?name&name`.
fn add_routes(all: &mut Interfaces, document: &Value) -> anyhow::Result<Vec<String>> {
    let mut sent = Vec::new();
    for (path, item) in document["paths"].as_object().context("no paths")? {
        // A path with a server of its own has no prefix.
        let path = if item["servers"].is_null() {
            format!("/nacos{path}")
        } else {
            path.clone()
        };
        for method in METHODS {
            let Some(operation) = item.get(method.to_lowercase()) else {
                continue;
            };
            let names = parameters(document, operation);
            let known = names.iter().filter(|name| requests::value(&path, name).is_some());
            sent.push(format!(
                "{method} {path}?{}",
                known.cloned().collect::<Vec<_>>().join("&")
            ));
            all.add(format!("route {method} {path}"), names);
        }
    }
    Ok(sent)
}

/// Returns the names of the parameters in the query, the path and the form of an operation.
fn parameters<'d>(document: &'d Value, operation: &'d Value) -> BTreeSet<String> {
    let resolved = |value: &'d Value| {
        let target = value["$ref"].as_str().and_then(|path| document.pointer(&path[1..]));
        target.unwrap_or(value)
    };
    let listed = operation["parameters"].as_array().into_iter().flatten();
    let listed = listed.filter_map(|parameter| resolved(parameter)["name"].as_str());
    let form = resolved(&resolved(&operation["requestBody"])["content"]["application/x-www-form-urlencoded"]["schema"]);
    let form = form["properties"].as_object().into_iter().flatten();
    listed
        .chain(form.map(|(name, _)| name.as_str()))
        .map(str::to_owned)
        .collect()
}

async fn add_answers(all: &mut Interfaces, api: &Api, subscribe: &str, sent: Vec<String>) -> anyhow::Result<()> {
    let mut ordered = Vec::new();
    for request in &sent {
        let (method, target) = request.split_once(' ').context("no method")?;
        let (path, names) = target.split_once('?').context("no query")?;
        ordered.push((path, METHODS.iter().position(|known| *known == method), method, names));
    }
    ordered.sort_unstable();
    for of_path in ordered.chunk_by(|one, other| one.0 == other.0) {
        set_up(api, subscribe, |part| of_path[0].0.contains(part)).await?;
        for (path, _, method, names) in of_path {
            let pair = |name| Some(format!("{name}={}", requests::value(path, name)?));
            let query: Vec<String> = names.split('&').filter_map(pair).collect();
            let filled = path.replace("{key}", requests::value(path, "key").unwrap_or_default());
            let answer = api.send(&format!("{method} {filled}?{}", query.join("&"))).await?;
            if let Some(parts) = parts_of(&answer) {
                all.add(format!("answer {method} {path}?{names}"), parts);
            }
        }
    }
    Ok(())
}

/// Adds the answers that only an OAuth2 client with its secret gets.
async fn add_oauth(all: &mut Interfaces, api: &Api) -> anyhow::Result<()> {
    // `check_token` has `aud` only for a client with other audiences than muster.
    let created = api
        .ok("POST /nacos/v3/admin/muster/access/clients?client_id=asking&audience=muster+shop")
        .await?;
    let secret = created["client_secret"].as_str().context("no secret")?;
    let mut form = format!("client_id=asking&client_secret={secret}&grant_type=client_credentials");
    for path in ["token", "introspect", "check_token", "revoke"] {
        let answer = api.ok(&format!("POST /oauth/{path}?{form}")).await?;
        if let Some(token) = answer["access_token"].as_str() {
            form = format!("{form}&token={token}");
        }
        all.add(format!("request POST /oauth/{path}"), fields(&answer));
    }
    Ok(())
}

async fn add_grpc(all: &mut Interfaces, address: &str) -> anyhow::Result<()> {
    let client = GrpcClient::connect(address).await?;
    let request = serde_json::from_str(requests::GRPC_FIELDS)?;
    for kind in requests::GRPC {
        let (answered, answer) = client.call(kind, &request).await?;
        if answer["resultCode"] == 200 {
            all.add(format!("grpc {kind}"), fields(&answer).into_iter().chain([answered]));
        }
    }
    Ok(())
}

/// Returns `None` if the node has no such route. A refusal only shows that the route exists: later versions may accept more.
fn parts_of(answer: &Answer) -> Option<Vec<String>> {
    match answer.status {
        404 | 405 | 501 => None,
        200..300 => {
            let fields = answer.json().map(|json| fields(&json)).unwrap_or_default();
            Some([vec![format!("status {}", answer.status)], fields].concat())
        }
        _ => Some(Vec::new()),
    }
}

/// Returns `path is type` for each field, such as `.hosts[].port is number`.
fn fields(json: &Value) -> Vec<String> {
    // Its routes are compared one by one.
    if json.get("openapi").is_some() {
        return Vec::new();
    }
    let mut found = Vec::new();
    let mut open = vec![(String::new(), json)];
    while let Some((path, value)) = open.pop() {
        let kind = match value {
            Value::Null => "null",
            Value::Bool(_) => "bool",
            Value::Number(_) => "number",
            Value::String(_) => "string",
            Value::Array(elements) => {
                open.extend(elements.iter().map(|element| (format!("{path}[]"), element)));
                "array"
            }
            Value::Object(members) => {
                open.extend(members.iter().map(|(name, member)| (format!("{path}.{name}"), member)));
                "object"
            }
        };
        found.push(format!("{path} is {kind}"));
    }
    found
}
