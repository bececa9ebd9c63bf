//! Compares the answers of all endpoints with those in `recorded.txt`.
//!
//! After an intended change, `RECORD=1 cargo test recorded` writes that file again. `TRANSCRIPT=FILE` also writes every answer
//! in full to `FILE`, to compare two commits.

use super::access::{ask, bearer, method};
use super::openapi::filled;
use super::rig::{Answer, Rig, Way, api_of, endpoints};
use muster_http::endpoint::Endpoint;
use muster_model::Kind;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/recorded.txt");
const HEAD: &str = "\
# Written by recorded.rs. The columns are: request | statuses | digest of headers and texts | fields of successful JSON answers.
# The statuses, in groups:
# 1. the example, while the node starts and while it loads
# 2. the example without a login, without a role, with a role for another namespace, and from a foreign web page
# 3. no parameters, with a token as bearer, as parameter and as cookie, and with a password as parameters and as Basic
# 4. the example with a role for its namespace, and from an administrator
# 5. a wrong method
";

/// It looks generated, so it is hashed quickly. Each write gets new users.
const PASSWORD: &str = "muster_0123456789abcdef0123456789abcdef";
/// For the endpoints that declare no parameters: the console, Eureka and Zipkin.
const QUERY: &str = "name=orders&address=10.0.0.1:8080&kind=ephemeral&act=disable&value=DOWN&serviceName=orders";
/// Paths of no endpoint. The start of each decides on the format of the error.
const UNKNOWN: [&str; 24] = [
    "/",
    "/.well-known/x",
    "/api/v2/trace/",
    "/api/v2/x",
    "/eureka/v2//apps/ORDERS/",
    "/eureka/x",
    "/health/x",
    "/nacos",
    "/nacos/eureka/apps",
    "/nacos/oauth/token",
    "/nacos/openapi.jsonx",
    "/nacos/ui",
    "/nacos/ui/x",
    "/nacos/v1/cs/x",
    "/nacos/v1/ns/instance/",
    "/nacos/v1/ns/x",
    "/nacos/v2/ns/instance/statuses/%ff+%2F",
    "/nacos/v2/x",
    "/nacos/v3/admin/muster/x",
    "/nacos/v3/x",
    "/nacosx/v1/ns/x",
    "/oauth/x",
    "/v1/ns/instance/list",
    "/v1/traces/x",
];

struct Request {
    method: &'static str,
    /// With the prefix, and with `{name}` for each parameter.
    path: String,
    example: String,
    is_in_body: bool,
    is_shortcut: bool,
}

fn requests() -> Vec<Request> {
    let of = |endpoint: &Endpoint, path: &str| Request {
        method: method(endpoint),
        path: api_of(endpoint).full_path("/nacos", path),
        example: match endpoint.parameters().next() {
            Some(_) => filled(endpoint, |_| true),
            None => QUERY.to_owned(),
        },
        is_in_body: endpoint.only_body,
        is_shortcut: endpoint.is_shortcut,
    };
    let mut requests: Vec<_> = endpoints(|_| true)
        // The paths of the style sheet and the script change with their content.
        .filter(|endpoint| !["ui_style", "ui_script"].contains(&endpoint.name))
        .flat_map(|endpoint| endpoint.paths().map(move |path| of(endpoint, path)))
        .collect();
    requests.extend(UNKNOWN.map(|path| Request {
        method: "GET",
        path: path.to_owned(),
        example: QUERY.to_owned(),
        is_in_body: false,
        is_shortcut: false,
    }));
    requests
}

impl Request {
    fn target(&self) -> String {
        let values = [
            ("{key}", "public%23%23DEFAULT_GROUP@@orders"),
            ("{app}", "ORDERS"),
            ("{vip}", "orders"),
            ("{asg}", "a"),
            ("trace/{id}", "trace/1"),
            ("{id}", "10.0.0.1:orders:8080"),
        ];
        let fill = |path: String, (name, value)| path.replace(name, value);
        values.into_iter().fold(self.path.clone(), fill)
    }

    async fn send(&self, rig: &Rig, parameters: &str, headers: &str) -> Answer {
        let (query, body) = if self.is_in_body {
            ("", parameters)
        } else {
            (parameters, "")
        };
        // The console takes changes only from its own pages.
        let origin = if headers.contains("Origin") {
            ""
        } else {
            "Origin: http://localhost\r\n"
        };
        let request = format!(
            "{} {}?{query} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {}\r\n{origin}{headers}\r\n{body}",
            self.method,
            self.target(),
            body.len()
        );
        rig.raw(request.as_bytes()).await
    }
}

