//! Exports of configurations that are edited, imported and replaced while the cluster changes.

use crate::configs::{expect, run};
use crate::process::{Process, muster};
use std::fs;
use std::process::Command;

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
fn an_import_replaces_only_versions_that_its_folder_has_had() {
    let (node, ids) = (exported(), ["orders", "pay"]);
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
        run(&node, IMPORT, !has_conflict);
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
            (IMPORT, true, "0 created, 0 updated, 0 unchanged, 2 skipped"),
            (IMPORT, true, "pay: deleted in the cluster"),
            (&format!("{IMPORT} --revert"), true, "1 created, 1 updated"),
        ],
    );
}

#[test]
fn an_export_of_the_same_contents_is_equal_and_overwrites_in_other_clusters_and_namespaces() {
    let (node, other) = (exported(), exported());
    let folder = node.data_dir().join("git");
    let before = fs::read(folder.join(".baseline")).unwrap();
    set(&node, "pay", "changed");
    run(&node, "config rollback pay", true);
    run(&node, "config export git", true);
    for (node, namespace) in [(&other, "public"), (&node, "test")] {
        set(node, &format!("{namespace}/DEFAULT_GROUP/pay"), "own");
        let import = format!("config import {} --policy overwrite -n {namespace}", folder.display());
        expect(node, &[(&import, true, "1 updated")]);
    }
    assert_eq!(fs::read(folder.join(".baseline")).unwrap(), before);
}

#[test]
#[ignore = "tools: needs git"]
fn a_pipeline_imports_each_commit_from_a_new_checkout_and_undoes_no_rollback() {
    let node = exported();
    let git = |command: &str| {
        let mut git = Command::new("git");
        git.args(["-c", "user.name=test", "-c", "user.email=test@example.com"])
            .args(command.split(' '));
        let output = git.current_dir(node.data_dir().join("git")).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    };
    ["init", "add .", "commit -m export"].into_iter().for_each(git);
    for content in ["first", "second", "exported"] {
        edit(&node, "orders", content);
        git("commit -am edit");
        expect(&node, &[(IMPORT, true, "1 updated")]);
        git("checkout .");
    }
    expect(
        &node,
        &[("config rollback orders", true, "+second"), (IMPORT, true, "1 skipped")],
    );
}

#[test]
fn the_namespace_of_a_context_moves_only_files_that_name_none() {
    let node = exported();
    run(&node, "config export all -A", true);
    fs::write(node.data_dir().join("all/public/DEFAULT_GROUP/pay"), "edited").unwrap();
    for (command, part) in [
        (&*format!("context add shop -n shop --server {}", node.http), ""),
        ("context use shop", ""),
        (
            "config import all --policy overwrite",
            "update    public/DEFAULT_GROUP/pay",
        ),
        (
            "config import all -n shop --dry-run",
            "create    shop/DEFAULT_GROUP/pay",
        ),
        ("config import git", "create    shop/DEFAULT_GROUP/pay"),
    ] {
        let mut muster = muster();
        muster.args(command.split(' ')).current_dir(node.data_dir());
        let output = muster
            .env("HOME", node.data_dir())
            .env("XDG_CONFIG_HOME", node.data_dir())
            .output()
            .unwrap();
        assert!(
            output.status.success() && String::from_utf8_lossy(&output.stdout).contains(part),
            "{command}: {output:?}"
        );
    }
}

#[test]
fn an_unedited_export_is_replaced_although_the_history_has_dropped_its_contents() {
    let node = exported();
    run(&node, "config export nightly.zip", true);
    // Earlier releases wrote no comment.
    let zip = fs::read(node.data_dir().join("nightly.zip")).unwrap();
    fs::write(
        node.data_dir().join("old.zip"),
        [&zip[..zip.len() - 50], &[0, 0]].concat(),
    )
    .unwrap();
    fs::write(
        node.data_dir().join("edited.zip"),
        [&zip[..zip.len() - 50], &[1, 0, b'x']].concat(),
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
            ("config export old.zip", true, "exported 2"),
            ("config export git", true, "exported 2"),
        ],
    );
}

#[test]
fn a_mask_replaces_a_secret_only_on_request() {
    let node = exported();
    edit(&node, "pay", "a=1\npassword=******");
    expect(
        &node,
        &[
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
