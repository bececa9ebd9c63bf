//! The commands for protections and proposals, with several people.

use crate::access::Operator;
use crate::process::Process;
use muster_sdk::Naming;
use serde_json::Value;
use std::fs;

#[track_caller]
fn says(person: &Operator<'_>, command: &str, code: i32, part: &str) -> String {
    let (ended, said) = person.runs(command);
    assert!(
        ended == Some(code) && said.contains(part),
        "{command}: {ended:?}: {said}"
    );
    said
}

/// Runs a command with `--propose`, and returns the id.
#[track_caller]
fn proposes(person: &Operator<'_>, command: &str) -> String {
    let said = says(person, &format!("{command} --propose -o json"), 0, "proposal");
    let document: Value = serde_json::Deserializer::from_str(&said)
        .into_iter()
        .next()
        .unwrap()
        .unwrap();
    document["proposal"].as_str().expect(&said).to_owned()
}

fn node() -> Process {
    let mut node = Process::spawn_at(
        muster_testkit::free_port().unwrap(),
        &["--set=access.mode=enforced".to_owned()],
        Vec::new(),
    );
    node.line("ready");
    node.line_where(|line| line.to_string().contains("there is no administrator"));
    node
}

/// Returns an administrator, a writer and a reviewer. `a.properties` is protected.
fn team(node: &Process) -> [Operator<'_>; 3] {
    let [admin, ann, bob] = [(); 3].map(|()| Operator::of(node));
    let token = node.data_dir().join("bootstrap-token");
    says(
        &admin,
        &format!("user first-admin --bootstrap-token {}", token.display()),
        0,
        "",
    );
    says(&admin, "login nacos", 0, "");
    for (person, name, role) in [(&ann, "ann", "writers"), (&bob, "bob", "leads")] {
        says(&admin, &format!("user create {name}"), 0, "");
        says(&admin, &format!("role add {role} {name}"), 0, "");
        says(&admin, &format!("permission add {role} *:*:* rw"), 0, "");
        says(person, &format!("login {name}"), 0, "");
    }
    says(&ann, "config set a.properties --content password=hush1", 0, "published");
    says(&admin, "config protect public/*/* --reviewers leads", 0, "\nann ");
    [admin, ann, bob]
}

#[test]
fn a_change_is_proposed_reviewed_with_masked_secrets_and_undone() {
    let node = node();
    let [admin, ann, bob] = &team(&node);
    says(ann, "config protections", 0, "public:*:config/*");
    let id = proposes(ann, "config set a.properties --content password=hush2 --app shop");
    let approve = format!("config proposal approve {id}");
    says(bob, "config proposal list", 0, &id);
    for format in ["table", "json"] {
        let shown = says(
            bob,
            &format!("config proposal show {id} -o {format}"),
            0,
            "+password=******",
        );
        assert!(shown.contains("shop") && !shown.contains("hush"), "{shown}");
    }
    says(
        ann,
        &format!("config proposal show {id} --content a.properties --show-secrets"),
        0,
        "hush2",
    );
    assert!(!says(admin, "export", 0, "hush1").contains("hush2"));
    says(ann, &approve, 1, "their own proposal");
    says(admin, "role add writers bob", 0, "");
    says(admin, "role remove leads bob", 0, "");
    says(bob, &approve, 1, "with the role leads may");
    says(admin, "role add leads bob", 0, "");
    says(bob, &approve, 0, "approved proposal");
    says(ann, "config history a.properties", 0, "ann (approved by bob)");

    let backup = node.data_dir().join("backup").display().to_string();
    says(admin, &format!("snapshot save {backup}"), 0, "");
    says(ann, "config rollback a.properties", 0, "version 1");
    let restore = format!("snapshot restore {backup} --overwrite");
    says(admin, &restore, 1, "--emergency");
    says(admin, &format!("{restore} --emergency --note outage"), 0, "");
    says(ann, "config history a.properties", 0, "nacos (emergency: outage)");
    let urgent = "config set a.properties --content a=1 --emergency --note outage";
    says(bob, urgent, 1, "only an administrator");
    says(admin, urgent, 0, "published");
    says(admin, "config unprotect public:*:config/*", 0, "removed");
    says(ann, "config delete a.properties", 0, "deleted");
}