/// A node that enforces access control, and the tokens of its users.
struct Node {
    rig: Rig,
    admin: String,
    no_role: String,
    of_public: String,
    of_other: String,
}

impl Node {
    async fn start(way: Way, request: &Request) -> Self {
        // The example of this request has the usual password as the old one.
        let password = if request.path.ends_with("/password") {
            "secret"
        } else {
            PASSWORD
        };
        let rig = Rig::enforced_by(way, |_| {}).await;
        let admin = rig.admin_token().await.to_owned();
        let config = "/v1/cs/configs?dataId=orders.yaml&group=DEFAULT_GROUP&content=port:%208080";
        rig.call_by(&admin, "POST", config, "").await.is(200, "true");
        Self {
            no_role: rig.token_with("nobody", password, &[]).await,
            of_public: rig.token_with("pat", password, &[("public:*:*", "rw")]).await,
            of_other: rig.token_with("dan", password, &[("test:*:*", "rw")]).await,
            admin,
            rig,
        }
    }

    /// Returns the answers in the groups of [`HEAD`].
    async fn answers(&self, request: &Request, starting: &Rig, loading: &Rig) -> [Vec<Answer>; 5] {
        let (rig, admin, example) = (&self.rig, &self.admin, &*request.example);
        let send = async |parameters: &str, headers: &str| {
            rig.register("orders", "10.0.0.1:8080", Kind::Ephemeral).await;
            request.send(rig, parameters, headers).await
        };
        let foreign = format!("{}Origin: https://other.example\r\n", bearer(admin));
        [
            vec![
                request.send(starting, example, "").await,
                request.send(loading, example, "").await,
            ],
            vec![
                send(example, "").await,
                send(example, &bearer(&self.no_role)).await,
                send(example, &bearer(&self.of_other)).await,
                send(example, &foreign).await,
            ],
            vec![
                send("", &bearer(admin)).await,
                send(&format!("accessToken={admin}"), "").await,
                send("", &format!("Cookie: muster_session={admin}\r\n")).await,
                send("username=nacos&password=secret", "").await,
                send("", "Authorization: Basic bmFjb3M6c2VjcmV0\r\n").await,
            ],
            vec![
                send(example, &bearer(&self.of_public)).await,
                send(example, &bearer(admin)).await,
            ],
            vec![ask(rig, "TRACE", &request.target(), "").await],
        ]
    }
}

/// What is recorded about one request.
#[derive(PartialEq, Debug)]
struct Line {
    statuses: String,
    digest: String,
    fields: BTreeSet<String>,
}

impl Line {
    fn of(groups: &[Vec<Answer>]) -> Self {
        let status = |answer: &Answer| answer.status.to_string();
        let group = |answers: &Vec<Answer>| answers.iter().map(status).collect::<Vec<_>>().join(",");
        let stable: String = groups.iter().flatten().map(stable_part).collect();
        let digest = ring::digest::digest(&ring::digest::SHA256, stable.as_bytes());
        Self {
            statuses: groups.iter().map(group).collect::<Vec<_>>().join(" "),
            digest: digest.as_ref()[..3].iter().map(|byte| format!("{byte:02x}")).collect(),
            fields: groups.iter().flatten().flat_map(fields).collect(),
        }
    }

    fn parse(line: &str) -> (&str, Self) {
        let columns: Vec<_> = line.split('|').map(str::trim).collect();
        let line = Self {
            statuses: columns[1].to_owned(),
            digest: columns[2].to_owned(),
            fields: columns[3].split_whitespace().map(str::to_owned).collect(),
        };
        (columns[0], line)
    }

    /// Whether a client that relies on `recorded` works with this. Further fields do it no harm.
    fn keeps(&self, recorded: &Self) -> bool {
        (&self.statuses, &self.digest) == (&recorded.statuses, &recorded.digest)
            && self.fields.is_superset(&recorded.fields)
    }
}

