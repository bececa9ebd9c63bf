//! `muster config`, and configurations in `muster export`.

use crate::process::{Process, muster};
use std::fs;

/// Runs a command in the data folder of the node. Returns all that it has printed.
pub(crate) fn run(node: &Process, command: &str, succeeds: bool) -> String {
    let mut muster = muster();
    muster.args(command.split(' ')).args(["--server", &node.http]);
    muster.current_dir(node.data_dir()).env("VISUAL", "sh editor.sh");
    let output = muster.output().unwrap();
    let is_done = muster_testkit::exit_code(&output) == Some(0);
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(is_done, succeeds, "{command}: {printed}");
    printed
}

pub(crate) fn expect(node: &Process, steps: &[(&str, bool, &str)]) {
    for (command, succeeds, part) in steps {
        let printed = run(node, command, *succeeds);
        assert!(printed.contains(part), "{command}: {printed}");
    }
}

#[test]
fn a_configuration_is_checked_changed_rolled_out_and_restored() {
    let node = Process::start(&[]);
    expect(
        &node,
        &[
            ("config set a.toml --content pwd=", false, "line 1, column 5"),
            ("config set a.toml --content pwd='1'", true, "published"),
            (
                "config set a.toml --content pwd='2' --wait",
                true,
                "lines: 1 added, 1 removed",
            ),
            (
                "config set a.toml --content pwd='3' --if-version 1",
                false,
                "has version 2",
            ),
            ("config diff a.toml --show-secrets", true, "-pwd='1'\n+pwd='2'"),
            (
                "config set a.toml --content pwd='4' --percent 10",
                true,
                "gray version rollout",
            ),
            ("config rollout a.toml 50", true, "50 %"),
            ("config status a.toml", true, "50 %"),
            ("config get a.toml", true, "pwd='2'"),
            ("config promote a.toml", true, "main content"),
            ("config end a.toml", false, "no gray version"),
            ("config rollback a.toml --show-secrets", true, "-pwd='4'\n+pwd='2'"),
            ("config delete a.toml", true, "deleted"),
            ("config history a.toml", true, "removed"),
            ("config rollback a.toml --show-secrets", true, "+pwd='2'"),
        ],
    );
}

#[test]
fn the_second_of_two_editors_publishes_nothing_and_keeps_its_text() {
    let node = Process::start(&[]);
    let (program, server) = (env!("CARGO_BIN_EXE_muster"), &node.http);
    let editor = format!("'{program}' config set a --content first --server {server}; echo second > \"$1\"");
    fs::write(node.data_dir().join("editor.sh"), editor).unwrap();
    run(&node, "config set a --content old", true);
    let printed = run(&node, "config edit a", false);
    let kept = printed
        .lines()
        .find_map(|line| line.strip_prefix("muster: your text is in "))
        .unwrap();
    assert_eq!(fs::read_to_string(kept).unwrap(), "second\n");
    fs::remove_file(kept).unwrap();
    assert_eq!(run(&node, "config get a", true), "first");
}

#[test]
fn an_import_writes_all_or_nothing_and_a_second_one_changes_nothing() {
    let node = Process::start(&[]);
    let dump = "INSERT INTO tenant_info (tenant_id, tenant_name) VALUES ('dev', 'Development');\n\
                INSERT INTO config_info (data_id, group_id, tenant_id, content) VALUES ('a','G','dev','1'), ('b','G','','2');";
    fs::write(node.data_dir().join("dump.sql"), dump).unwrap();
    expect(
        &node,
        &[
            ("config set G/b --content other", true, "published"),
            ("config import dump.sql", false, "conflict  public/G/b"),
            (
                "config import dump.sql --policy overwrite --dry-run --show-secrets",
                true,
                "-other\n+2",
            ),
            ("config get G/a --namespace dev", false, "there is no configuration"),
            (
                "config import dump.sql --policy overwrite",
                true,
                "1 created, 1 updated",
            ),
            ("export", true, "Development"),
            ("config import dump.sql", true, "0 created, 0 updated, 2 unchanged"),
            ("config export git --all-namespaces", true, "exported 2"),
            ("config import git", true, "0 created, 0 updated, 2 unchanged"),
            ("config export public.zip", true, "exported 1"),
            ("config import public.zip --namespace dev", true, "create    dev/G/b"),
            (
                "config clone a --namespace dev --to-namespace public",
                true,
                "create    public/G/a",
            ),
        ],
    );
}

