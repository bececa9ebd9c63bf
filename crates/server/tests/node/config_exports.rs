//! Exports of configurations that are edited, imported and replaced while the cluster changes.

use crate::configs::{expect, run};
use crate::process::{Process, muster};
use std::fs;

const IMPORT: &str = "config import git --policy overwrite";

fn set(node: &Process, id: &str, content: &str) {
    run(node, &format!("config set {id} --content {content}"), true);
}

fn edit(node: &Process, id: &str, content: &str) {
    fs::write(node.data_dir().join("git/DEFAULT_GROUP").join(id), content).unwrap();
}

fn exported() -> Process {
    let node = Process::start(&["--set=config_store.history_bytes_max=1048576".to_owned()]);
    set(&node, "orders", "exported");
    set(&node, "pay", "exported");
    run(&node, "config export git", true);
    node
}

#[test]
fn an_import_replaces_only_versions_that_its_folder_has_had_and_leaves_the_baseline_alone() {
    let (node, ids) = (exported(), ["orders", "pay"]);
    let baseline = || fs::read(node.data_dir().join("git/.baseline")).unwrap();
    let exported_baseline = baseline();
    let mut agreed = ["exported"; 2].map(String::from);
    let (mut files, mut stored) = (agreed.clone(), agreed.clone());
    let (mut random, mut conflicts) = (1_u64, 0);
    for round in 0..12 {
        for (place, id) in ids.into_iter().enumerate() {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            if (random >> 40).is_multiple_of(2) {
                files[place] = format!("edited{round}");
                edit(&node, id, &files[place]);
            }
            if (random >> 50).is_multiple_of(4) {
                stored[place] = format!("rotated{round}");
                set(&node, id, &stored[place]);
            }
        }
        let has_conflict = (0..2).any(|place| files[place] != agreed[place] && stored[place] != agreed[place]);
        let skips = (0..2).any(|place| files[place] == agreed[place] && stored[place] != files[place]);
        run(&node, IMPORT, !has_conflict && !skips);
        assert_eq!(baseline(), exported_baseline);
        for (place, id) in ids.into_iter().enumerate() {
            if !has_conflict && files[place] != agreed[place] {
                (stored[place], agreed[place]) = (files[place].clone(), files[place].clone());
            }
            assert_eq!(
                run(&node, &format!("config get {id}"), true),
                stored[place],
                "round {round}"
            );
        }
        if has_conflict {
            conflicts += 1;
            run(&node, &format!("{IMPORT} --revert"), true);
            (stored, agreed) = (files.clone(), files.clone());
        }
    }
    assert!((1..10).contains(&conflicts), "{conflicts}");
}

#[test]
fn an_unedited_file_undoes_no_deletion_and_no_change_of_details() {
    let node = exported();
    expect(
        &node,
        &[
            ("config delete pay", true, ""),
            ("config set orders --content exported --type html", true, ""),
            (IMPORT, false, "--revert replaces them"),
            (&format!("{IMPORT} -o json"), false, "\"effect\": \"skip\""),
            (IMPORT, false, "pay: others have changed it"),
            (
                "config import git --policy skip --dry-run",
                true,
                "create    public/DEFAULT_GROUP/pay",
            ),
            (&format!("{IMPORT} --revert"), true, "1 created, 1 updated"),
        ],
    );
}

#[test]
fn an_export_of_the_same_versions_is_equal_and_needs_revert_in_other_clusters_and_namespaces() {
    let (node, other) = (exported(), exported());
    let folder = node.data_dir().join("git");
    let before = fs::read(folder.join(".baseline")).unwrap();
    run(&node, "config export git", true);
    for (node, namespace) in [(&other, "public"), (&node, "test")] {
        set(node, &format!("{namespace}/DEFAULT_GROUP/pay"), "own --new-namespace");
        let import = format!("config import {} --policy overwrite -n {namespace}", folder.display());
        expect(
            node,
            &[
                (&import, false, "conflict"),
                (&format!("{import} --revert"), true, "1 updated"),
            ],
        );
    }
    assert_eq!(fs::read(folder.join(".baseline")).unwrap(), before);
}

