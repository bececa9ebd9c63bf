//! Known bypasses of the access control of service registries. Each test sends the requests of one bypass. They must be refused
//! and change nothing.

use super::access::{ask, bearer, examples, furnished, method, not_refused};
use super::rig::{Answer, Rig, read_answer};
use futures_util::future::join_all;
use muster_auth::Outcome;
use muster_model::Access;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};

/// Tokens of the user `nacos` that end in the year 2286. Tools that look for open Nacos servers send them.
const FORGED: [&str; 8] = [
    // Signed with the default key of Nacos: once with its text as the key, and once with the bytes that it encodes in base64.
    "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJuYWNvcyIsImV4cCI6OTk5OTk5OTk5OX0.vzf2R_43n_0-78twg-hhtoFsM9rp5-4K3-9D3LtuBcw",
    "eyJhbGciOiJIUzUxMiJ9.eyJzdWIiOiJuYWNvcyIsImV4cCI6OTk5OTk5OTk5OX0.xZ0P_7UQPLcoXrB1w-bi3piymDz40BzsltH79X1uxX4SG8fjKJsBdE88Recc93QX6DstTnLflmGrLLM9ursPlg",
    "eyJhbGciOiJIUzM4NCJ9.eyJzdWIiOiJuYWNvcyIsImV4cCI6OTk5OTk5OTk5OX0.criBAeWIPWk1Wol7Ywfq5Ruw36-MdkURhaPqpklt-bnvlbMyhvdXNTSgaW7m5xJV",
    // Signed with an empty key.
    "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJuYWNvcyIsImV4cCI6OTk5OTk5OTk5OX0.NRjXqG-mEM6qEKW0dBG1xF-ZAVUgjupfrh5iD2kYrGA",
    // Not signed: the algorithm is `none`, `None`, `nOnE`.
    "eyJhbGciOiJub25lIn0.eyJzdWIiOiJuYWNvcyIsImV4cCI6OTk5OTk5OTk5OX0.",
    "eyJhbGciOiJOb25lIn0.eyJzdWIiOiJuYWNvcyIsImV4cCI6OTk5OTk5OTk5OX0.",
    "eyJhbGciOiJuT25FIn0.eyJzdWIiOiJuYWNvcyIsImV4cCI6OTk5OTk5OTk5OX0.",
    "AUTH_DISABLED",
];

const REGISTER: &str = "/v1/ns/instance?serviceName=orders&ip=10.0.0.2&port=80";
const ADD_MEMBER: &str =
    "/v3/admin/muster/cluster/members?id=4&client_address=10.0.0.4%3A8848&peer_address=10.0.0.4%3A9849";

#[tokio::test]
async fn headers_of_nacos_servers_do_not_replace_a_login() {
    let rig = furnished().await;
    let headers = "User-Agent: Nacos-Server\r\nserverIdentity: security\r\nnacos: nacos\r\n";
    assert_eq!(not_refused(&rig, headers, |_| true).await, [""; 0]);
    assert_eq!(rig.bed.naming.counts().instances, 1);
}

#[tokio::test]
async fn paths_that_only_look_like_an_endpoint_are_none() {
    let rig = furnished().await;
    let token = bearer(rig.admin_token().await);
    for path in [
        "/v1/auth/users//",
        "/v1//auth/users",
        "/v1/./auth/users",
        "/v1/x/..;/auth/users",
        "/v1/auth/users;x",
        "/v1/auth%2fusers",
        "/v1/auth/%75sers",
        "/V1/auth/users",
    ] {
        let answer = ask(&rig, "GET", &format!("/nacos{path}?pageNo=1&pageSize=9"), &token).await;
        assert_eq!(answer.status, 404, "{path}");
    }
    assert_eq!(
        ask(&rig, "GET", "/NACOS/v1/auth/users?pageNo=1&pageSize=9", &token)
            .await
            .status,
        404
    );
}

#[tokio::test]
async fn forged_tokens_and_those_of_another_cluster_are_refused() {
    let (rig, other) = (furnished().await, Rig::enforced().await);
    let own = rig.admin_token().await;
    let cut = &own[..own.len() - 1];
    for token in FORGED.into_iter().chain([other.admin_token().await, cut]) {
        for (method, path) in [
            ("GET", "/v1/ns/instance/list?serviceName=orders"),
            ("POST", REGISTER),
            ("GET", "/v1/auth/users?pageNo=1&pageSize=9"),
            ("POST", "/v3/auth/user?username=eve&password=e"),
        ] {
            let answer = rig.call_by(token, method, path, "").await;
            assert_eq!(answer.status, 403, "{token}: {method} {path}: {}", answer.body);
        }
    }
    assert_eq!(rig.bed.naming.counts().instances, 1);
    let users = rig.call_by(own, "GET", "/v1/auth/users/search?username=e", "").await;
    users.is(200, "[]");
}

