//! Clients made by `#[service_client]`. The services are functions in this process, and one HTTP server.

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::{Request, Response, StatusCode};
use muster_sdk::calls::{Body, CallError};
use muster_sdk::service_client;
use serde::{Deserialize, Serialize};
use std::io::{Read, Write};
use std::net::TcpListener;
use tower::{ServiceExt, service_fn};

/// What the service has received.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
struct Seen {
    line: String,
    content_type: Option<String>,
    tenant: Option<String>,
    body: String,
}

async fn echo(request: Request<Body>) -> Result<Response<Body>, CallError> {
    let (head, body) = request.into_parts();
    let header = |name: &str| {
        let value = head.headers.get(name)?;
        Some(value.to_str().unwrap().to_owned())
    };
    let seen = Seen {
        line: format!("{} {}", head.method, head.uri),
        content_type: header("content-type"),
        tenant: header("x-tenant"),
        body: String::from_utf8(body.collect(1000).await?.into()).unwrap(),
    };
    Ok(Response::new(Body::from(serde_json::to_vec(&seen).unwrap())))
}

#[derive(Serialize)]
struct Item {
    name: &'static str,
    tags: Vec<&'static str>,
    price: Option<u32>,
}

const ITEM: Item = Item {
    name: "a & b",
    tags: vec![],
    price: None,
};

#[service_client(name = "echo", path = "/echo")]
trait EchoApi {
    #[get("/{id}/items/{name}")]
    async fn in_path(&self, id: u64, name: &str) -> Result<Seen, CallError>;

    #[get]
    async fn in_query(
        &self,
        #[query] verbose: Option<bool>,
        #[query = "page-size"] page_size: u32,
        #[query] tag: &[&str],
    ) -> Result<Seen, CallError>;

