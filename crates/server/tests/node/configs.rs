//! `muster config`, and configurations in `muster export`.

use crate::process::{Process, muster};
use std::fs;

/// Runs a command in the data folder of the node. Returns all that it has printed.
fn run(node: &Process, command: &str, succeeds: bool) -> String {
    let mut muster = muster();
    muster.args(command.split(' ')).args(["--server", &node.http]);
    muster.current_dir(node.data_dir()).env("VISUAL", "sh editor.sh");
    let output = muster.output().unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.success(), succeeds, "{command}: {printed}");
    printed
}

fn expect(node: &Process, steps: &[(&str, bool, &str)]) {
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
                "-pwd='******'\n+pwd='******'",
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
                "config import dump.sql --policy overwrite --dry-run",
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
    let import = "config import dump.sql --namespace trial --policy overwrite";
    expect(
        &node,
        &[
            ("config set G/a --content live", true, "published"),
            ("config set G/a --content live --namespace prod", true, "published"),
            (import, false, "in other namespaces: prod;"),
            ("config get G/a --namespace prod", true, "live"),
            ("config get G/a --namespace trial", false, "there is no configuration"),
            (&format!("{import} --all-namespaces"), true, "1 created, 1 updated"),
            ("config get G/a --namespace trial", true, "dumped"),
            ("config get G/a", true, "live"),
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
        ("import export --dry-run", "configurations: 1 would be added"),
        ("import export", "1 configurations"),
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
            ("import export", true, "1 configurations"),
            ("import export", true, "1 configurations"),
            (
                "import export --dry-run",
                true,
                "configurations: 0 would be added, 0 changed, and 1 are equal",
            ),
        ],
    );
    assert_eq!(run(&node, "export", true), export);
}