#[test]
fn in_the_mode_open_only_an_administrator_gets_past_a_protection() {
    let mut node = node();
    drop(team(&node));
    node.node.close_input().unwrap();
    let open = ["--log-format=json", "--set=access.mode=open"].map(str::to_owned);
    node.node.start(&open).unwrap();
    node.line("ready");
    let [admin, anybody] = [(); 2].map(|()| Operator::of(&node));
    says(&admin, "login nacos", 0, "");
    let urgent = "config set a.properties --content a=1 --emergency --note outage";
    for (command, done) in [(urgent, "published"), ("config unprotect public:*:config/*", "removed")] {
        assert_ne!(anybody.runs(command).0, Some(0), "{command}");
        says(&admin, command, 0, done);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn in_the_mode_open_reviewers_and_exempt_programs_keep_their_roles() {
    let mut node = node();
    {
        let [admin, ..] = &team(&node);
        says(admin, "user create robot", 0, "");
        says(admin, "role add robots robot", 0, "");
        says(
            admin,
            "config protect public/*/* --reviewers leads --exempt robots",
            0,
            "Dubbo's groups stay open",
        );
    }
    node.node.close_input().unwrap();
    let open = ["--log-format=json", "--set=access.mode=open"].map(str::to_owned);
    node.node.start(&open).unwrap();
    node.line("ready");
    let [ann, bob, robot, anybody] = &[(); 4].map(|()| Operator::of(&node));
    for (person, name) in [(ann, "ann"), (bob, "bob"), (robot, "robot")] {
        says(person, &format!("login {name}"), 0, "");
    }
    let id = proposes(ann, "config set a.properties --content a=1");
    for person in [ann, anybody] {
        says(
            person,
            &format!("config proposal reject {id}"),
            1,
            "with the role leads",
        );
        says(person, "config set a.properties --content a=1", 1, "is protected");
    }
    says(bob, &format!("config proposal approve {id}"), 0, "approved proposal");
    says(
        bob,
        "config delete a.properties --emergency --note why",
        1,
        "only an administrator",
    );
    says(bob, "config unprotect public/*/*", 1, "only administrators");
    // It has no permission, and needs none in this mode.
    says(robot, "config set a.properties --content a=2", 0, "published");
    says(robot, "cluster status", 0, "");
    for (password, content, is_exempt) in [("secret", "a=3", true), ("wrong", "a=4", false)] {
        let client = Naming::builder()
            .servers([&node.http])
            .password("robot", password)
            .build()
            .unwrap();
        assert_eq!(
            client.configs().publish("a.properties", content).await.is_ok(),
            is_exempt
        );
        client.configs().watch("a.properties").await.unwrap();
    }

    let checked_passwords = || {
        let metrics = node.ask("GET", "/metrics", "");
        let lines = metrics
            .lines()
            .filter(|line| line.starts_with("muster_auth_passwords_total"));
        lines.map(str::to_owned).collect::<Vec<_>>()
    };
    let (config, login) = (
        "/nacos/v1/cs/configs?dataId=a.properties",
        "username=robot&password=secret",
    );
    for (method, target, is_checked) in [
        ("GET", format!("{config}&group=DEFAULT_GROUP"), false),
        (
            "POST",
            "/nacos/v1/ns/instance?serviceName=s&ip=10.0.0.1&port=80".to_owned(),
            false,
        ),
        ("POST", format!("{config}&group=dubbo&content=unprotected"), false),
        ("POST", format!("{config}&group=DEFAULT_GROUP&content=protected"), true),
        (
            "POST",
            format!("{config}&group=DEFAULT_GROUP&content=gray&tag=blue"),
            true,
        ),
        ("DELETE", format!("{config}&group=DEFAULT_GROUP"), true),
    ] {
        let before = checked_passwords();
        let answer = node.ask(method, &format!("{target}&{login}"), "");
        assert!(answer.contains(" 200 "), "{method} {target}: {answer}");
        assert_eq!(checked_passwords() != before, is_checked, "{method} {target}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_takes_an_approved_release_back_from_all_clients_and_only_once() {
    let node = node();
    let [_, ann, bob] = &team(&node);
    let client = Naming::builder()
        .servers([&node.http])
        .password("ann", "secret")
        .build()
        .unwrap();
    let watch = client.configs().watch("a.properties").await.unwrap();
    let (promote, spread) = ("config promote a.properties", "config rollout a.properties 100");
    let releases: [(&str, &[&str], &str); 7] = [
        ("--percent 100", &[promote], ""),
        ("--beta 127.0.0.1", &[promote], ""),
        ("--beta 10.0.0.1", &[promote], ""),
        ("--percent 10", &[promote], ""),
        ("--percent 10", &[spread, promote], ""),
        ("--percent 10", &[spread], " --end-gray"),
        ("--percent 10", &[spread, promote], " --end-gray"),
    ];
    for (number, (audience, steps, options)) in releases.into_iter().enumerate() {
        let id = proposes(
            ann,
            &format!("config set a.properties --content bad={number} {audience}"),
        );
        says(bob, &format!("config proposal approve {id}"), 0, "approved");
        for step in steps {
            says(ann, step, 0, "");
        }
        says(ann, &format!("config rollback a.properties --wait{options}"), 0, "-bad");
        // The command knows that the client has fetched the content. The client's own thread may not have run since.
        let has_it = || async {
            anyhow::ensure!(*watch.current().unwrap() == "password=hush1", "{audience} {steps:?}");
            Ok(())
        };
        muster_testkit::eventually(muster_testkit::PATIENCE, "the rollback", has_it)
            .await
            .unwrap();
        says(ann, "config end a.properties", 1, "no gray version");
        says(ann, "config rollback a.properties", 1, "name a version");
    }
}

#[test]
fn each_command_that_writes_is_refused_and_can_be_proposed() {
    let node = node();
    let [admin, ann, bob] = &team(&node);
    let unreviewed = "config set a.properties --content a=2 --percent 10 --emergency --note try";
    let folder = node.data_dir().join("files");
    fs::create_dir_all(folder.join("DEFAULT_GROUP")).unwrap();
    fs::write(folder.join("DEFAULT_GROUP/a.properties"), "c=1").unwrap();
    let history = || says(ann, "config history a.properties -o json", 0, "");
    for (before, command) in [
        (None, "config set a.properties --content a=1"),
        (Some(unreviewed), "config promote a.properties"),
        (Some(unreviewed), "config rollout a.properties 50"),
        (None, "config rollback a.properties 1 --end-gray"),
        (
            Some("config set a.properties --content b=1 --namespace test --new-namespace"),
            "config clone --namespace test --to-namespace public --policy add-keys --yes",
        ),
        (
            None,
            "config clone --namespace test --to-namespace public --policy overwrite --overrule",
        ),
        (
            None,
            &format!("config import {} --policy overwrite --revert", folder.display()),
        ),
        (None, "config delete a.properties"),
    ] {
        if let Some(before) = before {
            says(admin, before, 0, "");
        }
        let unchanged = history();
        says(ann, command, 1, "is protected");
        let id = proposes(ann, command);
        assert_eq!(history(), unchanged, "{command}");
        says(bob, &format!("config proposal approve {id}"), 0, "approved");
        assert!(history().contains(&id), "{command}");
    }
}

#[test]
fn the_keys_of_a_test_cluster_are_proposed_in_another_context() {
    let production = node();
    let [_, ann, bob] = &team(&production);
    says(ann, "context add prod", 0, "");
    let test = Process::start(&[]);
    crate::configs::run(&test, "config set a.properties --content password=test\npool=5\n", true);
    let clone = "config clone --to-context prod --policy add-keys --propose --server";
    let mut command = crate::process::muster();
    let ended = command
        .args(clone.split(' '))
        .arg(&test.http)
        .env("HOME", ann.home.path())
        .output()
        .unwrap();
    assert!(ended.status.success(), "{ended:?}");
    assert!(!says(bob, "config get a.properties", 0, "hush1").contains("pool"));
    let said = String::from_utf8(ended.stdout).unwrap();
    let (_, advised) = said.trim_end().rsplit_once(": muster ").expect(&said);
    assert!(said.contains("another person with the role leads"), "{said}");
    says(bob, advised, 0, "+pool");
    says(bob, "config get a.properties", 0, "password=hush1\npool=5");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_grpc_client_is_refused_with_the_code_of_an_invalid_write_and_keeps_listening() {
    let node = node();
    let [_, ann, bob] = &team(&node);
    let client = Naming::builder()
        .servers([&node.http])
        .password("ann", "secret")
        .build()
        .unwrap();
    let configs = client.configs();
    let mut watch = configs.watch("a.properties").await.unwrap();
    for refused in [
        configs.publish("a.properties", "a=1").await,
        configs.remove("a.properties").await,
    ] {
        let error = format!("{refused:?}");
        assert!(error.contains("400") && error.contains("is protected"), "{error}");
    }
    configs.publish("a.properties", "password=hush1").await.unwrap();
    let id = proposes(ann, "config set a.properties --content a=2");
    says(bob, &format!("config proposal approve {id}"), 0, "approved");
    assert_eq!(*watch.changed().await.unwrap(), "a=2");
}

#[test]
fn a_reviewer_sees_hidden_effects_and_a_writer_learns_which_way_back_is_free() {
    let node = node();
    let [_, ann, bob] = &team(&node);
    let id = proposes(ann, "config set a.properties --content a=1\r\u{1b}[2K --percent 10");
    says(
        bob,
        &format!("config proposal show {id} --content a.properties"),
        1,
        "--show-secrets",
    );
    let shown = says(
        bob,
        &format!("config proposal approve {id}"),
        0,
        "caution: once it is approved",
    );
    assert!(
        shown.contains("by ann from ") && !shown.contains(['\r', '\u{1b}']),
        "{shown:?}"
    );
    assert!(!says(ann, "config promote a.properties --dry-run", 0, "dry run").contains("would fail"));

    let id = proposes(ann, "config set a.properties --content a=2");
    says(
        bob,
        &format!("config proposal approve {id}"),
        0,
        "rollout do not get this change",
    );
    says(ann, "config rollout a.properties 100 --overrule", 1, "is protected");
    says(ann, "config promote a.properties --force --dry-run", 0, "would fail");
    says(ann, "config end a.properties", 0, "ended");
    says(ann, "config rollback a.properties", 1, "name a version");
    says(ann, "config rollback a.properties 1", 0, "published version 1");
    let id = proposes(ann, "config delete a.properties");
    says(bob, &format!("config proposal approve {id}"), 0, "and deleted");
}

#[test]
fn a_protection_without_a_second_person_is_named() {
    let node = node();
    let [admin, ann, _] = &team(&node);
    says(ann, "config unprotect public:*:*", 1, "only an administrator");
    says(
        admin,
        "config protect public:*:* --reviewers leads --exempt leads",
        0,
        "without a second person",
    );
    says(admin, "role remove leads bob", 0, "");
    says(admin, "config protections", 0, "nobody has the role leads");
    says(admin, "doctor", 1, "nobody can approve changes of public:*:config/*");
}
