//! Names and values that only some versions of Nacos accept.

use crate::process::{Process, said};

/// Chinese for "development", "group" and "orders".
const CHINESE: [&str; 3] = ["\u{5f00}\u{53d1}", "\u{7ec4}", "\u{8ba2}\u{5355}"];
const SETTING: &str = "naming.relaxed_names";

fn relaxed_node() -> Process {
    Process::start(&[format!("--set={SETTING}=true")])
}

/// Sends a request to Nacos's API, and checks the status of the answer.
#[track_caller]
fn call(node: &Process, request: &str, form: &[(&str, &str)], status: u16) -> String {
    let encoded = |text: &str| String::from_iter(text.bytes().map(|byte| format!("%{byte:02X}")));
    let query = String::from_iter(form.iter().map(|(name, value)| format!("&{name}={}", encoded(value))));
    let (method, target) = request.split_once(' ').unwrap();
    let answer = node.ask(method, &format!("/nacos{target}{query}"), "");
    assert!(
        answer.starts_with(&format!("HTTP/1.1 {status}")),
        "{request} {form:?}: {answer}"
    );
    answer
}

/// Runs a command, and returns both its outputs.
#[track_caller]
fn run(node: &Process, words: &[&str], succeeds: bool) -> String {
    let ended = said(&[words, &["--server", &node.http]].concat());
    let is_done = muster_testkit::exit_code(&ended) == Some(0);
    let text = String::from_utf8([ended.stdout, ended.stderr].concat()).unwrap();
    assert_eq!(is_done, succeeds, "{words:?}: {text}");
    text
}

fn service([namespace, group, name]: [&str; 3]) -> [(&str, &str); 3] {
    [("namespaceId", namespace), ("groupName", group), ("serviceName", name)]
}

#[test]
fn relaxed_names_need_the_setting_and_stored_ones_open_without_it() {
    let (relaxed, plain) = (relaxed_node(), Process::start(&[]));
    let all = [
        CHINESE,
        ["dev.team", "team/a", "Order Service"],
        ["a&b #1", "../g", "<b>\"a\" 'b'"],
    ];
    let (list, get) = ("GET /v1/ns/instance/list?", "GET /v1/cs/configs?group=G&dataId=a");
    for names @ [namespace, group, name] in all {
        let (form, tenant) = (service(names), [("tenant", namespace)]);
        for (request, form) in [
            ("POST /v1/ns/instance?ip=127.0.0.1&port=1", &form[..]),
            (list, &form),
            ("POST /v1/cs/configs?group=G&dataId=a&content=kept", &tenant),
            (get, &tenant),
        ] {
            assert!(call(&plain, request, form, 400).contains(SETTING), "{request}");
            call(&relaxed, request, form, 200);
        }
        call(&relaxed, "DELETE /v1/ns/instance?ip=127.0.0.1&port=1", &form, 200);
        call(
            &relaxed,
            "POST /v2/ns/instance?ip=127.0.0.1&port=2&ephemeral=false",
            &form,
            200,
        );
        let listed = run(
            &relaxed,
            &["instance", "list", &format!("{namespace}/{group}@@{name}")],
            true,
        );
        assert!(listed.contains("127.0.0.1:2"), "{listed}");
        let page = call(
            &relaxed,
            "GET /ui/service?",
            &[("ns", namespace), ("group", group), ("name", name)],
            200,
        );
        assert!(page.contains("127.0.0.1:2") && !page.contains("<b>\"a\""));
    }
    let as_printed = ["instance", "list", "team/a@@Order Service", "-n", "dev.team"];
    assert!(run(&relaxed, &as_printed, true).contains("127.0.0.1:2"));
    assert!(run(&plain, &["namespace", "create", "dev.team"], false).contains(SETTING));
    let folder = tempfile::tempdir().unwrap();
    let backup = folder.path().join("backup").display().to_string();
    run(&relaxed, &["snapshot", "save", &backup], true);
    run(&plain, &["snapshot", "restore", &backup], true);
    assert!(run(&plain, &["doctor"], false).contains("naming.relaxed_names is off"));
    for names in all {
        assert!(call(&plain, list, &service(names), 200).contains(r#""port":2"#));
        assert!(call(&plain, get, &[("tenant", names[0])], 200).ends_with("kept"));
        call(
            &plain,
            "DELETE /v1/ns/instance?ip=127.0.0.1&port=2&ephemeral=false",
            &service(names),
            200,
        );
        call(
            &plain,
            "DELETE /v1/cs/configs?group=G&dataId=a",
            &[("tenant", names[0])],
            200,
        );
    }
}

#[test]
fn an_exported_folder_keeps_relaxed_namespaces_and_an_import_without_the_setting_takes_the_rest() {
    let (source, relaxed, plain) = (relaxed_node(), relaxed_node(), Process::start(&[]));
    let namespaces = ["plain", CHINESE[0], "dev.team", "~", "1.0", "a.. #1"];
    for namespace in namespaces {
        call(
            &source,
            "POST /v1/cs/configs?group=G&dataId=a&content=1",
            &[("tenant", namespace)],
            200,
        );
    }
    let parent = tempfile::tempdir().unwrap();
    let folder = parent.path().join("export").display().to_string();
    run(&source, &["config", "export", &folder, "--all-namespaces"], true);
    assert_eq!(parent.path().read_dir().unwrap().count(), 1);
    assert!(run(&relaxed, &["config", "import", &folder], true).contains("6 created"));
    for namespace in namespaces {
        run(&relaxed, &["config", "get", "G/a", "--namespace", namespace], true);
    }
    assert!(run(&plain, &["config", "import", &folder], false).contains("--skip-unreadable"));
    let report = run(&plain, &["config", "import", &folder, "--skip-unreadable"], true);
    assert!(report.contains("1 created") && report.contains(SETTING), "{report}");
}

#[test]
fn doctor_and_why_name_a_refused_registration_until_it_succeeds() {
    let node = Process::start(&[]);
    let register = "POST /v1/ns/instance?serviceName=orders&ip=127.0.0.1&port=1";
    call(&node, register, &[("clusterName", "bj_1")], 400);
    assert!(run(&node, &["doctor"], true).contains("bj_1"));
    assert!(run(&node, &["instance", "why", "orders", "127.0.0.1:1"], false).contains("bj_1"));
    call(&node, register, &[], 200);
    assert!(!run(&node, &["doctor"], true).contains("bj_1"));
}