#[test]
fn a_pipeline_imports_each_commit_and_undoes_no_rollback() {
    let node = exported();
    let import = |content, succeeds, part| {
        edit(&node, "orders", content);
        expect(&node, &[(IMPORT, succeeds, part)]);
    };
    for content in ["first", "second", "third", "bad"] {
        import(content, true, "1 updated");
    }
    for earlier in ["exported", "first"] {
        import(earlier, false, "without Git");
    }
    run(&node, "config rollback orders", true);
    import("bad", false, "1 skipped");
    import("fixed", false, "conflict");
    run(&node, "config export git --overwrite", true);
    import("fixed", true, "1 updated");
    set(&node, "orders", "rotated");
    import("first", false, "1 skipped");
    import("both", false, "conflict");
    run(&node, "config set orders git/DEFAULT_GROUP/orders", true);
    import("both", true, "2 unchanged");
    set(&node, "orders", "rotated");
    run(&node, "config export git", true);
    edit(&node, "orders", "merged");
    expect(&node, &[(IMPORT, true, "1 updated")]);
}

/// The tests need no Git, so a script tells the time of the commit.
#[test]
fn a_later_commit_brings_an_earlier_content_back_and_an_earlier_commit_publishes_nothing() {
    use std::os::unix::fs::PermissionsExt;
    let (node, programs) = (exported(), tempfile::tempdir().unwrap());
    let git = programs.path().join("git");
    for (committed, content, stored) in [
        (20, "a", "a"),
        (30, "b", "b"),
        (20, "a", "b"),
        (25, "c", "b"),
        (40, "a", "a"),
    ] {
        fs::write(&git, format!("#!/bin/sh\necho {committed}\n")).unwrap();
        fs::set_permissions(&git, fs::Permissions::from_mode(0o755)).unwrap();
        edit(&node, "orders", content);
        let mut import = crate::process::muster();
        import.args(IMPORT.split(' ')).args(["--server", &node.http]);
        let output = import
            .env("PATH", programs.path())
            .current_dir(node.data_dir())
            .output();
        assert_eq!(output.unwrap().status.success(), content == stored, "{committed}");
        assert_eq!(run(&node, "config get orders", true), stored);
    }
}

#[test]
fn an_unedited_file_undoes_neither_a_rollback_nor_the_import_of_another_folder() {
    let node = exported();
    edit(&node, "pay", "bad");
    run(&node, IMPORT, true);
    run(&node, "config export git", true);
    run(&node, "config export other", true);
    fs::write(node.data_dir().join("other/DEFAULT_GROUP/orders"), "rotated").unwrap();
    expect(
        &node,
        &[
            ("config import other --policy overwrite", true, "1 updated"),
            ("config rollback pay", true, "version 1"),
            (IMPORT, false, "2 skipped"),
        ],
    );
}

#[test]
fn the_namespace_of_a_context_moves_only_files_that_name_none() {
    const OWN: &str = "using the namespace public, from which";
    let node = exported();
    run(&node, "config export all -A", true);
    run(&node, "config export one.zip", true);
    run(&node, "config export without-baseline -A", true);
    run(&node, "namespace create shop", true);
    fs::remove_file(node.data_dir().join("without-baseline/.baseline")).unwrap();
    for (command, part) in [
        (&*format!("context add shop -n shop --server {}", node.http), ""),
        ("context use shop", ""),
        ("config import all", "2 unchanged"),
        ("config import git", OWN),
        ("config import all/public", OWN),
        ("config import without-baseline/public", OWN),
        ("config import one.zip", OWN),
        (
            "config import git --context shop --policy add-keys --dry-run",
            "create    shop/",
        ),
        (
            "config import all -n shop --dry-run",
            "create    shop/DEFAULT_GROUP/pay",
        ),
        ("config import all/public -n shop", "2 created"),
    ] {
        let mut muster = muster();
        muster.args(command.split(' ')).current_dir(node.data_dir());
        let output = muster
            .env("HOME", node.data_dir())
            .env("XDG_CONFIG_HOME", node.data_dir())
            .output()
            .unwrap();
        let printed = [&output.stdout[..], &output.stderr].concat();
        let printed = String::from_utf8_lossy(&printed);
        assert!(
            output.status.success() && printed.contains(part),
            "{command}: {printed}"
        );
        assert_eq!(printed.contains(OWN), part == OWN, "{command}: {printed}");
    }
}

