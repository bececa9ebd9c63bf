//! Each way to write a configuration meets the same cautions (G17).

use crate::access::Operator;
use crate::configs::{expect, run};
use crate::process::{Process, muster};
use muster_config_files::{Item, ZipFormat, write_zip};
use muster_model::{ConfigDraft, ConfigKey, Consent};
use serde_json::json;
use std::fs;

const FORM: &str = "Content-Type: application/x-www-form-urlencoded\r\nOrigin: http://localhost\r\n";
const CIPHER_TEXT: &str = "c2l4dGVlbiBieXRlcyBoZXJl";
const API: &str = "/nacos/v3/admin/muster";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Way {
    Set,
    Edit,
    Folder,
    Zip,
    Dump,
    Clone,
    Promote,
    WholeImport,
    Propose,
    ApiPublish,
    ApiImport,
    ApiPromote,
    ApiApply,
    Editor,
    PageImport,
    PageClone,
    PagePromote,
}

const WAYS: [Way; 17] = {
    use Way::*;
    [
        Set,
        Edit,
        Folder,
        Zip,
        Dump,
        Clone,
        Promote,
        WholeImport,
        Propose,
        ApiPublish,
        ApiImport,
        ApiPromote,
        ApiApply,
        Editor,
        PageImport,
        PageClone,
        PagePromote,
    ]
};

/// The consent that a write needs, the id, the stored content, and the new one. All have the type `text`.
const CASES: [(Consent, &str, Option<&str>, &str); 9] = [
    (Consent::SyntaxError, "a.yaml", Some("a: 1"), "a: ["),
    (Consent::Mask, "a.properties", Some("password=real"), "password=******"),
    (Consent::Mask, "new.properties", None, "mail.password=******"),
    (Consent::PlainText, "cipher-a", Some(CIPHER_TEXT), "plain text"),
    (Consent::KeepGray, "hidden", Some("old"), "repaired"),
    (Consent::SyntaxError, "a.yml", Some("timeout: 30s"), "timeout:10s"),
    (
        Consent::SyntaxError,
        "other.yml",
        Some("a: 1\nb: 1\nc: 1\nd: 1\ne: 1"),
        "d: 2",
    ),
    (Consent::Overrule, "stopped", Some("good"), "bad"),
    (Consent::Overrule, "hotfixed", Some("a=0\nb=0"), "a=0\nb=1"),
];

/// A new content for one configuration of `public`.
struct Write<'a> {
    node: &'a Process,
    group: String,
    id: &'a str,
    content: &'a str,
}

fn encoded(text: &str) -> String {
    text.bytes().map(|byte| format!("%{byte:02X}")).collect()
}

/// Nacos's route checks nothing.
fn publish_as_nacos(node: &Process, names: &str, content: &str, headers: &str) {
    let form = format!("{names}&content={}", encoded(content));
    let answer = node.send("POST", "/nacos/v1/cs/configs", &format!("{FORM}{headers}"), &form);
    assert!(answer.ends_with("true"), "{answer}");
}

/// The name of the checkbox for a consent.
fn field_of(consent: Consent) -> String {
    consent.option().trim_start_matches('-').replace('-', "_")
}

/// Asks a page for its review, and confirms it. Returns the last answer.
fn confirm(consent: Option<Consent>, send: impl Fn(&str) -> String) -> String {
    let review = send("");
    let (_, start) = review.split_once("name=\"seen\" value=\"").expect(&review);
    let ticked = consent.map(|it| format!("&{}=true", field_of(it))).unwrap_or_default();
    send(&format!("&seen={}{ticked}", start.split('"').next().unwrap()))
}

fn upload(node: &Process, dump: &str, fields: &str) -> String {
    let part = |name: &str, more: &str, value: &str| {
        format!("--b\r\nContent-Disposition: form-data; name=\"{name}\"{more}\r\n\r\n{value}\r\n")
    };
    let pairs = fields.split('&').filter_map(|pair| pair.split_once('='));
    let fields: String = pairs.map(|(name, value)| part(name, "", value)).collect();
    let body = fields + &part("file", "; filename=\"a.sql\"", dump) + "--b--\r\n";
    let headers = "Content-Type: multipart/form-data; boundary=b\r\nOrigin: http://localhost\r\n";
    node.send("POST", "/nacos/ui/import-configs", headers, &body)
}

