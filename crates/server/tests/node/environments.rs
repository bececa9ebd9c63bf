//! `muster config compare` and `--policy add-keys`. The tests of `config-files` cover the layouts of texts.

use crate::process::{Process, muster};
use std::fs;
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::thread;
use tempfile::TempDir;

const ADD: &str = "config clone -n test --to-namespace prod --policy add-keys";
const COMPARE: &str = "config compare -n test --to-namespace prod";
const PAIR: &str = "--from-profile dev --to-profile prod";

/// A node, and a person whose current context it is.
struct Desk {
    node: Process,
    home: TempDir,
}

impl Desk {
    fn new(arguments: &[String]) -> Self {
        let desk = Self {
            node: Process::start(arguments),
            home: tempfile::tempdir().unwrap(),
        };
        fs::write(desk.home.path().join("password"), "secret\n").unwrap();
        desk.run(&format!("context add own --server {}", desk.node.http), 0);
        desk
    }

    fn with(test: &str, prod: &str) -> Self {
        let desk = Self::new(&[]);
        desk.set("test/G/a.yaml", test);
        desk.set("prod/G/a.yaml", prod);
        desk
    }

    fn command(&self, words: &str) -> Command {
        let home = self.home.path();
        let mut command = muster();
        command
            .args(words.split(' '))
            .current_dir(home)
            .env("HOME", home)
            .env_remove("XDG_CONFIG_HOME");
        if !words.starts_with("context") {
            command.env("MUSTER_CONTEXT", "own");
        }
        command.stdin(fs::File::open(home.join("password")).unwrap());
        command
    }

    /// Returns all that the command has printed.
    fn run(&self, words: &str, code: i32) -> String {
        let output = self.command(words).output().unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{words}: {printed}");
        printed
    }

    fn says(&self, words: &str, code: i32, part: &str) {
        let printed = self.run(words, code);
        assert!(printed.contains(part), "{words}: {printed}");
    }

    fn set(&self, name: &str, content: &str) {
        fs::write(self.home.path().join("content"), content).unwrap();
        self.run(&format!("config set {name} content --new-namespace"), 0);
    }

    fn get(&self, name: &str) -> String {
        self.run(&format!("config get {name}"), 0)
    }
}

#[test]
fn a_new_key_is_added_once_and_the_target_keeps_its_own() {
    let desk = Desk::with("url: test\npool: 5\n", "url: prod\na.b: 1\na.bc: 2\n");
    desk.says(&format!("{ADD} --dry-run"), 0, "+pool");
    desk.says(ADD, 1, "add --yes");
    desk.says(&format!("{ADD} --yes"), 0, "0 created, 1 updated");
    assert_eq!(desk.get("prod/G/a.yaml"), "url: prod\npool: 5\na.b: 1\na.bc: 2\n");
    let history = desk.run("config history prod/G/a.yaml -o json", 0);
    desk.says(&format!("{ADD} --yes"), 0, "0 updated, 1 unchanged");
    assert_eq!(desk.run("config history prod/G/a.yaml -o json", 0), history);

    desk.says(&format!("{ADD} --yes --remove a.b --take uri"), 0, "no key matches uri");
    assert_eq!(desk.get("prod/G/a.yaml"), "url: prod\npool: 5\na.bc: 2\n");
    desk.says(
        "config clone -n test --to-namespace prod --policy overwrite --leave url",
        1,
        "need --policy add-keys",
    );
}

#[test]
fn a_new_secret_stops_the_run_until_an_option_names_it_and_is_never_shown() {
    let desk = Desk::with("token: hush1\npassword: hush2\n", "token: hush3\n");
    desk.set("test/G/b.properties", "a=1\nb.secret=hush4\n");
    desk.set("test/G/c.json", r#"{"pwd": "hush5"}"#);
    for (command, code) in [
        (format!("{COMPARE} --values"), 0),
        (format!("{ADD} --yes --leave *.secret --take c.json/*"), 1),
        (format!("{ADD} --yes --take password --take c.json/*"), 1),
        (format!("{ADD} --yes --take password --leave *.secret"), 1),
        (format!("{ADD} --dry-run --take *"), 0),
        (
            format!("{ADD} --yes --take password --leave *.secret --take c.json/*"),
            0,
        ),
    ] {
        for format in ["json", "table"] {
            let printed = desk.run(&format!("{command} -o {format}"), code);
            assert!(!printed.contains("hush"), "{printed}");
        }
    }
    assert_eq!(desk.get("prod/G/a.yaml"), "token: hush3\npassword: hush2\n");
    assert_eq!(desk.get("prod/G/b.properties"), "a=1\n");
}

#[test]
fn an_edit_after_the_preview_survives_and_the_command_fails() {
    // The preview is longer than a pipe, so the command waits in the middle of it.
    let desk = Desk::with(&format!("long: {}\n", "x".repeat(200_000)), "url: prod\n");
    let mut command = desk.command(&format!("{ADD} --yes --show-secrets"));
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    child.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
    desk.set("prod/G/a.yaml", "url: edited\n");
    let ended = child.wait_with_output().unwrap();
    assert_eq!(ended.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&ended.stderr).contains("since the preview"));
    assert_eq!(desk.get("prod/G/a.yaml"), "url: edited\n");
}