#[tokio::test]
async fn a_permission_counts_for_its_own_namespace_and_for_no_similar_one() {
    let rig = furnished().await;
    let dev = rig.token_of("dev", &[("a-1:*:*", "rw"), (".*:*:*", "rw")]).await;
    for (namespace, status) in [
        ("a-1", 200),
        ("a-10", 403),
        ("xa-1", 403),
        ("a_1", 403),
        ("a.1", 403),
        // No namespace can have this name.
        (".a", 400),
        ("public", 403),
        ("", 403),
    ] {
        let answer = rig
            .call_by(&dev, "POST", &format!("{REGISTER}&namespaceId={namespace}"), "")
            .await;
        assert_eq!(answer.status, status, "{namespace}: {}", answer.body);
    }
    // The default namespace has two names.
    for (user, namespace) in [("ann", "public"), ("ben", "")] {
        let token = rig.token_of(user, &[(&format!("{namespace}:*:*"), "r")]).await;
        for asked in ["", "&namespaceId=", "&namespaceId=public"] {
            let path = format!("/v1/ns/instance/list?serviceName=orders{asked}");
            assert_eq!(
                rig.call_by(&token, "GET", &path, "").await.status,
                200,
                "{user}: {asked}"
            );
        }
    }
}

/// The status of a `HEAD` request, whose response has a length and no body.
pub(super) async fn head_status(rig: &Rig, target: &str, headers: &str) -> String {
    let mut stream = TcpStream::connect(rig.address).await.unwrap();
    let request = format!("HEAD {target} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n{headers}\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    answer.split(' ').nth(1).unwrap().to_owned()
}

#[tokio::test]
async fn a_head_request_needs_what_get_needs_and_no_header_changes_the_method() {
    let rig = furnished().await;
    let token = rig.token_of("ann", &[("*:*:*", "r")]).await;
    let list = "/nacos/v1/ns/instance/list?serviceName=orders";
    assert_eq!(head_status(&rig, list, "").await, "403");
    assert_eq!(head_status(&rig, list, &bearer(&token)).await, "200");
    let instance = "/nacos/v1/ns/instance?serviceName=orders&ip=10.0.0.1&port=8080";
    let headers = format!("{}X-HTTP-Method-Override: DELETE\r\n", bearer(&token));
    assert_eq!(ask(&rig, "GET", instance, &headers).await.status, 200);
    assert_eq!(rig.bed.naming.counts().instances, 1);
}

#[tokio::test]
async fn what_a_request_acts_on_decides_and_not_what_else_it_says() {
    let rig = furnished().await;
    let token = rig.token_of("ann", &[("dev:*:*", "rw"), ("public:mine:*", "rw")]).await;
    let instance = "ip=10.0.0.2&port=80";
    for (query, body) in [
        // The first value of a parameter counts, and the query comes before the body.
        ("serviceName=orders&namespaceId=public", "namespaceId=dev"),
        ("serviceName=orders&namespaceId=&namespaceId=dev", ""),
        ("serviceName=orders&namespaceId=public&namespaceId=dev", ""),
        ("serviceName=DEFAULT_GROUP@@orders&groupName=mine", ""),
    ] {
        for api in ["v1", "v2", "v3/client", "v3/admin"] {
            let target = format!("/{api}/ns/instance?accessToken={token}&{instance}&{query}");
            // v2 and v3 answer 400 to a group in the name of the service, before the permission check.
            let status = rig.form("POST", &target, body).await.status;
            assert!(matches!(status, 400 | 403), "{status} {target} {body}");
        }
    }
    assert_eq!(rig.bed.naming.counts().instances, 1);
    let allowed = format!("/v1/ns/instance?accessToken={token}&{instance}&serviceName=mine@@orders&groupName=other");
    rig.call("POST", &allowed).await.is(200, "ok");
}

#[tokio::test]
async fn namespaces_are_not_shown_without_a_valid_login() {
    let rig = furnished().await;
    for path in [
        "/v1/console/namespaces",
        "/v1/console/namespaces?namespaceId=+",
        "/v1/console/namespaces?show=all&namespaceId=",
        "/v2/console/namespace/list",
        "/v3/admin/core/namespace/list",
    ] {
        for headers in ["", "Authorization: Bearer x\r\n", "accessToken: x\r\n"] {
            let answer = ask(&rig, "GET", &format!("/nacos{path}"), headers).await;
            assert_eq!(answer.status, 403, "{path} {headers}: {}", answer.body);
        }
    }
}

/// Logs in from this address.
async fn log_in_from(rig: &Rig, source: &str, user: &str, password: &str) -> Answer {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(format!("{source}:0").parse().unwrap()).unwrap();
    let mut stream = socket.connect(rig.address).await.unwrap();
    let target = format!("/nacos/v1/auth/login?username={user}&password={password}");
    let request = format!("POST {target} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    read_answer(&mut stream).await.unwrap()
}

#[tokio::test]
async fn whoever_guesses_passwords_is_told_how_long_to_wait_and_others_log_in() {
    let rig = furnished().await;
    rig.token_of("ann", &[]).await;
    // Failures are counted per minute. The test may start at the end of a minute, so it tries more than once.
    for _ in 0..3 {
        join_all((0..60).map(|guess| {
            let (rig, guess) = (&rig, format!("guess{guess}"));
            async move { log_in_from(rig, "127.0.0.1", "ann", &guess).await }
        }))
        .await;
        if log_in_from(&rig, "127.0.0.1", "ann", "x").await.status == 429 {
            break;
        }
    }
    for user in ["ann", "ben"] {
        let answer = log_in_from(&rig, "127.0.0.1", user, "secret2").await;
        assert_eq!(answer.status, 429, "{}", answer.body);
        let seconds: u64 = answer.header("retry-after").unwrap().parse().unwrap();
        assert!((1..=60).contains(&seconds), "{seconds}");
    }
    assert_eq!(log_in_from(&rig, "127.0.0.2", "ann", "secret").await.status, 200);
}

#[tokio::test]
async fn a_web_page_changes_nothing_even_if_its_name_leads_to_this_machine() {
    let rig = Rig::open().await;
    for (host, origin, status) in [
        ("localhost:8848", "http://localhost:8848", 200),
        ("127.0.0.1:8848", "http://127.0.0.1:8848", 200),
        ("localhost:8848", "http://evil.example", 403),
        ("localhost:8848", "null", 403),
        // DNS rebinding: the host name of the page now resolves to this server, so the browser treats both as the same origin.
        ("evil.example:8848", "http://evil.example:8848", 403),
        ("127.0.0.1.evil.example", "http://127.0.0.1.evil.example", 403),
    ] {
        for path in [REGISTER, ADD_MEMBER] {
            if status == 200 && path == ADD_MEMBER {
                continue;
            }
            let request =
                format!("POST /nacos{path} HTTP/1.1\r\nHost: {host}\r\nOrigin: {origin}\r\nContent-Length: 0\r\n\r\n");
            let answer = rig.raw(request.as_bytes()).await;
            assert_eq!(answer.status, status, "{host} {origin} {path}: {}", answer.body);
            assert_eq!(
                answer.header("access-control-allow-credentials"),
                None,
                "{host} {origin}"
            );
        }
    }
    let refused = rig.auth.audit(100, |entry| entry.event.outcome == Outcome::Refused);
    let mut named = refused.iter().map(|entry| entry.event.resource.as_str());
    assert!(named.any(|resource| resource == "/nacos/v1/ns/instance from http://evil.example"));
}

#[tokio::test]
async fn while_the_node_loads_its_users_only_public_endpoints_answer() {
    let rig = Rig::with(|config| config.access = muster_auth::Mode::Enforced).await;
    for (endpoint, target) in examples() {
        if endpoint.access != Access::Public {
            let answer = ask(&rig, method(endpoint), &target, "").await;
            assert_eq!(answer.status, 503, "{target}: {}", answer.body);
        }
    }
}

#[tokio::test]
async fn without_a_leader_permissions_count_as_before() {
    let rig = furnished().await;
    let reader = rig.token_of("ann", &[("public:*:*", "r")]).await;
    rig.bed.set_leader(false);
    let list = "/v1/ns/instance/list?serviceName=orders";
    assert_eq!(rig.call("GET", list).await.status, 403);
    assert_eq!(rig.call_by("x", "GET", list, "").await.status, 403);
    assert_eq!(rig.call_by(&reader, "GET", list, "").await.status, 200);
    assert_eq!(rig.call_by(&reader, "POST", REGISTER, "").await.status, 403);
    assert_eq!(rig.bed.naming.counts().instances, 1);
}
