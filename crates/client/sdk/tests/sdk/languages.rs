//! A typed client calls the same service written in Rust, JavaScript and Python.
//!
//! The programs in `languages/` need only what comes with Node.js and Python. Their tests run with `--include-ignored`.

use http::{Method, Request, Response, StatusCode};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use muster_sdk::calls::{Body, CallError};
use muster_sdk::service_client;
use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};
use std::convert::Infallible;
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct User {
    name: String,
    tags: Vec<String>,
}

#[service_client(name = "users", path = "/users")]
trait UsersApi {
    #[get("/{name}")]
    async fn get(&self, name: &str, #[query] tag: &[&str]) -> Result<Option<User>, CallError>;

    #[post]
    async fn create(&self, #[json] user: &User) -> Result<User, CallError>;

    #[put("/{name}")]
    async fn update(&self, name: &str, #[form] user: &User) -> Result<User, CallError>;

    #[delete("/{name}")]
    async fn delete(&self, name: &str) -> Result<(), CallError>;
}

/// Calls each method. The service returns the values that it has parsed.
async fn call(url: &str) {
    let api = UsersApiClient::with_url(url).unwrap();
    let user = User {
        name: "Zoë / +1 & co?".to_owned(),
        tags: vec!["a b".to_owned(), "ü=1".to_owned()],
    };
    let got = api.get(&user.name, &["a b", "ü=1"]).await.unwrap();
    assert_eq!(got.as_ref(), Some(&user));
    assert_eq!(api.get("nobody", &[]).await.unwrap(), None);
    assert_eq!(api.create(&user).await.unwrap(), user);
    assert_eq!(api.update(&user.name, &user).await.unwrap(), user);
    api.delete(&user.name).await.unwrap();
    let Err(CallError::Status { status, body }) = api.delete("nobody").await else {
        panic!("nobody cannot be deleted");
    };
    assert_eq!(
        (status, body.as_ref()),
        (StatusCode::NOT_FOUND, b"no such user".as_slice())
    );
}

#[tokio::test]
async fn a_service_in_rust_understands_the_calls() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let serving = async {
        // The client opens another one if the first is not free yet.
        let mut connections = JoinSet::new();
        while let Ok((connection, _)) = listener.accept().await {
            let service = service_fn(|request| async { Ok::<_, Infallible>(answer(request).await) });
            connections.spawn(http1::Builder::new().serve_connection(TokioIo::new(connection), service));
        }
    };
    tokio::select! {
        () = call(&url) => {}
        () = serving => panic!("the service has ended"),
    }
}

async fn answer(request: Request<Incoming>) -> Response<Body> {
    let decode = |text: &str| percent_decode_str(text).decode_utf8().unwrap().into_owned();
    let name = decode(
        request
            .uri()
            .path()
            .trim_start_matches("/users")
            .trim_start_matches('/'),
    );
    let query = request.uri().query().unwrap_or_default().to_owned();
    let method = request.method().clone();
    let body = Body::wrap(request.into_body()).collect(1_000).await.unwrap();
    let user = match method {
        _ if name == "nobody" => {
            let mut response = Response::new(Body::from("no such user"));
            *response.status_mut() = StatusCode::NOT_FOUND;
            return response;
        }
        Method::GET => User {
            name,
            tags: values(query.as_bytes(), "tag"),
        },
        Method::POST => serde_json::from_slice(&body).unwrap(),
        Method::PUT => User {
            name: values(&body, "name").concat(),
            tags: values(&body, "tags"),
        },
        _ => return Response::default(),
    };
    Response::new(serde_json::to_vec(&user).unwrap().into())
}

fn values(form: &[u8], name: &str) -> Vec<String> {
    let pairs = form_urlencoded::parse(form);
    pairs
        .filter(|(key, _)| key == name)
        .map(|(_, value)| value.into_owned())
        .collect()
}

#[tokio::test]
#[ignore = "tools: needs Node.js"]
async fn a_service_in_javascript_understands_the_calls() {
    let service = start("node", "server.mjs");
    call(&service.url).await;
}

#[tokio::test]
#[ignore = "tools: needs Python"]
async fn a_service_in_python_understands_the_calls() {
    let service = start("python3", "server.py");
    call(&service.url).await;
}

/// A running program. Dropping this value ends it.
struct Service {
    process: Child,
    url: String,
}

impl Drop for Service {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Starts a program in `languages/`, which prints its port.
fn start(language: &str, file: &str) -> Service {
    let path = format!("{}/tests/languages/{file}", env!("CARGO_MANIFEST_DIR"));
    let started = Command::new(language).arg(path).stdout(Stdio::piped()).spawn();
    let mut process = started.unwrap_or_else(|error| panic!("cannot start {language}: {error}"));
    let mut port = String::new();
    let output = process.stdout.take().unwrap();
    BufReader::new(output).read_line(&mut port).unwrap();
    Service {
        process,
        url: format!("http://127.0.0.1:{}", port.trim()),
    }
}