#[test]
fn forty_files_reach_another_cluster_by_context_and_by_zip_or_none_does() {
    let (desk, other) = (Desk::new(&[]), Process::start(&[]));
    let home = desk.home.path();
    desk.run(&format!("context add prod --server {} -n direct", other.http), 0);
    for (folder, count, content) in [
        ("test", 40, "url: test\npool:\n  size: 5\n"),
        ("prod", 30, "url: prod\n"),
    ] {
        fs::create_dir_all(home.join(folder).join("G")).unwrap();
        for number in 0..count {
            fs::write(home.join(format!("{folder}/G/{number}.yaml")), content).unwrap();
        }
    }
    let odd = fs::File::options().append(true).open(home.join("prod/G/9.yaml"));
    odd.unwrap().write_all(b"pool: none\n").unwrap();
    desk.run("config import test", 0);
    desk.run("config export test.zip", 0);
    for (namespace, command) in [
        ("direct", "config clone --to-context prod"),
        ("zipped", "config import test.zip --context prod -n zipped"),
    ] {
        let there = format!("--context prod -n {namespace}");
        desk.run(&format!("config import prod {there} --new-namespace"), 0);
        desk.says(
            &format!("{command} --policy add-keys --yes"),
            1,
            "9.yaml: line 2 of the target",
        );
        desk.says(&format!("config compare prod {there} --check --values"), 0, "30 equal");
        desk.says(
            &format!("{command} --policy add-keys --yes --remove pool"),
            0,
            "10 created, 30 updated",
        );
        assert_eq!(desk.get(&format!("G/9.yaml {there}")), "url: prod\npool:\n  size: 5\n");
    }
    desk.says("config compare --to-context prod --check", 0, "30 different, 10 equal");
    desk.says(
        "config clone --context prod --to-namespace zipped --dry-run",
        0,
        "40 unchanged",
    );
    drop(other);
    desk.says("config compare --to-context prod --check", 1, "at the target");
}

#[test]
fn a_check_fails_for_what_the_target_lacks_and_with_values_for_any_drift() {
    let desk = Desk::with("url: test\n", "url: prod\nown: 1\n");
    let check = format!("{COMPARE} --check");
    desk.set("test/mapping/com.shop.Orders", "orders");
    desk.set("test/G/cipher-db", "c2VjcmV0");
    desk.says(&check, 2, "missing    prod/G/cipher-db");
    desk.set("prod/G/cipher-db", "b3RoZXI=");
    desk.says(&check, 1, "add --leave 'prod/G/cipher-db/*'");
    let check = format!("{check} --leave prod/G/cipher-db/*");
    desk.says(&check, 0, "1 different value");
    desk.says(&check, 0, "Dubbo");
    desk.says(&format!("{ADD} --yes"), 0, "1 unchanged, 2 skipped");
    desk.set("test/G/a.yaml", "url: test\npool: 5\n");
    desk.says(&check, 2, "missing  pool");
    desk.set("test/G/b.json", "{}");
    desk.says(&format!("{check} --leave pool"), 2, "lacks 1 file and 0 keys");
    desk.says(&format!("{check} typo"), 1, "no configuration to compare");
    desk.says("config compare -n test --to-namespace test --check", 1, "both");

    desk.run("config delete prod/G/cipher-db", 0);
    desk.run("config export git -n prod", 0);
    fs::write(desk.home.path().join("git").join("README.md"), "Ours").unwrap();
    let drift = "config compare --folder git -n prod --check --values";
    desk.says(drift, 0, "1 equal");
    desk.set("prod/G/a.yaml", "url: edited\nown: 1\n");
    desk.says(drift, 2, "target: edited");
    fs::write(desk.home.path().join("git/G/a.yaml"), "url: [").unwrap();
    desk.says(drift, 1, "line 1 of the source");
}

