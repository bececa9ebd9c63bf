//! Compares the fake Nacos with the conversations in `nacos/`, which were recorded with real servers.
//!
//! A conversation has a line `> REQUEST` for each request, and `< STATUS BODY` for its answer. HTTP requests have the token of the user
//! `nacos`, unless they begin with `ANONYMOUS`. `BETA` adds the header of a beta release. `PUSH` waits for a message of the server, and
//! `FORGET` drops those that have come. `CONNECTION` stands for the id of the gRPC connection.

use muster_sdk::{Error, RawSession};
use muster_testkit::Http;
use muster_testkit::nacos::{FakeNacos, INVALID_STATUS, TOKEN, VERSIONS};
use serde_json::Value;
use std::mem::discriminant;
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Fields whose values depend on the time, the machine or the health checks of a real server.
const VARYING: [&str; 9] = [
    "address",
    "healthy",
    "id",
    "lastModifiedTime",
    "modifyTime",
    "password",
    "requestId",
    "valid",
    "version",
];

fn file(version: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(format!("nacos/{version}.txt"))
}

/// Returns the method, the path with its query, and the headers of an HTTP request.
fn http_request<'a>(request: &'a str, bearer: &'a str) -> (&'a str, &'a str, Vec<(&'a str, &'a str)>) {
    let login = ("Authorization", bearer);
    match request.split(' ').collect::<Vec<_>>()[..] {
        ["ANONYMOUS", method, target] => (method, target, vec![]),
        ["BETA", method, target] => (method, target, vec![login, ("betaIps", "127.0.0.1")]),
        [method, target] => (method, target, vec![login]),
        _ => panic!("{request}"),
    }
}

/// Whether the real answer has all that the fake one has. The order in a list does not count.
fn is_part(fake: &Value, real: &Value) -> bool {
    match (fake, real) {
        (Value::Object(fake), Value::Object(real)) => fake.iter().all(|(name, value)| {
            let is_alike = |real| VARYING.contains(&&**name) && discriminant(value) == discriminant(real);
            real.get(name)
                .is_some_and(|real| is_alike(real) || is_part(value, real))
        }),
        (Value::Array(fake), Value::Array(real)) => {
            fake.len() == real.len() && fake.iter().all(|fake| real.iter().any(|real| is_part(fake, real)))
        }
        _ => fake == real,
    }
}

#[test]
fn the_fake_answers_as_each_version_of_nacos_has() {
    let mut wrong = Vec::new();
    for version in VERSIONS {
        let (mut nacos, bearer) = (FakeNacos::new(version), format!("Bearer {TOKEN}"));
        let id = nacos.connect("127.0.0.1", "app");
        let conversation = std::fs::read_to_string(file(version))
            .unwrap()
            .replace("CONNECTION", &id);
        let lines: Vec<_> = conversation.lines().map(|line| &line[2..]).collect();
        assert!(lines.len() > 100, "{version}");
        for pair in lines.chunks(2) {
            let (request, (status, body)) = (pair[0], pair[1].split_once(' ').unwrap_or((pair[1], "")));
            let answer = if let Some((kind, body)) = request.strip_prefix("GRPC ").and_then(|it| it.split_once(' ')) {
                nacos.grpc(&id, kind, &body.parse().unwrap())
            } else if ["PUSH", "FORGET"].contains(&request) {
                let all: Vec<_> = std::iter::from_fn(|| nacos.take_message(&id)).collect();
                let first = all.first().filter(|_| request == "PUSH");
                (200, first.map(|(_, json)| json.to_string()).unwrap_or_default())
            } else {
                let (method, target, headers) = http_request(request, &bearer);
                nacos.http(method, target, &headers)
            };
            let json = |text: &str| text.parse().unwrap_or_else(|_| Value::from(text));
            if answer.0.to_string() != status || !is_part(&json(&answer.1), &json(body)) {
                wrong.push(format!(
                    "{version}: {request}\n  fake: {} {}\n  real: {status} {body}",
                    answer.0, answer.1
                ));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[tokio::test]
#[allow(clippy::disallowed_methods, reason = "it names the server")]
#[ignore = "manual: records a new Nacos with logins; set NACOS='2.3.2 127.0.0.1:8848', with the password nacos for the user nacos"]
async fn a_real_nacos_answers_all_requests_of_its_conversation() {
    let given = std::env::var("NACOS").unwrap();
    let (version, address) = given.split_once(' ').unwrap();
    let (http, login) = (Http::new(), [("username", "nacos"), ("password", "nacos")]);
    let issued = http.post(address, "/nacos/v1/auth/login", &login).await.unwrap();
    let token = issued.json().unwrap()["accessToken"].as_str().unwrap().to_owned();
    let (bearer, mut recorded) = (format!("Bearer {token}"), String::new());
    let (mut session, mut connection) = (RawSession::open(address, None, "app").await.ok(), String::new());
    if let Some(session) = &session {
        let checked = session
            .caller()
            .call("ServerCheckRequest", &serde_json::json!({}), None)
            .await;
        let checked: Value = serde_json::from_slice(&checked.unwrap()).unwrap();
        connection = checked["connectionId"].as_str().unwrap().to_owned();
    }
    let conversation = std::fs::read_to_string(file(version)).unwrap();
    for request in conversation.lines().filter_map(|line| line.strip_prefix("> ")) {
        let (status, body) = if let Some(call) = request.strip_prefix("GRPC ") {
            let (kind, body) = call.split_once(' ').unwrap();
            let (caller, body) = (session.as_ref().unwrap().caller(), body.parse().unwrap());
            match caller.call(kind, &body, Some(&token)).await {
                Ok(body) => (200, String::from_utf8(body.into()).unwrap()),
                Err(Error::Refused { status, message, .. }) => (status, message),
                Err(error) => panic!("{error}"),
            }
        } else if ["PUSH", "FORGET"].contains(&request) {
            let (session, mut first) = (session.as_mut().unwrap(), None);
            while let Ok(Ok((kind, body))) = timeout(Duration::from_secs(1), session.next()).await {
                let json: Value = serde_json::from_slice(&body).unwrap();
                session.answer(&kind, json["requestId"].as_str().unwrap_or_default());
                first = first.or((request == "PUSH" && kind.contains("Notify")).then(|| json.to_string()));
            }
            (200, first.unwrap_or_default())
        } else {
            let (method, target, headers) = http_request(request, &bearer);
            let url = format!("http://{address}/nacos{}", target.replace("CONNECTION", &connection));
            let answer = http
                .request(method.parse().unwrap(), &url, &headers, String::new())
                .await;
            match answer {
                Ok(answer) => (answer.status, answer.body),
                Err(error) if format!("{error:#}").contains("status-code") => (INVALID_STATUS, String::new()),
                Err(error) => panic!("{error:#}"),
            }
        };
        if !request.contains("GET ") {
            // Nacos shows a write a moment later.
            sleep(Duration::from_millis(800)).await;
        }
        let body = if connection.is_empty() {
            body
        } else {
            body.replace(&connection, "CONNECTION")
        };
        let body = match body.parse::<Value>() {
            Ok(mut json) if json.get("accessToken").is_some() => {
                json["accessToken"] = "token".into();
                json.to_string()
            }
            _ => body.replace(['\r', '\n'], " "),
        };
        recorded += format!("> {request}\n< {status} {body}").trim_end();
        recorded += "\n";
    }
    std::fs::write(file(version), recorded).unwrap();
}
