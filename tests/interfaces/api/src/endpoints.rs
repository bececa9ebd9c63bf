//! Rules for all endpoints of v2 and v3.

use super::access::method;
use super::bad_input::state;
use super::bypasses::head_status;
use super::rig::{Answer as Got, Rig, endpoints, read_answer};
use muster_http::api::Login;
use muster_http::endpoint::{Endpoint, HandlerKind, Verb};
use muster_model::Kind;
use muster_wire::{Parameter, ParameterKind, ParameterPlace};
use tokio::io::AsyncWriteExt;

/// All endpoints of Nacos's API, except those about accounts.
fn nacos() -> impl Iterator<Item = &'static Endpoint> {
    endpoints(|api| api.login == Login::Nacos).filter(|endpoint| !endpoint.path.contains("/auth/"))
}

/// Returns the endpoints that answer with a `Result`, which are all except those of v1. Each comes with its path and again with
/// each alias.
fn later() -> impl Iterator<Item = (&'static Endpoint, String)> {
    nacos()
        .flat_map(|endpoint| {
            endpoint
                .paths()
                .map(move |path| (endpoint, path.replace("{key}", "G@@s")))
        })
        .filter(|(_, path)| !path.starts_with("/v1/"))
}

fn code(answer: &Got) -> u64 {
    answer.json()["code"]
        .as_u64()
        .unwrap_or_else(|| panic!("{}", answer.body))
}

#[tokio::test]
async fn a_missing_parameter_is_400_with_code_10000_and_changes_nothing() {
    let rig = Rig::open().await;
    rig.register("kept", "10.0.0.1:80", Kind::Ephemeral).await;
    let before = state(&rig).await;
    let mut seen = 0;
    for (endpoint, path) in later() {
        let needs = |p: &&Parameter| p.required && p.place == ParameterPlace::Form;
        // The catalog is the only part of v2 that refuses requests as v1 does.
        if !endpoint.is_offered() || path.starts_with("/v2/ns/catalog/") || !endpoint.parameters().any(|p| needs(&p)) {
            continue;
        }
        let answer = rig.call(method(endpoint), &path).await;
        assert_eq!((answer.status, code(&answer)), (400, 10_000), "{path}: {}", answer.body);
        assert_eq!(answer.json()["message"], "parameter missing", "{path}");
        seen += 1;
    }
    assert!(seen > 30, "{seen}");
    assert_eq!(state(&rig).await, before);
}

#[tokio::test]
async fn every_endpoint_has_a_handler_and_unsupported_ones_name_themselves() {
    let rig = Rig::open().await;
    for (endpoint, path) in later() {
        let answer = rig.call(method(endpoint), &path).await;
        if let HandlerKind::NotOffered(why) = endpoint.handler {
            assert_eq!((answer.status, code(&answer)), (501, 40_001), "{path}");
            assert_eq!(answer.json()["message"], "API function disabled.", "{path}");
            assert_eq!(answer.json()["data"], why, "{path}");
        } else {
            assert_ne!(answer.status, 501, "{path}");
        }
    }
}

#[tokio::test]
async fn a_wrong_method_is_405_and_a_wrong_path_404() {
    let rig = Rig::open().await;
    for (endpoint, path) in later() {
        if endpoint.verb == Verb::Any {
            continue;
        }
        let wrong = rig.call("OPTIONS", &path).await;
        assert_eq!(wrong.status, 405, "{path}: {}", wrong.body);
    }
    for path in [
        "/v2/ns/nothing",
        "/v3/admin/ns/nothing",
        "/v3/auth/users",
        "/v2/ns/instance/statuses/",
    ] {
        assert_eq!(rig.call("GET", path).await.status, 404, "{path}");
    }
}

#[tokio::test]
async fn a_starting_node_refuses_all_instance_calls_with_a_result() {
    let rig = Rig::closed().await;
    for (endpoint, path) in later().filter(|(_, path)| path.contains("/ns/") || path.contains("/cs/")) {
        if !endpoint.is_offered() {
            continue;
        }
        let answer = rig.call(method(endpoint), &path).await;
        assert_eq!((answer.status, code(&answer)), (503, 30_000), "{path}");
        assert_eq!(
            answer.json()["data"],
            "server is STARTINGnow, please try again later!",
            "{path}"
        );
    }
}

