//! Only a secret proves who calls, and a secret travels only where its owner has sent it (G11).

use crate::access::Operator;
use crate::papers::Authority;
use crate::process::{Process, muster};
use muster_testkit::{PATIENCE, eventually};
use std::fs;
use std::path::Path;

const FORM: &str = "Content-Type: application/x-www-form-urlencoded\r\nOrigin: http://localhost\r\n";

fn enforcing(more: &[String]) -> Process {
    Process::start(&[&["--set=access.mode=enforced".to_owned()], more].concat())
}

/// Runs a command that gets the password `secret`. Returns whether it has succeeded, and all that it has printed.
fn run(home: &Path, command: &str) -> (bool, String) {
    fs::write(home.join("password"), "secret\n").unwrap();
    let mut muster = muster();
    muster.args(command.split(' ')).env("HOME", home).current_dir(home);
    let output = muster
        .stdin(fs::File::open(home.join("password")).unwrap())
        .output()
        .unwrap();
    (
        output.status.success(),
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
    )
}

#[track_caller]
fn expect(home: &Path, command: &str, succeeds: bool, part: &str) {
    let (is_done, printed) = run(home, command);
    assert!(is_done == succeeds && printed.contains(part), "{command}: {printed}");
}

#[track_caller]
fn all_succeed(person: &Operator<'_>, commands: &[&str]) {
    for command in commands {
        let (code, said) = person.runs(command);
        assert_eq!(code, Some(0), "{command}: {said}");
    }
}

fn token(node: &Process, user: &str, password: &str) -> Option<String> {
    let answer = node.ask(
        "POST",
        &format!("/nacos/v1/auth/login?username={user}&password={password}"),
        "",
    );
    Some(answer.split_once("\"accessToken\":\"")?.1.split('"').next()?.to_owned())
}

#[test]
fn a_password_leaves_the_machine_without_tls_only_after_a_typed_http() {
    let (node, home) = (enforcing(&[]), tempfile::tempdir().unwrap());
    // It leads to this machine, but is no loopback address.
    let (far, near, home) = (node.http.replace("127.0.0.1", "0.0.0.0"), &node.http, home.path());
    let advice = format!("`--server https://{far}`, or `--server http://{far}`");
    for command in [
        "user first-admin",
        "user recover-admin --data-dir .",
        "login nacos",
        "user create ann",
        "user password ann --generate",
        "client create portal",
        "client secret portal",
        "access import users.csv",
        "config watch a --out a --user ann",
        "site add east --from https://127.0.0.1:1 --user west",
        "migrate start --from https://127.0.0.1:1 --user nacos",
        "migrate login --user nacos",
    ] {
        expect(home, &format!("{command} --server {far}"), false, &advice);
    }
    for command in ["site add east", "migrate plan", "migrate start"] {
        let command = format!("{command} --from 0.0.0.0:1 --user west --server {near}");
        expect(home, &command, false, "`--from http://0.0.0.0:1`");
    }
    let with_ca = format!("login nacos --server {near} --ca ca.crt");
    expect(home, &with_ca, false, &format!("--server https://{near}"));

    expect(
        home,
        &format!("user first-admin --server http://{far}"),
        true,
        "created",
    );
    expect(home, &format!("context add prod --server {far}"), true, "added");
    let allow = format!("context set prod --server http://{far}");
    expect(home, "login nacos --context prod", false, &allow);
    expect(home, &allow, true, "changed");
    expect(home, "login nacos --context prod", true, "logged in");
    expect(home, &format!("user list --server {far}"), true, "nacos");
}

#[tokio::test]
async fn doctor_names_the_clients_without_tls_and_those_that_are_refused() {
    let (authority, home) = (Authority::new(), tempfile::tempdir().unwrap());
    let ((certificate, key), home) = (authority.issue("server"), home.path());
    let tls = [
        format!("--tls-certificate={}", certificate.display()),
        format!("--tls-key={}", key.display()),
        r#"--set=sources.proxies=["127.0.0.1"]"#.to_owned(),
    ];
    let both = ["--set=tls.http_plaintext_too=true", "--set=tls.grpc_plaintext_too=true"].map(str::to_owned);
    let at = |node: &Process| format!("--server https://{} --ca {}", node.http, authority.ca().display());
    let node = enforcing(&[&tls[..], &both].concat());
    for command in [
        "user first-admin",
        "login nacos",
        "user create shop",
        "role add ROLE_ADMIN shop",
    ] {
        expect(home, &format!("{command} {}", at(&node)), true, "");
    }
    let doctor = format!("doctor --production {}", at(&node));
    expect(home, &doctor, false, "all running clients use TLS");

    let exposed = token(&node, "shop", "secret").unwrap();
    expect(home, &format!("service list --token {exposed} {}", at(&node)), true, "");
    expect(
        home,
        &doctor,
        false,
        "user shop has sent its password without TLS at 127.0.0.1",
    );
    let register = format!("/nacos/v1/ns/instance?serviceName=orders&ip=127.0.0.1&port=1&accessToken={exposed}");
    assert!(
        node.ask("POST", &register, "X-Forwarded-For: 10.0.0.7\r\n")
            .ends_with("ok")
    );
    expect(
        home,
        &doctor,
        false,
        "user shop uses no TLS at 10.0.0.7 (registers orders)",
    );

    let mut strict = Process::start(&[&tls[..], &["--set=access.mode=open".to_owned()]].concat());
    let doctor = format!("doctor {}", at(&strict));
    let is_named = || async {
        let request = b"GET /nacos/v1/ns/instance/list?serviceName=orders HTTP/1.1\r\n\r\n";
        std::io::Write::write_all(&mut std::net::TcpStream::connect(&strict.http)?, request)?;
        let (_, printed) = run(home, &doctor);
        anyhow::ensure!(printed.contains("clients at 127.0.0.1 are refused"), "{printed}");
        Ok(())
    };
    eventually(PATIENCE, "doctor names the client", is_named).await.unwrap();
    assert_eq!(strict.line("a client is refused")["address"], "127.0.0.1");
}