fn row(namespace: &str, group: &str, id: &str, content: &str, md5: &str) -> String {
    format!(
        "INSERT INTO config_info (tenant_id, group_id, data_id, content, md5, type) VALUES \
         ('{namespace}', '{group}', '{id}', '{content}', '{md5}', 'text');\n"
    )
}

impl Write<'_> {
    fn names(&self) -> String {
        format!("group={}&dataId={}", self.group, self.id)
    }

    fn main(&self) -> serde_json::Value {
        let answer = self.api("GET", "/config", "", "");
        let mut served: serde_json::Value = serde_json::from_str(answer.split_once("\r\n\r\n").unwrap().1).unwrap();
        served["main"].take()
    }

    fn revision(&self) -> String {
        self.main()["revision"]
            .as_u64()
            .map(|it| it.to_string())
            .unwrap_or_default()
    }

    fn is_stored(&self) -> bool {
        self.main()["value"]["content"] == self.content
    }

    fn api(&self, method: &str, path: &str, parameters: &str, body: &str) -> String {
        let names = match path.starts_with("/configs") {
            true => String::new(),
            false => format!("groupName={}&dataId={}", self.group, self.id),
        };
        self.node
            .send(method, &format!("{API}{path}?{names}{parameters}"), "", body)
    }

    /// Puts the new content where `way` takes it from.
    fn prepare(&self, way: Way) {
        let Self {
            node,
            group,
            id,
            content,
        } = self;
        let file = |name: &str, bytes: &[u8]| fs::write(node.data_dir().join(name), bytes).unwrap();
        match way {
            Way::Set | Way::Propose => file("content", content.as_bytes()),
            Way::Edit => file("editor.sh", format!("printf %s '{content}' > \"$1\"").as_bytes()),
            Way::Folder => {
                publish_as_nacos(node, &format!("group={group}&dataId=neighbour"), "unchanged", "");
                run(node, &format!("config export {group} --group {group}"), true);
                file(&format!("{group}/{group}/{id}"), content.as_bytes());
            }
            Way::Zip => {
                let draft = ConfigDraft {
                    content: (*content).to_owned(),
                    ..ConfigDraft::default()
                };
                let item = Item::new(ConfigKey::parse("public", group, id).unwrap(), draft);
                file("a.zip", &write_zip([item], ZipFormat::New).unwrap());
            }
            Way::Dump => file("a.sql", row("", group, id, content, "").as_bytes()),
            Way::WholeImport => {
                let config = json!({"type": "config", "namespace": "public", "group": group, "id": id, "value": {"content": content}});
                file(
                    "a.jsonl",
                    format!("{{\"type\":\"export\",\"format\":2}}\n{config}\n{{\"type\":\"end\"}}\n").as_bytes(),
                );
            }
            Way::Clone | Way::PageClone => {
                publish_as_nacos(node, &format!("{}&tenant=test", self.names()), content, "")
            }
            Way::Promote | Way::ApiPromote | Way::PagePromote => {
                publish_as_nacos(node, &self.names(), content, "betaIps: 192.0.2.1\r\n");
            }
            _ => {}
        }
    }

    /// Returns all that the user is told.
    fn attempt(&self, way: Way, consent: Option<Consent>) -> String {
        let Self {
            node,
            group,
            id,
            content,
        } = self;
        let command = |line: String| {
            let mut command = muster();
            command.args(line.split(' ')).args(consent.map(Consent::option));
            command.args(["--server", &node.http]).current_dir(node.data_dir());
            let output = command.env("VISUAL", "sh editor.sh").output().unwrap();
            let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            assert_eq!(output.status.success(), consent.is_some(), "{line}: {printed}");
            printed
        };
        let parameter = consent
            .map(|it| format!("&{}=true", it.parameter()))
            .unwrap_or_default();
        let page = |page: &str, form: String| {
            confirm(consent, |more| {
                node.send("POST", &format!("/nacos/ui/{page}"), FORM, &format!("{form}{more}"))
            })
        };
        let value = json!({ "content": content });
        match way {
            Way::Set => command(format!("config set {group}/{id} content --type text")),
            Way::Propose => command(format!("config set {group}/{id} content --propose")),
            Way::Edit => command(format!("config edit {group}/{id}")),
            Way::Folder => command(format!("config import {group} --policy overwrite")),
            Way::Zip => command("config import a.zip --policy overwrite".to_owned()),
            Way::Dump => command("config import a.sql --policy overwrite".to_owned()),
            Way::Clone => command(format!(
                "config clone test/{group}/{id} --to-namespace public --policy overwrite"
            )),
            Way::Promote => command(format!("config promote {group}/{id} beta")),
            Way::WholeImport => command("import a.jsonl --policy overwrite".to_owned()),
            Way::ApiPublish => self.api("PUT", "/config", &parameter, &value.to_string()),
            Way::ApiImport => {
                let items = json!([{"namespace": "public", "group": group, "id": id, "value": value}]);
                self.api(
                    "POST",
                    "/configs/import",
                    &format!("policy=overwrite{parameter}"),
                    &items.to_string(),
                )
            }
            Way::ApiPromote => self.api(
                "POST",
                "/config/gray/promote",
                &format!("&grayName=beta{parameter}"),
                "",
            ),
            Way::ApiApply => {
                let body = json!({"intent": {"publish": {"key": format!("public/{group}/{id}"), "value": value}}});
                self.api("POST", "/configs/apply", &parameter, &body.to_string())
            }
            Way::Editor => {
                let (content, basis) = (encoded(content), self.revision());
                page(
                    "edit-config",
                    format!("group={group}&id={id}&format=text&basis={basis}&content={content}"),
                )
            }
            Way::PageImport => {
                let dump = row("", group, id, content, "");
                confirm(consent, |more| upload(node, &dump, &format!("overwrite=true{more}")))
            }
            Way::PageClone => page(
                "clone-configs",
                format!("ns=test&key={group}/{id}&into=public&overwrite=true"),
            ),
            Way::PagePromote => page("config-act", format!("group={group}&id={id}&act=promote&gray=beta")),
        }
    }
}