/// The headers, and the body if it is a failure or a word such as `ok`. Leaves out what differs between runs, and the pages for people.
fn stable_part(answer: &Answer) -> String {
    let mut headers = BTreeSet::new();
    for (name, value) in answer.head.lines().filter_map(|line| line.split_once(": ")) {
        let name = &*name.to_ascii_lowercase();
        match name {
            // `routing.rs` checks `Allow`.
            "date" | "content-length" | "allow" => false,
            "authorization" | "etag" | "set-cookie" | "location" | "content-disposition" => {
                headers.insert(name.to_owned())
            }
            _ => headers.insert(format!("{name}: {value}")),
        };
    }
    let is_page = answer.header("content-type").is_some_and(|kind| kind.contains("html"));
    let body = match serde_json::from_str(&answer.body) {
        Ok(Value::Object(_)) if answer.status < 400 => String::new(),
        Ok(Value::Object(mut failure)) => {
            failure.remove("timestamp");
            Value::Object(failure).to_string()
        }
        _ if !is_page && (answer.status >= 400 || answer.body.len() < 6) => answer.body.clone(),
        _ => String::new(),
    };
    format!("{headers:?} {body}\n")
}

/// The fields of a successful JSON answer, or those of the `data` in Nacos's envelope.
fn fields(answer: &Answer) -> Vec<String> {
    let json: Value = serde_json::from_str(&answer.body).unwrap_or_default();
    let object = json["data"].as_object().or(json.as_object());
    let names = object.into_iter().flat_map(|object| object.keys().cloned());
    names.filter(|_| answer.status == 200).collect()
}

/// A node that starts, and one that loads.
async fn not_serving(way: Way) -> (Rig, Rig) {
    let loading = Rig::by(way, |_| {}).await;
    loading.serve();
    loading.bed.naming.push().open();
    loading.bed.set_loading(Some("waiting for a peer"));
    (Rig::by(way, |_| {}).await, loading)
}

#[tokio::test]
async fn the_shortcut_answers_every_caller_as_the_router_does() {
    for request in requests().iter().filter(|request| request.is_shortcut) {
        let mut lines = Vec::new();
        for way in Way::BOTH {
            let (starting, loading) = not_serving(way).await;
            let answers = Node::start(way, request)
                .await
                .answers(request, &starting, &loading)
                .await;
            lines.push(Line::of(&answers));
        }
        assert_eq!(lines[0], lines[1], "{}", request.path);
    }
}

#[tokio::test]
async fn every_endpoint_answers_as_recorded() {
    let file = std::fs::read_to_string(FILE).unwrap_or_default();
    let lines = file.lines().filter(|line| !line.starts_with('#'));
    let mut recorded: BTreeMap<_, _> = lines.map(Line::parse).collect();
    let (mut written, mut transcript, mut changed) = (HEAD.to_owned(), String::new(), String::new());
    let (starting, loading) = not_serving(Way::Shortcut).await;
    let mut requests = requests();
    // Reads come first and share a node. Each write gets a node of its own.
    requests.sort_by_key(|request| (request.method != "GET", request.path.clone(), request.method));
    let mut node = Node::start(Way::Shortcut, &requests[0]).await;
    for request in requests {
        if request.method != "GET" {
            node = Node::start(Way::Shortcut, &request).await;
        }
        let name = format!("{} {}", request.method, request.path);
        let answers = node.answers(&request, &starting, &loading).await;
        let line = Line::of(&answers);
        let fields = line.fields.iter().map(|field| format!(" {field}")).collect::<String>();
        writeln!(written, "{name} | {} | {} |{fields}", line.statuses, line.digest).unwrap();
        for answer in answers.iter().flatten() {
            writeln!(transcript, "== {name}\n{}{}", answer.head, answer.body).unwrap();
        }
        let before = recorded.remove(&*name);
        if !before.as_ref().is_some_and(|before| line.keeps(before)) {
            let texts: String = answers.iter().flatten().map(stable_part).collect();
            writeln!(changed, "{name}\nrecorded: {before:?}\nanswered: {line:?}\n{texts}").unwrap();
        }
    }
    if let Some(path) = std::env::var_os("TRANSCRIPT") {
        std::fs::write(path, transcript).unwrap();
    }
    if std::env::var_os("RECORD").is_some() {
        return std::fs::write(FILE, written).unwrap();
    }
    assert!(
        changed.is_empty(),
        "{changed}If this is intended, run the test with RECORD=1."
    );
    assert!(recorded.is_empty(), "gone: {:?}", recorded.keys());
}
