//! Every endpoint refuses callers without the permission that it states.

use super::openapi::{at, filled, served};
use super::rig::{Answer, Rig, Way, endpoints};
use muster_http::endpoint::{Endpoint, Verb};
use muster_model::{Access, Action, Kind};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::{Dispatch, Event, Metadata, Subscriber};
use tracing_subscriber::layer::SubscriberExt;

pub(super) fn method(endpoint: &Endpoint) -> &'static str {
    match endpoint.verb {
        Verb::Any | Verb::Get => "GET",
        Verb::Post => "POST",
        Verb::Put => "PUT",
        Verb::Patch => "PATCH",
        Verb::Delete => "DELETE",
    }
}

pub(super) async fn ask(rig: &Rig, method: &str, target: &str, headers: &str) -> Answer {
    let request = format!("{method} {target} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n{headers}\r\n");
    rig.raw(request.as_bytes()).await
}

pub(super) fn bearer(token: &str) -> String {
    format!("Authorization: Bearer {token}\r\n")
}

/// An example of each request, also of those that the OpenAPI document does not describe.
pub(super) fn examples() -> impl Iterator<Item = (&'static Endpoint, String)> {
    let described = served().into_iter().map(|(endpoint, path)| {
        let parameters = filled(endpoint, |_| true);
        (endpoint, format!("{}?{parameters}", at(endpoint, path)))
    });
    let others = endpoints(|api| api.is_at_root && api.tag.is_none()).map(|endpoint| {
        let path = endpoint.path.replace("{app}", "ORDERS").replace("{vip}", "orders");
        let path = path
            .replace("trace/{id}", "trace/1")
            .replace("{id}", "10.0.0.1:orders:8080");
        (endpoint, format!("{path}?value=DOWN"))
    });
    described.chain(others)
}

/// Sends an example of each request that needs a permission, and returns those that were not refused.
pub(super) async fn not_refused(rig: &Rig, headers: &str, needs: impl Fn(Access) -> bool) -> Vec<String> {
    let mut passed = Vec::new();
    for (endpoint, target) in examples() {
        if endpoint.access == Access::Public || !needs(endpoint.access) {
            continue;
        }
        let answer = ask(rig, method(endpoint), &target, headers).await;
        // Endpoints that muster does not offer answer 501 to everybody, some of them before the permission check.
        if !matches!(answer.status, 401 | 403 | 501) {
            passed.push(format!(
                "{} {target}: {} {}",
                method(endpoint),
                answer.status,
                answer.body
            ));
        }
    }
    passed
}

pub(super) async fn furnished() -> Rig {
    furnished_by(Way::Shortcut).await
}

async fn furnished_by(way: Way) -> Rig {
    let rig = Rig::enforced_by(way, |_| {}).await;
    rig.register("orders", "10.0.0.1:8080", Kind::Ephemeral).await;
    rig
}

#[tokio::test]
async fn without_a_valid_login_only_public_endpoints_answer() {
    for way in Way::BOTH {
        let rig = furnished_by(way).await;
        let forged = bearer("eyJhbGciOiJub25lIn0.eyJzdWIiOiJuYWNvcyIsImV4cCI6OTk5OTk5OTk5OX0.");
        for headers in ["", &forged] {
            assert_eq!(not_refused(&rig, headers, |_| true).await, [""; 0], "{headers}");
        }
        assert_eq!(rig.bed.naming.counts().instances, 1);
    }
}

#[tokio::test]
async fn a_user_without_permissions_may_only_see_what_every_user_may() {
    for way in Way::BOTH {
        let rig = furnished_by(way).await;
        let headers = bearer(&rig.token_of("ann", &[]).await);
        assert_eq!(
            not_refused(&rig, &headers, |access| access != Access::Authenticated).await,
            [""; 0]
        );
    }
}

#[tokio::test]
async fn the_right_to_read_all_services_changes_nothing_and_does_not_show_the_cluster() {
    for way in Way::BOTH {
        let rig = furnished_by(way).await;
        let headers = bearer(&rig.token_of("ann", &[("*:*:*", "r")]).await);
        let more = |access| matches!(access, Access::Naming(Action::Write) | Access::Admin(_));
        assert_eq!(not_refused(&rig, &headers, more).await, [""; 0]);
    }
}

#[test]
fn every_request_with_a_password_has_time_until_the_password_is_hashed() {
    for (endpoint, _) in served() {
        let takes_password = endpoint
            .parameters()
            .any(|known| known.name.to_lowercase().contains("password"));
        assert!(!takes_password || endpoint.timeout.is_some(), "{}", endpoint.name);
    }
}

