//! axum's own extractors in a handler of muster.

use super::rig::Rig;
use axum::Json;
use axum::extract::{Path, Query, State};
use muster_http::api::{Api, Login};
use muster_http::dialect::Dialect;
use muster_http::endpoint::{Endpoint, WRITE};
use muster_http::nacos_error::sentence;
use muster_http::reply::Reply;
use muster_http::routes::Routes;
use muster_http::text_errors;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::sync::Arc;

#[derive(Deserialize, JsonSchema)]
struct Id {
    id: u32,
}

#[derive(Deserialize, JsonSchema)]
struct Times {
    times: usize,
}

#[derive(Deserialize, Serialize, JsonSchema)]
struct Note {
    text: String,
}

async fn repeat(
    State(prefix): State<Arc<String>>,
    Path(Id { id }): Path<Id>,
    Query(Times { times }): Query<Times>,
    Json(note): Json<Note>,
) -> Json<Note> {
    let text = format!("{prefix}{id} {}", note.text.repeat(times));
    Json(Note { text })
}

fn api() -> Api {
    let dialect = Dialect {
        refuse: |failure, _| {
            let (status, problem) = sentence(&failure);
            Reply::json_with(status, &json!({ "problem": problem.text }))
        },
        ..text_errors::DIALECT
    };
    let routes = Routes::new().route(Endpoint::post("/notes/{id}", WRITE, repeat).named("notes", "Repeats a note"));
    Api::new(routes, Some(&Arc::new("#".to_owned())), dialect, Login::Bearer).documented("muster")
}

async fn post(rig: &Rig, token: &str, target: &str, body: &str) -> super::rig::Answer {
    let head = format!("POST /nacos{target} HTTP/1.1\r\nHost: h\r\nAuthorization: Bearer {token}\r\n");
    let rest = format!("Content-Type: application/json\r\nContent-Length: {}\r\n", body.len());
    rig.raw(format!("{head}{rest}\r\n{body}").as_bytes()).await
}

#[tokio::test]
async fn path_query_and_json_work_behind_the_permission_check_and_refuse_in_the_format_of_the_api() {
    let rig = Rig::enforced().await;
    let token = rig.admin_token().await;
    rig.handle.open(rig.bed.naming.clone(), rig.auth.clone(), vec![api()]);
    let (target, note) = ("/notes/7?times=2", r#"{"text":"ab"}"#);
    post(&rig, token, target, note).await.is(200, r##"{"text":"#7 abab"}"##);
    assert_eq!(post(&rig, "wrong", target, note).await.status, 403);
    for (target, body, problem) in [
        ("/notes/x?times=2", note, "Cannot parse `id`"),
        ("/notes/7", note, "missing field `times`"),
        (target, "{}", "missing field `text`"),
        (target, "{", "EOF"),
    ] {
        let refused = post(&rig, token, target, body).await;
        let said = refused.json()["problem"].to_string();
        assert!(refused.status == 400 && said.contains(problem), "{refused:?}");
    }
}

#[test]
fn path_query_and_json_describe_themselves() {
    let document = muster_http::openapi::document(&[&api()], "/nacos", "1");
    let operation = &document["paths"]["/notes/{id}"]["post"];
    let parameters = operation["parameters"].as_array().unwrap().iter();
    let places: Vec<_> = parameters.map(|one| json!([one["name"], one["in"]])).collect();
    assert_eq!(places, [json!(["id", "path"]), json!(["times", "query"])]);
    let body = &operation["requestBody"]["content"]["application/json"]["schema"];
    assert_eq!(body["required"], json!(["text"]));
    let answer = &operation["responses"]["200"]["content"]["application/json"]["schema"];
    assert_eq!(answer["$ref"], "#/components/schemas/Note");
}