#[test]
fn an_import_into_a_namespace_replaces_nothing_in_others_unasked() {
    let node = Process::start(&[]);
    let dump = "INSERT INTO config_info (data_id, group_id, tenant_id, content)\n\
                VALUES ('a','G','public','dumped'), ('a','G','prod','dumped');";
    fs::write(node.data_dir().join("dump.sql"), dump).unwrap();
    let import = "config import dump.sql --namespace trial --new-namespace --policy overwrite";
    expect(
        &node,
        &[
            ("config set G/a --content live", true, "published"),
            (
                "config set G/a --content live --namespace prod --new-namespace",
                true,
                "published",
            ),
            (import, false, "prod/G/a: the source would also replace this"),
            ("config get G/a --namespace prod", true, "live"),
            ("config get G/a --namespace trial", false, "there is no configuration"),
            (&format!("{import} --all-namespaces"), true, "1 created, 1 updated"),
            ("config get G/a --namespace trial", true, "dumped"),
            ("config get G/a", true, "live"),
            (
                "config set G/a --content new --percent 10 --namespace prod",
                true,
                "rollout",
            ),
            (
                &format!("{import} --end-gray"),
                false,
                "prod/G/a: the source would also replace this",
            ),
            ("config end G/a --namespace prod", true, ""),
        ],
    );
}

#[test]
fn the_import_of_an_export_replaces_only_on_request_and_writes_all_or_nothing() {
    let node = Process::start(&[]);
    for id in ["a", "b", "c"] {
        run(&node, &format!("config set {id} --content monday-{id}"), true);
    }
    let export = run(&node, "export", true);
    fs::write(node.data_dir().join("export"), &export).unwrap();
    fs::write(node.data_dir().join("blank"), export.replace("monday-b", "")).unwrap();
    fs::write(node.data_dir().join("cut"), export.replace("{\"type\":\"end\"}\n", "")).unwrap();
    let number = export.lines().position(|line| line.contains("monday-b")).unwrap() + 1;
    expect(
        &node,
        &[
            ("config set a --content friday", true, "published"),
            ("config set c --content gray --percent 10", true, "rollout"),
            ("import export", false, "public/DEFAULT_GROUP/a differs"),
            ("import export --policy skip", true, "skipped 1 line"),
            ("config get a", true, "friday"),
            ("import cut --policy overwrite", false, "the last line is missing"),
            (
                "import export --policy overwrite --dry-run",
                true,
                "would replace public/DEFAULT_GROUP/a",
            ),
            (
                "import export --policy overwrite",
                true,
                "replaced public/DEFAULT_GROUP/a",
            ),
            (
                "import export --end-gray --dry-run",
                true,
                "would end the gray version rollout",
            ),
            ("config rollback a 2 --show-secrets", true, "+friday"),
            (
                "import blank --policy overwrite",
                false,
                "DEFAULT_GROUP/b: the content is blank",
            ),
            ("config get a", true, "friday"),
            (
                &format!("import blank --from-line {}", number + 1),
                true,
                "1 configuration",
            ),
        ],
    );
}

#[test]
fn an_export_destroys_only_files_whose_content_the_cluster_has() {
    let node = Process::start(&[]);
    let file = |id: &str| node.data_dir().join("git/DEFAULT_GROUP").join(id);
    expect(
        &node,
        &[
            ("config set a --content 1", true, "published"),
            ("config set b --content 1", true, "published"),
            ("config export git", true, "exported 2"),
            ("config set a --content 2", true, "published"),
            ("config export git", true, "replaced DEFAULT_GROUP/a"),
            ("config export git a", true, "removed DEFAULT_GROUP/b"),
        ],
    );
    for (id, command) in [("b", "config export git"), ("a", "config export git b")] {
        fs::write(file(id), "by hand").unwrap();
        expect(&node, &[(command, false, &format!("these files: DEFAULT_GROUP/{id};"))]);
        assert_eq!(fs::read_to_string(file(id)).unwrap(), "by hand");
        run(&node, &format!("{command} --overwrite"), true);
    }
    assert!(!file("a").exists());

    let metadata = node.data_dir().join("git/.metadata.yml");
    fs::write(
        &metadata,
        fs::read_to_string(&metadata).unwrap().replace("text", "yaml"),
    )
    .unwrap();
    expect(&node, &[("config export git b", false, "these files: .metadata.yml;")]);
}