#[tokio::test]
async fn a_refusal_has_the_status_after_which_nacos_clients_log_in_again() {
    let rig = furnished().await;
    let answer = rig.call("GET", "/v1/ns/instance/list?serviceName=orders").await;
    assert_eq!((answer.status, &answer.json()["error"]), (403, &"Forbidden".into()));
    let answer = rig.call("GET", "/v3/admin/muster/services").await;
    assert_eq!((answer.status, &answer.json()["error"]), (403, &"refused".into()));
}

#[tokio::test]
async fn each_version_reads_the_credentials_where_its_clients_send_them() {
    for way in Way::BOTH {
        let rig = furnished_by(way).await;
        let token = rig.token_of("ann", &[("public:*:naming/orders", "r")]).await;
        let list = "/nacos/v1/ns/instance/list?serviceName=orders";
        for (target, headers, status) in [
            (list.to_owned(), bearer(&token), 200),
            (format!("{list}&accessToken={token}"), String::new(), 200),
            (list.to_owned(), format!("accessToken: {token}\r\n"), 200),
            (format!("{list}&username=ann&password=secret"), String::new(), 200),
            (format!("{list}&username=ann&password=wrong"), String::new(), 403),
            (format!("{list}&userName=ann&PASSWORD=secret"), String::new(), 200),
            (format!("{list}&accesstoken={token}"), String::new(), 200),
            (format!("{list}&authorization=Bearer+{token}"), String::new(), 200),
            (
                format!("{list}&username=ann"),
                "accessToken:\r\npassword: secret\r\n".to_owned(),
                200,
            ),
            (
                list.to_string(),
                "Username: ann\r\nPassword: secret\r\n".to_owned(),
                200,
            ),
            (list.to_string(), "Username: ann\r\nPassword: wrong\r\n".to_owned(), 403),
            (format!("{list}&accessToken={token}x"), String::new(), 403),
            // The header counts.
            (format!("{list}&accessToken={token}"), bearer("x"), 403),
            // Not an endpoint of Nacos.
            (
                format!("/nacos/v3/admin/muster/service?serviceName=orders&accessToken={token}"),
                String::new(),
                403,
            ),
            (
                "/nacos/v3/admin/muster/service?serviceName=orders".to_owned(),
                bearer(&token),
                200,
            ),
            // `ann:secret` and `ann:wrong`, as Prometheus sends them.
            (
                "/metrics".to_owned(),
                "Authorization: Basic YW5uOnNlY3JldA==\r\n".to_owned(),
                200,
            ),
            (
                "/metrics".to_owned(),
                "Authorization: Basic YW5uOndyb25n\r\n".to_owned(),
                403,
            ),
            (
                list.to_owned(),
                "Authorization: Basic YW5uOnNlY3JldA==\r\n".to_owned(),
                403,
            ),
        ] {
            let answer = ask(&rig, "GET", &target, &headers).await;
            assert_eq!(answer.status, status, "{target} {headers} {}", answer.body);
        }
    }
}

#[tokio::test]
async fn lists_show_only_what_the_caller_may_read() {
    let rig = furnished().await;
    rig.register("ledger", "10.0.0.1:8080", Kind::Ephemeral).await;
    let token = rig.token_of("ann", &[("public:*:naming/ledger", "r")]).await;
    for (path, field) in [
        ("/v1/ns/service/list?pageNo=1&pageSize=10", "/doms"),
        ("/v2/ns/service/list?pageNo=1&pageSize=10", "/data/services"),
    ] {
        let answer = rig.call("GET", &format!("{path}&accessToken={token}")).await.json();
        assert_eq!(answer.pointer(field), Some(&serde_json::json!(["ledger"])), "{path}");
    }
    let answer = rig
        .call("GET", &format!("/v1/ns/catalog/services?accessToken={token}"))
        .await
        .json();
    assert_eq!(answer["count"], 1);
}

/// Counts requests whose span is marked as failed.
#[derive(Clone, Default)]
struct Failed(Arc<AtomicUsize>);

impl Subscriber for Failed {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.name() == "request"
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn event(&self, _: &Event<'_>) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}

#[tokio::test]
async fn the_span_of_a_refused_request_or_of_a_panic_is_marked_as_failed() {
    let (refusing, panicking) = (Rig::enforced().await, Rig::open().await);
    panicking.bed.group.panics.store(true, Ordering::Relaxed);
    let failed = Failed::default();
    let list = "/nacos/v1/ns/instance/list?serviceName=s";
    // With only one subscriber, the thread that first reaches a span decides for all, and other tests would disable it.
    let _second = Dispatch::new(tracing_subscriber::registry().with(LevelFilter::OFF));
    let _recording = tracing::subscriber::set_default(failed.clone());
    ask(&refusing, "GET", list, "").await;
    assert_eq!(failed.0.load(Ordering::Relaxed), 1);
    let transfer = "/nacos/v3/admin/muster/cluster/transfer-leader";
    assert_eq!(ask(&panicking, "POST", transfer, "").await.status, 500);
    assert_eq!(failed.0.load(Ordering::Relaxed), 2);
}