#[test]
fn an_unedited_export_is_replaced_although_the_history_has_dropped_its_contents() {
    let node = exported();
    run(&node, "config export nightly.zip", true);
    // Without a baseline or a stamp, nothing shows that an export is unedited and from this cluster.
    run(&node, "config export old", true);
    fs::remove_file(node.data_dir().join("old/.baseline")).unwrap();
    let zip = fs::read(node.data_dir().join("nightly.zip")).unwrap();
    let stamp = "muster export 2  public".len() + 32 + 2;
    fs::write(
        node.data_dir().join("old.zip"),
        [&zip[..zip.len() - stamp], &[0, 0]].concat(),
    )
    .unwrap();
    fs::write(
        node.data_dir().join("edited.zip"),
        [&zip[..zip.len() - stamp], &[1, 0, b'x']].concat(),
    )
    .unwrap();
    for letter in ["a", "b", "c"] {
        fs::write(node.data_dir().join("long"), letter.repeat(100_000)).unwrap();
        run(&node, "config set pay long", true);
    }
    expect(
        &node,
        &[
            ("config history pay", true, "has dropped older versions"),
            ("config rollback pay 1", false, "the history has dropped it"),
            ("config get pay --version 1", false, "the history has dropped it"),
            ("config export edited.zip", false, "--overwrite"),
            ("config export nightly.zip", true, "exported 2"),
            ("config export old.zip", false, "--overwrite"),
            ("config export old", false, "--overwrite"),
            ("config export git", true, "exported 2"),
        ],
    );
}

#[test]
fn a_mask_replaces_a_secret_only_on_request() {
    let node = exported();
    set(&node, "pay", "password=real");
    run(&node, "config export git", true);
    edit(&node, "pay", "a=1\npassword=******");
    expect(
        &node,
        &[
            (
                "config import git -n empty --new-namespace",
                false,
                "line 2 has the mask",
            ),
            ("config set orders git/DEFAULT_GROUP/pay", false, "line 2 has the mask"),
            (IMPORT, false, "line 2 has the mask"),
            (
                "config set pay git/DEFAULT_GROUP/pay --no-check",
                false,
                "line 2 has the mask",
            ),
            (
                "config set pay git/DEFAULT_GROUP/pay --percent 5",
                false,
                "line 2 has the mask",
            ),
            ("config set pay git/DEFAULT_GROUP/pay --allow-mask", true, "published"),
            ("config set pay --content password=******", true, "published"),
        ],
    );
}

#[test]
fn neither_a_subfolder_nor_other_line_endings_revert_a_change() {
    let node = exported();
    set(&node, "pay", "a\nb");
    run(&node, "config export git", true);
    set(&node, "pay", "rotated");
    expect(
        &node,
        &[("config import git/DEFAULT_GROUP --policy overwrite", false, "1 skipped")],
    );
    edit(&node, "pay", "a\r\nb");
    expect(&node, &[(IMPORT, false, "1 skipped")]);
    edit(&node, "orders", "c\nd");
    expect(&node, &[(IMPORT, false, "1 updated")]);
    edit(&node, "orders", "c\r\nd");
    expect(&node, &[(IMPORT, false, "0 updated")]);
    fs::remove_file(node.data_dir().join("git/.baseline")).unwrap();
    expect(
        &node,
        &[
            (IMPORT, false, "conflict"),
            (&format!("{IMPORT} --revert"), true, "2 updated"),
        ],
    );
}

#[test]
fn a_folder_that_another_cluster_has_overwritten_replaces_nothing_that_it_had_imported() {
    let (production, test) = (exported(), exported());
    edit(&production, "pay", "deployed");
    run(&production, IMPORT, true);
    set(&test, "pay", "only-for-tests");
    let export = format!("config export {}/git --overwrite", production.data_dir().display());
    expect(&test, &[(&export, true, "was an export of another cluster")]);
    expect(
        &production,
        &[(IMPORT, false, "another cluster"), ("config get pay", true, "deployed")],
    );
}

#[test]
fn the_files_of_one_namespace_of_an_export_do_not_replace_those_of_another() {
    let node = exported();
    run(
        &node,
        "config set pay --content of-stage -n stage --new-namespace",
        true,
    );
    run(&node, "config export all --all-namespaces", true);
    expect(
        &node,
        &[
            (
                "config import all/stage --policy overwrite -n public",
                false,
                "conflict",
            ),
            (
                "config import all --policy overwrite -n stage",
                false,
                "import the subfolder",
            ),
            ("config get pay", true, "exported"),
            ("config get pay -n stage", true, "of-stage"),
        ],
    );
}
