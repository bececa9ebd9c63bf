//! The setting `egress.allowed`. The node may reach 127.0.0.1, and the forbidden host is 127.0.0.2, so that no test leaves loopback.

use crate::process::{Process, said};
use muster_testkit::{Http, Spec, Subscriber, V1, eventually};
use std::io::ErrorKind;
use std::net::{TcpListener, UdpSocket};
use std::time::Duration;

const ALLOWED: &str = "127.0.0.1";
const FORBIDDEN: &str = "127.0.0.2";
const REFUSAL: &str = "the host is not in the setting egress.allowed";
const WITHIN: Duration = Duration::from_secs(60);

fn restricted_node() -> Process {
    Process::start(&[format!("--set=egress.allowed={ALLOWED}")])
}

fn listen(ip: &str) -> (TcpListener, u16) {
    let listener = TcpListener::bind((ip, 0)).unwrap();
    listener.set_nonblocking(true).unwrap();
    let port = listener.local_addr().unwrap().port();
    (listener, port)
}

#[track_caller]
fn assert_never_called(listener: &TcpListener) {
    assert_eq!(listener.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
}

#[tokio::test]
async fn a_node_checks_only_allowed_hosts_and_the_other_instances_are_unhealthy() {
    let node = restricted_node();
    let client = V1::new(Http::new(), node.http.clone());
    let ((allowed, allowed_port), (forbidden, forbidden_port)) = (listen(ALLOWED), listen(FORBIDDEN));
    // The address of this name is allowed, but the name is not.
    let (named, named_port) = listen(ALLOWED);
    let reachable = Spec::persistent("db", ALLOWED, allowed_port);
    for spec in [
        &reachable,
        &Spec::persistent("db", FORBIDDEN, forbidden_port),
        &Spec::persistent("db", "localhost", named_port),
    ] {
        client.register(spec).await.unwrap().ok().unwrap();
    }
    eventually(WITHIN, "a check of the allowed host", || async {
        Ok(allowed.accept()?)
    })
    .await
    .unwrap();
    eventually(WITHIN, "only the allowed host is healthy", || async {
        let healthy = client.list("db").await?.healthy;
        anyhow::ensure!(healthy == [reachable.address()].into(), "{healthy:?}");
        Ok(())
    })
    .await
    .unwrap();
    assert_never_called(&forbidden);
    assert_never_called(&named);
    let address = format!("{FORBIDDEN}:{forbidden_port}");
    let why = String::from_utf8(said(&["instance", "why", "db", &address, "--server", &node.http]).stdout).unwrap();
    assert!(why.contains("s ago: egress.allowed does not list this host"), "{why}");
}

#[tokio::test]
async fn a_node_pushes_only_to_allowed_hosts() {
    let node = restricted_node();
    let client = V1::new(Http::new(), node.http.clone());
    let allowed = Subscriber::bind(ALLOWED.parse().unwrap()).await.unwrap();
    let forbidden = UdpSocket::bind((FORBIDDEN, 0)).unwrap();
    forbidden.set_nonblocking(true).unwrap();
    let forbidden_port = forbidden.local_addr().unwrap().port();
    client.subscribe("orders", FORBIDDEN, forbidden_port).await.unwrap();
    client.subscribe("orders", ALLOWED, allowed.port).await.unwrap();
    for port in [1, 2] {
        let spec = Spec::ephemeral("orders", ALLOWED, port);
        client.register(&spec).await.unwrap().ok().unwrap();
        let has_it = |push: &muster_testkit::Push| push.list.all.contains(&spec.address());
        allowed.until(WITHIN, has_it).await.unwrap();
    }
    assert_eq!(forbidden.recv(&mut [0]).unwrap_err().kind(), ErrorKind::WouldBlock);
}

#[test]
fn a_node_calls_no_forbidden_site_or_nacos_and_names_the_setting() {
    let node = restricted_node();
    let (forbidden, port) = listen(FORBIDDEN);
    let from = format!("--from={FORBIDDEN}:{port}");
    for command in [["site", "add", "east"].as_slice(), &["migrate", "plan"]] {
        let ended = said(&[command, &[&from, "--server", &node.http]].concat());
        let why = String::from_utf8_lossy(&ended.stderr);
        assert!(!ended.status.success(), "{command:?}");
        assert!(why.contains(REFUSAL), "{why}");
    }
    assert_never_called(&forbidden);
}

#[test]
fn a_node_calls_no_forbidden_ldap_server_and_doctor_names_the_setting() {
    let (forbidden, port) = listen(FORBIDDEN);
    let node = Process::start(&[
        format!("--set=egress.allowed={ALLOWED}"),
        format!("--set=ldap.url=ldaps://{FORBIDDEN}:{port}"),
        "--set=ldap.base_dn=dc=example".to_owned(),
    ]);
    let ended = said(&["doctor", "--server", &node.http]);
    let problems = String::from_utf8_lossy(&ended.stdout);
    assert!(
        problems.contains(&format!("{FORBIDDEN}:{port}: {REFUSAL}")),
        "{problems}"
    );
    assert_never_called(&forbidden);
}

#[test]
fn an_allowed_proxy_gets_no_request_for_a_forbidden_host() {
    let (proxy, port) = listen(ALLOWED);
    let variables = [
        ("http_proxy", format!("{ALLOWED}:{port}")),
        ("no_proxy", "other.invalid".to_owned()),
    ];
    let url_file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&url_file, "http://secret.invalid/").unwrap();
    let flags = [format!("--set=webhook.url_file={}", url_file.path().display())];
    let mut node = Process::spawn(&flags, variables.map(|(name, value)| (name.to_owned(), value)).into());
    node.line("ready");
    node.ask(
        "POST",
        "/nacos/v1/ns/instance?serviceName=orders&ip=127.0.0.1&port=1",
        "",
    );
    node.line_where(|line| line.to_string().contains(REFUSAL));
    assert_never_called(&proxy);
    assert!(!node.node.log().contains("secret.invalid"));
}