#[test]
fn each_way_in_refuses_each_doubtful_content_and_names_what_allows_it() {
    let node = &Process::start(&["--set=access.mode=observe".to_owned()]);
    let colleague = Operator::of(node);
    let by_colleague = |command: &str| assert_eq!(colleague.runs(command).0, Some(0), "{command}");
    by_colleague("user first-admin");
    by_colleague("login nacos");
    for way in WAYS {
        for (number, (consent, id, stored, content)) in CASES.into_iter().enumerate() {
            let group = format!("{way:?}{number}");
            let write = Write {
                node,
                group,
                id,
                content,
            };
            stored.inspect(|stored| publish_as_nacos(node, &write.names(), stored, ""));
            if consent == Consent::KeepGray {
                write.api("PUT", "/config", "&rule=share&expression=100", r#"{"content": "gray"}"#);
            }
            // A promotion merges what is stored, and an editor shows it. A folder has a hotfix or is skipped.
            if matches!(id, "hotfixed" | "other.yml")
                && matches!(
                    way,
                    Way::Promote | Way::ApiPromote | Way::PagePromote | Way::Edit | Way::Editor | Way::Folder
                )
                && (id, way) != ("other.yml", Way::Folder)
            {
                continue;
            }
            write.prepare(way);
            if id == "hotfixed" {
                by_colleague(&format!("config set {}/{id} --content a=1\nb=0", write.group));
            }
            if id == "stopped" {
                by_colleague(&format!(
                    "config set {}/{id} --content {content} --percent 10",
                    write.group
                ));
                by_colleague(&format!("config end {}/{id} rollout", write.group));
            }
            let refusal = write.attempt(way, None);
            let is_page = matches!(way, Way::Editor | Way::PageImport | Way::PageClone | Way::PagePromote);
            let way_out = if is_page {
                format!("name=\"{}\"", field_of(consent))
            } else {
                consent.option().to_owned()
            };
            assert!(
                !write.is_stored() && refusal.contains(&way_out),
                "{way:?} {id}: {refusal}"
            );
            let answer = write.attempt(way, Some(consent));
            assert!(write.is_stored() != (way == Way::Propose), "{way:?} {id}: {answer}");
        }
    }
}

#[test]
fn a_new_name_that_may_be_a_slip_for_an_existing_one_needs_an_option() {
    let node = &Process::start(&[]);
    run(
        node,
        "config set orders.yml --content [1] -n shop --new-namespace",
        true,
    );
    let meant = "you may mean shop/DEFAULT_GROUP/orders.yml";
    expect(
        node,
        &[
            ("config set shop/orders.yml --content [2]", false, meant),
            ("config set shop/orders.yml --content [2] -n shop", false, meant),
            (
                "config set shop/orders.yml --content [2] -n dev --new-namespace",
                true,
                "published",
            ),
            ("config set shop/orders.yml --content [2] --no-check", true, "published"),
        ],
    );
}

#[test]
fn each_way_to_a_gray_release_keeps_that_of_a_colleague_and_their_smaller_share() {
    let node = &Process::start(&["--set=access.mode=observe".to_owned()]);
    let colleague = Operator::of(node);
    let by_colleague = |command: &str| assert_eq!(colleague.runs(command).0, Some(0), "{command}");
    by_colleague("user first-admin");
    by_colleague("login nacos");
    for (number, (kind, words)) in [
        ("command", "config set G/ID --content mine --percent 10"),
        ("command", "config rollout G/ID 50"),
        ("PUT", "/config?groupName=G&dataId=ID&rule=share&expression=10"),
        ("PUT", "/config/rollout?groupName=G&dataId=ID&percent=50"),
        (
            "edit-config",
            "group=G&id=ID&format=text&gray=rollout&kind=share&rule=10&basis=REVISION&content=mine",
        ),
        ("config-act", "group=G&id=ID&act=rule&gray=rollout&rule=50"),
    ]
    .into_iter()
    .enumerate()
    {
        let id = &format!("c{number}");
        publish_as_nacos(node, &format!("group=G&dataId={id}"), "main", "");
        by_colleague(&format!("config set G/{id} --content theirs --percent 20"));
        by_colleague(&format!("config rollout G/{id} 5"));
        let gray = || {
            let answer = node.send("GET", &format!("{API}/config?groupName=G&dataId={id}"), "", "");
            let served: serde_json::Value = serde_json::from_str(answer.split_once("\r\n\r\n").unwrap().1).unwrap();
            served["grays"][0]["revision"].to_string()
        };
        let before = gray();
        let words = words.replace("ID", id).replace("REVISION", &before);
        let attempt = |overrules: bool| match (kind, overrules) {
            ("command", false) => run(node, &words, false),
            ("command", true) => run(node, &format!("{words} --overrule"), true),
            ("PUT", _) => node.send(
                kind,
                &format!("{API}{words}&overrule={overrules}"),
                "",
                r#"{"content": "mine"}"#,
            ),
            _ => confirm(overrules.then_some(Consent::Overrule), |more| {
                node.send("POST", &format!("/nacos/ui/{kind}"), FORM, &format!("{words}{more}"))
            }),
        };
        let refusal = attempt(false);
        assert!(refusal.contains("overrule") && gray() == before, "{words}: {refusal}");
        let answer = attempt(true);
        assert_ne!(gray(), before, "{words}: {answer}");
    }
}

#[test]
fn an_import_needs_a_consent_for_unreadable_rows_and_for_other_namespaces() {
    let node = Process::start(&[]);
    let garbled = row("", "G", "whole", "a", "") + &row("", "G", "garbled", "name: ??", &"0".repeat(32));
    fs::write(node.data_dir().join("garbled.sql"), &garbled).unwrap();
    fs::write(
        node.data_dir().join("two.sql"),
        row("", "G", "a", "new", "") + &row("prod", "G", "a", "new", ""),
    )
    .unwrap();
    let page = |consent| confirm(consent, |more| upload(&node, &garbled, &format!("into=page{more}")));
    assert!(page(None).contains("name=\"skip_unreadable\""));
    run(&node, "config get page/G/whole", false);
    assert!(page(Some(Consent::SkipUnreadable)).starts_with("HTTP/1.1 303"));
    expect(
        &node,
        &[
            ("config get page/G/whole", true, "a"),
            ("config import garbled.sql", false, "--skip-unreadable"),
            ("config get G/whole", false, "no configuration"),
            ("config import garbled.sql --skip-unreadable", true, "1 created"),
            ("config get G/garbled", false, "no configuration"),
            ("config set prod/G/a --content old", false, "--new-namespace"),
            ("config set prod/G/a --content old --new-namespace", true, "published"),
            (
                "config import two.sql -n page --policy overwrite",
                false,
                "--all-namespaces",
            ),
            ("config get prod/G/a", true, "old"),
            (
                "config import two.sql -n page --policy overwrite -A",
                true,
                "1 created, 1 updated",
            ),
            // The history still names the namespace.
            ("config delete prod/G/a", true, "deleted"),
            ("config set prod/G/b --content new", true, "published"),
        ],
    );
}

#[test]
fn no_way_deletes_or_replaces_unasked_what_the_history_cannot_keep() {
    let budget = ("MUSTER_CONFIG_STORE__HISTORY_BYTES_MAX".to_owned(), "100000".to_owned());
    let mut node = Process::spawn(&[], vec![budget]);
    node.line("ready");
    let (node, ids) = (&node, ["a", "b", "c", "d", "e", "f"]);
    for id in ids {
        publish_as_nacos(node, &format!("group=G&dataId={id}"), &"x".repeat(25_000), "");
    }
    let dump: String = ids.iter().map(|id| row("", "G", id, "short", "")).collect();
    fs::write(node.data_dir().join("a.sql"), &dump).unwrap();
    let keys = ids.map(|id| format!("key=G/{id}")).join("&");
    for refusal in [
        confirm(None, |more| upload(node, &dump, &format!("overwrite=true{more}"))),
        confirm(None, |more| {
            node.send("POST", "/nacos/ui/delete-configs", FORM, &format!("{keys}{more}"))
        }),
    ] {
        assert!(refusal.contains("name=\"exceed_history\""), "{refusal}");
    }
    expect(
        node,
        &[
            ("config import a.sql --policy overwrite", false, "--exceed-history"),
            ("config delete G/a", true, "deleted"),
            ("config delete G/b", true, "deleted"),
            ("config delete G/c", true, "deleted"),
            ("config delete G/d", false, "--exceed-history"),
        ],
    );
    let refusal = node.ask("DELETE", &format!("{API}/config?groupName=G&dataId=d"), "");
    assert!(refusal.contains("history_exceeded"), "{refusal}");
    expect(
        node,
        &[
            ("config get G/a --version 1", true, "xxx"),
            ("config delete G/d --exceed-history", true, "deleted"),
        ],
    );
}

#[test]
fn an_export_goes_into_its_own_namespace_and_group_unless_the_command_line_names_another_one() {
    let node = Process::start(&[]);
    let with_variable = |line: &str| {
        let mut command = muster();
        command.args(line.split(' ')).args(["--server", &node.http]);
        let output = command
            .env("MUSTER_NAMESPACE", "prod")
            .current_dir(node.data_dir())
            .output();
        assert!(output.unwrap().status.success(), "{line}");
    };
    run(
        &node,
        "config set test/BILLING/a --content of-test --tags x,y --new-namespace",
        true,
    );
    run(
        &node,
        "config set prod/BILLING/a --content of-prod --new-namespace",
        true,
    );
    for source in ["folder", "a.zip"] {
        run(&node, &format!("config export {source} -n test"), true);
    }
    for source in ["folder", "folder/BILLING", "a.zip"] {
        run(&node, "config delete test/BILLING/a", true);
        with_variable(&format!("config import {source} --policy skip"));
        expect(
            &node,
            &[
                ("config list -n test --tags y", true, "BILLING"),
                ("config get prod/BILLING/a", true, "of-prod"),
            ],
        );
    }
    fs::create_dir(node.data_dir().join("flat")).unwrap();
    fs::write(node.data_dir().join("flat/b"), "flat").unwrap();
    expect(
        &node,
        &[
            (
                "config import a.zip -n prod --policy overwrite",
                true,
                "update    prod/BILLING/a",
            ),
            ("config import flat --group BILLING", true, "create    public/BILLING/b"),
            ("config import folder --group OTHER", false, "no group OTHER"),
            ("config import folder --dialect mysql", false, "takes no --dialect"),
            ("export -n test", false, "takes no --namespace"),
        ],
    );
    #[cfg(unix)]
    assert!(!muster_runtime::system::is_public(
        &node.data_dir().join("folder/BILLING/a").metadata().unwrap()
    ));
}

#[test]
fn a_second_answer_to_an_incident_never_brings_the_bad_content_back() {
    let node = Process::start(&[]);
    expect(
        &node,
        &[
            ("config set a --content good", true, "published"),
            ("config set a --content bad --percent 100", true, "published"),
            ("config promote a", true, "main content"),
            ("config rollback a", true, "published version 1"),
            ("config end a", false, "no gray version"),
            (
                "config rollback a",
                false,
                "muster config rollback public/DEFAULT_GROUP/a VERSION",
            ),
            ("config rollback a --end-gray", true, "is unchanged"),
            ("config set a --content worse", true, "published"),
            ("config set a --content good", true, "published"),
            ("config rollback a --end-gray", false, "name a version"),
            ("config get a", true, "good"),
            ("config set b --content good", true, "published"),
            ("config set b --content bad", true, "published"),
            ("config set b --content good --percent 100", true, "published"),
            ("config rollback b --end-gray", false, "name a version"),
            ("config promote b", true, "main content"),
            ("config rollback b --end-gray", false, "name a version"),
            ("config set a --content canary --percent 10", true, "published"),
            ("config delete a", true, "deleted"),
            ("config set new --content canary --percent 10", true, "published"),
            ("config list", true, "new"),
        ],
    );
    assert!(node.ask("GET", "/nacos/ui/configs", "").contains("id=new"));
    let deleted = node.ask("GET", "/nacos/ui/configs?deleted=true", "");
    let number: String = deleted
        .split_once("version=")
        .unwrap()
        .1
        .chars()
        .take_while(char::is_ascii_digit)
        .collect();
    let act = |form: &str| node.send("POST", "/nacos/ui/config-act", FORM, form);
    confirm(None, |more| act(&format!("id=a&act=rollback&version={number}{more}")));
    expect(
        &node,
        &[
            ("config status a", true, "10 %"),
            ("config rollback a 1 --end-gray", true, "ends"),
        ],
    );
    assert!(act("id=a&act=undo").contains("name a version"));
}

#[test]
fn a_write_without_a_terminal_prints_keys_and_no_values() {
    let node = Process::start(&[]);
    fs::create_dir(node.data_dir().join("folder")).unwrap();
    fs::write(node.data_dir().join("folder/a.properties"), "appcode=hush3\nauth=hush4").unwrap();
    for command in [
        "config set a.properties --content appcode=hush1",
        "config set a.properties --content appcode=hush2 --percent 5 -o json",
        "config promote a.properties",
        "config rollback a.properties",
        "config import folder --policy overwrite --revert --dry-run",
        "config import folder --policy add-keys --yes",
    ] {
        let printed = run(&node, command, true);
        assert!(
            !printed.contains("hush") && (printed.contains("appcode") || printed.contains("+auth")),
            "{printed}"
        );
    }
}

#[test]
fn an_export_goes_into_another_cluster_only_if_the_command_names_it() {
    let (test, production) = (Process::start(&[]), Process::start(&[]));
    run(&test, "config set orders-prod.yml --content url:test", true);
    let home = tempfile::tempdir().unwrap();
    let command = |line: &str| {
        let output = muster()
            .args(line.split(' '))
            .env("HOME", home.path())
            .current_dir(home.path())
            .output()
            .unwrap();
        (output.status.success(), String::from_utf8(output.stderr).unwrap())
    };
    for (name, node) in [("test", &test), ("prod", &production)] {
        assert!(command(&format!("context add {name} --server {}", node.http)).0);
    }
    assert!(command("context use prod").0);
    for source in ["folder", "a.zip"] {
        assert!(command(&format!("config export {source} --context test")).0);
        let (is_done, said) = command(&format!("config import {source}"));
        assert!(!is_done && said.contains("from another cluster"), "{said}");
    }
    run(&production, "config get orders-prod.yml", false);
    assert!(command("config import folder --context prod").0);
}

#[test]
fn neither_a_zip_of_an_exported_folder_nor_an_emptied_file_is_deployed_in_silence() {
    let node = Process::start(&[]);
    expect(
        &node,
        &[
            ("config set a --content old", true, ""),
            ("config set b --content old", true, ""),
            ("config export kept", true, ""),
        ],
    );
    run(&node, "config set a --content hotfix", true);
    let mut zip = zip::ZipWriter::new(fs::File::create(node.data_dir().join("kept.zip")).unwrap());
    for name in [".baseline", "DEFAULT_GROUP/a"] {
        zip.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
        std::io::copy(
            &mut fs::File::open(node.data_dir().join("kept").join(name)).unwrap(),
            &mut zip,
        )
        .unwrap();
    }
    zip.finish().unwrap();
    fs::write(node.data_dir().join("kept/DEFAULT_GROUP/b"), "\n").unwrap();
    expect(
        &node,
        &[
            ("config import kept.zip --policy overwrite", false, "unpack it"),
            (
                "config import kept --policy overwrite --revert",
                false,
                "--skip-unreadable",
            ),
            ("config get a", true, "hotfix"),
            ("config import kept.zip --policy overwrite --revert", true, "1 updated"),
        ],
    );
}