#[test]
fn a_gray_version_is_named_and_kept_and_a_rollback_undoes_the_keys() {
    let desk = Desk::with("url: test\npool: 5\n", "url: prod\n");
    desk.set("prod/G/a.yaml --percent 10", "url: gray\n");
    desk.set("test/G/a.yaml --percent 20", "untested: 1\n");
    desk.says(
        COMPARE,
        0,
        "the source test/G/a.yaml has the gray version rollout (20 %)",
    );
    desk.says(
        &format!("{ADD} --yes"),
        0,
        "the target prod/G/a.yaml has the gray version rollout (10 %)",
    );
    assert_eq!(desk.get("prod/G/a.yaml"), "url: prod\npool: 5\n");
    desk.run("config rollback prod/G/a.yaml", 0);
    assert_eq!(desk.get("prod/G/a.yaml"), "url: prod\n");
    desk.says("config list -n prod", 0, "rollout (10 %)");
}

#[test]
fn a_file_that_the_login_may_not_read_is_neither_missing_nor_replaced() {
    let desk = Desk::new(&["--set=access.mode=enforced".to_owned()]);
    for command in [
        "user first-admin",
        "login nacos",
        "config set test/G/a.properties --content a=1 --new-namespace",
        "config set prod/G/a.properties --content b=1 --new-namespace",
        "config set prod/G/open --content 1",
        "config set test/G/a-prod.properties --content b=2",
        "user create ann",
        "role add dev ann",
        "permission add dev test:*:* r",
        "permission add dev prod:*:* w",
        "permission add dev prod:G:config/a-prod.properties r",
        "permission add dev prod:G:config/open r",
        "login ann",
    ] {
        desk.run(command, 0);
    }
    desk.says(&format!("{COMPARE} --check"), 1, "unreadable prod/G/a.properties");
    desk.says(
        "config compare -n prod --to-namespace test",
        1,
        "may not read it in the source",
    );
    desk.says(&format!("{ADD} --yes"), 1, "may not read it in the target");
    desk.says(
        &format!("{ADD} a-prod.properties --dry-run"),
        0,
        "new keys can change the values of a.properties",
    );
}

#[test]
fn a_slip_in_the_options_changes_nothing() {
    let desk = Desk::with("password: test\n", "password: prod\n");
    desk.set("test/G/b.yaml", "db.url: test\n");
    let clone = "config clone -n test --policy add-keys --yes";
    for (options, code, said) in [
        ("--to-namespace test --remove password", 1, "both source and target"),
        ("--to-namespace prdo --take password", 1, "there is no namespace prdo"),
        (
            "--to-namespace prod --leave test/G/b.yaml/*",
            1,
            "a namespace of the target",
        ),
        ("--to-namespace prod --leave db", 0, "all its keys are left out"),
        (
            "--to-namespace prod --leave G/b.yaml/* --take *password",
            0,
            "keeps its secret password",
        ),
    ] {
        desk.says(&format!("{clone} {options}"), code, said);
    }
    assert_eq!(desk.get("prod/G/a.yaml"), "password: prod\n");
    desk.says(&format!("{COMPARE} --check"), 2, "lacks 1 file");
    desk.says(&format!("{COMPARE} --check --leave db"), 0, "all its keys are left out");
    desk.set("test/G/a.yaml", "a: 1\n---\nspring.profiles: test\na: 2\n");
    desk.says(ADD, 1, "--leave 'test:*' skips the profile");
}

#[test]
fn files_that_are_named_after_their_profile_are_paired_from_any_source() {
    let desk = Desk::new(&[]);
    desk.set(
        "test/G/pay-dev.yml",
        "spring.profiles: dev\nurl: test\npool: 5\nmock: true\n",
    );
    desk.set("test/G/common.yml", "a: 1\n");
    desk.run("config export test.zip -n test", 0);
    for (namespace, compare, add) in [
        ("test", "-n test", "clone -n test"),
        (
            "prod",
            "-n test --to-namespace prod",
            "clone -n test --to-namespace prod",
        ),
        ("zipped", "test.zip -n zipped", "import test.zip -n zipped"),
    ] {
        let target = format!("{namespace}/G/pay-prod.yml");
        desk.set(&target, "spring.profiles: prod\nurl: prod\n");
        let options = format!("{PAIR} --leave pay-dev.yml/mock");
        let check = format!("config compare {compare} {options} --check");
        desk.says(&check, 2, "missing  prod:pool");
        desk.says(
            &format!("config {add} {options} --policy add-keys --yes"),
            0,
            "1 updated",
        );
        assert_eq!(desk.get(&target), "spring.profiles: prod\nurl: prod\npool: 5\n");
        desk.says(&check, 0, "files: 0 missing in the target, 0 extra, 1 different");
    }
    desk.run("config get prod/G/pay-dev.yml", 1);
    desk.says(&format!("{COMPARE} pay-dev.yml"), 0, PAIR);
    desk.says(&format!("{ADD} --dry-run"), 0, PAIR);
    desk.says(
        &format!("{COMPARE} --check --from-profile dve --to-profile prod"),
        1,
        "profile dve",
    );
    desk.set("prod/G/pay.yml", "mock: false\n");
    desk.says(&format!("{ADD} {PAIR} --yes"), 1, "can override pay.yml/mock");
}