#[test]
fn an_import_replaces_more_than_the_history_keeps_only_if_asked() {
    let node = Process::start(&["--set=config_store.history_bytes_max=1048576".to_owned()]);
    for folder in ["1", "2"] {
        fs::create_dir(node.data_dir().join(folder)).unwrap();
        for id in 0..20 {
            fs::write(node.data_dir().join(format!("{folder}/{id}")), folder.repeat(60_000)).unwrap();
        }
    }
    expect(
        &node,
        &[
            ("config import 1", true, "20 created"),
            ("config import 2 --policy overwrite", false, "--exceed-history"),
            (
                "config import 2 --policy overwrite --exceed-history",
                true,
                "20 updated",
            ),
        ],
    );
}

#[test]
fn an_id_that_is_no_longer_accepted_is_left_out_of_an_import() {
    let (node, export) = (Process::start(&[]), include_str!("exports/format-2.jsonl"));
    let line = export.lines().find(|line| line.contains(r#""content""#)).unwrap();
    let mut dots: serde_json::Value = serde_json::from_str(line).unwrap();
    dots["id"] = "..".into();
    let export = export.replace(line, &format!("{dots}\n{line}"));
    fs::write(node.data_dir().join("export"), export).unwrap();
    for (command, result) in [
        (
            "import export --dry-run --skip-unreadable",
            "configurations: 1 would be added",
        ),
        ("import export --skip-unreadable", "1 configuration\n"),
    ] {
        let printed = run(&node, command, true);
        assert!(printed.contains("left out") && printed.contains(result), "{printed}");
    }
}

#[test]
fn an_export_in_format_2_is_imported_and_written_again_with_selectors_and_configurations() {
    let (node, export) = (Process::start(&[]), include_str!("exports/format-2.jsonl"));
    fs::write(node.data_dir().join("export"), export).unwrap();
    expect(
        &node,
        &[
            ("import export", true, "1 configuration\n"),
            ("import export", true, "1 configuration\n"),
            (
                "import export --dry-run",
                true,
                "configurations: 0 would be added, 0 changed, and 1 are equal",
            ),
        ],
    );
    assert_eq!(run(&node, "export", true), export);
}

#[test]
fn a_promotion_merges_or_shows_the_conflict_and_the_history_says_what_happened() {
    let node = Process::start(&[]);
    expect(
        &node,
        &[
            ("config set a --content pool=10\nwait=1 --note first", true, "published"),
            ("config set a --content pool=10\nwait=2 --percent 10", true, "gray"),
            ("config list", true, "rollout (10 %)"),
            (
                "config set a --content pool=99\nwait=1",
                true,
                "`muster config end DEFAULT_GROUP/a rollout",
            ),
            (
                "config promote a --show-secrets",
                true,
                " pool=99\n-wait=1\n+wait=2\nmerged",
            ),
            ("config set a --content pool=1\nwait=2 --percent 10", true, "gray"),
            ("config set a --content pool=2\nwait=2", true, "published"),
            (
                "config promote a --show-secrets",
                false,
                "the gray version since version 5:\n@@ -1,2 +1,2 @@\n-pool=99\n+pool=1",
            ),
            ("config get a", true, "pool=2"),
            ("config promote a --force --show-secrets", true, "-pool=2\n+pool=1"),
            ("config rollback a 3 --note too-slow --show-secrets", true, "+pool=99"),
            ("config delete a --note unused", true, "deleted"),
            ("config set a --content x --note two\nlines", false, "one line"),
        ],
    );
    let history = run(&node, "config history a", true);
    for parts in [
        ["created", "first"],
        ["promoted rollout", ""],
        ["rolled back to 3", "too-slow"],
        ["removed", "unused"],
    ] {
        let has_row = history.lines().any(|row| parts.iter().all(|part| row.contains(part)));
        assert!(has_row, "{parts:?}: {history}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wait_fails_while_a_client_keeps_a_gray_version() {
    let mut node = Process::spawn_at(muster_testkit::free_port().unwrap(), &[], Vec::new());
    node.line("ready");
    run(&node, "config set a --content good", true);
    let naming = muster_sdk::Naming::new([&node.http]).unwrap();
    let _watch = naming.configs().watch("a").await.unwrap();
    expect(
        &node,
        &[
            (
                "config set a --content bad --percent 100 --wait",
                true,
                "1 the content of rollout",
            ),
            ("config rollback a 1 --wait", false, "no client would get this"),
            (
                "config rollback a 1 --keep-gray",
                true,
                "rollout (100 %) do not get it (1 of 1: 127.0.0.1",
            ),
            (
                "config set a --content good --dry-run --keep-gray",
                true,
                "rollout (100 %) do not get",
            ),
            (
                "config set a --content good --wait --keep-gray",
                true,
                "0 of 1 clients have it",
            ),
            ("config set b --content good", true, "published"),
            ("config export git a", true, "exported"),
            ("config import git", true, "1 unchanged"),
            (
                "config set a --content beta --beta 127.0.0.1 --wait",
                true,
                "1 the content of beta",
            ),
            ("config rollout a 100 --wait", false, "beta (127.0.0.1) do not get it"),
            (
                "config promote a rollout --wait",
                false,
                "1 of 1 clients keep a gray version",
            ),
            (
                "config rollback a 1 --wait --end-gray",
                true,
                "1 of 1 clients have their version",
            ),
            ("config set a --content bad --percent 100", true, "published"),
            ("config import git --end-gray", true, "ended the gray version rollout"),
            ("config end a", false, "no gray version"),
        ],
    );
}

#[test]
fn a_cipher_text_is_replaced_by_plain_text_only_on_request() {
    let node = Process::start(&[]);
    let dump = "INSERT INTO config_info (data_id, group_id, content, encrypted_data_key) VALUES ('cipher-x','G','c2VjcmV0','key');";
    fs::write(node.data_dir().join("dump.sql"), dump).unwrap();
    expect(
        &node,
        &[
            ("config import dump.sql", true, "1 created"),
            ("config set G/cipher-x --content plain", false, "--plain-text"),
            ("config set H/cipher-x --content plain", true, "published"),
            (
                "config clone H/* --to-group G --policy overwrite",
                false,
                "is encrypted",
            ),
            ("config get G/cipher-x", true, "c2VjcmV0"),
            ("config set G/cipher-x --content plain --plain-text", true, "published"),
        ],
    );
}

#[test]
fn a_rollback_undoes_the_last_change_for_the_clients_that_got_it() {
    let node = Process::start(&[]);
    expect(
        &node,
        &[
            ("config set a --content one", true, "published"),
            ("cluster finish-upgrade", true, ""),
            ("config rollback a", false, "has no earlier version"),
            ("config set a --content two", true, "published"),
            ("config set a --content canary --percent 5", true, "published"),
            ("config set a --content bad --percent 5", true, "published"),
            ("config diff a", true, "-canary\n+bad"),
            (
                "config rollback a 3 --dry-run",
                true,
                "the clients of rollout (5 %) get version 3 instead of version 4",
            ),
            ("config rollback a 3", true, "all other clients keep version 2"),
            ("config get a --version 5", true, "canary"),
            ("config get a", true, "two"),
            ("config rollback a 3 --to-all", true, "rollout (5 %) ends"),
            ("config get a", true, "canary"),
            ("config set a --content bad --percent 10", true, "published"),
            ("config rollback a --show-secrets", true, "-bad\n+canary"),
            ("config end a", false, "no gray version"),
            ("config get a", true, "canary"),
        ],
    );
}

#[test]
fn an_export_replaces_a_zip_only_if_the_cluster_has_its_contents() {
    let (old, new) = (Process::start(&[]), Process::start(&[]));
    let zip = new.data_dir().join("nacos.zip");
    run(&old, "config set a --content only-copy", true);
    run(&old, &format!("config export {}", zip.display()), true);
    run(&new, "config set a --content other", true);
    fs::write(new.data_dir().join("notes.zip"), "no export").unwrap();
    let before = fs::read(&zip).unwrap();
    for name in ["nacos.zip", "notes.zip"] {
        expect(
            &new,
            &[(&format!("config export {name}"), false, "--overwrite replaces it")],
        );
    }
    assert_eq!(fs::read(&zip).unwrap(), before);
    for _ in 0..2 {
        run(&new, "config export nightly.zip", true);
    }
    run(&new, "config export nacos.zip --overwrite", true);
    assert_ne!(fs::read(&zip).unwrap(), before);
}

#[test]
fn neither_a_restore_nor_muster_import_replaces_more_than_the_history_keeps_unasked() {
    let node = Process::start(&["--set=config_store.history_bytes_max=1048576".to_owned()]);
    // One request of `muster import` has room for 34 of the first contents, and these replace less than the history keeps.
    for (folder, bytes) in [("1", 60_000), ("2", 25_000)] {
        fs::create_dir(node.data_dir().join(folder)).unwrap();
        for id in 0..50 {
            fs::write(node.data_dir().join(format!("{folder}/{id}")), folder.repeat(bytes)).unwrap();
        }
    }
    run(&node, "config import 1", true);
    run(&node, "snapshot save backup", true);
    fs::write(node.data_dir().join("export"), run(&node, "export", true)).unwrap();
    expect(
        &node,
        &[
            (
                "config import 2 --policy overwrite --exceed-history",
                true,
                "50 updated",
            ),
            ("snapshot restore backup --overwrite", false, "--exceed-history"),
            ("config get 0", true, "222"),
            ("import export --policy overwrite", false, "--exceed-history"),
            ("config get 9", true, "222"),
            ("snapshot restore backup --overwrite --exceed-history", true, "restored"),
            ("config get 9", true, "111"),
            ("snapshot dismiss", true, "no restore is unfinished"),
        ],
    );
}

#[test]
fn a_rollback_ends_no_gray_version_that_it_is_to_keep_and_deletes_only_on_request() {
    expect(
        &Process::start(&[]),
        &[
            ("config set a --content good", true, ""),
            ("config set a --content bad", true, ""),
            ("config set a --content canary --client-tag t", true, ""),
            ("config rollback a --wait --keep-gray", true, "keep version 3"),
            ("config get a", true, "good"),
            ("config status a", true, "tag_t"),
            ("config delete a", true, ""),
            ("config set a --content again", true, ""),
            ("config rollback a --show-secrets", true, "-again\n+good"),
            ("config rollback a --delete", false, "nothing is changed"),
            ("config get a", true, "good"),
            ("config delete a", true, ""),
            ("config set a --content again", true, ""),
            ("config rollback a --delete", true, "get nothing"),
            ("config get a", false, "there is no configuration"),
        ],
    );
}

#[test]
fn a_rollback_after_a_deletion_undoes_something_or_fails() {
    expect(
        &Process::start(&[]),
        &[
            ("config set a --content same", true, ""),
            ("config delete a", true, ""),
            ("config set a --content same", true, ""),
            ("config rollback a", false, "name a version"),
            ("config delete a", true, ""),
            ("config rollback a", false, "name a version"),
            ("config rollback a 3 --show-secrets", true, "+same"),
            ("config rollback a", false, "name a version"),
            ("config rollback a --delete", false, "name a version"),
            ("config get a", true, "same"),
        ],
    );
}

#[test]
fn a_promotion_shows_its_result_first_and_takes_only_the_version_that_was_shown() {
    expect(
        &Process::start(&[]),
        &[
            ("config set a --content pool=10\nwait=1", true, ""),
            ("config set a --content pool=10\nwait=2 --percent 10", true, ""),
            ("config set a --content pool=99\nwait=1", true, ""),
            (
                "config promote a --dry-run --show-secrets",
                true,
                " pool=99\n-wait=1\n+wait=2\ndry run: nothing is published; --if-version 2",
            ),
            ("config set a --content pool=0\nwait=2 --percent 10", true, ""),
            ("config promote a --if-version 2 --force", false, "has version 4, not 2"),
            ("config promote a --dry-run", false, "conflicting changes"),
            ("config promote a --dry-run --force --show-secrets", true, "+pool=0"),
            ("config get a", true, "pool=99\nwait=1"),
            (
                "config promote a --if-version 4 --force --show-secrets",
                true,
                "+pool=0",
            ),
        ],
    );
}