#[test]
fn an_imported_user_cannot_log_in_with_the_published_password_until_somebody_chooses_it() {
    let node = enforcing(&[]);
    let admin = Operator::of(&node);
    let file = admin.home.path().join("users.csv");
    let hash = "$2a$10$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu";
    fs::write(&file, format!("username,password\nroot,{hash}\n")).unwrap();
    all_succeed(&admin, &["user first-admin", "login nacos"]);
    let (_, said) = admin.runs(&format!("access import {}", file.display()));
    assert!(
        said.contains("does not log in here") && token(&node, "root", "nacos").is_none(),
        "{said}"
    );
    assert_eq!(admin.runs_with("user password root", "nacos").0, Some(0));
    assert!(token(&node, "root", "nacos").is_some());
}

#[test]
fn the_same_password_again_ends_logins_only_on_request() {
    let node = enforcing(&[]);
    let admin = Operator::of(&node);
    all_succeed(&admin, &["user first-admin", "login nacos", "user create shop"]);
    let held = format!("whoami --token {}", token(&node, "shop", "secret").unwrap());
    all_succeed(
        &admin,
        &["user password shop", &held, "user password shop --end-logins"],
    );
    assert_eq!(admin.runs(&held).0, Some(1));
}

#[test]
fn a_writer_who_fills_a_namespace_leaves_room_for_an_administrator() {
    let node = enforcing(&["--set=config_store.namespace_entries_max=1".to_owned()]);
    let [admin, ann] = [(); 2].map(|()| Operator::of(&node));
    let accounts = [
        "user create ann",
        "role add dev ann",
        "permission add dev public:*:* rw",
    ];
    all_succeed(&admin, &[&["user first-admin", "login nacos"], &accounts[..]].concat());
    all_succeed(&ann, &["login ann", "config set a --content 1"]);
    assert!(ann.runs("config set b --content 1").1.contains("has reached its limit"));
    all_succeed(&admin, &["config set repair --content 1"]);
}

#[test]
fn the_form_of_a_user_does_what_it_shows() {
    let node = enforcing(&[]);
    let admin = Operator::of(&node);
    all_succeed(&admin, &["user first-admin", "login nacos", "user create ann"]);
    let headers = format!(
        "{FORM}Origin: http://localhost\r\nCookie: muster_session={}\r\n",
        token(&node, "nacos", "secret").unwrap()
    );
    let save = |fields: &str| {
        node.send(
            "POST",
            "/nacos/ui/account",
            &headers,
            &format!("kind=user&name=ann&{fields}"),
        )
    };
    assert!(save("role=qa,+dev&roles=one,two").starts_with("HTTP/1.1 303"));
    let users: serde_json::Value = serde_json::from_str(&admin.runs("user list -o json").1).unwrap();
    assert_eq!(users[0]["roles"], serde_json::json!(["qa, dev", "one", "two"]));
    assert!(save("logins=end").starts_with("HTTP/1.1 400"));
}

#[test]
fn the_list_of_changes_shows_no_secret_of_the_metadata() {
    let node = Process::start(&[]);
    let instance = "/nacos/v1/ns/instance?serviceName=orders&ip=127.0.0.1&port=1";
    for metadata in ["user.password%3Dhush1,zone%3Deast", "user.password%3Dhush2,zone%3Dwest"] {
        assert!(
            node.ask("POST", &format!("{instance}&metadata={metadata}"), "")
                .ends_with("ok")
        );
    }
    let page = node.ask("GET", "/nacos/ui/changes", "");
    assert!(
        page.contains("user.password") && page.contains("east") && !page.contains("hush"),
        "{page}"
    );
}