#[test]
fn a_pattern_names_a_paired_document_by_either_profile() {
    let desk = Desk::new(&[]);
    desk.set("test/G/pay-dev.yml", "spring.profiles: dev\nmock: true\n");
    desk.set("prod/G/pay-prod.yml", "spring.profiles: prod\n");
    for profile in ["dev", "prod"] {
        let options = format!("{PAIR} --leave {profile}:mock");
        desk.run(&format!("{COMPARE} --check {options}"), 0);
        let printed = desk.run(&format!("{ADD} {options}"), 0);
        assert!(!printed.contains("no key matches"), "{printed}");
    }
}

#[test]
fn a_new_key_of_the_base_file_fills_no_placeholder_of_a_profile_unasked() {
    let desk = Desk::with("z: 1\nhost: test\n", "z: 1\n");
    desk.set("prod/G/a-prod.yaml", "url: ${host:prod}\n");
    desk.says(&format!("{ADD} --yes"), 1, "host changes a-prod.yaml/url");
    desk.says(&format!("{ADD} --yes --take host"), 0, "1 updated");
}

#[test]
fn a_pairing_creates_no_file_of_another_test_profile_unasked() {
    let desk = Desk::new(&[]);
    desk.set("test/G/mail-dev.yml", "a: 1\n");
    desk.set("test/G/pay-test.yml", "url: test\npool: 5\n");
    desk.set("prod/G/pay-prod.yml", "url: prod\n");
    let hint = "--from-profile test --to-profile prod";
    desk.says(&format!("{ADD} {PAIR} --yes"), 1, hint);
    desk.says(&format!("{ADD} {PAIR} --yes --leave pay-test.yml/*"), 0, "1 created");
    desk.says(&format!("{COMPARE} {PAIR} --check"), 2, hint);
    desk.says(&format!("{ADD} {PAIR} --yes --take pay-test.yml/*"), 0, "1 created");
}

#[test]
fn a_new_file_beside_its_likely_partner_gets_a_caution() {
    let desk = Desk::new(&[]);
    desk.set("test/G/bill-dev.yml", "a: 1\n");
    desk.set("prod/G/bill-prod.yml", "b: 1\n");
    let mistyped = "--from-profile dev --to-profile prd";
    desk.says(&format!("{ADD} {mistyped} --dry-run"), 0, PAIR);
    desk.says(&format!("{COMPARE} {mistyped}"), 0, PAIR);
}

/// Returns the address of a proxy that forwards everything to `node`, except the searches for `application*`.
fn proxy_with_failing_search(node: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let mut server = TcpStream::connect(&node).unwrap();
            let (mut answers, mut back) = (server.try_clone().unwrap(), client.try_clone().unwrap());
            thread::spawn(move || io::copy(&mut answers, &mut back));
            thread::spawn(move || -> io::Result<()> {
                let mut buffer = [0; 8192];
                loop {
                    let length = client.read(&mut buffer)?;
                    match &buffer[..length] {
                        [] => return Ok(()),
                        request if String::from_utf8_lossy(request).contains("dataId=application") => {
                            client.write_all(b"HTTP/1.1 400 Bad Request\r\ncontent-length: 0\r\n\r\n")?;
                        }
                        request => server.write_all(request)?,
                    }
                }
            });
        }
    });
    address
}

#[test]
fn a_failed_search_for_the_files_beside_a_target_is_only_a_caution() {
    let desk = Desk::with("a: 1\nb: 2\n", "a: 1\n");
    let proxy = proxy_with_failing_search(desk.node.http.to_string());
    desk.run(&format!("context add far --server {proxy}"), 0);
    desk.says(&format!("{COMPARE} --to-context far"), 0, "may be overlooked");
    desk.says(&format!("{ADD} --to-context far --yes"), 0, "may be overlooked");
    assert_eq!(desk.get("prod/G/a.yaml"), "a: 1\nb: 2\n");
}

