//! Checks names and texts that refer to other parts of the workspace: the tests of the guarantees, the log lines that tests look for,
//! and the errors that arrive without a code.

use std::fs;
use std::path::{Path, PathBuf};

fn sources(folder: &Path, into: &mut String) {
    for entry in fs::read_dir(folder).into_iter().flatten() {
        let path = entry.unwrap().path();
        if path.is_dir() && !path.ends_with("crates/tools") {
            sources(&path, into);
        } else if path.extension().is_some_and(|it| it == "rs") {
            into.push_str(&fs::read_to_string(&path).unwrap());
        }
    }
}

/// `cargo xtask cluster FILTER` succeeds if the filter selects no test.
#[test]
fn every_guarantee_has_a_command_and_its_filter_selects_tests() {
    let root = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../..");
    let page = fs::read_to_string(root.join("docs/reference/guarantees.md")).unwrap();
    let table = fs::read_to_string(root.join("tests/README.md")).unwrap();
    let mut tests = String::new();
    sources(&root.join("tests/guarantees/cluster/tests"), &mut tests);
    let guarantees: Vec<_> = page.split("\n## G").skip(1).collect();
    assert!(guarantees.len() >= 13);
    for guarantee in guarantees {
        let number = guarantee.split(' ').next().unwrap();
        let start = format!("| [G{number}]");
        let row = table.lines().find(|line| line.starts_with(&start)).expect(&start);
        let (_, rest) = row.split_once("| `cargo ").expect(row);
        let command = rest.split('`').next().unwrap();
        let Some(filter) = command.strip_prefix("xtask cluster ") else {
            continue;
        };
        let selects = |line: &str| match filter.strip_suffix("::") {
            Some(module) => line == format!("mod {module};"),
            None => line.starts_with("async fn ") && line.contains(filter),
        };
        assert!(tests.lines().any(selects), "{command}");
    }
}

/// The sources of all crates of the product.
fn product() -> String {
    let mut text = String::new();
    sources(
        &PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../crates"),
        &mut text,
    );
    text
}

#[test]
fn every_text_that_tests_look_for_in_logs_is_in_the_product() {
    let product = product();
    let constants = include_str!("../../src/log_lines.rs")
        .split_once("pub const")
        .unwrap()
        .1;
    let texts: Vec<_> = constants.split('"').skip(1).step_by(2).collect();
    assert!(texts.len() > 9, "{texts:?}");
    let missing: Vec<_> = texts.into_iter().filter(|text| !product.contains(text)).collect();
    assert_eq!(missing, [""; 0]);
}

#[test]
fn every_sentence_that_the_adapter_reads_is_in_the_product() {
    let file = include_str!("../../../../crates/formats/admin-model/src/sentences.rs");
    let product = product().replace(file, "");
    let table = file.split_once("const PARTS").unwrap().1.split_once("];").unwrap().0;
    let texts: Vec<_> = table.split('"').skip(1).step_by(2).collect();
    assert!(texts.len() > 30, "{texts:?}");
    let missing: Vec<_> = texts.into_iter().filter(|text| !product.contains(text)).collect();
    assert_eq!(missing, [""; 0]);
}