#[tokio::test]
async fn a_loading_node_refuses_everything_except_switches() {
    let rig = Rig::open().await;
    rig.bed.set_loading(Some("waiting for a peer"));
    for path in [
        "/v2/ns/instance/list?serviceName=svc",
        "/v3/client/ns/instance/list?serviceName=svc",
        "/v3/admin/ns/service/list",
    ] {
        let answer = rig.call("GET", path).await;
        assert_eq!((answer.status, code(&answer)), (503, 30_000), "{path}");
        assert!(answer.body.contains("waiting for a peer"), "{}", answer.body);
    }
    for path in [
        "/v2/ns/operator/switches",
        "/v3/admin/ns/ops/switches",
        "/v2/core/cluster/node/self",
    ] {
        assert_eq!(rig.call("GET", path).await.status, 200, "{path}");
    }
}

#[tokio::test]
async fn head_works_like_get_and_every_prefix_works() {
    let rig = Rig::with(|config| config.prefix = "/other/place/".to_owned()).await;
    rig.serve();
    for (prefix, status) in [("/other/place", 200), ("/nacos", 404)] {
        let list = format!("{prefix}/v2/ns/instance/list?serviceName=s");
        assert_eq!(rig.get_root(&list).await.status, status, "{list}");
        assert_eq!(head_status(&rig, &list, "").await, status.to_string(), "{list}");
    }
}

#[test]
fn every_endpoint_has_a_description() {
    for endpoint in nacos() {
        assert!(
            !endpoint.summary.is_empty() && !endpoint.summary.ends_with('.'),
            "{}",
            endpoint.path
        );
        let mut names: Vec<_> = endpoint.parameters().map(|parameter| parameter.name).collect();
        let all = names.len();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), all, "{} names a parameter twice", endpoint.path);
        let in_path = endpoint.parameters().filter(|p| p.place == ParameterPlace::Path);
        for parameter in in_path {
            assert!(
                endpoint.path.ends_with(&format!("{{{}}}", parameter.name)),
                "{}",
                endpoint.path
            );
        }
    }
}

/// Returns a valid value of the parameter, for an instance that is not registered.
fn good(parameter: &Parameter, path: &str) -> &'static str {
    let grouped = path.starts_with("/v2/ns/instance/beat");
    match parameter.name {
        "serviceName" if grouped => "G%40%40svc",
        "serviceName" => "svc",
        "ip" => "10.0.0.1",
        "port" | "checkPort" => "80",
        "clientId" => "10.0.0.9:80%23true",
        "healthChecker" => "%7B%22type%22:%22TCP%22%7D",
        "metadata" => "a=b",
        "entry" => "noSuchSwitch",
        _ => match parameter.kind {
            ParameterKind::Integer | ParameterKind::Number => "1",
            ParameterKind::Flag => "true",
            ParameterKind::Text | ParameterKind::Json => "x",
        },
    }
}

const HOSTILE: [&str; 11] = [
    "%00",
    "%ff%fe",
    "-1",
    "99999999999999999999",
    "NaN",
    "%7B",
    "%5B%5D",
    "null",
    "%40%40",
    "a%23b%23%23c%0d%0a",
    "%F0%9F%A6%80",
];

#[tokio::test]
async fn no_value_of_a_parameter_causes_an_internal_error() {
    let rig = Rig::open().await;
    let long = "x".repeat(5_000);
    for (endpoint, path) in later() {
        let mut stream = tokio::net::TcpStream::connect(rig.address).await.unwrap();
        for bad in endpoint.parameters() {
            for value in HOSTILE.into_iter().chain([long.as_str()]) {
                let others = endpoint.parameters().filter(|p| p.required && p.name != bad.name);
                let mut query: Vec<String> = others.map(|p| format!("{}={}", p.name, good(p, &path))).collect();
                query.push(format!("{}={value}", bad.name));
                let request = format!(
                    "{} /nacos{path}?{} HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n",
                    method(endpoint),
                    query.join("&")
                );
                stream.write_all(request.as_bytes()).await.unwrap();
                let answer = read_answer(&mut stream).await.expect("an answer");
                // As in Nacos, a beat that is not JSON causes 500.
                let known = bad.name == "beat";
                assert!(
                    answer.status < 500 || (answer.status == 500 && known),
                    "{path} {}={value}: {answer:?}",
                    bad.name
                );
            }
        }
    }
    assert_eq!(rig.get_root("/health/ready").await.status, 200);
}