#[test]
fn a_pattern_names_a_pair_by_either_file() {
    let desk = Desk::new(&[]);
    desk.set("test/G/job-dev.yml", "a: 1\n");
    desk.set("prod/G/job-prod.yml", "b: 1\n");
    for pattern in ["job-dev.yml", "job-prod.yml", "*-prod.yml"] {
        desk.says(&format!("{COMPARE} {pattern} {PAIR} --check"), 2, "missing  a");
        desk.says(&format!("{ADD} {pattern} {PAIR} --dry-run"), 0, "+a");
    }
}

#[test]
fn the_alias_of_a_taken_key_needs_no_option() {
    let desk = Desk::with("url: &u new\nspare: *u\n", "url: old\n");
    desk.run(&format!("{ADD} --yes --take url"), 0);
    assert_eq!(desk.get("prod/G/a.yaml"), "url: new\nspare: new\n");
}

#[test]
fn the_removal_of_a_twin_in_case_warns_of_a_second_run() {
    let desk = Desk::with("z: 1\n", "z: 1\nMb: 1\nMB: 8\n");
    desk.says(
        &format!("{ADD} --yes --remove MB"),
        0,
        "Mb differs from MB only in case",
    );
    assert_eq!(desk.get("prod/G/a.yaml"), "z: 1\nMb: 1\n");
}

#[test]
fn a_key_that_was_meant_to_be_left_stops_the_run_and_doubtful_keys_are_named() {
    let desk = Desk::with(
        "security.mock-enable: true\nurl: &u http://10.0.0.7\nspare: *u\nroutes: [a, b]\nmaxSize: 1\n",
        "routes: [a]\nmax-size: 1\n",
    );
    desk.says(
        &format!("{ADD} --yes --leave mock-enable"),
        1,
        "use --leave security.mock-enable",
    );
    desk.says(
        &format!("{ADD} --yes --leave url"),
        1,
        "spare has the source's value of url",
    );
    for said in [
        "address of a test system",
        "2 items instead of 1",
        "spelled max-size in the target",
    ] {
        desk.says(COMPARE, 0, said);
        desk.says(&format!("{ADD} --dry-run"), 0, said);
    }
    desk.run(&format!("{ADD} --yes --take routes"), 0);
    desk.run(&format!("{COMPARE} --check"), 0);
    desk.says(
        &format!("{COMPARE} --check --values"),
        0,
        "spelled max-size in the target",
    );
}

#[test]
fn another_spelling_fails_the_check_only_if_a_placeholder_tells_the_spellings_apart() {
    for (placeholder, code) in [("app.maxSize", 2), ("app.max-size", 0)] {
        let file = |name: &str| format!("app:\n  {name}: 1\nlimit: ${{{placeholder}}}\n");
        let desk = Desk::with(&file("maxSize"), &file("max-size"));
        desk.says(
            &format!("{COMPARE} --check --values"),
            code,
            "spelled app.max-size in the target",
        );
    }
}

#[test]
fn a_reviewer_is_cautioned_about_an_address_of_test_and_not_about_a_switch() {
    let desk = Desk::with("a: 1\nurl: http://10.0.0.7\nallow-credentials: true\n", "a: 1\n");
    let proposed = desk
        .command(&format!("{ADD} --propose --yes -o json"))
        .output()
        .unwrap();
    let answer: serde_json::Value = serde_json::from_slice(&proposed.stdout).unwrap();
    let shown = desk.run(
        &format!("config proposal show {}", answer["proposal"].as_str().unwrap()),
        0,
    );
    assert!(
        shown.contains("line 2 has a new address") && !shown.contains("mask"),
        "{shown}"
    );
}

#[test]
fn a_dump_is_compared_with_no_other_namespace_and_creates_none_unasked() {
    let desk = Desk::with("a: 1", "b: 1");
    let dump = "INSERT INTO config_info (data_id, group_id, content, tenant_id) VALUES ('a.yaml', 'G', 'a: 1', 'test');\n\
        INSERT INTO tenant_info (kp, tenant_id, tenant_name, tenant_desc) VALUES ('1', 'spare', 'spare', 'unused');\n";
    fs::write(desk.home.path().join("test.sql"), dump).unwrap();
    desk.says(
        "config compare --folder test.sql --to-namespace prod --check",
        1,
        "names its own namespace",
    );
    desk.says("config import test.sql --policy add-keys", 0, "1 unchanged");
    assert!(!desk.run("namespace list", 0).contains("spare"));
}