#[tokio::test]
async fn a_node_calls_no_forbidden_member_and_warns_of_it() {
    let ((allowed, allowed_port), (forbidden, forbidden_port)) = (listen(ALLOWED), listen(FORBIDDEN));
    let port = muster_testkit::free_port().unwrap();
    let flags = [
        format!("--set=egress.allowed={ALLOWED}"),
        format!("--members=1@{ALLOWED}:{port},2@{FORBIDDEN}:1/{forbidden_port},3@{ALLOWED}:1/{allowed_port}"),
    ];
    let node = Process::spawn_at(port, &flags, Vec::new());
    // By the second call of the allowed member, the first call of the other one is long due.
    for _ in 0..2 {
        eventually(WITHIN, "a call of the allowed member", || async {
            Ok(allowed.accept()?)
        })
        .await
        .unwrap();
    }
    assert_never_called(&forbidden);
    let log = node.node.log();
    let warnings: Vec<_> = log
        .lines()
        .filter(|line| line.contains("cannot call a member"))
        .collect();
    let is_right = |line: &&str| line.contains(FORBIDDEN) && line.contains(REFUSAL);
    assert!(!warnings.is_empty() && warnings.iter().all(is_right), "{log}");
}

#[test]
fn an_invalid_entry_ends_the_start_and_the_error_contains_it() {
    let ended = said(&["server", "--print-config", "--set=egress.allowed=10.0.0.0/8,db:5432"]);
    let why = String::from_utf8_lossy(&ended.stderr);
    assert!(!ended.status.success());
    assert!(why.contains("egress.allowed") && why.contains("\"db:5432\""), "{why}");
}

#[test]
fn a_node_of_the_test_kit_calls_no_host_beyond_loopback() {
    let node = Process::start(&[]);
    // Linux connects to this machine for the unspecified address, so the call stays here even if the rule is broken.
    let ended = said(&["site", "add", "east", "--from=0.0.0.0:1", "--server", &node.http]);
    let why = String::from_utf8_lossy(&ended.stderr);
    assert!(why.contains(REFUSAL), "{why}");
}