    #[delete("/?all=true")]
    async fn in_headers(&self, #[header] x_tenant: Option<&str>, #[query] force: bool) -> Result<Seen, CallError>;

    #[put("/")]
    async fn as_json(&self, #[json] item: &Item) -> Result<Seen, CallError>;

    #[post("/form")]
    async fn as_form(&self, #[form] item: &Item) -> Result<Seen, CallError>;

    #[patch("/text")]
    async fn as_text(&self, #[header = "Content-Type"] kind: &str, #[body] text: &str) -> Result<Seen, CallError>;
}

#[tokio::test]
async fn arguments_become_the_parts_of_the_request() {
    let api = EchoApiClient::with_service(service_fn(echo));
    let seen = api.in_path(7, "ä/b ?").await.unwrap();
    assert_eq!(seen.line, "GET /echo/7/items/%C3%A4%2Fb%20%3F");
    let seen = api.in_query(Some(true), 20, &["a", "b&c"]).await.unwrap();
    assert_eq!(seen.line, "GET /echo?verbose=true&page-size=20&tag=a&tag=b%26c");
    let seen = api.in_query(None, 20, &[]).await.unwrap();
    assert_eq!(seen.line, "GET /echo?page-size=20");
    let seen = api.in_headers(Some("acme"), true).await.unwrap();
    assert_eq!(
        (seen.line.as_str(), seen.tenant.as_deref()),
        ("DELETE /echo/?all=true&force=true", Some("acme"))
    );
    assert_eq!(api.in_headers(None, true).await.unwrap().tenant, None);
}

#[tokio::test]
async fn an_argument_becomes_the_body() {
    let api = EchoApiClient::with_service(service_fn(echo));
    let seen = |line: &str, kind: &str, body: &str| Seen {
        line: line.to_owned(),
        content_type: Some(kind.to_owned()),
        tenant: None,
        body: body.to_owned(),
    };
    let item = Item {
        tags: vec!["x", "y"],
        ..ITEM
    };
    assert_eq!(
        api.as_json(&item).await.unwrap(),
        seen(
            "PUT /echo",
            "application/json",
            r#"{"name":"a & b","tags":["x","y"],"price":null}"#
        )
    );
    assert_eq!(
        api.as_form(&item).await.unwrap(),
        seen(
            "POST /echo/form",
            "application/x-www-form-urlencoded",
            "name=a+%26+b&tags=x&tags=y"
        )
    );
    assert_eq!(
        api.as_text("text/csv", "1;2").await.unwrap(),
        seen("PATCH /echo/text", "text/csv", "1;2")
    );
}

#[tokio::test]
async fn a_variable_cannot_lead_to_another_path() {
    let api = EchoApiClient::with_service(service_fn(echo));
    for name in ["", ".", ".."] {
        let refused = api.in_path(7, name).await.unwrap_err();
        assert!(matches!(refused, CallError::InvalidRequest { .. }), "{refused}");
    }
}

#[tokio::test]
async fn a_refused_header_is_named_without_its_value() {
    let api = EchoApiClient::with_service(service_fn(echo));
    let refused = api.in_headers(Some("secret\n"), true).await.unwrap_err().to_string();
    assert!(refused.contains("x-tenant") && !refused.contains("secret"), "{refused}");
}

#[tokio::test]
async fn a_layer_can_change_each_request() {
    let service = service_fn(echo).map_request(|mut request: Request<Body>| {
        request.headers_mut().insert("x-tenant", "acme".parse().unwrap());
        request
    });
    let api = EchoApiClient::with_service(service);
    assert_eq!(api.in_path(7, "x").await.unwrap().tenant.as_deref(), Some("acme"));
}

/// Answers with the status in the path and a fixed body.
async fn answer(request: Request<Body>) -> Result<Response<Body>, CallError> {
    let (_, status) = request.uri().path().rsplit_once('/').unwrap();
    let body = match status {
        "204" => "",
        "500" => &"x".repeat(1 << 20),
        _ => "[1,2]",
    };
    let mut answer = Response::new(Body::from(body.to_owned()));
    *answer.status_mut() = status.parse().unwrap();
    Ok(answer)
}

#[service_client(name = "answers")]
trait AnswersApi: Sync {
    #[get("/{status}")]
    async fn json(&self, status: u16) -> Result<Vec<u16>, CallError>;
    #[get("/{status}")]
    async fn text(&self, status: u16) -> Result<String, CallError>;
    #[get("/{status}")]
    async fn bytes(&self, status: u16) -> Result<Bytes, CallError>;
    #[get("/{status}")]
    async fn nothing(&self, status: u16) -> Result<(), CallError>;
    #[get("/{status}")]
    async fn whole(&self, status: u16) -> Result<Response<Body>, CallError>;
    #[get("/{status}")]
    async fn maybe(&self, status: u16) -> Result<Option<Vec<u8>>, CallError>;
    #[get("/{status}")]
    #[fallback = "Unknown"]
    async fn or_else(&self, status: u16) -> Result<String, OwnError>;
}

#[derive(Debug, PartialEq)]
struct OwnError(String);

impl From<CallError> for OwnError {
    fn from(error: CallError) -> Self {
        Self(error.to_string())
    }
}

#[tokio::test]
async fn the_result_type_decides_how_the_answer_is_parsed() {
    let api = AnswersApiClient::with_service(service_fn(answer));
    assert_eq!(api.json(200).await.unwrap(), [1, 2]);
    assert_eq!(api.text(200).await.unwrap(), "[1,2]");
    assert_eq!(api.bytes(201).await.unwrap(), "[1,2]");
    api.nothing(204).await.unwrap();
    assert_eq!(api.maybe(200).await.unwrap(), Some(vec![1, 2]));
    assert_eq!(api.maybe(404).await.unwrap(), None);
    assert_eq!(api.maybe(204).await.unwrap(), None);
    let whole = api.whole(503).await.unwrap();
    assert_eq!(whole.status(), StatusCode::SERVICE_UNAVAILABLE);
    assert!(matches!(api.json(204).await, Err(CallError::Decode { .. })));
}

#[tokio::test]
async fn an_error_keeps_the_status_and_the_beginning_of_the_body() {
    let api = AnswersApiClient::with_service(service_fn(answer));
    let Err(CallError::Status { status, body }) = api.maybe(409).await else {
        panic!("409 is an error");
    };
    assert_eq!((status, body.as_ref()), (StatusCode::CONFLICT, b"[1,2]".as_slice()));
    let Err(CallError::Status { status, body }) = api.nothing(500).await else {
        panic!("500 is an error");
    };
    assert_eq!((status, body.len()), (StatusCode::INTERNAL_SERVER_ERROR, 16 << 10));
}

type Maybe = Option<Vec<u16>>;
type Name = String;
type MaybeName = Option<Name>;
type Answered<T> = Result<T, CallError>;
type Done = Answered<()>;
type Tenant = Option<&'static str>;

mod own {
    /// It has the name of a type that is not JSON.
    #[derive(Debug, PartialEq, serde::Deserialize)]
    pub(crate) struct Bytes(pub(crate) u64);
}

#[service_client(name = "types")]
trait TypesApi {
    #[get]
    async fn maybe(&self) -> Result<Maybe, CallError>;
    #[get]
    async fn name(&self) -> Result<Name, CallError>;
    #[get]
    async fn maybe_name(&self) -> Result<MaybeName, CallError>;
    #[get]
    async fn text(&self) -> Answered<String>;
    #[get]
    async fn done(&self) -> Done;
    #[get]
    async fn content(&self) -> Answered<Vec<u8>>;
    #[get]
    async fn size(&self) -> Answered<own::Bytes>;
    #[get]
    async fn any<T: serde::de::DeserializeOwned + Send>(&self) -> Result<Option<T>, CallError>;
    #[get]
    async fn search(&self, #[query] item: &Item, #[query] page: u8, #[header] x_tenant: Tenant) -> Answered<Seen>;
    #[get]
    async fn not_sync(&self, #[header] request: impl std::fmt::Display + Send) -> Done;
    #[get("/{id}")]
    #[fallback_fn = "nobody"]
    async fn or_nobody(&self, id: u64, #[query] title: &str) -> Answered<String>;
}

async fn nobody(id: u64, title: &str) -> Answered<String> {
    Ok(format!("{title} {id}"))
}

/// Returns a client of a service that always gives this answer.
fn answering(status: u16, kind: &'static str, body: impl Into<Bytes>) -> impl TypesApi {
    let body = body.into();
    TypesApiClient::with_service(service_fn(move |_: Request<Body>| {
        let answer = Response::builder().status(status).header("content-type", kind);
        std::future::ready(answer.body(Body::from(body.clone())))
    }))
}

const JSON: &str = "application/json";

#[tokio::test]
async fn types_count_and_not_their_names() {
    assert_eq!(answering(404, JSON, "").maybe().await.unwrap(), None);
    assert_eq!(answering(200, JSON, "null").maybe().await.unwrap(), None);
    assert_eq!(answering(200, JSON, "[7]").maybe().await.unwrap(), Some(vec![7]));
    assert_eq!(answering(404, JSON, "").any::<u8>().await.unwrap(), None);
    assert_eq!(answering(200, JSON, "7").size().await.unwrap(), own::Bytes(7));
    answering(204, JSON, "").done().await.unwrap();
    answering(204, JSON, "").not_sync(7).await.unwrap();
}

#[tokio::test]
async fn a_string_is_the_body_and_an_alias_of_it_also_takes_json() {
    let quoted = answering(200, JSON, r#""ann""#);
    assert_eq!(quoted.text().await.unwrap(), r#""ann""#);
    assert_eq!(quoted.name().await.unwrap(), "ann");
    assert_eq!(answering(200, "text/plain", "ann").name().await.unwrap(), "ann");
    for (status, body, expected) in [(404, "", None), (200, "null", None), (200, "ann", Some("ann"))] {
        assert_eq!(
            answering(status, JSON, body).maybe_name().await.unwrap().as_deref(),
            expected
        );
    }
}

#[tokio::test]
async fn a_vector_of_bytes_is_the_body_unless_that_is_a_list_in_json() {
    let content = async |kind, body: &'static [u8]| answering(200, kind, body).content().await.unwrap();
    assert_eq!(content("image/png", b"\x89PNG").await, b"\x89PNG");
    assert_eq!(content("application/octet-stream", b"[1]").await, b"[1]");
    assert_eq!(content(JSON, b"{}").await, b"{}");
    assert_eq!(content(JSON, b"[1]").await, [1]);
}

#[tokio::test]
async fn an_answer_has_16_mib_at_most() {
    let content = async |bytes| answering(200, "image/png", vec![0; bytes]).content().await;
    assert_eq!(content(16 << 20).await.unwrap().len(), 16 << 20);
    assert!(matches!(
        content((16 << 20) + 1).await,
        Err(CallError::BodyTooLarge { .. })
    ));
}

#[tokio::test]
async fn the_fields_of_a_struct_become_parameters() {
    let item = Item {
        tags: vec!["x", "y"],
        ..ITEM
    };
    let seen = TypesApiClient::with_service(service_fn(echo))
        .search(&item, 2, None)
        .await
        .unwrap();
    assert_eq!(
        (seen.line.as_str(), seen.tenant),
        ("GET /?name=a+%26+b&tags=x&tags=y&page=2", None)
    );
}

#[tokio::test]
async fn a_function_is_the_fallback_of_one_method() {
    assert_eq!(answering(200, JSON, "ann").or_nobody(7, "guest").await.unwrap(), "ann");
    assert_eq!(answering(500, JSON, "").or_nobody(7, "guest").await.unwrap(), "guest 7");
}

/// The trait without a service: for tests, and as a fallback.
struct Unknown;

impl AnswersApi for Unknown {
    async fn json(&self, _status: u16) -> Result<Vec<u16>, CallError> {
        Ok(Vec::new())
    }
    async fn text(&self, _status: u16) -> Result<String, CallError> {
        Ok("unknown".to_owned())
    }
    async fn bytes(&self, _status: u16) -> Result<Bytes, CallError> {
        Ok(Bytes::new())
    }
    async fn nothing(&self, _status: u16) -> Result<(), CallError> {
        Ok(())
    }
    async fn whole(&self, _status: u16) -> Result<Response<Body>, CallError> {
        Ok(Response::default())
    }
    async fn maybe(&self, _status: u16) -> Result<Option<Vec<u8>>, CallError> {
        Ok(None)
    }
    async fn or_else(&self, status: u16) -> Result<String, OwnError> {
        match status {
            502 => Err(OwnError("the fallback fails, too".to_owned())),
            _ => Ok("unknown".to_owned()),
        }
    }
}

#[tokio::test]
async fn a_fallback_answers_for_a_service_that_cannot() {
    let api = AnswersApiClient::with_service(service_fn(answer));
    assert_eq!(api.or_else(200).await.unwrap(), "[1,2]");
    assert_eq!(api.or_else(500).await.unwrap(), "unknown");
    assert_eq!(
        api.or_else(400).await,
        Err(OwnError("the answer has status 400 Bad Request".to_owned()))
    );
    assert_eq!(
        api.or_else(502).await,
        Err(OwnError("the answer has status 502 Bad Gateway".to_owned()))
    );
}

/// Code that works with the client and with a replacement, and whose future can move between threads.
fn used_by(api: impl AnswersApi + Send + 'static) -> BoxFuture<'static, String> {
    async move { api.text(200).await.unwrap() + &api.or_else(200).await.unwrap() }.boxed()
}

#[tokio::test]
async fn the_trait_can_be_implemented_without_a_service() {
    assert_eq!(used_by(Unknown).await, "unknownunknown");
    let api = AnswersApiClient::with_service(service_fn(answer));
    assert_eq!(used_by(api).await, "[1,2][1,2]");
}

#[tokio::test]
async fn a_client_calls_an_address() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let server = std::thread::spawn(move || {
        let (mut connection, _) = listener.accept().unwrap();
        let mut request = Vec::new();
        let mut byte = [0];
        while !request.ends_with(b"\r\n\r\n") && connection.read(&mut byte).is_ok_and(|read| read == 1) {
            request.push(byte[0]);
        }
        connection
            .write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 3\r\n\r\n[7]")
            .unwrap();
        String::from_utf8(request).unwrap()
    });
    let api = AnswersApiClient::with_url(&url).unwrap();
    assert_eq!(api.json(200).await.unwrap(), [7]);
    let request = server.join().unwrap().to_lowercase();
    assert!(request.starts_with("get /200 http/1.1\r\n"), "{request}");
    assert!(request.contains("accept: application/json\r\n"), "{request}");
}

#[tokio::test]
async fn a_client_refuses_what_is_no_address() {
    for url in [
        "",
        "127.0.0.1:80",
        "https://127.0.0.1",
        "http://127.0.0.1/path",
        "http://127.0.0.1:65536",
        "http://user:secret@127.0.0.1",
    ] {
        let refused = AnswersApiClient::with_url(url).map(drop).unwrap_err().to_string();
        assert!(refused.contains("like http://127.0.0.1:8080"), "{url}");
        assert!(!refused.contains("secret"), "{refused}");
    }
    for url in ["http://127.0.0.1", "http://[::1]:80/", "http://shop.example:65535"] {
        assert!(AnswersApiClient::with_url(url).is_ok(), "{url}");
    }
}
